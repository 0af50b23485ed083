//! Secrets as private JSON files.

use std::collections::BTreeMap;
use std::path::Path;

use async_trait::async_trait;
use duplicate::duplicate_item;
use secrecy::ExposeSecret;
use zeroize::Zeroizing;

use super::machine::Machine;
use super::platform::LocalPlatform;
use crate::host::HostPlatform;
use baoctl_core::files::{self, file_error};
use baoctl_core::journal::Armed;
use baoctl_platform::{Result, SecretData, SecretName, Secrets, bail, refused};

#[duplicate_item(AnyMachine; [LocalPlatform]; [HostPlatform])]
#[async_trait]
impl Secrets for AnyMachine {
    async fn secret(&self, name: SecretName) -> Result<Option<SecretData>> {
        let words = name.words().iter();
        let mut files = words.map(|it| self.directory().join(file(it)));
        files.find_map(|it| read(&it).transpose()).transpose()
    }

    async fn write_secret(&self, name: SecretName, data: &SecretData, _: &Armed) -> Result<()> {
        write(&self.directory().join(file(name.words()[0])), data)
    }

    async fn remove_secret(&self, name: SecretName, _armed: &Armed) -> Result<()> {
        if name == SecretName::Unseal {
            bail!("the Secret openbao-unseal belongs to the release and is never removed");
        }
        for word in name.words().iter().rev() {
            files::remove_file(&self.directory().join(file(word)))?;
        }
        Ok(())
    }
}

fn file(word: &str) -> String {
    format!("secrets/{word}.json")
}

fn read(path: &Path) -> Result<Option<SecretData>> {
    let Some(bytes) = files::read_if_exists(path)?.map(Zeroizing::new) else {
        return Ok(None);
    };
    serde_json::from_slice(&bytes).map(Some).map_err(|error| {
        // The text of the parser's error may quote a value.
        let (path, line, column) = (path.display(), error.line(), error.column());
        refused!("{path} is not a JSON object of strings (line {line} column {column})")
    })
}

/// Writes a Secret, reads it back and compares.
fn write(path: &Path, data: &SecretData) -> Result<()> {
    let exposed: BTreeMap<&str, &str> = data
        .iter()
        .map(|(name, value)| (name.as_str(), value.expose_secret()))
        .collect();
    // Allocated at once: a buffer that grows leaves copies in memory.
    let size = exposed.iter().map(|(name, value)| name.len() + value.len());
    let size = 6 * size.sum::<usize>() + 16 * (exposed.len() + 1);
    let mut bytes = Zeroizing::new(Vec::with_capacity(size));
    serde_json::to_writer(&mut *bytes, &exposed)
        .map_err(|error| file_error("write", path)(error.into()))?;
    if let Some(directory) = path.parent() {
        files::create_private_directory(directory)?;
    }
    Ok(files::write_keys(path, &bytes)?)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt;

    use super::*;

    #[test]
    fn secret_file_is_private_and_can_be_replaced() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join(file("unseal"));
        assert!(read(&path).unwrap().is_none());
        for value in ["one\ntwo", "three"] {
            let data = SecretData::from([("unseal-key".to_owned(), value.into())]);
            write(&path, &data).unwrap();
            let read = read(&path).unwrap().unwrap();
            assert_eq!(read["unseal-key"].expose_secret(), value);
        }
        assert_eq!(path.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn error_about_a_damaged_secret_does_not_quote_it() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("stash.json");
        std::fs::write(&path, r#"{"root-token": {"s.canary": 1}}"#).unwrap();
        let error = read(&path).unwrap_err();
        assert!(!format!("{error} {error:?}").contains("canary"));
    }
}
