//! Commits the release as it runs to the Git repository that it comes from.

use std::path::{Path, PathBuf};

use super::prelude::*;
use super::support::release::describe_merge;
use baoctl_checks::check::{plan_repository, wanted_release};
use baoctl_gitops::{Branch, Change};
use baoctl_platform::SealStage;

/// See [`super::ActionSpec::WriteRepository`].
pub struct WriteRepository;

fn has_change() -> Evidence {
    Evidence::new("the repository has it").with(&InRepository(true))
}

/// Prepares the change; `None` if the repository has it. The branch may exist already.
async fn prepare(ctx: &Context) -> Result<Option<(PathBuf, Change, Branch)>> {
    let Some(plan) = plan_repository(ctx).await? else {
        return Ok(None);
    };
    ctx.meter.waiting("the repository to be rendered");
    let (change, plan) = blocking(move || plan.prepare().map(|it| (it, plan))).await?;
    let branch = plan.name_branch(&change, Some(ctx.run));
    Ok((!change.is_empty()).then_some((plan.root, change, branch)))
}

fn describe(root: &Path, change: &Change, branch: &Branch) -> String {
    describe_merge(&format!("branch {}", branch.name), root, change, branch)
}

#[async_trait]
impl Action for WriteRepository {
    fn title(&self, ctx: &Context) -> String {
        let what = match ctx.inputs.request {
            None | Some(Request::Restart) => "the release on Raft",
            Some(Request::Version(_)) => "the release's new version",
            Some(Request::Seal(..)) => "the release's new seal",
            Some(Request::Keys(_)) => "the release's encrypted unseal Secret",
        };
        format!("commit {what} to its Git repository")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let Some((path, change, branch)) = prepare(ctx).await? else {
            return Ok(Vec::new());
        };
        let name = branch.name;
        let titles = change.titles.iter().map(|it| format!("{name}: {it}"));
        let path = path.display();
        let calls = calls!["git commit to a new branch in {path}"];
        Ok(calls.into_iter().chain(titles).collect())
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.inputs.repository.is_none() {
            let why = "no repository was named with --repo";
            return Ok(Observation::NotApplicable(why.to_owned()));
        }
        let Some((path, change, branch)) = prepare(ctx).await? else {
            return Ok(Observation::Done(has_change()));
        };
        let is_done = baoctl_gitops::has_branch(&path, &branch.name)?;
        Ok(Observation::done_if(
            is_done,
            describe(&path, &change, &branch),
        ))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        let Some((path, change, branch)) = prepare(ctx).await? else {
            return Ok(has_change().into());
        };
        let summary = describe(&path, &change, &branch);
        let started_on = ctx
            .inputs
            .repository
            .as_ref()
            .and_then(|it| it.branch.clone());
        blocking(move || {
            // The checkout may have changed since the run began.
            baoctl_gitops::check_is_current(&path)?;
            baoctl_gitops::check_branch(&path, started_on.as_deref())?;
            baoctl_gitops::commit(&path, &change, &branch)
        })
        .await?;
        Ok(Evidence::new(summary).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let repository = ctx.inputs.repository.iter();
        let remove = |_| "git branch --delete the change, unless it is merged".to_owned();
        Ok(repository.map(remove).collect())
    }

    /// A repository that moved or changed does not stop a rollback.
    async fn undo(&self, ctx: &Context, _: Armed) -> Result<Remark> {
        let Some(path) = ctx.inputs.repository.as_ref().map(|it| it.path.clone()) else {
            return Ok("nothing to undo".into());
        };
        let release = wanted_release(ctx, None);
        let (branch, effect) = match &ctx.inputs.request {
            Some(request) => (
                Branch::name_update(&release, &request.change_at(SealStage::Done), ctx.run),
                "bring the change back",
            ),
            None => (Branch::of_run(&release, ctx.run), "start an empty server"),
        };
        let name = branch.clone();
        let removed = blocking(move || -> baoctl_gitops::Result<_> {
            // The commit that undoes it needs it: a squash may have lost its message.
            if !baoctl_gitops::has_branch(&path, &name)? || baoctl_gitops::is_merged(&path, &name)?
            {
                return Ok(None);
            }
            baoctl_gitops::remove_branch(&path, &name).map(Some)
        });
        Ok(match removed.await {
            Ok(None) => format!("branch {branch} is merged or gone").into(),
            Ok(Some(false)) => format!("branch {branch} is removed").into(),
            Ok(Some(true)) => format!(
                "branch {branch} is removed here. It was pushed: close its pull request, because the merge would {effect}"
            ).into(),
            Err(error) => format!("branch {branch} stays: {error}").into(),
        })
    }
}
