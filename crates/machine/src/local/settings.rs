//! Changes the seal of the local servers. Their version is that of their program.

use std::path::Path;

use async_trait::async_trait;
use serde_json::Value;

use super::config;
use super::machine::Machine;
use super::platform::LocalPlatform;
use baoctl_bao::{Keys, Node};
use baoctl_core::files::{file_error, read_text};
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, Meter};
use baoctl_platform::config::list_differences;
use baoctl_platform::next_start::{FIND_UNWRITABLE, judge_logs, keep_files};
use baoctl_platform::settings::{PlannedText, keep, name_of};
use baoctl_platform::start_inputs::StartInputs;
use baoctl_platform::{
    NewSeal, Platform, Result, ServerChange, ServerSettings, SwitchPlan, TransitAccess,
};

impl LocalPlatform {
    /// Returns the stanzas of the seal before the run, now, and after a change.
    fn plan_seal(&self, before: &str, change: &ServerChange) -> Result<PlannedText> {
        let now = self.topology().seal.clone();
        PlannedText::new(self.run_dir(), before, now, change)
    }
}

#[async_trait]
impl ServerSettings for LocalPlatform {
    async fn name_settings(&self) -> Result<String> {
        Ok(name_of(&self.topology().seal))
    }

    async fn inspect_for(&self, _: &ServerChange, _: bool) -> Result<Vec<Finding>> {
        self.inspect().await
    }

    async fn inspect_next_start(
        &self,
        _: &ServerChange,
        node: &dyn Node,
        _: &Keys,
        out: Option<&Path>,
    ) -> Result<Vec<Finding>> {
        let devices = self.topology().audit.clone();
        let places = devices
            .values()
            .filter_map(|it| it.options.get("file_path"));
        let files = keep_files(places.map(String::as_str));
        let unwritable = self
            .run_as_server(node.name(), FIND_UNWRITABLE, &files)
            .await;
        Ok(Vec::from_iter(
            out.is_none().then(|| judge_logs(&unwritable)),
        ))
    }

    async fn list_unloaded(&self, member: &str) -> Result<Vec<String>> {
        let (files, topology) = (self.files(member)?, self.topology().clone());
        let file = files.config();
        let loaded = read_text(&file).map_err(file_error("read", &file))?;
        let next = config::member(&topology, topology.server(member)?, &files);
        list_differences(&loaded, &next)
    }

    fn is_manual(&self) -> bool {
        false
    }

    async fn preview_change(&self, before: &str, change: &ServerChange) -> Result<SwitchPlan> {
        let file = self.work_dir().join("local.json");
        Ok(self.plan_seal(before, change)?.describe(&file, "seal"))
    }

    async fn has_change(&self, before: &str, change: &ServerChange) -> Result<bool> {
        self.plan_seal(before, change).map(|it| it.now == it.then)
    }

    async fn apply_change(
        &self,
        before: &str,
        change: &ServerChange,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<()> {
        let PlannedText { before, then, .. } = self.plan_seal(before, change)?;
        keep(self.run_dir(), &before)?;
        let mut topology = self.topology();
        (topology.seal, topology.seal_file) = (then, None);
        topology.save(self.work_dir())
    }

    async fn recall_seal(&self, before: &str) -> Result<NewSeal> {
        NewSeal::in_force(&self.plan_seal(before, &ServerChange::default())?.before)
    }

    async fn read_at_transit(&self, access: &TransitAccess, path: &str) -> Result<Value> {
        // The servers get no variables.
        access.read(path, Path::new("/"), |_| None).await
    }
}
