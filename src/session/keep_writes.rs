//! Chooses whether a rollback keeps the writes of clients.

use super::RunSession;
use crate::attach::is_run_process;
use crate::rollback::Rollback;
use baoctl_checks::context::Request;
use baoctl_core::event::Level;
use baoctl_engine::{Engine, Error, Result, RollbackOptions, RunOutcome};

impl RunSession {
    /// Lets the rollback of this session keep the writes, as `--keep-writes` does.
    pub fn keep_writes(&mut self) {
        self.chain.keep.get_or_insert_default();
    }

    /// Rolls back. At a terminal, one that would lose writes asks whether to keep them.
    pub(super) async fn roll_back(
        &self,
        engine: &mut Engine<'_>,
        options: &RollbackOptions,
    ) -> Result<RunOutcome> {
        let is_answered = self.options.yes || self.options.confirm_outage.is_some();
        if self.chain.keep.is_none() {
            let asks = is_run_process()
                && !is_answered
                && Rollback::of(engine).suggest_keeping().is_some();
            match Rollback::of(engine).run(options).await {
                Err(Error::WouldLoseWrites { .. }) if asks => {}
                outcome => return outcome,
            }
            let message = "this rollback keeps what clients wrote; --export FILE or --lose-writes returns to the old data";
            engine.ctx.note(Level::Info, message);
        }
        let mut later = self.chain.list_finished_after(self.run);
        let seal = later.find_map(|it| match it.request()? {
            Request::Seal(seal, _) => Some(seal.kind),
            Request::Version(_) | Request::Keys(_) | Request::Restart => None,
        });
        engine.ctx.keep_writes(seal);
        // A machine that has joined only leaves the cluster. The first one keeps the writes.
        if engine.ctx.inputs.cluster_address.is_some() {
            return Rollback::of(engine).run(options).await;
        }
        let keep = self.chain.keep.clone().unwrap_or_default();
        Rollback::of(engine)
            .keep_writes(&keep, options.dry_run)
            .await
    }
}
