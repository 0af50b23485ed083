//! Runs that fail on real servers, and the commands that they suggest, typed into a shell.

use std::fs;
use std::net::TcpListener;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use baoctl_core::journal::{self, Journal, Record};
use baoctl_platform::SecretName;
use secrecy::ExposeSecret;
use serde_json::{Value, json};

use crate::target::{
    BY_RESTORE, CommandOutput, MIGRATE, RESUME, ROLLBACK, TestTarget, assert_back, signal,
};
use crate::{pebbledb, work};

const SINGLE: [&str; 5] = ["--json", "--runbook", "operator-migrate", "--voters", "1"];
const SIGTERM: i32 = 15;
const CONSENT: &str = "--yes --confirm-outage local";

/// Returns the suggested command of a failed run that has these words.
#[track_caller]
fn find_next(output: &CommandOutput, words: &str) -> String {
    let failure = output.events().pop().unwrap();
    let mut next = failure["next"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(Value::as_str);
    let found = next.find(|it| it.contains(words));
    found
        .unwrap_or_else(|| panic!("no `{words}` in {failure:#}"))
        .to_owned()
}

/// Types a command into a shell, with more flags.
fn type_command(command: &str, more: &str) -> CommandOutput {
    let script = format!("sudo() {{ \"$@\"; }}; baoctl() {{ \"$0\" \"$@\" {more}; }}; {command}");
    let mut shell = Command::new("sh");
    shell.args(["-c", &script, env!("CARGO_BIN_EXE_baoctl")]);
    shell.stdin(Stdio::null()).output().unwrap().into()
}

fn install(target: &TestTarget, program: &Path) {
    let file = target.work().join("local.json");
    let mut release: Value = serde_json::from_slice(&fs::read(&file).unwrap()).unwrap();
    release["bao"] = json!(program);
    fs::write(&file, release.to_string()).unwrap();
}

/// Edits the configuration with `sed` whenever a member starts on Raft.
fn edit_at_start(target: &TestTarget, edit: &str) {
    let (program, bao) = (target.path("bao"), work::bao());
    let script = format!(
        "#!/bin/sh\ncase \"$1 $PWD\" in 'server '*/nodes/openbao-?)\n\
         grep -q 'storage \"raft\"' config.hcl && sed -i '{edit}' config.hcl;; esac\n\
         exec '{}' \"$@\"\n",
        bao.display()
    );
    fs::write(&program, script).unwrap();
    fs::set_permissions(&program, fs::Permissions::from_mode(0o755)).unwrap();
    install(target, &program);
}

/// Moves the keys from the Secret to a file whose name needs quotes, and returns that.
fn move_keys_to_file(target: &TestTarget) -> String {
    let file = target.path("it's    # my $keys.json");
    fs::rename(target.keys_file(&target.token()), &file).unwrap();
    fs::remove_file(target.work().join("secrets/openbao-unseal.json")).unwrap();
    file.display().to_string()
}

fn source() -> TestTarget {
    TestTarget::with_source(&["--entries", "50"])
}

#[test]
fn server_that_exits_is_rolled_back_and_the_suggested_command_repeats_the_run() {
    let target = source();
    let keys = move_keys_to_file(&target);
    edit_at_start(&target, "s/^listener \"tcp\"/listener \"none\"/");
    let own = ["--keys-file", &keys, "--max-outage", "1h"];
    let failed = target.run(&[&MIGRATE[..], &SINGLE, &own].concat());
    failed
        .expect_code(10)
        .expect_words(&["did not start", "all changes are rolled back"]);
    type_command(&find_next(&failed, " status "), "").expect_code(0);
    install(&target, &work::bao());
    // Each question that has no answer leads to the next command.
    let mut output = type_command(&find_next(&failed, "--max-outage 3600s"), "--json");
    for answer in ["--yes", "--confirm-outage"] {
        output = type_command(&find_next(output.expect_code(3), answer), "--json");
    }
    assert_eq!(
        output.expect_code(0).summary()["compared"],
        json!(["openbao-0"])
    );

    let refused = target.run(&["rollback", "--json"]);
    let rollback = find_next(refused.expect_code(5), "--lose-writes");
    // The old server would not start with 2.7.
    let pid = target.pid("openbao-0");
    install(&target, &pebbledb::bao());
    type_command(&rollback, CONSENT)
        .expect_code(5)
        .expect_words(&["has no file storage"]);
    assert_eq!(target.pid(&target.leader()), pid);
    install(&target, &work::bao());
    type_command(&rollback, CONSENT).expect_code(0);
}

#[test]
fn suggested_faster_runbook_keeps_voters_and_keys() {
    let target = source();
    let keys = move_keys_to_file(&target);
    let own = [
        BY_RESTORE,
        "--voters=1",
        "--keys-file",
        &keys,
        "--until=apply",
    ];
    target.run(&[&MIGRATE[..], &own].concat()).expect_code(9);
    let failed = target.run(&[&RESUME[..], &["--json", "--max-outage", "1ms"]].concat());
    type_command(&find_next(&failed, " report "), "").expect_code(0);
    let flags = format!("{CONSENT} --json");
    let refused = type_command(&find_next(&failed, "--max-outage 0.001s"), &flags);
    let longer = find_next(refused.expect_code(5), "TIME").replace(" TIME", " 1h");
    let summary = type_command(&longer, &flags).expect_code(0).summary();
    assert_eq!(summary["compared"], json!(["openbao-0"]));
}

#[test]
fn plain_rollback_follows_an_unseal_that_failed() {
    let target = source();
    edit_at_start(&target, "/^cluster_addr/s/127.0.0.1/0.0.0.0/");
    let failed = target.run(&[&MIGRATE[..], &SINGLE, &["--no-rollback"]].concat());
    failed.expect_code(9).expect_words(&["init: unseal: "]);
    type_command(&find_next(&failed, " rollback "), CONSENT).expect_code(0);
    assert_back(&target);
}

#[test]
fn certificate_error_ends_the_wait_for_the_followers() {
    let target = source();
    let address = TcpListener::bind("127.0.0.1:0")
        .unwrap()
        .local_addr()
        .unwrap();
    let script = format!(
        "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=other -keyout key -out cert && \
         exec timeout 400 openssl s_server -quiet -www -key key -cert cert -accept {address}"
    );
    let mut leader = Command::new("sh");
    leader.args(["-c", &script]).current_dir(target.path(""));
    let mut leader = leader
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    edit_at_start(
        &target,
        &format!("/leader_api_addr/s|http://[0-9.:]*|https://{address}|"),
    );
    let failed = target.run(&[&MIGRATE[..], &[BY_RESTORE, "--max-outage", "1h"]].concat());
    signal(leader.id().try_into().unwrap(), SIGTERM);
    leader.wait().unwrap();
    failed
        .expect_code(10)
        .expect_words(&["cannot join, because TLS", "x509: "]);
    assert_back(&target);
}

#[test]
fn status_says_that_a_source_serves_which_something_else_unsealed() {
    let target = source();
    let keys = target.keys(SecretName::Unseal).unwrap();
    target.migrate("operator-migrate", "apply");
    let down = "clients are not served";
    target
        .run(&["status"])
        .expect_words(&[down, "next: `baoctl resume"]);
    let share = json!({"key": keys.shares[0].expose_secret()});
    assert_eq!(
        target.send("PUT", "openbao-0", "sys/unseal", "", &share),
        200
    );
    let serves = "openbao-0 serves clients from its old storage";
    let status = target.run(&["status"]);
    let text = &status.expect_words(&[serves, "next: `baoctl rollback"]).out;
    assert!(!text.contains(down) && !text.contains("so far"), "{text}");
    let failed = target.run(&[&RESUME[..], &["--json", "--no-rollback"]].concat());
    failed.expect_code(1).expect_words(&[serves]);
    type_command(&find_next(&failed, "baoctl"), CONSENT).expect_code(0);
    assert_back(&target);
}

#[test]
fn fact_that_cannot_be_decoded_is_an_error() {
    let target = source();
    target.migrate("migrate-raft", "snapshot");
    let mut records = journal::records(&target.journal()).unwrap().into_iter();
    let Some((_, Record::Started(header))) = records.next() else {
        panic!("a journal begins with a start");
    };
    fs::remove_file(target.journal()).unwrap();
    let mut journal = Journal::create(&target.journal(), header).unwrap();
    for (_, mut record) in records {
        if let Record::Result { facts, .. } = &mut record
            && let Some(source) = facts.get_mut("source")
        {
            source["threshold"] = json!("one");
        }
        journal.append(record).unwrap();
    }
    drop(journal);
    let before = fs::read(target.journal()).unwrap();
    for (command, code) in [
        (&RESUME[..], 5),
        (&ROLLBACK, 5),
        (&["cleanup"], 5),
        (&["report"], 1),
        (&["status"], 0),
    ] {
        target
            .run(command)
            .expect_code(code)
            .expect_words(&["cannot decode `source`"]);
    }
    assert_eq!(fs::read(target.journal()).unwrap(), before);
}
