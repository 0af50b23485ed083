//! The members' pods and how many there are.

use futures_util::future::{try_join, try_join_all};
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Pod;
use kube::ResourceExt;

use crate::KubernetesPlatform;
use baoctl_core::journal::Armed;
use baoctl_platform::{Result, bail};

/// The annotation with the wanted replicas while members are scaled away.
pub(crate) const REPLICAS: &str = "baoctl/replicas";

impl KubernetesPlatform {
    /// Reads a pod; `None` if it does not exist.
    pub(crate) async fn pod(&self, name: &str) -> Result<Option<Pod>> {
        self.cluster.find_pod(name).await
    }

    /// Reads the release's StatefulSet.
    pub(crate) async fn stateful_set(&self) -> Result<StatefulSet> {
        self.cluster.workload(&self.layout.set).await
    }

    /// Scales down to below the lowest of these members, and waits for the end of their pods.
    pub(crate) async fn scale_away(&self, members: &[String], armed: &Armed) -> Result<()> {
        let ordinals = members.iter().map(|member| self.layout.ordinal(member));
        let ordinals: Vec<u32> = ordinals.collect::<Result<_>>()?;
        let Some(lowest) = ordinals.into_iter().min() else {
            return Ok(());
        };
        let set = self.stateful_set().await?;
        let replicas = spec_replicas(&set);
        if replicas > lowest {
            // The wanted replicas are noted first, so that they survive a crash in between.
            if noted_replicas(&set).is_none() {
                self.note_replicas(Some(replicas), Some(armed)).await?;
            }
            self.scale(lowest, armed).await?;
        }
        let stops = members.iter().map(|member| self.stop_pod(member, armed));
        let surplus = self.stop_surplus(lowest, members, armed);
        try_join(try_join_all(stops), surplus).await.map(drop)
    }

    /// Stops the members from this ordinal on, except `others`.
    ///
    /// All at once: the controller would stop them one by one, and wait for one on a dead node.
    pub(crate) async fn stop_surplus(
        &self,
        from: u32,
        others: &[String],
        armed: &Armed,
    ) -> Result<()> {
        let members = (from..self.options.members).map(|it| self.layout.member(it));
        let surplus: Vec<String> = members.filter(|it| !others.contains(it)).collect();
        let stops = surplus.iter().map(|it| self.stop_surplus_pod(it, armed));
        try_join_all(stops).await.map(drop)
    }

    /// Scales up again to the replicas that were noted when members were scaled away.
    pub(super) async fn scale_back(&self, ordinal: u32, armed: &Armed) -> Result<()> {
        let set = self.stateful_set().await?;
        let noted = noted_replicas(&set);
        let replicas = noted.unwrap_or(0).max(spec_replicas(&set));
        if ordinal >= replicas {
            bail!(
                "cannot start {}: StatefulSet {} has {replicas} replicas",
                self.layout.member(ordinal),
                self.layout.set,
            );
        }
        if replicas > spec_replicas(&set) {
            self.scale(replicas, armed).await?;
        }
        if noted.is_some() {
            self.note_replicas(None, Some(armed)).await?;
        }
        Ok(())
    }

    /// Ends the scaling away of members after the release was switched back.
    ///
    /// If that left 0 replicas, nothing else scales the release up again.
    pub(crate) async fn end_scale_away(&self, armed: &Armed) -> Result<()> {
        let set = self.stateful_set().await?;
        match (noted_replicas(&set), spec_replicas(&set)) {
            (None, _) => Ok(()),
            (Some(_), 0) => self.scale_back(0, armed).await,
            (Some(_), _) => self.note_replicas(None, Some(armed)).await,
        }
    }

    /// Removes the noted replicas: the release was changed to others.
    pub(crate) async fn forget_replicas(&self, armed: &Armed) -> Result<()> {
        if noted_replicas(&self.stateful_set().await?).is_some() {
            self.note_replicas(None, Some(armed)).await?;
        }
        Ok(())
    }

    /// Notes the wanted replicas, or removes the note; as a dry run without `armed`.
    pub(crate) async fn note_replicas(
        &self,
        replicas: Option<u32>,
        armed: Option<&Armed>,
    ) -> Result<()> {
        let value = replicas.map(|it| it.to_string());
        let patch = serde_json::json!({"metadata": {"annotations": {REPLICAS: value}}});
        let (set, doing) = (&self.layout.set, "noting the replicas on");
        self.cluster.patch_workload(set, &patch, doing, armed).await
    }

    /// Scales the StatefulSet.
    pub async fn scale(&self, replicas: u32, armed: &Armed) -> Result<()> {
        let patch = serde_json::json!({"spec": {"replicas": replicas}});
        self.cluster
            .patch_workload(&self.layout.set, &patch, "scaling", Some(armed))
            .await
    }
}

/// Returns the replicas in the StatefulSet's spec.
pub(crate) fn spec_replicas(set: &StatefulSet) -> u32 {
    let replicas = set.spec.as_ref().and_then(|spec| spec.replicas);
    u32::try_from(replicas.unwrap_or(1)).unwrap_or(0)
}

fn noted_replicas(set: &StatefulSet) -> Option<u32> {
    set.annotations().get(REPLICAS)?.parse().ok()
}

/// Returns the replicas that should exist, even while members are scaled away.
pub(crate) fn wanted_replicas(set: &StatefulSet) -> u32 {
    noted_replicas(set).unwrap_or_else(|| spec_replicas(set))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wanted_replicas_include_members_that_are_scaled_away() {
        let mut set: StatefulSet = serde_json::from_value(serde_json::json!({
            "metadata": {"name": "bao"},
            "spec": {"replicas": 0, "selector": {}, "serviceName": "x", "template": {}}
        }))
        .unwrap();
        assert_eq!(wanted_replicas(&set), 0);
        set.metadata.annotations = Some([(REPLICAS.to_owned(), "3".to_owned())].into());
        assert_eq!(wanted_replicas(&set), 3);
    }
}
