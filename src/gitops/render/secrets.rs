//! The unseal Secret in Git, which `sops` has encrypted.

use std::path::Path;

use base64_simd::STANDARD;
use secrecy::{ExposeSecret, SecretString};
use serde_json::Value;
use zeroize::Zeroizing;

use crate::gitops::find::checkout::Checkout;
use crate::gitops::find::document::Document;
use crate::gitops::program::run;
use crate::gitops::{Error, Release, Result};

/// Compares a field of a Secret, which is its name and the field's, with its value in the cluster.
///
/// Returns the file that has it; `None` if there is none. It refuses a difference: Flux would write
/// the key in Git back. Texts of `sops` are not quoted, as they may have a part of the file.
pub fn compare_secret(
    root: &Path,
    release: &Release,
    (name, field): (&str, &str),
    value: &SecretString,
) -> Result<Option<String>> {
    let checkout = Checkout::open(root, release)?;
    let is_it = |it: &&Document| {
        let is_near = it
            .namespace
            .as_ref()
            .is_none_or(|it| *it == release.namespace);
        it.kind() == "Secret" && it.name() == name && is_near
    };
    let Some(document) = checkout.encrypted.iter().find(is_it) else {
        return Ok(None);
    };
    let file = document.file.display().to_string();
    let decrypted = run(
        "sops",
        root,
        &["decrypt", "--output-type", "json", &file],
        &[],
    );
    let decrypted = decrypted.map(Zeroizing::new).map_err(|_| {
        Error::Refused(format!(
            "`sops` cannot decrypt {file}, so its key cannot be compared with the one in the cluster"
        ))
    })?;
    let secret: Value = serde_json::from_str(&decrypted)
        .map_err(|_| Error::Refused(format!("`sops` returns no object for {file}")))?;
    let plain = secret["stringData"][field]
        .as_str()
        .map(|it| it.as_bytes().to_vec());
    let encoded = || STANDARD.decode_to_vec(secret["data"][field].as_str()?).ok();
    let found = Zeroizing::new(plain.or_else(encoded).unwrap_or_default());
    if found.trim_ascii() == value.expose_secret().trim().as_bytes() {
        return Ok(Some(file));
    }
    Err(Error::Refused(format!(
        "{file} has another {field} than the cluster, and would bring it back. Find out which one is \
         right, and correct the other"
    )))
}
