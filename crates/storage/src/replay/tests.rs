use super::*;
use crate::snapshot::{Meta, entry_length, write};
use crate::{StoreVoter, write_edited_store};

/// The index of a written store.
const APPLIED: u64 = 100;

fn create_store(entries: &[(String, Vec<u8>)]) -> Store {
    let directory = tempfile::tempdir().unwrap();
    let [snapshot, store] = ["snap", "db"].map(|it| directory.path().join(it));
    let size = |it: &(String, Vec<u8>)| entry_length(it.0.len(), it.1.len()) as u64;
    let (meta, mut rest) = (
        Meta::converted(entries.iter().map(size).sum()),
        entries.iter(),
    );
    write(&snapshot, &meta, |put| {
        Ok(rest.next().map(|it| put(&it.0, &it.1)).is_some())
    })
    .unwrap();
    let (id, address) = ("a".to_owned(), "a:1".to_owned());
    write_edited_store(&snapshot, &[].into(), &[StoreVoter { id, address }], &store).unwrap();
    Store::open(&store).unwrap()
}

fn small_store() -> Store {
    let chunk = r#"{"Data":"CgkIAho="}"#;
    let entries = [("a/b", "1"), ("a/c/d", "2"), ("raftchunking/7/0", chunk)];
    create_store(&entries.map(|(key, value)| (key.to_owned(), value.into())))
}

fn operation(kind: u32, key: &str, value: &[u8]) -> LogOperation {
    let (key, value) = (key.to_owned(), value.to_vec());
    LogOperation { kind, key, value }
}

fn apply(replay: &mut Replay<'_>, data: Vec<u8>, extensions: Vec<u8>) {
    let entry = LogEntry {
        term: 1,
        index: replay.index + 1,
        is_command: true,
        peers: None,
        data,
        extensions,
        appended_at: None,
    };
    assert!(replay.apply(&entry).unwrap());
}

/// Applies a transaction that has seen this at index `start`. Returns true if it has written.
fn commit(replay: &mut Replay<'_>, start: u64, (kind, key, seen): (u32, &str, &str)) -> bool {
    let written = format!("z{}", replay.index);
    let operations = vec![
        operation(BEGIN, "", format!(r#"{{"i":{start}}}"#).as_bytes()),
        operation(kind, key, &digest_for_verification(key, seen.as_bytes())),
        operation(PUT, &written, b""),
    ];
    apply(
        replay,
        LogCommand { operations }.encode_to_vec(),
        Vec::new(),
    );
    replay.edits.contains_key(&written)
}

#[test]
fn transaction_is_replayed_only_if_what_it_has_read_is_unchanged() {
    let store = small_store();
    let replay = &mut Replay::new(&store, Path::new(""), 1, APPLIED);
    let list = r#"{"p":"a/","a":"","l":-1}"#;
    assert!(commit(replay, 90, (VERIFY_READ, "a/b", "1")));
    assert!(!commit(replay, 90, (VERIFY_READ, "a/b", "older")));
    assert!(commit(replay, 90, (VERIFY_LIST, list, "a/b\na/c/d")));
    let operations = vec![operation(DELETE, "a/b", b""), operation(PUT, "a/e", b"3")];
    apply(
        replay,
        LogCommand { operations }.encode_to_vec(),
        Vec::new(),
    );
    assert!(!commit(replay, APPLIED, (VERIFY_READ, "a/b", "1")));
    assert!(commit(replay, APPLIED, (VERIFY_READ, "a/b", "")));
    assert!(!commit(replay, APPLIED, (VERIFY_LIST, list, "b\nc/")));
    assert!(commit(replay, APPLIED, (VERIFY_LIST, list, "c/\ne")));
    let page = r#"{"p":"a/","a":"b","l":1}"#;
    assert!(commit(replay, APPLIED, (VERIFY_LIST, page, "c/")));
}

#[test]
fn command_in_parts_is_joined_from_the_store_and_the_log() {
    let store = small_store();
    let replay = &mut Replay::new(&store, Path::new(""), 1, APPLIED);
    let operations = vec![operation(PUT, "k", b"vv")];
    let whole = LogCommand { operations }.encode_to_vec();
    for (number, part) in [(1, &whole[5..8]), (2, &whole[8..])] {
        assert!(replay.edits.is_empty());
        let (command, count) = (7, 3);
        let chunk = ChunkInfo {
            command,
            number,
            count,
        };
        apply(replay, part.to_vec(), chunk.encode_to_vec());
    }
    assert_eq!(replay.edits["k"], Some(b"vv".to_vec()));
    assert_eq!(replay.edits["raftchunking/7/0"], None);
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(24))]
    #[test]
    fn any_edits_of_a_store_are_read_like_those_of_a_map(
        keys in proptest::collection::btree_set("[a-e]{1,4}", 1..300),
        edits in proptest::collection::btree_map("[a-e]{1,4}", proptest::option::of(".{0,3}"), 0..40),
        from in "[a-f]{0,4}",
    ) {
        let mut expected: BTreeMap<_, _> = keys.into_iter().map(|it| (it, vec![7; 1500])).collect();
        let store = create_store(&Vec::from_iter(expected.clone()));
        let edits: EntryEdits = edits.into_iter().map(|(key, it)| (key, it.map(Vec::from))).collect();
        for (key, value) in edits.clone() {
            expected.remove(&key);
            expected.extend(value.map(|it| (key, it)));
        }
        let (mut entries, mut found) = (EditedEntries::new(&store, &edits, &from).unwrap(), Vec::new());
        while entries.pass_next(&mut |key, value| found.push((key.to_owned(), value.to_vec()))).unwrap() {}
        assert_eq!(found, Vec::from_iter(expected.split_off(&from)));
    }
}
