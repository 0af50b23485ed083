//! Checks of the Git repository that the release comes from.

use serde_json::Value;

use super::Findings;
use crate::context::{Context, Error, Result, Source, UNSEAL_KEY, blocking};
use crate::gitops::{self, Release};
use crate::platform::{RaftSwitch, SecretName};

const HINT: &str = "correct that, or leave out --repo and run `baoctl land` afterwards";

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
        let change =
            gitops::check_is_current(&path).and_then(|()| gitops::prepare(&path, &release, false));
        let helm_release = change.as_ref().ok().and_then(|it| it.helm_release.clone());
        let compare = |change| match &maker {
            Some(maker) => gitops::compare_maker(&path, &change, maker).map(|()| change),
            None => Ok(change),
        };
        Result::Ok((change.and_then(compare), helm_release))
    });
    let (change, helm_release) = prepared.await?;
    match change {
        Ok(change) if change.is_empty() => {
            findings.pass("repository-change", change.describe_empty());
        }
        Ok(change) => {
            findings.pass("repository-change", change.titles.join("; "));
            for note in change.notes {
                let hint = "look at it before you merge the change";
                findings.warn("repository-change", note, hint);
            }
        }
        Err(error) => findings.fail("repository-change", error.to_string(), HINT),
    }
    if let Some(spec) = helm_release {
        check_chart(ctx, &spec, findings).await;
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

/// Checks that the chart, with the changed values of Git, makes the switch to Raft.
async fn check_chart(ctx: &Context, spec: &Value, findings: &mut Findings) {
    let (id, switch) = ("repository-chart", RaftSwitch::new(ctx.replicas, None));
    match ctx.platform.preview_helm_release(spec, &switch).await {
        Ok(None) => {}
        Ok(Some(problems)) if problems.is_empty() => {
            findings.pass(
                id,
                "with the changed values, the chart renders the release on Raft",
            );
        }
        Ok(Some(problems)) => {
            let found = format!(
                "Git would not match the migrated release: {}",
                problems.join("; ")
            );
            findings.fail(id, found, HINT);
        }
        Err(error) => findings.fail(id, error.to_string(), HINT),
    }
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
