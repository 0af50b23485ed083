//! The names at the top of a data directory.

/// The file that every initialised server has.
pub(super) const KEYRING_FILE: &str = "core/_keyring";
/// The directories of a server. Users choose the names below them.
const STORES: [&str; 6] = ["audit", "auth", "core", "logical", "namespaces", "sys"];

/// True for a directory of the server.
pub(super) fn is_store(name: &str) -> bool {
    STORES.contains(&name)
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
pub(crate) fn find_stray_directory(key: &str) -> Option<&str> {
    let (top, _) = key.split_once('/')?;
    let is_backup = !is_store(top) && key.ends_with("/core/keyring");
    (is_backup || is_stray_directory(top)).then_some(top)
}

#[cfg(test)]
mod tests {
    use super::*;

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
