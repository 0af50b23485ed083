//! The certificate of the servers: cert-manager's `Certificate` gets the names that Raft needs.

use super::clients::leader;
use crate::gitops::find::checkout::Checkout;
use crate::gitops::find::values::Values;
use crate::gitops::text::value::texts_of;
use crate::gitops::text::yaml::Key;
use crate::gitops::{Part, Release, Result};

/// Adds the names by which members reach each other, and clients the leader.
pub fn add_names(checkout: &Checkout, release: &Release, found: &Values<'_>) -> Result<Part> {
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
    // As in openbao.vault.svc.
    let rest_of = |it: &&str| {
        let rest = it.strip_prefix(&**name)?;
        (rest.is_empty() || rest.starts_with('.')).then(|| rest.to_owned())
    };
    let certificates = checkout.objects("Certificate");
    let mut is_found = false;
    for certificate in certificates.filter(|it| found.is_near(it, release)) {
        let names: Vec<&str> = texts_of(&certificate.value["spec"]["dnsNames"]).collect();
        let own: Vec<String> = names.iter().filter_map(rest_of).collect();
        if own.is_empty() {
            continue;
        }
        is_found = true;
        let mut new: Vec<String> = own.iter().map(|it| leader(name) + it).collect();
        if !names
            .iter()
            .any(|it| it.contains(&format!("{name}-internal")))
        {
            new.push(format!("\"*.{name}-internal\""));
        }
        new.retain(|it| !names.contains(&it.as_str()));
        if !new.is_empty() {
            let lines: String = new.iter().flat_map(|it| ["- ", it, "\n"]).collect();
            let path = ["spec", "dnsNames"].map(Key::from);
            part.edits.push(certificate.append(&path, &lines)?);
        }
    }
    if !is_found {
        part.notes.push(format!(
            "the servers' certificate needs the names {}.{} and *.{name}-internal",
            leader(name),
            release.namespace
        ));
    }
    Ok(part)
}
