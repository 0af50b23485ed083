//! What the operator wants of a cluster on Raft: another version, another seal or other keys.

use std::path::{Path, PathBuf};

use secrecy::SecretString;
use serde::{Deserialize, Serialize};

use super::{
    Context, Error, Keys, ROOT_TOKEN, Result, RunArguments, Snapshot, Source, decode_share, fact,
    read_shares,
};
use crate::journal::State;
use crate::model::quote;
use crate::platform::{NewSeal, SealStage, SecretName, ServerChange};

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
    pub(crate) fn change_at(&self, stage: SealStage) -> ServerChange {
        let mut change = ServerChange::default();
        match self {
            Self::Version(version) => change.version = Some(version.clone()),
            Self::Seal(seal, _) => change.seal = Some((seal.clone(), stage)),
            Self::Keys(_) => {}
        }
        change
    }

    /// Returns the flags that make this request, each after a space.
    pub(crate) fn to_flags(&self) -> String {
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
pub(crate) struct CheckedCluster {
    pub(crate) request: Request,
    /// The name of the servers' settings.
    pub(crate) settings: String,
    /// The type of its seal.
    pub(crate) seal: String,
    /// Its voters, also those on other machines.
    pub(crate) voters: usize,
}

/// The image that the members had before an upgrade, if its name has their version.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct FormerImage(pub(crate) String);

/// Returns a change as platforms and Git take it: with its version's image, if the run knows that.
pub(crate) fn name_image(
    state: &State,
    given: &RunArguments,
    change: &ServerChange,
) -> ServerChange {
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
    pub(crate) fn name_image(&self, change: &ServerChange) -> ServerChange {
        name_image(&self.state, &self.arguments, change)
    }
}

/// The warnings of the trial of a change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TriedChange(pub(crate) Vec<String>);

/// The step and the index of the last `roll-members` that found no member left.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RolledMembers(pub(crate) String, pub(crate) usize);

/// The longest time in seconds that clients were without a leader while the members restarted.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct LeaderGap(pub(crate) f64);

/// The routes of the mounts that did not answer before an upgrade.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct SilentMounts(pub(crate) Vec<String>);

/// What does not serve after the last restart of a run.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct RestartFindings {
    /// The manual steps.
    pub(crate) to_do: Vec<String>,
    /// True if a mount no longer answers. The command then ends as failed.
    pub(crate) has_lost_mounts: bool,
}

impl super::Backup {
    /// Returns the backup of a cluster on Raft, which is a snapshot.
    pub(crate) fn into_snapshot(self) -> Snapshot {
        let (path, sha256) = (self.archive, self.sha256);
        Snapshot { path, sha256 }
    }
}

/// The snapshot from right before the new version leads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReturnPoint(pub(crate) Snapshot);

/// The shares that a rotation has made, and that may not be in force yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NewShares {
    /// The nonce of the rotation.
    pub(crate) nonce: String,
    /// A hash of each share, keyed with the run's id.
    pub(crate) fingerprints: Vec<String>,
}

/// The fingerprints of the shares that the unseal Secret had.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FormerShares(pub(crate) Vec<String>);

/// The file with the shares that the run has taken out of the unseal Secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RetiredShares(pub(crate) PathBuf);

/// What the snapshots of the members have shown at the end of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct VerifiedKeys {
    pub(crate) summary: String,
    /// What the run could not repair, a sentence each.
    pub(crate) tasks: Vec<String>,
}

/// What a run has reached, in place of the entries that it moved.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Achievement(pub(crate) String);

impl Context {
    /// Returns the request of the run.
    pub(crate) fn request(&self) -> Result<&Request> {
        let why = "this runbook needs the arguments of `baoctl upgrade`, `migrate-seal` or `rotate-keys`: use that \
                   command, with --dry-run to check";
        self.request.as_ref().ok_or_else(|| Error::refused(why))
    }
}

fn first_keys_file(ctx: &Context) -> Option<&Path> {
    ctx.state.header()?.inputs.get("keys-file").map(Path::new)
}

impl Keys {
    /// Lists the keys of this process, then those of the file that the run began with.
    fn list_given(ctx: &Context) -> Result<Vec<Self>> {
        let first = first_keys_file(ctx).filter(|it| it.is_file());
        let first = first.map(Self::read_file).filter(Result::is_ok);
        Self::find_given(ctx).into_iter().chain(first).collect()
    }

    /// Returns the shares that outlast the unseal Secret: those in the operator's keys files.
    ///
    /// A command, a pipe or a person may have taken theirs from the Secret a moment ago. So may a file:
    /// that of local servers is the Secret, and the kubelet mounts one below `..data`.
    pub(crate) fn find_kept(ctx: &Context) -> Self {
        let secrets = ctx.platform.run_dir().with_file_name("secrets");
        let secrets = secrets.canonicalize().unwrap_or(secrets);
        let is_own = |file: &PathBuf| {
            let is_mounted = file
                .iter()
                .any(|it| it.as_encoded_bytes().starts_with(b".."));
            !file.starts_with(&secrets) && !is_mounted
        };
        let files = [ctx.keys_file.as_deref(), first_keys_file(ctx)].into_iter();
        let files = files.filter_map(|it| it?.canonicalize().ok().filter(is_own));
        let keys = files.filter_map(|it| Self::read_file(&it).ok());
        Self::of_shares(keys.flat_map(|it| it.shares).collect())
    }

    /// Returns these shares without a token.
    pub(crate) fn of_shares(shares: Vec<SecretString>) -> Self {
        let token = SecretString::default();
        Self { shares, token }
    }

    /// True if each of the other shares is among these, in whichever encoding.
    pub(crate) fn includes(&self, other: &Self) -> bool {
        let own: Vec<_> = self.shares.iter().map(decode_share).collect();
        let mut others = other.shares.iter().map(decode_share);
        others.all(|it| own.contains(&it))
    }

    /// Reads the shares that the unseal Secret has for its hook; none without that Secret.
    pub(crate) async fn of_hook(ctx: &Context) -> Result<Self> {
        let secret = ctx.platform.secret(SecretName::Unseal).await?;
        Ok(Self::of_shares(read_shares(&secret.unwrap_or_default())))
    }

    /// Lists each set of shares that the run can find. During a rotation, any may be the valid one.
    pub(crate) async fn list_all(ctx: &Context) -> Result<Vec<Self>> {
        let of_hook = Self::of_hook(ctx).await?;
        let mut all = Self::list_given(ctx)?;
        all.push(of_hook);
        all.retain(|it| !it.shares.is_empty());
        all.dedup_by_key(|it| it.fingerprint(ctx.run));
        Ok(all)
    }

    /// Finds the shares, be they unseal or recovery keys, and a token from wherever there is one.
    pub(crate) async fn find_any(ctx: &Context) -> Result<Self> {
        let given = Self::list_given(ctx)?;
        let with_shares = given.iter().find(|it| !it.shares.is_empty());
        let shares = with_shares.map(|it| it.shares.clone());
        let token = given.into_iter().find(Self::has_token).map(|it| it.token);
        // With the operator's keys, a rollback does not depend on the Secret.
        let mut secret = match (&shares, &token) {
            (Some(_), Some(_)) => None,
            _ => ctx.platform.secret(SecretName::Unseal).await?,
        }
        .unwrap_or_default();
        let shares = shares.unwrap_or_else(|| read_shares(&secret));
        let token = token.or(secret.remove(ROOT_TOKEN)).unwrap_or_default();
        let mut keys = Self { shares, token };
        if let Some(token) = &ctx.cli_token {
            token.complete(&mut keys);
        }
        Ok(keys)
    }
}
