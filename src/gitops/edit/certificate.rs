//! The certificate of the servers: cert-manager's `Certificate` gets the names that Raft needs.

use serde_json::Value;

use super::clients::leader;
use crate::gitops::find::checkout::Checkout;
use crate::gitops::find::document::Document;
use crate::gitops::find::values::Values;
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
    let names_of = |it: &Document| -> Vec<String> {
        let names = it.value["spec"]["dnsNames"]
            .as_array()
            .into_iter()
            .flatten();
        let names = names.filter_map(Value::as_str);
        names.map(str::to_owned).collect()
    };
    // As in openbao.vault.svc.
    let rest_of = |it: &String| {
        let rest = it.strip_prefix(&**name)?;
        (rest.is_empty() || rest.starts_with('.')).then(|| rest.to_owned())
    };
    let certificates = checkout.documents.iter();
    let certificates =
        certificates.filter(|it| it.kind() == "Certificate" && found.is_near(it, release));
    let mut is_found = false;
    for certificate in certificates {
        let names = names_of(certificate);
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
        new.retain(|it| !names.contains(it));
        if !new.is_empty() {
            let lines: String = new.iter().flat_map(|it| ["- ", it, "\n"]).collect();
            let path = ["spec", "dnsNames"].map(Key::from);
            let change = certificate.yaml()?.append(&path, &lines);
            let change = change.map_err(certificate.obstacle())?;
            part.edits.push(certificate.edit(change));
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
