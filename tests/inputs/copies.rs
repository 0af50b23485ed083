//! The forms of a copy of the data directory.

use std::path::Path;

use baoctl_core::model::SilentMeter;
use baoctl_storage::{DataCopy, ReadOptions, SourceState, data_dir};
use proptest::prelude::*;

use crate::{expect, with_data};

const ZIP: &str = "python3 -m zipfile -c";

#[test]
fn each_form_of_a_copy_has_the_same_entries() {
    let work = with_data();
    let work = work.path();
    let make = format!(
        "tar -C data -cf plain.tar .; gzip <plain.tar >gzip.bak; tar -czf leading.tgz data
         mkdir -p deep/var/lib; cp -r data deep/var/lib; echo x >deep/server.hcl; tar -cf deep.tar deep
         tar -P -cf absolute.tar \"$PWD/data\"; tar --format=posix -cf pax.tar data; {ZIP} deep.zip deep"
    );
    expect(work, &make, 0, &[]);
    let tar = std::fs::read(work.join("deep.tar")).unwrap();
    // Programs that compress in parallel write several frames.
    let frames = tar
        .chunks(3000)
        .flat_map(|it| zstd::encode_all(it, 3).unwrap());
    std::fs::write(work.join("deep.zst"), frames.collect::<Vec<u8>>()).unwrap();
    for copy in [
        "plain.tar",
        "gzip.bak",
        "leading.tgz",
        "deep",
        "deep.tar",
        "absolute.tar",
        "pax.tar",
        "deep.zip",
        "deep.zst",
    ] {
        let script = format!(
            "baoctl snapshot convert {copy} --out s; baoctl snapshot diff s data; baoctl snapshot diff {copy} s"
        );
        expect(
            work,
            &script,
            0,
            &["s: 4 entries", "4 identical, 0 changed"],
        );
    }
    for pipe in ["- <deep.zip", "<(cat leading.tgz)"] {
        expect(
            work,
            &format!("baoctl snapshot convert --out s {pipe}"),
            0,
            &["s: 4 entries", "the data is in"],
        );
    }
}

#[test]
fn files_that_no_server_wrote_are_left_out_and_named() {
    let work = with_data();
    let make = "cp -r data old; mv old data/backup; cp -r data/logical data/logical.bak; echo x >data/core/._keyring
                ln -s /etc/passwd data/current; truncate -s 4G data/audit.log; echo x >$'data/note\\e[31m'; tar -S -czf data.tgz data";
    expect(work.path(), make, 0, &[]);
    for copy in ["data", "data.tgz"] {
        let names = [
            "s: 4 entries",
            "backup/ (no",
            "logical.bak/ (no",
            "core/._keyring",
            "current",
            "audit.log",
            "note\u{fffd}[31m",
        ];
        let text = expect(
            work.path(),
            &format!("baoctl snapshot convert {copy} --out s"),
            0,
            &names,
        );
        assert!(!text.contains('\u{1b}'));
    }
}

#[test]
fn copy_that_cannot_be_read_is_refused_with_its_cause() {
    let work = with_data();
    for (make, cause) in [
        (
            "mkdir c; cp -r data c/mon; cp -r data c/tue",
            "several data directories: mon/, tue/",
        ),
        (
            "mkdir d; cp -r data d/mon; cp -r data d/tue; tar -czf c d",
            "d/mon/, d/tue/",
        ),
        (
            "cp -r data c; : >c/core/_keyring; cp -r data c/old",
            "no keyring",
        ),
        (
            "cp -r data c; rm -r c/sys; ln -s ../data/sys c/sys",
            "sys: a symbolic link",
        ),
        (
            "printf '\\xfd7zXZ\\0' >c",
            "the format xz: use `xz -d` first",
        ),
        (
            "yes SECRET | head -c 900 >c",
            "no tar, gzip, zstd or zip file",
        ),
        (
            "yes SECRET | head -c 900 | gzip >c",
            "what it holds is no tar file",
        ),
        (
            "{ tar -cf - data | head -c 512; yes SECRET | head -c 900; } >c",
            "a header is damaged",
        ),
        ("tar -czf - data | head -c -9 >c", "is incomplete"),
        ("baoctl snapshot convert data --out c", "a Raft snapshot"),
    ] {
        let text = expect(
            work.path(),
            &format!("rm -rf c; {make}; baoctl snapshot convert c --out s || exit 2"),
            2,
            &[cause],
        );
        assert!(
            !text.contains("SECRET") && !work.path().join("s").exists(),
            "{text}"
        );
    }
    expect(
        work.path(),
        "baoctl snapshot verify data",
        2,
        &["baoctl snapshot convert data"],
    );
}

fn read(path: &Path) -> Option<baoctl_storage::DigestList> {
    let copy = DataCopy::open(path, path.parent()?).ok()?;
    let options = ReadOptions::new(SourceState::Sealed);
    Some(
        data_dir::entries(copy.source(), &options, &SilentMeter)
            .ok()?
            .0,
    )
}

#[test]
fn any_damaged_archive_is_refused_or_has_the_same_values() {
    let work = with_data();
    let work = work.path();
    expect(
        work,
        &format!("tar -cf 0 data; gzip <0 >1; {ZIP} 2 data"),
        0,
        &[],
    );
    let archives = ["0", "1", "2"].map(|it| std::fs::read(work.join(it)).unwrap());
    let whole = read(&work.join("data")).unwrap();
    proptest!(|(kind in 0..3_usize, at in any::<prop::sample::Index>(), flip in 0..=255_u8)| {
        let mut bytes = archives[kind].clone();
        let at = at.index(bytes.len());
        if flip < 64 { bytes.truncate(at) } else { bytes[at] ^= flip }
        std::fs::write(work.join("damaged"), bytes).unwrap();
        // Tar has no checksum of contents, and zip none of names.
        if let Some(found) = read(&work.join("damaged")).filter(|_| flip < 64 || kind == 1) {
            prop_assert!(found == whole);
        }
    });
}
