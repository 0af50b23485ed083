//! Joins the inputs of this process with those that the run's journal has recorded.

use super::{Exit, OpenTarget, Result, RunOptions, RunSession};
use baoctl_checks::context::RunInputs;
use baoctl_core::journal::{Header, State};

impl RunOptions {
    /// Fills in what the run was started with, unless this process got another value.
    pub(super) fn add_recorded(&mut self, header: &Header, target: &OpenTarget) -> Result<()> {
        let (mut given, mut recorded) = (self.inputs.clone(), RunInputs::read(&header.inputs));
        match (&mut given.snapshot, &recorded.snapshot) {
            (Some(_), None) => {
                let why = "--from-snapshot is only for `baoctl restore`, and this run restores no \
                           snapshot";
                return Err(target.error(Exit::Usage, why, &["resume"]));
            }
            (Some(moved), Some(first)) => moved.cluster_id.clone_from(&first.cluster_id),
            (None, _) => {}
        }
        if let Some((moved, first)) = given.repository.as_mut().zip(recorded.repository.clone()) {
            moved.cluster = moved.cluster.take().or(first.cluster);
        }
        recorded.sops_file.take_if(|_| self.no_sops_file);
        // Only the flag of this process has given it keys.
        recorded.keys_flag = None;
        if let Some(token) = &mut self.cli_token {
            token.replaces.clone_from(&recorded.refused_token);
        }
        self.inputs = given.or(recorded);
        Ok(())
    }
}

impl From<RunInputs> for RunOptions {
    fn from(inputs: RunInputs) -> Self {
        Self {
            inputs,
            ..Self::default()
        }
    }
}

impl RunSession {
    /// Returns the inputs that this process uses, with the run's flag for keys if it has no other.
    pub(super) fn current_inputs(&self, state: Option<&State>) -> RunInputs {
        let mut inputs = self.options.inputs.clone();
        if inputs.keys_flag.is_none() && inputs.keys_file.is_none() {
            inputs.keys_flag = state.and_then(|it| RunInputs::of_run(it).keys_flag);
        }
        inputs
    }

    /// Returns those of its inputs that the next process does not get from the journal.
    pub(super) fn unrecorded_inputs(&self, state: Option<&State>) -> RunInputs {
        let recorded = RunInputs {
            keys_flag: None,
            ..state.map_or_default(RunInputs::of_run)
        };
        self.current_inputs(state).without(&recorded)
    }
}
