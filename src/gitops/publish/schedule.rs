//! Puts the objects of a backup schedule into a file beside what installs the release.

use std::path::Path;

use serde_json::Value;
use sha2::{Digest as _, Sha256};

use super::branch::{Branch, check_is_current};
use crate::gitops::find::{checkout::Checkout, choice};
use crate::gitops::text::value::texts_of;
use crate::gitops::{Change, Error, Release, Result};

const HEADER: &str = "# Written by `baoctl backup --schedule`.\n";

impl Change {
    /// Prepares that change, and its branch. The same change always has the same branch.
    pub(crate) fn of_schedule(
        root: &Path,
        release: &Release,
        objects: &[Value],
    ) -> Result<(Self, Branch)> {
        check_is_current(root)?;
        let checkout = Checkout::open(root, release)?;
        let installer = choice::find_unchecked(&checkout, release)?.installer.file;
        let name = format!("{}-raft-backup.yaml", release.name);
        let (file, mut change) = (installer.with_file_name(&name), Self::default());
        let shown = file.display();
        let refuse = |why: String| Error::Refused(format!("cannot write {shown}: {why}"));
        let old = checkout.read(&file);
        if old.is_some_and(|it| !it.starts_with(HEADER)) {
            return Err(refuse("it is not from baoctl. Rename it".to_owned()));
        }
        let list = checkout.document(&file.with_file_name("kustomization.yaml"));
        let list = list.filter(|it| {
            let namespace = it.value["namespace"].as_str();
            it.value["resources"].is_array() && namespace.is_none_or(|it| it == release.namespace)
        });
        match list {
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
            let hazard = format!("check that no other cluster applies {shown}");
            change.hazards.push(hazard);
        }
        let text =
            serde_saphyr::to_string_multiple(objects).map_err(|it| refuse(it.to_string()))?;
        change.titles.push(format!("write {shown}"));
        change.files.insert(file, format!("{HEADER}{text}"));
        change.diff = checkout.diff(&change.files);
        let id = hex::encode(&Sha256::digest(&change.diff)[..4]);
        let subject = format!("Save snapshots of {} on a schedule", release.name);
        let branch = format!("baoctl/{}-backup-{id}", release.name);
        let branch = Branch::with_message(branch, &subject, "The cluster has it already.", &change);
        Ok((change, branch))
    }
}
