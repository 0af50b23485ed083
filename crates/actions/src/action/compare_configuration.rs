//! Compares mounts, auth methods, policies and audit devices of each voter with the source's.
//!
//! Clients are served by then, and may have changed them. A client that removes a mount removes its
//! entries too, so only a mount that is gone beside its entries is a loss.

use std::collections::BTreeSet;

use itertools::Itertools;

use super::prelude::*;
use super::support::auto_unseal::skip_without_token;
use super::support::cluster::{can_read, start_cluster};
use super::support::configuration::{
    find_audit_differences, find_changes_of_clients, find_unserved,
};
use super::support::parity::list_with_entries;
use super::support::parity::replication::StoreDigests;
use baoctl_core::model::counted;
use baoctl_storage::changes::MountPaths;

/// See [`super::ActionSpec::CompareConfiguration`].
pub struct CompareConfiguration;

#[async_trait]
impl Action for CompareConfiguration {
    fn title(&self, _: &Context) -> String {
        "compare mounts, auth methods, policies and audit devices on each voter".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "each member that is down or sealed: start and unseal",
            "each member: GET sys/mounts, sys/auth, sys/audit; LIST sys/policies/acl; lookup-self",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if let Some(skipped) = skip_without_token(ctx).await? {
            return Ok(skipped);
        }
        if ctx.auto_seal().is_some() && ctx.find::<Configuration>().is_none() {
            let why = "left out: the source did not show them, and only its seal opens them";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        Ok(Observation::of_fact(ctx, |same: &MatchingConfiguration| {
            let members = same.members.join(", ");
            Evidence::new(format!("{members} are configured like the source")).with(same)
        }))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let mut expected: Configuration = ctx.fact()?;
        let is_declared = ctx.find::<Source>().is_some_and(|it| it.without_audit);
        if is_declared {
            expected.audit = ctx.platform.release().await?.audit;
        }
        let old = ctx.find_source_keys().await?;
        start_cluster(ctx, &old, &armed).await?;
        let (mut members, mut unaudited, mut unserved) =
            (Vec::new(), Vec::new(), MountPaths::new());
        let (mut new, mut changed) = (BTreeSet::new(), BTreeSet::new());
        let has_children = !expected.namespaces.is_empty();
        for member in ctx.platform.members() {
            if !can_read(ctx, &member, &old.token).await? {
                continue;
            }
            let node = ctx.node(&member)?;
            let mut found = read_tables(node.as_ref(), &old.token).await?;
            if has_children {
                found.namespaces = read_namespaces_with(node.as_ref(), &old.token, true).await?;
            }
            new.extend(&name_all(&found) - &name_all(&expected));
            changed.extend(find_changes_of_clients(&expected, &found));
            unserved.extend(find_unserved(&expected, &found));
            let audit = find_audit_differences(&expected, &found);
            unaudited.extend(audit.iter().map(|it| format!("{member}: {it}")));
            members.push(member);
        }
        refuse_lost_mounts(ctx, unserved, &old.token).await?;
        ensure!(
            unaudited.is_empty(),
            "the cluster is not audited like the source: {}. Enable the device as it was, then resume",
            unaudited.join("; ")
        );
        let audit = match counted(expected.audit.len(), "audit device") {
            count if is_declared => format!(" as on the source, {count} as the release declares"),
            count => format!(", {count} as on the source"),
        };
        let mut summary = format!(
            "{}, {}, {}{audit}; the old token is valid",
            counted(expected.mounts.len(), "mount"),
            counted(expected.auth.len(), "auth method"),
            counted(expected.policies.len(), "policy")
        );
        if has_children {
            let children = counted(expected.namespaces.len(), "child namespace");
            summary = format!("{summary}; the same in {children}");
        }
        if !new.is_empty() {
            summary = format!("{summary}; created since: {}", new.iter().join(", "));
        }
        if !changed.is_empty() {
            let changed = format!("changed since the unseal: {}", changed.iter().join(", "));
            summary = format!("{summary}; {changed}");
            ctx.note(Level::Warn, changed);
        }
        Ok(Evidence::new(summary)
            .with(&MatchingConfiguration { members })
            .into())
    }
}

/// Refuses a cluster that still stores entries of mounts which a member does not serve.
async fn refuse_lost_mounts(
    ctx: &Context,
    unserved: MountPaths,
    token: &SecretString,
) -> Result<()> {
    if unserved.is_empty() {
        return Ok(());
    }
    let leader = ctx.node(&ctx.await_active_member().await?)?;
    let store = StoreDigests::read(ctx, leader.as_ref(), token).await?;
    let lost = list_with_entries(&store, unserved).await?;
    ensure!(
        lost.is_empty(),
        Remedy::LeaveCluster,
        "the cluster has the entries of {}, and does not serve them. The source's data is \
         unchanged: see `baoctl docs roll-back`",
        lost.join(", ")
    );
    Ok(())
}

/// Names the mounts, auth methods, audit devices and child namespaces of a server.
fn name_all(of: &Configuration) -> BTreeSet<String> {
    let mounts = of.mounts.keys().map(|path| format!("mount {path}"));
    let auth = of.auth.keys().map(|path| format!("auth method {path}"));
    let audit = of.audit.keys().map(|path| format!("audit device {path}"));
    let children = of.namespaces.keys();
    let children = children.map(|path| format!("namespace {path}"));
    mounts.chain(auth).chain(audit).chain(children).collect()
}
