//! Remembers where a later process of a run got its keys.
//!
//! A process that fails prints its flags in `next:`. One that is killed prints nothing, and
//! `status` offers a plain `resume` or `rollback`, which must continue with the same keys.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::RunOptions;
use baoctl_checks::context::RunInputs;
use baoctl_core::files;
use baoctl_core::journal::{Header, State};

/// The keys file or the flag that a process was given. It is of this machine, so it is not in the journal.
#[derive(Serialize, Deserialize)]
struct LastKeys {
    run: Uuid,
    inputs: BTreeMap<String, String>,
}

fn path_of(journal: &Path) -> PathBuf {
    journal.with_added_extension("keys-from")
}

/// Returns the input that gave keys to the last process, until the run has ended.
pub(super) fn find(journal: &Path, state: &State) -> Option<RunInputs> {
    let header = state.header().filter(|_| state.ended_at().is_none())?;
    let last: LastKeys = serde_json::from_slice(&std::fs::read(path_of(journal)).ok()?).ok()?;
    (last.run == header.run).then(|| RunInputs::read(&last.inputs))
}

/// Records the keys that this process was given, or takes the file of the last one.
pub(super) fn share(
    journal: &Path,
    (state, header): (&State, &Header),
    options: &mut RunOptions,
    is_dry_run: bool,
) {
    let inputs = RunInputs {
        keys_file: options.inputs.keys_file.clone(),
        keys_flag: options.inputs.keys_flag.clone(),
        ..RunInputs::default()
    }
    .write();
    if inputs.is_empty() {
        match find(journal, state) {
            Some(last) => options.inputs.keys_file = last.keys_file,
            None if !is_dry_run => forget(journal),
            None => {}
        }
    } else if !is_dry_run {
        let last = LastKeys {
            run: header.run,
            inputs,
        };
        let text = serde_json::json!(last).to_string();
        // No rollback fails for this file.
        if files::write_private(&path_of(journal), text.as_bytes()).is_err() {
            forget(journal);
        }
    }
}

/// Returns to the keys that the run began with.
pub(super) fn forget(journal: &Path) {
    let _ = std::fs::remove_file(path_of(journal));
}
