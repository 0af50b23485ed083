use std::fs;
use std::os::unix::fs::PermissionsExt;

use proptest::prelude::*;

use super::*;
use crate::data_dir::{SourceState, create_manifest, encode, entries};
use crate::digests::DigestReader;
use crate::snapshot::{SnapshotDigests, SnapshotReader, diff_entries, read_raft_tls, verify};
use crate::testing::{read_all, tar, write_entries, write_file};
use baoctl_core::model::SilentMeter;

const SEALED: ReadOptions = ReadOptions::new(SourceState::Sealed);

struct Case {
    directory: tempfile::TempDir,
}

impl Case {
    fn new(entries: &[(&str, &[u8])]) -> Self {
        let directory = tempfile::tempdir().unwrap();
        fs::create_dir(directory.path().join("data")).unwrap();
        write_entries(&directory.path().join("data"), entries);
        Self { directory }
    }

    fn data(&self) -> PathBuf {
        self.directory.path().join("data")
    }

    fn out(&self) -> PathBuf {
        self.directory.path().join("out.snap")
    }

    fn options(&self) -> ConvertOptions<'static> {
        ConvertOptions::new(SEALED, self.directory.path())
    }

    fn convert(&self, options: &ConvertOptions<'_>) -> Result<Conversion, StorageError> {
        convert_data(
            DataSource::Directory(&self.data()),
            &self.out(),
            options,
            &SilentMeter,
        )
    }

    fn pairs(&self) -> Vec<(String, Vec<u8>)> {
        read_all(fs::File::open(self.out()).unwrap()).unwrap()
    }
}

const SAMPLE: [(&str, &[u8]); 6] = [
    ("core/keyring", b"ring"),
    ("core/mounts", b"m"),
    ("core/mountsx", b"x"),
    ("core/seal-config", b"{}"),
    ("logical/u/k", b"v"),
    ("sys/expire/id/l", b"l"),
];

#[test]
fn conversion_reports_its_counts_and_digests() {
    let case = Case::new(&SAMPLE);
    let mut options = case.options();
    options.write_values = true;
    let done = case.convert(&options).unwrap();
    assert_eq!((done.data.entries, done.entries), (6, 6));
    assert_eq!(
        done.seal_material.keys().collect::<Vec<_>>(),
        ["core/keyring", "core/seal-config"]
    );
    let bytes = fs::read(case.out()).unwrap();
    assert_eq!(
        done.archive,
        Written {
            bytes: bytes.len() as u64,
            sha256: hex::encode(Digest::of(&bytes).sha256)
        }
    );
    assert_eq!(
        fs::metadata(case.out()).unwrap().permissions().mode() & 0o777,
        0o600
    );
    let verified = verify(SnapshotReader::open(&case.out()).unwrap(), &SilentMeter).unwrap();
    assert_eq!((verified.entries, verified.value_bytes), (6, 10));
    let values = std::io::BufReader::new(fs::File::open(digests_path(&case.out())).unwrap());
    let mut archive = SnapshotDigests(SnapshotReader::open(&case.out()).unwrap());
    let same = diff_entries(&mut DigestReader::new(values), &mut archive).unwrap();
    assert!(same.is_empty() && same.identical == 6);
    let mut names: Vec<_> = fs::read_dir(case.directory.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name())
        .collect();
    names.sort();
    assert_eq!(names, ["data", "out.snap", "out.snap.values"]);
}

#[test]
fn inert_copy_has_the_tables_but_no_data_of_mounts_and_no_leases() {
    let case = Case::new(&SAMPLE);
    let mut options = case.options();
    options.filter = EntryFilter::Inert;
    case.convert(&options).unwrap();
    let keys: Vec<String> = case.pairs().into_iter().map(|(key, _)| key).collect();
    assert_eq!(
        keys,
        [
            "LOGICAL/u/k",
            "core/keyring",
            "core/mounts",
            "core/mountsx",
            "core/seal-config",
        ]
    );
    for key in [
        "core/local-audit/u",
        "core/plugin-catalog/secret/aws",
        "sys/expire/token/x/y",
        "namespaces/n/sys/expire/id/x",
        "core/leader/u",
        "core/initialize-lock",
        "core/lock",
        "core/raft/tls",
    ] {
        assert!(!EntryFilter::Inert.keeps(key) && EntryFilter::Without(Vec::new()).keeps(key));
    }
}

#[test]
fn snapshot_is_rewritten_with_another_tls_keyring_and_without_audit_devices() {
    let entries: [(&str, &[u8]); 4] = [
        ("core/audit", b"table"),
        ("core/keyring", b"keys"),
        ("core/raft/tls", b"old"),
        ("logical/u/k", b"value"),
    ];
    let case = Case::new(&entries);
    case.convert(&case.options()).unwrap();
    let out = case.out().with_extension("again");
    let mut options = case.options();
    options.filter = EntryFilter::Without(AUDIT_TABLES.to_vec());
    options.raft_tls = Some(b"new".to_vec());
    options.write_values = true;
    let archive = || SnapshotReader::open(&case.out()).unwrap();
    let done = rewrite_snapshot(archive(), &out, &options, &SilentMeter).unwrap();
    assert_eq!((done.data.entries, done.entries), (4, 3));
    let mut found = Vec::new();
    let again = SnapshotReader::open(&out).unwrap();
    let take = |key: &str, value: &[u8]| {
        found.push((key.to_owned(), value.to_vec()));
        Ok(())
    };
    again.for_each(take).unwrap();
    let expected: [(&str, &[u8]); 3] = [
        ("core/keyring", b"keys"),
        ("core/raft/tls", b"new"),
        ("logical/u/k", b"value"),
    ];
    let expected = expected.map(|(key, value)| (key.to_owned(), value.to_vec()));
    assert_eq!(found, expected);
    let values = DigestList::load(&digests_path(&out)).unwrap();
    assert_eq!(values.len(), 2, "the keyring is no reference");

    let whole = fs::read(case.out()).unwrap();
    fs::write(case.out(), &whole[..whole.len() - 600]).unwrap();
    let never = out.with_extension("never");
    assert!(rewrite_snapshot(archive(), &never, &options, &SilentMeter).is_err());
    assert!(!never.exists());
}

#[test]
fn grafted_tls_keyring_is_not_in_the_value_digests() {
    let donor = Case::new(&[("core/keyring", b"ring"), ("core/raft/tls", b"tls")]);
    donor.convert(&donor.options()).unwrap();
    let case = Case::new(&SAMPLE);
    let mut options = case.options();
    options.raft_tls = read_raft_tls(SnapshotReader::open(&donor.out()).unwrap()).unwrap();
    options.write_values = true;
    let done = case.convert(&options).unwrap();
    assert_eq!((done.entries, done.grafted), (7, true));
    assert!(
        case.pairs()
            .contains(&("core/raft/tls".to_owned(), b"tls".to_vec()))
    );
    let values = DigestList::load(&digests_path(&case.out())).unwrap();
    assert_eq!((values.len(), values.get("core/raft/tls")), (6, None));
}

type Change = fn(&Path);

#[test]
fn data_directory_that_differs_from_its_manifest_is_not_converted() {
    let case = Case::new(&SAMPLE);
    write_file(&case.data(), "a/_empty", b"");
    let (list, _) =
        create_manifest(DataSource::Directory(&case.data()), &SEALED, &SilentMeter).unwrap();
    assert_eq!(list.len(), 7);
    let mut options = case.options();
    options.manifest = Some(&list);
    case.convert(&options).unwrap();
    fs::remove_file(case.out()).unwrap();
    let cases: [(Change, &str); 4] = [
        (
            |data| fs::remove_file(data.join("core/_keyring")).unwrap(),
            "core/keyring is gone",
        ),
        (
            |data| fs::remove_file(data.join("a/_empty")).unwrap(),
            "a/empty is gone",
        ),
        (
            |data| write_file(data, "a/_new", &encode(b"1")),
            "a/new is new",
        ),
        // The same value, another file.
        (
            |data| write_file(data, "core/_keyring", b"{\"Value\":\"cmluZw==\"}"),
            "core/keyring had 21 bytes, has 20",
        ),
    ];
    for (change, expected) in cases {
        let data = tempfile::tempdir().unwrap();
        write_entries(data.path(), &SAMPLE);
        write_file(data.path(), "a/_empty", b"");
        change(data.path());
        let error = convert_data(
            DataSource::Directory(data.path()),
            &case.out(),
            &options,
            &SilentMeter,
        )
        .unwrap_err();
        assert!(error.to_string().contains(expected), "{error}");
        assert!(!case.out().exists(), "a snapshot of other data was written");
    }
}

#[test]
fn data_without_keyring_is_not_converted() {
    for keyring in [None, Some("")] {
        let case = Case::new(&[("core/seal-config", b"{}")]);
        if let Some(text) = keyring {
            write_file(&case.data(), "core/_keyring", text.as_bytes());
        }
        let error = case.convert(&case.options()).unwrap_err();
        assert!(matches!(error, StorageError::NoKeyring), "{error}");
        assert!(!case.out().exists());
    }
}

#[test]
fn failed_conversion_leaves_no_file() {
    let case = Case::new(&SAMPLE);
    let cut = tar(&[("a/_b", &encode(b"1"))]);
    let source = DataSource::Tar(Box::new(&cut[..cut.len() - 1024]));
    assert!(convert_data(source, &case.out(), &case.options(), &SilentMeter).is_err());
    let mut options = case.options();
    options.scratch = case.directory.path().join("absent");
    let error = case.convert(&options).unwrap_err().to_string();
    assert!(error.contains("absent"), "{error}");
    let far = case.directory.path().join("absent/out.snap");
    assert!(
        convert_data(
            DataSource::Directory(&case.data()),
            &far,
            &case.options(),
            &SilentMeter
        )
        .is_err()
    );
    assert_eq!(fs::read_dir(case.directory.path()).unwrap().count(), 1);
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]
    #[test]
    fn converted_snapshot_has_the_entries_of_its_source(
        mut data in proptest::collection::btree_map(
            "[a-c!\u{e9}]{1,3}(/[a-c!\u{e9}]{1,3}){0,3}",
            proptest::collection::vec(any::<u8>(), 0..300),
            0..40,
        ),
        shuffle in any::<u64>(),
    ) {
        data.insert("core/keyring".to_owned(), b"ring".to_vec());
        let pairs: Vec<(&str, &[u8])> = data.iter().map(|(key, value)| (key.as_str(), &value[..])).collect();
        let case = Case::new(&pairs);
        case.convert(&case.options()).unwrap();
        let expected: Vec<(String, Vec<u8>)> = data.clone().into_iter().collect();
        prop_assert_eq!(&case.pairs(), &expected);

        // An archive of the same data in another order gives the same bytes.
        let from_directory = fs::read(case.out()).unwrap();
        let mut files: Vec<(String, Vec<u8>)> =
            pairs.iter().map(|(key, value)| (crate::key::key_to_path(key).unwrap(), encode(value))).collect();
        files.sort_by_key(|(path, _)| Digest::of(format!("{shuffle}{path}").as_bytes()).sha256);
        let members: Vec<(&str, &[u8])> = files.iter().map(|(path, content)| (path.as_str(), &content[..])).collect();
        let stream = tar(&members);
        convert_data(DataSource::Tar(Box::new(&stream[..])), &case.out(), &case.options(), &SilentMeter).unwrap();
        prop_assert_eq!(fs::read(case.out()).unwrap(), from_directory);

        let (values, summary) = entries(DataSource::Tar(Box::new(&stream[..])), &SEALED, &SilentMeter).unwrap();
        let mut archive = SnapshotDigests(SnapshotReader::open(&case.out()).unwrap());
        let same = diff_entries(&mut values.digests(), &mut archive).unwrap();
        prop_assert!(same.is_empty() && same.identical == summary.entries);
    }
}
