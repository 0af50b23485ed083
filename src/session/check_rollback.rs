//! Asks the servers whether a finished run can be rolled back.

use std::sync::Arc;

use super::{ChainRun, OpenTarget, Result, RunIo, RunOptions, RunSession, load_recorded};
use crate::rollback::{Rollback, RollbackVerdict};
use baoctl_core::event::{AutoApprove, Fanout};
use baoctl_core::model::Mode;
use baoctl_engine::Interrupt;

impl ChainRun {
    /// Makes the checks of its rollback. It takes no lock, so it keeps no other command from starting.
    pub(crate) async fn check_rollback(
        &self,
        target: OpenTarget,
        mut options: RunOptions,
    ) -> Result<RollbackVerdict> {
        let Some((header, runbook)) = self.state.header().zip(self.state.runbook()) else {
            return Ok(RollbackVerdict::Unchecked(
                "its journal is empty".to_owned(),
            ));
        };
        if !header.target.is_same(&target.platform.target()) {
            return Ok(RollbackVerdict::Refused(
                super::chain::OTHER_VOLUME.to_owned(),
            ));
        }
        options.add_recorded(header, &target)?;
        let mut session = RunSession::new(target, load_recorded(runbook)?, Mode::DryRun, options);
        session.run = self.id;
        let plan = session.create_plan();
        let mut engine = session.create_engine(
            &plan,
            &RunIo {
                observer: Arc::new(Fanout::default()),
                operator: Arc::new(AutoApprove),
                interrupt: Interrupt::default(),
            },
        );
        engine.ctx.state = Arc::new(self.state.clone());
        Ok(Box::pin(Rollback::of(&engine).check()).await)
    }
}
