//! Switches the server between storages, by an edit of its configuration file.

use std::fs::DirEntry;
use std::path::{Path, PathBuf};

use async_trait::async_trait;
use serde_json::json;

use super::configuration::Configuration;
use super::edit::undo_switch;
use super::installation::Runner;
use super::platform::HostPlatform;
use super::writable::check_replaceable;
use crate::local::Machine;
use baoctl_core::files;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, StorageKind, quote};
use baoctl_platform::config::seal::{from_record, to_record};
use baoctl_platform::config::{disable_standby_reads, quote as quote_text};
use baoctl_platform::prelude::*;
use baoctl_platform::standbys::Standbys;
use baoctl_platform::{
    PreviousRelease, RaftSwitch, Release, ReleaseChange, Result, ServerSettings, SwitchPlan, bail,
};

/// The beginning of the names of replaced configuration files.
const SAVED: &str = "configuration-";
/// The name of the repaired text of a file that was set back.
pub(super) const ON_RAFT: &str = "on-raft";
/// The name of the text from before the switch, after a rollback that has kept edits.
const WITHOUT_EDITS: &str = "without-edits";
/// Variables that would overrule the configuration on Raft.
const VARIABLES: [&str; 3] = ["RAFT_PATH", "RAFT_NODE_ID", "CLUSTER_ADDR"];

#[async_trait]
impl ReleaseControl for HostPlatform {
    async fn release(&self) -> Result<Release> {
        let config = self.configuration()?;
        Ok(Release {
            storage: kind_of(&config),
            replicas: 1,
            version: self.version().await?.to_owned(),
            revision: config.revision(),
            audit: config.parsed.audit,
            foreign_stanzas: config.parsed.foreign,
            config: String::new(),
        })
    }

    fn node_id(&self, _member: &str) -> Result<String> {
        let named = self.configuration()?.parsed.node_id;
        Ok(named.unwrap_or_else(|| self.installation.name_node()))
    }

    async fn previous_release(&self) -> Result<PreviousRelease> {
        let config = self.configuration()?;
        let is_changed = kind_of(&config) != StorageKind::Raft;
        let mut content = json!({"file": config.file.to_string_lossy()});
        if self.is_manual(&config)? {
            content["manual"] = true.into();
        }
        Ok(PreviousRelease {
            revision: config.revision(),
            content: is_changed.then_some(content),
        })
    }

    async fn switch_calls(&self, _: &RaftSwitch) -> Result<Vec<String>> {
        let (config, name) = (self.configuration()?, &self.installation.name);
        let file = config.file.display();
        if self.is_manual(&config)? {
            return Ok(vec![format!("print the change of {file}: storage raft")]);
        } else if self.is_offline() {
            return Ok(vec![format!(
                "write {file} once the store is in place: storage raft"
            )]);
        }
        Ok(vec![
            format!("write {file}: storage raft"),
            format!("leave {name} as it is until its next restart"),
        ])
    }

    async fn preview_switch(&self, switch: &RaftSwitch) -> Result<SwitchPlan> {
        let config = self.configuration()?;
        let text = self.edit(&config, switch)?;
        if text != config.text && !self.is_offline() && !self.can_keep_edit(&config.file)? {
            let why = self.describe_overwrite(&config.file);
            bail!("{why}. If the step is gone, or keeps the storage stanza, `touch` the file");
        }
        let file = config.file.display().to_string();
        let calls = self.switch_calls(switch).await?;
        Ok(SwitchPlan {
            is_manual: text != config.text && self.is_manual(&config)?,
            ..SwitchPlan::new(calls, &file, [&config.text, &text], "raft")
        })
    }

    async fn switch_to_raft(
        &self,
        switch: &RaftSwitch,
        previous: &PreviousRelease,
        _meter: &dyn Meter,
        _armed: &Armed,
    ) -> Result<()> {
        let config = self.configuration()?;
        if kind_of(&config) == StorageKind::Raft {
            return Ok(());
        }
        let text = self.edit(&config, switch)?;
        files::remove_file(&self.fallback_file())?;
        files::remove_file(&self.external_file())?;
        if config.parsed.is_external() {
            files::write_private(&self.external_file(), config.text.as_bytes())?;
        }
        // A rollback needs the file as it is now.
        self.save_text(&previous.revision, &config.text)?;
        self.write_text(&config, &text, Some(switch))
    }

    async fn check_previous(&self, previous: &PreviousRelease) -> Result<()> {
        let config = self.configuration()?;
        if self.plan_return(&config, previous)?.is_some() && !self.is_offline() {
            check_replaceable(&config.file)?;
        }
        Ok(())
    }

    async fn manual_instructions(
        &self,
        change: ReleaseChange<'_>,
        previous: &PreviousRelease,
    ) -> Result<Option<String>> {
        let config = self.configuration()?;
        if self.is_manual(&config)? {
            let text = match change {
                ReleaseChange::SwitchToRaft(switch) => Some(self.switch_text(&config, switch)?),
                ReleaseChange::SwitchBack => self.plan_return(&config, previous)?.map(|it| it.text),
            };
            return text.map_or(Ok(None), |it| self.describe_change(&it));
        } else if !matches!(change, ReleaseChange::SwitchBack) {
            return Ok(None);
        }
        let edited = self
            .plan_return(&config, previous)?
            .filter(|it| it.is_edited);
        Ok(edited.map(|_| {
            format!(
                "{} was edited after the switch. The edits outside its storage stanza stay, unless \
                 the server does not start with them. Compare it afterwards with its copy {}",
                config.file.display(),
                self.saved(&config.revision()).display()
            )
        }))
    }

    async fn switch_back(
        &self,
        previous: &PreviousRelease,
        _meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        let config = self.configuration()?;
        if let Some(plan) = self.plan_return(&config, previous)? {
            self.save_text(&config.revision(), &config.text)?;
            if plan.is_edited {
                self.save_text(WITHOUT_EDITS, &plan.old)?;
            }
            self.write_text(&config, &plan.text, None)?;
        } else if self.is_offline() {
            self.record_switch(None)?;
        } else {
            // A run that was killed may have left a file that it did not finish.
            let unfinished = config.file.canonicalize();
            let unfinished = unfinished.map_err(files::file_error("resolve", &config.file))?;
            files::remove_file(&unfinished.with_added_extension("temp"))?;
        }
        if self.saved(&previous.revision).exists() {
            self.end_empty_server(armed).await?;
        }
        Ok(())
    }

    fn standbys(&self) -> Option<&dyn Standbys> {
        Some(self)
    }

    fn settings(&self) -> &dyn ServerSettings {
        self
    }
}

/// The configuration file of a rollback.
struct ReturnedFile {
    /// Its text before the switch.
    old: String,
    /// That text with the edits that were made since.
    text: String,
    is_edited: bool,
}

impl HostPlatform {
    /// Returns what a rollback writes; `None` if the file needs no change.
    fn plan_return(
        &self,
        config: &Configuration,
        previous: &PreviousRelease,
    ) -> Result<Option<ReturnedFile>> {
        // The operator has switched an offline server, and may have edited its text since.
        let is_unswitched = self.is_offline() && previous.content.is_none();
        if kind_of(config) != StorageKind::Raft
            || config.revision() == previous.revision
            || is_unswitched
        {
            return Ok(None);
        }
        let saved = self.saved(&previous.revision);
        let Some(old) = files::read_if_exists(&saved)? else {
            bail!(
                "{} is gone, the copy of {} before the switch: write the file with its old storage \
                 stanza there, then roll back again",
                saved.display(),
                config.file.display()
            );
        };
        let mut old = String::from_utf8_lossy(&old).into_owned();
        if self.is_offline() {
            old = from_record(&old, &config.text)?;
            // The volume may be mounted at another path by now.
            let before = config.with_text(old.clone())?.parsed.path;
            let [before, now] = [&before, &config.parsed.path].map(|it| quote_text(it));
            old = old.replace(&before, &now);
        }
        let old = config.with_text(old)?;
        let switch = RaftSwitch::new(1, config.parsed.max_entry_size);
        let switched = self.switch_text(&old, &switch)?;
        Ok(Some(ReturnedFile {
            text: undo_switch(&old.text, &switched, &config.text)?,
            is_edited: switched != config.text,
            old: old.text,
        }))
    }

    /// Keeps a text of the configuration. On the data's volume it gets no credentials.
    fn save_text(&self, name: &str, text: &str) -> Result<()> {
        let record = self.is_offline().then(|| to_record(text));
        let text = record.as_deref().unwrap_or(text);
        Ok(files::write_private(&self.saved(name), text.as_bytes())?)
    }

    /// Gives the file with the storage stanza the text of a switch, or with `None` of its undo.
    fn write_text(
        &self,
        now: &Configuration,
        text: &str,
        switch: Option<&RaftSwitch>,
    ) -> Result<()> {
        if !self.is_offline() {
            return Ok(files::replace_content(&now.file, text.as_bytes())?);
        }
        if switch.is_none() {
            self.write_if_possible(now, text)?;
        }
        self.record_switch(switch)
    }

    /// True unless each start overwrites the file. Refuses one that cannot be replaced.
    pub(super) fn can_keep_edit(&self, file: &Path) -> Result<bool> {
        check_replaceable(file)?;
        Ok(!matches!(&self.installation.runner, Runner::Unit(it) if it.writes_at_start(file)))
    }

    /// Stops a server that something else started while the configuration was on Raft.
    async fn end_empty_server(&self, armed: &Armed) -> Result<()> {
        let name = &self.installation.name;
        if kind_of(&self.configuration()?) == StorageKind::Raft {
            return Ok(());
        }
        let is_needed = if self.instance(name).await?.is_some() {
            let status = self.node(name)?.seal_status().await;
            !status.is_ok_and(|it| it.storage_type != StorageKind::Raft.name())
        } else {
            self.volume(name).await?.raft_files
        };
        if is_needed {
            self.stop_and_move_raft_aside(&self.members(), "started-by-others", armed)
                .await?;
        }
        Ok(())
    }

    /// Describes a configuration that has lost its switch to Raft, with the commands that repair
    /// it.
    ///
    /// It is for a server that has served from Raft. The repaired text goes into a file of the run.
    pub fn describe_set_back(
        &self,
        max_entry_size: Option<u64>,
        seal: Option<&baoctl_platform::NewSeal>,
        forwards_reads: bool,
    ) -> Result<Option<(String, Vec<String>)>> {
        let (config, name) = (self.configuration()?, &self.installation.name);
        let store = self.files(name)?.data().join("vault.db");
        if config.parsed.storage == StorageKind::Raft.name() || !store.is_file() {
            return Ok(None);
        }
        let mut text = config.on_raft(&RaftSwitch::new(1, max_entry_size), &self.installation)?;
        if forwards_reads {
            text = disable_standby_reads(&text)?;
        }
        let text = match seal {
            Some(seal) if self.find_seal_file()?.0 == config.file => {
                super::settings::set_seal(&text, seal)?
            }
            _ => text,
        };
        let repaired = self.saved(ON_RAFT);
        files::write_private(&repaired, text.as_bytes())?;
        let why = format!(
            "{} was set back to {} storage after the migration. The current data is in {}: leave \
             it there. Switch the file to Raft again, also in Git or whatever wrote it",
            config.file.display(),
            config.parsed.storage,
            store.display()
        );
        let [from, to] = [&repaired, &config.file].map(|it| quote(&it.to_string_lossy()));
        // A server that still runs on Raft has locked its store. A restart may start another version.
        let lock = std::fs::File::open(&store).map(|it| it.try_lock_shared());
        let next = if matches!(lock, Ok(Err(std::fs::TryLockError::WouldBlock))) {
            format!("cp {from} {to}    # the server still runs on Raft: leave it running")
        } else {
            let (manager, name) = (self.installation.runner.manager(), quote(name));
            format!("cp {from} {to} && {manager} restart {name}    # then unseal it")
        };
        Ok(Some((why, vec![next])))
    }

    /// Returns the text from before the switch, from a rollback that kept edits to the next start.
    pub(super) fn fallback_file(&self) -> PathBuf {
        self.saved(WITHOUT_EDITS)
    }

    /// Returns the copy of the file with an external storage, from the switch to the cleanup.
    fn external_file(&self) -> PathBuf {
        self.saved("external-storage")
    }

    /// Returns the file with the stanza of the source's storage, if that is external.
    pub(super) fn find_external_file(&self) -> Result<Option<PathBuf>> {
        let Configuration { parsed, file, .. } = self.configuration()?;
        let saved = Some(self.external_file()).filter(|it| parsed.storage == "raft" && it.exists());
        Ok(saved.or(parsed.is_external().then_some(file)))
    }

    /// Returns the copy of a configuration file that a switch replaced.
    pub(super) fn saved(&self, revision: &str) -> PathBuf {
        self.run_dir().join(format!("{SAVED}{revision}"))
    }

    /// Lists these copies, which only a rollback needs.
    pub(super) fn saved_files(&self) -> Result<Vec<PathBuf>> {
        let directory = self.run_dir();
        let entries = std::fs::read_dir(directory).map_err(files::file_error("list", directory))?;
        let is_saved = |entry: &DirEntry| entry.file_name().to_string_lossy().starts_with(SAVED);
        let entries = entries.filter_map(std::result::Result::ok);
        Ok(entries.filter(is_saved).map(|it| it.path()).collect())
    }

    /// Returns the configuration file on Raft; refuses what would not work.
    fn edit(&self, config: &Configuration, switch: &RaftSwitch) -> Result<String> {
        if switch.replicas != 1 {
            bail!(
                "{} voters need as many machines: `baoctl migrate-raft --host MACHINE,MACHINE,MACHINE --keys-file FILE`",
                switch.replicas
            );
        }
        let is_overruled = |name: &&String| {
            let name = name.strip_prefix("BAO_").or(name.strip_prefix("VAULT_"));
            // A single voter leads at any address, and the trial has that variable too.
            let is_harmless = self.is_offline() && name == Some("CLUSTER_ADDR");
            name.is_some_and(|name| VARIABLES.contains(&name)) && !is_harmless
        };
        if let Some(name) = self.installation.setup.variables.iter().find(is_overruled) {
            bail!(
                "the server's variable {name} would overrule its configuration on Raft: remove it"
            );
        }
        if kind_of(config) == StorageKind::Raft {
            // Someone has written that, perhaps for a server that never started.
            let size = self.raft_member(&self.installation.name)?.max_entry_size;
            if let Some(needed) = switch.max_entry_size.filter(|it| Some(*it) > size) {
                bail!(
                    "the data has larger values than Raft takes by default: write \
                     `max_entry_size = \"{needed}\"` into the storage stanza of {}",
                    config.file.display()
                );
            }
        }
        self.switch_text(config, switch)
    }
}

fn kind_of(config: &Configuration) -> StorageKind {
    config.parsed.kind().unwrap_or(StorageKind::File)
}
