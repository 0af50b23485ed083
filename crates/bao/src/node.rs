//! The API calls to one node.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use async_trait::async_trait;
use secrecy::SecretString;
use serde_json::Value;
use zeroize::Zeroizing;

use super::{
    AuditDevice, Error, Health, Keys, Leader, Mount, RaftConfiguration, Result, Rotation,
    RotationCall, SealStatus, TokenDetails, VoterState,
};
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;

/// The endpoints that work with shares alone. A listener closes them by default.
pub const KEY_ENDPOINTS: [&str; 2] = ["sys/rekey/init", "sys/generate-root/attempt"];

/// One node, called directly and never through a Service. Changes need an [`Armed`].
///
/// A call is repeated only after a 429: else only the caller knows whether it may be.
#[async_trait]
pub trait Node: Send + Sync {
    /// The node's name, for example `openbao-0`.
    fn name(&self) -> &str;

    /// `GET sys/seal-status`.
    async fn seal_status(&self) -> Result<SealStatus>;
    /// `GET sys/health`. All known status codes are results, not errors.
    async fn health(&self) -> Result<Health>;
    /// `GET sys/leader`.
    async fn leader(&self) -> Result<Leader>;
    /// True if this standby passes each request without a header on consistency to its leader.
    async fn forwards_plain_requests(&self) -> Result<bool> {
        Ok(false)
    }
    /// `GET` of each of [`KEY_ENDPOINTS`] without a token: lists those that answer. Changes nothing.
    async fn list_open_endpoints(&self) -> Result<Vec<&'static str>> {
        Ok(Vec::new())
    }

    /// `PUT sys/init` with `shares` and `threshold`; deadline 60 s. Both are 0 for a server that
    /// unseals itself, which then gets no recovery keys.
    async fn init(&self, shares: u32, threshold: u32, armed: &Armed) -> Result<Keys>;
    /// `PUT sys/unseal` with one share. The last share of a joining follower blocks, so the caller
    /// sets the deadline.
    async fn unseal(
        &self,
        share: &SecretString,
        deadline: Duration,
        armed: &Armed,
    ) -> Result<SealStatus>;
    /// `PUT sys/unseal` with one share and `migrate`, for a server that starts with another seal.
    async fn unseal_to_migrate(&self, share: &SecretString, armed: &Armed) -> Result<()>;
    /// Makes a call of the rotation of the unseal keys, or of the recovery keys.
    async fn rotate_keys(
        &self,
        token: &SecretString,
        is_recovery: bool,
        call: RotationCall<'_>,
        armed: &Armed,
    ) -> Result<Rotation>;
    /// `PUT sys/unseal` with `reset`: discards the shares received so far.
    async fn reset_unseal(&self, armed: &Armed) -> Result<SealStatus>;
    /// `PUT sys/seal`; deadline 120 s. The data no longer changes when it returns.
    async fn seal(&self, token: &SecretString, armed: &Armed) -> Result<()>;
    /// `PUT sys/storage/raft/join` on an empty Raft server: it gets the challenge of the cluster at
    /// `address`, and joins as soon as it is unsealed.
    async fn join_raft(&self, address: &str, armed: &Armed) -> Result<()>;
    /// `GET sys/storage/raft/autopilot/configuration`: returns how long autopilot observes a new peer
    /// before it votes.
    async fn stabilization_time(&self, token: &SecretString) -> Result<Duration>;
    /// `PUT sys/storage/raft/autopilot/configuration`: sets that time, in whole seconds.
    async fn set_stabilization_time(
        &self,
        token: &SecretString,
        time: Duration,
        armed: &Armed,
    ) -> Result<()>;
    /// `PUT sys/wrapping/wrap` of an empty object for one second: a write that each voter must
    /// store, and that expires by itself. Every type of token may do it, while a batch token has no
    /// cubbyhole.
    async fn write_probe(&self, token: &SecretString, armed: &Armed) -> Result<()>;

    /// `PUT sys/generate-root/attempt`, then `PUT sys/generate-root/update` with each share:
    /// creates a root token. Needs the unauthenticated endpoints, which a listener disables by
    /// default.
    async fn generate_root(&self, shares: &[SecretString], armed: &Armed) -> Result<SecretString>;

    /// `PUT auth/token/revoke-self`. A repeated call gets 403.
    async fn revoke_self(&self, _token: &SecretString, _: &Armed) -> Result<()> {
        Err(lacks_call(self.name(), "PUT auth/token/revoke-self"))
    }

    /// `GET auth/token/lookup-self`. 403 means that the cluster does not know the token, or that
    /// its policies deny the call.
    async fn lookup_self(&self, token: &SecretString) -> Result<TokenDetails>;
    /// `PUT sys/capabilities-self`: returns the capabilities of the token for each path, for
    /// example `read` and `sudo`; `root` stands for all. Changes nothing.
    async fn capabilities(
        &self,
        token: &SecretString,
        paths: &[&str],
    ) -> Result<BTreeMap<String, Vec<String>>>;
    /// `PUT sys/capabilities-self` with `bytes` of padding, which the server ignores: returns the
    /// time until the response. Changes nothing.
    async fn measure_upload(&self, token: &SecretString, bytes: u64) -> Result<Duration>;
    /// `GET sys/mounts` by path.
    async fn mounts(&self, token: &SecretString) -> Result<BTreeMap<String, Mount>>;
    /// `GET sys/auth` by path.
    async fn auth_methods(&self, token: &SecretString) -> Result<BTreeMap<String, Mount>>;
    /// `LIST sys/policies/acl`, sorted.
    async fn policies(&self, token: &SecretString) -> Result<Vec<String>>;
    /// `GET sys/audit` by path.
    async fn audit_devices(&self, token: &SecretString) -> Result<BTreeMap<String, AuditDevice>>;

    /// `GET sys/storage/raft/configuration`.
    async fn raft_configuration(&self, token: &SecretString) -> Result<RaftConfiguration>;
    /// `PUT sys/storage/raft/remove-peer`: the server leaves the cluster. It needs a leader, and can
    /// be repeated.
    async fn remove_peer(&self, token: &SecretString, node_id: &str, armed: &Armed) -> Result<()>;
    /// `PUT sys/step-down`: another voter leads, within a second.
    async fn step_down(&self, token: &SecretString, armed: &Armed) -> Result<()>;
    /// `GET sys/storage/raft/autopilot/state`, its servers by id.
    async fn autopilot_state(&self, token: &SecretString) -> Result<BTreeMap<String, VoterState>>;
    /// `GET sys/storage/raft/snapshot` streamed into the private file `to`; returns its size in
    /// bytes.
    async fn save_snapshot(
        &self,
        token: &SecretString,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<u64>;
    /// `POST sys/storage/raft/snapshot-force` streamed from `from`. Success means accepted, not
    /// restored.
    async fn restore_snapshot(
        &self,
        token: &SecretString,
        from: &Path,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()>;

    /// `GET sys/raw/<key>`: returns the decrypted entry, `None` for 404. Needs
    /// `raw_storage_endpoint`, as the next calls do.
    async fn read_raw(&self, token: &SecretString, key: &str)
    -> Result<Option<Zeroizing<Vec<u8>>>>;
    /// `PUT sys/raw/<key>`: writes an entry. It can be repeated.
    async fn write_raw(
        &self,
        token: &SecretString,
        key: &str,
        value: &[u8],
        armed: &Armed,
    ) -> Result<()>;
    /// `LIST <path>` in the order of the server; empty for 404.
    async fn list(&self, token: &SecretString, path: &str) -> Result<Vec<String>>;
    /// `GET <path>` on the data API: returns the whole response, `None` for 404.
    async fn read(&self, token: &SecretString, path: &str) -> Result<Option<Value>>;
    /// `GET <path>?help=1`: the plugin of the mount answers. It changes nothing, and needs no policy.
    async fn ask_mount(&self, token: &SecretString, path: &str) -> Result<()>;
}

fn lacks_call(node: &str, call: &str) -> Error {
    Error::Unreachable {
        node: node.to_owned(),
        call: call.to_owned(),
        why: "this client does not have the call".to_owned(),
    }
}
