//! Reads what in the data makes Raft answer clients differently: token issuers and counted logins.
//!
//! The names of the entries show who is concerned, and unseal shares open the rest. Without shares,
//! the length of an entry and a server that serves tell as much as they can.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use serde_json::Value;

use crate::context::sealed_source::{SEAL, read_value};
use crate::context::{Context, Keys, Result, read_namespaces_with, read_tables};
use baoctl_bao::Node;
use baoctl_storage::barrier::offline::{OpenCopy, is_of_mount_table, split_namespace};
use baoctl_storage::barrier::{KEYRING, UNSEAL_KEYS};
use baoctl_storage::data_dir;
use baoctl_storage::key::{DEFAULT_PROVIDER, ISSUER_CONFIG, TEMP_SUFFIX, to_file_key};

/// Entries below an identity engine. Sources: `store_oidc.go` and `store_oidc_provider.go`.
const SIGNING_ROLES: &str = "/oidc_tokens/roles/";
const CLIENTS: &str = "/oidc_provider/client/";
const PROVIDERS: &str = "/oidc_provider/provider/";
/// Entries below an auth method. Only `approle` has the second kind.
const ROLES: &str = "/role/";
const ROLE_IDS: &str = "/role_id/";
/// The bytes that encryption adds to a value: term, version, nonce and tag.
const ENVELOPE: usize = 33;
/// Values without an issuer. Each one with an issuer is longer.
const BARE_CONFIG: &str = "{\"issuer\":\"\"}\n";
const BARE_PROVIDER: &str =
    "{\"issuer\":\"\",\"allowed_client_ids\":[\"*\"],\"scopes_supported\":[]}\n";
/// Reads of a data directory at a time. On Kubernetes each is a call into a pod.
const READS: usize = 8;

/// The entries that tell, with the tables and the keyring that name and open them.
#[derive(Clone, Default)]
pub(in crate::check) struct ClientEntries {
    /// The size of each value, or of its file.
    sizes: BTreeMap<String, u64>,
    values: BTreeMap<String, Vec<u8>>,
    /// True if the keys are those of files.
    are_files: bool,
}

/// What signs tokens: the identity engine of a namespace, or an OIDC provider in it.
pub(in crate::check) struct Issuer {
    /// The path of its setting `issuer`, for example `sales/identity/oidc/config`.
    pub(in crate::check) path: String,
    /// The path of its OIDC discovery document, which needs no token.
    pub(in crate::check) discovery: String,
    /// True if it has that setting; `None` if only the seal opens it.
    pub(in crate::check) is_set: Option<bool>,
    /// True if a role or a client gets tokens from it.
    pub(in crate::check) is_used: bool,
}

/// What the entries say.
#[derive(Default)]
pub(in crate::check) struct ClientTraits {
    pub(in crate::check) issuers: Vec<Issuer>,
    /// The paths of the roles whose secret ids allow several logins, and count them.
    pub(in crate::check) counted_roles: Vec<String>,
}

/// Splits a key into the prefix of its mount, without the last slash, and the rest.
fn split_mount(key: &str) -> Option<(&str, &str)> {
    let (namespace, name) = split_namespace(key);
    let id = name
        .strip_prefix("logical/")
        .or(name.strip_prefix("auth/"))?;
    Some(key.split_at(namespace.len() + name.len() - id.len() + id.find('/')?))
}

/// True for an entry that opens the data, or names a namespace.
fn is_of_all_mounts(key: &str) -> bool {
    [SEAL, UNSEAL_KEYS, KEYRING].contains(&key)
        || split_namespace(key).1.starts_with("core/namespaces/")
}

fn is_wanted(key: &str) -> bool {
    let is_wanted = match split_mount(key) {
        Some((mount, rest)) if split_namespace(mount).1.starts_with("auth/") => {
            rest.starts_with(ROLES) || rest.starts_with(ROLE_IDS)
        }
        Some((_, rest)) => {
            let starts = [
                SIGNING_ROLES,
                CLIENTS,
                PROVIDERS,
                to_file_key(ISSUER_CONFIG),
            ];
            starts.iter().any(|it| rest.starts_with(it))
        }
        None => is_of_all_mounts(key) || is_of_mount_table(key),
    };
    is_wanted && !key.ends_with(TEMP_SUFFIX)
}

impl ClientEntries {
    pub(in crate::check) fn add_key(&mut self, key: &str, bytes: u64) {
        if is_wanted(key) {
            self.sizes.insert(key.to_owned(), bytes);
        }
    }

    /// Adds the value of an entry of a snapshot.
    pub(in crate::check) fn add_value(&mut self, key: &str, value: &[u8]) {
        if is_wanted(key) {
            self.values.insert(key.to_owned(), value.to_vec());
        }
    }

    /// Reads the values that matter from the source's data directory, unless a snapshot gave them.
    pub(in crate::check) async fn fill_from_files(&mut self, ctx: &Context) {
        let mounts: Vec<&str> = self.list_signing().chain(self.list_approles()).collect();
        if mounts.is_empty() || !self.values.is_empty() {
            return;
        }
        let matters = |key: &&String| {
            if let Some((mount, rest)) = split_mount(key) {
                let is_name_enough = rest.starts_with(ROLE_IDS) || rest.starts_with(SIGNING_ROLES);
                return mounts.contains(&mount) && !is_name_enough;
            }
            let is_beside = |it: &&str| split_namespace(it).0 == split_namespace(key).0;
            is_of_all_mounts(key) || mounts.iter().any(is_beside)
        };
        let keys: Vec<String> = self.sizes.keys().filter(matters).cloned().collect();
        let read = |key: String| async move {
            let value = read_value(ctx, &key).await?;
            Result::Ok(value.map(|it| (key, it)))
        };
        let values = stream::iter(keys).map(read).buffered(READS);
        // A `pebbledb` store gives no single entry. Its sizes and its server tell instead.
        let values: Vec<_> = values.try_collect().await.unwrap_or_default();
        (self.values, self.are_files) = (values.into_iter().flatten().collect(), true);
    }

    /// True if an identity engine has its setting `issuer` in a file.
    pub(in crate::check) fn has_issuer_file(&self) -> bool {
        let file = to_file_key(ISSUER_CONFIG);
        self.list_identity_engines()
            .any(|it| self.sizes.contains_key(&format!("{it}{file}")))
    }

    /// True if a role or a client may get tokens.
    pub(in crate::check) fn signs_tokens(&self) -> bool {
        self.list_signing().next().is_some()
    }

    fn list_identity_engines(&self) -> impl Iterator<Item = &str> {
        let mounts = self.sizes.keys().filter_map(|it| split_mount(it));
        mounts.filter(|it| it.1 == DEFAULT_PROVIDER).map(|it| it.0)
    }

    fn list_signing(&self) -> impl Iterator<Item = &str> {
        let has = |mount, directory| !self.list(mount, directory).is_empty();
        self.list_identity_engines()
            .filter(move |it| has(*it, SIGNING_ROLES) || has(*it, CLIENTS))
    }

    fn list_approles(&self) -> impl Iterator<Item = &str> {
        let mounts = self.sizes.keys().filter_map(|it| split_mount(it));
        let mounts = mounts
            .filter(|it| it.1.starts_with(ROLE_IDS))
            .map(|it| it.0);
        mounts.collect::<BTreeSet<_>>().into_iter()
    }

    /// Lists the names and the keys in a directory of a mount.
    fn list(&self, mount: &str, directory: &str) -> Vec<(&str, &str)> {
        let prefix = format!("{mount}{directory}");
        let later = self.sizes.range(prefix.clone()..).map(|it| it.0);
        later
            .map_while(|key| Some((key.strip_prefix(&prefix)?, key.as_str())))
            .collect()
    }

    /// Says what the entries mean. `server` is asked only for what the shares do not open.
    pub(in crate::check) async fn interpret(
        &self,
        keys: &Keys,
        server: Option<&dyn Node>,
    ) -> ClientTraits {
        let mut found = ClientTraits::default();
        if !self.signs_tokens() && self.list_approles().next().is_none() {
            return found;
        }
        let open = OpenCopy::of(&self.values, &keys.decode_shares()).ok();
        let server = server.filter(|_| open.is_none() && keys.has_token());
        let paths = match (&open, server) {
            (Some(open), _) => {
                let mounts = open.mounts.iter();
                mounts
                    .map(|it| (it.entries.trim_end_matches('/').to_owned(), it.path.clone()))
                    .collect()
            }
            (None, Some(node)) => ask_paths(node, keys).await,
            (None, None) => BTreeMap::new(),
        };
        let reader = EntryReader {
            entries: self,
            open,
        };
        for mount in self.list_signing() {
            let namespace = if split_namespace(mount).0.is_empty() {
                ""
            } else {
                "NAMESPACE/"
            };
            let path = paths.get(mount).cloned();
            let path = path.unwrap_or_else(|| format!("{namespace}identity/"));
            found.issuers.push(reader.read_engine(mount, &path));
            found.issuers.extend(reader.read_providers(mount, &path));
        }
        for (mount, path) in self
            .list_approles()
            .filter_map(|it| Some((it, paths.get(it)?)))
            .collect::<Vec<_>>()
        {
            for (name, key) in self.list(mount, ROLES) {
                let path = format!("{path}role/{name}");
                let role = match server {
                    Some(node) => {
                        let answer = node.read(&keys.token, &path).await;
                        answer.ok().flatten().map(|mut it| it["data"].take())
                    }
                    None => reader.decrypt(key),
                };
                if role.is_some_and(|it| it["secret_id_num_uses"].as_u64() > Some(1)) {
                    found.counted_roles.push(path);
                }
            }
        }
        found
    }
}

/// Returns the path of each mount by its prefix, as far as the token may read them.
async fn ask_paths(node: &dyn Node, keys: &Keys) -> BTreeMap<String, String> {
    let mut tables = read_tables(node, &keys.token).await.unwrap_or_default();
    let children = read_namespaces_with(node, &keys.token, true).await;
    tables.namespaces = children.unwrap_or_default();
    let mut paths = BTreeMap::new();
    for scope in tables.scopes() {
        for (prefix, path, _) in scope.list_mounts() {
            paths.insert(prefix, format!("{}{path}", scope.path));
        }
    }
    paths
}

/// The entries, and the data keys if the shares have opened them.
struct EntryReader<'a> {
    entries: &'a ClientEntries,
    open: Option<OpenCopy>,
}

impl EntryReader<'_> {
    fn decrypt(&self, key: &str) -> Option<Value> {
        let (barrier, value) = (&self.open.as_ref()?.barrier, self.entries.values.get(key)?);
        serde_json::from_slice(&barrier.decrypt_entry(key, value).ok()?).ok()
    }

    /// True if an entry is longer than this value, which shows without a key.
    fn is_longer(&self, key: &str, than: &str) -> bool {
        let mut limit = ENVELOPE + than.len();
        if self.entries.are_files {
            limit = data_dir::encode(&vec![0; limit]).len();
        }
        self.entries
            .sizes
            .get(key)
            .is_some_and(|it| *it > limit as u64)
    }

    fn read_engine(&self, mount: &str, path: &str) -> Issuer {
        let key = format!("{mount}{ISSUER_CONFIG}");
        // A server on Raft does not read what `bao operator migrate` has made of the file.
        let key = if self.entries.are_files {
            to_file_key(&key)
        } else {
            &key
        };
        Issuer {
            path: format!("{path}oidc/config"),
            discovery: format!("{path}oidc/.well-known/openid-configuration"),
            is_set: Some(self.is_longer(key, BARE_CONFIG)),
            is_used: !self.entries.list(mount, SIGNING_ROLES).is_empty(),
        }
    }

    /// The provider `default` always exists and allows each client. It counts as used only for a
    /// client that no other provider allows.
    fn read_providers(&self, mount: &str, path: &str) -> Vec<Issuer> {
        let read_id =
            |(_, key): &(&str, &str)| self.decrypt(key).map(|mut it| it["client_id"].take());
        let clients: Vec<_> = self
            .entries
            .list(mount, CLIENTS)
            .iter()
            .map(read_id)
            .collect();
        let providers = self.entries.list(mount, PROVIDERS).into_iter();
        let providers: Vec<_> = providers
            .map(|(name, key)| (name, key, self.decrypt(key)))
            .collect();
        let allows = |provider: &Option<Value>, client: &Option<Value>| match (provider, client) {
            (Some(provider), Some(id)) => {
                let mut allowed = provider["allowed_client_ids"]
                    .as_array()
                    .into_iter()
                    .flatten();
                allowed.any(|it| it == "*" || it == id)
            }
            _ => true,
        };
        let is_default = |key: &str| key.ends_with(DEFAULT_PROVIDER);
        let has_other = |client| {
            providers
                .iter()
                .any(|it| !is_default(it.1) && allows(&it.2, client))
        };
        let describe = |(name, key, provider): &(&str, &str, Option<Value>)| Issuer {
            path: format!("{path}oidc/provider/{name}"),
            discovery: format!("{path}oidc/provider/{name}/.well-known/openid-configuration"),
            is_set: match provider {
                Some(it) => Some(it["issuer"].as_str().is_some_and(|it| !it.is_empty())),
                None => (!self.is_longer(key, BARE_PROVIDER)).then_some(false),
            },
            is_used: clients
                .iter()
                .any(|it| allows(provider, it) && !(is_default(key) && has_other(it))),
        };
        providers.iter().map(describe).collect()
    }
}
