//! Compares sets of shares, directly or by fingerprints that a journal may keep.

use std::collections::BTreeMap;

use secrecy::{ExposeSecret, SecretString};
use sha2::{Digest, Sha256};

use super::{Keys, decode_share, read_shares};

impl Keys {
    /// Returns these shares without a token.
    pub fn of_shares(shares: Vec<SecretString>) -> Self {
        let token = SecretString::default();
        Self { shares, token }
    }

    /// True if each of the other shares is among these, in whichever encoding.
    pub fn includes(&self, other: &Self) -> bool {
        let own: Vec<_> = self.shares.iter().map(decode_share).collect();
        let mut others = other.shares.iter().map(decode_share);
        others.all(|it| own.contains(&it))
    }

    /// True if these keys include every share of a Secret.
    pub fn includes_shares_of(&self, secret: &BTreeMap<String, SecretString>) -> bool {
        self.includes(&Self::of_shares(read_shares(secret)))
    }

    /// Returns a fingerprint for the journal, which reveals nothing about the keys.
    pub fn fingerprint(&self, run: uuid::Uuid) -> String {
        let mut hash = Sha256::new();
        hash.update(run.as_bytes());
        for share in &self.shares {
            hash.update(share.expose_secret().as_bytes());
            hash.update([0]);
        }
        hex::encode(&hash.finalize()[..8])
    }

    /// Returns such a fingerprint of each share, in whichever encoding it is.
    pub fn fingerprint_each(&self, run: uuid::Uuid) -> Vec<String> {
        let hash = |share| {
            let share = decode_share(share).unwrap_or_default();
            let hash = Sha256::new_with_prefix(run).chain_update(&*share);
            hex::encode(&hash.finalize()[..8])
        };
        self.shares.iter().map(hash).collect()
    }

    /// Keeps the shares that have one of these fingerprints, each once.
    #[must_use]
    pub fn select(mut self, fingerprints: &[String], run: uuid::Uuid) -> Self {
        let own = self.fingerprint_each(run);
        let find = |it| Some(self.shares[own.iter().position(|own| own == it)?].clone());
        self.shares = fingerprints.iter().filter_map(find).collect();
        self
    }
}
