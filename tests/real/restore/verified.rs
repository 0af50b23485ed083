//! `backup` calls a snapshot verified only if `restore` takes all of it.

use super::*;
use crate::behaviour::armed;

/// Changes one bit of `legacy/victim` in the store, and lets the server serve again.
fn flip_bit(target: &TestTarget) {
    wait(target.platform().kill_all()).unwrap();
    let (store, name) = (data(target).join("vault.db"), b"/victim\0\0\0");
    let mut bytes = fs::read(&store).unwrap();
    for at in 0..bytes.len() {
        if bytes[at] == b'/' && bytes[at..].starts_with(name) {
            bytes[at + name.len() + 20] ^= 1;
        }
    }
    fs::write(store, bytes).unwrap();
    start(target);
    assert_ne!(read_status(target, "legacy/victim"), 200);
}

fn start(target: &TestTarget) {
    wait(target.platform().restart_server(FIRST, &armed())).unwrap();
    for share in target
        .keys(baoctl_platform::SecretName::Unseal)
        .unwrap()
        .shares
    {
        let key = json!({"key": secrecy::ExposeSecret::expose_secret(&share)});
        target.send("PUT", FIRST, "sys/unseal", "", &key);
    }
    target.leader();
}

/// `code` is that of the refusal: by the preflight checks, or by the trial.
fn damage_is_found_and_left_out(target: &TestTarget, code: i32) {
    let good = expect_saved(&back_up(target, &[]), true);
    flip_bit(target);
    back_up(target, &[])
        .expect_code(1)
        .expect_words(&["/victim", "no older snapshot was removed"]);
    let saved: Vec<_> = crate::target::files(&target.path("saved"))
        .into_keys()
        .collect();
    assert_eq!((saved.len(), saved[0].to_str().unwrap()), (2, &*good));
    let bad = saved[1].to_str().unwrap();
    lose_data(target);
    restore(target, bad, &[])
        .expect_code(code)
        .expect_words(&["/victim\" is damaged", "--lose-entries --work-dir"]);
    assert!(!data(target).join("vault.db").exists());
    restore(target, bad, &["--lose-entries"])
        .expect_code(0)
        .expect_words(&["to do: write again"]);
    assert_eq!(
        ["legacy/kept", "legacy/victim"].map(|it| read_status(target, it)),
        [200, 404]
    );
    expect_saved(&back_up(target, &[]), true);
}

#[test]
fn damaged_entry_displaces_no_backup_and_is_left_out_only_by_the_flag() {
    damage_is_found_and_left_out(&cluster(None), 5);
}

#[test]
fn snapshot_that_was_not_decrypted_passes_only_with_the_flag() {
    let target = cluster(None);
    let (keys, token) = (target.keys_file(""), target.token());
    let good = expect_saved(&back_up(&target, &[]), true);
    flip_bit(&target);
    fs::remove_file(target.work().join("secrets/openbao-unseal.json")).unwrap();
    let with_token = |flags: &[&str]| -> CommandOutput {
        let directory = target.path("nightly").display().to_string();
        let mut command = target.command(&[&["backup", &directory, "--json"], flags].concat());
        command.env("BAO_TOKEN", &token).output().unwrap().into()
    };
    let unverified = with_token(&[]);
    let bad = expect_saved(unverified.expect_words(&["--skip-entries"]), false);
    with_token(&["--skip-entries"]).expect_code(0);

    let verify = |file: &str, flags: &[&str]| {
        crate::target::baoctl(&[&["snapshot", "verify", file], flags].concat())
    };
    for file in [&good, &bad] {
        verify(file, &[])
            .expect_code(5)
            .expect_words(&["not checked", "--keys-file FILE"]);
        verify(file, &["--skip-entries"]).expect_code(0);
    }
    verify(&good, &["--keys-file", &keys])
        .expect_code(0)
        .expect_words(&["entries decrypt"]);
    for flags in [&[][..], &["--skip-entries"]] {
        verify(&bad, &[&["--keys-file", &keys], flags].concat())
            .expect_code(1)
            .expect_words(&["/victim\" is damaged"]);
    }
    let other = write_keys(&target, &json!({"unseal_keys_b64": ["A".repeat(43) + "="]}));
    verify(&good, &[&other]).expect_code(2);
}

#[test]
fn full_damaged_entry_is_found_through_a_transit_seal() {
    let seal = Seal::transit();
    let target = cluster(Some(&seal));
    damage_is_found_and_left_out(&target, 1);
    let (file, beside) = (
        expect_saved(&back_up(&target, &[]), true),
        TestTarget::new(),
    );
    let keys = write_keys(&target, &json!({"root_token": target.token()}));
    beside
        .run(&[
            "rehearse",
            "--from-snapshot",
            &file,
            "--seal",
            &seal.file(),
            &keys,
        ])
        .expect_code(0)
        .expect_words(&["entries decrypted", "ends after the test"]);
    assert!(!data(&beside).exists());
    for (file, bytes) in crate::target::files(&beside.work()) {
        let has_token = String::from_utf8_lossy(&bytes).contains(&seal.credential);
        assert!(!has_token, "{}", file.display());
    }
}

#[test]
fn full_backup_with_auto_unseal_is_verified_only_if_a_scratch_server_has_opened_it() {
    let seal = Seal::of_file();
    let target = cluster(Some(&seal));
    let (token, recovery) = (log_in(&target, "8h"), make_recovery_keys(&target));
    let both = write_keys(
        &target,
        &json!({"recovery_keys_b64": recovery, "root_token": token}),
    );
    let good = expect_saved(&back_up(&target, &[&both]), true);
    TestTarget::new()
        .run(&[
            "rehearse",
            "--voters=1",
            "--from-snapshot",
            &good,
            "--seal",
            &seal.file(),
            &both,
        ])
        .expect_code(0)
        .expect_words(&["0 missing", "the data has been audited"]);

    let alone = write_keys(&target, &json!({"root_token": token}));
    expect_saved(
        back_up(&target, &[&alone]).expect_words(&["need the recovery keys"]),
        false,
    );
    let lock = fs::File::open(target.work().join("run/target.lock")).unwrap();
    lock.lock().unwrap();
    expect_saved(
        back_up(&target, &[]).expect_words(&["a run may be using"]),
        false,
    );
    drop(lock);
    fs::write(seal.server.path("seal.key"), [7; 32]).unwrap();
    let output = back_up(&target, &[]);
    output
        .expect_code(1)
        .expect_words(&["does not open a copy", "no older snapshot was removed"]);
    seal.assert_hidden(&target, &output.out);
    assert!(fs::exists(good).unwrap() && !target.work().join("nodes/scratch").exists());
}

#[test]
fn full_namespace_with_its_own_seal_is_named_and_restored_sealed() {
    let target = cluster(None);
    let seal = json!({"seal": "seal \"shamir\" {\n shares = 1\n threshold = 1\n}"});
    let made = call(&target, "POST", "sys/namespaces/own", &seal);
    let key = json!({"key": made["data"]["key_shares"][0]});
    call(&target, "POST", "sys/namespaces/own/unseal", &key);
    call(&target, "POST", "own/sys/namespaces/in", &json!({}));
    call(
        &target,
        "POST",
        "own/in/sys/mounts/app",
        &json!({"type": "kv"}),
    );
    call(&target, "POST", "own/in/app/a", &json!({"v": 1}));
    let file = expect_saved(
        back_up(&target, &[]).expect_words(&["their own: own/"]),
        false,
    );
    let check = target.run(&["check"]);
    check
        .expect_code(5)
        .expect_words(&["--accept snapshot-namespaces"]);
    lose_data(&target);
    restore(&target, &file, &[])
        .expect_code(0)
        .expect_words(&["sealed namespaces answer 503: own/"]);
    assert_eq!(read_status(&target, "own/sys/mounts"), 503);
    call(&target, "POST", "sys/namespaces/own/unseal", &key);
    assert_eq!(read_status(&target, "own/in/app/a"), 200);
}

#[test]
fn full_mount_without_plugin_is_refused_unless_only_the_new_version_takes_the_data() {
    let target = cluster(None);
    call(&target, "POST", "sys/namespaces/team", &json!({}));
    call(
        &target,
        "POST",
        "team/sys/auth/staff",
        &json!({"type": "ldap"}),
    );
    let of_old = expect_saved(&back_up(&target, &[]), true);
    wait(target.platform().kill_all()).unwrap();
    let file = target.work().join("local.json");
    let mut release: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    release["bao"] = json!(crate::pebbledb::bao());
    fs::write(file, release.to_string()).unwrap();
    start(&target);
    let named = "auth method team/staff/";
    let of_new = expect_saved(back_up(&target, &[]).expect_words(&[named]), false);
    lose_data(&target);
    restore(&target, &of_old, &[])
        .expect_code(5)
        .expect_words(&["server-engines: fail", named]);
    restore(&target, &of_new, &[])
        .expect_code(0)
        .expect_words(&["server-engines: warn", named]);
    assert_eq!(read_status(&target, "legacy/kept"), 200);
}
