//! Changes the seal in the server's configuration, and the image of a container.

use std::path::{Path, PathBuf};

use async_trait::async_trait;
use serde_json::Value;

use super::new_image::REPLACEMENT;
use super::platform::HostPlatform;
use super::process::read_variable;
use super::program::blocking;
use super::{automation, next_start};
use baoctl_bao::{Keys, Node};
use baoctl_core::files;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, Meter};
use baoctl_platform::config::{change_seals, list_seals};
use baoctl_platform::next_start::read_audit;
use baoctl_platform::settings::{PlannedText, keep, name_of};
use baoctl_platform::{
    NewSeal, Platform, Result, ServerChange, ServerSettings, SwitchPlan, TransitAccess, bail,
};

/// Returns a configuration with this seal alone.
pub(super) fn set_seal(text: &str, seal: &NewSeal) -> Result<String> {
    let (version, seal) = (None, Some((seal.clone(), baoctl_platform::SealStage::Done)));
    change_seals(text, text, &ServerChange::new(version, seal))
}

impl HostPlatform {
    /// Describes a configuration that has another kind of seal than this one, with its repair.
    pub fn describe_lost_seal(&self, seal: &NewSeal) -> Result<Option<String>> {
        let (path, text) = self.find_seal_file()?;
        if NewSeal::in_force(&text)?.kind == seal.kind {
            return Ok(None);
        }
        let repaired = self.saved("with-seal");
        files::write_private(&repaired, set_seal(&text, seal)?.as_bytes())?;
        let [from, to] =
            [&repaired, &path].map(|it| baoctl_core::model::quote(&it.to_string_lossy()));
        Ok(Some(format!(
            "{to} no longer has the `{}` seal of the last `migrate-seal`. Unless you have migrated \
             the seal since, the server stays sealed at its next start. Repair it, also in Git or \
             whatever wrote it:\n  cp {from} {to}",
            seal.kind
        )))
    }

    /// Returns the file with the seal, or else that with the storage, and its text.
    pub(super) fn find_seal_file(&self) -> Result<(PathBuf, String)> {
        let config = self.configuration()?;
        let mut with_seal = config.texts();
        with_seal.retain(|_, text| list_seals(text).is_ok_and(|it| !it.is_empty()));
        let inline = self.installation.setup.inline_config.as_deref();
        let inline = inline.map(list_seals).transpose()?;
        if with_seal.len() > 1 || inline.is_some_and(|it| !it.is_empty()) {
            bail!(
                "the server has `seal` stanzas in several files or in BAO_LOCAL_CONFIG: move them all into {}",
                config.file.display()
            );
        }
        Ok(with_seal.pop_first().unwrap_or((config.file, config.text)))
    }

    /// `before` has the path: a file whose seal is gone can no longer be found by it.
    fn plan_seal(&self, before: &str, change: &ServerChange) -> Result<(PathBuf, PlannedText)> {
        let (name, path) = before.split_once(' ').unwrap_or_default();
        let path = PathBuf::from(path);
        let now = files::read_text(&path).map_err(files::file_error("read", &path))?;
        Ok((path, PlannedText::new(self.run_dir(), name, now, change)?))
    }
}

#[async_trait]
impl ServerSettings for HostPlatform {
    async fn name_settings(&self) -> Result<String> {
        let (path, text) = self.find_seal_file()?;
        Ok(format!("{} {}", name_of(&text), path.display()))
    }

    async fn inspect_for(&self, change: &ServerChange, _: bool) -> Result<Vec<Finding>> {
        let (installation, change) = (self.installation.clone(), change.clone());
        blocking(move || automation::inspect_for(&installation, &change)).await
    }

    async fn inspect_next_start(
        &self,
        change: &ServerChange,
        node: &dyn Node,
        keys: &Keys,
        out: Option<&Path>,
    ) -> Result<Vec<Finding>> {
        let (installation, change, keys) =
            (self.installation.clone(), change.clone(), keys.clone());
        let (audit, out) = (read_audit(node, &keys).await?, out.map(Path::to_owned));
        blocking(move || next_start::inspect(&installation, &change, &keys, &audit, out.as_deref()))
            .await
    }

    async fn list_unloaded(&self, _: &str) -> Result<Vec<String>> {
        let installation = self.installation.clone();
        blocking(move || next_start::list_changed_files(&installation)).await
    }

    async fn list_files_with_seal(&self) -> Result<Vec<String>> {
        let mut files = Vec::new();
        for (file, text) in self.configuration()?.texts() {
            let seals = list_seals(&text)?.into_iter().filter(|it| it.1);
            files.extend(seals.map(|_| file.display().to_string()));
        }
        Ok(files)
    }

    fn is_manual(&self) -> bool {
        false
    }

    async fn preview_change(&self, before: &str, change: &ServerChange) -> Result<SwitchPlan> {
        let (path, text) = self.plan_seal(before, change)?;
        let file = path.display().to_string();
        if text.now != text.then && !self.can_keep_edit(&path)? {
            bail!(
                "{file} is written whenever the server starts, which would undo the change: take that step out \
                 of its start for the run, and put the new seal into its template afterwards"
            );
        }
        let mut plan = text.describe(&path, &file);
        match self.plan_image(change).await? {
            Some(image) => plan.calls.extend(image.describe()),
            None if change.image.is_some() => {
                bail!("a systemd unit has no image: leave out --image");
            }
            None => {}
        }
        Ok(plan)
    }

    async fn has_change(&self, before: &str, change: &ServerChange) -> Result<bool> {
        let (_, text) = self.plan_seal(before, change)?;
        Ok(text.now == text.then && self.plan_image(change).await?.is_none_or(|it| it.is_made()))
    }

    async fn apply_change(
        &self,
        before: &str,
        change: &ServerChange,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<()> {
        let (path, text) = self.plan_seal(before, change)?;
        keep(self.run_dir(), &text.before)?;
        match self.plan_image(change).await? {
            Some(image) => blocking(move || image.apply()).await?,
            None => files::remove_file(&self.run_dir().join(REPLACEMENT))?,
        }
        if text.now == text.then {
            return Ok(());
        }
        Ok(files::replace_content(&path, text.then.as_bytes())?)
    }

    async fn recall_seal(&self, before: &str) -> Result<NewSeal> {
        NewSeal::in_force(&self.plan_seal(before, &ServerChange::default())?.1.before)
    }

    async fn read_at_transit(&self, access: &TransitAccess, path: &str) -> Result<Value> {
        let id = self.find_trial_process().await?;
        let root = PathBuf::from(format!("/proc/{id}/root"));
        let variable = |name: &str| read_variable(id, name);
        access.read(path, &root, variable).await
    }
}
