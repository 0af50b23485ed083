//! A `--runbook` that only has hooks: the command chooses its runbook as usual, and gets them last.

use super::args::RunbookArgs;
use super::target::PlatformKind;
use crate::session::{AFTER_BAD_RUNBOOK, Exit, OrExit, Result, load_runbook};
use crate::ui;
use baoctl_actions::operation::{RunKind, kind_of};
use baoctl_actions::runbook::{Extension, Loaded};

impl RunbookArgs {
    /// Sets a file with hooks aside. Its `extends` takes the place of the flag, if it is for this command and platform.
    pub(super) fn split_extension(&mut self, kind: RunKind, platform: PlatformKind) -> Result<()> {
        let found = self.runbook.as_deref().map(Extension::find).transpose();
        let Some(mut extension) = found.or_exit(Exit::Usage, &AFTER_BAD_RUNBOOK)?.flatten() else {
            if self.extends.is_some() {
                let why = "--extends needs a --runbook FILE that has hooks and no steps";
                return Exit::Usage.refuse(why, "the same command without --extends");
            }
            return Ok(());
        };
        self.runbook = None;
        if let Some(base) = &self.extends {
            Loaded::named(base).or_exit(Exit::Usage, &AFTER_BAD_RUNBOOK[..1])?;
            extension.set_base(base);
            self.runbook = Some(base.clone());
        } else if let Some(base) = extension.base() {
            // A host has a route of its own for these.
            let has_routes = matches!(kind, RunKind::Migrate | RunKind::Restore);
            let fits_platform =
                !has_routes || base.ends_with("-host") == (platform == PlatformKind::Host);
            if fits_platform && kind_of(&load_runbook(base)?.runbook) == kind {
                self.runbook = Some(base.to_owned());
            } else {
                ui::print_note(&format!(
                    "`extends: {base}` is for another command or platform: the hooks are added to the runbook of this one"
                ));
            }
        }
        self.extension = Some(Box::new(extension));
        Ok(())
    }

    /// Adds those hooks to the runbook that the command has chosen.
    pub(super) fn extend(&self, chosen: Loaded) -> Result<Loaded> {
        match &self.extension {
            Some(it) => it
                .apply(&chosen)
                .or_exit(Exit::Usage, &AFTER_BAD_RUNBOOK[1..]),
            None => Ok(chosen),
        }
    }
}
