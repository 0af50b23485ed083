//! Changes of the version and the seal of a release on Raft. Running servers keep what they have.

use std::path::Path;

use async_trait::async_trait;
use secrecy::SecretString;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sha2::{Digest, Sha256};

use super::config::change_seals;
use super::start_inputs::StartInputs;
use super::{Error, Result, SwitchPlan};
use baoctl_bao::{HttpNode, Keys, Node, Transport};
use baoctl_core::files;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Finding, Meter};

/// The file in the run's directory with the settings from before the run. It may hold credentials.
pub const KEPT_SETTINGS: &str = "settings-before";

/// The difference to the settings from before the run. The default returns to those.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServerChange {
    pub version: Option<String>,
    /// The image of that version, unless it is the present one with another tag.
    pub image: Option<String>,
    pub seal: Option<(NewSeal, SealStage)>,
}

/// The seal that the servers get.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewSeal {
    /// Its type; `shamir` for unseal shares.
    pub kind: String,
    /// Its stanza in HCL, without a credential. Empty for unseal shares.
    pub stanza: String,
    /// The Secret with its credentials.
    pub secret: Option<String>,
    /// The fields of that Secret. Each becomes a variable of the server.
    pub variables: Vec<String>,
}

/// The place of a release in the migration of its seal.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SealStage {
    /// Servers start to migrate to the new seal. No probe and no hook gets in their way.
    Forward,
    /// The data has the new seal. The hook stays away, and the probes are back.
    Done,
    /// Like `Forward`, towards the old seal.
    Backward,
}

impl ServerChange {
    /// Creates a change that names no image.
    pub const fn new(version: Option<String>, seal: Option<(NewSeal, SealStage)>) -> Self {
        Self {
            version,
            image: None,
            seal,
        }
    }

    /// True while standbys answer their probes with 500.
    pub fn is_migrating(&self) -> bool {
        self.seal.as_ref().is_some_and(|it| it.1 != SealStage::Done)
    }
}

/// How a `transit` seal reaches its server. Files are those of the member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TransitAccess {
    pub address: String,
    /// `env://NAME` or `file://PATH`; empty for the usual variables.
    pub token: String,
    pub ca_file: String,
    pub namespace: String,
}

/// Changes what the members start with. `before` names the settings from before the run.
#[async_trait]
pub trait ServerSettings: StartInputs {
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
    /// Names what the next start of a running member would load, and its last start has not.
    async fn list_unloaded(&self, member: &str) -> Result<Vec<String>>;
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
    async fn recall_seal(&self, before: &str) -> Result<NewSeal>;
    /// Reads a path of the transit server with the address and the token that the scratch server has.
    async fn read_at_transit(&self, access: &TransitAccess, path: &str) -> Result<Value>;
}

/// Returns the name of settings that have this text.
pub fn name_of(text: &str) -> String {
    hex::encode(&Sha256::digest(text)[..6])
}

/// Returns the text of the settings from before the run: the live one, or the kept one.
pub fn recall(run_dir: &Path, before: &str, live: &str) -> Result<String> {
    if name_of(live) == before {
        return Ok(live.to_owned());
    }
    let file = run_dir.join(KEPT_SETTINGS);
    // The copy has moved with its run, if a later one has started.
    let earlier = std::fs::read_dir(run_dir.join(files::EARLIER_RUNS))
        .into_iter()
        .flatten();
    let earlier = earlier.filter_map(|it| std::fs::read(it.ok()?.path().join(KEPT_SETTINGS)).ok());
    let kept = files::read_if_exists(&file)?.into_iter().chain(earlier);
    let mut kept = kept.filter_map(|it| String::from_utf8(it).ok());
    kept.find(|it| name_of(it) == before).ok_or_else(|| {
        Error::Refused(format!(
            "the servers' settings are not those that the run checked, and {} has no copy of them. If the run has \
             changed them from another machine, copy that file from there. Otherwise start a new run",
            file.display()
        ))
    })
}

/// Keeps that text, before the first change.
pub fn keep(run_dir: &Path, text: &str) -> Result<()> {
    Ok(files::write_private(
        &run_dir.join(KEPT_SETTINGS),
        text.as_bytes(),
    )?)
}

/// A configuration before the run, now, and after a change. It may hold credentials.
pub struct PlannedText {
    pub before: String,
    pub now: String,
    pub then: String,
}

impl PlannedText {
    /// Computes a change of the text `now`. `before` names the text from before the run.
    pub fn new(run_dir: &Path, before: &str, now: String, change: &ServerChange) -> Result<Self> {
        let before = recall(run_dir, before, &now)?;
        let then = change_seals(&now, &before, change)?;
        Ok(Self { before, now, then })
    }

    /// Describes the write of a file that has this text under a name.
    pub fn describe(&self, file: &Path, name: &str) -> SwitchPlan {
        let call = (self.now != self.then).then(|| format!("write {}", file.display()));
        SwitchPlan::new(Vec::from_iter(call), name, [&self.now, &self.then], "then")
    }
}

impl TransitAccess {
    /// Reads a path from this machine. `root` has the server's files, and `variable` its environment.
    pub async fn read(
        &self,
        path: &str,
        root: &Path,
        variable: impl Fn(&str) -> Option<SecretString> + Send,
    ) -> Result<Value> {
        let read = |file: &str| {
            files::read_limited(
                &root.join(file.trim_start_matches('/')),
                files::MAX_TEXT_BYTES,
            )
        };
        let token = match self.token.split_once("://") {
            Some(("file", file)) => Some(String::from_utf8_lossy(&read(file)?).trim().into()),
            Some((_, name)) => variable(name),
            None => variable("BAO_TOKEN").or_else(|| variable("VAULT_TOKEN")),
        };
        let token = token.ok_or_else(|| {
            Error::Refused("found no token in the server's environment".to_owned())
        })?;
        let transport = Transport {
            ca_pem: Some(&*self.ca_file)
                .filter(|it| !it.is_empty())
                .map(read)
                .transpose()?,
            ..Transport::default()
        };
        let node = HttpNode::over("the transit server", &self.address, &transport)?;
        Ok(node.read(&token, path).await?.unwrap_or_default())
    }
}
