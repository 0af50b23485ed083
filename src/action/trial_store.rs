//! Starts a scratch node on a written store: its format is internal to OpenBao, and may change.

use super::prelude::*;
use super::support::cluster::unseal_node;
use super::support::run_files::STORE_SNAPSHOT;
use super::support::stopwatch::Stopwatch;
use super::support::trial::{
    TrialData, await_scratch_leader, check_cluster_id, convert_inert_copy, raft_tls_of,
};
use crate::files::remove_file;
use crate::storage::{ReadOptions, SourceState};

/// See [`super::ActionSpec::TrialStore`].
pub struct TrialStore;

fn evidence(timings: &Timings) -> Evidence {
    Evidence::new("the server leads on it with the old key, cluster id as on the source")
        .with(timings)
}

/// Unseals a scratch node on a store of the backup, and measures that.
async fn open_store(ctx: &Context, armed: &Armed) -> Result<Timings> {
    let (source, snapshot) = (ctx.fact::<Source>()?, ctx.file(STORE_SNAPSHOT));
    let data = TrialData::Archive {
        tar: ctx.fact::<Backup>()?.archive,
        options: ReadOptions::new(SourceState::Live),
        raft_tls: Some(raft_tls_of(&ctx.fact()?)?),
    };
    convert_inert_copy(ctx, data, snapshot.clone()).await?;
    let old = Keys::find_old(ctx).await?;
    let version = source.downgrade.as_deref();
    let (node, writing) = ctx
        .platform
        .start_scratch_on(&snapshot, version, armed)
        .await?;
    ensure!(
        node.seal_status().await?.initialized,
        "the server finds no data in it"
    );
    let mut watch = Stopwatch::start();
    unseal_node(ctx, node.as_ref(), &old, armed).await?;
    await_scratch_leader(ctx, node.as_ref()).await?;
    let lead = watch.lap();
    check_cluster_id(node.as_ref(), &source).await?;
    Ok(Timings {
        store: Some(writing),
        lead,
        ..ctx.fact()?
    })
}

#[async_trait]
impl Action for TrialStore {
    fn title(&self, _: &Context) -> String {
        "start a scratch node on a Raft store that baoctl writes".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "write a vault.db of the copy, without mounts, auth methods, audit devices and leases",
            "scratch: start on it, PUT sys/unseal with the old key, GET sys/health",
            "scratch: remove",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let timings = ctx.find::<Timings>().filter(|it| it.store.is_some());
        Ok(Observation::from_evidence(timings.as_ref().map(evidence)))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let opened = open_store(ctx, &armed).await;
        ctx.platform.discard_scratch(&armed).await?;
        remove_file(&ctx.file(STORE_SNAPSHOT))?;
        match opened {
            Ok(timings) => Ok(evidence(&timings).into()),
            Err(error) if error.is_transient() => Err(error),
            Err(error) => bail!(
                "the trial of a written store failed: {error}. Clients are served as before. If `baoctl resume` \
                 fails alike, roll back, and start again with `--runbook operator-migrate --voters {}`, in which `bao` writes the store",
                ctx.replicas
            ),
        }
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls!["scratch: remove"])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<String> {
        ctx.platform.discard_scratch(&armed).await?;
        Ok("no scratch node is left".to_owned())
    }
}
