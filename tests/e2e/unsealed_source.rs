//! A program outside the cluster has the key, and unseals the source while a run is paused.

use serde_json::{Value, json};

use crate::cluster::wait_for;
use crate::figures::Figures;
use crate::migration::{MIGRATE, RESUME, verify_migration};
use crate::release::{PLAIN, Release};
use crate::rollback::expect_rolled_back;

const LATE: &str = "secret/late";

impl Release {
    /// Runs a runbook up to this action of this step.
    fn pause_before(&self, runbook: &str, step: &str, action: &str) {
        let action = format!("      - {action}: {{}}\n");
        let rest = "  - id: rest\n    title: The rest\n    rollback: possible\n    actions:\n";
        assert_eq!(runbook.matches(&action).count(), 1);
        let book = self.directory.path().join("own.yaml");
        std::fs::write(&book, runbook.replace(&action, &format!("{rest}{action}"))).unwrap();
        let own = [
            "migrate-raft",
            "--runbook",
            book.to_str().unwrap(),
            "--until",
            step,
        ];
        self.run(&self.with_consent(&own)).expect(9);
    }

    /// The run stashes it, so read it first.
    pub fn read_share(&self) -> String {
        let template = r#"--template={{index .data "unseal-key" | base64decode}}"#;
        self.kubectl(&["get", "secret/openbao-unseal", template])
    }

    fn unseal_source(&self, share: &str) {
        let api = self.api(&self.member(0));
        api.put("sys/unseal", &json!({"key": share.trim()}));
        wait_for("the source to serve", || api.get("sys/health").0 == 200);
    }

    fn unseal_source_and_write(&self, share: &str, written: &Value) {
        self.unseal_source(share);
        self.api(&self.member(0)).put(LATE, written);
    }

    fn read_status(&self) -> String {
        self.run(&["status"]).expect(0).text
    }

    fn roll_back_and_read(&self, written: &Value) {
        self.run(&self.with_consent(&["rollback"])).expect(0);
        self.expect_write_survived(written);
    }

    fn expect_write_survived(&self, written: &Value) {
        expect_rolled_back(self);
        assert_eq!(self.api(&self.member(0)).get(LATE).1["data"], *written);
    }
}

/// The source runs sealed beside its written store.
pub fn full_write_to_a_source_that_others_unsealed_survives() -> Figures {
    let release = Release::install("direct-unsealed", PLAIN);
    let share = release.read_share();
    let source = release.member(0);
    let direct = include_str!("../../runbooks/migrate-raft.yaml");
    for (restarts, why) in [
        (false, "was unsealed during the run"),
        (true, "changed after it was copied"),
    ] {
        release.pause_before(direct, "init", "replace-source");
        let written = json!({"why": why});
        release.unseal_source_and_write(&share, &written);
        if restarts {
            release.kubectl(&["delete", "pod", &source]);
            wait_for("a sealed server on Raft", || {
                release.health_status(&source) == Some(503)
            });
        }
        let refused = release.run(&release.with_consent(&RESUME)).expect(10);
        assert!(refused.text.contains(why), "{}", refused.text);
        // Without a terminal, the run has rolled back by itself.
        release.expect_write_survived(&written);
    }
    let output = release.run(&release.with_consent(&MIGRATE)).expect(0);
    assert_eq!(release.api(&source).get(LATE).0, 200);
    verify_migration(&release, &output)
}

/// Others unseal the server on Raft too, so it may have writes of its own, and the run continues.
pub fn full_missed_writes_fail_a_run_that_has_ended_and_outlast_its_cleanup() -> Figures {
    let release = Release::install("direct-missed", PLAIN);
    let (share, source) = (release.read_share(), release.member(0));
    let direct = include_str!("../../runbooks/migrate-raft.yaml");
    release.pause_before(direct, "init", "replace-source");
    release.unseal_source_and_write(&share, &json!({"on": "the old storage"}));
    release.kubectl(&["delete", "pod", &source]);
    wait_for("a sealed server on Raft", || {
        release.health_status(&source) == Some(503)
    });
    release.unseal_source(&share);
    let ended = release.run(&release.with_consent(&RESUME)).expect(1);
    let task = "to do: the new cluster lacks what openbao-0 wrote";
    assert!(ended.summary().to_string().contains(task), "{}", ended.text);

    let cleanup = release.with_consent(&["cleanup", "--grace=0s"]);
    let said = release.run(&cleanup).expect(0).text;
    assert!(said.contains("has writes from after the seal"), "{said}");
    let keyring = "/openbao/data/core/_keyring";
    release.kubectl(&["exec", &source, "--", "test", "-e", keyring]);
    Figures::default()
}

/// The nine steps close the Services with the switch.
pub fn full_unsealed_source_keeps_its_clients_or_the_closed_services_are_named() -> Figures {
    let release = Release::install("nine-unsealed", PLAIN);
    let share = release.read_share();
    let by_restore = include_str!("../../runbooks/migrate-by-restore.yaml");
    let cut_off = "clients are not served: openbao-0 is active, but the run has closed";
    for (action, is_served) in [("switch-to-raft", true), ("replace-source", false)] {
        release.pause_before(by_restore, "apply", action);
        let written = json!({"before": action});
        release.unseal_source_and_write(&share, &written);
        let refused = release
            .run_without_rollback(&RESUME)
            .expect(if is_served { 1 } else { 9 });
        let why = format!("{action}: openbao-0 was unsealed during the run");
        assert!(refused.text.contains(&why), "{}", refused.text);
        let pods = [
            "get",
            "endpoints/openbao",
            "-o=jsonpath={.subsets[*].addresses[*].ip}",
        ];
        wait_for("the Service to follow", || {
            release.kubectl(&pods).trim().is_empty() != is_served
        });
        for text in [&refused.text, &release.read_status()] {
            assert_eq!(text.contains(cut_off), !is_served, "{text}");
            assert_eq!(
                text.contains("openbao-0 serves clients"),
                is_served,
                "{text}"
            );
        }
        let status = release.read_status();
        assert_eq!(
            status.contains("clients are served by"),
            is_served,
            "{status}"
        );
        release.roll_back_and_read(&written);
    }
    let output = release
        .run(&release.with_consent(&["migrate-raft"]))
        .expect(0);
    assert_eq!(release.api(&release.member(0)).get(LATE).0, 200);
    verify_migration(&release, &output)
}
