//! Finds the files of a seal that do not outlast a stop, the container or a reboot.

use std::path::{Path, PathBuf};

use zeroize::Zeroizing;

use super::hooks::{find_all, has_match, read_named};
use crate::host::installation::{Installation, Runner};
use crate::host::text_files::read_short_file;
use crate::host::unit::{Unit, find_property, systemctl};
use baoctl_core::files::is_volatile;
use baoctl_core::model::Finding;
use baoctl_platform::config::hcl::Object;
use baoctl_platform::{Result, ServerChange};

const ID: &str = "host-seal-file";
/// The check of a new seal whose key a reboot removes. A run refuses it, unless it is accepted.
const NEW_AT_REBOOT: &str = "host-seal-reboot";
const KEEP: &str = "make it once, and keep it where it lasts: on a disk, for a container in a named \
                    volume or a mounted file. Keep a copy elsewhere: without it nothing opens the data";

/// Lists what follows `scheme` in the options of the seals.
fn list_references<'a>(body: &'a Object, scheme: &str) -> Vec<&'a str> {
    let options = body.blocks(&["seal"]).flat_map(|it| it.object.texts());
    options.filter_map(|it| it.1.strip_prefix(scheme)).collect()
}

/// Checks the files of the present seal and of the new one.
pub(super) fn check(
    server: &Installation,
    now: &Object,
    change: &ServerChange,
) -> Result<Vec<Finding>> {
    let new = Object::parse(change.seal.as_ref().map_or("", |it| &it.0.stanza))?;
    let mut findings = Vec::new();
    for (seal, is_new) in [(&new, true), (now, false)] {
        if seal.blocks(&["seal"]).next().is_some() {
            findings.extend(check_seal(server, seal, is_new, change)?);
        }
    }
    Ok(findings)
}

/// Checks the files and the variables of the seals in a configuration.
fn check_seal(
    server: &Installation,
    seal: &Object,
    is_new: bool,
    change: &ServerChange,
) -> Result<Vec<Finding>> {
    let (at_reboot, mut findings) = (if is_new { NEW_AT_REBOOT } else { ID }, Vec::new());
    let files = list_references(seal, "file://").into_iter();
    let mut files: Vec<PathBuf> = files.map(|it| server.resolve(it)).collect();
    if let Runner::Unit(unit) = &server.runner {
        add_sources(unit, seal, &mut files)?;
        findings.extend(check_variables(unit, seal, at_reboot)?);
    }
    for file in &files {
        // A run restarts a container, and does not replace it.
        let is_fatal = match &server.runner {
            Runner::Unit(_) => *change != ServerChange::default(),
            Runner::Container(_) | Runner::Offline(_) => is_new,
        };
        let loss = match &server.runner {
            Runner::Unit(unit) => describe_loss(unit, file)?,
            Runner::Offline(_) => None,
            Runner::Container(it) if it.outlasts(file) => None,
            Runner::Container(_) => Some("is in no volume that outlasts the container"),
        };
        let needs = |file: &Path, what| format!("the seal needs {}, which {what}", file.display());
        let located = server.locate(file).ok().filter(|it| is_volatile(it));
        findings.extend(match loss {
            Some(loss) if is_fatal => Some(Finding::fail(ID, needs(file, loss), KEEP)),
            Some(loss) => Some(Finding::warn(ID, needs(file, loss), KEEP)),
            None => {
                located.map(|it| Finding::warn(at_reboot, needs(&it, "a reboot removes"), KEEP))
            }
        });
    }
    Ok(findings)
}

/// Adds the files from which systemd takes the seal's credentials and variables.
fn add_sources(unit: &Unit, seals: &Object, files: &mut Vec<PathBuf>) -> Result<()> {
    let text = Zeroizing::new(systemctl(&["cat", "--", &unit.id])?);
    let loaded = find_all(r"(?m)^LoadCredential\w*=.*", &text);
    for file in &mut *files {
        let name = format!("={}:", file.file_name().unwrap_or_default().display());
        if file.starts_with("/run/credentials") {
            let line = loaded.iter().find_map(|it| it.split_once(&name));
            *file = line.unwrap_or_default().1.into();
        }
    }
    let shown = unit.show("EnvironmentFiles,DropInPaths")?;
    for (place, text) in read_named(&shown, read_short_file) {
        let mut names = find_all(r"\w+=", &text).into_iter();
        let sets = names.any(|it| is_of_seal(seals, it.trim_end_matches('=')));
        files.extend(sets.then(|| place.into()));
    }
    Ok(())
}

/// Warns of a variable of the seal that only systemd's memory has.
fn check_variables(unit: &Unit, seals: &Object, id: &str) -> Result<Option<Finding>> {
    let (shared, own) = (systemctl(&["show-environment"])?, unit.environment()?.1);
    let shared = Zeroizing::new(shared);
    let mut names = shared.lines().filter_map(|it| Some(it.split_once('=')?.0));
    let is_lost = |name: &&str| is_of_seal(seals, name) && own.iter().all(|it| it != name);
    Ok(names.find(is_lost).map(|name| {
        let why =
            format!("the seal has {name} from systemd's own environment, which a reboot resets");
        let hint = "put it into an `EnvironmentFile` of the unit, on a disk";
        Finding::warn(id, why, hint)
    }))
}

/// True for a variable that a seal names. Other seals than `static` find their usual ones by themselves.
fn is_of_seal(seals: &Object, name: &str) -> bool {
    let is_usual = ["_TOKEN", "_KEY", "_SECRET"].map(|it| name.ends_with(it));
    list_references(seals, "env://").contains(&name)
        || is_usual.contains(&true) && seals.blocks(&["seal"]).any(|it| it.kind() != "static")
}

/// Says how the unit's own stop or start loses a file. The trial runs no command of those.
fn describe_loss(unit: &Unit, file: &Path) -> Result<Option<&'static str>> {
    let shown = unit.show("RuntimeDirectory,RuntimeDirectoryPreserve,ExecStartPre,ExecStart")?;
    let real = file.canonicalize().unwrap_or_else(|_| file.to_owned());
    let mut directories = find_property(&shown, "RuntimeDirectory").split_whitespace();
    let is_removed = !shown.contains("RuntimeDirectoryPreserve=yes")
        && directories.any(|it| real.starts_with(Path::new("/run").join(it)));
    let name = real.file_name().unwrap_or(" none ".as_ref());
    let name = name.to_string_lossy();
    let mut writers = read_named(&shown, read_short_file);
    // The configuration names the file too.
    writers.retain(|it| it.1.contains(&*name) && !it.1.contains("file://"));
    let has = |pattern| writers.iter().any(|it| has_match(pattern, &it.1));
    let is_repeated = is_volatile(file) || !has(r"(\[|test) +(! +)?-[sefr] ");
    if is_repeated && has("/dev/u?random|openssl rand|uuidgen|pwgen") {
        return Ok(Some("a start of the unit makes again, from random bytes"));
    }
    let why = "each stop of the unit removes with its `RuntimeDirectory`";
    Ok((is_removed && writers.is_empty()).then_some(why))
}
