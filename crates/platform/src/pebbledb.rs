//! The files of a `pebbledb` store.

/// The migration lock of a store.
///
/// It marks a format that no version knows, so that no server opens the store. Nothing else in the
/// store changes.
pub const PEBBLEDB_LOCK: &str = "marker.format-version.999999.moved-to-raft";
/// The lock file of the process that has the store open.
pub const LOCK: &str = "LOCK";
/// The ending of write-ahead logs, which grow all the time.
pub const LOG: &str = ".log";

/// True for file names that Pebble gives, including both locks.
///
/// Raft files have no such name, and neither should other files in the same directory.
///
/// Source: `internal/base/filenames.go`, `wal/wal.go`, `objstorage/objstorageprovider/remoteobjcat`
/// and `vfs/atomicfs/marker.go` of Pebble: numbers have six digits or more, the index of a further
/// log of the same number three.
pub fn is_pebbledb_file(name: &str) -> bool {
    let digits =
        |it: &str, least| it.len() >= least && it.bytes().all(|byte| byte.is_ascii_digit());
    let number = |it: &str| digits(it, 6);
    match name.splitn(4, '.').collect::<Vec<_>>()[..] {
        ["CURRENT" | LOCK] => true,
        [name] => ["MANIFEST-", "OPTIONS-", "REMOTE-OBJ-CATALOG-"]
            .iter()
            .any(|it| name.strip_prefix(it).is_some_and(number)),
        [table, "sst" | "blob"] => number(table),
        [log, "log"] => match log.split_once('-') {
            Some((log, index)) => number(log) && digits(index, 3),
            None => number(log),
        },
        ["CURRENT" | "temporary", it, "dbtmp"] => number(it),
        ["marker", of, it, value] => !of.is_empty() && number(it) && !value.is_empty(),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pebble_file_names_are_recognised() {
        for name in [
            "000002.log",
            "000004-001.log",
            "000008.sst",
            "000009.blob",
            "1000000.sst",
            "CURRENT",
            "CURRENT.000001.dbtmp",
            "temporary.000012.dbtmp",
            "REMOTE-OBJ-CATALOG-000001",
            "LOCK",
            "MANIFEST-000001",
            "OPTIONS-000003",
            "marker.manifest.000001.MANIFEST-000001",
            PEBBLEDB_LOCK,
        ] {
            assert!(is_pebbledb_file(name), "{name}");
        }
        for name in [
            "vault.db",
            "raft",
            "audit.log",
            "2026.log.gz",
            "2026-11-28.log",
            "000004-001.sst",
            "000002.log.1",
            "CURRENT-backup.tgz",
            "MANIFEST-000001.gz",
            "OPTIONS-",
            "temporary.tar",
            "marker.txt",
            "marker.a.b.c",
            "notes.txt",
            "_top",
            ".log",
        ] {
            assert!(!is_pebbledb_file(name), "{name}");
        }
    }
}
