//! Checks of the Git repository that the release comes from.

use super::Findings;
use crate::context::{Context, Error, Result, Source, UNSEAL_KEY, blocking};
use crate::gitops::{self, Release};
use crate::platform::SecretName;

/// Returns the release as the repository should have it.
pub fn wanted_release(ctx: &Context, source: Option<&Source>) -> Release {
    let target = ctx.platform.target();
    let repository = ctx.repository.as_ref();
    Release {
        name: target.release,
        namespace: target.namespace,
        replicas: ctx.replicas,
        max_entry_size: source.and_then(|it| it.max_entry_size),
        version: source.and_then(|it| it.downgrade.clone()),
        cluster: repository.and_then(|it| it.cluster.clone()),
        context: target.context,
    }
}

/// Checks that the repository can be changed, and that it has the unseal key of the cluster.
pub(super) async fn check(ctx: &Context, findings: &mut Findings) -> Result<()> {
    let Some(repository) = &ctx.repository else {
        return Ok(());
    };
    let (path, release) = (repository.path.clone(), wanted_release(ctx, None));
    let maker = ctx.platform.find_maker().await?;
    let prepared = blocking(move || {
        let prepare = || {
            gitops::check_is_current(&path)?;
            let change = gitops::prepare(&path, &release, false)?;
            if let Some(maker) = &maker {
                gitops::compare_maker(&path, &change, maker)?;
            }
            gitops::Result::Ok(change)
        };
        Result::Ok(prepare())
    });
    let hint = "correct that, or leave out --repo and run `baoctl land` afterwards";
    match prepared.await? {
        Ok(change) if change.is_empty() => {
            findings.pass(
                "repository-change",
                "the repository has the release on Raft",
            );
        }
        Ok(change) => {
            findings.pass("repository-change", change.titles.join("; "));
            for note in change.notes {
                let hint = "look at it before you merge the change";
                findings.warn("repository-change", note, hint);
            }
        }
        Err(error) => findings.fail("repository-change", error.to_string(), hint),
    }

    let id = "repository-unseal-key";
    match compare_unseal_key(ctx).await {
        Ok(None) => {}
        Ok(Some(file)) => findings.pass(id, format!("{file} has the key of the cluster")),
        Err(error @ Error::Repository(_)) => {
            let hint =
                "put the key that unseals the server into that file: Flux writes it to the cluster";
            findings.fail(id, error.to_string(), hint);
        }
        Err(error) => return Err(error),
    }
    Ok(())
}

/// Returns the file of the repository that has the unseal key of the cluster, if there is one.
///
/// It refuses another key in Git, which Flux would write to the cluster.
pub async fn compare_unseal_key(ctx: &Context) -> Result<Option<String>> {
    let Some(repository) = &ctx.repository else {
        return Ok(None);
    };
    let (path, release) = (repository.path.clone(), wanted_release(ctx, None));
    let secret = ctx.platform.secret(SecretName::Unseal).await?;
    let Some(key) = secret.and_then(|mut it| it.remove(UNSEAL_KEY)) else {
        return Ok(None);
    };
    let (name, field) = ctx.platform.unseal_field();
    let place = (name.to_owned(), field.to_owned());
    blocking(move || gitops::compare_secret(&path, &release, (&place.0, &place.1), &key)).await
}
