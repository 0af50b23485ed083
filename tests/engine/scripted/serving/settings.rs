//! The version and the seal of the release. Running servers keep theirs.

use async_trait::async_trait;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, Meter};
use baoctl_platform::config::hcl::Object;
use baoctl_platform::start_inputs::{StartInputs, StorePlace};
use baoctl_platform::{
    NewSeal, Result, SealStage, ServerChange, ServerSettings, SwitchPlan, TransitAccess,
};
use serde_json::{Value, json};

use super::SHAMIR;
use crate::scripted::platform::ScriptedPlatform;

/// What a server starts with.
///
/// Without hook and probes, as on a host, two stages of a seal migration may be equal.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Settings {
    pub version: String,
    /// The type of the seal in force.
    pub seal: String,
    /// The type of the seal with `disabled = "true"`.
    pub disabled: Option<String>,
    /// A hook unseals the server with the shares of the Secret.
    pub has_hook: bool,
    pub has_probes: bool,
}

impl Settings {
    /// Returns what a change makes of these settings from before the run.
    pub fn change(&self, change: &ServerChange) -> Self {
        let mut then = self.clone();
        if let Some(version) = &change.version {
            then.version.clone_from(version);
        }
        if let Some((new, stage)) = &change.seal {
            let (seal, disabled) = match stage {
                SealStage::Forward => (&new.kind, Some(&self.seal)),
                SealStage::Done => (&new.kind, None),
                SealStage::Backward => (&self.seal, Some(&new.kind)),
            };
            then.seal.clone_from(seal);
            then.disabled = disabled.filter(|it| *it != SHAMIR).cloned();
            then.has_hook = false;
            then.has_probes &= *stage == SealStage::Done;
        }
        then
    }

    /// Returns the stanzas in force, as a release lists them.
    pub fn list_stanzas(&self) -> Vec<String> {
        let stanza = (self.seal != SHAMIR).then(|| format!("seal {:?}", self.seal));
        stanza.into_iter().collect()
    }
}

#[async_trait]
impl StartInputs for ScriptedPlatform {
    async fn run_as_server(&self, _: &str, _: &str, _: &[String]) -> Result<String> {
        Ok(String::new())
    }

    async fn read_next_config(&self, _: &str) -> Result<Object> {
        Ok(Object::default())
    }

    async fn locate_store(&self, _: &str) -> Result<StorePlace> {
        Ok(StorePlace::default())
    }
}

#[async_trait]
impl ServerSettings for ScriptedPlatform {
    async fn name_settings(&self) -> Result<String> {
        self.read(|world| world.release.revision.to_string()).await
    }

    async fn inspect_for(&self, _: &ServerChange, _: bool) -> Result<Vec<Finding>> {
        Ok(Vec::new())
    }

    async fn list_unloaded(&self, _: &str) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    fn is_manual(&self) -> bool {
        false
    }

    async fn preview_change(&self, _: &str, _: &ServerChange) -> Result<SwitchPlan> {
        Ok(SwitchPlan {
            calls: vec!["change the settings".to_owned()],
            diff: String::new(),
            is_manual: false,
        })
    }

    async fn has_change(&self, before: &str, change: &ServerChange) -> Result<bool> {
        // The revision at the start of a run.
        assert_eq!(before, "1");
        self.read(|world| world.serving().settings == world.serving().before.change(change))
            .await
    }

    async fn apply_change(
        &self,
        _: &str,
        change: &ServerChange,
        _: &dyn Meter,
        _: &Armed,
    ) -> Result<()> {
        self.act("change the settings", |world| {
            world.serving_mut().settings = world.serving().before.change(change);
            world.release.revision += 1;
            Ok(())
        })
        .await
    }

    async fn recall_seal(&self, _: &str) -> Result<NewSeal> {
        self.read(|world| NewSeal {
            kind: world.serving().before.seal.clone(),
            stanza: world.serving().before.list_stanzas().concat(),
            secret: None,
            variables: Vec::new(),
        })
        .await
    }

    async fn read_at_transit(&self, _: &TransitAccess, _: &str) -> Result<Value> {
        self.read(|_| json!({"cluster_id": "cluster-transit"}))
            .await
    }
}
