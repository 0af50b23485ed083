//! Inputs of a run in its journal.

use std::path::PathBuf;

use super::target::Inputs;
use super::{Exit, OpenTarget, Result, RunOptions};
use baoctl_checks::context::{ClusterAddress, RepositorySource, Request, SnapshotSource};
use baoctl_core::journal::Header;

pub(super) const KEYS_FILE: &str = "keys-file";
/// The flag that gives the keys again if they are not stored, for example `--ask-keys`.
pub(super) const KEYS_ONCE: &str = "keys-once";
/// The fingerprint of a token among the keys that the source refused.
const REFUSED_TOKEN: &str = "refused-token";
pub(super) const FROM_SNAPSHOT: &str = "from-snapshot";
/// The cluster that a restored snapshot must come from.
pub const CLUSTER_ID: &str = "cluster-id";
/// Release of the HashiCorp Vault whose data moves to the target.
pub const VAULT: &str = "vault";
pub(super) const CLUSTER_ADDRESS: &str = "cluster-address";
pub(super) const CLUSTER_CERTIFICATE: &str = "cluster-certificate";
pub(super) const LOSE_DATA: &str = "lose-data";
pub(super) const SINGLE_BACKUP: &str = "accept-single-backup";
pub(super) const TAKE_SERVICES: &str = "take-services";
pub(super) const SOPS_FILE: &str = "sops-file";
pub(super) const REPOSITORY: &str = "repo";
pub(super) const CLUSTER_DIRECTORY: &str = "cluster-dir";
const REPOSITORY_BRANCH: &str = "repo-branch";
/// The id that the runs of one command with `--host` share.
pub(crate) const OPERATION: &str = "operation";
const REQUEST: &str = "request";

/// Returns the request among the inputs of a run.
pub(crate) fn find_request(inputs: &Inputs) -> Option<Request> {
    serde_json::from_str(inputs.get(REQUEST)?).ok()
}

impl RunOptions {
    /// Returns the inputs that the journal of a new run records.
    pub(super) fn inputs(&self, target: &Inputs) -> Inputs {
        let path = |path: &PathBuf| path.display().to_string();
        let mut inputs = target.clone();
        let mut add =
            |name: &str, value: Option<_>| inputs.extend(value.map(|it| (name.to_owned(), it)));
        add(KEYS_FILE, self.keys_file.as_ref().map(path));
        add(KEYS_ONCE, self.keys_flag.map(str::to_owned));
        add(LOSE_DATA, self.lose_data.then(|| "yes".to_owned()));
        add(SINGLE_BACKUP, self.single_backup.then(|| "yes".to_owned()));
        add(TAKE_SERVICES, self.take_services.then(|| "yes".to_owned()));
        add(SOPS_FILE, self.sops_file.as_ref().map(path));
        if let Some(token) = &self.cli_token {
            add(REFUSED_TOKEN, token.replaces.clone());
        }
        if let Some(snapshot) = &self.snapshot {
            add(FROM_SNAPSHOT, Some(path(&snapshot.path)));
            add(CLUSTER_ID, snapshot.cluster_id.clone());
        }
        if let Some(cluster) = &self.cluster_address {
            add(CLUSTER_ADDRESS, Some(cluster.api.clone()));
            add(CLUSTER_CERTIFICATE, cluster.certificate.clone());
        }
        if let Some(request) = &self.request {
            add(REQUEST, Some(serde_json::json!(request).to_string()));
        }
        if let Some(repository) = &self.repository {
            add(REPOSITORY, Some(path(&repository.path)));
            add(CLUSTER_DIRECTORY, repository.cluster.as_ref().map(path));
            add(REPOSITORY_BRANCH, repository.branch.clone());
        }
        inputs
    }

    /// Fills in what the run was started with, unless this process got another value.
    pub(super) fn add_recorded(&mut self, header: &Header, target: &OpenTarget) -> Result<()> {
        let file = |name: &str| header.inputs.get(name).map(PathBuf::from);
        let given = self.snapshot.take().map(|snapshot| snapshot.path);
        self.snapshot = match (given, file(FROM_SNAPSHOT)) {
            (Some(_), None) => {
                let why = "--from-snapshot is only for `baoctl restore`, and this run restores no \
                           snapshot";
                return Err(target.error(Exit::Usage, why, &["resume"]));
            }
            (given, recorded) => given.or(recorded).map(|path| SnapshotSource {
                path,
                cluster_id: header.inputs.get(CLUSTER_ID).cloned(),
            }),
        };
        let address = header.inputs.get(CLUSTER_ADDRESS);
        self.cluster_address = address.map(|api| ClusterAddress {
            api: api.clone(),
            certificate: header.inputs.get(CLUSTER_CERTIFICATE).cloned(),
        });
        self.request = find_request(&header.inputs);
        self.lose_data |= header.inputs.contains_key(LOSE_DATA);
        self.single_backup |= header.inputs.contains_key(SINGLE_BACKUP);
        self.take_services |= header.inputs.contains_key(TAKE_SERVICES);
        if self.sops_file.is_none() && !self.no_sops_file {
            self.sops_file = file(SOPS_FILE);
        }
        let recorded = file(REPOSITORY).map(|path| RepositorySource {
            path,
            cluster: file(CLUSTER_DIRECTORY),
            branch: header.inputs.get(REPOSITORY_BRANCH).cloned(),
        });
        if let Some(given) = &mut self.repository {
            given.cluster = given.cluster.take().or(file(CLUSTER_DIRECTORY));
        }
        self.repository = self.repository.take().or(recorded);
        if let Some(token) = &mut self.cli_token {
            token.replaces = header.inputs.get(REFUSED_TOKEN).cloned();
        }
        self.keys_file = self.keys_file.take().or(file(KEYS_FILE));
        Ok(())
    }
}
