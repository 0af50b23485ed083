//! The transition function: which record may follow, and what it changes.

use std::collections::BTreeMap;

use jiff::{SignedDuration, Timestamp};
use serde_json::Value;

use super::outage::{Outage, seconds};
use super::{ActionResult, ActionState, Fact, Span, State};
use crate::journal::record::{
    ActionId, CLEANUP, KEEP_SNAPSHOT, Mark, RETURN_TO_SOURCE, Record, RunbookText,
};
use crate::model::{ActionStatus, Failure};

/// The exit codes for missing rights and for failed checks.
const REFUSALS: [u8; 2] = [4, 5];

/// Why a record cannot follow those before it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum OrderError {
    /// The records are not numbered one after another.
    #[error("record {found} follows record {last}")]
    Number {
        /// The last number.
        last: u64,
        /// The number of this one.
        found: u64,
    },
    /// The first record is missing.
    #[error("the run has not started")]
    NotStarted,
    /// A run starts once.
    #[error("the run has already started")]
    StartedTwice,
    /// A run that has ended must be resumed first.
    #[error("the run has ended")]
    Ended,
    /// The runbook had another kind of action in this position.
    #[error("{action} was `{known}` before")]
    Kind {
        /// The action as it is now.
        action: ActionId,
        /// The kind before.
        known: String,
    },
    /// An action that is done acts again only after a rewind.
    #[error("{0} is already done")]
    AlreadyDone(ActionId),
    /// The action acted without an intent.
    #[error("{0} has a result without an intent")]
    NoIntent(ActionId),
    /// A run that rolls back only undoes; any other run undoes nothing.
    #[error("the run would act and undo at the same time")]
    Direction,
    /// A dry run keeps no journal.
    #[error("it is the result of a dry run")]
    DryRun,
    /// The outage ends without a start.
    #[error("the outage has not started")]
    NoOutage,
    /// A rewind does not list its own destination.
    #[error("a rewind to step `{to}` does not list that step")]
    Rewind {
        /// The step to continue with.
        to: String,
    },
}

impl State {
    /// Adds the next record. On an error nothing has changed.
    pub fn apply(&mut self, seq: u64, time: Timestamp, record: &Record) -> Result<(), OrderError> {
        self.check(seq, record)?;
        self.add(seq, time, record);
        Ok(())
    }

    /// Refuses a record that cannot follow those before it.
    pub(in crate::journal) fn check(&self, seq: u64, record: &Record) -> Result<(), OrderError> {
        if seq != self.records + 1 {
            return Err(OrderError::Number {
                last: self.records,
                found: seq,
            });
        }
        if self.header.is_none() && !matches!(record, Record::Started(_)) {
            return Err(OrderError::NotStarted);
        }
        if self.ended_at.is_some() && !matches!(record, Record::Resumed { .. }) {
            return Err(OrderError::Ended);
        }
        match record {
            Record::Started(_) if self.header.is_some() => Err(OrderError::StartedTwice),
            Record::Intent { action, .. } => {
                self.check_direction(false)?;
                self.check_not_done(action)
            }
            Record::Result { action, status, .. } => self.check_result(action, *status),
            Record::Failed { action, .. } | Record::Refused { action, .. } => {
                self.check_kind(action)
            }
            Record::Undoing { action, .. } | Record::Undone { action, .. } => {
                self.check_direction(true)?;
                self.check_kind(action)
            }
            Record::Withdrawing { action, .. } | Record::Withdrawn { action, .. } => {
                self.check_direction(false)?;
                self.check_kind(action)
            }
            Record::Finished => self.check_direction(false),
            Record::RolledBack => self.check_direction(true),
            Record::Mark {
                mark: Mark::OutageEnded | Mark::OutageFoundEnded,
            } if self.outages.is_empty() => Err(OrderError::NoOutage),
            Record::Rewound { to, steps, .. } if !steps.contains(to) => {
                Err(OrderError::Rewind { to: to.clone() })
            }
            _ => Ok(()),
        }
    }

    /// Adds a record that was checked.
    pub(in crate::journal) fn add(&mut self, seq: u64, time: Timestamp, record: &Record) {
        self.records = seq;
        self.refused = false;
        self.has_lasting_failure = false;
        let before = self.last_at.replace(time);
        match record {
            Record::Started(header) => {
                self.runbook = Some(header.runbook.clone());
                self.header = Some(header.clone());
                self.max_outage_ms = header.max_outage_ms;
                self.started_at = Some(time);
            }
            Record::Resumed {
                runbook,
                max_outage_ms,
                cleanup,
                ..
            } => {
                self.max_outage_ms = max_outage_ms.or(self.max_outage_ms);
                self.resumed_at = Some(time);
                self.confirmed.values_mut().for_each(|it| *it = false);
                self.resume(runbook.as_ref(), *cleanup, before);
            }
            Record::Confirmed { step, question, .. } => {
                self.confirmed
                    .insert((step.clone(), question.clone()), true);
            }
            Record::Intent {
                action,
                facts,
                serves_clients,
                ..
            } => {
                self.clear_previous_end();
                self.add_facts(action, facts);
                self.removal_started |= self.cleaning_up && action.kind != KEEP_SNAPSHOT;
                let state = self.entry(action);
                state.intents = state.intents.saturating_add(1);
                state.open_intents = state.open_intents.saturating_add(1);
                state.intended_at = Some(time);
                state.serves_clients |= serves_clients;
            }
            Record::Result {
                action,
                status,
                seconds,
                summary,
                facts,
                serves_clients,
            } => {
                self.clear_previous_end();
                self.add_facts(action, facts);
                if *status == ActionStatus::Done {
                    self.confirm_outage();
                }
                self.add_span(action, time, Some(*seconds));
                let state = self.entry(action);
                state.open_intents = 0;
                state.serves_clients |= serves_clients;
                state.result = Some(ActionResult {
                    status: *status,
                    seconds: *seconds,
                    summary: summary.clone(),
                    at: time,
                });
            }
            Record::Failed { action, .. } => self.add_span(action, time, None),
            Record::Refused { action, .. } => {
                let state = self.entry(action);
                // An earlier try may still be open; this one never started.
                state.intents = state.intents.saturating_sub(1);
                state.open_intents = state.open_intents.saturating_sub(1);
            }
            Record::Mark { mark } => self.mark(*mark, time),
            Record::Rewound { steps, .. } => self.rewind(steps),
            Record::Withdrawing { action, .. } => self.reopen(action),
            Record::Withdrawn { action, .. } => {
                self.actions.remove(&(action.step.clone(), action.index));
            }
            Record::Finished | Record::RolledBack => self.end(time),
            Record::RollingBack { lost_writes, why } => {
                // A later process continues the rollback of an earlier one: the first reason
                // counts.
                if self.rollback_reason.is_empty() {
                    why.clone_into(&mut self.rollback_reason);
                }
                self.previous_end = None;
                self.rolling_back = true;
                self.lost_writes.clone_from(lost_writes);
            }
            Record::Undoing { action, .. } => self.started_undos.push(action.kind.clone()),
            Record::Stopped(failure) => self.stop(failure),
            Record::Undone { action, summary } => {
                self.undo_summaries
                    .push((action.kind.clone(), summary.clone()));
                self.confirm_outage();
                let state = self.entry(action);
                state.undone = true;
                state.result = None;
                state.open_intents = 0;
            }
        }
    }

    fn end(&mut self, time: Timestamp) {
        self.ended_at = Some(*self.previous_end.get_or_insert(time));
        if self.can_cancel_cleanup() {
            self.cleaning_up = false;
            self.actions.retain(|(step, _), _| step != CLEANUP);
        }
    }

    fn stop(&mut self, failure: &Failure) {
        self.has_lasting_failure = failure.needs_rollback;
        let has_acted = |it: &ActionState| it.intents > 0 || it.result.is_some();
        self.refused = REFUSALS.contains(&failure.exit_code)
            && !self.rolling_back
            && !self.actions.values().any(has_acted);
    }

    fn resume(&mut self, runbook: Option<&RunbookText>, cleanup: bool, before: Option<Timestamp>) {
        self.ended_at = None;
        // The release may have to be returned to its source again.
        self.actions.retain(|_, it| it.kind != RETURN_TO_SOURCE);
        let behind = before.zip(self.last_at);
        let behind = behind.map(|(before, now)| before.duration_since(now));
        if let Some(outage) = self.open_outage() {
            outage.unseen = outage.unseen.or(before);
            // The clock of this machine may be behind that of the previous one.
            if let Some(behind) = behind.filter(SignedDuration::is_positive) {
                let times = [Some(&mut outage.began), outage.unseen.as_mut()];
                for time in times.into_iter().flatten() {
                    *time = time.checked_sub(behind).unwrap_or(*time);
                }
            }
        }
        if let Some(runbook) = runbook {
            self.runbook = Some(runbook.clone());
        }
        if cleanup {
            self.cleaning_up = true;
            // The leftovers may be there again.
            self.actions.retain(|(step, _), _| step != CLEANUP);
        }
    }

    /// Applies a mark.
    pub fn mark(&mut self, mark: Mark, time: Timestamp) {
        match mark {
            Mark::OutageStarted => {
                let served_meanwhile =
                    self.rolling_back && !self.is_in_outage() && !self.source_serves_again;
                if self.outages.is_empty() || served_meanwhile {
                    self.outages.push(Outage {
                        began: time,
                        ended: None,
                        unseen: None,
                    });
                }
            }
            Mark::OutageEnded | Mark::OutageFoundEnded => {
                if let Some(outage) = self.open_outage() {
                    outage.ended = Some(time);
                    outage.unseen = outage.unseen.filter(|_| mark == Mark::OutageFoundEnded);
                }
                self.source_serves_again |= self.rolling_back;
            }
            Mark::OutageCancelled => {
                self.outages.pop_if(|outage| outage.ended.is_none());
            }
            Mark::RestoreReceived => self.restore_received = true,
            Mark::NamespacesMoved => self.namespaces_moved = true,
            Mark::StabilizationShortened => self.stabilization_shortened = true,
            Mark::StabilizationRestored => self.stabilization_shortened = false,
        }
    }

    /// The outage that has not ended.
    fn open_outage(&mut self) -> Option<&mut Outage> {
        self.outages.last_mut().filter(|it| it.ended.is_none())
    }

    /// Clears the previous end when the run acts after it, unless it only removes leftovers.
    fn clear_previous_end(&mut self) {
        self.previous_end = self.previous_end.filter(|_| self.cleaning_up);
    }

    /// Notes that the outage still lasts: an action that belongs to it has just acted.
    fn confirm_outage(&mut self) {
        if let Some(outage) = self.open_outage() {
            outage.unseen = None;
        }
    }

    /// Adds facts that belong to no step, so that no rewind drops them.
    pub(in crate::journal) fn add_run_facts(&mut self, facts: &BTreeMap<String, Value>) {
        self.add_facts(&ActionId::new("", 0, ""), facts);
    }

    fn add_facts(&mut self, action: &ActionId, facts: &BTreeMap<String, Value>) {
        for (name, value) in facts {
            self.facts.entry(name.clone()).or_default().push(Fact {
                value: value.clone(),
                from: (action.step.clone(), action.index),
            });
        }
    }

    /// Adds an execution that ended. It failed when it has no `seconds` of its own.
    fn add_span(&mut self, action: &ActionId, ended: Timestamp, own: Option<f64>) {
        let state = self.entry(action);
        // A later end of the same intent, by an observation, took no time of its own.
        let intended = state.intended_at.take();
        let began = intended.filter(|_| state.open_intents > 0).unwrap_or(ended);
        self.spans.push(Span {
            action: action.clone(),
            began,
            ended,
            seconds: own.unwrap_or_else(|| seconds(began, ended)),
            ok: own.is_some(),
        });
    }

    /// Refuses to act during a rollback, and to undo outside of one. The removal of leftovers acts.
    const fn check_direction(&self, undo: bool) -> Result<(), OrderError> {
        if (self.rolling_back && !self.cleaning_up) == undo {
            Ok(())
        } else {
            Err(OrderError::Direction)
        }
    }

    /// Refuses another kind than before. An action that never acted may be replaced in the runbook.
    fn check_kind(&self, action: &ActionId) -> Result<(), OrderError> {
        match self.action(&action.step, action.index) {
            Some(ActionState { kind, .. }) if *kind == action.kind => Ok(()),
            Some(state) if state.intents > 0 || state.result.is_some() => Err(OrderError::Kind {
                action: action.clone(),
                known: state.kind.clone(),
            }),
            _ => Ok(()),
        }
    }

    fn check_not_done(&self, action: &ActionId) -> Result<(), OrderError> {
        self.check_kind(action)?;
        if self.is_done(&action.step, action.index) {
            return Err(OrderError::AlreadyDone(action.clone()));
        }
        Ok(())
    }

    fn check_result(&self, action: &ActionId, status: ActionStatus) -> Result<(), OrderError> {
        self.check_not_done(action)?;
        let state = self.action(&action.step, action.index);
        match status {
            ActionStatus::WouldRun => Err(OrderError::DryRun),
            ActionStatus::Done if !state.is_some_and(ActionState::is_open) => {
                Err(OrderError::NoIntent(action.clone()))
            }
            ActionStatus::Done | ActionStatus::AlreadyDone | ActionStatus::NotApplicable => Ok(()),
        }
    }

    fn entry(&mut self, action: &ActionId) -> &mut ActionState {
        let key = (action.step.clone(), action.index);
        let state = self.actions.entry(key).or_default();
        action.kind.clone_into(&mut state.kind);
        state
    }

    /// Drops the result and the facts of an action. Its effect is unknown until it is observed.
    fn reopen(&mut self, action: &ActionId) {
        let state = self.entry(action);
        (state.result, state.open_intents) = (None, 1);
        self.drop_facts(|fact| fact.from.0 == action.step && fact.from.1 == action.index);
    }

    fn drop_facts(&mut self, is_dropped: impl Fn(&Fact) -> bool) {
        for found in self.facts.values_mut() {
            found.retain(|fact| !is_dropped(fact));
        }
        self.facts.retain(|_, found| !found.is_empty());
    }

    fn rewind(&mut self, steps: &[String]) {
        for ((step, _), state) in &mut self.actions {
            if steps.contains(step) {
                state.result = None;
                state.open_intents = 0;
            }
        }
        self.drop_facts(|fact| steps.contains(&fact.from.0));
        self.confirmed.retain(|(step, _), _| !steps.contains(step));
        if let Some(outage) = self.outages.last_mut() {
            (outage.ended, outage.unseen) = (None, None);
        }
        self.restore_received = false;
        self.namespaces_moved = false;
    }
}
