//! The names at the top of a data directory.

use std::path::Path;

use crate::key::TEMP_SUFFIX;

/// The file that every initialised server has.
pub(super) const KEYRING_FILE: &str = "core/_keyring";
/// The directories of a server. Users choose the names below them.
pub const STORES: [&str; 6] = ["audit", "auth", "core", "logical", "namespaces", "sys"];

/// True for a directory of the server.
pub(super) fn is_store(name: &str) -> bool {
    STORES.contains(&name)
}

/// True if this name at the top of a data directory is the directory of a Raft stanza.
pub fn is_raft_directory(data: &Path, name: &str) -> bool {
    let has = |it: &str| data.join(name).join(it).exists();
    !is_store(name) && (has("vault.db") || has(".baoctl-migrate"))
}

/// True for a directory of a tool, such as `.git`, and for a copy such as `logical.bak`.
pub(super) fn is_stray_directory(name: &str) -> bool {
    let is_copy_of = |store: &&str| {
        let rest = name.strip_prefix(store);
        rest.is_some_and(|rest| rest.starts_with(['.', '-', '_', '~', ' ']))
    };
    name.starts_with(['.', '@']) || name == "__MACOSX" || STORES.iter().any(is_copy_of)
}

/// Returns the top directory of a key, if that shows that no server wrote the directory.
pub fn find_stray_directory(key: &str) -> Option<&str> {
    let (top, _) = key.split_once('/')?;
    let is_backup = !is_store(top) && key.ends_with("/core/keyring");
    (is_backup || is_stray_directory(top)).then_some(top)
}

/// Returns the file of a key that is a copy of one of the server's own, such as `core/_keyring.bak`.
pub fn find_stray_file(key: &str) -> Option<String> {
    let (directory, name) = key.rsplit_once('/')?;
    let is_copy =
        name.contains(['.', '~', ' ']) || name.starts_with("keyring") && name != "keyring";
    let is_own = matches!(directory, "core" | "core/hsm");
    (is_own && is_copy && !name.ends_with(TEMP_SUFFIX)).then(|| format!("{directory}/_{name}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn copy_of_a_file_of_the_core_is_stray() {
        for name in ["keyring.bak", "keyring-old", "mounts~", "seal-config (1)"] {
            assert_eq!(
                find_stray_file(&format!("core/{name}")),
                Some(format!("core/_{name}"))
            );
        }
        for key in [
            "core/keyring",
            "core/keyring.temp",
            "core/versions/2.6.2",
            "logical/id/core/a.bak",
        ] {
            assert_eq!(find_stray_file(key), None);
        }
    }

    #[test]
    fn backup_is_stray_and_secret_with_the_name_of_the_keyring_is_not() {
        assert_eq!(find_stray_directory("old/2024/core/keyring"), Some("old"));
        assert_eq!(find_stray_directory("logical.bak/a"), Some("logical.bak"));
        for key in [
            "core/keyring",
            "logical/id/core/keyring",
            "namespaces/id/core/keyring",
        ] {
            assert_eq!(find_stray_directory(key), None);
        }
    }
}
