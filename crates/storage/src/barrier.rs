//! Decrypts the data keys and entries of a server with its unseal shares.
//!
//! A busy server saves its keyring every few minutes with the use count of each key, so that equal
//! keys have different bytes. Fingerprints of the decrypted keys tell them apart. The entries of a
//! snapshot can be read before any server has opened it.
//!
//! Sources: `writeStoredKeys` of OpenBao's seal, `BlobInfo` of go-kms-wrapping, `keyring.go` and
//! `barrier_aes_gcm.go`.

pub mod contents;
pub mod credentials;
pub mod kv;
pub mod offline;

use std::collections::BTreeMap;

use aws_lc_rs::aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use aws_lc_rs::rand::{SystemRandom, generate};
use prost::Message;
use serde::Deserialize;
use sha2::{Digest as _, Sha256};
use thiserror::Error;
use zeroize::Zeroizing;

use super::key::{ISSUER_CONFIG, strip_issuer_file};
use super::shamir::{Secret, combine_shares};

/// The root key, encrypted with the combined unseal shares.
pub const UNSEAL_KEYS: &str = "core/hsm/barrier-unseal-keys";
/// The data keys, encrypted with the root key.
pub const KEYRING: &str = "core/keyring";
/// The root key, encrypted with the newest data key.
pub const ROOT_KEY: &str = "core/root-key";

/// The combined unseal shares, encrypted with a data key. A new leader takes its seal's key from it.
pub const SHAMIR_KEY: &str = "core/shamir-kek";

/// Length of an entry's header: four bytes of term, one of version.
const HEADER: usize = 5;
/// The version whose ciphertext is authenticated with the name of its entry.
const BOUND: u8 = 2;

/// A failed decryption.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum BarrierError {
    /// The shares are too few or belong to another seal.
    #[error("the shares do not open {0}")]
    WrongShares(String),
    /// The entry has an unknown format.
    #[error("{0} has an unknown format")]
    UnknownFormat(String),
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Keyring<'text> {
    #[serde(borrow)]
    keys: Vec<DataKey<'text>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct DataKey<'text> {
    term: u32,
    value: &'text str,
}

type Result<T> = std::result::Result<T, BarrierError>;

/// The data keys by their terms.
#[derive(Clone)]
pub struct Barrier(BTreeMap<u32, Secret>);

impl Barrier {
    /// Decrypts the data keys with the first `threshold` shares.
    ///
    /// `unseal_keys` and `keyring` are the values of [`UNSEAL_KEYS`] and [`KEYRING`]. The key of a
    /// `static` seal counts as the only share.
    pub fn open(
        shares: &[Secret],
        threshold: usize,
        unseal_keys: &[u8],
        keyring: &[u8],
    ) -> Result<Self> {
        let stored = decrypt_sealed(shares, threshold, unseal_keys, UNSEAL_KEYS)?;
        let root = serde_json::from_slice::<Vec<&str>>(&stored).ok();
        let root = root.and_then(|keys| decode_key(keys.first()?.as_bytes()));
        let root = root.ok_or_else(|| BarrierError::UnknownFormat(UNSEAL_KEYS.into()))?;
        Self::decrypt_keyring(&root, keyring)
    }

    /// Decrypts the data keys with the plain text of [`ROOT_KEY`], as a server has read it.
    pub fn open_with_root_key(entry: &[u8], keyring: &[u8]) -> Result<Self> {
        let root = serde_json::from_slice::<DataKey>(entry).ok();
        let root = root.and_then(|it| decode_key(it.value.as_bytes()));
        let root = root.ok_or_else(|| BarrierError::UnknownFormat(ROOT_KEY.into()))?;
        Self::decrypt_keyring(&root, keyring)
    }

    fn decrypt_keyring(root: &[u8], keyring: &[u8]) -> Result<Self> {
        let keyring = decrypt_bound(root, keyring, KEYRING)?;
        let keyring: Keyring = serde_json::from_slice(&keyring)
            .map_err(|_| BarrierError::UnknownFormat(KEYRING.into()))?;
        let keys = keyring.keys.into_iter();
        let keys = keys.map(|key| (key.term, Zeroizing::new(key.value.into())));
        Ok(Self(keys.collect()))
    }

    /// Returns a salted fingerprint of each data key by its term.
    pub fn fingerprints(&self, salt: &[u8]) -> BTreeMap<u32, String> {
        let salted = Sha256::new_with_prefix(salt);
        let fingerprint = |key: &Secret| hex::encode(salted.clone().chain_update(key).finalize());
        let keys = self.0.iter();
        keys.map(|(term, key)| (*term, fingerprint(key))).collect()
    }

    /// Encrypts a value for the entry `name` with the newest data key.
    pub(crate) fn encrypt_entry(&self, name: &str, mut value: Vec<u8>) -> Result<Vec<u8>> {
        let mut encrypt = || {
            let (term, key) = self.0.last_key_value()?;
            let key = decode_key(key)?;
            let key = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, &key).ok()?);
            let nonce: [u8; NONCE_LEN] = generate(&SystemRandom::new()).ok()?.expose();
            let unique = Nonce::assume_unique_for_key(nonce);
            key.seal_in_place_append_tag(unique, Aad::from(name), &mut value)
                .ok()?;
            Some([&term.to_be_bytes()[..], &[BOUND], &nonce, &value].concat())
        };
        encrypt().ok_or_else(|| BarrierError::UnknownFormat(KEYRING.into()))
    }

    /// Decrypts the value of the entry `name`.
    pub fn decrypt_entry(&self, name: &str, value: &[u8]) -> Result<Secret> {
        let term = value.first_chunk().map(|it| u32::from_be_bytes(*it));
        let key = term.and_then(|term| decode_key(self.0.get(&term)?));
        let key = key.ok_or_else(|| BarrierError::UnknownFormat(name.into()))?;
        decrypt_bound(&key, value, name).or_else(|error| match strip_issuer_file(name) {
            Some(mount) => decrypt_bound(&key, value, &format!("{mount}{ISSUER_CONFIG}")),
            None => Err(error),
        })
    }
}

fn decode_key(base64: &[u8]) -> Option<Secret> {
    Some(base64_simd::STANDARD.decode_to_vec(base64).ok()?.into())
}

/// Decrypts a value that the seal itself encrypted: the root key, or the sealed checksums of a
/// snapshot.
pub fn decrypt_sealed(
    shares: &[Secret],
    threshold: usize,
    sealed: &[u8],
    name: &str,
) -> Result<Secret> {
    let wrong = || BarrierError::WrongShares(name.into());
    let shares = shares.get(..threshold).ok_or_else(wrong)?;
    let sealed = read_blob(sealed).ok_or_else(|| BarrierError::UnknownFormat(name.into()))?;
    let key = combine_shares(shares).ok_or_else(wrong)?;
    decrypt(&key, &sealed, &[], name)
}

/// Decrypts an entry whose ciphertext is authenticated with its name.
fn decrypt_bound(key: &[u8], value: &[u8], name: &str) -> Result<Secret> {
    if value.get(HEADER - 1) != Some(&BOUND) {
        return Err(BarrierError::UnknownFormat(name.into()));
    }
    decrypt(key, &value[HEADER..], name.as_bytes(), name)
}

/// An entry that the seal has encrypted.
#[derive(Message)]
struct BlobInfo {
    #[prost(bytes, tag = "1")]
    ciphertext: Vec<u8>,
    /// Set by a `static` seal. With Shamir, the nonce starts the ciphertext.
    #[prost(bytes, tag = "2")]
    nonce: Vec<u8>,
    #[prost(message, optional, tag = "5")]
    key: Option<KeyInfo>,
}

#[derive(Message)]
struct KeyInfo {
    #[prost(string, tag = "3")]
    id: String,
}

/// Returns the id of the key with which a seal has encrypted this value, if the seal names one.
pub fn read_key_id(sealed: &[u8]) -> Option<String> {
    Some(BlobInfo::decode(sealed).ok()?.key?.id).filter(|it| !it.is_empty())
}

fn read_blob(message: &[u8]) -> Option<Vec<u8>> {
    let blob = BlobInfo::decode(message).ok()?;
    Some([blob.nonce, blob.ciphertext].concat()).filter(|it| !it.is_empty())
}

/// Decrypts a nonce followed by ciphertext and tag.
fn decrypt(key: &[u8], sealed: &[u8], bound_to: &[u8], entry: &str) -> Result<Secret> {
    let wrong = |_| BarrierError::WrongShares(entry.into());
    let key = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).map_err(wrong)?);
    let (nonce, sealed) = sealed
        .split_first_chunk::<NONCE_LEN>()
        .ok_or_else(|| BarrierError::UnknownFormat(entry.into()))?;
    let mut opened = Zeroizing::new(sealed.to_vec());
    let nonce = Nonce::assume_unique_for_key(*nonce);
    let plain = key.open_in_place(nonce, Aad::from(bound_to), &mut opened);
    let length = plain.map_err(wrong)?.len();
    opened.truncate(length);
    Ok(opened)
}

#[cfg(test)]
mod tests {
    use aws_lc_rs::aead::MAX_TAG_LEN;

    use super::super::shamir::split_secret;
    use super::*;

    fn sealed(key: &[u8], bound_to: &[u8], text: &str) -> Vec<u8> {
        let key = LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key).unwrap());
        let mut out = text.as_bytes().to_vec();
        let nonce = [7; NONCE_LEN];
        let unique = Nonce::assume_unique_for_key(nonce);
        key.seal_in_place_append_tag(unique, Aad::from(bound_to), &mut out)
            .unwrap();
        [nonce.as_slice(), &out].concat()
    }

    /// Opens a barrier and returns its fingerprints.
    fn data_keys(
        shares: &[Secret],
        threshold: usize,
        unseal_keys: &[u8],
        keyring: &[u8],
        salt: &[u8],
    ) -> Result<BTreeMap<u32, String>> {
        let barrier = Barrier::open(shares, threshold, unseal_keys, keyring)?;
        Ok(barrier.fingerprints(salt))
    }

    fn entries(kek: &[u8], root: &[u8], used: u32) -> (Vec<u8>, Vec<u8>) {
        let root64 = base64_simd::STANDARD.encode_to_string(root);
        let ciphertext = sealed(kek, &[], &format!("[\"{root64}\"]"));
        assert_eq!(ciphertext.len(), NONCE_LEN + 48 + MAX_TAG_LEN);
        let length = u8::try_from(ciphertext.len()).unwrap();
        let blob = [[0x0a, length].as_slice(), &ciphertext, &[0x2a, 0]].concat();
        let keyring = format!(
            "{{\"MasterKey\":\"\",\"Keys\":[{{\"Term\":1,\"Value\":\"one\",\"Encryptions\":{used}}},{{\"Term\":2,\"Value\":\"two\"}}]}}"
        );
        let keyring = sealed(root, KEYRING.as_bytes(), &keyring);
        (blob, [[0, 0, 0, 1, BOUND].as_slice(), &keyring].concat())
    }

    #[test]
    fn fingerprints_do_not_depend_on_the_use_count_of_keys() {
        let (kek, root) = ([1; 32], [2; 32]);
        let shares: Vec<Secret> = split_secret(&kek, 3).unwrap();
        let (blob, keyring) = entries(&kek, &root, 1);
        let first = data_keys(&shares, 3, &blob, &keyring, b"salt").unwrap();
        assert_eq!(first.keys().copied().collect::<Vec<_>>(), [1, 2]);
        let (blob, later) = entries(&kek, &root, 999);
        assert_ne!(keyring, later);
        let again = data_keys(&shares[..3], 3, &blob, &later, b"salt").unwrap();
        assert_eq!(first, again);
        let other = data_keys(&shares, 3, &blob, &later, b"other").unwrap();
        assert_ne!(first, other, "it depends on the salt");
    }

    #[test]
    fn entries_and_sealed_checksums_are_decrypted() {
        let (kek, root, data) = ([1; 32], [2; 32], [3; 32]);
        let root64 = base64_simd::STANDARD.encode_to_string(root);
        let data64 = base64_simd::STANDARD.encode_to_string(data);
        let only = [Zeroizing::new(kek.to_vec())];
        // As long as the sums of a snapshot: over 127 bytes.
        let message = |text: &str| {
            let ciphertext = sealed(&kek, &[], text);
            let [low, high] = [ciphertext.len() & 0x7f, ciphertext.len() >> 7];
            let (low, high) = (u8::try_from(low).unwrap(), u8::try_from(high).unwrap());
            [[0x0a, low | 0x80, high].as_slice(), &ciphertext].concat()
        };
        let sums = "0123456789abcdef".repeat(10);
        let own = decrypt_sealed(&only, 1, &message(&sums), "sums").unwrap();
        assert_eq!(own.as_slice(), sums.as_bytes());
        let other = [Zeroizing::new(root.to_vec())];
        let no = decrypt_sealed(&other, 1, &message(&sums), "sums").unwrap_err();
        assert_eq!(no, BarrierError::WrongShares("sums".into()));
        assert_eq!(
            decrypt_sealed(&only, 1, &[], "sums"),
            Err(BarrierError::UnknownFormat("sums".into()))
        );

        let bound = |key: &[u8], term: u8, name: &str, text: &str| {
            let ciphertext = sealed(key, name.as_bytes(), text);
            [[0, 0, 0, term, BOUND].as_slice(), &ciphertext].concat()
        };
        let keyring = format!("{{\"Keys\":[{{\"Term\":7,\"Value\":\"{data64}\"}}]}}");
        let keyring = bound(&root, 1, KEYRING, &keyring);
        let pad = " ".repeat(100);
        let stored = message(&format!("[{pad}\"{root64}\"]"));
        let barrier = Barrier::open(&only, 1, &stored, &keyring).unwrap();
        let value = bound(&data, 7, "core/x", "text");
        assert_eq!(
            barrier.decrypt_entry("core/x", &value).unwrap().as_slice(),
            b"text"
        );
        let moved = barrier.decrypt_entry("core/y", &value).unwrap_err();
        assert_eq!(
            moved,
            BarrierError::WrongShares("core/y".into()),
            "bound to its name"
        );
        let unknown = barrier.decrypt_entry("core/x", &bound(&data, 8, "core/x", "text"));
        assert_eq!(
            unknown,
            Err(BarrierError::UnknownFormat("core/x".into())),
            "no such term"
        );
        assert!(
            (0..value.len()).all(|cut| barrier.decrypt_entry("core/x", &value[..cut]).is_err())
        );
    }

    #[test]
    fn wrong_shares_and_damaged_values_are_refused() {
        let (kek, root) = ([1; 32], [2; 32]);
        let (blob, keyring) = entries(&kek, &root, 1);
        let only = [Zeroizing::new(kek.to_vec())];
        data_keys(&only, 1, &blob, &keyring, b"").unwrap();
        let shares = &split_secret(&kek, 3).unwrap()[..2];
        let no = |shares: &[Secret], threshold, blob: &[u8], keyring: &[u8]| {
            data_keys(shares, threshold, blob, keyring, b"").unwrap_err()
        };
        let shut = BarrierError::WrongShares(UNSEAL_KEYS.into());
        assert_eq!(no(shares, 2, &blob, &keyring), shut, "two of three");
        assert_eq!(no(shares, 3, &blob, &keyring), shut, "too few");
        let twice = [shares[0].clone(), shares[0].clone()];
        assert_eq!(no(&twice, 2, &blob, &keyring), shut);
        let (_, foreign) = entries(&kek, &[3; 32], 1);
        assert_eq!(
            no(&only, 1, &blob, &foreign),
            BarrierError::WrongShares(KEYRING.into())
        );
        for cut in 0..blob.len().min(keyring.len()) {
            assert!(data_keys(&only, 1, &blob[..cut], &keyring, b"").is_err() || cut >= 78);
            assert!(data_keys(&only, 1, &blob, &keyring[..cut], b"").is_err());
        }
    }
}
