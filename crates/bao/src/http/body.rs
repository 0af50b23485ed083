//! Builds request bodies that are wiped from memory, and parses responses.

use std::collections::BTreeMap;

use bytes::Bytes;
use secrecy::{ExposeSecret, SecretString};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use serde_json::error::Category;
use zeroize::Zeroizing;

use crate::{RaftConfiguration, VoterState};

/// Serialises `value` into memory that is wiped after the request.
pub(super) fn wiped(value: &impl serde::Serialize) -> serde_json::Result<Bytes> {
    let mut buffer = Zeroizing::new(Vec::with_capacity(4096));
    serde_json::to_writer(&mut *buffer, value)?;
    Ok(Bytes::from_owner(buffer))
}

/// The envelope of most responses.
#[derive(Deserialize)]
pub(super) struct Enveloped<T> {
    /// The payload.
    pub data: T,
}

/// The response of `LIST`.
#[derive(Deserialize)]
pub(super) struct Names {
    /// The names; directories end in a slash.
    pub keys: Vec<String>,
}

/// `GET sys/raw/<key>`.
#[derive(Deserialize)]
pub(super) struct Raw {
    /// The entry, base64.
    pub value: String,
}

/// `GET sys/storage/raft/configuration`, which wraps the configuration once more.
#[derive(Deserialize)]
pub(super) struct Peers {
    /// The configuration.
    pub config: RaftConfiguration,
}

/// `GET sys/storage/raft/autopilot/state`.
#[derive(Deserialize)]
pub(super) struct Autopilot {
    /// The servers by id.
    #[serde(default)]
    pub servers: BTreeMap<String, VoterState>,
}

/// `PUT sys/generate-root/attempt`.
#[derive(Deserialize)]
pub(super) struct RootAttempt {
    /// Identifies the attempt in each call with a share.
    pub nonce: String,
    /// The one-time password that encodes the token; both have the same length.
    otp: SecretString,
}

/// `PUT sys/generate-root/update`.
#[derive(Deserialize)]
pub(super) struct RootProgress {
    /// True if this was the last required share.
    pub complete: bool,
    encoded_token: SecretString,
}

impl RootAttempt {
    /// Decodes the token: base64 without padding, each byte combined with one of `otp` by exclusive
    /// or.
    pub fn token(&self, progress: &RootProgress) -> Option<SecretString> {
        let encoded = progress.encoded_token.expose_secret().as_bytes();
        let bytes = base64_simd::STANDARD_NO_PAD.decode_to_vec(encoded).ok()?;
        let mut bytes = Zeroizing::new(bytes);
        let otp = self.otp.expose_secret().as_bytes();
        if bytes.len() != otp.len() {
            return None;
        }
        for (byte, pad) in bytes.iter_mut().zip(otp) {
            *byte ^= pad;
        }
        std::str::from_utf8(&bytes).ok().map(SecretString::from)
    }
}

/// Returns the `errors` of an error response. Other bodies are described, not quoted.
pub(super) fn errors(body: &[u8]) -> Vec<String> {
    #[derive(Deserialize)]
    struct Errors {
        errors: Vec<Value>,
    }
    let describe = |error: &Value| match error {
        Value::String(text) => text.trim().to_owned(),
        _ => "an error that is not a text".to_owned(),
    };
    match serde_json::from_slice::<Errors>(body) {
        Ok(list) if list.errors.is_empty() => vec!["no reason given".to_owned()],
        Ok(list) => list.errors.iter().map(describe).collect(),
        Err(_) if body.is_empty() => vec!["empty body".to_owned()],
        Err(_) => vec![format!(
            "a body of {} bytes that is not an error list",
            body.len()
        )],
    }
}

/// Parses a response. The error never contains its values, which may be secrets.
pub(super) fn parse<T: DeserializeOwned>(body: &[u8]) -> Result<T, String> {
    serde_json::from_slice(body).map_err(|error| {
        let kind = match error.classify() {
            Category::Io => "unreadable JSON",
            Category::Syntax => "not JSON",
            Category::Data => "JSON with a missing or differing field",
            Category::Eof => "JSON that ends too early",
        };
        let (line, column, length) = (error.line(), error.column(), body.len());
        format!("{kind} at line {line} column {column}, {length} bytes")
    })
}
