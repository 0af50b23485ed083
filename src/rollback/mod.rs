//! Decides whether a run can be rolled back, and what that may lose. The engine undoes the actions.

mod keep_writes;
mod lost_writes;
mod safeguards;
mod verdict;

pub(crate) use self::lost_writes::describe_lost_writes;
pub(crate) use self::safeguards::ClusterSafeguards;
pub(crate) use self::verdict::RollbackVerdict;
use baoctl_actions::action::lost_writes::export_new_cluster;
use baoctl_actions::action::{credentials, last_writes, mounts, previous_release, rollback_trial};
use baoctl_checks::context::{Timings, fact};
use baoctl_core::event::{ApprovedBy, Confirmation, Level, Question};
use baoctl_core::journal::LostWrites;
use baoctl_core::model::{Impact, counted};
use baoctl_engine::{Engine, Error, Result, RollbackOptions, RunOutcome, Undo};

/// The rollback of an engine's run.
pub(crate) struct Rollback<'a> {
    engine: &'a Engine<'a>,
}

impl<'a> Rollback<'a> {
    pub(crate) const fn of(engine: &'a Engine<'a>) -> Self {
        Self { engine }
    }

    /// Undoes the actions of the run, the last one first.
    ///
    /// Writes of clients to the new cluster are lost: they are counted first, and the operator must
    /// agree. A dry run only lists the calls.
    pub(crate) async fn run(&self, options: &RollbackOptions) -> Result<RunOutcome> {
        if options.dry_run {
            return self.undo_run(options).await;
        }
        self.engine
            .run_replicated(Box::pin(self.undo_run(options)))
            .await
    }

    async fn undo_run(&self, options: &RollbackOptions) -> Result<RunOutcome> {
        if self.engine.state().is_cleaning_up() {
            return Err(Error::CleanedUp);
        }
        let stopped = self.engine.ctx.platform.check_is_stopped();
        stopped.map_err(|it| Error::CannotRollBack { source: it.into() })?;
        let checked = previous_release::check_revision(&self.engine.observing_context()).await;
        checked.map_err(|source| Error::CannotRollBack { source })?;
        let loss = self.check_lost_writes(options).await?;
        let actions = self.engine.actions_to_undo();
        let has_ended = self.engine.state().ended_at().is_some();
        // An operation that found nothing to do is still in the way of an earlier run's rollback.
        let is_in_force = self.engine.plan.operation().profile().marker.is_some()
            && !self.engine.state().is_rolling_back();
        if actions.is_empty() && has_ended && !is_in_force {
            return Err(Error::NothingToRollBack);
        }
        if options.dry_run {
            credentials::warn_of_rollback(&self.engine.observing_context(), loss.as_ref()).await;
            return self.show_plan(actions).await;
        }
        if !actions.is_empty() {
            self.start_rollback(options, loss, &actions).await?;
        } else if !self.engine.state().is_rolling_back() {
            self.engine.record_empty_rollback(options)?;
        }
        self.engine.undo_actions(&actions).await?;
        let export = self
            .engine
            .state()
            .lost_writes()
            .and_then(|it| it.export.clone());
        if let Some(export) = export {
            last_writes::save_last_writes(&self.engine.observing_context(), &export).await;
        }
        self.engine.finish_rollback().await?;
        Ok(RunOutcome::RolledBack)
    }

    /// Asks for the rollback, and starts it.
    async fn start_rollback(
        &self,
        options: &RollbackOptions,
        loss: Option<LostWrites>,
        actions: &[Undo<'_>],
    ) -> Result<()> {
        let mut question = self.rollback_question(actions, loss.as_ref()).await;
        let broken =
            credentials::warn_of_rollback(&self.engine.observing_context(), loss.as_ref()).await;
        question.consequences.extend(broken);
        let seals = mounts::describe_own_seals(&self.engine.observing_context()).await;
        question.consequences.extend(seals);
        let by = match options.overrun {
            Some(_) => ApprovedBy::Consent,
            None => match self.engine.ask_operator(&question, None).await {
                // The operator wanted to roll back, and clients are waiting.
                Err(Error::NoAnswer { .. }) if loss.is_none() => ApprovedBy::Consent,
                answer => answer?,
            },
        };
        let ctx = self.engine.observing_context();
        if rollback_trial::is_needed(&ctx, loss.is_some()).await {
            let what = "test the seal on a scratch node";
            self.engine.try_first(what, by, rollback_trial::run).await?;
        }
        let decide = self.decide_rollback(options, (question, by), loss, actions);
        Box::pin(self.engine.start_after_hooks(actions, by, decide)).await
    }

    /// Saves the new cluster if requested, and records the decision.
    async fn decide_rollback(
        &self,
        options: &RollbackOptions,
        (question, by): (Question, ApprovedBy),
        loss: Option<LostWrites>,
        actions: &[Undo<'_>],
    ) -> Result<()> {
        let ctx = self.engine.observing_context();
        if let Some(export) = loss.as_ref().and_then(|loss| loss.export.as_deref()) {
            match export_new_cluster(&ctx, export).await {
                Ok(entries) => {
                    let saved = format!("saved the new cluster to {}", export.display());
                    self.engine
                        .note(Level::Info, format!("{saved}: {entries} entries, verified"));
                }
                // An earlier process of this rollback saved the cluster, and then removed it.
                Err(_)
                    if self.engine.state().has_started_undo()
                        && self.engine.state().lost_writes() == loss.as_ref() => {}
                Err(source) => return Err(Error::ExportFailed { source }),
            }
        }
        self.engine
            .record_rollback(options, (question, by), loss, actions[0].0)
            .await
    }

    /// Shows the calls of a dry run.
    async fn show_plan(&self, actions: Vec<Undo<'_>>) -> Result<RunOutcome> {
        previous_release::note_later_values(&self.engine.observing_context()).await;
        self.engine.show_undos(actions).await
    }

    async fn rollback_question(&self, actions: &[Undo<'_>], loss: Option<&LostWrites>) -> Question {
        let is_down = self
            .engine
            .plan
            .starts_without_clients(&self.engine.state());
        let impacts = actions.iter().map(|(action, _)| action.impact);
        let impact = impacts.max().unwrap_or(Impact::Read);
        let mut consequences = loss.map_or_else(Vec::new, describe_lost_writes);
        let operation = self.engine.plan.operation();
        let is_lossy = loss.is_some_and(|it| *it != LostWrites::kept());
        let end = operation.announce_rollback(&self.engine.state(), is_lossy);
        consequences.push(end.to_owned());
        let later = previous_release::note_later_values(&self.engine.observing_context()).await;
        // A terminal has that note just above the question.
        consequences.extend(later.filter(|_| !self.engine.operator.can_wait()));
        let timings = fact::<Timings>(&self.engine.state()).filter(|_| !is_down);
        if let Some(timings) =
            timings.filter(|_| loss.is_some() || self.engine.state().is_in_outage())
        {
            let kept = loss.filter(|_| !is_lossy);
            let seconds = timings.rollback() + kept.map_or(0.0, |_| timings.keep_writes());
            consequences.push(format!(
                "estimated time until the source serves again: {seconds:.0}s"
            ));
        }
        if operation.profile().starts_raft.is_some() {
            consequences.push("Raft files are moved aside on each volume, not removed".to_owned());
        }
        let mut text = format!(
            "undo {} of the run, the last one first",
            counted(actions.len(), "action")
        );
        if is_lossy {
            text.push_str(", and lose what clients wrote since");
        }
        Question {
            step: "rollback".to_owned(),
            // An undo may be repeated.
            impact: impact.min(Impact::Outage),
            text,
            consequences,
            confirmation: if impact > Impact::Change || loss.is_some() {
                Confirmation::TypeName(self.engine.confirmation_name.clone())
            } else {
                Confirmation::YesNo
            },
        }
    }
}
