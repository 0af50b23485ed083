//! The certificate of the servers: cert-manager's `Certificate` gets the names that Raft needs.

use super::clients::leader;
use crate::gitops::find::values::Values;
use crate::gitops::text::value::texts_of;
use crate::gitops::text::yaml::Key;
use crate::gitops::{Part, Result};

/// Adds the names by which members reach each other, and clients the leader.
pub fn add_names(found: &Values<'_>) -> Result<Part> {
    let name = &found.fullname;
    let mut part = Part::new(
        format!(
            "issue the certificate for the members and {} too",
            leader(name)
        ),
        Vec::new(),
    );
    if !found.config.tls {
        return Ok(part);
    }
    // As in openbao.vault.svc. A public CA would refuse a certificate with names of the cluster.
    let rest_of = |it: &&str| {
        let rest = it
            .strip_prefix(&leader(name))
            .or(it.strip_prefix(&**name))
            .or(it.strip_prefix('*'))?;
        let end = rest
            .strip_prefix(&format!(".{}", found.release.namespace))
            .unwrap_or(rest);
        (end.is_empty() || end.starts_with(".svc")).then(|| rest.to_owned())
    };
    let certificates = found.checkout.objects("Certificate");
    let mut is_found = false;
    for certificate in certificates.filter(|it| found.is_near(it)) {
        let names: Vec<&str> = texts_of(&certificate.value["spec"]["dnsNames"]).collect();
        let own: Vec<String> = names.iter().filter_map(rest_of).collect();
        let secret = certificate.value["spec"]["secretName"].to_string();
        let is_named = names.iter().any(|it| it.starts_with(name));
        if own.is_empty() || !is_named && !found.server().to_string().contains(&secret) {
            continue;
        }
        is_found = true;
        let mut new: Vec<String> = own.iter().map(|it| leader(name) + it).collect();
        let has = |host: String| {
            names.contains(&&*host)
                || host
                    .split_once('.')
                    .is_some_and(|it| names.contains(&&*format!("*.{}", it.1)))
        };
        new.retain(|it| !has(it.clone()));
        if !(0..found.release.replicas).all(|it| has(format!("{name}-{it}.{name}-internal"))) {
            new.push(format!("\"*.{name}-internal\""));
        }
        if !new.is_empty() {
            let lines: String = new.iter().flat_map(|it| ["- ", it, "\n"]).collect();
            let path = ["spec", "dnsNames"].map(Key::from);
            part.edits.push(certificate.append(&path, &lines)?);
        }
    }
    if !is_found {
        part.notes.push(format!(
            "{}: the servers' certificate needs the names {}.{} and *.{name}-internal",
            found.place_of_stanza("tls_cert_file"),
            leader(name),
            found.release.namespace
        ));
    }
    Ok(part)
}
