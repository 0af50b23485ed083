//! Compares mounts, auth methods, policies and audit devices of each voter with the source's.

use std::collections::BTreeSet;

use super::prelude::*;
use super::support::auto_unseal::skip_without_token;
use super::support::cluster::{can_read, start_cluster};
use super::support::configuration::{find_differences, read_configuration};
use baoctl_core::model::counted;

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
        let (mut members, mut differences, mut new) = (Vec::new(), Vec::new(), BTreeSet::new());
        let has_children = !expected.namespaces.is_empty();
        for member in ctx.platform.members() {
            if !can_read(ctx, &member, &old.token).await? {
                continue;
            }
            let node = ctx.node(&member)?;
            let found = read_configuration(node.as_ref(), &old.token, has_children).await?;
            new.extend(&name_all(&found) - &name_all(&expected));
            let found = find_differences(&expected, &found);
            differences.extend(found.iter().map(|it| format!("{member}: {it}")));
            members.push(member);
        }
        ensure!(
            differences.is_empty(),
            "the cluster differs from the source: {}",
            differences.join("; ")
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
            let new: Vec<String> = new.into_iter().collect();
            summary = format!("{summary}; created since: {}", new.join(", "));
        }
        Ok(Evidence::new(summary)
            .with(&MatchingConfiguration { members })
            .into())
    }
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
