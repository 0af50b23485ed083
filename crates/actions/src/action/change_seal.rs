//! Gives the release another seal in two changes, and returns to the old seal.

use super::RollTo;
use super::prelude::*;
use super::support::opening::read_member;
use super::support::rolling::{Pass, await_spokesman, has_remote_voters};
use super::support::run_files::BACKUP_SNAPSHOT;
use super::support::settings::{
    apply_change, describe_change, describe_restarts, has_change, read_seal_of_data,
};
use baoctl_platform::config::SHAMIR;
use baoctl_platform::{NewSeal, SealStage, ServerChange};
use baoctl_storage::barrier::SHAMIR_KEY;

/// See [`super::ActionSpec::AddSeal`] and [`super::ActionSpec::SettleSeal`].
pub struct ChangeSeal {
    pub stage: SealStage,
}

const CHANGED: &str = "running members keep their seal";

fn new_seal(ctx: &Context) -> Result<&NewSeal> {
    match ctx.request()? {
        Request::Seal(seal, _) => Ok(seal),
        _ => bail!("this runbook changes the seal: use `baoctl migrate-seal`"),
    }
}

/// Refuses to drop a seal that the data may still need: no member would start without it.
async fn check_data_has(ctx: &Context, kind: &str) -> Result<()> {
    let found = read_seal_of_data(ctx).await?;
    let next = if has_remote_voters(ctx) {
        "Run the command on each other machine, the leader's last, then resume here"
    } else {
        "See the leader's log for `seal migration`"
    };
    ensure!(
        found == kind,
        "the data still has the `{found}` seal, and not `{kind}`. {next}"
    );
    Ok(())
}

/// Returns the seal of the data. Without a leader it first opens the members, as the release is now.
async fn find_seal_of_data(ctx: &Context, armed: &Armed) -> Result<String> {
    let request = ctx.request()?;
    let stages = [SealStage::Forward, SealStage::Done, SealStage::Backward];
    let stages = stages.map(|it| (format!("{it:?}"), request.change_at(it)));
    // The release may be back already, while a follower that still has the new seal has migrated.
    let back = ("back".to_owned(), ServerChange::default());
    for (name, change) in stages.into_iter().chain([back]) {
        if has_change(ctx, &change).await? {
            // A member that does not start with the new seal may be the reason of the rollback.
            let pass = Pass::open(ctx, &name, &change).await?;
            if let Err(error) = pass.open_for_leader(armed).await {
                let backup = ctx.file(BACKUP_SNAPSHOT).display().to_string();
                let hint = format!("If the seal is lost, the earlier keys open {backup}");
                ctx.note(Level::Warn, format!("no member leads: {error}. {hint}"));
                if ctx.find_action("settle-seal").is_some() {
                    return Ok(new_seal(ctx)?.kind.clone());
                }
                break;
            }
            return read_seal_of_data(ctx).await;
        }
    }
    Ok(ctx.fact::<CheckedCluster>()?.seal)
}

/// Writes today's key into `core/shamir-kek`, after a migration to shares that has left another there.
///
/// The members have `sys/raw` only at this stage.
async fn repair_shamir_key(ctx: &Context, stage: SealStage, armed: &Armed) -> Result<()> {
    let keys = ctx.find_source_keys().await?;
    let snapshot = read_member(ctx, &await_spokesman(ctx).await?, &keys).await;
    let opened = match snapshot {
        // A standby whose leader is on another machine, which does the same.
        Err(Error::Node(baoctl_bao::Error::Redirected { .. })) => None,
        snapshot => snapshot?.open(&keys).ok(),
    };
    let Some(opened) = opened.filter(|it| it.has_retired_key) else {
        return Ok(());
    };
    let change = ctx.request()?.change_at(stage);
    let pass = Pass::open(ctx, &format!("{stage:?}"), &change).await?;
    pass.run(RollTo::All, armed).await?;
    let node = ctx.node(&await_spokesman(ctx).await?)?;
    let written = node.write_raw(&keys.token, SHAMIR_KEY, &opened.key, armed);
    match written.await {
        Ok(()) => {
            let done = format!("`{SHAMIR_KEY}` had the key of retired shares, and has today's now");
            ctx.note(Level::Info, done);
        }
        // The members do not have `sys/raw`. The end of the run finds the entry, and names the cure.
        Err(error) if error.status() == Some(404) => {}
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

#[async_trait]
impl Action for ChangeSeal {
    fn title(&self, _: &Context) -> String {
        match self.stage {
            SealStage::Done => {
                "keep only the new seal in the release, and give it its probes again"
            }
            _ => "give the release the new seal, and disable its probes and the unseal hook",
        }
        .to_owned()
    }

    fn describe_consequences(&self, ctx: &Context) -> Vec<String> {
        let mut lines = describe_restarts(ctx);
        if new_seal(ctx).is_ok_and(|it| !it.stanza.is_empty()) {
            let why = "afterwards only the new seal opens the data and later snapshots: if it is lost, no share helps";
            lines.push(why.to_owned());
        } else if self.stage == SealStage::Forward {
            let why = "`sys/raw` is open until the data has migrated: if `core/shamir-kek` has the key of earlier shares, \
                       the run replaces it, with a token that may do so";
            lines.push(why.to_owned());
        }
        lines
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        new_seal(ctx)?;
        describe_change(ctx, &ctx.request()?.change_at(self.stage)).await
    }

    /// From shares on a host, both stages have the same configuration. So only an intent counts.
    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if self.stage == SealStage::Done {
            check_data_has(ctx, &new_seal(ctx)?.kind).await?;
        }
        let action = ctx.state.action(&ctx.step, ctx.action_index);
        let has_intent = action.is_some_and(|it| it.intents > 0);
        let is_done = has_intent && has_change(ctx, &ctx.request()?.change_at(self.stage)).await?;
        Ok(Observation::done_if(is_done, CHANGED))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let forward = ctx.request()?.change_at(SealStage::Forward);
        if self.stage == SealStage::Done
            && new_seal(ctx)?.kind == SHAMIR
            && has_change(ctx, &forward).await?
        {
            repair_shamir_key(ctx, SealStage::Forward, &armed).await?;
        }
        apply_change(ctx, &ctx.request()?.change_at(self.stage), &armed).await?;
        Ok(Evidence::new(CHANGED).into())
    }

    async fn check_undo(&self, ctx: &Context) -> Result<Option<String>> {
        let old = ctx.fact::<CheckedCluster>()?.seal;
        let needed = ctx.fact::<Source>()?.threshold;
        ensure!(
            ctx.find_source_keys().await?.count_distinct_shares() >= needed as usize,
            Remedy::OtherKeys,
            "the rollback needs {needed} of the shares: give them with --keys-file or --ask-keys"
        );
        ensure!(
            !has_remote_voters(ctx) || !read_seal_of_data(ctx).await.is_ok_and(|it| it != old),
            "the cluster has migrated, and returns by another migration on all machines, which loses nothing: \
             finish this run, then run `baoctl migrate-seal` with the `{old}` seal"
        );
        Ok(None)
    }

    /// The first of the two undoes both, and the restarts.
    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let old = ctx.fact::<CheckedCluster>()?.seal;
        Ok(calls![if self.stage != SealStage::Done =>
            "if the data has the new seal: disable that, restart the followers, PUT sys/unseal with `migrate`, let the leader step down",
            "return the release to the `{old}` seal, its probes and its hook",
            "each member: restart, unseal; the leader last",
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        let old = ctx.fact::<CheckedCluster>()?.seal;
        let change = ctx.request()?.change_at(SealStage::Backward);
        // A member that was down while the data migrated back starts only with both seals.
        let has_both =
            has_change(ctx, &change).await? && !has_change(ctx, &ServerChange::default()).await?;
        if has_both || find_seal_of_data(ctx, &armed).await? != old {
            apply_change(ctx, &change, &armed).await?;
            let pass = Pass::open(ctx, "Backward", &change).await?;
            pass.run(RollTo::NewLeader, &armed).await?;
            check_data_has(ctx, &old).await?;
            if old == SHAMIR {
                repair_shamir_key(ctx, SealStage::Backward, &armed).await?;
            }
        }
        let change = ServerChange::default();
        apply_change(ctx, &change, &armed).await?;
        let pass = Pass::open(ctx, "back", &change).await?;
        pass.run(RollTo::All, &armed).await?;
        let to_do = super::mounts::name_sealed_namespaces(ctx).await;
        Ok(to_do.unwrap_or_else(|| format!("each member runs with the `{old}` seal").into()))
    }
}
