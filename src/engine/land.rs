//! The return of a migrated release to Flux or Argo CD.

use std::time::Duration;

use super::execution_plan::{ExecutionPlan, Step, number_actions};
use super::{Engine, Result, RunOutcome};
use crate::action::{Action, Observation, ReturnToSource};
use crate::event::Level;
use crate::journal::{LAND, RETURN_TO_SOURCE, Record};
use crate::model::Impact;

impl ExecutionPlan {
    /// Creates the plan that returns a release to its source.
    pub fn landing(watch: Duration) -> Self {
        let action: Box<dyn Action> = Box::new(ReturnToSource { watch });
        let actions = [(RETURN_TO_SOURCE, Impact::Change, action)];
        Self {
            name: LAND.to_owned(),
            steps: vec![Step {
                id: LAND.to_owned(),
                title: "Return the release to Flux or Argo CD".to_owned(),
                rollback: "`baoctl rollback` suspends them".to_owned(),
                manual: Vec::new(),
                actions: number_actions(LAND, actions),
            }],
        }
    }
}

impl Engine {
    /// Returns the release to its source. Nothing is recorded if no reconciler waits for that.
    pub async fn land(&mut self) -> Result<RunOutcome> {
        self.run_replicated(Box::pin(self.return_release())).await
    }

    async fn return_release(&self) -> Result<RunOutcome> {
        for action in self.plan.actions() {
            let ctx = self.context(action);
            match self.observe_state(action, &ctx, 1).await? {
                Observation::Pending => {}
                Observation::Done(found) => {
                    self.note(Level::Info, found.summary);
                    continue;
                }
                Observation::NotApplicable(why)
                | Observation::Conflict(why)
                | Observation::Redo(why) => {
                    self.note(Level::Info, why);
                    continue;
                }
            }
            self.record(Record::resumed(None, None, false))?;
            self.show_start(action, action.inner.title(&ctx));
            self.run_action(action, ctx).await?;
            self.record(Record::Finished)?;
        }
        Ok(RunOutcome::Landed)
    }
}
