//! Checks what the server's next start meets and the trial does not: hooks, logs, the real files.

mod changed_files;
mod hooks;
mod seal_files;

use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::Command;

use serde_json::Value;

pub(super) use self::changed_files::list_changed_files;
pub(super) use self::hooks::{find_hooks, read_named};
use super::configuration::Configuration;
use super::installation::{Installation, Runner};
use super::process::{RunningServer, is_bao};
use super::program::run_command;
use super::unit::{Unit, find_property};
use baoctl_bao::Keys;
use baoctl_core::model::Finding;
use baoctl_platform::config::hcl::Object;
use baoctl_platform::next_start::{FIND_UNWRITABLE, check_audit, list_written};
use baoctl_platform::{Result, ServerChange, refused};

const FIND_UNREADABLE: &str = r#"for file; do [ -r "$file" ] || echo "$file"; done"#;

/// Makes the checks. `audit` is the server's `sys/audit`, and `out` the place of new shares.
pub(super) fn inspect(
    server: &Installation,
    change: &ServerChange,
    keys: &Keys,
    audit: &Value,
    out: Option<&Path>,
) -> Result<Vec<Finding>> {
    let config = Configuration::read(server)?;
    let body = config.merge_all()?;
    let mut findings = seal_files::check(server, &body, change)?;
    if let Some(out) = out {
        findings.extend(check_out(server, out));
        return Ok(findings);
    }
    let hooks = find_hooks(server)?;
    findings.extend(hooks.iter().filter_map(|it| it.check(change, keys)));
    let mut written = list_written(&body, audit);
    if change.version.is_some() {
        findings.extend(check_log_volumes(server, &body, audit, Finding::fail));
    }
    let mut reload = format!("{} kill -s HUP {}", server.runner.manager(), server.name);
    if let Runner::Unit(unit) = &server.runner {
        findings.extend(check_unit(server, unit, &config)?);
        reload.push_str(" --kill-who=main");
        // systemd creates it at the next start.
        let shown = unit.show("LogsDirectory")?;
        let made = Path::new("/var/log").join(find_property(&shown, "LogsDirectory"));
        written.retain(|it| made.exists() || Path::new(it).parent() != Some(&made));
    }
    let load = format!(
        "let the running server try it: `{reload}` restarts nothing, and its log names a fault. Or \
         take the stanza out until the run is over"
    );
    let unwritable = run_as_server(server, FIND_UNWRITABLE, &written);
    findings.push(check_audit(&body, audit, &unwritable, &load));
    Ok(findings)
}

/// Names each log in a volume that the next container would not get.
pub(super) fn check_log_volumes(
    server: &Installation,
    body: &Object,
    audit: &Value,
    judge: fn(&str, String, String) -> Finding,
) -> Vec<Finding> {
    let Runner::Container(container) = &server.runner else {
        return Vec::new();
    };
    let check = |file: String| {
        let (volume, hint) = container.find_anonymous_volume(&server.resolve(&file))?;
        let why = format!(
            "{file} is in the anonymous volume {volume}: a container of OpenBao 2.7 would not get it, and its new log \
             would end with it"
        );
        Some(judge("host-volume", why, hint))
    };
    let logs = list_written(body, audit)
        .into_iter()
        .filter(|it| body.text("pid_file") != Some(it));
    logs.filter_map(check).collect()
}

/// Runs a script on some files with the user, the groups and the mounts of the running server.
pub(super) fn run_as_server(
    server: &Installation,
    script: &str,
    files: &[String],
) -> Result<String> {
    let unseen = || refused!("cannot find the server's process");
    let owner = server.setup.process.owner.ok_or_else(unseen);
    let (program, flags) = match &server.runner {
        _ if files.is_empty() => return Ok(String::new()),
        // This process has them.
        Runner::Offline(_) => ("/usr/bin/env", vec!["PATH=/usr/bin:/bin".to_owned()]),
        Runner::Container(it) => {
            let (user, group) = owner?;
            let user = format!("--user={user}:{group}");
            (
                it.engine,
                vec!["exec".to_owned(), user, server.name.clone()],
            )
        }
        Runner::Unit(unit) => {
            let (user, group) = owner?;
            let [groups, root] = RunningServer::find_view(unit.read_main()?).ok_or_else(unseen)?;
            let user = format!("--userspec=+{user}:+{group}");
            ("chroot", vec![user, format!("--groups={groups}"), root])
        }
    };
    let mut command = Command::new(program);
    command.args(&flags).args(["sh", "-c", script, "sh"]);
    command.args(files.iter().map(|it| server.resolve(it)));
    run_command(&mut command, &format!("{program} {} sh", flags.join(" ")))
}

/// Refuses a unit whose next start differs from its trial, which has copies of the files.
fn check_unit(
    server: &Installation,
    unit: &Unit,
    config: &Configuration,
) -> Result<Option<Finding>> {
    let files = config.texts().into_keys();
    let files: Vec<String> = files.map(|it| it.display().to_string()).collect();
    let unreadable = run_as_server(server, FIND_UNREADABLE, &files).unwrap_or_default();
    let id = &unit.id;
    let next = unit.command.get(1..).unwrap_or_default().join(" ");
    let is_plain = next.starts_with("server ") && !next.contains('$') && !next.contains("-dev-");
    let running = server.setup.process.arguments.join(" ");
    let (why, hint) = if unit.show("NeedDaemonReload")?.contains("=yes") {
        let why = format!("systemd has not read the changed files of {id}");
        (why, "type `systemctl daemon-reload`: it restarts nothing")
    } else if is_plain && is_bao(&unit.command[0]) && next != running {
        let why = format!("the next start of {id} has other arguments than the running server");
        (why, "undo that change of `ExecStart` until the run is over")
    } else if let Some(file) = unreadable.lines().next() {
        let why = format!("the next start reads {file} as configuration, and its user may not");
        let hint = "move it out of the directory, or let that user read it";
        (why, hint)
    } else {
        return Ok(None);
    };
    Ok(Some(Finding::fail("host-restart", why, hint)))
}

/// Refuses new shares in a directory of `-config`, by whichever link or mount it is named.
fn check_out(server: &Installation, out: &Path) -> Option<Finding> {
    let identify = |it: &Path| it.metadata().ok().map(|it| (it.dev(), it.ino()));
    let target = Some(identify(out.parent()?)?);
    let mut read = server.setup.process.config().into_iter();
    let read = read.find(|it| server.locate(it).is_ok_and(|it| identify(&it) == target))?;
    let (out, read) = (out.display(), read.display());
    let why = format!("{out} would be in {read}, where the server reads its configuration");
    let hint = "name a place outside it with --out: keys there keep the server from starting";
    Some(Finding::fail("host-keys-file", why, hint))
}
