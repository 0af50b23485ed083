//! The token that `bao` and `vault` would use in this shell.

use std::path::PathBuf;

use secrecy::{ExposeSecret, SecretString};
use sha2::{Digest, Sha256};

use super::{Keys, text};
use crate::{lookup, read_variable};
use baoctl_core::files;

/// A token that is given apart from the shares.
#[derive(Debug, Clone)]
pub struct CliToken {
    token: SecretString,
    /// The variable or file that has it.
    pub origin: String,
    /// The fingerprint of a token among the keys that the server has refused.
    pub replaces: Option<String>,
}

impl CliToken {
    /// Finds it in `BAO_TOKEN`, `VAULT_TOKEN`, or the file of `bao login`.
    pub fn find() -> Option<Self> {
        let in_file = || {
            let named = read_variable("TOKEN_PATH").map(|(_, path)| PathBuf::from(path));
            let path = named.or_else(|| Some(lookup::find_home()?.join(".vault-token")))?;
            let bytes = files::read_limited(&path, super::MAX_KEYS_BYTES).ok()?;
            Some((path.display().to_string(), text::decode(&bytes).to_string()))
        };
        let (origin, token) = read_variable("TOKEN").or_else(in_file)?;
        let token = zeroize::Zeroizing::new(token);
        (!token.trim().is_empty()).then(|| Self {
            token: token.trim().into(),
            origin,
            replaces: None,
        })
    }

    /// Returns the token itself.
    pub const fn secret(&self) -> &SecretString {
        &self.token
    }

    /// True if these keys have no token, or the refused one.
    pub fn is_needed_by(&self, keys: &Keys) -> bool {
        !keys.has_token() || self.replaces == Some(Self::fingerprint(&keys.token))
    }

    /// Gives it to keys that need it.
    pub fn complete(&self, keys: &mut Keys) {
        if self.is_needed_by(keys) {
            keys.token = self.token.clone();
        }
    }

    /// Returns a text for the journal that tells a refused token from others.
    pub fn fingerprint(token: &SecretString) -> String {
        hex::encode(&Sha256::digest(token.expose_secret())[..6])
    }
}
