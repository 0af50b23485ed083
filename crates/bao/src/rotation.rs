//! The calls that replace the unseal or recovery keys.

use secrecy::SecretString;
use serde::Deserialize;

/// A call below `sys/rotate/root` or `sys/rotate/recovery`.
///
/// None goes to `sys/rotate/root` itself: up to OpenBao 2.5.1 that loses every share.
#[derive(Debug, Clone, Copy)]
pub enum RotationCall<'a> {
    /// Starts a rotation whose keys take effect only after their verification.
    Start { shares: u32, threshold: u32 },
    /// Gives one of the current shares. The answer to the last one has the new shares.
    Authorize {
        share: &'a SecretString,
        nonce: &'a str,
    },
    /// Discards the new shares that were given so far.
    RestartVerification,
    /// Gives one of the new shares. With the last one they take effect.
    Verify {
        share: &'a SecretString,
        nonce: &'a str,
    },
    /// Ends a rotation without effect.
    Cancel,
}

/// The state of a rotation, which only the leader has, in memory.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct Rotation {
    /// Empty if there is no rotation.
    pub nonce: String,
    pub verification_nonce: String,
    /// True if the call gave the last share that was needed.
    pub complete: bool,
    #[serde(rename = "keys_base64", deserialize_with = "super::null_as_default")]
    pub shares: Vec<SecretString>,
}

/// Returns the path of a call of the rotation, for example `init`.
pub fn rotation_path(is_recovery: bool, call: &str) -> String {
    let keys = if is_recovery { "recovery" } else { "root" };
    format!("sys/rotate/{keys}/{call}")
}
