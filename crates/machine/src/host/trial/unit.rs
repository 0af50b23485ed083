//! The trial's systemd unit: the real one's `[Service]`, without its hooks.
//!
//! Its safety does not depend on namespaces, which systemd cannot make inside many containers.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use super::redirect_all;
use super::{SOCKET, TrialServer};
use crate::host::configuration::Configuration;
use crate::host::process::ServerProcess;
use crate::host::unit::{Unit, systemctl};
use baoctl_core::files;
use baoctl_platform::Result;
use baoctl_platform::config::quote;

/// The parents of a `StateDirectory`: the usual one, and that with `DynamicUser`.
pub(super) const STATE: [&str; 2] = ["/var/lib", "/var/lib/private"];
/// Beginnings of settings that run commands, act on the machine, or name the source's own files.
const DROPPED: [&str; 19] = [
    "BusName",
    "CacheDirectory",
    "ConfigurationDirectory",
    "ExecCondition",
    "ExecReload",
    "ExecStart",
    "ExecStop",
    "FailureAction",
    "LogNamespace",
    "LogsDirectory",
    "NetworkNamespacePath",
    "PIDFile",
    "Restart",
    "RuntimeDirectory",
    "SocketBind",
    "Sockets",
    "Standard",
    "StartLimit",
    "StateDirectory",
];

pub(super) fn unit_file(name: &str) -> PathBuf {
    format!("/run/systemd/system/{name}.service").into()
}

/// Writes the trial's unit and its configuration. systemd gives the files to the unit's user.
pub(super) fn create(
    real: &Unit,
    process: &ServerProcess,
    name: &str,
    config: &Configuration,
    has_network: bool,
) -> Result<TrialServer> {
    let home = Path::new(STATE[0]).join(name);
    let (data, socket) = (home.join("data"), home.join(SOCKET));
    files::create_private_directory(&data)?;
    let mut command = vec![process.program.clone()];
    command.extend(drop_file_flags(&process.arguments));
    let mut copy_of_file = PathBuf::new();
    let credentials = [real.name(), name].map(|it| format!("/run/credentials/{it}.service/"));
    for (number, (path, text)) in (0..).zip(&redirect_all(config.texts(), &data, &socket)?) {
        let file = path.file_name().unwrap_or_default().display();
        let copy = home.join(format!("{number}-{file}"));
        let text = text.replace(&credentials[0], &credentials[1]);
        files::write_private(&copy, text.as_bytes())?;
        command.push(format!("-config={}", copy.display()));
        if *path == config.file {
            copy_of_file = copy;
        }
    }
    let word = |text: &str| quote(text).replace('%', "%%");
    let command: Vec<String> = command.iter().map(|it| word(it)).collect();
    let real_data = process.resolve(Path::new(&config.parsed.path));
    let source = |rest: &str| word(&format!("-{}{rest}", real_data.display()));
    // A dynamic user has the name of its unit.
    let mut identity = real.show("User")?;
    // A start script may have changed user and directory.
    if let Some((user, group)) = process.owner {
        if user != 0 && identity.trim() == "User=" {
            identity = format!("User={user}\nGroup={group}\n");
        }
        let directory = process.directory.display().to_string().replace('%', "%%");
        let _ = writeln!(identity, "WorkingDirectory=-{directory}");
    }
    let isolation = (!has_network).then_some("PrivateNetwork=yes\n");
    let text = format!(
        "[Unit]\nDescription=Trial restore of baoctl\n\n[Service]\n{}{}ExecStart={}\n\
         StateDirectory={name}\nStateDirectoryMode=0700\n{}ReadOnlyPaths={}\n\
         InaccessiblePaths={}\nUnsetEnvironment=BAO_LOG_FILE VAULT_LOG_FILE\n\
         Environment=TMPDIR=%S/{name}\n\
         KillMode=control-group\nKillSignal=SIGKILL\nSuccessExitStatus=SIGKILL\n",
        keep_settings(&systemctl(&["cat", "--", &real.id])?, real.name()),
        identity,
        command.join(" "),
        isolation.unwrap_or_default(),
        source(""),
        ["/auth", "/core", "/logical", "/sys"].map(source).join(" "),
    );
    // systemd reads a new unit by itself. A reload would apply pending edits of other units.
    files::write_private(&unit_file(name), text.as_bytes())?;
    Ok(TrialServer {
        service: Box::new(Unit::named(name)?),
        socket,
        data,
        config: copy_of_file,
    })
}

/// Stops the trial's unit, and removes it with its files.
pub(super) fn remove(name: &str) -> Result<()> {
    let file = unit_file(name);
    if file.exists() {
        if systemctl(&["show", "--value", "--property=LoadState", name])?.trim() == "loaded" {
            systemctl(&["stop", name])?;
        }
        // It fails for a unit that has not.
        let _ = systemctl(&["reset-failed", name]);
        files::remove_file(&file)?;
    }
    for parent in STATE {
        files::remove_directory(&Path::new(parent).join(name))?;
    }
    Ok(())
}

/// Removes the flags that name the source's files from the server's arguments.
fn drop_file_flags(arguments: &[String]) -> Vec<String> {
    let (mut kept, mut arguments) = (Vec::new(), arguments.iter());
    while let Some(argument) = arguments.next() {
        let flag = argument.trim_start_matches('-').split('=').next();
        if !matches!(flag, Some("config" | "log-file")) {
            kept.push(argument.clone());
        } else if !argument.contains('=') {
            arguments.next();
        }
    }
    kept
}

/// Returns the settings of all `[Service]` sections of the unit `name` that the trial shares.
pub(super) fn keep_settings(files: &str, name: &str) -> String {
    let lines = files.lines().map(str::trim);
    let lines: Vec<&str> = lines.filter(|it| !it.starts_with(['#', ';'])).collect();
    let (mut kept, mut is_service) = (String::new(), false);
    for line in lines.join("\n").replace("\\\n", " ").lines() {
        if line.starts_with('[') {
            is_service = line == "[Service]";
        } else if is_service && !line.is_empty() && !DROPPED.iter().any(|it| line.starts_with(it)) {
            let _ = writeln!(kept, "{line}");
        }
    }
    let (prefix, instance) = name.split_once('@').unwrap_or((name, ""));
    let expand = |text: &str| {
        let text = text.replace("%n", "%N.service").replace("%N", name);
        let text = text.replace("%I", &instance.replace('-', "/"));
        text.replace("%p", prefix).replace("%i", instance)
    };
    kept.split("%%").map(expand).collect::<Vec<_>>().join("%%")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn trial_unit_has_the_settings_of_all_drop_ins_and_no_command() {
        let files = "[Unit]\nOnFailure=page.service\n[Service]\nUser=%p-%i\n\
                     ExecStartPost=/bin/env \\\n# Why.\n  Nice=1 unseal\nRuntimeDirectory=bao\n\
                     [Install]\nAlias=x\n\n# /etc/more.conf\n[Service]\nEnvironment=A=%%n\n";
        let kept = keep_settings(files, "bao@one");
        assert_eq!(kept, "User=bao-one\nEnvironment=A=%%n\n");
    }
}
