//! The timer of `baoctl backup --schedule`.

use crate::machine::{Container, assert_ends, run};

const DIRECTORY: &str = r#""/srv/it's 100%h \$x""#;
const SECRET_ID: &str = "/var/lib/baoctl-backup-openbao/secret-id";

/// Runs a command that has no outage to confirm.
#[track_caller]
pub fn baoctl(host: &Container, words: &str, code: i32, texts: &[&str]) {
    let command = format!("baoctl {words} --platform=host --keys-file=/root/keys.json");
    assert_ends(&host.command(&["sh", "-c", &command]), code, texts);
    crate::commands::record(&words.split(' ').collect::<Vec<_>>(), code);
}

/// Sets up a timer, twice, with a login that reads no secret.
pub fn schedule(host: &Container) {
    baoctl(host, "check", 0, &["baoctl backup --schedule"]);
    baoctl(host, "backup --schedule", 3, &["--yes"]);
    let command = format!("backup {DIRECTORY} --yes --keep 1 --schedule");
    baoctl(host, &format!("{command} '0 3 * * *'"), 1, &["calendar"]);
    baoctl(host, &format!("{command} 2001-01-01"), 1, &["never run"]);
    baoctl(host, &format!("{command} --dry-run"), 0, &["names no host"]);
    host.shell(&format!("test ! -e {DIRECTORY} && test ! -e {SECRET_ID}"));
    baoctl(host, &command, 0, &["today's shares open"]);
    let id = host.shell(&format!("touch {DIRECTORY}/mine.snap; cat {SECRET_ID}"));
    baoctl(host, &format!("{command} yearly"), 0, &[]);
    assert_eq!(host.shell(&format!("cat {SECRET_ID}")), id);
    assert!(!host.shell("journalctl").contains(id.trim()));
    let next = host.shell("systemctl show -P NextElapseUSecRealtime baoctl-backup-openbao.timer");
    assert!(next.contains("-01-01 "), "{next}");
    host.shell(&format!(
        "set -e; export BAO_SKIP_VERIFY=true
         token=$(bao write -field=token auth/baoctl-backup/login role_id=baoctl-backup secret_id=@{SECRET_ID})
         BAO_TOKEN=$token bao read secret/data/app-1 2>&1 | grep -q 'permission denied'"
    ));
    baoctl(
        host,
        "check",
        0,
        &["timer last succeeded", "opens with these shares"],
    );
    host.shell(&format!("mv {DIRECTORY} /srv/away"));
    baoctl(host, "check", 5, &["its directory has no snapshot now"]);
    host.shell(&format!(
        "mv /srv/away {DIRECTORY}; truncate -s -9 {DIRECTORY}/scheduled-*"
    ));
    baoctl(
        host,
        "check",
        5,
        &[
            ".snap is damaged",
            "systemctl restart baoctl-backup-openbao",
        ],
    );
}

/// Lets the timer elapse, and expects a new snapshot beside the verified one and the first of a month.
pub fn await_next(host: &Container) {
    host.shell(&format!(
        "set -e; cd {DIRECTORY}; before=$(ls scheduled-* | tail -n 1); start=${{before%-*}}-2001010
         touch ${{start}}1T000000Z.snap ${{start}}2T000000Z.snap
         systemctl stop baoctl-backup-openbao.timer
         touch -d 2001-01-01 /var/lib/systemd/timers/stamp-baoctl-backup-openbao.timer
         systemctl start baoctl-backup-openbao.timer
         timeout 90 sh -c \"until ls scheduled-* | tail -n 1 | grep -qv $before; do sleep 0.2; done\"
         test -e mine.snap -a -e $(cat .scheduled-*.verified) -a ! -e ${{start}}2T000000Z.snap
         rm ${{start}}1T000000Z.snap; baoctl snapshot verify --skip-entries $(ls scheduled-* | tail -n 1)"
    ));
}

#[test]
fn full_timer_is_resumed_repeated_judged_by_its_times_paused_by_a_rollback_and_removed() {
    let host = &Container::host("timer");
    let consent = "--yes --confirm-outage=openbao";
    let show = |name: &str, unit: &str| {
        host.shell(&format!(
            "systemctl show -P {name} baoctl-backup-openbao.{unit}"
        ))
    };
    run(&host.command(&crate::unit::MIGRATE));
    host.shell("mv /usr/bin/tar /root/tar");
    baoctl(
        host,
        "backup --schedule weekly --yes",
        1,
        &["baoctl resume"],
    );
    host.shell("mv /root/tar /usr/bin/tar; journalctl | grep -q 'the job needs tar'");
    assert_eq!(show("SubState", "service"), "auto-restart\n");
    assert!(show("After", "service").contains("openbao.service"));
    baoctl(host, "check", 5, &["has never saved a snapshot"]);
    baoctl(host, "history", 0, &["`backup --schedule` is unfinished"]);
    baoctl(host, "resume", 0, &["the schedule has saved a snapshot"]);

    let age = |time: &str| {
        host.shell(&format!(
            "touch -d \"{time}\" /var/lib/baoctl-backup-openbao/succeeded"
        ))
    };
    age("8 days ago");
    baoctl(host, "check", 0, &["and is late"]);
    baoctl(
        host,
        "backup --schedule 2199-01-01 --keep 4000000000 --yes",
        0,
        &["enlarge the volume"],
    );
    age("8 days ago");
    baoctl(host, "check", 0, &["opens with these shares"]);

    // A lower number makes room before the job saves, here in vain.
    host.shell(
        "cd /var/lib/baoctl-backup-openbao; sed 's/^export KEEP=.*/KEEP=1/' save.sh >/root/save.sh
         cd /var/backups/openbao; start=$(ls | tail -n 1 | cut -c-18)-2001010
         touch ${start}1T000000Z.snap ${start}2T000000Z.snap
         timeout 5 sh /root/save.sh; test ! -e ${start}2T000000Z.snap && rm ${start}1T000000Z.snap",
    );
    baoctl(
        host,
        &format!("rollback --lose-writes {consent}"),
        0,
        &["paused until the server is on Raft"],
    );
    assert_eq!(show("ActiveState", "timer"), "inactive\n");
    baoctl(
        host,
        &format!("migrate-raft {consent}"),
        0,
        &["timer has saved a snapshot"],
    );
    assert_eq!(show("ActiveState", "timer"), "active\n");

    baoctl(host, "backup --schedule off", 3, &["no more snapshots"]);
    for _ in 0..2 {
        baoctl(
            host,
            "backup --schedule off --yes",
            0,
            &["its snapshots stay"],
        );
    }
    assert_eq!(show("LoadState", "timer"), "not-found\n");
    let left = host.shell(&format!(
        "{}; bao auth list; bao policy list; ls /var/lib /var/backups/openbao",
        crate::unit::LOG_IN
    ));
    assert!(
        !left.contains("baoctl-backup") && left.contains("scheduled-"),
        "{left}"
    );
}
