//! Ends a rollback with the commit that undoes the run's change in Git.

use super::prelude::*;
use super::support::release::describe_merge;
use baoctl_checks::check::plan_repository;

/// The kind of [`ReturnRepository`] in the journal.
pub const RETURN_REPOSITORY: &str = "return-repository";

/// The last action of a rollback with a repository. It has only an undo.
pub struct ReturnRepository;

/// Commits the return, and says what to do with it; `None` if the checkout lacks the run's change.
async fn commit_return(ctx: &Context) -> Result<Option<String>> {
    let Some(plan) = plan_repository(ctx).await? else {
        return Ok(None);
    };
    let (now, run) = (ctx.platform.release().await?, ctx.run);
    let committed = blocking(move || -> baoctl_gitops::Result<_> {
        baoctl_gitops::check_is_current(&plan.root)?;
        if !baoctl_gitops::has_undone_change(&plan, &now)? {
            return Ok(None);
        }
        let (change, branch) = baoctl_gitops::prepare_return(&plan, run)?;
        if !baoctl_gitops::has_branch(&plan.root, &branch.name)? {
            baoctl_gitops::commit(&plan.root, &change, &branch)?;
        }
        let result = format!("branch {} undoes the change in Git", branch.name);
        let task = describe_merge(&result, &plan.root, &change, &branch);
        Ok(Some((task, change.hazards)))
    });
    let Some((task, hazards)) = committed.await? else {
        return Ok(None);
    };
    for hazard in hazards {
        ctx.note(Level::Warn, format!("hazard of the merge: {hazard}"));
    }
    Ok(Some(task))
}

#[async_trait]
impl Action for ReturnRepository {
    fn title(&self, _: &Context) -> String {
        "the merged change in Git".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(Vec::new())
    }

    async fn observe(&self, _: &Context) -> Result<Observation> {
        Ok(Observation::Pending)
    }

    async fn apply(&self, _: &Context, _: Armed) -> Result<Outcome> {
        bail!("only a rollback undoes a change in Git")
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "if the checkout has the run's change: git commit its undo to a new branch"
        ])
    }

    /// A repository that moved or changed does not stop a rollback.
    async fn undo(&self, ctx: &Context, _: Armed) -> Result<Remark> {
        Ok(match commit_return(ctx).await {
            Ok(Some(task)) => Remark::task(task),
            Ok(None) => {
                "the checkout does not have it. If it is merged, pull and run `baoctl land`".into()
            }
            Err(error) => Remark::task(format!(
                "if the run's change is merged, undo it in Git with `baoctl land`. The rollback could not: {error}"
            )),
        })
    }
}
