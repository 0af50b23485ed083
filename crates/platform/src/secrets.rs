//! The Secrets with unseal keys.

use std::collections::BTreeMap;

use async_trait::async_trait;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};

use super::Result;
pub use baoctl_bao::UNSEAL_KEY;
use baoctl_core::journal::Armed;

/// A Secret that runs read and write. It belongs to the target, so that it is found without a
/// journal.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SecretName {
    /// The release's own, which its auto-unseal hook reads.
    Unseal,
    /// The stashed copy of `Unseal`.
    Stash,
    /// The temporary keys, or the run's copy of the new keys.
    Temporary,
}

impl SecretName {
    /// Returns the last word of its name, and the word that an earlier release wrote.
    pub const fn words(self) -> &'static [&'static str] {
        match self {
            Self::Unseal => &["openbao-unseal"],
            Self::Stash => &["stash", baoctl_core::earlier::STASH],
            Self::Temporary => &["temporary", baoctl_core::earlier::TEMPORARY],
        }
    }
}

/// The fields of a Secret.
pub type SecretData = BTreeMap<String, SecretString>;

/// Reads and writes the Secrets with unseal keys.
#[async_trait]
pub trait Secrets: Send + Sync {
    /// Returns a Secret's fields; `None` if it does not exist.
    async fn secret(&self, name: SecretName) -> Result<Option<SecretData>>;
    /// Writes a Secret and reads it back to compare.
    async fn write_secret(&self, name: SecretName, data: &SecretData, armed: &Armed) -> Result<()>;
    /// Returns the name of the release's own Secret, and of its field with the unseal shares.
    fn unseal_field(&self) -> (&str, &str) {
        ("openbao-unseal", UNSEAL_KEY)
    }
    /// Removes a Secret of a run; the release's own is never removed.
    async fn remove_secret(&self, name: SecretName, armed: &Armed) -> Result<()>;
}
