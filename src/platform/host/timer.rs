//! The systemd timer that saves snapshots of this machine's server.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use async_trait::async_trait;
use serde_json::json;

use super::program::{run, run_async};
use super::unit::{SYSTEMCTL, systemctl};
use super::{HostPlatform, installation::Runner};
use crate::files::{self, file_error, write_private};
use crate::journal::Armed;
use crate::model::{CheckStatus, Finding, quote};
use crate::platform::kubernetes::{matching_name, sample_names};
use crate::platform::local::Machine;
use crate::platform::schedule::{LOGIN, SCRIPT, Schedule, Scheduler, judge_age};
use crate::platform::{Result, ensure, refused};

const UNVERIFIED: &str = "BAO_SKIP_VERIFY";

/// Returns the name of a server's timer and service, and of their directory in `/var/lib`.
fn name_unit(server: &str) -> String {
    format!("{LOGIN}-{}", server.replace(['@', '\\', ':'], "-"))
}

/// Returns the file that exists if the last job has left the snapshot to the leader's machine.
fn path_of_mark(server: &str) -> PathBuf {
    format!("/var/lib/{}/left-to-leader", name_unit(server)).into()
}

/// Checks that the timer runs, and its last success. `schedule` is the command that sets it up.
///
/// Also returns the file of that success. The hint of a passed check is for a flaw of that file.
pub(crate) fn check_timer(server: &str, schedule: &str) -> (Finding, Option<PathBuf>) {
    let unit = name_unit(server);
    let timer = format!("{unit}.timer");
    if systemctl(&["is-active", &timer]).is_err() || systemctl(&["is-enabled", &timer]).is_err() {
        let hint = format!("unless another job saves snapshots: `{schedule}`");
        let why = format!("{timer} is not enabled and active");
        return (Finding::warn("raft-backup", why, hint), None);
    }
    let time = fs::metadata(format!("/var/lib/{unit}/succeeded")).and_then(|it| it.modified());
    let age = time.ok().map(|it| it.elapsed().unwrap_or_default());
    let mut finding = judge_age(&timer, age, format!("`journalctl -u {unit}`"));
    if path_of_mark(server).exists() {
        finding.message += ", and left the snapshot to the timer on the leader's machine";
    } else if finding.status == CheckStatus::Pass {
        finding.hint = format!("save a new one: `systemctl start {unit}`");
        let newest = find_newest_snapshot(server);
        if newest.is_none() {
            let why = finding.message + ", but its directory has no snapshot now";
            let hint = format!("mount or create that directory again, and {}", finding.hint);
            finding = Finding::warn("raft-backup", why, hint);
        }
        return (finding, newest);
    }
    (finding, None)
}

/// Returns the newest snapshot in the directory that the timer's script names.
pub(super) fn find_newest_snapshot(server: &str) -> Option<PathBuf> {
    let script = fs::read_to_string(format!("/var/lib/{}/save.sh", name_unit(server))).ok()?;
    let read = |name: &str| {
        let line = script
            .lines()
            .find_map(|it| it.strip_prefix(&format!("export {name}=")));
        shlex::split(line?)?.pop()
    };
    let all = files::list_snapshots(read("DIRECTORY")?.as_ref(), &read("PREFIX")?);
    all.ok()?.into_iter().next()
}

impl HostPlatform {
    fn backup_directory(&self, schedule: &Schedule) -> PathBuf {
        let default = Path::new("/var/backups").join(&self.installation.name);
        schedule.directory.clone().unwrap_or(default)
    }

    /// Lists the variables of the script, but for the program.
    fn list_variables(&self, schedule: &Schedule) -> Result<Vec<(&'static str, String)>> {
        let (config, directory) = (self.configuration()?, self.backup_directory(schedule));
        let mut all = vec![
            ("DIRECTORY", directory.display().to_string()),
            ("PREFIX", schedule.prefix.clone()),
            ("LEFT", path_of_mark(&schedule.member).display().to_string()),
            ("KEEP", schedule.keep.to_string()),
            ("ADDRESSES", self.address_of(&schedule.member)?),
        ];
        let pem = config.read_certificate(&self.installation)?;
        if let Some((pem, file)) = pem.zip(config.parsed.certificate) {
            let file = self.installation.locate(file.as_ref())?;
            let names = [sample_names(&pem), vec![config.parsed.host]].concat();
            all.push(("BAO_CACERT", file.display().to_string()));
            all.push(match matching_name(&pem, &names) {
                Some(name) => ("BAO_TLS_SERVER_NAME", name.to_owned()),
                // That of the Linux packages has no name, and `bao` cannot pin one.
                None => (UNVERIFIED, "true".to_owned()),
            });
        }
        Ok(all)
    }

    /// Writes the login, and a secret id without an end to `file`, unless that has a valid one.
    async fn write_approle(&self, schedule: &Schedule, file: &Path, armed: &Armed) -> Result<()> {
        let (node, token) = (self.connect(&schedule.member)?, &schedule.token);
        // The role id is no secret, so wrong logins must not lock the role.
        let tune = json!({"user_lockout_config": {"lockout_disable": true}});
        let tune = (format!("sys/auth/{LOGIN}/tune"), tune);
        let role = json!({"role_id": LOGIN, "secret_id_ttl": 0, "secret_id_num_uses": 0});
        let login = schedule.write_login(&node, "approle", tune, role, armed);
        login.await?;
        let path = format!("auth/{LOGIN}/role/{LOGIN}/secret-id");
        if let Ok(old) = files::read_text(file) {
            let (lookup, old) = (format!("{path}/lookup"), json!({"secret_id": old}));
            if let Ok(Some(_)) = node.write(token, &lookup, &old, armed).await {
                return Ok(());
            }
        }
        let new = schedule.write(&node, &path, &json!({}), armed).await?;
        let id = new.as_ref().and_then(|it| it["data"]["secret_id"].as_str());
        Ok(write_private(file, id.unwrap_or_default().as_bytes())?)
    }
}

#[async_trait]
impl Scheduler for HostPlatform {
    async fn plan_schedule(&self, schedule: &Schedule) -> Result<Vec<String>> {
        systemctl(&["show", "--property=Version"])?;
        let times = run("systemd-analyze", &["calendar", "--", &schedule.when])?;
        ensure!(
            !times.contains("Next elapse: never"),
            "the calendar has no `{}` in the future, so that timer would never run",
            schedule.when
        );
        let (unit, to) = (name_unit(&schedule.member), self.backup_directory(schedule));
        let mut calls = vec![
            format!("write a script and its login to /var/lib/{unit}"),
            format!("enable {unit}.timer, which saves to {}", to.display()),
        ];
        let variables = self.list_variables(schedule)?;
        if variables.iter().any(|it| it.0 == UNVERIFIED) {
            calls.push(format!(
                "set {UNVERIFIED} for it: the certificate names no host"
            ));
        }
        Ok(calls)
    }

    async fn start_schedule(&self, schedule: &Schedule, armed: &Armed) -> Result<()> {
        let (unit, when) = (name_unit(&schedule.member), &schedule.when);
        let own = Path::new("/var/lib").join(&unit);
        files::create_private_directory(&self.backup_directory(schedule))?;
        files::create_private_directory(&own)?;
        self.write_approle(schedule, &own.join("secret-id"), armed)
            .await?;
        let mut program = self.program();
        if let Runner::Container(container) = &self.installation.runner {
            program = own.join("bao");
            container.copy_program(&own.join("bao.part"))?;
            files::rename(&own.join("bao.part"), &program)?;
        }
        let mut variables = self.list_variables(schedule)?;
        variables.push(("BAO", program.display().to_string()));
        let export = |(name, value): &(_, String)| format!("export {name}={}\n", quote(value));
        let script = variables.iter().map(export).collect::<String>() + SCRIPT;
        write_private(&own.join("save.sh"), script.as_bytes())?;
        let service = format!(include_str!("backup.service"), unit = unit, role = LOGIN);
        let timer = format!(include_str!("backup.timer"), when = when);
        for (kind, text) in [("service", service), ("timer", timer)] {
            let file = PathBuf::from(format!("/etc/systemd/system/{unit}.{kind}"));
            write_private(&file, text.as_bytes())?;
            let public = fs::Permissions::from_mode(0o644);
            fs::set_permissions(&file, public).map_err(file_error("write", &file))?;
        }
        systemctl(&["daemon-reload"])?;
        systemctl(&["enable", "--now", &format!("{unit}.timer")])?;
        let first = run_async(SYSTEMCTL, &["start", &format!("{unit}.service")]).await;
        first.map(drop)
    }

    fn has_left_to_leader(&self, schedule: &Schedule) -> bool {
        path_of_mark(&schedule.member).exists()
    }

    async fn find_newest(&self, of: &Schedule, _: &Path, _: &Armed) -> Result<PathBuf> {
        let all = files::list_snapshots(&self.backup_directory(of), &of.prefix)?;
        let written = |it: &PathBuf| it.metadata().and_then(|it| it.modified()).ok();
        let newest = all.into_iter().max_by_key(written);
        newest.ok_or_else(|| refused!("the service has saved no snapshot"))
    }
}
