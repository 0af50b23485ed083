//! The labels on everything that baoctl creates.

use std::collections::BTreeMap;

use kube::ResourceExt;
use kube::api::ObjectMeta;

/// The label by which baoctl recognises its own objects.
pub(crate) const MANAGED_BY: &str = "app.kubernetes.io/managed-by";
/// The value of that label.
pub(crate) const OURS: &str = "baoctl";
/// The label with the release: several releases may share a namespace.
pub(crate) const RELEASE: &str = "baoctl/release";

/// Returns the labels of an object that belongs to a release's run.
pub(crate) fn labels(release: &str) -> BTreeMap<String, String> {
    [(MANAGED_BY, OURS), (RELEASE, release)]
        .map(|(label, value)| (label.to_owned(), value.to_owned()))
        .into()
}

/// Returns the metadata of a new object that belongs to a release's run.
pub(crate) fn own_metadata(name: &str, release: &str) -> ObjectMeta {
    ObjectMeta {
        name: Some(name.to_owned()),
        labels: Some(labels(release)),
        ..ObjectMeta::default()
    }
}

/// True if baoctl created the object.
pub(crate) fn is_ours(object: &impl ResourceExt) -> bool {
    object.labels().get(MANAGED_BY).is_some_and(|it| it == OURS)
}
