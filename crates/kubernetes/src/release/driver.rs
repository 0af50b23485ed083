//! The tools that change a release. Each has a file of its own; [`super::switch`] calls them.

use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;

use crate::automation::owners::is_applied_by_reconciler;
use crate::inspect::permissions::{HELM, MANIFESTS, Permission};

/// The annotation that `helm` sets on what it installs.
pub(super) const HELM_RELEASE: &str = "meta.helm.sh/release-name";

/// The tool that changes the release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DriverKind {
    /// `helm upgrade` and `helm rollback`.
    Helm,
    /// The same for a `HelmRelease` of Flux, with its patches and its record of the release.
    Flux,
    /// Server-side apply of objects that are generated from those in the cluster.
    Manifests,
    /// The operator, while the run waits.
    Manual,
}

impl DriverKind {
    /// All drivers.
    pub const ALL: [Self; 4] = [Self::Helm, Self::Flux, Self::Manifests, Self::Manual];

    /// Returns its name on the command line and in the journal.
    pub const fn name(self) -> &'static str {
        match self {
            Self::Helm => "helm",
            Self::Flux => "flux",
            Self::Manifests => "manifests",
            Self::Manual => "manual",
        }
    }

    /// Returns the driver of this name.
    pub fn named(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|it| it.name() == name)
    }

    /// True if `helm` changes the release and keeps its history.
    pub const fn uses_helm(self) -> bool {
        matches!(self, Self::Helm | Self::Flux)
    }

    /// Returns the driver for the release of this object, unless a `HelmRelease` makes it.
    ///
    /// Flux and Argo CD keep the annotation when they take an object over from `helm`.
    pub(crate) fn of_object(metadata: &ObjectMeta) -> Self {
        let annotations = metadata.annotations.as_ref();
        if annotations.is_some_and(|it| it.contains_key(HELM_RELEASE))
            && !is_applied_by_reconciler(metadata)
        {
            Self::Helm
        } else {
            Self::Manifests
        }
    }

    /// Returns the permissions that it needs besides those of every run.
    pub const fn permissions(self) -> &'static [Permission] {
        match self {
            Self::Helm | Self::Flux => &HELM,
            Self::Manifests => &MANIFESTS,
            Self::Manual => &[],
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    #[test]
    fn driver_is_found_by_its_name() {
        for kind in DriverKind::ALL {
            assert_eq!(DriverKind::named(kind.name()), Some(kind));
        }
        assert_eq!(DriverKind::named("other"), None);
    }

    #[test]
    fn driver_of_a_release_follows_from_its_objects() {
        let driver =
            |metadata: Value| DriverKind::of_object(&serde_json::from_value(metadata).unwrap());
        let annotations = json!({HELM_RELEASE: "openbao"});
        let of_helm = json!({"annotations": annotations, "labels": {
            "helm.toolkit.fluxcd.io/name": "openbao", "helm.toolkit.fluxcd.io/namespace": "vault"}});
        assert_eq!(driver(of_helm), DriverKind::Helm);
        let rendered = json!({"labels": {"app.kubernetes.io/managed-by": "Helm"}});
        assert_eq!(driver(rendered), DriverKind::Manifests);
        let argo_cd = json!({"annotations": annotations, "managedFields": [{"manager": "argocd-controller"}]});
        assert_eq!(driver(argo_cd), DriverKind::Manifests);
        let kustomize = json!({"annotations": annotations, "labels": {
            "kustomize.toolkit.fluxcd.io/name": "apps", "kustomize.toolkit.fluxcd.io/namespace": "flux-system"}});
        assert_eq!(driver(kustomize), DriverKind::Manifests);
    }
}
