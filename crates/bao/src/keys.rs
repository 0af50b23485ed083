//! Unseal shares and a token, from `bao operator init` or the unseal Secret.

mod bad_share;
mod cli_token;
mod manifest;
mod shares;
mod text;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;

use secrecy::{ExposeSecret, SecretString};
use serde::{Deserialize, Serialize};
use zeroize::Zeroizing;

pub use self::cli_token::CliToken;
use baoctl_core::files;
use baoctl_storage::shamir::{Secret, combine_shares, split_secret};

/// The field of the unseal Secret with the shares, one per line.
pub const UNSEAL_KEY: &str = "unseal-key";
/// The field of the unseal Secret with the token.
pub const ROOT_TOKEN: &str = "root-token";

/// The longest text with keys. A device in place of a file has no end.
const MAX_KEYS_BYTES: u64 = 1 << 20;

/// Unseal shares and a token.
#[derive(Debug, Clone, Deserialize)]
pub struct Keys {
    /// Shares in base64 or hex, in the order they were given.
    #[serde(
        rename = "unseal_keys_b64",
        alias = "keys_base64",
        deserialize_with = "super::null_as_default"
    )]
    pub shares: Vec<SecretString>,
    /// Any token that may make the calls of a run. Empty if there is none: only a source that is
    /// down, or that unseals itself, can be moved without one.
    #[serde(rename = "root_token", alias = "token", default)]
    pub token: SecretString,
}

impl Keys {
    /// Parses the output of `bao operator init`, or keys as people write them. The error never quotes it.
    pub fn parse(text: &str) -> Result<Self, String> {
        Self::read(text.as_bytes())
    }

    /// Reads such a text in any usual encoding.
    pub fn read(from: impl Read) -> Result<Self, String> {
        Self::read_with(from, true)
    }

    /// Without `needs_share` it also reads a token alone, which is all that a server with auto-unseal needs.
    pub fn read_with(from: impl Read, needs_share: bool) -> Result<Self, String> {
        // Allocated at once: a buffer that grows leaves copies in memory.
        let mut bytes = Zeroizing::new(Vec::with_capacity(1 << 16));
        files::read_up_to(from, MAX_KEYS_BYTES, &mut bytes).map_err(|it| it.to_string())?;
        text::parse(&text::decode(&bytes), needs_share)
    }

    /// Returns the text that [`Keys::parse`] reads.
    pub fn to_json(&self) -> Zeroizing<Vec<u8>> {
        #[derive(Serialize)]
        struct Text<'a> {
            unseal_keys_b64: Vec<&'a str>,
            root_token: &'a str,
        }
        let text = Text {
            unseal_keys_b64: self.expose_shares(),
            root_token: self.token.expose_secret(),
        };
        let length: usize = text.unseal_keys_b64.iter().map(|it| it.len()).sum();
        // Allocated at once: a buffer that grows leaves copies in memory.
        let size = 6 * (length + text.root_token.len()) + 16 * (self.shares.len() + 4);
        let mut bytes = Zeroizing::new(Vec::with_capacity(size));
        // Text in memory always can be written.
        let _ = serde_json::to_writer(&mut *bytes, &text);
        bytes
    }

    /// Reads the fields of a Secret; `None` without shares.
    pub fn from_secret(data: &BTreeMap<String, SecretString>) -> Option<Self> {
        let shares = read_shares(data);
        let token = Self::read_token(data);
        (!shares.is_empty()).then_some(Self { shares, token })
    }

    /// Returns the token of a Secret without the white space around it; empty if there is none.
    pub fn read_token(data: &BTreeMap<String, SecretString>) -> SecretString {
        let token = data.get(ROOT_TOKEN).map(ExposeSecret::expose_secret);
        token.unwrap_or_default().trim().into()
    }

    /// True if there is a token.
    pub fn has_token(&self) -> bool {
        !self.token.expose_secret().is_empty()
    }

    /// Returns the fields of a Secret.
    pub fn to_secret(&self) -> BTreeMap<String, SecretString> {
        let lines = self.expose_shares();
        BTreeMap::from([
            (UNSEAL_KEY.to_owned(), SecretString::from(lines.join("\n"))),
            (ROOT_TOKEN.to_owned(), self.token.clone()),
        ])
    }

    fn expose_shares(&self) -> Vec<&str> {
        let shares = self.shares.iter();
        shares.map(SecretString::expose_secret).collect()
    }

    /// Returns the bytes of each valid share.
    pub fn decode_shares(&self) -> Vec<Zeroizing<Vec<u8>>> {
        self.shares.iter().filter_map(decode_share).collect()
    }

    /// Returns the key in `number` shares, new ones if the given ones do not fit; `None` if those do not belong together.
    ///
    /// Until it restarts, a server expects the number of the cluster that it was initialised as, also
    /// after a restore.
    pub fn split_into(&self, number: u32) -> Option<Vec<SecretString>> {
        let mut shares = self.decode_shares();
        shares.sort_unstable_by(|left, right| left.as_slice().cmp(right));
        shares.dedup();
        let (key, number) = (combine_shares(&shares)?, u8::try_from(number).ok()?);
        // An unseal hook may give some at the same time, and a server refuses them with new ones.
        let own = shares.get(..usize::from(number));
        let own = own.filter(|own| combine_shares(own).as_ref() == Some(&key));
        let shares = match own {
            Some(own) => own.to_vec(),
            None => split_secret(&key, number)?,
        };
        let encode = |share: &Secret| base64_simd::STANDARD.encode_to_string(share).into();
        Some(shares.iter().map(encode).collect())
    }

    /// Counts each share once, however often it was given.
    pub fn count_distinct_shares(&self) -> usize {
        let shares = self.decode_shares();
        let shares: BTreeSet<&[u8]> = shares.iter().map(|share| share.as_slice()).collect();
        shares.len()
    }
}

/// Returns the unseal shares of a Secret, none while the key is stashed.
pub fn read_shares(data: &BTreeMap<String, SecretString>) -> Vec<SecretString> {
    let text = data.get(UNSEAL_KEY).map(ExposeSecret::expose_secret);
    text.unwrap_or_default()
        .lines()
        .map(str::trim)
        .filter(|line| !line.is_empty())
        .map(SecretString::from)
        .collect()
}

/// Decodes a share from hex or base64, the forms that servers accept.
pub fn decode_share(share: &SecretString) -> Option<Zeroizing<Vec<u8>>> {
    let text = share.expose_secret();
    let as_base64 = |_| base64_simd::STANDARD.decode_to_vec(text);
    let bytes = hex::decode(text).or_else(as_base64).ok()?;
    (!bytes.is_empty()).then(|| Zeroizing::new(bytes))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn written_keys_are_read_again() {
        let text = r#"{"unseal_keys_b64": ["a\\b", "c"], "root_token": "s.x"}"#;
        let keys = Keys::parse(text).unwrap();
        let written = keys.to_json();
        let again = Keys::parse(std::str::from_utf8(&written).unwrap()).unwrap();
        let exposed = |keys: &Keys| -> Vec<String> {
            let all = keys.shares.iter().chain([&keys.token]);
            all.map(|it| it.expose_secret().to_owned()).collect()
        };
        assert_eq!(exposed(&again), ["a\\b", "c", "s.x"]);
    }

    #[test]
    fn share_decodes_equally_from_hex_and_base64() {
        let hexed = "ae3be306d08bd393a7bd2393984655ae5257cf9ad71f66d4255842d03984db77";
        let coded = base64_simd::STANDARD.encode_to_string(hex::decode(hexed).unwrap());
        assert_eq!(decode_share(&hexed.into()), decode_share(&coded.into()));
        assert!(decode_share(&hexed.into()).is_some());
        for wrong in ["", "not-a-share", "abc"] {
            assert_eq!(decode_share(&wrong.into()), None);
        }
    }

    #[test]
    fn shares_are_given_as_they_are_if_they_fit() {
        let secret = [7; 32];
        let shares = split_secret(&secret, 3).unwrap();
        let coded = |share: &Secret| base64_simd::STANDARD.encode_to_string(share).into();
        let keys = Keys {
            shares: shares.iter().map(coded).collect(),
            token: String::new().into(),
        };
        let decode = |number| -> Vec<Secret> {
            let shares = keys.split_into(number).unwrap();
            shares.iter().filter_map(decode_share).collect()
        };
        let mut given = decode(3);
        given.sort_unstable_by_key(|share| share.last().copied());
        assert_eq!(given, shares);
        for number in [1, 2, 5] {
            assert_eq!(combine_shares(&decode(number)).unwrap().as_slice(), secret);
        }
    }
}
