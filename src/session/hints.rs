//! Completes the commands in hints and tasks, so that they can be pasted.
//!
//! The journal has them without flags: a later process may be called in another way.

use std::sync::Arc;

use super::{RunOptions, TargetFlags, join_flags};
use baoctl_checks::context::Request;
use baoctl_core::event::{Event, Observer, RolledBack, Summary};
use baoctl_core::model::{Finding, Invocation};

/// Passes events on with whole commands.
pub(super) struct WholeCommands(pub(super) Arc<dyn Observer>, pub(super) TargetFlags);

impl Observer for WholeCommands {
    fn observe(&self, event: &Event) {
        let Self(observer, TargetFlags(target)) = self;
        let complete = |text: &mut String, most| {
            *text = Invocation::current().complete_sentence(text, target, most);
        };
        let complete_hint = |it: &mut Finding| complete(&mut it.hint, usize::MAX);
        let mut event = event.clone();
        match &mut event {
            Event::Check(finding) => complete_hint(finding),
            Event::Failed(failure) => failure.checks.iter_mut().for_each(complete_hint),
            Event::Summary(Summary { leftovers, .. })
            | Event::RolledBack(RolledBack { leftovers, .. }) => {
                for task in leftovers.iter_mut().filter(|it| it.is_task()) {
                    complete(&mut task.text, 1);
                }
            }
            _ => {}
        }
        observer.observe(&event);
    }
}

impl RunOptions {
    /// Lets the commands that this process prints name the same keys and repository.
    pub(crate) fn show_in_commands(&self) {
        let inputs = &self.inputs;
        let path = |it: &std::path::PathBuf| it.display().to_string();
        let mut file = inputs.keys_file.as_ref().map(path);
        if inputs.lose_data || matches!(inputs.request, Some(Request::Keys(_))) {
            // The run retires the shares in that file.
            file = file.map(|_| "FILE".to_owned());
        }
        let (mut current, git) = (Invocation::current(), inputs.repository.as_ref());
        current.are_keys_recorded = inputs.keys_flag.is_none();
        current.keys = match &inputs.keys_flag {
            Some(flag) => format!(" {flag}"),
            None => join_flags([("keys-file", file)]),
        };
        current.repository = join_flags([
            ("repo", git.map(|it| path(&it.path))),
            (
                "cluster-dir",
                git.and_then(|it| it.cluster.as_ref()).map(path),
            ),
        ]);
    }
}
