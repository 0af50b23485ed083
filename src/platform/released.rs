//! The released items of this layer, as they were. Each converts to its form in `internal`.

use std::ops::Deref;
use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use serde_json::Value;

use super::image::split_image;
use super::{NewSeal, Platform, Result, SealStage, SwitchPlan, TransitAccess, internal};
use crate::bao::{Keys, Node};
use crate::journal::Armed;
use crate::model::{Finding, Meter};

/// The difference to the settings from before the run. The default returns to those.
#[doc(hidden)]
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServerChange {
    /// A version, or for a platform also a whole image with its tag.
    pub version: Option<String>,
    pub seal: Option<(NewSeal, SealStage)>,
}

impl From<&ServerChange> for internal::ServerChange {
    fn from(change: &ServerChange) -> Self {
        let ServerChange { version, seal } = change.clone();
        let image = version.clone().filter(|it| it.contains(':'));
        let version = image
            .as_ref()
            .map(|it| split_image(it).1.to_owned())
            .or(version);
        Self {
            version,
            image,
            seal,
        }
    }
}

impl From<&internal::ServerChange> for ServerChange {
    fn from(change: &internal::ServerChange) -> Self {
        let change = change.clone();
        Self {
            version: change.image.or(change.version),
            seal: change.seal,
        }
    }
}

/// Changes what the members start with. `before` names the settings from before the run.
#[doc(hidden)]
#[async_trait]
pub trait ServerSettings: Send + Sync {
    /// Returns the name of the settings as they are now.
    async fn name_settings(&self) -> Result<String>;
    /// Makes the checks of the platform. `writes_key` is true if the unseal Secret may change.
    async fn inspect_for(&self, change: &ServerChange, writes_key: bool) -> Result<Vec<Finding>>;
    /// Checks what the next start needs and the trial leaves out. `out` is the place of new shares.
    async fn inspect_next_start(
        &self,
        _: &ServerChange,
        _: &dyn Node,
        _: &Keys,
        _out: Option<&Path>,
    ) -> Result<Vec<Finding>> {
        Ok(Vec::new())
    }
    /// Names the operator's configuration files with a seal in force, once for each seal.
    async fn list_files_with_seal(&self) -> Result<Vec<String>> {
        Ok(Vec::new())
    }
    /// True if the operator makes the change.
    fn is_manual(&self) -> bool;
    /// Tries the change without making it.
    async fn preview_change(&self, before: &str, change: &ServerChange) -> Result<SwitchPlan>;
    /// True if the release has this change, and no other.
    async fn has_change(&self, before: &str, change: &ServerChange) -> Result<bool>;
    /// Makes the change, or waits until the operator has. No server restarts by it.
    async fn apply_change(
        &self,
        before: &str,
        change: &ServerChange,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()>;
    /// Returns the seal from before the run. Its stanza may hold a credential.
    async fn recall_seal(&self, _before: &str) -> Result<NewSeal> {
        Ok(NewSeal::shamir())
    }
    /// Starts the scratch server on the store of a snapshot, as a member would start after the change.
    async fn start_scratch_with(
        &self,
        snapshot: &Path,
        change: &ServerChange,
        armed: &Armed,
    ) -> Result<Arc<dyn Node>>;
    /// Reads a path of the transit server with the address and the token that the scratch server has.
    async fn read_at_transit(&self, access: &TransitAccess, path: &str) -> Result<Value>;

    /// Returns the crate's own form, which needs no conversion.
    #[doc(hidden)]
    fn as_internal(&self) -> Option<InternalSettings<'_>> {
        None
    }
}

/// The settings of one of the crate's platforms.
#[doc(hidden)]
pub struct InternalSettings<'a>(&'a dyn internal::ServerSettings);

/// The settings of any platform, in their internal form.
pub(crate) struct PlatformSettings<'a>(&'a dyn ServerSettings);

impl<'a> PlatformSettings<'a> {
    pub(crate) fn of(platform: &'a dyn Platform) -> Option<Self> {
        platform.settings().map(Self)
    }
}

impl<'a> Deref for PlatformSettings<'a> {
    type Target = dyn internal::ServerSettings + 'a;

    fn deref(&self) -> &Self::Target {
        match self.0.as_internal() {
            Some(own) => own.0,
            None => &self.0,
        }
    }
}

#[async_trait]
impl internal::ServerSettings for &dyn ServerSettings {
    async fn name_settings(&self) -> Result<String> {
        (**self).name_settings().await
    }
    async fn inspect_for(
        &self,
        change: &internal::ServerChange,
        writes_key: bool,
    ) -> Result<Vec<Finding>> {
        (**self).inspect_for(&change.into(), writes_key).await
    }
    async fn inspect_next_start(
        &self,
        change: &internal::ServerChange,
        node: &dyn Node,
        keys: &Keys,
        out: Option<&Path>,
    ) -> Result<Vec<Finding>> {
        (**self)
            .inspect_next_start(&change.into(), node, keys, out)
            .await
    }
    async fn list_files_with_seal(&self) -> Result<Vec<String>> {
        (**self).list_files_with_seal().await
    }
    fn is_manual(&self) -> bool {
        (**self).is_manual()
    }
    async fn preview_change(
        &self,
        before: &str,
        change: &internal::ServerChange,
    ) -> Result<SwitchPlan> {
        (**self).preview_change(before, &change.into()).await
    }
    async fn has_change(&self, before: &str, change: &internal::ServerChange) -> Result<bool> {
        (**self).has_change(before, &change.into()).await
    }
    async fn apply_change(
        &self,
        before: &str,
        change: &internal::ServerChange,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        (**self)
            .apply_change(before, &change.into(), meter, armed)
            .await
    }
    async fn recall_seal(&self, before: &str) -> Result<NewSeal> {
        (**self).recall_seal(before).await
    }
    async fn start_scratch_with(
        &self,
        snapshot: &Path,
        change: &internal::ServerChange,
        armed: &Armed,
    ) -> Result<Arc<dyn Node>> {
        (**self)
            .start_scratch_with(snapshot, &change.into(), armed)
            .await
    }
    async fn read_at_transit(&self, access: &TransitAccess, path: &str) -> Result<Value> {
        (**self).read_at_transit(access, path).await
    }
}

#[async_trait]
impl<T: internal::ServerSettings> ServerSettings for T {
    fn as_internal(&self) -> Option<InternalSettings<'_>> {
        Some(InternalSettings(self))
    }
    async fn name_settings(&self) -> Result<String> {
        InternalSettings(self).0.name_settings().await
    }
    async fn inspect_for(&self, change: &ServerChange, writes_key: bool) -> Result<Vec<Finding>> {
        InternalSettings(self)
            .0
            .inspect_for(&change.into(), writes_key)
            .await
    }
    async fn inspect_next_start(
        &self,
        change: &ServerChange,
        node: &dyn Node,
        keys: &Keys,
        out: Option<&Path>,
    ) -> Result<Vec<Finding>> {
        InternalSettings(self)
            .0
            .inspect_next_start(&change.into(), node, keys, out)
            .await
    }
    async fn list_files_with_seal(&self) -> Result<Vec<String>> {
        InternalSettings(self).0.list_files_with_seal().await
    }
    fn is_manual(&self) -> bool {
        InternalSettings(self).0.is_manual()
    }
    async fn preview_change(&self, before: &str, change: &ServerChange) -> Result<SwitchPlan> {
        InternalSettings(self)
            .0
            .preview_change(before, &change.into())
            .await
    }
    async fn has_change(&self, before: &str, change: &ServerChange) -> Result<bool> {
        InternalSettings(self)
            .0
            .has_change(before, &change.into())
            .await
    }
    async fn apply_change(
        &self,
        before: &str,
        change: &ServerChange,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        InternalSettings(self)
            .0
            .apply_change(before, &change.into(), meter, armed)
            .await
    }
    async fn recall_seal(&self, before: &str) -> Result<NewSeal> {
        InternalSettings(self).0.recall_seal(before).await
    }
    async fn start_scratch_with(
        &self,
        snapshot: &Path,
        change: &ServerChange,
        armed: &Armed,
    ) -> Result<Arc<dyn Node>> {
        InternalSettings(self)
            .0
            .start_scratch_with(snapshot, &change.into(), armed)
            .await
    }
    async fn read_at_transit(&self, access: &TransitAccess, path: &str) -> Result<Value> {
        InternalSettings(self).0.read_at_transit(access, path).await
    }
}
