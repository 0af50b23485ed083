//! What OpenBao 2.0 to 2.4 do, and what earlier set-ups leave, on a current server: no package has
//! the old ones.

use std::fs;

use serde_json::{Value, json};

use crate::exact::{call, wrapped_source};
use crate::rescue::upgrade;
use crate::target::{MIGRATE, TestTarget, assert_compared_on};
use crate::work;

/// Creates a source whose members all have these options turned on.
fn source_with(options: &str) -> TestTarget {
    let script = format!(
        r#"if [ "$1" = server ]; then for it in {options}; do
               grep -q $it "${{2#*=}}" || echo "$it = true" >>"${{2#*=}}"
           done; fi"#
    );
    wrapped_source(&work::bao(), &script, &[])
}

#[test]
fn run_ends_with_standbys_that_redirect_and_rewritten_feature_flags() {
    let target = source_with("disable_standby_reads raw_storage_endpoint");
    let path = "sys/raw/core/cluster/feature-flags";
    call(&target, "PUT", path, &json!({"value": "{}"}));
    target.migrate("migrate-raft", "restore");
    call(&target, "PUT", path, &json!({"value": "{}"}));
    let pids = || ["openbao-0", "openbao-1", "openbao-2"].map(|it| target.pid(it));
    let before = pids();
    let summary = target.finish();
    assert_eq!(pids(), before, "a restart cannot help");
    assert_compared_on(&summary, 3);
    target
        .run(&["report"])
        .expect_words(&["| storage core/cluster/ | 0 | 1 | 0 |"]);
    let cleanup = ["cleanup", "--grace=0s", "--confirm-outage=local"];
    target.run(&cleanup).expect_code(0);
}

#[test]
fn audit_device_made_through_the_api_is_rescued_with_the_data() {
    let target = source_with("unsafe_allow_api_audit_creation");
    let device = json!({"type": "file", "options": {"file_path": "audit/api.log"}});
    call(&target, "PUT", "sys/audit/api", &device);
    let words = ["server-audit: warn", "api/ (audit/api.log)"];
    target.run(&["check"]).expect_code(0).expect_words(&words);
    upgrade(&target);

    let file = target.work().join("local.json");
    let before = fs::read(&file).unwrap();
    let mut release: Value = serde_json::from_slice(&before).unwrap();
    release["audit"]["api/"] = device;
    fs::write(&file, release.to_string()).unwrap();
    target
        .run(&["check"])
        .expect_code(5)
        .expect_words(&["remove the stanza"]);
    fs::write(&file, before).unwrap();

    let offline = ["--runbook=operator-migrate", "--voters=1", "--json"];
    let output = target.run(&[&MIGRATE[..], &offline].concat());
    assert_compared_on(&output.expect_code(0).summary(), 1);
    call(&target, "POST", "legacy/rescued", &json!({"v": 1}));
    let log = target.work().join("nodes/openbao-0/audit/api.log");
    assert!(fs::read_to_string(log).unwrap().contains("legacy/rescued"));
}

/// The seal encrypted the entry, and a migration to a Shamir seal leaves it behind.
#[test]
fn recovery_key_of_an_earlier_auto_unseal_does_not_fail_the_trial_restore() {
    let target = TestTarget::with_source(&["--entries=20"]);
    let entry = target
        .work()
        .join("nodes/openbao-0/data/core/_recovery-key");
    fs::write(entry, baoctl_storage::data_dir::encode(&[0x0a; 64])).unwrap();
    target
        .migrate("migrate-raft", "record-keys")
        .expect_words(&["entries decrypted"]);
}
