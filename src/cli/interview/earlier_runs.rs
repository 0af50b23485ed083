//! Finds the targets that have a run on this machine. It calls no server.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};

use jiff::Timestamp;

use crate::cli::target::{DEFAULT_LOCAL, find_state_directory};
use crate::session::Chain;
use baoctl_core::files::JOURNAL;
use baoctl_core::model::Target;
use baoctl_machine::host::WORK;

/// The current run of a target.
pub(super) struct EarlierRun {
    pub(super) target: Target,
    /// Its command and its state, for example `migrate-raft unfinished`.
    pub(super) state: String,
    is_unfinished: bool,
    last_at: Option<Timestamp>,
}

/// Lists a run of each target in the default directories: unfinished ones first, then the newest.
pub(super) fn list_earlier_runs() -> Vec<EarlierRun> {
    let clusters = find_state_directory().into_iter();
    let clusters = clusters.flat_map(|it| list_below(&it, 3));
    let machines = list_below(Path::new(WORK), 1).into_iter();
    let machines = machines.chain([DEFAULT_LOCAL.into()]);
    let directories = clusters.chain(machines.map(|it| it.join("run")));
    let mut runs: Vec<_> = directories.filter_map(|it| read_run(&it)).collect();
    runs.sort_by_key(|it| Reverse((it.is_unfinished, it.last_at)));
    runs
}

/// Lists what is so many levels below a directory.
fn list_below(directory: &Path, levels: u8) -> Vec<PathBuf> {
    if levels == 0 {
        return vec![directory.to_owned()];
    }
    let entries = directory.read_dir().into_iter().flatten().flatten();
    let below = entries.flat_map(|it| list_below(&it.path(), levels - 1));
    below.collect()
}

fn read_run(directory: &Path) -> Option<EarlierRun> {
    let chain = Chain::read(directory, &directory.join(JOURNAL), Vec::new());
    let run = chain.find_current()?;
    Some(EarlierRun {
        target: run.state.header()?.target.clone(),
        state: format!("{} {}", run.name(), run.status()),
        is_unfinished: !run.has_ended() && !run.state.is_refused(),
        last_at: run.state.last_at(),
    })
}
