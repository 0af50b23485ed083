//! The systemd timer that saves snapshots of this machine's server.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use async_trait::async_trait;
use itertools::Itertools;
use jiff::{SignedDuration, Timestamp};
use secrecy::SecretString;
use serde_json::json;

use super::program::{run, run_async};
use super::unit::{SYSTEMCTL, systemctl};
use super::{HostPlatform, installation::Runner};
use crate::local::Machine;
use baoctl_core::files::{self, file_error, write_private};
use baoctl_core::journal::Armed;
use baoctl_core::model::{CheckStatus, Finding, quote};
use baoctl_platform::certificate::{matching_name, sample_names};
use baoctl_platform::retention::name_verified_mark;
use baoctl_platform::schedule::{
    BACKUP_CHECK, DEFAULT_KEEP, LOGIN, LoginWriter, SCRIPT, Schedule, ScheduledJob, Scheduler,
    judge_job, runs_script,
};
use baoctl_platform::{Result, ensure, refused};

const UNVERIFIED: &str = "BAO_SKIP_VERIFY";
/// The file that marks a timer which is off only while the server is not on Raft.
const PAUSED: &str = "paused";

/// Returns the name of a server's timer and service, and of their directory in `/var/lib`.
fn name_unit(server: &str) -> String {
    format!("{LOGIN}-{}", server.replace(['@', '\\', ':'], "-"))
}

/// Returns the file that exists if the last job has left the snapshot to the leader's machine.
fn path_of_mark(server: &str) -> PathBuf {
    format!("/var/lib/{}/left-to-leader", name_unit(server)).into()
}

/// Returns the timer or the service of a schedule.
fn path_of_unit(unit: &str, kind: &str) -> PathBuf {
    format!("/etc/systemd/system/{unit}.{kind}").into()
}

fn read_calendar(unit: &str) -> Option<String> {
    let timer = fs::read_to_string(path_of_unit(unit, "timer")).ok()?;
    let when = timer.lines().find_map(|it| it.strip_prefix("OnCalendar="));
    when.map(str::to_owned)
}

/// Returns the first time after this one at which the timer elapses.
fn find_next_elapse(unit: &str, after: Timestamp) -> Option<Timestamp> {
    let when = &read_calendar(unit)?;
    let base = format!("--base-time=@{}", after.as_second());
    let answer = run("systemd-analyze", &["calendar", &base, "--", when]).ok()?;
    let line = answer
        .lines()
        .rev()
        .find_map(|it| it.strip_suffix(" UTC"))?;
    let (clock, day) = line.rsplit(' ').next_tuple()?;
    format!("{day}T{clock}Z").parse().ok()
}

/// Checks that the timer runs, and its last success. `schedule` is the command that sets it up.
///
/// Also returns the file of that success. The hint of a passed check is for a flaw of that file.
fn check_timer(server: &str, schedule: &str) -> (Finding, Option<PathBuf>) {
    let unit = name_unit(server);
    let timer = format!("{unit}.timer");
    if systemctl(&["is-active", &timer]).is_err() || systemctl(&["is-enabled", &timer]).is_err() {
        let hint = format!("unless another job saves snapshots: `{schedule}`");
        let why = format!("{timer} is not enabled and active");
        return (Finding::warn(BACKUP_CHECK, why, hint), None);
    }
    let time = fs::metadata(format!("/var/lib/{unit}/succeeded")).and_then(|it| it.modified());
    let time = time.ok().and_then(|it| Timestamp::try_from(it).ok());
    // Before version 244, systemd does not say.
    let due =
        time.map(|it| find_next_elapse(&unit, it).unwrap_or(it + SignedDuration::from_hours(24)));
    let mut finding = judge_job(&timer, time, due, format!("`journalctl -u {unit}`"));
    if finding.status == CheckStatus::Fail {
        let hint = format!("{} says why; `{schedule}` sets it up again", finding.hint);
        return (finding.with_hint(hint), None);
    }
    let again = format!("save a new one: `systemctl restart {unit}`");
    let result = systemctl(&["show", "--property=Result", &format!("{unit}.service")]);
    if result.is_ok_and(|it| it.trim() != "Result=success") {
        let why = finding.message + ", but its last job has failed";
        finding = Finding::warn(
            BACKUP_CHECK,
            why,
            format!("`journalctl -u {unit}` says why"),
        );
    } else if path_of_mark(server).exists() {
        finding.message += ", and left the snapshot to the timer on the leader's machine";
    } else if finding.status == CheckStatus::Pass {
        finding.hint.clone_from(&again);
    }
    if path_of_mark(server).exists() {
        return (finding, None);
    }
    let newest = find_newest_snapshot(server);
    if newest.is_none() {
        let why = finding.message + ", but its directory has no snapshot now";
        let hint = format!("mount or create that directory again, and {again}");
        finding = Finding::fail(BACKUP_CHECK, why, hint);
    }
    (finding, newest)
}

fn read_script(server: &str) -> Option<String> {
    fs::read_to_string(format!("/var/lib/{}/save.sh", name_unit(server))).ok()
}

/// Returns the schedule of a timer whose script is not this version's.
fn find_outdated(server: &str) -> Option<Schedule> {
    read_script(server).filter(|it| !runs_script(it, SCRIPT))?;
    let keep = read_variable(server, "KEEP").and_then(|it| it.parse().ok());
    Some(Schedule {
        when: read_calendar(&name_unit(server)).unwrap_or("daily".to_owned()),
        keep: keep.unwrap_or(DEFAULT_KEEP),
        directory: read_variable(server, "DIRECTORY").map(PathBuf::from),
        ..Schedule::default()
    })
}

/// Returns a variable of the timer's script.
fn read_variable(server: &str, name: &str) -> Option<String> {
    let script = read_script(server)?;
    let line = script
        .lines()
        .find_map(|it| it.strip_prefix(&format!("export {name}=")));
    shlex::split(line?)?.pop()
}

/// Returns the newest snapshot in the directory that the timer's script names.
pub(super) fn find_newest_snapshot(server: &str) -> Option<PathBuf> {
    let read = |name: &str| read_variable(server, name);
    let all = files::list_snapshots(read("DIRECTORY")?.as_ref(), &read("PREFIX")?);
    all.ok()?.into_iter().next()
}

/// Returns the file of the authority by which the members trust each other.
fn find_issuer(config: &str) -> Option<&str> {
    let pattern =
        regex::Regex::new(r#"(?m)^[^#/]*leader_ca_cert_file"?\s*[=:]\s*"([^"]+)""#).ok()?;
    Some(pattern.captures(config)?.get(1)?.as_str())
}

/// True if systemd repeats a service of the type `oneshot`. An older one would refuse the unit.
fn can_repeat() -> Result<bool> {
    let text = systemctl(&["--version"])?;
    Ok(text
        .split_whitespace()
        .find_map(|it| it.parse::<u32>().ok())
        >= Some(244))
}

impl HostPlatform {
    fn backup_unit(&self) -> String {
        name_unit(&self.installation.name)
    }

    /// Returns the directory with the script, its login and its marks.
    fn timer_directory(&self) -> PathBuf {
        Path::new("/var/lib").join(self.backup_unit())
    }

    /// Returns the program for the script. That of a container is copied out of it.
    fn provide_program(&self) -> Result<PathBuf> {
        let Runner::Container(container) = &self.installation.runner else {
            return Ok(self.program());
        };
        let [part, program] = ["bao.part", "bao"].map(|it| self.timer_directory().join(it));
        container.copy_program(&part)?;
        files::rename(&part, &program)?;
        Ok(program)
    }

    /// Stops the timer, and a job that waits for its next try.
    fn stop_timer(&self) -> Result<()> {
        let unit = self.backup_unit();
        systemctl(&["disable", "--now", &format!("{unit}.timer")])?;
        systemctl(&["stop", &format!("{unit}.service")]).map(drop)
    }

    fn start_timer(&self) -> Result<()> {
        systemctl(&["enable", "--now", &format!("{}.timer", self.backup_unit())])?;
        Ok(files::remove_file(&self.timer_directory().join(PAUSED))?)
    }

    /// Writes the role, and a secret id without an end. One that the server does not know is replaced, unless `keeps_id`.
    async fn write_approle(
        &self,
        member: &str,
        token: &SecretString,
        keeps_id: bool,
        armed: &Armed,
    ) -> Result<()> {
        let (node, file) = (
            &self.connect(member)?,
            self.timer_directory().join("secret-id"),
        );
        let writer = LoginWriter { node, token, armed };
        // The role id is no secret, so wrong logins must not lock the role.
        let tune = json!({"user_lockout_config": {"lockout_disable": true}});
        let tune = (format!("sys/auth/{LOGIN}/tune"), tune);
        let role = json!({"role_id": LOGIN, "secret_id_ttl": 0, "secret_id_num_uses": 0});
        writer.write_all("approle", tune, role).await?;
        let path = format!("auth/{LOGIN}/role/{LOGIN}/secret-id");
        if let Ok(old) = files::read_text(&file) {
            let (lookup, old) = (format!("{path}/lookup"), json!({"secret_id": old}));
            if let Ok(Some(_)) = node.write(token, &lookup, &old, armed).await {
                return Ok(());
            }
            if keeps_id {
                let path = format!("auth/{LOGIN}/role/{LOGIN}/custom-secret-id");
                return writer.write(&path, &old).await.map(drop);
            }
        }
        files::create_private_directory(&self.timer_directory())?;
        let new = writer.write(&path, &json!({})).await?;
        let id = new.as_ref().and_then(|it| it["data"]["secret_id"].as_str());
        Ok(write_private(&file, id.unwrap_or_default().as_bytes())?)
    }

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
            (
                "LEFT",
                path_of_mark(&self.installation.name).display().to_string(),
            ),
            ("KEEP", schedule.keep.to_string()),
            ("ADDRESSES", self.address_of(&self.installation.name)?),
        ];
        let pem = config.read_certificate(&self.installation)?;
        if let Some((pem, file)) = pem.zip(config.parsed.certificate) {
            let file = self.installation.locate(file.as_ref())?;
            let names = [sample_names(&pem), vec![config.parsed.host]].concat();
            let configured =
                find_issuer(&config.text).and_then(|it| self.installation.locate(it.as_ref()).ok());
            let issuer = configured.unwrap_or_else(|| file.with_file_name("ca.crt"));
            all.push(("ISSUER", issuer.display().to_string()));
            all.push(("BAO_CACERT", file.display().to_string()));
            all.push(match matching_name(&pem, &names) {
                Some(name) => ("BAO_TLS_SERVER_NAME", name.to_owned()),
                // That of the Linux packages has no name, and `bao` cannot pin one.
                None => (UNVERIFIED, "true".to_owned()),
            });
        }
        Ok(all)
    }
}

#[async_trait]
impl Scheduler for HostPlatform {
    fn check_timer(&self, server: &str, schedule: &str) -> Option<(Finding, Option<PathBuf>)> {
        Some(check_timer(server, schedule))
    }

    async fn plan_schedule(&self, schedule: &Schedule) -> Result<Vec<String>> {
        systemctl(&["show", "--property=Version"])?;
        let times = run("systemd-analyze", &["calendar", "--", &schedule.when]).map_err(|why| {
            refused!("{why}. A host takes the times of systemd, such as `02:00` or `Sun 03:30`, and not those of cron")
        })?;
        ensure!(
            !times.contains("Next elapse: never"),
            "the calendar has no `{}` in the future, so that timer would never run",
            schedule.when
        );
        let (unit, to) = (self.backup_unit(), self.backup_directory(schedule));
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

    async fn list_scheduled_jobs(&self) -> Result<Vec<ScheduledJob>> {
        let unit = self.backup_unit();
        if !path_of_unit(&unit, "timer").exists() {
            return Ok(Vec::new());
        }
        let (name, is_paused) = (
            format!("{unit}.timer"),
            self.timer_directory().join(PAUSED).exists(),
        );
        Ok(vec![ScheduledJob {
            is_suspended: !is_paused && systemctl(&["is-enabled", &name]).is_err(),
            prefix: read_variable(&self.installation.name, "PREFIX"),
            is_from_git: false,
            outdated: find_outdated(&self.installation.name),
            name,
        }])
    }

    async fn write_login(&self, member: &str, token: &SecretString, armed: &Armed) -> Result<()> {
        self.write_approle(member, token, false, armed).await
    }

    async fn return_login(&self, member: &str, token: &SecretString, armed: &Armed) -> Result<()> {
        self.write_approle(member, token, true, armed).await
    }

    async fn remove_login(&self, member: &str, token: &SecretString, armed: &Armed) -> Result<()> {
        let node = &self.connect(member)?;
        LoginWriter { node, token, armed }.remove_all().await
    }

    async fn write_schedule(&self, schedule: &Schedule, _: &Armed) -> Result<()> {
        let (unit, when) = (self.backup_unit(), &schedule.when);
        files::create_private_directory(&self.backup_directory(schedule))?;
        let mut variables = self.list_variables(schedule)?;
        variables.push(("BAO", self.provide_program()?.display().to_string()));
        let export = |(name, value): &(_, String)| format!("export {name}={}\n", quote(value));
        let script = variables.iter().map(export).collect::<String>() + SCRIPT;
        write_private(&self.timer_directory().join("save.sh"), script.as_bytes())?;
        let server = match &self.installation.runner {
            Runner::Unit(it) => &it.id,
            Runner::Container(_) | Runner::Offline(_) => "docker.service podman-restart.service",
        };
        let restart = if can_repeat()? { "on-failure" } else { "no" };
        let service = format!(
            include_str!("backup.service"),
            unit = unit,
            role = LOGIN,
            server = server,
            restart = restart
        );
        let timer = format!(include_str!("backup.timer"), when = when);
        for (kind, text) in [("service", service), ("timer", timer)] {
            let file = path_of_unit(&unit, kind);
            write_private(&file, text.as_bytes())?;
            let public = fs::Permissions::from_mode(0o644);
            fs::set_permissions(&file, public).map_err(file_error("write", &file))?;
        }
        systemctl(&["daemon-reload"])?;
        self.start_timer()
    }

    async fn remove_schedule(&self, _: &Armed) -> Result<()> {
        let [timer, service] = ["timer", "service"].map(|it| path_of_unit(&self.backup_unit(), it));
        if timer.exists() {
            self.stop_timer()?;
        }
        // By name, since the operator may have put the snapshots there.
        let own = [
            "secret-id",
            "save.sh",
            "bao",
            "bao.part",
            "succeeded",
            "left-to-leader",
            PAUSED,
        ];
        for file in itertools::chain(
            [timer, service],
            own.map(|it| self.timer_directory().join(it)),
        ) {
            files::remove_file(&file)?;
        }
        let _ = fs::remove_dir(self.timer_directory());
        systemctl(&["daemon-reload"]).map(drop)
    }

    async fn pause_job(&self, _: &ScheduledJob, _: &Armed) -> Result<()> {
        write_private(&self.timer_directory().join(PAUSED), b"")?;
        self.stop_timer()
    }

    async fn update_job(&self, _: &ScheduledJob, _: &Armed) -> Result<bool> {
        self.provide_program()?;
        self.start_timer().map(|()| false)
    }

    async fn run_job_once(&self, _: &ScheduledJob, _: &Armed) -> Result<bool> {
        // A start would wait for the next try of a job that has failed.
        run_async(
            SYSTEMCTL,
            &["restart", &format!("{}.service", self.backup_unit())],
        )
        .await?;
        Ok(!path_of_mark(&self.installation.name).exists())
    }

    async fn mark_verified(&self, of: &Schedule, name: &str, _: &Armed) -> Result<()> {
        let mark = self
            .backup_directory(of)
            .join(name_verified_mark(&of.prefix));
        Ok(write_private(&mark, name.as_bytes())?)
    }

    async fn measure_room(&self, of: &Schedule) -> Option<u64> {
        let directory = self.backup_directory(of);
        let (volume, own) = (
            rustix::fs::statvfs(&directory).ok()?,
            files::list_snapshots(&directory, &of.prefix).ok()?,
        );
        let used: u64 = own
            .iter()
            .flat_map(|it| it.metadata())
            .map(|it| it.len())
            .sum();
        Some(
            volume
                .f_bavail
                .saturating_mul(volume.f_frsize)
                .saturating_add(used),
        )
    }

    async fn find_newest(&self, of: &Schedule, _: &Path, _: &Armed) -> Result<PathBuf> {
        let all = files::list_snapshots(&self.backup_directory(of), &of.prefix)?;
        let written = |it: &PathBuf| it.metadata().and_then(|it| it.modified()).ok();
        let newest = all.into_iter().max_by_key(written);
        newest.ok_or_else(|| refused!("the service has saved no snapshot"))
    }
}
