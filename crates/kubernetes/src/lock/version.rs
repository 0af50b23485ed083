//! Writes an object only over the version that was read.
//!
//! The calls need no `Armed`: the lock and the journal copy have to exist before anything is armed.

use kube::ResourceExt;
use kube::api::{DeleteParams, PostParams, Preconditions};

use crate::api::client::{Cluster, call, ignore_missing, ignore_status};
use crate::api::objects::Object;
use baoctl_platform::Result;

/// Replaces the version that the object names, or creates it if it names none.
///
/// Returns `None` if another process wrote at the same time.
pub(super) async fn write<K: Object>(cluster: &Cluster, object: &K) -> Result<Option<K>> {
    let (kind, name) = (K::kind(&()), object.name_any());
    let (objects, params) = (cluster.api::<K>(), PostParams::default());
    let written = if object.resource_version().is_some() {
        let doing = format!("updating {kind} {name}");
        call(doing, objects.replace(&name, &params, object)).await
    } else {
        let doing = format!("creating {kind} {name}");
        call(doing, objects.create(&params, object)).await
    };
    ignore_status(written, &[404, 409])
}

/// Deletes exactly this version of an object; succeeds if there is none.
pub(super) async fn delete<K: Object>(cluster: &Cluster, object: &K) -> Result<()> {
    let name = object.name_any();
    let params = DeleteParams::default().preconditions(Preconditions {
        uid: object.uid(),
        resource_version: object.resource_version(),
    });
    let doing = format!("deleting {} {name}", K::kind(&()));
    ignore_missing(call(doing, cluster.api::<K>().delete(&name, &params)).await).map(drop)
}
