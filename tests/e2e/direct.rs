//! Migration by a written store.

use std::time::Duration;

use crate::cases::{RESUME, verify_migration};
use crate::client::Client;
use crate::operator::{in_action, in_step};
use crate::release::{Kind, PLAIN, Release};
use crate::rollback::expect_rolled_back;
use crate::table::Figures;

const DIRECT: [&str; 3] = ["migrate-raft", "--runbook", "migrate-raft-direct"];

/// The hook unseals each restarted voter afterwards.
pub fn full_direct_route_keeps_each_acknowledged_write() -> Figures {
    let release = Release::install(
        "direct",
        Kind {
            entries: 5000,
            ..PLAIN
        },
    );
    let client = Client::start(&release);
    let output = release.run(&release.with_consent(&DIRECT)).expect(0);
    let client = Some(client.end());
    let figures = verify_migration(&release, &output);
    release.expect_hook_unseals();
    release.verify();
    Figures { client, ..figures }
}

/// A client writes throughout. The source's pod is deleted after the switch, and starts empty.
pub fn full_direct_route_is_rolled_back_then_killed_in_each_step() -> Figures {
    let release = Release::install("direct-killed", PLAIN);
    let client = Client::start(&release);
    let in_it = in_action("write-store", Duration::from_millis(500));
    let killed = release.run_and_kill(&release.with_consent(&DIRECT), in_it);
    assert_eq!(killed.code, -1, "{}", killed.text);
    release.run(&release.with_consent(&["rollback"])).expect(0);
    expect_rolled_back(&release);

    let mut command = &DIRECT[..];
    for step in [
        "backup",
        "test-keys",
        "switch",
        "migrate",
        "join",
        "unseal",
        "verify",
    ] {
        let killed = release.run_and_kill(
            &release.with_consent(command),
            in_step(step, Duration::ZERO),
        );
        assert_eq!(killed.code, -1, "{step}: {}", killed.text);
        if step == "migrate" {
            release.kubectl(&["delete", "pod", &release.member(0)]);
            crate::cluster::wait_for("an empty server", || {
                release.health_status(&release.member(0)) == Some(501)
            });
        }
        command = &RESUME;
    }
    let output = release.run(&release.with_consent(&RESUME)).expect(0);
    client.end();
    verify_migration(&release, &output)
}
