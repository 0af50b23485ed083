//! A command acts on what the operator meant, and keys stay where the operator put them.

use std::fs;
use std::path::Path;

use baoctl_platform::SecretName;
use secrecy::ExposeSecret;

use super::*;
use crate::inputs::shell;
use crate::target::files;

const CONSENT: &str = "--work-dir work --yes --confirm-outage local";

fn put(target: &TestTarget, name: &str) {
    call(target, "PUT", &format!("legacy/{name}"), &json!({"v": "2"}));
}

/// Asserts that no file below a directory has a share or the token of a cluster.
#[track_caller]
fn assert_no_keys(directory: &Path, of: &TestTarget) {
    let keys = of.keys(SecretName::Unseal).unwrap();
    for (file, bytes) in files(directory) {
        let text = String::from_utf8_lossy(&bytes);
        let mut secrets = keys.shares.iter().chain([&keys.token]);
        let has_secret = secrets.any(|it| text.contains(it.expose_secret()));
        assert!(!has_secret, "{}", file.display());
    }
}

#[test]
fn rollback_after_a_refused_command_changes_nothing_and_a_copied_volume_is_read_from_its_store() {
    let target = cluster("1");
    put(&target, "later");
    let storage = || status(&target, "openbao-0").storage_type;
    // The parser, an input, the earlier runs and the checks refuse these.
    for (words, code) in [
        (&["upgrade", "--to=next"][..], 2),
        (&["migrate-seal", "--seal=missing.hcl"], 2),
        (&["migrate-raft"], 5),
        (&["upgrade", "--to=2.7.2"], 5),
    ] {
        run(&target, words).expect_code(code);
        let named = format!("`{}`, was refused", words[0]);
        for _ in 0..2 {
            run(&target, &["rollback", "--lose-writes"])
                .expect_code(5)
                .expect_words(&[&named, "name that run"]);
        }
        assert_eq!(storage(), "raft");
    }

    target.keys_file(&target.token());
    let copy = "cp -r work/nodes/openbao-0/data volume; tar -czf volume.tgz volume
                cp -r volume old; rm -r old/raft old/vault.db; cp -r volume both; rm both/core/_migration";
    shell(&target, copy).expect_code(0);
    let read = |words: &str| {
        let line = format!("baoctl snapshot {words} --keys-file keys.json");
        shell(&target, &line)
    };
    for copy in ["volume", "volume.tgz"] {
        let later = format!("get {copy} legacy/later --field v");
        assert_eq!(read(&later).expect_code(0).out, "2");
        read(&format!("{later} --old-files")).expect_code(2);
    }
    read("diff volume.tgz volume/vault.db").expect_code(0);
    for (copy, why) in [("old", "migration lock"), ("both", "its file vault.db")] {
        read(&format!("list {copy}"))
            .expect_code(2)
            .expect_words(&[why, "--old-files"]);
        read(&format!("list {copy} --old-files")).expect_code(0);
    }

    run(&target, &["rollback", "migrate-raft", "--lose-writes"]).expect_code(0);
    assert_eq!(storage(), "file");
}

#[test]
fn rehearsal_keeps_no_keys_is_no_real_cluster_and_git_stages_nothing_of_either() {
    let (real, beside) = (cluster("1"), TestTarget::new());
    let (keys, saved) = (real.keys_file(&real.token()), real.path("saved"));
    let saved = saved.to_str().unwrap();
    real.run(&["backup", saved]).expect_code(0);
    let backups = files(Path::new(saved));

    // It has the keys of its file in later commands too.
    let rehearse =
        format!("baoctl rehearse --from-snapshot {saved}/backup-* --voters 1 --work-dir work");
    let script = format!("git init --quiet; {rehearse} --keep --keys-file {keys}");
    shell(&beside, &script).expect_code(0);
    assert_no_keys(&beside.path(""), &real);
    for words in ["check", "status", &format!("backup {saved} --keep 1")] {
        let output = shell(&beside, &format!("baoctl {words} --work-dir work 2>&1"));
        let first = output.expect_code(0).out.lines().next().unwrap();
        assert!(first.starts_with("this is the rehearsal in"), "{first}");
    }
    let mut now = files(Path::new(saved));
    now.retain(|it, _| !it.to_string_lossy().contains("/rehearsal-"));
    assert!(now == backups && files(Path::new(saved)).len() == 2);

    let piped = format!("{rehearse} --discard --keys-command 'cat {keys}'");
    shell(&beside, &format!("{piped} --until check")).expect_code(0);
    assert_no_keys(&beside.path(""), &real);
    let resume = format!("baoctl resume {CONSENT} --keys-command 'cat {keys}'");
    shell(&beside, &resume).expect_code(0);
    assert_no_keys(&beside.path(""), &real);

    let on_real = |words: &str| {
        let consent = CONSENT.replace(" work ", &format!(" {} ", real.work().display()));
        shell(&beside, &format!("baoctl {words} {consent}"))
    };
    let rotate = "rotate-keys --shares 3 --threshold 2";
    for (words, code) in [(rotate, 5), ("repair --token-out token", 2)] {
        on_real(words)
            .expect_code(code)
            .expect_words(&["Git does not ignore it"]);
    }
    // Git would track the retired share beside that file.
    fs::write(beside.path(".gitignore"), "openbao-keys.json\n").unwrap();
    on_real(rotate).expect_code(0);
    let staged = shell(&beside, "git add --all; git ls-files");
    assert_eq!(staged.expect_code(0).out, ".gitignore\n");
    let mut kept = files(&real.work().join("run")).into_keys();
    assert!(kept.any(|it| it.to_string_lossy().contains("retired-keys-")));
}
