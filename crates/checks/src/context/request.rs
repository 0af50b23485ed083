//! What the operator wants of a cluster on Raft: another version, another seal or other keys.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};

use super::{
    Context, Error, Keys, ROOT_TOKEN, Result, RunInputs, Snapshot, Source, fact, read_keys_file,
    read_shares,
};
use baoctl_core::journal::State;
use baoctl_core::model::Remark;
use baoctl_core::model::quote;
use baoctl_platform::{NewSeal, SealStage, SecretName, ServerChange};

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
            Self::Keys(_) => {}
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
}

/// What a run has reached, in place of the entries that it moved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Achievement(pub String);

impl Context {
    /// Returns the request of the run.
    pub fn request(&self) -> Result<&Request> {
        let why = "this runbook needs the arguments of `baoctl upgrade`, `migrate-seal` or `rotate-keys`: use that \
                   command, with --dry-run to check";
        self.inputs
            .request
            .as_ref()
            .ok_or_else(|| Error::refused(why))
    }
}

impl Context {
    /// Lists the keys of this process, then those of the file that the run began with.
    fn list_keys_of_run(&self) -> Result<Vec<Keys>> {
        let first = RunInputs::of_run(&self.state)
            .keys_file
            .filter(|it| it.is_file());
        let first = first.as_deref().map(read_keys_file).filter(Result::is_ok);
        self.list_given_keys().into_iter().chain(first).collect()
    }

    /// Returns the shares that outlast the unseal Secret: those in the operator's keys files.
    ///
    /// A command, a pipe or a person may have taken theirs from the Secret a moment ago. So may a file:
    /// that of local servers is the Secret, and the kubelet mounts one below `..data`.
    pub fn find_kept_shares(&self) -> Keys {
        let secrets = self.platform.run_dir().with_file_name("secrets");
        let secrets = secrets.canonicalize().unwrap_or(secrets);
        let is_own = |file: &PathBuf| {
            let is_mounted = file
                .iter()
                .any(|it| it.as_encoded_bytes().starts_with(b".."));
            !file.starts_with(&secrets) && !is_mounted
        };
        let first = RunInputs::of_run(&self.state).keys_file;
        let files = [self.inputs.keys_file.clone(), first].into_iter();
        let files = files.filter_map(|it| it?.canonicalize().ok().filter(is_own));
        let keys = files.filter_map(|it| read_keys_file(&it).ok());
        Keys::of_shares(keys.flat_map(|it| it.shares).collect())
    }

    /// Reads the shares that the unseal Secret has for its hook; none without that Secret.
    pub async fn read_hook_shares(&self) -> Result<Keys> {
        let secret = self.platform.secret(SecretName::Unseal).await?;
        Ok(Keys::of_shares(read_shares(&secret.unwrap_or_default())))
    }

    /// Lists each set of shares that the run can find. During a rotation, any may be the valid one.
    pub async fn list_all_shares(&self) -> Result<Vec<Keys>> {
        let of_hook = self.read_hook_shares().await?;
        let mut all = self.list_keys_of_run()?;
        all.push(of_hook);
        all.retain(|it| !it.shares.is_empty());
        all.dedup_by_key(|it| it.fingerprint(self.run));
        Ok(all)
    }

    /// Finds the shares, be they unseal or recovery keys, and a token from wherever there is one.
    pub async fn find_any_keys(&self) -> Result<Keys> {
        let given = self.list_keys_of_run()?;
        let with_shares = given.iter().find(|it| !it.shares.is_empty());
        let shares = with_shares.map(|it| it.shares.clone());
        let token = given.into_iter().find(Keys::has_token).map(|it| it.token);
        // With the operator's keys, a rollback does not depend on the Secret.
        let mut secret = match (&shares, &token) {
            (Some(_), Some(_)) => None,
            _ => self.platform.secret(SecretName::Unseal).await?,
        }
        .unwrap_or_default();
        let shares = shares.unwrap_or_else(|| read_shares(&secret));
        let token = token.or(secret.remove(ROOT_TOKEN)).unwrap_or_default();
        let mut keys = Keys { shares, token };
        if let Some(token) = &self.cli_token {
            token.complete(&mut keys);
        }
        Ok(keys)
    }
}
