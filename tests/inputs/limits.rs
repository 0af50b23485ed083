//! Inputs beyond the limits of `docs/reference/limits.md` are refused in little memory.

use crate::{expect, with_data};

#[test]
fn oversized_input_is_refused_with_its_name_and_the_limit() {
    let work = with_data();
    let make = "truncate -s 4G data/_old.tar; tar -S -czf data.tgz data
                { baoctl runbook show migrate-raft; yes '      - paus: {}' | head -5000; } >errors.yaml
                { baoctl runbook show migrate-raft; yes '      - paus: {}' | head -500; } >fewer.yaml";
    expect(work.path(), make, 0, &[]);
    let entry = ["_old.tar: it has 4294967296 bytes", "256 MiB"];
    for (command, words) in [
        ("snapshot convert data --out s", entry),
        ("snapshot convert data.tgz --out s", entry),
        (
            "snapshot convert /dev/zero --out s",
            ["/dev/zero", "no tar"],
        ),
        (
            "rehearse --data-dir data --keys-file data/_old.tar",
            ["_old.tar", "limit of 1 MiB"],
        ),
        (
            "rehearse --data-dir data --keys-command yes",
            ["--keys-command", "limit of 1 MiB"],
        ),
        (
            "runbook validate data/_old.tar",
            ["_old.tar", "limit of 1 MiB"],
        ),
        (
            "runbook validate errors.yaml",
            ["errors.yaml", "over 32 KiB"],
        ),
        (
            "runbook validate fewer.yaml",
            ["fewer.yaml", "the limit is 20"],
        ),
    ] {
        expect(
            work.path(),
            &format!("ulimit -v 3000000; baoctl {command} || exit 2"),
            2,
            &words,
        );
    }
}

#[test]
fn data_below_the_deepest_level_is_refused_with_that_limit() {
    let work = with_data();
    let make = "baoctl snapshot convert data --out s; levels=$(printf 'd/%.0s' $(seq 31))
                mkdir -p near/$levels far/d/$levels snapshot/d/d/$levels
                cp -r data near/$levels; cp -r data far/d/$levels; cp s snapshot/d/d/$levels
                baoctl snapshot diff near s";
    expect(work.path(), make, 0, &["4 identical"]);
    for input in ["far", "snapshot"] {
        let words = [input, "the limit of 32 levels"];
        expect(
            work.path(),
            &format!("baoctl snapshot verify {input}"),
            1,
            &words,
        );
    }
}

#[test]
fn every_page_that_a_message_names_is_in_the_program() {
    let root = std::path::Path::new(env!("CARGO_MANIFEST_DIR"));
    // The manual pages escape hyphens, and are made of the sources.
    let script = r"for page in $(grep -rhoP --exclude-dir=man 'baoctl docs \K[a-z-]+' src crates docs README.md | sort -u); do
                       baoctl docs $page | wc -c
                   done";
    let sizes = expect(root, script, 0, &[]);
    assert!(
        sizes.lines().count() > 5 && sizes.lines().all(|it| it.parse::<u32>().unwrap() > 500),
        "{sizes}"
    );
    // An installed program has no checkout.
    expect(
        root,
        r"grep -rnP '^(?!\s*//)(?!.*(include_str|CARGO_MANIFEST|clusters/)).*(docs/|make bao)' src crates/*/src",
        1,
        &[],
    );
}

proptest::proptest! {
    #[test]
    fn any_edited_runbook_is_loaded_or_refused_by_its_name(at: proptest::sample::Index, edit in "[-:{}&*!| \na]{0,3}") {
        let whole = include_str!("../../docs/examples/nightly.yaml");
        let at = at.index(whole.len());
        let text = format!("{}{edit}{}", &whole[..at], &whole[at + 1..]);
        if let Err(error) = baoctl_actions::runbook::Loaded::parse(&text, "own.yaml", None) {
            assert!(error.to_string().contains("own.yaml"), "{error}");
        }
    }
}
