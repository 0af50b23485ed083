//! What the operator wants of a cluster on Raft: another version, seal or keys, or a restart.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{Context, Error, Result, RunInputs, Snapshot, Source, fact};
use baoctl_core::journal::State;
use baoctl_core::model::Remark;
use baoctl_core::model::quote;
use baoctl_platform::{NewSeal, SealStage, ServerChange};

/// The arguments of the command that started such a run. The journal records them: none is secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Request {
    /// `baoctl upgrade`.
    Version(String),
    /// `baoctl migrate-seal`, with the argument that named the seal.
    Seal(NewSeal, String),
    /// `baoctl rotate-keys`.
    Keys(KeyRequest),
    /// `baoctl restart`.
    Restart,
}

/// The new unseal or recovery keys that the operator wants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyRequest {
    pub shares: u32,
    pub threshold: u32,
    /// The file with all shares, or the directory with one for each holder.
    pub out: PathBuf,
    /// The public key of each holder; empty for one private file.
    pub holders: Vec<PathBuf>,
}

impl Request {
    /// Returns the change of the servers at a stage of the run.
    pub fn change_at(&self, stage: SealStage) -> ServerChange {
        let mut change = ServerChange::default();
        match self {
            Self::Version(version) => change.version = Some(version.clone()),
            Self::Seal(seal, _) => change.seal = Some((seal.clone(), stage)),
            Self::Keys(_) | Self::Restart => {}
        }
        change
    }

    /// Returns the flags that make this request, each after a space.
    pub fn to_flags(&self) -> String {
        let path = |it: &PathBuf| quote(&it.to_string_lossy());
        match self {
            Self::Version(version) => format!(" --to {}", quote(version)),
            Self::Seal(seal, named) => {
                let secret = seal.secret.as_deref().map(quote);
                let secret = secret.map(|it| format!(" --seal-secret {it}"));
                format!(" --seal {}{}", quote(named), secret.unwrap_or_default())
            }
            Self::Restart => String::new(),
            Self::Keys(keys) => {
                let (shares, threshold, out) = (keys.shares, keys.threshold, path(&keys.out));
                let own = format!(" --shares {shares} --threshold {threshold} --out {out}");
                keys.holders.iter().fold(own, |flags, it| {
                    format!("{flags} --encrypt-to {}", path(it))
                })
            }
        }
    }
}

/// The cluster as the checks of such a run found it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CheckedCluster {
    pub request: Request,
    /// The name of the servers' settings.
    pub settings: String,
    /// The type of its seal.
    pub seal: String,
    /// Its voters, also those on other machines.
    pub voters: usize,
}

/// The image that the members had before an upgrade, if its name has their version.
#[derive(Debug, Serialize, Deserialize)]
pub struct FormerImage(pub String);

/// Returns a change as platforms and Git take it: with its version's image, if the run knows that.
pub fn name_image(state: &State, given: &RunInputs, change: &ServerChange) -> ServerChange {
    let image = if fact::<Source>(state).map(|it| it.version) == change.version {
        fact::<FormerImage>(state).map(|it| it.0)
    } else {
        given.image.clone()
    };
    ServerChange {
        image: image.filter(|_| change.version.is_some()),
        ..change.clone()
    }
}

impl Context {
    /// Calls [`name_image`] for this run.
    pub fn name_image(&self, change: &ServerChange) -> ServerChange {
        name_image(&self.state, &self.inputs, change)
    }
}

/// The warnings of the trial of a change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TriedChange(pub Vec<String>);

/// The name of the servers' settings that the trial of a restart has started on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TriedSettings(pub String);

/// The step and the index of the last `roll-members` that found no member left.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RolledMembers(pub String, pub usize);

/// The longest time in seconds that clients were without a leader while the members restarted.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct LeaderGap(pub f64);

/// The routes of the mounts that did not answer before an upgrade.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct SilentMounts(pub Vec<String>);

/// What does not serve after the last restart of a run.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct RestartFindings {
    /// The manual steps.
    pub to_do: Vec<Remark>,
    /// True if a mount no longer answers. The command then ends as failed.
    pub has_lost_mounts: bool,
}

impl super::Backup {
    /// Returns the backup of a cluster on Raft, which is a snapshot.
    pub fn into_snapshot(self) -> Snapshot {
        let (path, sha256) = (self.archive, self.sha256);
        Snapshot { path, sha256 }
    }
}

/// The snapshot from right before the new version leads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReturnPoint(pub Snapshot);

/// The shares that a rotation has made, and that may not be in force yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewShares {
    /// The nonce of the rotation.
    pub nonce: String,
    /// A hash of each share, keyed with the run's id.
    pub fingerprints: Vec<String>,
}

/// The fingerprints of the shares that the unseal Secret had.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FormerShares(pub Vec<String>);

/// The file with the shares that the run has taken out of the unseal Secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RetiredShares(pub PathBuf);

/// What the snapshots of the members have shown at the end of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct VerifiedKeys {
    pub summary: String,
    /// What the run could not repair, a sentence each.
    pub tasks: Vec<Remark>,
    /// The check that `--accept` names, if a member was not tested.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub unchecked: Option<String>,
}

/// What a run has reached, in place of the entries that it moved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Achievement(pub String);

impl Context {
    /// Returns the request of the run.
    pub fn request(&self) -> Result<&Request> {
        let why = "this runbook needs the arguments of `baoctl upgrade`, `restart`, `migrate-seal` or `rotate-keys`: \
                   use that command, with --dry-run to check";
        self.inputs
            .request
            .as_ref()
            .ok_or_else(|| Error::refused(why))
    }
}
