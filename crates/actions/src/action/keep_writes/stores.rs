//! Finds the store with every write, or the members whose writes may be missing.
//!
//! The highest Raft index alone shows nothing: a member that was down for long has it once the
//! others have lost their disks, and so may a member that was initialised again.

use std::path::{Path, PathBuf};

use futures_util::future::{join_all, try_join_all};

use crate::action::prelude::*;
use crate::action::support::cluster::rollback_label;
use crate::action::support::run_files::SealedCopyFiles;
use crate::action::support::source::read_manifest;
use baoctl_checks::context::sealed_source::CLUSTER;
use baoctl_core::files::{remove_file, rename};
use baoctl_platform::Error::Storage;
use baoctl_storage::data_dir::encode;
use baoctl_storage::{Digest, DigestList, SavedStore, SnapshotReader, SourceState, StorageError};

/// A store with data, saved as a snapshot.
struct StoreCopy {
    member: String,
    file: PathBuf,
    saved: SavedStore,
    /// The digest of [`CLUSTER`] as a file. A server writes it once, and comparing it needs no key.
    identity: Option<Digest>,
}

/// Surveys the servers, and judges them as members of the cluster that has the source's data.
pub(super) async fn survey_new_cluster(ctx: &Context) -> Result<(Survey, Situation)> {
    let mut survey = Survey::observe_servers(ctx).await?;
    // Each other machine has left the cluster before.
    survey.is_partial = false;
    survey.named_cluster = Some(ctx.fact::<Source>()?.cluster_id);
    let situation = diagnose(&survey, &[]);
    Ok((survey, situation))
}

/// The members as they are before they stop.
pub(super) struct StoreSurvey {
    /// The members with Raft files.
    pub(super) with_files: Vec<String>,
    /// The unsealed members, if one of them leads: only they can have the last write.
    serving: Vec<String>,
    /// True if this rollback has already moved a store aside. The newest goes last.
    is_moving: bool,
}

impl StoreSurvey {
    /// Asks each member and volume. Each volume must answer: any member may lead at the end.
    pub(super) async fn observe(ctx: &Context) -> Result<Self> {
        let (members, label) = (ctx.platform.members(), rollback_label(ctx));
        let volumes = try_join_all(members.iter().map(|it| ctx.platform.volume(it))).await?;
        let mut aside = volumes.iter().flat_map(|it| &it.raft_aside);
        let is_moving = ctx.state.keeps_writes() && aside.any(|it| it.contains(&label));
        let (survey, situation) = survey_new_cluster(ctx).await?;
        let serving = survey.members.into_iter();
        let serving = serving.filter(|it| situation.has_working_leader() && it.is_unsealed());
        let found = members.into_iter().zip(volumes);
        Ok(Self {
            with_files: found.filter(|it| it.1.raft_files).map(|it| it.0).collect(),
            serving: serving.map(|it| it.member).collect(),
            is_moving,
        })
    }

    /// Refuses stores of fewer than `voters` members. It is for a cluster that takes no writes.
    pub(super) async fn check(&self, ctx: &Context, voters: usize) -> Result<()> {
        let newest = self.find_newest(ctx, voters, false).await;
        remove_copies(ctx)?;
        newest.map(drop)
    }

    /// Saves the store with every write as [`CLUSTER_SNAPSHOT`], and returns its member.
    ///
    /// All must be stopped. `None` if the stores are aside.
    pub(super) async fn save_newest(&self, ctx: &Context) -> Result<Option<String>> {
        let newest = self.find_newest(ctx, 1, true).await;
        if let Ok(Some(newest)) = &newest {
            rename(&newest.file, &ctx.file(CLUSTER_SNAPSHOT))?;
        }
        remove_copies(ctx)?;
        Ok(newest?.map(|it| it.member))
    }

    async fn find_newest(
        &self,
        ctx: &Context,
        voters: usize,
        keeps_helper: bool,
    ) -> Result<Option<StoreCopy>> {
        ctx.meter.waiting("the stores of the members");
        let files = self.with_files.iter().zip(name_copies(ctx));
        let copies = files.map(|(it, file)| copy_store(ctx, it, file, keeps_helper));
        let copies = join_all(copies).await.into_iter();
        let mut copies: Vec<_> = copies
            .filter_map(Result::transpose)
            .collect::<Result<_>>()?;
        let own = match copies.iter().find(|it| self.serving.contains(&it.member)) {
            Some(serving) => serving.identity,
            None => read_source_identity(ctx).await?,
        };
        copies.retain(|it| it.identity == own);
        copies.sort_by_key(|it| it.saved.index);

        let mut missing = self.serving.clone();
        if missing.is_empty() && !self.is_moving {
            // A release that is stopped has no replicas, but its stores know their peers.
            let peers = copies.last().map_or(0, |it| it.saved.members.len());
            missing = ctx.platform.members();
            missing.truncate(voters.max(peers).max(1));
        }
        missing.retain(|member| copies.iter().all(|it| it.member != *member));
        ensure!(
            missing.is_empty(),
            Remedy::Repair,
            "the last writes may have been on {}, where the Raft store is missing, empty, damaged or of another \
             cluster: start and unseal the other members, or run `baoctl repair`",
            missing.join(" and ")
        );
        Ok(copies.pop())
    }
}

/// Saves a member's store; `None` if it is empty or damaged.
///
/// With `keeps_helper` the pod that has read the volume stays for the next calls of the outage.
async fn copy_store(
    ctx: &Context,
    member: &str,
    file: PathBuf,
    keeps_helper: bool,
) -> Result<Option<StoreCopy>> {
    let (platform, meter) = (&ctx.platform, ctx.meter.as_ref());
    let saved = if keeps_helper {
        platform.save_raft_store(member, &file, meter).await
    } else {
        platform.save_moved_store(member, ".", &file, meter).await
    };
    let saved = match saved {
        Ok(Some(saved)) => saved,
        Ok(None) | Err(Storage(StorageError::RaftStore { .. })) => return Ok(None),
        Err(error) => return Err(error.into()),
    };
    let path = file.clone();
    Ok(Some(StoreCopy {
        member: member.to_owned(),
        identity: blocking(move || read_identity(&path)).await?,
        file,
        saved,
    }))
}

/// Names a file for each member, as a repair does: a cleanup removes those of a killed process.
fn name_copies(ctx: &Context) -> Vec<PathBuf> {
    let all = 0..ctx.platform.members().len();
    all.map(|it| ctx.file(&format!("member-{it}.snap")))
        .collect()
}

fn remove_copies(ctx: &Context) -> Result<()> {
    for file in name_copies(ctx) {
        remove_file(&file)?;
    }
    Ok(())
}

fn read_identity(snapshot: &Path) -> Result<Option<Digest>> {
    let mut snapshot = SnapshotReader::open(snapshot)?;
    while let Some((key, value)) = snapshot.next_entry()? {
        if key == CLUSTER {
            return Ok(Some(Digest::of(&encode(value))));
        }
    }
    Ok(None)
}

/// Reads the source's identity from its manifest. A machine without that asks the volume.
async fn read_source_identity(ctx: &Context) -> Result<Option<Digest>> {
    let file = SealedCopyFiles::of(ctx).manifest;
    let manifest = match blocking(move || DigestList::load(&file)).await {
        Ok(manifest) => manifest,
        Err(_) => read_manifest(ctx, SourceState::Sealed).await?,
    };
    Ok(manifest.get(CLUSTER))
}
