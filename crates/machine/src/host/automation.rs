//! Checks the server's service and volume, and names what unseals it or stops with it.

use std::fs;
use std::path::{Path, PathBuf};

use super::configuration::Configuration;
use super::container::{Container, Mount};
use super::installation::{Installation, Runner};
use super::names::{PLAIN_TRIAL, is_plain_trial};
use super::next_start::{check_log_volumes, find_hooks};
use super::process::Companions;
use super::supervisor::find_supervisors;
use super::text_files::read_short_file;
use super::unit::{Unit, find_property};
use baoctl_core::model::{CheckStatus, Finding};
use baoctl_platform::chart::usage::mentions_unseal;
use baoctl_platform::{Result, ServerChange};

/// Directories and files with commands that the machine runs by itself.
const PLACES: [&str; 4] = [
    "/etc/systemd/system",
    "/etc/cron.d",
    "/etc/crontab",
    "/var/spool/cron/crontabs",
];

/// Checks the server's service, and looks for commands that unseal it.
pub(super) fn inspect(installation: &Installation) -> Result<Vec<Finding>> {
    let (name, mut found) = (&installation.name, Vec::new());
    let mut findings = Vec::new();
    match &installation.runner {
        Runner::Offline(_) => return super::offline_checks::inspect(installation),
        Runner::Unit(unit) => {
            findings.push(check_unit(installation, unit)?);
            found.extend(unit.command_after_start()?);
            let files = unit.environment()?.0.into_iter();
            found.extend(files.filter(|it| has_unseal_command(it.as_ref())));
        }
        Runner::Container(container) => {
            let image = container.image();
            let message = format!("{name} is a container of {image}");
            findings.push(if is_pinned(image) {
                Finding::pass("host-service", message)
            } else {
                let hint = "name a version of 2.6 until the data has moved: from 2.7 on, OpenBao \
                            does not start on file storage";
                Finding::warn("host-service", message + ", a tag that changes", hint)
            });
            findings.extend(check_volume(installation, container)?);
            let body = Configuration::read(installation)?.merge_all()?;
            findings.extend(check_log_volumes(
                installation,
                &body,
                &serde_json::Value::Null,
                Finding::warn,
            ));
            findings.extend(check_supervisors(container)?);
            found.extend(find_hooks(installation)?.into_iter().map(|it| it.name));
            let others = Container::find_all(None)?;
            findings.extend(check_writers(installation, &others)?);
            let others = others.into_iter().filter(Container::may_unseal);
            found.extend(others.map(|it| format!("the container {}", it.name())));
        }
    }
    found.extend(find_files());
    findings.push(if found.is_empty() {
        let message = format!("found nothing that unseals {name} by itself");
        Finding::pass("host-unseal", message)
    } else {
        let why = format!("{name} may be unsealed by {}", found.join(", "));
        let hint = "you need not stop that: the server is down while its data is copied and \
                    migrated. But a key beside the data protects nothing, for example \
                    in a backup of both";
        Finding::warn("host-unseal", why, hint)
    });
    let all = Companions::find(&installation.runner)?;
    let all = [all.supervisors, all.units, all.containers];
    let names: Vec<String> = all.into_iter().flatten().collect();
    if !names.is_empty() {
        let message = format!("restarted together with {name}: {}", names.join(", "));
        findings.push(Finding::pass("host-dependents", message));
    }
    if is_plain_trial() {
        findings.push(Finding::warn(
            "host-trial",
            format!("{PLAIN_TRIAL} is set: the trial runs only the program of {name}"),
            "a fault of its unit, container or configuration shows only in the outage",
        ));
    }
    Ok(findings)
}

/// Checks a server on Raft that restarts with a change, or whose keys change.
pub(super) fn inspect_for(
    installation: &Installation,
    change: &ServerChange,
) -> Result<Vec<Finding>> {
    let mut findings = Vec::new();
    let restarts = *change != ServerChange::default();
    for mut finding in inspect(installation)? {
        match (&*finding.id, finding.status) {
            ("host-unseal", CheckStatus::Warn) if !restarts => {
                "give it the new shares right after the run: with the old ones, the next start may fail"
                    .clone_into(&mut finding.hint);
            }
            ("host-unseal", CheckStatus::Warn) => {
                "correct or remove whatever has retired shares: it can disturb the unseal after a restart"
                    .clone_into(&mut finding.hint);
            }
            ("host-volume", CheckStatus::Fail) if change.version.is_some() => {}
            ("host-unseal" | "host-volume", _) | ("host-service", CheckStatus::Warn) => continue,
            _ if !restarts => continue,
            _ => {}
        }
        findings.push(finding);
    }
    if matches!(installation.runner, Runner::Container(_)) && change.version.is_some() {
        let message = "a new container gets the new image";
        findings.push(Finding::pass("host-image", message));
    }
    Ok(findings)
}

/// Refuses a unit whose stop does not reach the server, or that systemd would not start.
fn check_unit(installation: &Installation, unit: &Unit) -> Result<Finding> {
    let (name, shown) = (&installation.name, unit.show("KillMode")?);
    let mode = find_property(&shown, "KillMode");
    let fail =
        |why, todo: String| Finding::fail("host-service", why, todo + ". That needs no restart");
    if let Some(missing) = unit.find_missing_requirement()? {
        let why = format!(
            "{name} would not start again: it requires {missing}, which is missing or masked"
        );
        let todo = format!("put that back, or remove the line with `systemctl edit --full {name}`");
        return Ok(fail(why, todo));
    }
    if installation.setup.process.is_child && ["process", "none"].contains(&mode) {
        let why = format!(
            "with KillMode={mode}, `systemctl stop {name}` ends only the program that started the server"
        );
        let todo = format!("set `KillMode=control-group` with `systemctl edit {name}`");
        return Ok(fail(why, todo));
    }
    let message = format!("{name} is a systemd unit");
    Ok(Finding::pass("host-service", message))
}

/// Refuses data that the next container would not get.
fn check_volume(installation: &Installation, container: &Container) -> Result<Option<Finding>> {
    let data = Configuration::read(installation)?.parsed.path;
    let anonymous = container.find_anonymous_volume(&installation.resolve(&data));
    Ok(anonymous.map(|(volume, hint)| {
        let why = format!(
            "{data} is in the anonymous volume {volume}: a new container, for example of OpenBao \
             2.7, would start without the data"
        );
        Finding::fail("host-volume", why, hint)
    }))
}

/// Warns of another container that may write the configuration, as one that copies it at each `up`.
fn check_writers(installation: &Installation, all: &[Container]) -> Result<Option<Finding>> {
    let file = Configuration::read(installation)?.file;
    let mut others = all.iter().filter(|it| it.name() != installation.name);
    let has_file = |it: &Mount| it.is_writable && file.starts_with(&it.source);
    let writer = others.find(|it| it.file_mounts().any(has_file));
    Ok(writer.map(|it| Finding::warn(
        "host-configuration-volume",
        format!("the container {} also mounts the volume with {}, and may write it", it.name(), file.display()),
        "if it copies that file, copy the changed one to its source right after the run. Otherwise the next `compose up` brings the old configuration back",
    )))
}

/// Refuses a unit that cannot be stopped without losing the container.
fn check_supervisors(container: &Container) -> Result<Option<Finding>> {
    let mut units = find_supervisors(container)?.into_iter();
    Ok(units.find(|it| it.removes_container).map(|unit| {
        let id = unit.id;
        let why = format!("{id} removes {} when it stops", container.name());
        let hint = format!(
            "until the data has moved, empty `ExecStop=` and `ExecStopPost=` with `systemctl \
                 edit --runtime {id}`"
        );
        Finding::fail("host-supervisor", why, hint)
    }))
}

/// True for an image with a version or a digest.
fn is_pinned(image: &str) -> bool {
    let name = image.rsplit('/').next().unwrap_or(image);
    let tag = name.split_once([':', '@']).map(|(_, tag)| tag);
    tag.is_some_and(|tag| tag.contains('.') || tag.starts_with("sha256"))
}

/// Finds files in [`PLACES`] with a command that unseals.
fn find_files() -> Vec<String> {
    let mut paths: Vec<PathBuf> = Vec::new();
    for place in PLACES.map(Path::new) {
        match fs::read_dir(place) {
            Ok(entries) => paths.extend(entries.filter_map(|it| Some(it.ok()?.path()))),
            Err(_) => paths.push(place.to_owned()),
        }
    }
    paths.retain(|path| has_unseal_command(path));
    paths.sort();
    paths.iter().map(|it| it.display().to_string()).collect()
}

fn has_unseal_command(path: &Path) -> bool {
    mentions_unseal(&read_short_file(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_without_version_is_not_pinned() {
        for image in ["openbao/openbao:2.6.2", "ghcr.io/x/bao@sha256:00"] {
            assert!(is_pinned(image), "{image}");
        }
        for image in [
            "openbao/openbao",
            "host:5000/openbao",
            "openbao:latest",
            "openbao:2",
        ] {
            assert!(!is_pinned(image), "{image}");
        }
    }
}
