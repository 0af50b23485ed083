//! Remembers where a later process of a run got its keys.
//!
//! A process that fails prints its flags in `next:`. One that is killed prints nothing, and
//! `status` offers a plain `resume` or `rollback`, which must continue with the same keys.

use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::inputs::{KEYS_FILE, KEYS_ONCE};
use super::{Inputs, RunOptions};
use baoctl_core::files;
use baoctl_core::journal::{Header, State};

/// The keys file or the flag that a process was given. It is of this machine, so it is not in the journal.
#[derive(Serialize, Deserialize)]
struct LastKeys {
    run: Uuid,
    inputs: Inputs,
}

fn path_of(journal: &Path) -> PathBuf {
    journal.with_added_extension("keys-from")
}

/// Returns the input that gave keys to the last process, until the run has ended.
pub(super) fn find(journal: &Path, state: &State) -> Option<Inputs> {
    let header = state.header().filter(|_| state.ended_at().is_none())?;
    let last: LastKeys = serde_json::from_slice(&std::fs::read(path_of(journal)).ok()?).ok()?;
    (last.run == header.run).then_some(last.inputs)
}

/// Records the keys that this process was given, or takes the file of the last one.
pub(super) fn share(
    journal: &Path,
    (state, header): (&State, &Header),
    options: &mut RunOptions,
    is_dry_run: bool,
) {
    let mut inputs = options.inputs(&Inputs::new());
    inputs.retain(|name, _| name == KEYS_FILE || name == KEYS_ONCE);
    if inputs.is_empty() {
        match find(journal, state) {
            Some(last) => options.keys_file = last.get(KEYS_FILE).map(PathBuf::from),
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
