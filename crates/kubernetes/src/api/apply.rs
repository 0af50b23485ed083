//! Server-side apply with baoctl as the field manager, and its conflicts with other managers.

use itertools::Itertools;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::api::{Api, Patch, PatchParams};
use kube::core::Status;
use serde_json::Value;

use super::client::{Cluster, call};
use super::objects::{Object, Payload};
use crate::automation::owners::is_reconciler;
use baoctl_core::journal::Armed;
use baoctl_platform::chart::fields::text;
use baoctl_platform::{Error, Result, refused};

/// The field manager's name.
pub(crate) const MANAGER: &str = "baoctl";
const CONFLICT: &str = "FieldManagerConflict";

/// A field that another manager owns and would lose.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FieldConflict {
    /// The field, for example `.spec.replicas of StatefulSet openbao`.
    pub(crate) field: String,
    /// Its manager.
    pub(crate) manager: String,
}

/// The ways to apply an object.
#[derive(Debug, Clone, Copy)]
pub(crate) enum ApplyMode<'a> {
    /// Changes nothing, and reports the conflicts.
    DryRun,
    /// Applies the object, unless there is a conflict that [`check_conflicts`] refuses.
    Apply(&'a Armed),
    /// Applies the object and takes the fields from other managers.
    Force(&'a Armed),
}

/// Changes some fields of an object by a JSON merge patch (RFC 7386): `null` removes one.
pub(crate) async fn merge_patch<K: Payload>(
    api: &Api<K>,
    name: &str,
    patch: &Value,
    doing: impl AsRef<str>,
    armed: &Armed,
) -> Result<()> {
    merge_or_try(api, name, patch, doing, Some(armed)).await
}

/// Sends a JSON merge patch; as a dry run without `armed`.
pub(crate) async fn merge_or_try<K: Payload>(
    api: &Api<K>,
    name: &str,
    patch: &Value,
    doing: impl AsRef<str>,
    armed: Option<&Armed>,
) -> Result<()> {
    let params = patch_params(MANAGER, armed);
    call(doing, api.patch(name, &params, &Patch::Merge(patch))).await?;
    Ok(())
}

/// Returns the parameters of a patch by this field manager: a dry run without `armed`.
pub(crate) fn patch_params(manager: &str, armed: Option<&Armed>) -> PatchParams {
    PatchParams {
        dry_run: armed.is_none(),
        ..PatchParams::apply(manager)
    }
}

/// Applies an object; returns it with the conflicts.
///
/// Fields that an `Update` by baoctl wrote, as scaling does, are no conflict.
pub(crate) async fn apply<K: Object>(
    cluster: &Cluster,
    body: &Value,
    mode: ApplyMode<'_>,
) -> Result<(K, Vec<FieldConflict>)> {
    let name = text(&body["metadata"]["name"]);
    let object = format!("{} {name}", text(&body["kind"]));
    let objects = cluster.api::<K>();
    let armed = match mode {
        ApplyMode::DryRun => None,
        ApplyMode::Apply(armed) | ApplyMode::Force(armed) => Some(armed),
    };
    let send = async |force| {
        let mut params = patch_params(MANAGER, armed);
        params.force = force;
        let sent = async {
            match objects.patch(name, &params, &Patch::Apply(body)).await {
                Ok(applied) => Ok(Ok(applied)),
                Err(kube::Error::Api(status)) if !conflicts_in(&status, &object).is_empty() => {
                    Ok(Err(conflicts_in(&status, &object)))
                }
                Err(error) => Err(error),
            }
        };
        call(format!("applying {object}"), sent).await
    };
    let mut conflicts = match send(false).await? {
        Ok(applied) => return Ok((applied, Vec::new())),
        Err(conflicts) => conflicts,
    };
    conflicts.retain(|it| it.manager != MANAGER);
    if matches!(mode, ApplyMode::Apply(_)) {
        check_conflicts(&conflicts)?;
    }
    match send(true).await? {
        Ok(applied) => Ok((applied, conflicts)),
        Err(conflicts) => Err(conflict_error(&conflicts)),
    }
}

/// Returns the conflicts in an answer, one per field and manager.
fn conflicts_in(status: &Status, object: &str) -> Vec<FieldConflict> {
    let causes = status.details.iter().flat_map(|it| &it.causes);
    let causes = causes.filter(|cause| cause.reason == CONFLICT);
    let conflicts = causes.map(|cause| {
        let manager = cause.message.split('"').nth(1);
        FieldConflict {
            field: format!("{} of {object}", cause.field),
            manager: manager.unwrap_or(&cause.message).to_owned(),
        }
    });
    conflicts.collect()
}

/// Refuses conflicts, except those with Flux and Argo CD.
///
/// A run suspends these before it changes a release.
pub(crate) fn check_conflicts(conflicts: &[FieldConflict]) -> Result<()> {
    let mut others = conflicts.to_vec();
    others.retain(|it| !is_reconciler(&it.manager));
    if others.is_empty() {
        return Ok(());
    }
    Err(conflict_error(&others))
}

/// Returns an error that says what to do about the conflicts.
fn conflict_error(conflicts: &[FieldConflict]) -> Error {
    let describe = |it: &FieldConflict| format!("{} belongs to {}", it.field, it.manager);
    let helm = if conflicts.iter().any(|it| it.manager == "helm") {
        " If helm manages the release, use --driver helm."
    } else {
        ""
    };
    refused!(
        "other field managers own fields that have to change: {}. Suspend what applies these objects until the run has ended: it \
         would restore file storage. Then repeat the command with --force-conflicts, which makes {MANAGER} the manager of \
         these fields.{helm}",
        conflicts.iter().map(describe).join(", ")
    )
}

/// True if baoctl has applied the object before.
pub(crate) fn is_applied(metadata: &ObjectMeta) -> bool {
    metadata.managed_fields.iter().flatten().any(|it| {
        it.manager.as_deref() == Some(MANAGER) && it.operation.as_deref() == Some("Apply")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn conflict_names_field_and_manager() {
        let status: Status = serde_json::from_value(serde_json::json!({
            "status": "Failure", "code": 409, "reason": "Conflict", "message": "Apply failed with 2 conflicts",
            "details": {"causes": [
                {"reason": "FieldManagerConflict", "field": ".spec.replicas",
                    "message": "conflict with \"kubectl-client-side-apply\" using apps/v1"},
                {"reason": "FieldManagerConflict", "field": ".spec.replicas",
                    "message": "conflict with \"baoctl\" with subresource \"scale\" using apps/v1"}]}
        }))
        .unwrap();
        let found = conflicts_in(&status, "StatefulSet bao");
        assert_eq!(found[0].field, ".spec.replicas of StatefulSet bao");
        assert_eq!(found[0].manager, "kubectl-client-side-apply");
        assert_eq!(found[1].manager, MANAGER);
        let said = conflict_error(&found[..1]).to_string();
        assert!(
            said.contains("belongs to kubectl-client-side-apply"),
            "{said}"
        );
        assert!(said.contains("--force-conflicts") && !said.contains("--driver helm"));
    }

    #[test]
    fn fields_of_suspended_reconcilers_are_taken_over() {
        let conflict = |manager: &str| FieldConflict {
            field: ".spec.replicas of StatefulSet bao".to_owned(),
            manager: manager.to_owned(),
        };
        let mut found = vec![
            conflict("argocd-controller"),
            conflict("kustomize-controller"),
        ];
        check_conflicts(&found).unwrap();
        found.push(conflict("kubectl-client-side-apply"));
        let error = check_conflicts(&found).unwrap_err().to_string();
        assert!(
            error.contains("kubectl") && !error.contains("argocd"),
            "{error}"
        );
    }

    #[test]
    fn conflict_of_versions_is_not_a_field_conflict() {
        let status: Status = serde_json::from_value(serde_json::json!({
            "status": "Failure", "code": 409, "reason": "Conflict", "message": "the object has been modified"
        }))
        .unwrap();
        assert!(conflicts_in(&status, "x").is_empty());
    }
}
