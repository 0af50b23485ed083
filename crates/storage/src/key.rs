//! Maps keys to files of file storage: key `a/b/c` is the file `a/b/_c`.
//!
//! Source: `physical/file/file.go` of OpenBao (`expandPath`, `ListPage`).

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::barrier::offline::split_namespace;
use super::error::{DataFileProblem, Result, StorageError};

/// The longest key, in bytes, that Raft storage accepts (`MaxKeySize` of bbolt).
pub const MAX_KEY_BYTES: usize = 32_768;

/// The default `max_entry_size` of Raft in bytes. Larger values can be restored and read, but not
/// written again.
pub const MAX_ENTRY_BYTES: u64 = 1 << 20;

/// Returns the `max_transaction_size` that this `max_entry_size` needs, unless the default does.
///
/// That default is 8 MiB whatever the size of an entry, and KV version 2 writes in transactions.
pub fn find_transaction_limit(max_entry_size: u64) -> Option<u64> {
    Some(max_entry_size.saturating_mul(2)).filter(|it| *it > 8 * MAX_ENTRY_BYTES)
}

/// The largest entry that is read: six times the largest request that a listener accepts by default,
/// in base64.
pub(crate) const MAX_VALUE_BYTES: u64 = 256 << 20;

/// The suffix of the files of unfinished writes.
pub const TEMP_SUFFIX: &str = ".temp";

/// The end of the one key that ends with a slash: the issuer of identity tokens, in each namespace.
///
/// File storage drops the slash, but the server asks Raft for the key with it, and the value is
/// bound to that. Source: `oidcConfigStorageKey` of the server.
pub const ISSUER_CONFIG: &str = "/oidc_tokens/config/";
/// The end of the key of an entry that each identity engine has, and that no client can delete.
pub const DEFAULT_PROVIDER: &str = "/oidc_provider/provider/default";

/// Returns the key that file storage makes of a server's key.
pub fn to_file_key(key: &str) -> &str {
    let shortened = key.strip_suffix('/');
    shortened
        .filter(|_| key.ends_with(ISSUER_CONFIG))
        .unwrap_or(key)
}

/// Returns the mount of a key that file storage may have made of [`ISSUER_CONFIG`].
///
/// A secret can have that name too: only a mount with [`DEFAULT_PROVIDER`] is an identity engine.
pub fn strip_issuer_file(key: &str) -> Option<&str> {
    key.strip_suffix(to_file_key(ISSUER_CONFIG))
}

/// True for an entry without which a server loses its keys, its mounts or all tokens.
pub fn is_vital(key: &str) -> bool {
    let name = split_namespace(key).1;
    let of_process = [
        "core/leader/",
        "core/lock",
        "core/initialize-lock",
        "core/migration",
    ];
    let is_of_core = name.starts_with("core/") && !of_process.iter().any(|it| name.starts_with(it));
    (is_of_core || name == "sys/token/salt") && !name.ends_with(TEMP_SUFFIX)
}

/// True for an entry that a request of a client may have written.
///
/// Servers write the others by themselves, and the tables have another form on each storage.
pub fn is_of_clients(key: &str) -> bool {
    let name = split_namespace(key).1;
    let of_servers = ["core/", "audit/", "sys/counters/"];
    let is_builtin = ["sys/policy/response-wrapping", "sys/policy/control-group"].contains(&name);
    name.starts_with("core/namespaces/")
        || !is_builtin && !of_servers.iter().any(|it| name.starts_with(it))
}

/// The directories with the data of mounts, and names of the same length that no server reads.
const MOUNT_DATA: [&str; 2] = ["logical/", "auth/"];
const HIDDEN_DATA: [&str; 2] = ["LOGICAL/", "AUTH/"];

/// Returns the key under which the mount of an entry does not find it. Other keys stay.
pub(crate) fn hide_from_mount(key: &str) -> Cow<'_, str> {
    rename_directory(key, MOUNT_DATA, HIDDEN_DATA)
}

/// Reverses [`hide_from_mount`]: an entry decrypts only under its own key.
pub(crate) fn reveal(key: &str) -> Cow<'_, str> {
    rename_directory(key, HIDDEN_DATA, MOUNT_DATA)
}

fn rename_directory<'a>(key: &'a str, from: [&str; 2], to: [&str; 2]) -> Cow<'a, str> {
    let (namespace, name) = split_namespace(key);
    let rename = |(from, to)| Some([namespace, to, name.strip_prefix(from)?].concat());
    let renamed = std::iter::zip(from, to).find_map(rename);
    renamed.map_or(Cow::Borrowed(key), Cow::Owned)
}

/// Returns the key of a file, given its path relative to the data directory.
///
/// `None` if no server wrote it: file storage begins each file name with an underscore.
pub fn path_to_key(path: &str) -> Result<Option<String>> {
    let (directory, name) = split(path);
    let Some(last) = name.strip_prefix('_') else {
        return Ok(None);
    };
    let key = format!("{directory}{last}");
    check(&key).map_err(|problem| StorageError::data_file(path, problem))?;
    Ok(Some(key))
}

/// Returns the path, relative to the data directory, of the file that holds `key`.
pub fn key_to_path(key: &str) -> Result<String> {
    let key = to_file_key(key);
    check(key).map_err(|problem| StorageError::data_file(key, problem))?;
    let (directory, last) = split(key);
    Ok(format!("{directory}_{last}"))
}

/// Returns the directories above these paths in ascending order, parents first.
pub fn parent_directories(paths: &[String]) -> BTreeSet<&str> {
    let mut directories = BTreeSet::new();
    for path in paths {
        directories.extend(path.match_indices('/').map(|(slash, _)| &path[..slash]));
    }
    directories
}

/// Returns the path of a file as text. Paths that are not UTF-8 are escaped, and so stay distinct.
pub fn name_file(path: &[u8]) -> String {
    str::from_utf8(path).map_or_else(|_| path.escape_ascii().to_string(), str::to_owned)
}

/// Splits a key into its directory and its last segment.
///
/// The directory has a trailing slash, and is empty at the top.
pub fn split(key: &str) -> (&str, &str) {
    key.split_at(key.rfind('/').map_or(0, |slash| slash + 1))
}

fn check(key: &str) -> Result<(), DataFileProblem> {
    let is_bad = |segment| matches!(segment, "" | "." | "..");
    if key.split('/').any(is_bad) || key.contains('\0') {
        return Err(DataFileProblem::BadSegment);
    }
    if key.len() > MAX_KEY_BYTES {
        return Err(DataFileProblem::KeyTooLong(key.len()));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn keys_are_mapped_to_paths_and_back() {
        let key = |path| path_to_key(path).unwrap();
        assert_eq!(key("core/_keyring").unwrap(), "core/keyring");
        assert_eq!(key("_x/__y").unwrap(), "_x/_y");
        assert_eq!(key("core/audit.log"), None);
        assert_eq!(key_to_path("top").unwrap(), "_top");
    }

    #[test]
    fn what_a_server_writes_by_itself_is_no_write_of_a_client() {
        for namespace in ["", "namespaces/n/"] {
            let of_clients = |name| is_of_clients(&format!("{namespace}{name}"));
            let written = ["logical/m/a", "sys/token/id/h1", "core/namespaces/c"];
            assert!(written.into_iter().all(of_clients));
            let own = ["core/lock", "audit/d/salt", "sys/policy/response-wrapping"];
            assert!(!own.into_iter().any(of_clients));
        }
    }

    #[test]
    fn data_of_mounts_is_hidden_in_each_namespace() {
        for namespace in ["", "namespaces/n/"] {
            for (name, hidden) in [
                ("logical/m/auth/a", "LOGICAL/m/auth/a"),
                ("auth/m/config", "AUTH/m/config"),
                ("core/auth/m", "core/auth/m"),
            ] {
                let [key, hidden] = [name, hidden].map(|it| format!("{namespace}{it}"));
                assert_eq!(hide_from_mount(&key), hidden);
                assert_eq!(reveal(&hidden), key);
            }
        }
    }

    #[test]
    fn paths_that_file_storage_cannot_write_are_refused() {
        for path in ["_", "a/_", "a//_b", "../_a", "a/_..", "a/_."] {
            let error = path_to_key(path).unwrap_err().to_string();
            assert!(error.starts_with(path), "{error}");
        }
        let error = path_to_key(&format!("_{}", "k".repeat(MAX_KEY_BYTES + 1))).unwrap_err();
        assert!(error.to_string().contains("32769 bytes"));
    }

    proptest! {
        #[test]
        fn key_round_trips_through_its_path(key in "[^/\0]{1,12}(/[^/\0]{1,12}){0,5}") {
            prop_assume!(!key.split('/').any(|segment| segment == "." || segment == ".."));
            prop_assert_eq!(path_to_key(&key_to_path(&key).unwrap()).unwrap(), Some(key));
        }
    }
}
