//! The rollback: undoes the actions of a run, the last one first.

use std::path::PathBuf;

use super::RunOutcome;
use super::confirm::describe_approval;
use super::execution_plan::StepAction;
use super::undo::Undo;
use super::{Engine, Error, Result};
use crate::action::lost_writes;
use crate::action::{
    credentials, last_writes, mounts, new_cluster, previous_release, rollback_trial, served_store,
};
use crate::context::Context;
use crate::context::{self, DATA_ACTIONS, Timings, fact};
use crate::event::{ApprovedBy, Confirmation, Level, Question};
use crate::journal::{self, Armed, LostWrites, Mark, Record};
use crate::model::{Impact, ParityCounts, counted};

/// Options of a rollback.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct RollbackOptions {
    /// Only list the calls.
    pub dry_run: bool,
    /// Accept the loss of what clients wrote to the new cluster.
    pub lose_writes: bool,
    /// Save a snapshot of the new cluster in this file, and then lose the writes.
    pub export: Option<PathBuf>,
    /// The reason of a rollback that the operator agreed to before the outage: there is no question.
    pub overrun: Option<String>,
}

/// Describes why the run is rolled back.
fn describe_reason(options: &RollbackOptions, by: &str) -> String {
    let overrun = options.overrun.clone();
    overrun.unwrap_or_else(|| format!("requested by {by}"))
}

impl Engine<'_> {
    /// Undoes the actions of the run, the last one first.
    ///
    /// Writes of clients to the new cluster are lost: they are counted first, and the operator must
    /// agree. A dry run only lists the calls.
    pub async fn roll_back(&mut self, options: &RollbackOptions) -> Result<RunOutcome> {
        if options.dry_run {
            return self.undo_run(options).await;
        }
        self.run_replicated(Box::pin(self.undo_run(options))).await
    }

    pub(super) async fn undo_run(&self, options: &RollbackOptions) -> Result<RunOutcome> {
        if self.state().is_cleaning_up() {
            return Err(Error::CleanedUp);
        }
        let checked = previous_release::check_revision(&self.observing_context()).await;
        checked.map_err(|source| Error::CannotRollBack { source })?;
        let loss = self.check_lost_writes(options).await?;
        let actions = self.actions_to_undo();
        let has_ended = self.state().ended_at().is_some();
        // An operation that found nothing to do is still in the way of an earlier run's rollback.
        let is_in_force =
            self.plan.operation().profile().marker.is_some() && !self.state().is_rolling_back();
        if actions.is_empty() && has_ended && !is_in_force {
            return Err(Error::NothingToRollBack);
        }
        if options.dry_run {
            credentials::warn_of_rollback(&self.observing_context(), loss.as_ref()).await;
            return Ok(self.show_undos(actions).await);
        }
        if !actions.is_empty() {
            self.start_rollback(options, loss, &actions).await?;
        } else if !self.state().is_rolling_back() {
            // There is nothing to undo: only the records are missing.
            if has_ended {
                self.record(Record::resumed(None, None, false))?;
            }
            self.record(Record::RollingBack {
                lost_writes: None,
                why: describe_reason(options, &journal::user_and_host()),
            })?;
        }
        self.undo_actions(&actions).await?;
        let export = self.state().lost_writes().and_then(|it| it.export.clone());
        if let Some(export) = export {
            last_writes::save_last_writes(&self.observing_context(), &export).await;
        }
        self.verify_keys_after_rollback().await?;
        self.return_repository().await?;
        self.finish_rollback().await?;
        Ok(RunOutcome::RolledBack)
    }

    /// Asks for the rollback, saves the new cluster if requested, and records the decision.
    async fn start_rollback(
        &self,
        options: &RollbackOptions,
        loss: Option<LostWrites>,
        actions: &[Undo<'_>],
    ) -> Result<()> {
        let mut question = self.rollback_question(actions, loss.as_ref()).await;
        let broken = credentials::warn_of_rollback(&self.observing_context(), loss.as_ref()).await;
        question.consequences.extend(broken);
        let seals = mounts::describe_own_seals(&self.observing_context()).await;
        question.consequences.extend(seals);
        let by = match options.overrun {
            Some(_) => ApprovedBy::Consent,
            None => match self.ask_operator(&question, None).await {
                // The operator wanted to roll back, and clients are waiting.
                Err(Error::NoAnswer { .. }) if loss.is_none() => ApprovedBy::Consent,
                answer => answer?,
            },
        };
        let ctx = self.observing_context();
        if rollback_trial::is_needed(&ctx, loss.is_some()).await {
            let what = "test the seal on a scratch node";
            self.try_first(what, by, rollback_trial::run).await?;
        }
        if let Some(export) = loss.as_ref().and_then(|loss| loss.export.as_deref()) {
            match lost_writes::export_new_cluster(&ctx, export).await {
                Ok(entries) => {
                    let saved = format!("saved the new cluster to {}", export.display());
                    self.note(Level::Info, format!("{saved}: {entries} entries, verified"));
                }
                // An earlier process of this rollback saved the cluster, and then removed it.
                Err(_)
                    if self.state().has_started_undo()
                        && self.state().lost_writes() == loss.as_ref() => {}
                Err(source) => return Err(Error::ExportFailed { source }),
            }
        }
        self.record_rollback(options, (question, by), loss, actions[0].0)
            .await
    }

    /// Records the decision, and the start of its outage. A failure is one of the `first` undo.
    pub(super) async fn record_rollback(
        &self,
        options: &RollbackOptions,
        (question, by): (Question, ApprovedBy),
        loss: Option<LostWrites>,
        first: &StepAction,
    ) -> Result<()> {
        let used = self.find_used_addresses().await;
        // Such a rollback runs in the process of the run itself.
        if options.overrun.is_none() {
            self.record(Record::resumed(None, None, false))?;
        }
        self.record_approval(question, by)?;
        let has_served = loss.is_some();
        let start = Record::RollingBack {
            lost_writes: loss,
            why: describe_reason(options, &describe_approval(by)),
        };
        self.record_with(start, &used)?;
        let state = self.state();
        let has_source = !self.plan.starts_without_clients(&state);
        if has_served && has_source && !state.is_in_outage() && !state.is_source_serving_again() {
            let marked = self.observing_context().mark(Mark::OutageStarted).await;
            marked.map_err(|source| first.failed(source))?;
        }
        Ok(())
    }

    /// Runs a trial before the cluster stops. If that fails, a finished run stays finished.
    pub(super) async fn try_first(
        &self,
        what: &str,
        by: ApprovedBy,
        trial: impl AsyncFnOnce(&Context, &Armed) -> context::Result<()>,
    ) -> Result<()> {
        let ctx = &self.observing_context();
        let has_ended = self.state().ended_at().is_some();
        if has_ended {
            self.record(Record::resumed(None, None, false))?;
        }
        let armed = self
            .journal()
            .map(|mut it| it.intend_trial(&ctx.step, what, describe_approval(by)));
        let Some(armed) = armed.transpose()? else {
            return Ok(());
        };
        self.note(Level::Info, format!("before anything stops: {what}"));
        let tested = trial(ctx, &armed).await;
        if has_ended {
            self.record(Record::Finished)?;
        }
        tested.map_err(|source| Error::CannotRollBack { source })
    }

    /// Counts the writes of clients that the rollback loses; `None` where there can be none.
    ///
    /// Refuses unless the operator agreed to lose them, and unless the source can serve again.
    async fn check_lost_writes(&self, options: &RollbackOptions) -> Result<Option<LostWrites>> {
        let known = self.state().lost_writes().cloned();
        let known = known.filter(|it| *it != LostWrites::kept());
        let why = match &known {
            Some(loss) => Some(loss.why.clone()),
            // A process that rolls back by itself has watched the stores, unless it has resumed the run.
            None if options.overrun.is_some() && !self.state().was_done_earlier("preflight") => {
                self.find_seen_writes().await?
            }
            None => self.find_client_writes().await?,
        };
        let Some(why) = why else {
            return Ok(None);
        };
        let has_flag = options.lose_writes || options.export.is_some();
        let is_accepted = known.is_some() || has_flag;
        if !is_accepted && !options.dry_run {
            return Err(Error::WouldLoseWrites { why });
        }
        let ctx = self.observing_context();
        // The cluster may have served on, and been upgraded, since a rollback that stopped early.
        if known.is_none() || new_cluster::is_serving(&ctx).await.unwrap_or(false) {
            let fails = |source| Error::CannotRollBack { source };
            let intact = lost_writes::check_source_is_intact(&ctx).await;
            intact.map_err(fails)?;
            if !options.dry_run {
                let alone = lost_writes::check_no_other_members(&ctx).await;
                alone.map_err(fails)?;
            }
        }
        if let Some(export) = &options.export {
            let recorded = known.as_ref().and_then(|loss| loss.export.as_ref());
            let files = [export.clone(), last_writes::last_export(export)];
            if recorded != Some(export)
                && let Some(file) = files.iter().find(|it| it.exists())
            {
                let why = format!("{} already exists; name a new file", file.display());
                let source = context::Error::refused(why);
                return Err(Error::ExportFailed { source });
            }
        }
        let count = |it: &ParityCounts| it.written + it.deleted;
        let is_removed = known.is_some() && self.state().has_started_undo();
        let (entries, before) = known.map_or((None, None), |loss| (loss.entries, loss.export));
        let accepted = entries.as_ref().map_or(u64::MAX, count);
        let entries = match lost_writes::count_lost_writes(&ctx).await {
            Ok(counts) => counts,
            // An earlier process of this rollback has removed the cluster.
            Err(_) if is_removed => entries,
            Err(source) if options.export.is_some() => return Err(Error::ExportFailed { source }),
            Err(error) => {
                let message = format!("cannot count what clients wrote: {error}");
                self.note(Level::Warn, message);
                entries
            }
        };
        // The cluster may have served on after a rollback that was stopped early.
        if !has_flag && !options.dry_run && entries.as_ref().map_or(0, count) > accepted {
            let why = "clients wrote more since the rollback was agreed to".to_owned();
            return Err(Error::WouldLoseWrites { why });
        }
        let export = options.export.clone().or(before);
        let loss = LostWrites {
            why,
            entries,
            export: export.filter(|_| !options.lose_writes),
        };
        if options.dry_run {
            for line in describe_lost_writes(&loss) {
                self.note(Level::Warn, line);
            }
            if !is_accepted {
                let message = "the rollback itself needs --export FILE or --lose-writes";
                let keep = self.suggest_keeping().map_or("", |_| ", or --keep-writes");
                self.note(Level::Warn, format!("{message}{keep}"));
            }
        }
        Ok(Some(loss))
    }

    /// Returns why clients may have written to the new cluster, if they may.
    ///
    /// The stores show that also if the journal is an older copy, and no member runs.
    pub(super) async fn find_client_writes(&self) -> Result<Option<String>> {
        Ok(match self.find_seen_writes().await? {
            None => served_store::find_unrecorded_writes(&self.observing_context()).await,
            seen => seen,
        })
    }

    /// The same by the journal, which knows what this run did, and by the servers that run.
    async fn find_seen_writes(&self) -> Result<Option<String>> {
        if self.state().may_have_client_writes() {
            let why = "the run has opened the new cluster to clients";
            return Ok(Some(why.to_owned()));
        }
        for (action, _) in self.actions_to_undo() {
            let found = action.inner.check_undo(&self.context(action)).await;
            if let Some(why) = found.map_err(|source| Error::CannotRollBack { source })? {
                return Ok(Some(why));
            }
        }
        for action in self.plan.actions() {
            if DATA_ACTIONS.contains(&action.kind) {
                let found = lost_writes::observe_client_writes(&self.context(action)).await;
                if let Some(why) = found.map_err(|source| action.failed(source))? {
                    return Ok(Some(why));
                }
            }
        }
        Ok(None)
    }

    pub(super) async fn rollback_question(
        &self,
        actions: &[Undo<'_>],
        loss: Option<&LostWrites>,
    ) -> Question {
        let is_down = self.plan.starts_without_clients(&self.state());
        let impacts = actions.iter().map(|(action, _)| action.impact);
        let impact = impacts.max().unwrap_or(Impact::Read);
        let mut consequences = loss.map_or_else(Vec::new, describe_lost_writes);
        let operation = self.plan.operation();
        let is_lossy = loss.is_some_and(|it| *it != LostWrites::kept());
        let end = operation.announce_rollback(&self.state(), is_lossy);
        consequences.push(end.to_owned());
        let later = previous_release::note_later_values(&self.observing_context()).await;
        // A terminal has that note just above the question.
        consequences.extend(later.filter(|_| !self.operator.can_wait()));
        let timings = fact::<Timings>(&self.state()).filter(|_| !is_down);
        if let Some(timings) = timings.filter(|_| loss.is_some() || self.state().is_in_outage()) {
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
                Confirmation::TypeName(self.confirmation_name.clone())
            } else {
                Confirmation::YesNo
            },
        }
    }

    /// Creates the context of an observation outside of any action.
    pub(super) fn observing_context(&self) -> Context {
        self.context(&self.plan.steps[0].actions[0])
    }
}

/// Describes the writes that a rollback loses, one line each.
pub fn describe_lost_writes(loss: &LostWrites) -> Vec<String> {
    if *loss == LostWrites::kept() {
        let line = "every write is kept: clients wait while the data of the new cluster replaces the old data, \
                    which moves aside until `baoctl cleanup`";
        return vec![line.to_owned()];
    }
    let mut lines = vec![format!("{}: you lose what clients wrote since", loss.why)];
    lines.push(loss.entries.as_ref().map_or_else(
        || "the number of lost entries is unknown".to_owned(),
        describe_counts,
    ));
    lines.push(match &loss.export {
        Some(file) => format!(
            "baoctl first saves a snapshot of the new cluster: {}",
            file.display()
        ),
        None => {
            "baoctl saves no snapshot of the new cluster, and moves its Raft files aside".to_owned()
        }
    });
    lines
}

fn describe_counts(counts: &ParityCounts) -> String {
    let (written, deleted, expired) = (counts.written, counts.deleted, counts.expired);
    let (volatile, unknown) = (counts.volatile, counts.missing + counts.unexplained);
    let differ = volatile + written + deleted + expired + unknown;
    format!(
        "{differ} entries differ: {written} written and {deleted} deleted by clients, {volatile} \
         changed by the server itself (tokens, leases, engines), {expired} expired or revoked, \
         {unknown} for no known reason; {} are identical",
        counts.identical
    )
}
