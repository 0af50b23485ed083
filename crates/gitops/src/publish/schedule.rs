//! Puts the objects of a backup schedule into a file beside what installs the release.

use std::path::Path;

use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::branch::{Branch, check_is_current};
use crate::edit::network::members_of;
use crate::find::checkout::Checkout;
use crate::find::choice;
use crate::find::values::Values;
use crate::text::value::texts_of;
use crate::{Change, Error, Release, Result};
use baoctl_platform::chart::job_policy::admit_job;
use baoctl_platform::chart::policy::{CILIUM, CLUSTERWIDE, PLAIN};

const HEADER: &str = "# Written by `baoctl backup --schedule`.\n";

/// Builds a Job that only mounts the PVC. Most PVCs wait for their first pod, and Flux and Argo CD for them.
fn build_first_consumer(objects: &[Value]) -> Option<Value> {
    let find = |kind: &str| objects.iter().find(|it| it["kind"] == kind);
    let (pvc, mut template) = (
        find("PersistentVolumeClaim")?,
        find("CronJob")?["spec"]["jobTemplate"]["spec"]["template"].clone(),
    );
    template["spec"]["automountServiceAccountToken"] = json!(false);
    let container = template["spec"]["containers"][0].as_object_mut()?;
    container.insert("command".to_owned(), json!(["sh", "-c", ":"]));
    container.remove("env");
    // A Job cannot change, so another template needs another name.
    let id = hex::encode(&Sha256::digest(template.to_string())[..3]);
    let name = format!("{}-{id}", pvc["metadata"]["name"].as_str()?);
    Some(json!({
        "apiVersion": "batch/v1", "kind": "Job",
        "metadata": {"name": name, "namespace": pvc["metadata"]["namespace"]},
        "spec": {"template": template},
    }))
}

/// Adds what a cluster needs that starts from this repository, and returns the hazards.
fn complete_objects(found: &Values<'_>, objects: &mut Vec<Value>) -> Vec<String> {
    let documents = found
        .checkout
        .documents
        .iter()
        .filter(|it| match it.kind() {
            CLUSTERWIDE => true,
            CILIUM | PLAIN => found.is_near(it),
            _ => false,
        });
    let policies: Vec<Value> = documents
        .filter(|it| found.may_apply(&it.file))
        .map(|it| it.value.clone())
        .collect();
    let (needed, mut hazards) =
        admit_job(objects, &members_of(found), &policies, found.config.port);
    for policy in needed {
        if !objects
            .iter()
            .any(|it| it["metadata"]["name"] == policy["metadata"]["name"])
        {
            objects.push(policy);
        }
    }
    if objects
        .iter()
        .any(|it| it["spec"]["policyTypes"][0] == "Ingress")
    {
        let why = "where no other policy admits clients to the members, that of the job would shut them out";
        hazards.push(format!(
            "check that each cluster with this file has your network policies: {why}"
        ));
    }
    objects.extend(build_first_consumer(objects));
    hazards
}

impl Change {
    /// Prepares that change, and its branch. The same change always has the same branch.
    ///
    /// Without objects the file stays empty, so that each list which names it still works.
    pub fn of_schedule(
        root: &Path,
        release: &Release,
        objects: &[Value],
    ) -> Result<(Self, Branch)> {
        check_is_current(root)?;
        let checkout = Checkout::open(root, release)?;
        let found = choice::find_unchecked(&checkout, release)?.check_editable()?;
        let name = format!("{}-raft-backup.yaml", release.name);
        let (file, mut change) = (found.installer.file.with_file_name(&name), Self::default());
        let shown = file.display();
        let refuse = |why: String| Error::Refused(format!("cannot write {shown}: {why}"));
        let old = checkout.read(&file);
        if old.as_ref().is_some_and(|it| !it.starts_with(HEADER)) {
            return Err(refuse("it is not from baoctl. Rename it".to_owned()));
        }
        let list = checkout.document(&file.with_file_name("kustomization.yaml"));
        let list = list.filter(|it| {
            let namespace = it.value["namespace"].as_str();
            it.value["resources"].is_array() && namespace.is_none_or(|it| it == release.namespace)
        });
        match list {
            _ if objects.is_empty() => {}
            Some(list) if texts_of(&list.value["resources"]).any(|it| it.ends_with(&name)) => {}
            Some(list) => {
                let edit = list.append(&["resources".into()], &format!("- {name}"))?;
                change.files = checkout.change([&edit])?;
            }
            None => change.hazards.push(format!(
                "check that something applies {shown} in its namespace"
            )),
        }
        if !checkout.clusters.others.is_empty() {
            let why =
                "its login, its storage class and the names of its snapshots are those of this one";
            change.hazards.push(format!(
                "check that no other cluster applies {shown}: {why}"
            ));
        }
        let mut objects = objects.to_vec();
        change
            .hazards
            .extend(complete_objects(&found, &mut objects));
        let text =
            serde_saphyr::to_string_multiple(&objects).map_err(|it| refuse(it.to_string()))?;
        change.titles.push(format!("write {shown}"));
        if old.is_some() || !objects.is_empty() {
            change.files.insert(file, format!("{HEADER}{text}"));
        }
        change.diff = checkout.diff(&change.files);
        let id = hex::encode(&Sha256::digest(&change.diff)[..4]);
        let verb = if objects.is_empty() {
            "Save no more"
        } else {
            "Save"
        };
        let subject = format!("{verb} snapshots of {} on a schedule", release.name);
        let branch = format!("baoctl/{}-backup-{id}", release.name);
        let branch = Branch::with_message(branch, &subject, "The cluster has it already.", &change);
        Ok((change, branch))
    }
}
