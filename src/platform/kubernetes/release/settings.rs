//! Gives a release on Raft another version or seal, with the driver that the options name.

use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::ConfigMap;
use kube::ResourceExt;
use kube::api::{Patch, PatchParams};
use serde_json::{Value, json};

use super::ca_bundles::{keep_ca_bundles, list_webhooks};
use super::change::set_values;
use super::driver::DriverKind;
use super::helm::{Upgrade, Values};
use super::helm_rollback::parse_revision;
use super::manual::await_change;
use super::post_render::find_patches;
use super::server_change::{PodSettings, change_values};
use crate::bao::{Keys, Node};
use crate::journal::Armed;
use crate::model::{Finding, Meter};
use crate::platform::config::hcl::Object;
use crate::platform::config::{ServerConfig, seal};
use crate::platform::kubernetes::KubernetesPlatform;
use crate::platform::kubernetes::api::apply::MANAGER;
use crate::platform::kubernetes::api::client::{call, retry_on_conflict};
use crate::platform::kubernetes::api::exec::Shell;
use crate::platform::kubernetes::inspect::inspect_rolling;
use crate::platform::kubernetes::pods::members::wanted_replicas;
use crate::platform::kubernetes::pods::probe::{server_of, tag_of_version, template_image};
use crate::platform::kubernetes::pods::scratch;
use crate::platform::next_start::{FIND_UNWRITABLE, check_audit, list_written, read_audit};
use crate::platform::settings::{keep, name_of, recall};
use crate::platform::{
    AutomationControl, Error, NewSeal, Platform, Result, ServerChange, ServerSettings, SwitchPlan,
    TransitAccess,
};

const READ_AT_TRANSIT: &str = include_str!("read_at_transit.sh");

/// The settings of a release before the run, now, and after a change.
struct PlannedChange {
    set: StatefulSet,
    before: PodSettings,
    now: PodSettings,
    then: PodSettings,
}

impl PodSettings {
    fn of(set: &StatefulSet, config: String) -> Self {
        let server = server_of(set).cloned().unwrap_or_default();
        Self { config, server }
    }

    /// Returns a StatefulSet with this container.
    fn put_into(&self, mut set: StatefulSet) -> StatefulSet {
        let pod = set.spec.iter_mut().flat_map(|it| &mut it.template.spec);
        for container in pod.flat_map(|it| &mut it.containers) {
            if container.name == self.server.name {
                container.clone_from(&self.server);
            }
        }
        set
    }
}

#[async_trait]
impl ServerSettings for KubernetesPlatform {
    async fn name_settings(&self) -> Result<String> {
        if self.options.values.is_some() {
            return Err(Error::Refused(
                "--values is only for the switch to Raft: leave it out".to_owned(),
            ));
        }
        if self.driver.uses_helm() {
            return Ok(self.deployed_revision().await?.to_string());
        }
        Ok(name_of(&json!(self.read_settings().await?.1).to_string()))
    }

    async fn inspect_for(&self, change: &ServerChange, writes_key: bool) -> Result<Vec<Finding>> {
        let (set, now) = self.read_settings().await?;
        Ok(Box::pin(inspect_rolling(
            self,
            &set,
            change,
            writes_key,
            now.has_hook(),
        ))
        .await)
    }

    async fn inspect_next_start(
        &self,
        _: &ServerChange,
        node: &dyn Node,
        keys: &Keys,
        out: Option<&Path>,
    ) -> Result<Vec<Finding>> {
        if out.is_some() {
            return Ok(Vec::new());
        }
        let (body, loaded) = (
            Object::parse(&self.config_text().await?)?,
            read_audit(node, keys).await?,
        );
        let files = list_written(&body, &loaded);
        let files: Vec<&str> = files.iter().map(String::as_str).collect();
        let shell = Shell::new(&self.cluster, node.name(), &self.layout.container);
        let printed = if files.is_empty() {
            Ok(Vec::new())
        } else {
            shell.run(FIND_UNWRITABLE, &files).await
        };
        let unwritable = printed.map(|it| String::from_utf8_lossy(&it).into_owned());
        let load = "take the stanza out of the release until the run is over";
        Ok(vec![check_audit(&body, &loaded, &unwritable, load)])
    }

    /// An init container may write the file.
    fn may_make_key(&self, seal: &NewSeal) -> bool {
        seal.stanza.contains("file://")
    }

    fn is_manual(&self) -> bool {
        self.driver == DriverKind::Manual
    }

    async fn preview_change(&self, before: &str, change: &ServerChange) -> Result<SwitchPlan> {
        let plan = self.plan_change(before, change).await?;
        let mut calls = plan.now.list_changes(&plan.then)?;
        match self.driver {
            _ if calls.is_empty() => {}
            DriverKind::Helm | DriverKind::Flux
                if self.list_revisions().await?.pending().is_some() =>
            {
                calls.insert(
                    0,
                    "helm rollback of the interrupted upgrade, then helm upgrade".to_owned(),
                );
            }
            DriverKind::Helm | DriverKind::Flux => {
                let (upgrade, _) = Box::pin(self.render_change(before, change, &plan)).await?;
                calls.insert(0, self.helm.upgrade_command(&upgrade));
            }
            DriverKind::Manifests => self.patch_objects(before, change, None).await?,
            DriverKind::Manual => {}
        }
        let names = ["server configuration (now)", "server configuration (then)"];
        Ok(SwitchPlan {
            calls,
            diff: seal::diff(&plan.now.config, &plan.then.config, names, 3),
            is_manual: self.is_manual(),
        })
    }

    async fn has_change(&self, before: &str, change: &ServerChange) -> Result<bool> {
        let plan = self.plan_change(before, change).await?;
        let is_settled = !self.driver.uses_helm() || self.list_revisions().await?.is_settled();
        Ok(is_settled && plan.now.list_changes(&plan.then)?.is_empty())
    }

    async fn apply_change(
        &self,
        before: &str,
        change: &ServerChange,
        meter: &dyn Meter,
        armed: &Armed,
    ) -> Result<()> {
        if self.driver.uses_helm() {
            return Box::pin(self.upgrade_with_change(before, change, armed)).await;
        }
        let plan = self.plan_change(before, change).await?;
        keep(self.run_dir(), &json!(plan.before).to_string())?;
        if self.driver == DriverKind::Manifests {
            return self.patch_objects(before, change, Some(armed)).await;
        }
        let missing = || async { self.read_settings().await?.1.list_changes(&plan.then) };
        await_change(meter, "the change of the release", "resume", missing).await
    }

    async fn recall_seal(&self, before: &str) -> Result<NewSeal> {
        let plan = self.plan_change(before, &ServerChange::default()).await?;
        NewSeal::in_force(&plan.before.config)
    }

    async fn start_scratch_with(
        &self,
        snapshot: &Path,
        change: &ServerChange,
        armed: &Armed,
    ) -> Result<Arc<dyn Node>> {
        let (set, now) = self.read_settings().await?;
        let tag = change
            .version
            .as_deref()
            .map(|it| tag_of_version(template_image(&set), it));
        let mut then = now.change(&now, change)?;
        // Each container with the server's image gets the tag.
        then.server.image = now.server.image;
        let started = self.start_like_member(
            then.put_into(set),
            &then.config,
            snapshot,
            tag.as_deref(),
            armed,
        );
        Ok(Box::pin(started).await?.0)
    }

    async fn read_at_transit(&self, access: &TransitAccess, path: &str) -> Result<Value> {
        let shell = Shell::new(&self.cluster, scratch::NAME, &self.layout.container);
        let arguments = [
            &*access.token,
            &access.address,
            &access.ca_file,
            &access.namespace,
            path,
        ];
        let answer = zeroize::Zeroizing::new(shell.run(READ_AT_TRANSIT, &arguments).await?);
        serde_json::from_slice(&answer)
            .map_err(|_| Error::Refused("its answer is no JSON".to_owned()))
    }
}

impl KubernetesPlatform {
    async fn read_settings(&self) -> Result<(StatefulSet, PodSettings)> {
        let set = self.stateful_set().await?;
        let settings = PodSettings::of(&set, self.config_text().await?);
        Ok((set, settings))
    }

    async fn plan_change(&self, before: &str, change: &ServerChange) -> Result<PlannedChange> {
        let (set, now) = self.read_settings().await?;
        let before = if self.driver.uses_helm() {
            self.list_revisions().await?.check_has(before)?;
            self.settings_in(&self.read_objects(parse_revision(before)?).await?)?
                .1
        } else {
            serde_json::from_str(&recall(self.run_dir(), before, &json!(now).to_string())?)
                .map_err(|_| {
                    Error::Refused("cannot read the kept settings of the servers".to_owned())
                })?
        };
        let then = before.change(&now, change)?;
        Ok(PlannedChange {
            set,
            before,
            now,
            then,
        })
    }

    /// Returns the settings that the objects of a chart make.
    fn settings_in(&self, objects: &[Value]) -> Result<(StatefulSet, PodSettings)> {
        let set = super::helm_driver::parse_set(self.set_in(objects)?)?;
        let settings = PodSettings::of(&set, self.spec_in(objects)?.config);
        Ok((set, settings))
    }

    /// Renders the values from before the run with a change. Refuses a chart that makes something else of them.
    ///
    /// Returns the upgrade and its webhook configurations.
    async fn render_change(
        &self,
        before: &str,
        change: &ServerChange,
        plan: &PlannedChange,
    ) -> Result<(Upgrade, Vec<Value>)> {
        let (own, all) = self.helm.values_at(before).await?;
        let image = plan.before.server.image.as_deref().unwrap_or_default();
        let (installed, maker) = (self.helm.chart().await?, self.find_maker().await?);
        let upgrade = Upgrade {
            chart: self.find_chart(&installed).await?,
            version: self.published(&installed).version,
            values: Values::Whole(set_values(
                own,
                change_values(&all["server"], image, change)?,
            )),
            patches: maker.map_or_else(Vec::new, |it| find_patches(&it.spec, plan.set.labels())),
        };
        let rendered = self.helm.dry_run(&upgrade).await?;
        let (set, after) = self.settings_in(&rendered.objects)?;
        let mut problems = after.list_changes(&plan.then)?;
        let [now, then] = [&plan.then, &after].map(|it| ServerConfig::parse(&it.config));
        problems.extend(now?.unexpected_changes(&then?));
        let [now, then] = [&plan.set, &set].map(wanted_replicas);
        problems.extend((now != then).then(|| format!("replicas: {now}, in place of {then}")));
        if !problems.is_empty() {
            return Err(Error::Refused(format!(
                "the chart does not make this of its values: {}. Bring the values in line with what runs, or use \
                 --driver manifests or manual",
                problems.join("; ")
            )));
        }
        self.try_upgrade(
            &self.read_objects(self.deployed_revision().await?).await?,
            &rendered,
        )
        .await?;
        Ok((upgrade, list_webhooks(&rendered.objects)))
    }

    async fn upgrade_with_change(
        &self,
        before: &str,
        change: &ServerChange,
        armed: &Armed,
    ) -> Result<()> {
        let history = self.await_revisions().await?;
        if history.pending().is_some() {
            // Its `helm` was killed. Now `helm` allows only a rollback.
            self.roll_back_revision(self.deployed_in(&history)?, armed)
                .await?;
        }
        let plan = self.plan_change(before, change).await?;
        let (upgrade, webhooks) = self.render_change(before, change, &plan).await?;
        keep_ca_bundles(
            &self.cluster,
            &webhooks,
            self.helm.upgrade(&upgrade, armed),
            armed,
        )
        .await
    }

    /// Writes the container and the configuration; as a dry run without `armed`.
    async fn patch_objects(
        &self,
        before: &str,
        change: &ServerChange,
        armed: Option<&Armed>,
    ) -> Result<()> {
        let write = || async {
            self.write_plan(&self.plan_change(before, change).await?, armed)
                .await
        };
        Box::pin(retry_on_conflict(write)).await
    }

    /// Fails with a conflict if the StatefulSet has changed since the plan read it.
    ///
    /// A server needs its credentials with the new configuration, so the container comes first.
    async fn write_plan(&self, plan: &PlannedChange, armed: Option<&Armed>) -> Result<()> {
        let params = PatchParams {
            dry_run: armed.is_none(),
            ..PatchParams::apply(MANAGER)
        };
        let set = json!(plan.then.put_into(plan.set.clone()));
        let containers = &set["spec"]["template"]["spec"]["containers"];
        let patch = Patch::Merge(json!({
            "metadata": {"resourceVersion": plan.set.resource_version()},
            "spec": {"template": {"spec": {"containers": containers}}},
        }));
        let (sets, name) = (self.cluster.api::<StatefulSet>(), &self.layout.set);
        call(
            format!("changing StatefulSet {name}"),
            sets.patch(name, &params, &patch),
        )
        .await?;
        let (maps, source) = (self.cluster.api::<ConfigMap>(), &self.config_source);
        let patch = Patch::Merge(json!({"data": {&source.key: plan.then.config}}));
        let doing = format!("changing ConfigMap {}", source.object);
        call(doing, maps.patch(&source.object, &params, &patch))
            .await
            .map(drop)
    }
}
