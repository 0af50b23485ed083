//! Stores keys in a file that `sops` encrypts.
//!
//! It takes its rules from the file's directory or one above it.

use std::path::Path;
use std::process::Command;

use secrecy::ExposeSecret;
use serde_json::json;
use zeroize::Zeroizing;

use crate::action::prelude::*;
use baoctl_core::files::write_private;
use baoctl_core::program;

/// Encrypts JSON for `file`, which need not exist, and returns the text of that file.
pub async fn encrypt(file: &Path, text: impl Into<Zeroizing<Vec<u8>>>) -> Result<Vec<u8>> {
    let (file, text) = (file.to_owned(), text.into());
    blocking(move || run_sops(&file, &text)).await
}

/// Passes the text on standard input: it is on no command line.
fn run_sops(file: &Path, text: &[u8]) -> Result<Vec<u8>> {
    let failed =
        |why: &str| Error::refused(format!("`sops` cannot encrypt {}: {why}", file.display()));
    let directory = file.parent().unwrap_or(Path::new("/"));
    if !directory.is_dir() {
        return Err(failed("its directory does not exist"));
    }
    let mut sops = Command::new("sops");
    sops.args(["encrypt", "--input-type", "json", "--filename-override"])
        .arg(file)
        .arg("/dev/stdin")
        // `sops` searches for its rules from its working directory.
        .current_dir(directory);
    match program::run(&mut sops, text) {
        Ok(encrypted) if encrypted.is_empty() => Err(failed("it wrote no output")),
        Ok(encrypted) => Ok(encrypted.into_bytes()),
        Err(error) => Err(failed(&error.to_string())),
    }
}

/// Writes the keys encrypted, in the format of `bao operator init -format=json`.
///
/// The file appears whole or not at all.
pub async fn store_keys(file: &Path, keys: &Keys) -> Result<()> {
    let shares = keys.shares.iter().map(ExposeSecret::expose_secret);
    let shares: Vec<&str> = shares.collect();
    let token = keys.token.expose_secret();
    let text = json!({"unseal_keys_b64": shares, "root_token": token}).to_string();
    let encrypted = encrypt(file, text.into_bytes()).await?;
    let is_plain = |secret: &&str| {
        let mut windows = encrypted.windows(secret.len().max(1));
        windows.any(|found| found == secret.as_bytes())
    };
    ensure!(
        !shares.iter().chain([&token]).any(is_plain),
        "`.sops.yaml` has a rule for {} that leaves a key in plain text: correct it. Nothing was \
         written",
        file.display()
    );
    let file = file.to_owned();
    blocking(move || write_private(&file, &encrypted)).await
}
