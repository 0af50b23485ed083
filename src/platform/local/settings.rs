//! Changes the seal of the local servers. Their version is that of their program.

use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use serde_json::Value;

use super::platform::LocalPlatform;
use super::servers::start_own_scratch_on;
use crate::bao::Node;
use crate::journal::Armed;
use crate::model::{Finding, Meter};
use crate::platform::config::{change_seals, seal};
use crate::platform::settings::{keep, name_of, recall};
use crate::platform::{
    NewSeal, Platform, Result, ScratchServer, ServerChange, ServerSettings, SwitchPlan,
    TransitAccess,
};

impl LocalPlatform {
    /// Returns the stanzas of the seal before the run, now, and after a change.
    fn plan_seal(&self, before: &str, change: &ServerChange) -> Result<[String; 3]> {
        let now = self.topology().seal.clone();
        let before = recall(self.run_dir(), before, &now)?;
        let then = change_seals(&now, &before, change)?;
        Ok([before, now, then])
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

    fn is_manual(&self) -> bool {
        false
    }

    async fn preview_change(&self, before: &str, change: &ServerChange) -> Result<SwitchPlan> {
        let [_, now, then] = self.plan_seal(before, change)?;
        let file = self.work_dir().join("local.json");
        Ok(SwitchPlan {
            calls: (now != then)
                .then(|| format!("write {}", file.display()))
                .into_iter()
                .collect(),
            diff: seal::diff(&now, &then, ["seal (now)", "seal (then)"], 3),
            is_manual: false,
        })
    }

    async fn has_change(&self, before: &str, change: &ServerChange) -> Result<bool> {
        let [_, now, then] = self.plan_seal(before, change)?;
        Ok(now == then)
    }

    async fn apply_change(
        &self,
        before: &str,
        change: &ServerChange,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<()> {
        let [before, _, then] = self.plan_seal(before, change)?;
        keep(self.run_dir(), &before)?;
        let mut topology = self.topology();
        topology.seal = then;
        topology.save(self.work_dir())
    }

    async fn recall_seal(&self, before: &str) -> Result<NewSeal> {
        NewSeal::in_force(&self.plan_seal(before, &ServerChange::default())?[0])
    }

    async fn start_scratch_with(
        &self,
        snapshot: &Path,
        change: &ServerChange,
        armed: &Armed,
    ) -> Result<Arc<dyn Node>> {
        self.discard_scratch(armed).await?;
        let now = self.topology().seal.clone();
        let seal = change_seals(&now, &now, change)?;
        Ok(start_own_scratch_on(self, snapshot, &seal).await?.0)
    }

    async fn read_at_transit(&self, access: &TransitAccess, path: &str) -> Result<Value> {
        // The servers get no variables.
        access.read(path, Path::new("/"), |_| None).await
    }
}
