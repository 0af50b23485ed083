//! Restarts the members that do not run the release as it is configured.

use super::RollTo;
use super::prelude::*;
use super::support::mounts::{ask_mounts, name_sealed_namespaces};
use super::support::return_point::{read_leading_version, renew_if_outdated};
use super::support::rolling::{Pass, await_spokesman, start_and_open};
use super::support::settings::{describe_restarts, has_change, name_given_settings};
use super::support::voters::count_voters;
use baoctl_platform::SealStage;

/// See [`super::ActionSpec::RollMembers`].
pub struct RollMembers {
    pub to: RollTo,
}

/// True if the run changes nothing in the release, so that no other action opens the members.
fn is_restart(ctx: &Context) -> bool {
    ctx.inputs.request == Some(Request::Restart)
}

impl RollMembers {
    /// Says what the cluster has once every member has restarted.
    fn describe_result(ctx: &Context) -> Result<String> {
        let cluster: CheckedCluster = ctx.fact()?;
        let members = match ctx.platform.members().len() {
            own if own < cluster.voters => ctx.first()?,
            _ => count_voters(ctx.replicas),
        };
        let now = match cluster.request {
            Request::Version(version) => format!("OpenBao {version} on {members}"),
            Request::Seal(seal, _) if !seal.stanza.is_empty() => {
                format!("`{}` seal on {members}, unsealed without a key", seal.kind)
            }
            Request::Restart => format!("a restart of {members}"),
            _ => format!("unseal shares on {members}"),
        };
        Ok(if cluster.voters == 1 {
            format!("{now}; clients waited for each restart")
        } else {
            now
        })
    }

    /// Asks the mounts on the upgraded members. Returns what remains to do, and a clause for the result.
    ///
    /// While only followers are upgraded, a lost mount stops the run: the rollback still loses nothing.
    async fn check_mounts(
        &self,
        ctx: &Context,
        version: &str,
    ) -> Result<(RestartFindings, String)> {
        let Some(answers) = ask_mounts(ctx, version).await? else {
            return Ok(Default::default());
        };
        let before = ctx.find::<SilentMounts>().unwrap_or_default().0;
        let name =
            |(route, members): (String, Vec<String>)| format!("{route} ({})", members.join(", "));
        let silent = answers.silent.into_iter();
        let (old, lost): (Vec<_>, Vec<_>) = silent.partition(|it| before.contains(&it.0));
        let [old, lost] = [old, lost].map(|it| it.into_iter().map(name).collect::<Vec<_>>());
        let what = format!("mounts that no longer answer on OpenBao {version}");
        let lost = name_all(&what, &lost);
        if let Some(lost) = lost.as_ref().filter(|_| self.to == RollTo::Followers) {
            bail!(
                "{lost}. A write to one can end those members. Roll back, which loses nothing while the old version \
                 leads. Or repair it, restart those members and resume: {START_PLUGIN}"
            );
        }
        let clause = match (&lost, answers.unasked.is_empty()) {
            (Some(lost), _) => format!("; {lost}"),
            (None, true) => format!("; {} mounts and auth methods answer", answers.count),
            (None, false) => "; some mounts could not be asked".to_owned(),
        };
        let unasked = "try the mounts that baoctl cannot ask";
        let to_do = [
            lost.as_ref().map(|it| {
                Remark::task(format!(
                    "repair the {it}; {START_PLUGIN}. Or run `baoctl rollback`"
                ))
            }),
            name_all(unasked, &answers.unasked).map(Remark::task),
            name_all("mounts that did not answer before the upgrade either", &old)
                .map(Remark::from),
        ];
        let found = RestartFindings {
            to_do: to_do.into_iter().flatten().collect(),
            has_lost_mounts: lost.is_some(),
        };
        Ok((found, clause))
    }
}

#[async_trait]
impl Action for RollMembers {
    fn title(&self, _: &Context) -> String {
        match self.to {
            RollTo::Followers => "restart the followers, one at a time",
            RollTo::NewLeader => "restart the followers, one at a time, and let one of them lead",
            RollTo::All => "restart each outdated member, the leader last",
        }
        .to_owned()
    }

    fn describe_consequences(&self, ctx: &Context) -> Vec<String> {
        if is_restart(ctx) {
            describe_restarts(ctx)
        } else {
            Vec::new()
        }
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let mut calls = calls![
            "each outdated follower: restart, unseal, wait until it has the leader's Raft index"
        ];
        calls.extend(calls![if self.to != RollTo::Followers =>
            "an outdated leader: PUT sys/step-down; a single voter restarts instead"
        ]);
        if ctx.has_action("set-version") {
            calls.push("each upgraded member: GET MOUNT?help=1 for each mount".to_owned());
        }
        Ok(calls)
    }

    /// Finds the mounts that are silent already. Without an answer each silent one counts as lost.
    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        let (old, evidence) = (ctx.fact::<Source>()?.version, Evidence::default());
        let is_upgrade = matches!(ctx.request()?, Request::Version(new) if *new != old);
        if is_upgrade
            && ctx.find::<SilentMounts>().is_none()
            && let Ok(Some(answers)) = ask_mounts(ctx, &old).await
        {
            return Ok(evidence.with(&SilentMounts(answers.silent.into_keys().collect())));
        }
        Ok(evidence)
    }

    /// The pass observes each member itself, and ends only when it finds none left.
    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let is_own = |it: RolledMembers| it.0 == ctx.step && it.1 == ctx.action_index;
        let is_done = ctx.find().is_some_and(is_own);
        Ok(Observation::done_if(is_done, "no member is left"))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let is_settled = !ctx.has_action("add-seal") || ctx.find_action("settle-seal").is_some();
        let stage = if is_settled {
            SealStage::Done
        } else {
            SealStage::Forward
        };
        let change = ctx.request()?.change_at(stage);
        let mut name = format!("{stage:?}");
        if let Some(given) = name_given_settings(ctx).await? {
            ensure!(
                ctx.platform.release().await?.storage == StorageKind::Raft,
                Remedy::Serve,
                "the release was set back to its old storage, and a member would restart on that"
            );
            let trial = ctx.find_action("try-change");
            if let Some((step, _)) = trial.filter(|_| ctx.find().as_ref() != Some(&given)) {
                let why = "the configuration has changed since its trial: trying it again";
                let (to, why) = (step.clone(), why.to_owned());
                return Ok(Outcome::Rewind { to, why });
            }
            // Members that have restarted with other settings restart once more.
            name = given.0;
        } else {
            ensure!(
                has_change(ctx, &change).await?,
                Remedy::GiveUp,
                "something has changed the release back, and a member would restart with that: find out what, then roll back"
            );
        }
        let pass = Pass::open(ctx, &name, &change).await?;
        let mut restarted = Vec::new();
        if self.to == RollTo::All && ctx.find::<ReturnPoint>().is_some() {
            restarted = pass.run(RollTo::Followers, &armed).await?.members;
            if let Some(rewind) = renew_if_outdated(ctx).await? {
                return Ok(rewind);
            }
        }
        let last = pass.run(self.to, &armed).await?;
        restarted.extend(last.members);
        let gap = ctx.find::<LeaderGap>().unwrap_or_default().0;
        let summary = match restarted.join(", ") {
            none if none.is_empty() => "no member had to restart".to_owned(),
            names => format!("restarted: {names}"),
        };
        let evidence = Evidence::new(summary)
            .with(&RolledMembers(ctx.step.clone(), ctx.action_index))
            .with(&LeaderGap(gap.max(last.gap.as_secs_f64())));
        let (mut found, mut clause) = match &change.version {
            Some(version) => self.check_mounts(ctx, version).await?,
            None => Default::default(),
        };
        if self.to != RollTo::All {
            return Ok(evidence.into());
        }
        if let Some(version) = &change.version
            && ctx.find::<ReturnPoint>().is_some()
            && read_leading_version(ctx).await? == *version
        {
            let why = "a rollback now restores the snapshot, and loses later writes";
            let message =
                format!("the point of no return is passed: OpenBao {version} leads, and {why}");
            ctx.note(Level::Warn, message);
        }
        if let Some(to_do) = name_sealed_namespaces(ctx).await {
            found.to_do.push(to_do);
            clause.push_str("; namespaces are sealed, or may be");
            clause.extend(change.version.map(|_| ", and their mounts were not asked"));
        }
        let result = Achievement(Self::describe_result(ctx)? + &clause);
        Ok(evidence.with(&found).with(&result).into())
    }

    async fn check_undo(&self, ctx: &Context) -> Result<Option<String>> {
        ensure!(
            !is_restart(ctx) || ctx.state.ended_at().is_none(),
            "a restart changes nothing that could be undone. To return to the old configuration, deploy it and run \
             `baoctl restart`"
        );
        Ok(None)
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if is_restart(ctx) => "each member that is down or sealed: start and unseal"])
    }

    /// A member that fails on its configuration must not keep the run from ending.
    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        let (keys, mut failures) = (ctx.find_source_keys().await?, Vec::new());
        for member in ctx.platform.members() {
            match start_and_open(ctx, &member, &keys, &armed).await {
                Err(error) if !error.is_transient() => failures.push(error.to_string()),
                opened => opened?,
            }
        }
        if let Some(why) = failures.first() {
            return Ok(Remark::task(format!(
                "correct the configuration, then run `baoctl repair`: {why}"
            )));
        }
        await_spokesman(ctx).await?;
        Ok("each member runs, and is unsealed".into())
    }
}
