//! The released functions of this layer. Each converts its context and its error.

use super::{Checked, fail_requirement, internal, run_preflight};
use crate::context::{Context, Result, Source};
use crate::gitops::Release;
use crate::platform::{Automation, Platform};

/// Runs every check. An error means that a check could not be made at all.
pub async fn run_checks(ctx: &Context) -> Result<Checked> {
    Ok(run_preflight(&ctx.into()).await?.0)
}

/// Adds the failure of an action that lacks something, for example its program.
pub fn add_missing_requirement(ctx: &Context, why: String, checked: &mut Checked) {
    fail_requirement(&ctx.into(), why, checked);
}

/// Returns what would start a stopped source again, but for what the run itself suspends.
pub async fn find_source_reconcilers(ctx: &Context) -> Result<Vec<Automation>> {
    Ok(internal::find_source_reconcilers(&ctx.into()).await?)
}

/// Returns the reconcilers of the source: first those that manage the target, too.
pub async fn split_source_reconcilers(ctx: &Context) -> Result<(Vec<Automation>, Vec<Automation>)> {
    Ok(internal::split_source_reconcilers(&ctx.into()).await?)
}

/// Returns the file of the repository that has the unseal key of the cluster, if there is one.
pub async fn compare_unseal_key(ctx: &Context) -> Result<Option<String>> {
    Ok(internal::compare_unseal_key(&ctx.into()).await?)
}

/// Returns the release as the repository should have it.
pub fn wanted_release(ctx: &Context, source: Option<&Source>) -> Release {
    internal::wanted_release(&ctx.into(), source)
}

/// Describes the data of each member that has any. `own` is the cluster to be restored.
pub async fn find_existing_data(platform: &dyn Platform, own: &str) -> Result<Vec<String>> {
    Ok(internal::find_existing_data(platform, own).await?)
}
