//! Reads the identity and the tables of a data directory with the unseal shares alone.
//!
//! A server that is stopped or sealed tells nothing of itself.

use std::collections::BTreeMap;
use std::io::Read as _;

use aws_lc_rs::hmac;
use flate2::read::GzDecoder;
use secrecy::{ExposeSecret, SecretString};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use zeroize::Zeroizing;

use super::configuration::NamespaceRow;
use super::{Configuration, Context, Error, Keys, Namespace, Result};
use baoctl_bao::Mount;
use baoctl_platform::config::SHAMIR;
use baoctl_storage::barrier::{Barrier, BarrierError, KEYRING, UNSEAL_KEYS};
use baoctl_storage::{AUDIT_TABLES, SourceState, StorageError, data_dir};

/// The key of the [`SealConfig`].
pub const SEAL: &str = "core/seal-config";
/// The key of the cluster's [`Identity`].
pub const CLUSTER: &str = baoctl_storage::raft_store::CLUSTER;
/// The salt of the token ids, and the prefix of the tokens.
pub const SALT: &str = "sys/token/salt";
/// The prefix of the tokens. Their salted ids follow.
pub const TOKENS: &str = "sys/token/id/";
/// The tables of mounts on file storage.
pub const MOUNT_TABLES: [&str; 2] = ["core/mounts", "core/local-mounts"];
/// The tables of auth methods on file storage.
pub const AUTH_TABLES: [&str; 2] = ["core/auth", "core/local-auth"];
const POLICIES: &str = "sys/policy/";
/// The rows of a namespace's children, below its prefix.
const CHILDREN: &str = "core/namespaces/";
/// Policies that the server does not list.
const UNLISTED_POLICIES: [&str; 2] = ["control-group", "response-wrapping"];

/// `core/seal-config`, which is not encrypted.
#[derive(Debug, Deserialize)]
pub struct SealConfig {
    /// The type of the seal; empty for Shamir on old servers.
    #[serde(rename = "type", default)]
    pub kind: String,
    /// Number of unseal shares.
    pub secret_shares: u32,
    /// Number of shares needed to unseal.
    pub secret_threshold: u32,
}

impl SealConfig {
    /// True if the seal has unseal shares.
    pub fn is_shamir(&self) -> bool {
        ["", "shamir"].contains(&self.kind.as_str())
    }

    /// Returns the type of the seal, also where an old server has left it out.
    pub fn name(&self) -> &str {
        if self.is_shamir() { SHAMIR } else { &self.kind }
    }

    /// Reads it from the source's data directory; `None` if no server was initialised there.
    pub async fn find(ctx: &Context) -> Result<Option<Self>> {
        let found = read_value(ctx, SEAL).await?;
        let parse = |text: Vec<u8>| serde_json::from_slice(&text).map_err(|_| unknown(SEAL));
        found.map(parse).transpose()
    }
}

/// `core/cluster/local/info`.
#[derive(Debug, Deserialize)]
pub struct Identity {
    /// The cluster's id.
    pub id: String,
}

/// A token, as a data directory has it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum StoredToken {
    /// The data has it.
    Found,
    /// The data does not have it.
    Missing,
    /// This kind of token is stored elsewhere, or not at all.
    Unknown,
}

/// The source's data directory, opened with the unseal shares.
pub struct SealedData {
    ctx: Box<Context>,
    barrier: Barrier,
}

impl SealedData {
    /// Opens the data directory; refused if these are not its shares.
    pub async fn open(ctx: &Context, keys: &Keys, threshold: u32) -> Result<Self> {
        let unseal_keys = read_value(ctx, UNSEAL_KEYS).await?.unwrap_or_default();
        let keyring = read_value(ctx, KEYRING).await?.unwrap_or_default();
        let (shares, threshold) = (keys.decode_shares(), threshold as usize);
        let barrier =
            Barrier::open(&shares, threshold, &unseal_keys, &keyring).map_err(|it| refuse(&it))?;
        let ctx = Box::new(ctx.clone());
        Ok(Self { ctx, barrier })
    }

    /// Returns the id of the cluster.
    pub async fn cluster_id(&self) -> Result<String> {
        let text = self.read(CLUSTER).await?.unwrap_or_default();
        let identity: Identity = serde_json::from_slice(&text).map_err(|_| unknown(CLUSTER))?;
        Ok(identity.id)
    }

    /// Returns what the data has of this token.
    pub async fn find_token(&self, token: &SecretString) -> Result<StoredToken> {
        let salt = self.read(SALT).await?.unwrap_or_default();
        let Some(id) = salt_token(&salt, token) else {
            return Ok(StoredToken::Unknown);
        };
        let found = self.read(&format!("{TOKENS}{id}")).await?;
        Ok(found.map_or(StoredToken::Missing, |_| StoredToken::Found))
    }

    /// Returns what the server would answer in each of its namespaces.
    pub async fn read_configuration(&self) -> Result<Configuration> {
        let (platform, first) = (&self.ctx.platform, self.ctx.first()?);
        let (state, meter) = (SourceState::Live, self.ctx.meter.as_ref());
        let manifest = platform.data_manifest(&first, state, meter).await?;
        let is_wanted = |key: &String| key.contains(POLICIES) || key.contains(CHILDREN);
        let keys: Vec<String> = manifest.keys().filter(is_wanted).collect();
        Ok(Configuration {
            mounts: self.read_tables("", MOUNT_TABLES).await?,
            auth: self.read_tables("", AUTH_TABLES).await?,
            policies: list_policies(&keys, ""),
            audit: self.read_tables("", AUDIT_TABLES).await?,
            namespaces: self.read_namespaces(&keys).await?,
        })
    }

    /// Returns the paths of the audit devices that were made through the API, and not by a stanza.
    pub(crate) async fn list_api_audit_devices(&self) -> Result<Vec<String>> {
        let mut rows: BTreeMap<_, serde_json::Value> = self.read_tables("", AUDIT_TABLES).await?;
        rows.retain(|_, row| row["table"] != "audit-config");
        Ok(rows.into_keys().collect())
    }

    /// Returns the UUID of each row of a table, also of those with the same path.
    pub(crate) async fn list_uuids(&self, key: &str) -> Result<Vec<String>> {
        let Some(table) = self.read(key).await? else {
            return Ok(Vec::new());
        };
        let rows = decode_rows::<Mount>(&table).ok_or_else(|| unknown(key))?;
        Ok(rows.into_iter().map(|it| it.row.uuid).collect())
    }

    /// Reads the child namespaces that these keys name, except those with a seal of their own.
    async fn read_namespaces(&self, keys: &[String]) -> Result<BTreeMap<String, Namespace>> {
        let (mut found, mut ahead) = (BTreeMap::new(), vec![CHILDREN.to_owned()]);
        while let Some(rows) = ahead.pop() {
            for key in keys.iter().filter(|it| it.starts_with(&rows)) {
                let text = self.read(key).await?.unwrap_or_default();
                let row: NamespaceRow = serde_json::from_slice(&text).map_err(|_| unknown(key))?;
                let mut namespace = row.to_namespace()?;
                let prefix = namespace.prefix();
                let own_seal = read_value(&self.ctx, &format!("{prefix}{SEAL}")).await?;
                if own_seal.is_some() {
                    continue;
                }
                namespace.mounts = self.read_tables(&prefix, MOUNT_TABLES).await?;
                namespace.auth = self.read_tables(&prefix, AUTH_TABLES).await?;
                namespace.policies = list_policies(keys, &prefix);
                found.insert(row.path, namespace);
                ahead.push(format!("{prefix}{CHILDREN}"));
            }
        }
        Ok(found)
    }

    async fn read_tables<T: DeserializeOwned>(
        &self,
        prefix: &str,
        names: [&str; 2],
    ) -> Result<BTreeMap<String, T>> {
        let mut rows = BTreeMap::new();
        for name in names {
            let key = format!("{prefix}{name}");
            if let Some(table) = self.read(&key).await? {
                rows.extend(decode_table(&table).ok_or_else(|| unknown(&key))?);
            }
        }
        Ok(rows)
    }

    /// Reads and decrypts an entry.
    async fn read(&self, key: &str) -> Result<Option<Zeroizing<Vec<u8>>>> {
        let value = read_value(&self.ctx, key).await?;
        let plain = value.map(|value| self.barrier.decrypt_entry(key, &value));
        plain.transpose().map_err(|it| refuse(&it))
    }
}

/// Lists the policies of the namespace with this prefix.
fn list_policies(keys: &[String], prefix: &str) -> Vec<String> {
    let names = keys.iter();
    let names = names.filter_map(|key| key.strip_prefix(prefix)?.strip_prefix(POLICIES));
    let listed = names.filter(|it| !UNLISTED_POLICIES.contains(it));
    listed.map(str::to_owned).collect()
}

fn refuse(error: &BarrierError) -> Error {
    Error::refused(error.to_string())
}

fn unknown(name: &str) -> Error {
    refuse(&BarrierError::UnknownFormat(name.into()))
}

/// Reads the value of an entry as it is stored; `None` if there is no such entry.
pub async fn read_value(ctx: &Context, key: &str) -> Result<Option<Vec<u8>>> {
    let file = ctx.platform.read_entry(&ctx.first()?, key).await?;
    // A server treats an empty file as no entry.
    let Some(file) = file.filter(|file| !file.is_empty()) else {
        return Ok(None);
    };
    let mut value = Vec::new();
    data_dir::decode(&file, &mut value).map_err(|it| StorageError::data_file(key, it))?;
    Ok(Some(value))
}

/// Returns the id under which a service token of the root namespace is stored.
///
/// `None` for other kinds. Source: `TokenStore.SaltID` of the server.
pub fn salt_token(salt: &[u8], token: &SecretString) -> Option<String> {
    let token = token.expose_secret();
    token.strip_prefix("s.").filter(|id| !id.contains('.'))?;
    let key = hmac::Key::new(hmac::HMAC_SHA256, salt);
    let salted = hmac::sign(&key, token.as_bytes());
    Some(format!("h{}", hex::encode(salted)))
}

#[derive(Deserialize)]
struct Table<T> {
    entries: Option<Vec<Row<T>>>,
}

#[derive(Deserialize)]
struct Row<T> {
    path: String,
    #[serde(flatten)]
    row: T,
}

/// Decodes the rows of a table by path.
pub fn decode_table<T: DeserializeOwned>(table: &[u8]) -> Option<BTreeMap<String, T>> {
    let rows = decode_rows(table)?.into_iter();
    Some(rows.map(|it| (it.path, it.row)).collect())
}

/// Decodes a table: JSON, usually compressed with gzip behind a `G`
/// (`jsonutil.EncodeJSONAndCompress` of the server).
fn decode_rows<T: DeserializeOwned>(table: &[u8]) -> Option<Vec<Row<T>>> {
    let mut json = Vec::new();
    match table.split_first()? {
        (b'G', packed) => drop(GzDecoder::new(packed).read_to_end(&mut json).ok()?),
        _ => json.extend_from_slice(table),
    }
    let table: Table<T> = serde_json::from_slice(&json).ok()?;
    Some(table.entries.unwrap_or_default())
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use flate2::Compression;
    use flate2::write::GzEncoder;

    use super::*;
    use baoctl_bao::AuditDevice;

    #[test]
    fn table_is_read_with_and_without_compression() {
        let table =
            br#"{"type":"audit","entries":[{"table":"audit-config","path":"file/","type":"file",
            "options":{"file_path":"a.log"}},{"path":"bare/","type":"syslog","options":null}]}"#;
        let mut gzip = GzEncoder::new(b"G".to_vec(), Compression::best());
        gzip.write_all(table).unwrap();
        let decode = decode_table::<AuditDevice>;
        for form in [table.to_vec(), gzip.finish().unwrap()] {
            let found = decode(&form).unwrap();
            assert_eq!(found.len(), 2);
            assert_eq!(found["file/"].options["file_path"], "a.log");
            assert!(found["bare/"].options.is_empty());
        }
        assert_eq!(decode(br#"{"entries":null}"#).unwrap().len(), 0);
        assert!(decode(b"Gno gzip").is_none() && decode(b"").is_none());
    }
}
