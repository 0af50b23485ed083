//! The packings of a snapshot.

use crate::{expect, with_data};

const SNAPSHOT: &str = "mkdir tmp; baoctl snapshot convert data --out s";

#[test]
fn each_packing_of_a_snapshot_has_the_same_entries_and_leaves_no_file() {
    let work = with_data();
    let work = work.path();
    expect(work, SNAPSHOT, 0, &[]);
    let snapshot = std::fs::File::open(work.join("s")).unwrap();
    std::fs::write(work.join("z"), zstd::encode_all(snapshot, 3).unwrap()).unwrap();
    for make in [
        "cp s c",
        "cp z c",
        "gzip <s >c",
        "gzip -d <s >c",
        "tar -cf c s",
        "mkdir c; tar -C c -xf s",
        "mkdir -p c/a; cp s c/a; echo log | gzip >c/log.gz",
        "mkdir d; tar -C d -xf s; tar -czf c d",
        "mkdir d; cp z d/_ü; sha256sum z >d/sums; python3 -m zipfile -c c d",
        "tar -czf d s; tar -cf - d | gzip | gzip >c",
    ] {
        let script = format!(
            "export TMPDIR=$PWD/tmp; rm -rf c d; {make}; baoctl snapshot verify c --skip-entries; baoctl snapshot diff c data
             tar -cf - c | baoctl snapshot inspect -; test -z \"$(ls -A tmp)\""
        );
        expect(work, &script, 0, &["c: complete, 4 entries", "4 identical"]);
    }
    let nested = "tar -czf inner data; tar -cf outer inner; baoctl snapshot diff outer <(cat s)";
    expect(work, nested, 0, &["4 identical"]);
}

#[test]
fn packing_that_is_ambiguous_damaged_or_too_deep_is_refused_with_its_cause() {
    let work = with_data();
    expect(work.path(), SNAPSHOT, 0, &[]);
    for (make, cause) in [
        ("cp s t; tar -cf c s t", "may have the data: s, t"),
        (
            "mkdir a b; touch {a,b}/vault.db; tar -cf c a b",
            "a/vault.db, b/vault.db",
        ),
        (
            "seq 9999 >vault.db; tar -cf c vault.db",
            "its file vault.db: the Raft store is damaged",
        ),
        (
            "gzip <s | gzip | gzip | gzip | gzip >c",
            "limit of 4 packings",
        ),
        ("head -c -30 s | gzip >c", "the snapshot is damaged"),
        ("tar -cf - s | head -c 700 >c", "is incomplete"),
        (
            "echo age-encryption.org/v1 >e; tar -cf c e",
            "`age -d -i KEY_FILE e > e.plain`",
        ),
    ] {
        expect(
            work.path(),
            &format!("{make}; baoctl snapshot verify c"),
            1,
            &[cause],
        );
    }
}

#[test]
fn printed_line_decrypts_an_encrypted_snapshot() {
    let work = with_data();
    let make = format!("{SNAPSHOT}; age-keygen -o KEY_FILE; age -e -i KEY_FILE s >'my copy'");
    expect(work.path(), &make, 0, &[]);
    let refusal = expect(
        work.path(),
        "baoctl snapshot verify 'my copy'",
        1,
        &["as in `"],
    );
    let line = refusal.split('`').nth(3).unwrap();
    expect(
        work.path(),
        &format!("{line}; cmp s 'my copy.plain'"),
        0,
        &[],
    );
}

#[test]
fn printed_line_restores_a_file_from_a_terminal_or_from_base64() {
    let work = with_data();
    // Enough to have line feeds after its compression.
    let entry = r#"printf '{"Value":"%s"}\n' $(seq 9999 | gzip | base64 -w0) >data/sys/_b"#;
    expect(
        work.path(),
        &format!("{entry}; {SNAPSHOT}; tar -cf t data; gzip <t >z"),
        0,
        &[],
    );
    let terminal = r"perl -pe 's/\n/\r\n/'";
    for file in ["s", "t", "z"] {
        for (change, cause) in [
            (terminal, "as from a terminal"),
            ("base64", "the format base64"),
            ("base64 -w0", "the format base64"),
            (&format!("base64 | {terminal}"), "the format base64"),
        ] {
            let script =
                format!("cat {file} | {change} >'my copy'; baoctl snapshot verify 'my copy'");
            let refusal = expect(work.path(), &script, 1, &[cause]);
            let line = refusal
                .split("as in `")
                .nth(1)
                .unwrap()
                .split('`')
                .next()
                .unwrap();
            expect(
                work.path(),
                &format!("{line}; cmp {file} 'my copy.plain'"),
                0,
                &[],
            );
        }
    }
    let unicode = "iconv -f latin1 -t utf-16 s >c; baoctl snapshot verify c";
    expect(work.path(), unicode, 1, &["it was saved as text"]);
}

#[test]
fn intact_archive_with_the_line_ends_of_windows_is_read() {
    let work = with_data();
    let script = r"find data -type f -exec perl -pi -e 's/\n?\z/\r\n/' {} +; tar -cf c data; baoctl snapshot diff c data";
    expect(work.path(), script, 0, &["4 identical"]);
}
