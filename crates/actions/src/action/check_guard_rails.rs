//! Reports what keeps the new cluster available and audited. It only reads.

use itertools::Itertools;

use super::prelude::*;
use super::support::keys::current_keys;
use baoctl_checks::check::check_plugins;
use baoctl_core::event::{Event, Findings};
use baoctl_core::model::{CheckStatus, Finding};
use baoctl_platform::SuspendedBy;

/// See [`super::ActionSpec::CheckGuardRails`].
pub struct CheckGuardRails;

const VOTERS: &str = "raft-voters";
const AUTOMATION: &str = "raft-automation";

/// Checks that the number of voters is odd.
async fn check_voters(ctx: &Context) -> Result<Finding> {
    let Some(leader) = ctx.find_active_member().await? else {
        bail!("no member leads");
    };
    let token = current_keys(ctx).await?.token;
    let servers = ctx.node(&leader)?.raft_configuration(&token).await?.servers;
    let voters = servers.iter().filter(|it| it.voter).count();
    Ok(if voters % 2 == 1 {
        Finding::pass(VOTERS, format!("the number of voters is odd: {voters}"))
    } else {
        Finding::warn(
            VOTERS,
            format!("the number of voters is even: {voters}"),
            "add or remove a member: with one voter less, the cluster survives as many failures",
        )
    })
}

/// Checks that every Job that the run suspended is resumed.
async fn check_jobs(ctx: &Context) -> Result<Finding> {
    let mut suspended = ctx.platform.find_automation().await?;
    suspended.retain(|it| it.suspended == Some(SuspendedBy::Run) && !it.reconciles);
    Ok(match suspended.first() {
        None => Finding::pass(AUTOMATION, "every suspended Job is resumed"),
        Some(first) => Finding::warn(
            AUTOMATION,
            format!(
                "Jobs that the run suspended and did not resume: {}, for example {first}",
                suspended.len()
            ),
            format!("resume each, for example: {}", first.command),
        ),
    })
}

/// Returns the members that answer, and log, an authenticated request by themselves.
async fn find_answering(ctx: &Context) -> Vec<String> {
    let Ok(keys) = current_keys(ctx).await else {
        return Vec::new();
    };
    let mut answering = Vec::new();
    // Other standbys forward the request, and their leader logs it.
    let leader = ctx.find_active_member().await.ok().flatten();
    for member in ctx.platform.members() {
        if (leader.as_ref() == Some(&member)
            || matches!(ctx.has_standby_reads(&member).await, Ok(true)))
            && let Ok(node) = ctx.node(&member)
            && node.lookup_self(&keys.token).await.is_ok()
        {
            answering.push(member);
        }
    }
    answering
}

/// Tests the programs of registered plugins on each member: Raft has copied only their catalog.
async fn check_plugin_files(ctx: &Context) -> Vec<Finding> {
    let (mut found, members) = (Findings::default(), ctx.platform.members());
    if members.len() > 1 {
        // Only a server with a plugin directory needs the token.
        let keys = current_keys(ctx).await;
        let keys = keys.unwrap_or_else(|_| Keys::of_shares(Vec::new()));
        check_plugins(ctx, &members, &keys, &mut found).await;
    }
    found.list
}

#[async_trait]
impl Action for CheckGuardRails {
    fn title(&self, _: &Context) -> String {
        "check the availability and audit settings of the new cluster".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "leader: GET sys/storage/raft/configuration",
            "each member: GET auth/token/lookup-self",
            "read the disruption budget, the Services, the suspended Jobs and the room for audit logs",
        ])
    }

    /// No finding stops the run: the migration is complete.
    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let or_warn = |id: &str, found: Result<Finding>| {
            found.unwrap_or_else(|error| Finding::unchecked(id, error))
        };
        let mut findings = Vec::new();
        // The summary names the voters as left out.
        if !ctx.lacks_token().await? {
            findings.push(or_warn(VOTERS, check_voters(ctx).await));
        }
        if ctx.platform.has_automation() {
            findings.push(or_warn(AUTOMATION, check_jobs(ctx).await));
        }
        let answering = find_answering(ctx).await;
        match ctx.platform.inspect_guard_rails(&answering).await {
            Ok(found) => findings.extend(found),
            Err(error) => findings.push(or_warn("raft-release", Err(error.into()))),
        }
        let plugins = check_plugin_files(ctx).await;
        findings.extend(plugins.iter().cloned());
        for finding in &findings {
            ctx.observer.observe(&Event::Check(finding.clone()));
        }
        let problems = findings.iter().filter(|it| it.status != CheckStatus::Pass);
        let summary = match problems.map(|it| &it.id).join(", ").as_str() {
            "" => "nothing to repair".to_owned(),
            ids => format!("to repair: {ids}"),
        };
        let jobs = ctx.platform.snapshot_jobs().await.ok();
        let jobs = jobs.filter(|it| !it.is_empty()).map(SnapshotJobs);
        let evidence = Evidence::new(summary)
            .with(&Checks(findings))
            .with_optional((!plugins.is_empty()).then_some(PluginFiles(plugins)));
        Ok(Observation::Done(evidence.with_optional(jobs)))
    }

    async fn apply(&self, _: &Context, _: Armed) -> Result<Outcome> {
        bail!("these checks change nothing")
    }
}
