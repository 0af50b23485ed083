//! The timer of `baoctl backup --schedule`, as parts of the stories in `rolling`.

use crate::machine::{Container, assert_ends};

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
    baoctl(host, "check", 0, &["its directory has no snapshot now"]);
    host.shell(&format!(
        "mv /srv/away {DIRECTORY}; truncate -s -9 {DIRECTORY}/scheduled-*"
    ));
    baoctl(
        host,
        "check",
        0,
        &[".snap is damaged", "systemctl start baoctl-backup-openbao"],
    );
}

/// Lets the timer elapse, and expects a new snapshot in place of the last one.
pub fn await_next(host: &Container) {
    host.shell(&format!(
        "set -e; cd {DIRECTORY}; old=$(ls scheduled-*)
         systemctl stop baoctl-backup-openbao.timer
         touch -d 2001-01-01 /var/lib/systemd/timers/stamp-baoctl-backup-openbao.timer
         systemctl start baoctl-backup-openbao.timer
         timeout 90 sh -c \"while test -e $old; do sleep 0.2; done\"
         test -e mine.snap; baoctl snapshot verify scheduled-*"
    ));
}
