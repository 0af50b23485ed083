//! Returns the release to Flux or Argo CD, once their source in Git has what runs.

use std::collections::BTreeMap;
use std::time::Duration;

use itertools::Itertools;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::ObjectMeta;
use kube::ResourceExt;
use kube::api::{DynamicObject, ListParams};
use serde_json::{Value, json};
use tokio::time::{Instant, sleep};

use super::owners::{
    APPLICATION, HELM_RELEASE, KUSTOMIZATION, ObjectId, Owner, find_resource, flux_owners,
};
use super::suspend::EXEMPT;
use crate::KubernetesPlatform;
use crate::api::apply::merge_patch;
use crate::api::client::call;
use crate::api::dynamic::{ready_condition, short_message};
use crate::api::wait::wait_for;
use crate::release::return_plan::LaterEdits;
use crate::release::spec::ReleaseSpec;
use baoctl_core::journal::Armed;
use baoctl_core::model::Meter;
use baoctl_platform::chart::fields::list;
use baoctl_platform::{
    Automation, AutomationControl, Error, Instance, PreviousRelease, ReleaseControl, ReleaseMaker,
    Result, Servers, SuspendedBy, bail, ensure, refused,
};

/// Time for the source to be fetched. Flux does that each minute to each hour.
const SOURCE_LIMIT: Duration = Duration::from_mins(10);
const READY_LIMIT: Duration = Duration::from_mins(5);
const PAUSE: Duration = Duration::from_secs(2);
/// The annotations by which Flux and Argo CD look at their source at once. Argo CD removes its own
/// when it has.
const REQUEST: &str = "reconcile.fluxcd.io/requestedAt";
const REFRESH: &str = "argocd.argoproj.io/refresh";

/// What the reconcilers must not change.
struct Before {
    spec: ReleaseSpec,
    /// All that is needed to return to it.
    release: PreviousRelease,
    servers: BTreeMap<String, Option<Instance>>,
}

impl KubernetesPlatform {
    /// Resumes what the run suspended, from the top. What makes the release follows once it would
    /// change nothing, and is suspended again if the release changes within `watch`.
    pub(super) async fn return_release(
        &self,
        watch: Duration,
        meter: &dyn Meter,
        must_stop: &(dyn Fn() -> bool + Sync),
        armed: &Armed,
    ) -> Result<String> {
        let (set, metadata) = self.set_id().await?;
        let is_applied = flux_owners(&metadata).any(|it| it.kind == KUSTOMIZATION);
        let makers = self.makers_of(&set, metadata).await?;
        let mut all = self.find_automation().await?;
        all.retain(|it| it.reconciles && it.suspended == Some(SuspendedBy::Run));
        let is_maker = |it: &Automation| makers.iter().any(|maker| is_same(maker, it));
        let (makers, others): (Vec<_>, Vec<_>) = all.into_iter().partition(is_maker);
        let kustomization = others.iter().find(|it| it.kind == KUSTOMIZATION);
        if let Some(first) = kustomization.filter(|_| makers.is_empty() && is_applied) {
            bail!(
                "{first} applies the release itself, so baoctl cannot see what it would change. Compare \
                 with `flux diff kustomization {}`, then resume it: {}",
                first.name,
                first.command
            );
        }
        let before = Before {
            spec: self.release_spec().await?,
            release: self.previous_release().await?,
            servers: self.servers().await?,
        };
        // A Kustomization updates its HelmRelease, which stays suspended meanwhile. The parent of an
        // Application would turn its sync on, with whatever commit it has: so that waits.
        let has_application = makers.iter().any(|it| it.kind == APPLICATION);
        let (first, last) = others.split_at(if has_application { 0 } else { others.len() });
        for it in &makers {
            let request = json!({EXEMPT: null, REQUEST: now(), REFRESH: "normal"});
            self.annotate(it, request, armed).await?;
        }
        for it in first {
            // Without the right to ask, Flux fetches it later.
            let _ = self.request_source(it, armed).await;
            self.toggle(it, armed).await?;
        }
        for it in last.iter().filter(|it| it.kind == APPLICATION) {
            self.annotate(it, json!({REFRESH: "normal"}), armed).await?;
        }
        if let Err(error) = self
            .await_source(&before.spec, first, meter, must_stop)
            .await
        {
            for it in &makers {
                self.annotate(it, json!({EXEMPT: "disabled"}), armed)
                    .await?;
            }
            self.suspend_again(armed).await?;
            return Err(error);
        }
        for it in makers.iter().chain(last) {
            self.toggle(it, armed).await?;
        }
        for it in &others {
            // One that waited for the HelmRelease may have given up.
            self.annotate(it, json!({REQUEST: now()}), armed).await?;
        }
        let all: Vec<Automation> = others.into_iter().chain(makers).collect();
        self.watch_release(&before, &all, watch, meter, must_stop, armed)
            .await?;
        let mut restarted = self.servers().await?;
        restarted.retain(|member, it| before.servers.get(member) != Some(it));
        let servers = if must_stop() {
            "a signal has ended the watch for changes".to_owned()
        } else if restarted.is_empty() {
            "no server restarted".to_owned()
        } else {
            format!("restarted: {}", restarted.keys().join(", "))
        };
        let names = all.iter().join(", ");
        Ok(format!("resumed: {names}; {servers}"))
    }

    pub(super) async fn set_id(&self) -> Result<(ObjectId, ObjectMeta)> {
        let metadata = self.stateful_set().await?.metadata;
        let id = ObjectId::new("apps", self.cluster.workload_kind(), &metadata);
        Ok((id, metadata))
    }

    /// Returns what makes the StatefulSet: a `HelmRelease`, or an Application that lists it.
    async fn makers_of(&self, set: &ObjectId, metadata: ObjectMeta) -> Result<Vec<Owner>> {
        let mut owners = self.find_owners(vec![(set.clone(), metadata)]).await?;
        owners.retain(|it| {
            it.id.kind == HELM_RELEASE
                || it.id.kind == APPLICATION && find_resource(&it.object, set).is_some()
        });
        Ok(owners)
    }

    /// Returns what makes the release, with the commit that Flux or Argo CD has applied.
    pub(super) async fn maker(&self) -> Result<Option<ReleaseMaker>> {
        let (set, metadata) = self.set_id().await?;
        let Some(maker) = self.makers_of(&set, metadata).await?.into_iter().next() else {
            return Ok(None);
        };
        let mut status = maker.object.data["status"]["sync"].clone();
        for owner in flux_owners(&maker.object.metadata) {
            if let Some(owner) = self.find_object(&owner).await? {
                status.clone_from(&owner.data["status"]);
            }
        }
        // An OCI artifact may name the commit that it was made of.
        let revisions = [
            "lastAppliedOriginRevision",
            "lastAppliedRevision",
            "revision",
        ];
        let commit = revisions
            .iter()
            .find_map(|it| find_commit(status[it].as_str()?));
        Ok(Some(ReleaseMaker {
            commit: commit.or_else(|| find_commit_of_values(&maker.object.data)),
            kind: maker.id.kind,
            name: maker.id.name,
            spec: maker.object.data["spec"].clone(),
        }))
    }

    async fn servers(&self) -> Result<BTreeMap<String, Option<Instance>>> {
        let mut servers = BTreeMap::new();
        for member in self.members() {
            let instance = self.instance(&member).await?;
            servers.insert(member, instance);
        }
        Ok(servers)
    }

    async fn suspend_again(&self, armed: &Armed) -> Result<()> {
        let mut all = self.find_automation().await?;
        all.retain(|it| it.reconciles && it.suspended.is_none());
        for it in &all {
            self.toggle(it, armed).await?;
        }
        Ok(())
    }

    async fn annotate(&self, it: &Automation, annotations: Value, armed: &Armed) -> Result<()> {
        let Some(api) = self.api_of(it).await? else {
            return Ok(());
        };
        let patch = json!({"metadata": {"annotations": annotations}});
        merge_patch(&api, &it.name, &patch, format!("annotating {it}"), armed).await
    }

    /// Asks Flux to fetch the source of a Kustomization.
    async fn request_source(&self, it: &Automation, armed: &Armed) -> Result<()> {
        let Some(api) = self.api_of(it).await? else {
            return Ok(());
        };
        let object = call(format!("reading {it}"), api.get(&it.name)).await?;
        let source = ObjectId::source_of(&object, &it.namespace);
        let Some(resource) = self.cluster.resource(&source.group, &source.kind).await? else {
            return Ok(());
        };
        let patch = json!({"metadata": {"annotations": {REQUEST: now()}}});
        let api = self.cluster.dynamic(&source.namespace, &resource);
        merge_patch(&api, &source.name, &patch, "asking for the source", armed).await
    }

    /// Waits until what makes the release would change nothing. `above` brings it from Git.
    async fn await_source(
        &self,
        now: &ReleaseSpec,
        above: &[Automation],
        meter: &dyn Meter,
        must_stop: &(dyn Fn() -> bool + Sync),
    ) -> Result<()> {
        let observe = || async {
            ensure!(
                !must_stop(),
                "stopped before Git had what runs: Flux or Argo CD stays suspended. Repeat the command"
            );
            let found = match self.find_changes(now).await {
                Ok(found) if found.is_empty() => return Ok(Ok(())),
                Ok(mut found) => {
                    found.extend(self.find_failure(above).await.or_else(patient)?);
                    found.join("; ")
                }
                Err(error) if error.is_transient() => error.to_string(),
                Err(error) => return Err(error),
            };
            meter.waiting(&format!("Git to have what runs: {found}"));
            Ok(Err(found))
        };
        let last = wait_for(SOURCE_LIMIT, PAUSE, observe).await?;
        last.map_err(|found| {
            refused!(
                "Git would still change the release: {found}. Merge the branch of `baoctl land`, or \
                 revert it after a rollback. Wait until Flux or Argo CD has fetched it, then repeat the command"
            )
        })
    }

    /// Lists what would change in the release if its makers acted on it, in words.
    async fn find_changes(&self, now: &ReleaseSpec) -> Result<Vec<String>> {
        let (set, metadata) = self.set_id().await?;
        let mut found = Vec::new();
        for maker in self.makers_of(&set, metadata).await? {
            let name = format!("{} {}", maker.id.kind, maker.id.name);
            if maker.id.kind == APPLICATION {
                // Until then its status is that of an earlier commit.
                if maker.object.annotations().contains_key(REFRESH) {
                    found.push(format!("Argo CD has yet to compare {name} with Git"));
                    continue;
                }
                let map = &self.config_source.object;
                let config = ObjectId::named("", "ConfigMap", &set.namespace, map);
                let listed = [&set, &config].map(|it| find_resource(&maker.object, it));
                let is_synced = listed.iter().flatten().all(|it| it["status"] == "Synced");
                // Only Argo CD renders its source. Git has more than the run applied, such as the hook.
                let change = format!(
                    "{name} is out of sync. After the merge, run `argocd app diff {0} --refresh`. If it shows no change to storage, \
                     replicas, image or seal, run `argocd app sync {0}`. If its values are in the Application itself, do \
                     both with what applies that",
                    maker.id.name
                );
                found.extend((!is_synced).then_some(change));
                continue;
            }
            ensure!(
                maker.object.data["spec"]["suspend"] == true,
                "{name} runs already, before its values were compared: its source in Git has `suspend: false`. \
                 Remove that line, then repeat the command"
            );
            let changes = self.changes_by_flux(&maker.object, now).await?;
            found.extend(changes.iter().map(|it| format!("{name}: {it}")));
        }
        Ok(found)
    }

    /// Watches the release while the reconcilers take over. If it changes, it is changed back.
    async fn watch_release(
        &self,
        before: &Before,
        resumed: &[Automation],
        watch: Duration,
        meter: &dyn Meter,
        must_stop: &(dyn Fn() -> bool + Sync),
        armed: &Armed,
    ) -> Result<()> {
        let (began, mut ready) = (Instant::now(), None);
        while !must_stop() {
            let spec = self.release_spec().await;
            if spec.as_ref().is_ok_and(|it| *it != before.spec)
                && !self.is_as_before(before).await?
            {
                self.suspend_again(armed).await?;
                self.return_to(&before.release, LaterEdits::Undone, meter, armed)
                    .await?;
                let step = self
                    .complete_return(&before.release, LaterEdits::Undone, armed)
                    .await;
                let step = step.map_or_else(String::new, |it| format!(". Also {it}"));
                bail!(
                    "Flux or Argo CD changed the release. baoctl suspended them and returned to revision {}. \
                     Compare the release with Git, then repeat the command{step}",
                    before.release.revision
                );
            }
            spec.map(|_| None).or_else(patient)?;
            if ready.is_none()
                && let Some(failure) = self.find_failure(resumed).await.or_else(patient)?
            {
                ensure!(
                    began.elapsed() < READY_LIMIT,
                    "Flux or Argo CD manages the release again, but has not applied all of Git: {failure}. See `flux get all -A` or `argocd app list`"
                );
                meter.waiting(&format!("Git to be applied: {failure}"));
            } else if ready.get_or_insert_with(Instant::now).elapsed() >= watch {
                return Ok(());
            } else {
                meter.waiting(&format!(
                    "changes of the release, of which there should be none for {} s",
                    watch.as_secs()
                ));
            }
            sleep(PAUSE).await;
        }
        Ok(())
    }

    /// True if only the text of the configuration has changed, such as a comment.
    async fn is_as_before(&self, before: &Before) -> Result<bool> {
        let now = self.release_spec().await?;
        Ok(before.spec.list_changes(&now)?.is_empty())
    }

    /// Returns the first reconciler that has not applied its last change, with the reason.
    async fn find_failure(&self, resumed: &[Automation]) -> Result<Option<String>> {
        for it in resumed {
            if let Some(api) = self.api_of(it).await? {
                let why = if it.kind == APPLICATION {
                    // The least Role lists Applications, and gets none.
                    let named = ListParams::default().fields(&format!("metadata.name={}", it.name));
                    let found = call(format!("reading {it}"), api.list(&named)).await?;
                    let is_behind = found.iter().any(|it| needs_sync(&it.data));
                    is_behind.then(|| "not synced yet".to_owned())
                } else {
                    why_not_ready(&call(format!("reading {it}"), api.get(&it.name)).await?)
                };
                if let Some(why) = why {
                    return Ok(Some(format!("{it}: {why}")));
                }
            }
        }
        Ok(None)
    }
}

/// True while an Application syncs, or has yet to apply the commit that it has fetched.
///
/// It may stay out of sync afterwards: by objects that it does not prune, or that others change.
fn needs_sync(application: &Value) -> bool {
    let status = &application["status"];
    let last = &status["operationState"];
    let field = if status["sync"]["revisions"].is_array() {
        "revisions"
    } else {
        "revision"
    };
    let has_synced =
        last["phase"] == "Succeeded" && last["syncResult"][field] == status["sync"][field];
    let differs = |it: &Value| it["status"] == "OutOfSync" && it["requiresPruning"] != true;
    !application["operation"].is_null() || !has_synced && list(&status["resources"]).any(differs)
}

/// Returns why an object of Flux is not ready; `None` if it is.
fn why_not_ready(object: &DynamicObject) -> Option<String> {
    if object.data["status"]["observedGeneration"].as_i64() != object.metadata.generation {
        return Some("not reconciled yet".to_owned());
    }
    let ready = ready_condition(object);
    if ready.is_some_and(|it| it["status"] == "True") {
        return None;
    }
    let cause = ready.and_then(short_message);
    Some(cause.unwrap_or("not ready").to_owned())
}

/// Finds the commit in a revision such as `main@sha1:…`, `main/…` or the commit alone.
pub(super) fn find_commit(revision: &str) -> Option<String> {
    let commit = revision.rsplit([':', '/']).next()?;
    let is_commit = commit.len() == 40 && commit.bytes().all(|it| it.is_ascii_hexdigit());
    is_commit.then(|| commit.to_owned())
}

/// Finds the commit of the values among the several sources of an Application.
///
/// The others may be from other repositories. Of several values files, the last one counts most.
pub(super) fn find_commit_of_values(application: &Value) -> Option<String> {
    let sources = application["spec"]["sources"].as_array()?;
    let files = sources
        .iter()
        .flat_map(|it| list(&it["helm"]["valueFiles"]));
    let names = files.filter_map(|it| it.as_str()?.strip_prefix('$')?.split('/').next());
    let commit =
        |index: usize| find_commit(application["status"]["sync"]["revisions"][index].as_str()?);
    let indices = names.filter_map(|name| sources.iter().position(|it| it["ref"] == name));
    if let Some(index) = indices.last() {
        return commit(index);
    }
    (0..sources.len()).filter_map(commit).all_equal_value().ok()
}

/// Accepts an error that a later attempt may not have, and returns its text.
fn patient(error: Error) -> Result<Option<String>> {
    if error.is_transient() {
        Ok(Some(error.to_string()))
    } else {
        Err(error)
    }
}

fn now() -> String {
    jiff::Timestamp::now().to_string()
}

pub(super) fn is_same(maker: &Owner, it: &Automation) -> bool {
    let id = &maker.id;
    (&id.kind, &id.namespace, &id.name) == (&it.kind, &it.namespace, &it.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn application_with_several_sources_has_the_commit_of_its_values() {
        let [chart, values] = ["a", "b"].map(|it| it.repeat(40));
        let find = |file: &str, revisions: [&str; 2]| {
            let sources = json!([{"helm": {"valueFiles": [file]}}, {"ref": "own"}]);
            let status = json!({"sync": {"revisions": revisions}});
            find_commit_of_values(&json!({"spec": {"sources": sources}, "status": status}))
        };
        assert_eq!(find("$own/bao.yaml", [&chart, &values]).unwrap(), values);
        assert_eq!(find("bao.yaml", ["0.29.2", &values]).unwrap(), values);
        assert_eq!(find("bao.yaml", [&chart, &values]), None);
    }

    #[test]
    fn failure_of_flux_is_named_without_the_fields_that_it_quotes() {
        let object = |observed: u64, status: &str, message: &str| {
            let ready = json!({"type": "Ready", "status": status, "message": message});
            let status = json!({"observedGeneration": observed, "conditions": [ready]});
            let object = json!({"metadata": {"name": "apps", "generation": 2}, "status": status});
            serde_json::from_value::<DynamicObject>(object).unwrap()
        };
        let invalid = "Job/vault/init dry-run failed (Invalid): Job.batch \"init\" is invalid: \
                       spec.template: Invalid value: {\"env\": [{\"value\": \"secret\"}]}: field is immutable";
        assert_eq!(
            why_not_ready(&object(2, "False", invalid)).unwrap(),
            "Job/vault/init dry-run failed (Invalid)"
        );
        assert_eq!(
            why_not_ready(&object(2, "True", "Applied revision: main")),
            None
        );
        // A change that Flux has not seen yet.
        assert!(why_not_ready(&object(1, "True", "Applied revision: main")).is_some());
    }

    #[test]
    fn application_needs_a_sync_until_it_has_applied_its_commit() {
        let mut it = json!({"status": {
            "sync": {"revisions": ["1.0", "new"]},
            "operationState": {"phase": "Succeeded", "syncResult": {"revisions": ["1.0", "old"]}},
            "resources": [{"status": "OutOfSync", "requiresPruning": true}],
        }});
        assert!(!needs_sync(&it));
        it["status"]["resources"][0] = json!({"status": "OutOfSync"});
        assert!(needs_sync(&it));
        it["status"]["operationState"]["syncResult"] = it["status"]["sync"].clone();
        assert!(!needs_sync(&it));
        it["operation"] = json!({"sync": {}});
        assert!(needs_sync(&it));
    }
}
