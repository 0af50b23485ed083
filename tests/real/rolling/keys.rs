//! `baoctl rotate-keys`.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use baoctl_bao::Keys;
use baoctl_platform::SecretName;
use secrecy::ExposeSecret;

use super::*;
use crate::seals::Seal;
use crate::target::soon;

/// Restarts a member, and returns true if these shares unseal it.
pub(super) fn unseals(target: &TestTarget, member: &str, keys: &Keys) -> bool {
    restart(target, member).unwrap();
    for share in &keys.shares {
        target.send(
            "PUT",
            member,
            "sys/unseal",
            "",
            &json!({"key": share.expose_secret()}),
        );
    }
    !status(target, member).sealed
}

/// Asserts threshold and shares of the leader and of a member that has restarted. Other standbys show the old ones.
#[track_caller]
fn assert_numbers(target: &TestTarget, restarted: &str, numbers: (u32, u32)) {
    assert_each(target, |_| true);
    for status in [restarted, &target.leader()].map(|it| status(target, it)) {
        assert_eq!((status.t, status.n), numbers);
    }
}

pub(super) fn read_keys(file: &Path) -> Keys {
    Keys::parse(&fs::read_to_string(file).unwrap()).unwrap()
}

#[test]
fn one_key_becomes_three_of_five_that_each_voter_takes_right_after_the_run() {
    let target = cluster("3");
    let (old, file) = (
        target.keys(SecretName::Unseal).unwrap(),
        target.path("new.json"),
    );
    let rotate = [
        "rotate-keys",
        "--shares=5",
        "--threshold=3",
        "--out",
        file.to_str().unwrap(),
    ];
    fs::write(&file, "mine").unwrap();
    run(&target, &rotate)
        .expect_code(5)
        .expect_words(&["may hold keys"]);
    fs::remove_file(&file).unwrap();

    let output = run(&target, &rotate);
    output
        .expect_code(0)
        .expect_words(&["3 of 5 new unseal shares are in force", "older snapshots"]);
    let (new, member) = (read_keys(&file), follower(&target));
    assert_eq!(
        (
            new.shares.len(),
            file.metadata().unwrap().permissions().mode() & 0o777
        ),
        (5, 0o600)
    );
    let in_secret = target.keys(SecretName::Unseal).unwrap();
    assert!(in_secret.shares.len() == 3 && unseals(&target, &member, &in_secret));
    assert_numbers(&target, &member, (3, 5));
    for share in &new.shares {
        let has_share =
            |bytes: &Vec<u8>| String::from_utf8_lossy(bytes).contains(share.expose_secret());
        assert!(!output.out.contains(share.expose_secret()));
        assert!(
            !crate::target::files(&target.work().join("run"))
                .values()
                .any(has_share)
        );
    }
    run(&target, &["rollback"])
        .expect_code(5)
        .expect_words(&["never will be again"]);
    assert!(file.exists() && !unseals(&target, &member, &old));
}

/// Runs a script with `age` and `gpg`, in the target's directory.
fn shell(target: &TestTarget, script: &str) -> String {
    let mut command = Command::new("sh");
    command
        .args(["-ec", script])
        .current_dir(target.path(""))
        .env("GNUPGHOME", target.path("gnupg"));
    let output = command.output().unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

#[test]
fn encrypted_shares_take_effect_only_once_their_holders_have_read_them_and_a_new_leader_makes_others()
 {
    let target = cluster("3");
    shell(
        &target,
        "mkdir -m 700 gnupg; gpg -q --batch --passphrase '' --quick-generate-key ana@example.com default default
         gpg --armor --export >ana.asc; gpgconf --kill all
         for it in ben cem; do age-keygen -o $it.key; age-keygen -y $it.key >$it.pub; done",
    );
    let path = |name: &str| target.path(name).display().to_string();
    let rotate = |holders: [&str; 3]| {
        let holders = holders.map(path).join(",");
        run(
            &target,
            &[
                "rotate-keys",
                "--shares=3",
                "--threshold=2",
                "--out",
                &path("shares"),
                "--encrypt-to",
                &holders,
            ],
        )
    };
    let decrypt = || {
        let script = "gpg -q --decrypt shares/share-1-ana.asc >read; gpgconf --kill all
                      age --decrypt -i cem.key shares/share-3-cem.age >>read";
        shell(&target, script);
    };
    let resume = || run(&target, &["resume", "--keys-file", &path("read")]);
    let holders = ["ana.asc", "ben.pub", "cem.pub"];
    assert!(
        rotate(["ana.asc", "ben.key", "cem.pub"])
            .out
            .contains("has a private key")
    );

    assert!(rotate(holders).out.contains("2 holders must show"));
    run(&target, &["rollback"]).expect_code(0);
    assert!(!target.path("shares").exists());

    assert!(rotate(holders).out.contains("2 holders must show"));
    shell(
        &target,
        "age --decrypt -i ben.key shares/share-2-ben.age >one; cat one one >read",
    );
    resume().expect_words(&["(1 did)", "baoctl resume --keys-file FILE"]);
    decrypt();
    let leader = target.leader();
    call(&target, "PUT", "sys/step-down", &json!({}));
    soon("another leader", || target.leader() != leader);
    resume().expect_words(&["making others", "2 holders must show"]);
    assert_each(&target, |it| it.n == 1);

    decrypt();
    // It would miss the rotation.
    let missing = follower(&target);
    kill(&target, &missing);
    resume().expect_code(0);
    assert!(unseals(&target, &missing, &read_keys(&target.path("read"))));
    assert_numbers(&target, &missing, (2, 3));
}

#[test]
fn new_recovery_keys_leave_the_secret_empty_and_lead_back_to_unseal_shares() {
    let (target, seal) = (cluster("1"), Seal::of_file());
    run(&target, &["migrate-seal", "--seal", &seal.file()]).expect_code(0);
    clean_up(&target);
    let (old, file) = (target.keys_file(&target.token()), target.path("new.json"));
    let out = file.to_str().unwrap();
    run(
        &target,
        &["rotate-keys", "--shares=5", "--threshold=3", "--out", out],
    )
    .expect_code(0)
    .expect_words(&["new recovery keys"]);
    assert!(target.keys(SecretName::Unseal).unwrap().shares.is_empty());
    clean_up(&target);

    let back = |keys| {
        run(
            &target,
            &["migrate-seal", "--seal=shamir", "--keys-file", keys],
        )
    };
    back(&old)
        .expect_code(5)
        .expect_words(&["keys-shares: fail"]);
    back(out).expect_code(0);
    assert!(unseals(&target, "openbao-0", &read_keys(&file)));
}
