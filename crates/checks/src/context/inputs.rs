//! The inputs of a run: what its journal records of the command that started it. None is secret.
//!
//! A row of the table says under which name an input is recorded, which printed commands repeat it
//! as a flag, and which machines of `--host` get that flag.

mod table;
mod values;

use std::collections::BTreeMap;
use std::path::PathBuf;

use uuid::Uuid;

use self::table::Printed::{Always, Resume, Start, Trial};
use self::table::Sent::{ToAll, ToFirst};
pub use self::table::{Form, Input, Printed, Sent};
use self::table::{Recorded, inputs, list, note, switch, value, verbatim};
pub use self::values::{RepositorySource, RunHistory, SnapshotSource, WaitingRun};
use super::{ClusterAddress, Request};
use baoctl_core::journal::State;
use baoctl_platform::Schedule;
use baoctl_platform::standbys::{CONSISTENT_READS, ConsistentReads, STANDBY_READS};

// The flags that other code names.
pub const FROM_BACKUP: &str = "from-backup";
pub const GONE: &str = "gone";
pub const LOSE_ENTRIES: &str = "lose-entries";
pub const LOSE_WRITES: &str = "lose-writes";
pub const LOSE_WRITES_OF: &str = "lose-writes-of";
pub const OVERWRITE: &str = "overwrite";
pub const TOKEN_OUT: &str = "token-out";

inputs! {
    /// The checks whose harm the operator accepts.
    accepted: Vec<String> = list("accept", &[Start, Trial], ToAll);
    /// The storage whose writes do not count, if a data directory and its copy differ.
    given_up_storage: Option<String> = value(LOSE_WRITES_OF, &[Start], ToFirst);
    /// Set for `restore --overwrite`: `yes`, or on a further machine the run of the first one.
    overwrite: Option<String> = switch(OVERWRITE, &[Start], ToAll);
    /// The file that gets a new root token of the restored cluster.
    token_out: Option<PathBuf> = value(TOKEN_OUT, &[Start], ToFirst);
    /// The members whose data the operator has given up.
    gone: Vec<String> = list(GONE, &[Start], ToAll);
    /// The snapshot that a repair continues from.
    backup: Option<PathBuf> = value(FROM_BACKUP, &[Start], ToAll);
    /// True if the operator gives up writes that are newer than the best store.
    loses_writes: bool = switch(LOSE_WRITES, &[Start], ToAll);
    /// True if the operator gives up its damaged entries.
    loses_entries: bool = switch(LOSE_ENTRIES, &[Start], ToFirst);
    /// True if the operator lets standbys answer reads with old values.
    allows_standby_reads: bool = switch(STANDBY_READS, &[Start, Trial], ToAll);
    /// True if the operator gives up the audit devices of the source.
    loses_audit: bool = switch("lose-audit", &[Start, Trial], ToAll);
    /// The image of the new version.
    image: Option<String> = value("image", &[Start], ToAll);
    /// The release whose data moves to the target, if that is another one.
    vault: Option<String> = value("vault", &[Start, Trial], ToFirst);
    /// The operator's snapshot, which is restored instead of a server's data.
    snapshot: Option<SnapshotSource> =
        value("from-snapshot", &[Trial, Resume], ToFirst),
        value("cluster-id", &[Start, Trial], ToFirst);
    /// The Git repository with the release, which gets its change.
    repository: Option<RepositorySource> =
        value("repo", &[Start], ToFirst),
        value("cluster-dir", &[Start], ToFirst),
        note("repo-branch");
    /// True if the operator agreed to lose the source's data.
    lose_data: bool = switch("lose-data", &[Start, Resume], ToAll);
    /// True if the operator accepts the backup of this run as the only one.
    single_backup: bool = switch("accept-single-backup", &[Start, Resume], ToAll);
    /// True if the Services of a source in another release lead to the new cluster afterwards.
    take_services: bool = switch("take-services", &[Start], ToAll);
    /// The `sops` file for the keys of a new, permanent cluster.
    sops_file: Option<PathBuf> = value("sops-file", &[Start, Resume], ToAll);

    /// The operator's file with the keys, used instead of the release's Secret.
    keys_file: Option<PathBuf> = value("keys-file", &[Always], Sent::Never);
    /// The flag that gives the keys again if they are not stored, for example `--ask-keys`.
    keys_flag: Option<String> = verbatim("keys-once");
    /// The fingerprint of a token among the keys that the source refused.
    refused_token: Option<String> = note("refused-token");

    /// The name of the driver that changes a release on Kubernetes.
    driver: Option<String> = value("driver", &[Always], ToAll);
    /// True if the driver takes over fields that other managers own.
    force_conflicts: bool = switch("force-conflicts", &[Always], ToAll);
    /// The chart of a Helm release.
    chart: Option<String> = value("chart", &[Always], ToAll);
    /// The operator's values for the switch to Raft.
    values: Option<PathBuf> = value("values", &[Always], ToAll);
    /// The Secret with the unseal keys.
    unseal_secret: Option<String> = value("unseal-secret", &[Always], ToAll);
    /// The image of helper pods.
    helper_image: Option<String> = value("helper-image", &[Always], ToAll);

    /// True if a rehearsal runs the programs of its runbook.
    runs_programs: bool = switch("run-programs", &[], Sent::Never);
    /// The cluster that the server joins.
    cluster_address: Option<ClusterAddress> = note("cluster-address"), note("cluster-certificate");
    /// What the operator wants of a cluster on Raft.
    request: Option<Request> = note("request");
    /// The schedule of backups to set up.
    schedule: Option<Schedule> = note("schedule");
    /// The changes for consistent reads.
    reads: Option<ConsistentReads> = switch(CONSISTENT_READS, &[], ToAll);
    /// What the other runs of the target say of it.
    history: RunHistory = note("earlier-runs");
    /// The run whose result this one starts from.
    parent: Option<Uuid> = note("parent");
    /// The sentence of the consent about earlier runs that can no longer be rolled back.
    earlier_rollbacks: Option<String> = note("earlier-rollbacks");
    /// The id that the runs of one command with `--host` share.
    operation: Option<String> = note("operation");
}

impl RunInputs {
    /// Returns those that a run was started with.
    pub fn of_run(state: &State) -> Self {
        state.header().map_or_default(|it| Self::read(&it.inputs))
    }

    /// Returns them as a journal records them.
    pub fn write(&self) -> BTreeMap<String, String> {
        let texts = self.list_texts().into_iter();
        texts.map(|(it, text)| (it.name.to_owned(), text)).collect()
    }

    /// Returns the flags that a printed command repeats, each after a space.
    pub fn format_flags(&self, command: Printed) -> String {
        // Keys that are given again take the place of a file.
        let shown = Self {
            keys_file: self.keys_file.clone().filter(|_| self.keys_flag.is_none()),
            ..self.clone()
        };
        let texts = shown.list_texts().into_iter();
        let printed = texts.filter(|(it, _)| it.is_printed_in(command));
        printed.map(|(it, text)| it.format_flag(&text)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_input_is_written_as_it_was_read() {
        let text = |input: &Input| match input.name {
            "request" => r#"{"version":"2.7.2"}"#,
            "schedule" => r#"{"directory":null,"keep":1,"prefix":"a","s3":null,"when":"@daily"}"#,
            CONSISTENT_READS => {
                r#"{"is_inherited":false,"obstacle":null,"services":null,"was_set":true}"#
            }
            "earlier-runs" => {
                r#"{"cluster-id":"a","is-moved":true,"migration":null,"waiting":null}"#
            }
            "parent" => "019a0000-0000-7000-8000-000000000000",
            _ if input.form == Form::Switch => "yes",
            name => name,
        };
        let all = RunInputs::ALL.iter();
        let recorded: BTreeMap<_, _> = all.map(|it| (it.name.into(), text(it).into())).collect();
        assert_eq!(recorded.len(), RunInputs::ALL.len(), "two have one name");
        assert_eq!(RunInputs::read(&recorded).write(), recorded);
        assert_eq!(RunInputs::default().write(), BTreeMap::new());
    }

    #[test]
    fn command_repeats_only_the_flags_that_it_has() {
        let inputs = RunInputs {
            accepted: vec!["a".into(), "b".into()],
            lose_data: true,
            keys_file: Some("/my keys".into()),
            operation: Some("1".into()),
            ..RunInputs::default()
        };
        for (command, own) in [
            (Start, " --accept 'a,b' --lose-data"),
            (Trial, " --accept 'a,b'"),
            (Resume, " --lose-data"),
            (Always, ""),
        ] {
            let flags = format!("{own} --keys-file '/my keys'");
            assert_eq!(inputs.format_flags(command), flags);
        }
        let keys_flag = Some("--ask-keys".into());
        let asked = RunInputs {
            keys_flag,
            ..inputs
        };
        assert_eq!(asked.format_flags(Always), " --ask-keys");
    }
}
