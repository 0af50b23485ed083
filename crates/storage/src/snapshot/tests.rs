use std::io::{self, Read};

use proptest::prelude::*;

use super::state::{entry_length, put_entry};
use super::*;
use crate::digests::{Digest, DigestList};
use crate::testing::{gzip, meta, read_all, sums, tar, unpacked};
use baoctl_core::model::SilentMeter;

fn state(entries: &[(&str, &[u8])]) -> Vec<u8> {
    let mut state = Vec::new();
    for (key, value) in entries {
        put_entry(key, value, &mut state);
    }
    state
}

fn sample() -> Vec<u8> {
    state(&[
        ("core/keyring", b"k"),
        ("core/raft/tls", b"t"),
        ("sys/token/id/h1", b""),
    ])
}

/// Returns the error of a snapshot with this `state.bin`.
fn state_error(state: &[u8]) -> String {
    read_all(&gzip(&unpacked(state))[..])
        .unwrap_err()
        .to_string()
}

/// Returns the error of a snapshot with these members.
fn members_error(members: &[(&str, &[u8])]) -> String {
    read_all(&gzip(&tar(members))[..]).unwrap_err().to_string()
}

#[test]
fn snapshot_is_read_and_summarised() {
    let archive = gzip(&unpacked(&sample()));
    let pairs = read_all(&archive[..]).unwrap();
    assert_eq!(pairs.len(), 3);
    assert_eq!(pairs[1], ("core/raft/tls".to_owned(), b"t".to_vec()));
    assert_eq!(
        read_raft_tls(SnapshotReader::new(&archive[..]))
            .unwrap()
            .unwrap(),
        b"t"
    );
    let found = inspect(SnapshotReader::new(&archive[..]), &SilentMeter).unwrap();
    assert_eq!((found.verified.entries, found.verified.value_bytes), (3, 2));
    assert!(found.verified.raft_tls && !found.verified.sealed_sums);
    assert_eq!(
        found
            .prefixes
            .keys()
            .map(String::as_str)
            .collect::<Vec<_>>(),
        ["core/", "core/raft/", "sys/token/"]
    );
}

#[test]
fn snapshot_truncated_at_any_byte_is_refused() {
    let archive = gzip(&unpacked(&sample()));
    for cut in 0..archive.len() {
        assert!(read_all(&archive[..cut]).is_err(), "cut at {cut}");
    }
    let unpacked = unpacked(&sample());
    for cut in 0..unpacked.len() {
        let error = read_all(&gzip(&unpacked[..cut])[..])
            .unwrap_err()
            .to_string();
        assert!(error.contains("truncated"), "cut at {cut}: {error}");
    }
}

#[test]
fn data_after_the_end_of_a_snapshot_is_refused() {
    let archive = gzip(&unpacked(&sample()));
    let longer = [&archive[..], b"x"].concat();
    let error = read_all(&longer[..]).unwrap_err().to_string();
    assert!(error.contains("data after the end of the gzip"), "{error}");
    let twice = [&archive[..], &archive[..]].concat();
    assert!(read_all(&twice[..]).is_err());
    let padded = [&unpacked(&sample())[..], &[0; 9728]].concat();
    assert!(
        read_all(&gzip(&padded)[..]).is_ok(),
        "padding to the record size"
    );
    let dirty = [&padded[..], b"x"].concat();
    let error = read_all(&gzip(&dirty)[..]).unwrap_err().to_string();
    assert!(error.contains("data after the end marker"), "{error}");
    let length = unpacked(&sample()).len();
    let lone = [&unpacked(&sample())[..length - 512], &[1; 512]].concat();
    let error = read_all(&gzip(&lone)[..]).unwrap_err().to_string();
    assert!(error.contains("second block of the end marker"), "{error}");
}

#[test]
fn missing_repeated_and_unknown_snapshot_members_are_refused() {
    let (state, meta) = (sample(), meta(sample().len()));
    let sums = sums(&[("meta.json", &meta), ("state.bin", &state)]);
    let all: [(&str, &[u8]); 3] = [
        ("meta.json", &meta),
        ("state.bin", &state),
        ("SHA256SUMS", &sums),
    ];
    for left in 0..3 {
        let mut some = all.to_vec();
        some.remove(left);
        assert!(
            members_error(&some).contains("a member is missing"),
            "{}",
            members_error(&some)
        );
        let twice = [&all[..], &all[left..=left]].concat();
        let error = members_error(&twice);
        assert!(
            error.contains("occurs twice") && error.contains(all[left].0),
            "{error}"
        );
    }
    let error = members_error(&[&all[..], &[("evil", b"x")]].concat());
    assert!(
        error.contains("evil, byte") && error.contains("unknown member"),
        "{error}"
    );
    assert!(
        read_all(&gzip(&tar(&[&all[..], &[("SHA256SUMS.sealed", b"x")]].concat()))[..]).is_ok()
    );
}

#[test]
fn wrong_checksums_and_sizes_are_refused() {
    let (state, right) = (sample(), meta(sample().len()));
    let lying = meta(state.len() + 1);
    let honest = sums(&[("meta.json", &lying), ("state.bin", &state)]);
    let error = members_error(&[
        ("meta.json", &lying),
        ("state.bin", &state),
        ("SHA256SUMS", &honest),
    ]);
    assert!(error.contains("bytes of state.bin, there are"), "{error}");
    let other = sums(&[("meta.json", &right), ("state.bin", b"other")]);
    let error = members_error(&[
        ("meta.json", &right),
        ("state.bin", &state),
        ("SHA256SUMS", &other),
    ]);
    assert!(error.contains("the SHA-256 of state.bin is"), "{error}");
    let short = sums(&[("meta.json", &right)]);
    let error = members_error(&[
        ("meta.json", &right),
        ("state.bin", &state),
        ("SHA256SUMS", &short),
    ]);
    assert!(error.contains("does not list state.bin"), "{error}");
}

#[test]
fn malformed_snapshot_entry_is_refused_with_its_position() {
    let first = state(&[("a", b"1")]);
    let at = first.len();
    let huge = [0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x80, 0x10];
    let cases: Vec<(Vec<u8>, &str)> = vec![
        (
            vec![0x03, 0x12, 0x01, b'v'],
            "the first field is not the key",
        ),
        (vec![0x06, 0x0a, 0x01, b'b', 0x0a, 0x01, b'c'], "two keys"),
        (
            vec![0x05, 0x0a, 0x01, b'b', 0x18, 0x01],
            "unknown field 3 of type 0",
        ),
        (
            vec![0x09, 0x0a, 0x01, b'b', 0x12, 0x01, b'v', 0x12, 0x01, b'w'],
            "more than a key and a value",
        ),
        (
            vec![0x09, 0x0a, 0x01, b'b', 0x12, 0x01, b'v', 0x12, 0x01],
            "a message of 9 bytes, but only 8",
        ),
        (
            vec![0x08, 0x0a, 0x01, b'b', 0x12, 0x01, b'v', 0x12, 0x00],
            "more than a key and a value",
        ),
        (
            vec![0x06, 0x0a, 0x01, b'b', 0x12, 0x09, b'v'],
            "a value of 9 bytes, but only 1",
        ),
        (vec![0x02, 0x0a, 0x00], "a key of 0 bytes"),
        (vec![0x03, 0x0a, 0x01, 0xff], "the key is not UTF-8"),
        (vec![0x83, 0x00, 0x0a, 0x01, b'b'], "not a canonical varint"),
        (vec![0xff; 12], "not a canonical varint"),
        (vec![0x83], "a number is truncated"),
        (
            huge.to_vec(),
            "a message of 1152921504606846976 bytes, but only 0",
        ),
        (
            [&[0x0a, 0x0a][..], &huge].concat(),
            "a key of 1152921504606846976 bytes, but only 0",
        ),
    ];
    for (bytes, problem) in cases {
        let error = state_error(&[&first[..], &bytes].concat());
        assert!(error.contains(problem), "{bytes:x?}: {error}");
        assert!(error.contains("entry 1 ("), "{error}");
        assert!(
            error.contains(&format!("at byte {at} of state.bin")),
            "{error}"
        );
    }
    let long = "k".repeat(32_769);
    assert!(state_error(&state(&[(&long, b"")])).contains("a key of 32769 bytes"));
}

#[test]
fn snapshot_keys_out_of_order_are_refused() {
    let error = state_error(&state(&[("b", b"1"), ("a", b"2")]));
    assert!(
        error.contains("entry 1 (a) at byte 7")
            && error.contains("not above the entry before it (b)"),
        "{error}"
    );
    let error = state_error(&state(&[("a", b"1"), ("a", b"2")]));
    assert!(
        error.contains("the same key as the entry before it (a)"),
        "{error}"
    );
}

#[test]
fn snapshot_reader_does_not_allocate_by_claimed_size() {
    // The header claims 2^40 bytes of state.bin and an entry of nearly as many; a few arrive.
    let state = [
        &[0x80, 0x80, 0x80, 0x80, 0x80, 0x10][..],
        &[0x0a, 0x01, b'a', 0x12, 0x80, 0x80, 0x80, 0x80, 0x10],
    ]
    .concat();
    let mut header = tar::Header::new_ustar();
    header.set_path("state.bin").unwrap();
    header.set_size(1 << 40);
    header.set_cksum();
    let cut = [&header.as_bytes()[..], &state, &[7; 1000]].concat();
    let error = read_all(&gzip(&cut)[..]).unwrap_err().to_string();
    assert!(error.contains("the archive is truncated"), "{error}");
}

#[test]
fn read_error_of_the_stream_is_reported() {
    struct Cancelled;
    impl Read for Cancelled {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            Err(io::Error::other("cancelled by the caller"))
        }
    }
    let archive = gzip(&unpacked(&sample()));
    let error = read_all((&archive[..200]).chain(Cancelled))
        .unwrap_err()
        .to_string();
    assert!(error.contains("cancelled by the caller"), "{error}");
}

fn digests(pairs: &[(String, Vec<u8>)]) -> DigestList {
    let mut list = DigestList::default();
    for (key, value) in pairs {
        list.push(key, Digest::of(value)).unwrap();
    }
    list.sort().unwrap();
    list
}

proptest! {
    #[test]
    fn entry_length_matches_the_encoded_entry(key in "[a-z]{1,200}", value in 0_usize..20_000) {
        let mut into = Vec::new();
        put_entry(&key, &vec![0; value], &mut into);
        prop_assert_eq!(into.len(), entry_length(key.len(), value));
    }

    #[test]
    fn swapped_diff_swaps_its_sides(
        left in proptest::collection::btree_map("[a-d]{1,2}", proptest::collection::vec(0_u8..3, 0..2), 0..12),
        right in proptest::collection::btree_map("[a-d]{1,2}", proptest::collection::vec(0_u8..3, 0..2), 0..12),
    ) {
        let (left, right): (Vec<_>, Vec<_>) = (left.into_iter().collect(), right.into_iter().collect());
        let (left, right) = (digests(&left), digests(&right));
        let there = diff_entries(&mut left.digests(), &mut right.digests()).unwrap();
        let back = diff_entries(&mut right.digests(), &mut left.digests()).unwrap();
        prop_assert_eq!(there.identical, back.identical);
        prop_assert_eq!(&there.changed, &back.changed);
        prop_assert_eq!(&there.only_left, &back.only_right);
        prop_assert_eq!(&there.only_right, &back.only_left);
        prop_assert_eq!(there.is_empty(), left == right);
        let (keys, equal) = differing_keys(&mut left.digests(), &mut right.digests()).unwrap();
        let listed = [&there.changed, &there.only_left, &there.only_right];
        let mut listed: Vec<_> = listed.into_iter().flat_map(|it| it.first.clone()).collect();
        listed.sort();
        prop_assert_eq!((keys.into_iter().collect(), equal), (listed, there.identical));
    }
}
