//! Writes the migration lock, which keeps a file server from starting.
//!
//! Without the lock, a container that restarts under the old mount unseals the source after its
//! data was copied.

use super::prelude::*;
use super::support::source::check_source_is_sealed;
use baoctl_checks::context::own_lock::{KEY, encode_lock, find_own_lock, remove_own_lock};
use baoctl_platform::stores::offline::RaftStore;

/// See [`super::ActionSpec::WriteMigrationLock`].
pub struct WriteMigrationLock;

fn evidence() -> Evidence {
    Evidence::new(format!("{KEY} is in the data directory"))
}

fn describe_storage_lock(lock: &StorageLock) -> Evidence {
    Evidence::new(format!("{KEY} is in the storage")).with(lock)
}

#[async_trait]
impl Action for WriteMigrationLock {
    fn title(&self, _: &Context) -> String {
        "lock the data directory against servers on the old storage".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.of_source().first()?;
        let mut calls = calls![if ctx.is_offline() =>
            "{first}: move each directory of the data into file-aside, and put a file in its place, so that a running \
             server can write nothing",
            "{first}: make vault.db a directory, so that no server starts empty on Raft"
        ];
        calls.extend(calls![
            "{first}: write the entry {KEY} into the data directory"
        ]);
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.origin().is_on_raft() {
            let why = "a store on Raft has no such lock: all members of the source stay stopped";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        if ctx.has_external_storage() {
            return Ok(Observation::of_fact(ctx, describe_storage_lock));
        }
        Ok(match find_own_lock(ctx).await {
            Ok(lock) => Observation::from_evidence(lock.map(|_| evidence())),
            Err(Error::Refused { why, .. }) => Observation::Conflict(why),
            Err(error) => return Err(error),
        })
    }

    fn estimate(&self, estimate: &mut EstimateBuilder) {
        estimate.add(0.0, 2.0 * estimate.timings.read_entry);
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        check_source_is_sealed(ctx).await?;
        let ctx = &ctx.of_source();
        let (first, lock) = (ctx.first()?, encode_lock(ctx));
        // Beside the fence, such a store would count as the one that has replaced the files.
        let raft = ctx.read_offline_state()?.map(|it| it.raft);
        ensure!(
            matches!(raft, None | Some(RaftStore::Missing | RaftStore::Locked)),
            Remedy::RollBack,
            "the volume has got a Raft store since the checks"
        );
        ctx.platform.write_entry(&first, KEY, &lock, &armed).await?;
        if ctx.has_external_storage() {
            return Ok(describe_storage_lock(&StorageLock {}).into());
        }
        Ok(evidence().into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = ctx.of_source().first()?;
        let mut calls =
            calls![if ctx.is_offline() => "{first}: move the directories in file-aside back"];
        calls.extend(calls![
            "{first}: remove the entry {KEY} from the data directory"
        ]);
        Ok(calls)
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        if ctx.has_external_storage() {
            let ctx = ctx.of_source();
            let first = ctx.first()?;
            ctx.platform.remove_entry(&first, KEY, &armed).await?;
            return Ok(format!("{KEY} is not in the storage").into());
        }
        remove_own_lock(ctx, &armed).await?;
        // The operator has switched it, before the run or after it.
        if ctx.is_offline() && ctx.platform.release().await?.storage == StorageKind::Raft {
            return Ok(Remark::task(
                "write `storage \"file\"` into the configuration again: on Raft the server does not start",
            ));
        }
        Ok(format!("{KEY} is not in the data directory").into())
    }
}
