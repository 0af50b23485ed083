//! Checks of the Git repository that the release comes from.

use serde_json::Value;

use super::Findings;
use crate::context::{
    Context, Error, FormerShares, Request, Result, RunInputs, Source, UNSEAL_KEY, blocking, fact,
    name_image,
};
use baoctl_core::journal::State;
use baoctl_core::model::RESOLVE_HAZARD;
use baoctl_gitops::{GitPlan, LiveRelease, Release, UnsealField, Update};
use baoctl_platform::standbys::ConsistentReads;
use baoctl_platform::{Automation, Platform, RaftSwitch, SealStage, SecretName};

const HINT: &str = "correct that, or leave out --repo and run `baoctl land` afterwards";

/// Returns the release as the repository should have it.
pub fn wanted_release(ctx: &Context, source: Option<&Source>) -> Release {
    let target = ctx.platform.target();
    let repository = ctx.inputs.repository.as_ref();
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

/// Returns what a request changes in Git.
pub async fn wanted_update(
    platform: &dyn Platform,
    request: &Request,
    state: &State,
) -> baoctl_platform::Result<Update> {
    let mut key = None;
    if fact::<FormerShares>(state).is_some() {
        let (secret, field) = platform.unseal_field();
        let fields = platform.secret(SecretName::Unseal).await?;
        let value = fields.and_then(|mut it| it.remove(UNSEAL_KEY));
        key = value.map(|value| UnsealField {
            secret: secret.to_owned(),
            field: field.to_owned(),
            value,
        });
    }
    let servers = name_image(
        state,
        &RunInputs::of_run(state),
        &request.change_at(SealStage::Done),
    );
    Ok(Update { servers, key })
}

/// Reads the release as it runs; `None` outside of Kubernetes.
pub async fn read_live(platform: &dyn Platform) -> baoctl_platform::Result<Option<LiveRelease>> {
    let Some(release) = platform.in_cluster() else {
        return Ok(None);
    };
    let installed = release.read_installed().await?;
    Ok(installed.map(|(set, config, values)| LiveRelease {
        set,
        image: release.get_image().map(str::to_owned),
        config,
        values,
    }))
}

/// Returns what Git is to get of the run so far; `None` without a repository.
pub async fn plan_repository(ctx: &Context) -> Result<Option<GitPlan>> {
    let Some(path) = ctx.inputs.repository.as_ref().map(|it| it.path.clone()) else {
        return Ok(None);
    };
    let mut plan = GitPlan::new(path, wanted_release(ctx, ctx.find().as_ref()));
    plan.tried = ctx.find();
    plan.reads = ConsistentReads::of(ctx.platform.as_ref()).cloned();
    if let Some(request) = &ctx.inputs.request {
        plan.update = Some(wanted_update(ctx.platform.as_ref(), request, &ctx.state).await?);
    } else if !ctx.state.is_rolling_back() {
        plan.live = read_live(ctx.platform.as_ref()).await?;
    }
    Ok(Some(plan))
}

/// Lists the reconcilers that apply the unseal Secret, each with the commit that it has fetched.
pub async fn list_key_writers(ctx: &Context) -> Result<Vec<(Automation, Option<String>)>> {
    match ctx.platform.in_cluster() {
        Some(release) => Ok(release.list_key_writers().await?),
        None => Ok(Vec::new()),
    }
}

/// Checks that the repository can be changed, and that it has the unseal key of the cluster.
pub(super) async fn check(ctx: &Context, findings: &mut Findings) -> Result<()> {
    let Some(mut plan) = plan_repository(ctx).await? else {
        return Ok(());
    };
    // The result is compared with a switch that keeps the version.
    plan.release = wanted_release(ctx, None);
    let maker = ctx.platform.find_maker().await?;
    let prepared = blocking(move || {
        let change = baoctl_gitops::check_is_current(&plan.root).and_then(|()| plan.prepare());
        let helm_release = change.as_ref().ok().and_then(|it| it.helm_release.clone());
        let compare = |change| match &maker {
            Some(maker) => {
                baoctl_gitops::compare_maker(&plan.root, &change, maker).map(|()| change)
            }
            None => Ok(change),
        };
        Result::Ok((change.and_then(compare), helm_release))
    });
    let (change, helm_release) = prepared.await?;
    let id = "repository-change";
    match change {
        Ok(_) if matches!(ctx.inputs.request, Some(Request::Keys(_))) => {
            findings.pass(id, "new keys change no values");
        }
        Ok(change) if change.is_empty() => findings.pass(id, change.describe_empty()),
        Ok(change) => {
            findings.pass(id, change.titles.join("; "));
            for note in change.notes {
                let hint = if change.hazards.contains(&note) {
                    RESOLVE_HAZARD
                } else {
                    "look at it before you merge the change"
                };
                findings.warn(id, note, hint);
            }
        }
        Err(error) => findings.fail(id, error.to_string(), HINT),
    }
    if let Some(spec) = helm_release {
        check_chart(ctx, &spec, findings).await;
    }

    let id = "repository-unseal-key";
    match compare_unseal_key(ctx).await {
        Ok(file) => {
            if let Some(file) = &file {
                findings.pass(id, format!("{file} has the key of the cluster"));
            }
            check_new_key(ctx, file, findings).await?;
        }
        Err(error @ Error::Repository(_)) => {
            let hint =
                "put the key that unseals the server into that file: Flux writes it to the cluster";
            findings.fail(id, error.to_string(), hint);
        }
        Err(error) => return Err(error),
    }
    Ok(())
}

/// Checks that Git can follow a run that may write to the unseal Secret. `file` has its copy.
async fn check_new_key(ctx: &Context, file: Option<String>, findings: &mut Findings) -> Result<()> {
    let may_write = match &ctx.inputs.request {
        Some(Request::Keys(_)) => true,
        Some(Request::Seal(seal, _)) => !seal.stanza.is_empty(),
        _ => false,
    };
    let Some(repository) = ctx.inputs.repository.as_ref().filter(|_| may_write) else {
        return Ok(());
    };
    let id = "repository-new-key";
    let Some(file) = file else {
        if let Some((writer, _)) = list_key_writers(ctx).await?.first() {
            let found = format!(
                "{writer} applies the unseal Secret, and Git has no such Secret that SOPS has encrypted"
            );
            let hint =
                "if the run changes the Secret, change its source by hand before that is resumed";
            findings.warn(id, found, hint);
        }
        return Ok(());
    };
    let (path, release) = (repository.path.clone(), wanted_release(ctx, None));
    let (name, field) = ctx.platform.unseal_field();
    let place = (name.to_owned(), field.to_owned());
    match blocking(move || baoctl_gitops::try_secret(&path, &release, (&place.0, &place.1))).await {
        Ok(()) => findings.pass(id, format!("`sops` can replace the key in {file}")),
        Err(error) => findings.fail(id, error.to_string(), HINT),
    }
    Ok(())
}

/// Checks that the chart, with the changed values of Git, makes the switch to Raft.
async fn check_chart(ctx: &Context, spec: &Value, findings: &mut Findings) {
    let (id, switch) = ("repository-chart", RaftSwitch::new(ctx.replicas, None));
    match ctx.platform.preview_helm_release(spec, &switch).await {
        Ok(None) => {}
        Ok(Some(problems)) if problems.is_empty() => {
            let message = "with the changed values, the chart renders the release on Raft";
            findings.pass(id, message);
        }
        Ok(Some(problems)) => {
            let problems = problems.join("; ");
            let found = format!("Git would not match the migrated release: {problems}");
            findings.fail(id, found, HINT);
        }
        Err(error) => findings.fail(id, error.to_string(), HINT),
    }
}

/// Returns the file of the repository that has the unseal key of the cluster, if there is one.
///
/// It refuses another key in Git, which Flux would write to the cluster.
pub async fn compare_unseal_key(ctx: &Context) -> Result<Option<String>> {
    let Some(repository) = &ctx.inputs.repository else {
        return Ok(None);
    };
    let (path, release) = (repository.path.clone(), wanted_release(ctx, None));
    let secret = ctx.platform.secret(SecretName::Unseal).await?;
    let Some(key) = secret.and_then(|mut it| it.remove(UNSEAL_KEY)) else {
        return Ok(None);
    };
    let (name, field) = ctx.platform.unseal_field();
    let place = (name.to_owned(), field.to_owned());
    blocking(move || baoctl_gitops::compare_secret(&path, &release, (&place.0, &place.1), &key))
        .await
}
