//! Reads, creates and deletes objects in the release's namespace by their kind and name.

use std::fmt::Debug;
use std::time::Duration;

use futures_util::future::try_join_all;
use k8s_openapi::NamespaceResourceScope;
use kube::api::{DeleteParams, ListParams, PostParams, Preconditions};
use kube::{Resource, ResourceExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::client::{Cluster, call, change, ignore_missing};
use super::labels::is_ours;
use super::wait::{POLL_INTERVAL, wait_until};
use baoctl_core::journal::Armed;
use baoctl_core::model::name_wait;
use baoctl_platform::{Result, bail, ensure, refused};

/// Time for an object to go after it was deleted.
pub(crate) const DELETE_TIMEOUT: Duration = Duration::from_mins(1);

/// A value that the client can send and receive.
pub trait Payload: Clone + Debug + Serialize + DeserializeOwned + Send + Sync {}

impl<K: Clone + Debug + Serialize + DeserializeOwned + Send + Sync> Payload for K {}

/// An object in a namespace.
pub trait Object: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Payload {}

impl<K: Resource<Scope = NamespaceResourceScope, DynamicType = ()> + Payload> Object for K {}

/// Converts JSON to an object of the API.
pub(crate) fn from_json<K: DeserializeOwned>(object: Value) -> Result<K> {
    serde_json::from_value(object)
        .map_err(|error| refused!("cannot build an object for the cluster: {error}"))
}

/// Returns the parameters that delete an object only if it still has this uid.
pub(crate) fn with_uid(uid: Option<String>) -> DeleteParams {
    DeleteParams::default().preconditions(Preconditions {
        uid,
        resource_version: None,
    })
}

impl Cluster {
    /// Reads an object that has to exist.
    pub async fn get<K: Object>(&self, name: &str) -> Result<K> {
        let doing = format!("reading {} {name}", K::kind(&()));
        call(doing, self.api::<K>().get(name)).await
    }

    /// Reads an object; `None` if it does not exist.
    pub async fn find<K: Object>(&self, name: &str) -> Result<Option<K>> {
        ignore_missing(self.get(name).await)
    }

    /// Lists the objects of a kind.
    pub async fn list<K: Object>(&self) -> Result<Vec<K>> {
        let doing = format!("listing {}", K::plural(&()));
        let found = call(doing, self.api::<K>().list(&ListParams::default())).await?;
        Ok(found.items)
    }

    /// Creates an object.
    pub async fn create<K: Object>(&self, object: &K, armed: &Armed) -> Result<K> {
        let doing = format!("creating {} {}", K::kind(&()), object.name_any());
        let params = PostParams::default();
        change(armed, doing, self.api::<K>().create(&params, object)).await
    }

    /// Deletes an object without waiting; succeeds if there is none.
    pub(crate) async fn delete<K: Object>(
        &self,
        name: &str,
        params: &DeleteParams,
        armed: &Armed,
    ) -> Result<()> {
        let doing = format!("deleting {} {name}", K::kind(&()));
        ignore_missing(change(armed, doing, self.api::<K>().delete(name, params)).await).map(drop)
    }

    /// Deletes an object that baoctl created, and waits until it is gone.
    pub async fn discard<K: Object>(&self, name: &str, grace: u32, armed: &Armed) -> Result<()> {
        let what = format!("{} {name}", K::kind(&()));
        let Some(found) = self.find::<K>(name).await? else {
            return Ok(());
        };
        if !is_ours(&found) {
            bail!("{what} exists and was not created by baoctl; rename or remove it, then resume");
        }
        let params = DeleteParams::default().grace_period(grace);
        self.delete::<K>(name, &params, armed).await?;
        ensure!(
            self.await_gone::<K>(name, DELETE_TIMEOUT).await?,
            "{what} still exists {} s after it was deleted",
            DELETE_TIMEOUT.as_secs()
        );
        Ok(())
    }

    /// Discards several objects at the same time, without a grace period.
    pub(crate) async fn discard_all<K: Object>(
        &self,
        names: &[String],
        armed: &Armed,
    ) -> Result<()> {
        let each = names.iter().map(|it| self.discard::<K>(it, 0, armed));
        try_join_all(each).await.map(drop)
    }

    /// Waits until an object is gone. Returns false if it still exists after `limit`.
    pub(crate) async fn await_gone<K: Object>(&self, name: &str, limit: Duration) -> Result<bool> {
        let is_gone = || async { Ok(self.find::<K>(name).await?.is_none()) };
        let what = format!("{} {name} to be removed", K::kind(&()));
        name_wait(what, wait_until(limit, POLL_INTERVAL, is_gone)).await
    }
}
