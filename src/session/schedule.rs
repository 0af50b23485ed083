//! Runs of `backup --schedule`. Their journals stand beside the chain, so that none bars or displaces a run.

use std::sync::Arc;

use async_trait::async_trait;

use super::chain::Chain;
use super::guard::journal_error;
use super::{
    Exit, OpenTarget, OrExit, Result, RunCommand, RunIo, RunOptions, RunSession, load_recorded,
    lock_run_dir,
};
use baoctl_checks::context::Remedy;
use baoctl_core::event::{Answer, ApprovedBy, Observer, Operator, Question};
use baoctl_core::files;
use baoctl_core::journal::{Journal, State};
use baoctl_core::model::Mode;
use baoctl_engine::Interrupt;

/// The consent that the operator has given before the journal began.
struct EarlierConsent(ApprovedBy);

#[async_trait]
impl Operator for EarlierConsent {
    async fn ask(&self, _: &Question) -> Answer {
        Answer::Approved(self.0)
    }
}

impl RunSession {
    /// Starts such a run, which takes the place of an unfinished one. Returns its last state.
    pub(crate) async fn start_schedule(
        mut self,
        by: ApprovedBy,
        observer: Arc<dyn Observer>,
    ) -> Result<Arc<State>> {
        self.run_dir_lock = Some(lock_run_dir(&self.target)?);
        let journal = Chain::locate_schedule(self.target.platform.run_dir());
        files::create_private_directory(files::directory_of(&journal))?;
        if journal.exists() {
            files::rename(
                &journal,
                &journal.with_file_name(format!("before-{}.jsonl", self.run)),
            )?;
        }
        (self.mode, self.target.journal) = (Mode::Live, journal);
        let created = self.create_journal();
        created.map_err(|it| journal_error(&it, &self.target))?;
        self.finish_schedule(by, observer).await
    }

    /// Continues the last such run.
    pub(crate) async fn resume_schedule(
        mut target: OpenTarget,
        mut options: RunOptions,
        observer: Arc<dyn Observer>,
    ) -> Result<Arc<State>> {
        let lock = lock_run_dir(&target)?;
        target.journal = Chain::locate_schedule(target.platform.run_dir());
        let journal = Journal::open(&target.journal).map_err(|it| journal_error(&it, &target))?;
        let header = journal
            .state()
            .header()
            .ok_or("the journal has no first record");
        let header = header.or_exit(Exit::Failed, &[])?;
        options.add_recorded(header, &target)?;
        let runbook = load_recorded(&header.runbook)?;
        let mut session = Self::reopen(target, journal, runbook, RunCommand::Resume, options)
            .or_exit(Exit::Failed, &[])?;
        session.run_dir_lock = Some(lock);
        session
            .finish_schedule(ApprovedBy::Flag("resume"), observer)
            .await
    }

    async fn finish_schedule(
        &self,
        by: ApprovedBy,
        observer: Arc<dyn Observer>,
    ) -> Result<Arc<State>> {
        let io = RunIo {
            observer,
            operator: Arc::new(EarlierConsent(by)),
            interrupt: Interrupt::default(),
        };
        let plan = self.create_plan();
        let Err(error) = self.create_engine(&plan, &io).run().await else {
            return Ok(self.state().unwrap_or_default());
        };
        let exit = match error.remedy() {
            Remedy::OtherToken | Remedy::GrantAccess => Exit::NotAuthorised,
            _ => Exit::Failed,
        };
        let next = [
            "resume    # once that is corrected",
            "backup --schedule off",
            "check",
        ];
        let error = self.target.error(exit, error, &next);
        Err(error.hint("baoctl docs backups"))
    }
}
