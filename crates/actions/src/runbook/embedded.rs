//! The built-in runbooks, and loading a runbook by name or path.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use super::error::{Error, Finding, Result, suggest};
use super::extension::Extension;
use super::load::{self, read_voters, write_voters};
use super::model::Runbook;
use baoctl_core::earlier;
use baoctl_core::journal::RunbookText;

/// Pairs each name with the text of its file in `runbooks/`.
macro_rules! embed {
    ($($name:literal,)*) => {
        [$(($name, include_str!(concat!("../../../../runbooks/", $name, ".yaml")))),*]
    };
}

/// The built-in runbooks, as name and YAML.
pub const EMBEDDED: [(&str, &str); 18] = embed![
    "migrate-raft",
    "migrate-by-restore",
    "operator-migrate",
    "restore-snapshot",
    "reseed",
    "migrate-vault",
    "migrate-host",
    "scale",
    "join-host",
    "restore-direct",
    "migrate-seal",
    "rotate-keys",
    "upgrade",
    "restart",
    "repair",
    "restore-host",
    "restore-over",
    "schedule-backups",
];

/// A runbook with its text and its file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Loaded {
    /// The runbook.
    pub runbook: Runbook,
    /// The YAML, which the journal records.
    pub text: String,
    /// SHA-256 of the text, hex.
    pub sha256: String,
    /// Its absolute path; `None` for a built-in runbook.
    pub file: Option<PathBuf>,
    /// The warnings of the validation.
    pub warnings: Vec<Finding>,
    /// The hooks that its steps have no place for, and that a run must not do without.
    pub(super) dropped: Vec<Finding>,
}

impl Loaded {
    /// Loads a runbook by name or path.
    pub fn resolve(name_or_file: &str) -> Result<Self> {
        if is_path(name_or_file) {
            Self::file(Path::new(name_or_file))
        } else {
            Self::named(name_or_file)
        }
    }

    /// Loads a built-in runbook.
    pub fn named(name: &str) -> Result<Self> {
        let name = earlier::translate_runbook_name(name);
        let Some((_, text)) = EMBEDDED.into_iter().find(|(known, _)| *known == name) else {
            let known: Vec<&str> = EMBEDDED.into_iter().map(|(known, _)| known).collect();
            return Err(Error::Unknown {
                name: name.to_owned(),
                hint: suggest(name, &known),
                known,
            });
        };
        Self::parse_whole(text, name, None)
    }

    /// Loads a runbook from a file.
    pub fn file(path: &Path) -> Result<Self> {
        let (text, file) = read_file(path)?;
        Self::parse(&text, &path.display().to_string(), Some(file))
    }

    /// Loads the runbook of a journal. Findings do not refuse it: the run started under the rules of
    /// its time, and must be resumed or rolled back.
    pub fn recorded(recorded: &RunbookText) -> Result<Self> {
        // A command asks for that of each run of the chain, and many times.
        static READ: Mutex<Vec<(RunbookText, Loaded)>> = Mutex::new(Vec::new());
        let mut read = READ.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((_, loaded)) = read.iter().find(|it| it.0 == *recorded) {
            return Ok(loaded.clone());
        }
        let origin = format!("{} (as recorded in the journal)", recorded.name);
        let loaded = load::read(&recorded.text, &origin, recorded.file.clone())?;
        read.push((recorded.clone(), loaded.clone()));
        Ok(loaded)
    }

    /// Parses and validates a runbook. `origin` is its path or name, for messages.
    ///
    /// A text with only hooks adds them to the runbook that it extends, or else to the first built-in one.
    pub fn parse(text: &str, origin: &str, file: Option<PathBuf>) -> Result<Self> {
        match Extension::parse(text, origin, file.clone())? {
            Some(hooks) => hooks.apply(&Self::named(hooks.base().unwrap_or(EMBEDDED[0].0))?),
            None => Self::parse_whole(text, origin, file),
        }
    }

    fn parse_whole(text: &str, origin: &str, file: Option<PathBuf>) -> Result<Self> {
        let loaded = load::read(text, origin, file)?;
        Error::check(&loaded.warnings)?;
        Ok(loaded)
    }

    /// Sets the number of voters, also in the text that the journal records.
    pub fn with_voters(&self, voters: u32) -> Result<Self> {
        let text = write_voters(&self.text, voters);
        let file = self.file.as_ref().map(|it| it.display().to_string());
        let origin = file.as_ref().unwrap_or(&self.runbook.name);
        Self::parse_whole(&text, origin, self.file.clone())
    }

    /// Loads the file of a run again. The run keeps its number of voters, and the steps that the file extends.
    pub fn reload(file: &Path, recorded: &RunbookText) -> Result<Self> {
        let (text, path) = read_file(file)?;
        let hooks = Extension::parse(&text, &file.display().to_string(), Some(path))?;
        if let Some(now) = hooks.and_then(|it| it.apply_again(&recorded.text)) {
            // Another version of baoctl may spell the same hooks differently.
            let (now, before) = (now?, Self::recorded(recorded)?);
            if now.runbook == before.runbook {
                let dropped = now.dropped;
                return Ok(Self { dropped, ..before });
            }
            return Error::check(&now.warnings).map(|()| now);
        }
        let now = Self::file(file)?;
        match read_voters(&recorded.text) {
            Some(voters) if voters != now.runbook.replicas => now.with_voters(voters),
            _ => Ok(now),
        }
    }

    /// True if the file still has the recorded text, but for the number of voters.
    pub fn is_unchanged(recorded: &RunbookText) -> bool {
        let file = recorded
            .file
            .as_deref()
            .map(baoctl_core::files::read_saved_text);
        let before = earlier::translate_runbook_start(&recorded.text);
        match (file, read_voters(before)) {
            (Some(Ok(text)), Some(voters)) => write_voters(&text, voters) == before,
            (Some(Ok(text)), None) => text == before,
            _ => false,
        }
    }

    /// The directory in which its programs are looked up.
    pub fn directory(&self) -> PathBuf {
        let directory = self.file.as_deref().and_then(Path::parent);
        directory.map_or_else(PathBuf::new, Path::to_owned)
    }
}

/// True for the path of a runbook: it has a `/`, or ends with `.yaml` or `.yml`.
pub(super) fn is_path(name_or_file: &str) -> bool {
    let extension = Path::new(name_or_file).extension().and_then(OsStr::to_str);
    name_or_file.contains('/') || matches!(extension, Some("yaml" | "yml"))
}

/// Returns the text of a file, and its absolute path: a later process may start in another directory.
pub(super) fn read_file(path: &Path) -> Result<(String, PathBuf)> {
    let text = baoctl_core::files::read_saved_text(path).map_err(|source| Error::Read {
        path: path.to_owned(),
        source,
    })?;
    Ok((
        text,
        std::path::absolute(path).unwrap_or_else(|_| path.to_owned()),
    ))
}

impl From<&Loaded> for RunbookText {
    fn from(loaded: &Loaded) -> Self {
        Self {
            name: loaded.runbook.name.clone(),
            file: loaded.file.clone(),
            sha256: loaded.sha256.clone(),
            text: loaded.text.clone(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_is_unchanged_if_its_byte_order_mark_was_recorded() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let text = format!("\u{feff}{}", EMBEDDED[0].1);
        std::fs::write(&file, &text).unwrap();
        let read = RunbookText::from(&Loaded::file(file.path()).unwrap());
        assert!(Loaded::is_unchanged(&read));
        assert!(Loaded::is_unchanged(&RunbookText { text, ..read }));
    }

    #[test]
    fn runbook_in_utf_16_is_read() {
        let (file, (name, text)) = (tempfile::NamedTempFile::new().unwrap(), EMBEDDED[0]);
        let text = format!("\u{feff}{}", text.replace('\n', "\r\n"));
        for order in [u16::to_le_bytes, u16::to_be_bytes] {
            std::fs::write(
                &file,
                text.encode_utf16().flat_map(order).collect::<Vec<_>>(),
            )
            .unwrap();
            assert_eq!(
                Loaded::file(file.path()).unwrap().runbook,
                Loaded::named(name).unwrap().runbook
            );
        }
    }
}
