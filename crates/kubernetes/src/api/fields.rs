//! Reads the optional fields of objects. A list, a map or a text that is absent is empty.

use std::collections::BTreeMap;

use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::{PersistentVolumeClaim, PodSpec, Service};

/// The labels of an object, or those that a selector asks for.
pub(crate) type Labels = BTreeMap<String, String>;

/// The label with the name of a StatefulSet's pod. The controller sets it.
pub(crate) const POD_NAME: &str = "statefulset.kubernetes.io/pod-name";
/// The label that closes a Service: no pod has it. Its value is the name of the StatefulSet.
pub(crate) const CLOSED: &str = "baoctl/closed";

/// Returns the `spec` of a StatefulSet's pods.
pub(crate) fn pod_of(set: &StatefulSet) -> Option<&PodSpec> {
    set.spec.as_ref()?.template.spec.as_ref()
}

/// Returns the labels of a StatefulSet's pods.
pub(crate) fn pod_labels(set: &StatefulSet) -> Labels {
    let labels = || set.spec.as_ref()?.template.metadata.clone()?.labels;
    labels().unwrap_or_default()
}

/// Iterates over the volume claim templates.
pub(crate) fn pvc_templates(set: &StatefulSet) -> impl Iterator<Item = &PersistentVolumeClaim> {
    let spec = set.spec.iter();
    spec.flat_map(|it| &it.volume_claim_templates).flatten()
}

/// Returns the labels by which a Service selects pods while it is open.
pub(crate) fn selector_of(service: &Service) -> Labels {
    let selector = service.spec.as_ref().and_then(|it| it.selector.clone());
    let mut selector = selector.unwrap_or_default();
    selector.remove(CLOSED);
    selector
}
