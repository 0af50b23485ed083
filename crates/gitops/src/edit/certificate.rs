//! The certificate of the servers: cert-manager's `Certificate` gets the names that Raft needs.

use itertools::Itertools;

use super::clients::leader;
use super::members::gets_peers;
use crate::find::document::Edit;
use crate::find::values::Values;
use crate::text::shell::find_match;
use crate::text::value::texts_of;
use crate::text::yaml::Key;
use crate::{Part, Result};

/// Adds the names by which members reach each other, and clients the leader.
///
/// `addressing` has the parts that give Jobs and clients their new addresses.
pub fn add_names(found: &Values<'_>, addressing: &[Part]) -> Result<Part> {
    let (name, namespace) = (&found.fullname, &found.release.namespace);
    let active = leader(name);
    let title = format!("issue the certificate for the members and {active} too");
    let mut part = Part::new(title, Vec::new());
    if !found.config.tls {
        return Ok(part);
    }
    let edits = addressing.iter().flat_map(|it| &it.edits);
    let (of_leader, of_first): (Vec<String>, Vec<String>) = edits
        .filter_map(|it| find_new_host(found, it))
        .unique()
        .partition(|it| it.starts_with(&active));
    // Members on Raft may have other names for each other.
    let has_new_peers = gets_peers(found);
    if !has_new_peers && of_leader.is_empty() && of_first.is_empty() {
        return Ok(part);
    }
    // As in openbao.vault.svc. A public CA would refuse a certificate with names of the cluster.
    let rest_of = |it: &&str| {
        let hosts = [&active, name, "*"];
        let rest = hosts.iter().find_map(|host| it.strip_prefix(host))?;
        let end = rest.strip_prefix(&format!(".{namespace}")).unwrap_or(rest);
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
            let wildcard = host.split_once('.').map(|it| format!("*.{}", it.1));
            names.contains(&&*host) || wildcard.is_some_and(|it| names.contains(&&*it))
        };
        new.extend(of_first.iter().cloned());
        new.retain(|it| !has(it.clone()));
        new = new.into_iter().unique().collect();
        if has_new_peers
            && !(0..found.release.replicas).all(|it| has(format!("{name}-{it}.{name}-internal")))
        {
            new.push(format!("\"*.{name}-internal\""));
        }
        if !new.is_empty() {
            let lines: String = new.iter().flat_map(|it| ["- ", it, "\n"]).collect();
            let path = ["spec", "dnsNames"].map(Key::from);
            part.edits.push(certificate.append(&path, &lines)?);
        }
    }
    if !is_found {
        let usual = Vec::from_iter(has_new_peers.then(|| format!("{active}.{namespace}")));
        let all = [usual, of_leader, of_first].concat();
        let mut names = all.iter().unique().join(", ");
        if has_new_peers {
            names = format!("{names} and *.{name}-internal");
        }
        part.notes.push(format!(
            "{}: the servers' certificate needs the names {names}",
            found.place_of_stanza("tls_cert_file")
        ));
    }
    Ok(part)
}

/// Returns the whole host that an edit writes, unless the members' own names cover it.
fn find_new_host(found: &Values<'_>, edit: &Edit) -> Option<String> {
    let old = found.checkout.read(&edit.file)?;
    let rest = old.get(edit.change.range.end..)?.lines().next();
    let new = format!("{}{}", edit.change.text, rest.unwrap_or_default());
    let new = found.checkout.variables.resolve(&new);
    // A route names the Service without a domain or a port.
    let name = regex::escape(&found.fullname);
    let host = format!(r"{name}-(?:active|0\.{name}-internal)(?:\.[\w-]+)+|{name}-active:[\d$]");
    Some(find_match(&host, &new)?.split(':').next()?.to_owned())
}
