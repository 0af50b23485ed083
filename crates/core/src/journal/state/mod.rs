//! The state of a run, derived from its records.
//!
//! One transition function serves live runs, resumed ones and reports.

mod apply;
mod outage;

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::Value;

pub use apply::OrderError;
use outage::Outage;

use super::record::{ActionId, Header, KEEP_SNAPSHOT, LostWrites, RETURN_TO_SOURCE, RunbookText};
use crate::model::ActionStatus;
use crate::model::Remark;

/// An action by its step's id and its index in the step, from 0.
pub type ActionKey = (String, usize);

/// A phase of a run: it says who serves the clients. The removal of leftovers changes no phase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Phase {
    /// No outage has started: clients are served as before the run.
    Preparing,
    /// Clients are not served.
    Outage,
    /// The new cluster is being opened: clients may be served by it at any moment.
    Cutover,
    /// The new cluster serves clients.
    Serving,
    /// The effects of the run are being undone.
    RollingBack,
    /// Every effect of the run is undone.
    RolledBack,
}

/// The state of a run after its last record.
#[derive(Debug, Clone, Default, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "each is a fact of its own")]
pub struct State {
    header: Option<Header>,
    runbook: Option<RunbookText>,
    records: u64,
    started_at: Option<Timestamp>,
    last_at: Option<Timestamp>,
    actions: BTreeMap<ActionKey, ActionState>,
    facts: BTreeMap<String, Vec<Fact>>,
    /// The approved questions of the steps, and whether the last process has asked them.
    confirmed: BTreeMap<(String, String), bool>,
    /// The rollback of a cluster that served starts a second one.
    outages: Vec<Outage>,
    spans: Vec<Span>,
    restore_received: bool,
    namespaces_moved: bool,
    stabilization_shortened: bool,
    max_outage_ms: Option<u64>,
    ended_at: Option<Timestamp>,
    /// The end before the run was resumed. Any further work of the run clears it.
    previous_end: Option<Timestamp>,
    /// When the current process took the run over.
    resumed_at: Option<Timestamp>,
    rolling_back: bool,
    /// The kind of each action whose undo has started.
    started_undos: Vec<String>,
    lost_writes: Option<LostWrites>,
    rollback_reason: String,
    undo_summaries: Vec<(String, Remark)>,
    /// The outage ended during the rollback: the source serves.
    source_serves_again: bool,
    cleaning_up: bool,
    removal_started: bool,
    refused: bool,
    has_lasting_failure: bool,
}

/// The state of one action.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct ActionState {
    /// Its kind.
    pub kind: String,
    /// Intents ever recorded, also before a rewind: 0 means that it never acted.
    pub intents: u32,
    /// Intents without a result, since the last rewind. Their effect is unknown.
    pub open_intents: u32,
    /// When the last intent was recorded, until the action ends.
    pub intended_at: Option<Timestamp>,
    /// Its result; `None` again after a rewind.
    pub result: Option<ActionResult>,
    /// A rollback undid its effect.
    pub undone: bool,
    /// Clients may be served by the new cluster from its intent on.
    pub serves_clients: bool,
}

impl ActionState {
    /// True while an intent has no result.
    pub const fn is_open(&self) -> bool {
        self.open_intents > 0
    }

    /// True when the action took effect, or may have.
    pub const fn has_started(&self) -> bool {
        self.is_open() || self.result.is_some()
    }
}

/// The result of an action that succeeded.
#[derive(Debug, Clone, PartialEq)]
pub struct ActionResult {
    /// The result.
    pub status: ActionStatus,
    /// Time it took.
    pub seconds: f64,
    /// Its effect, in words.
    pub summary: Remark,
    /// When it was recorded.
    pub at: Timestamp,
}

/// A value that an action recorded for later actions.
#[derive(Debug, Clone, PartialEq)]
pub struct Fact {
    /// The value.
    pub value: Value,
    /// The action that recorded it.
    pub from: ActionKey,
}

/// One execution of an action, from its intent to its end. A rewind keeps it: the time was spent.
#[derive(Debug, Clone, PartialEq)]
pub struct Span {
    /// The action.
    pub action: ActionId,
    /// When its intent was recorded, or its end when it had none.
    pub began: Timestamp,
    /// When its end was recorded.
    pub ended: Timestamp,
    /// Time it took, by its own clock where it succeeded.
    pub seconds: f64,
    /// True when it succeeded.
    pub ok: bool,
}

impl State {
    /// The first record; `None` only before it.
    pub const fn header(&self) -> Option<&Header> {
        self.header.as_ref()
    }

    /// The runbook in force: the first one, or the changed one that was accepted last.
    pub const fn runbook(&self) -> Option<&RunbookText> {
        self.runbook.as_ref()
    }

    /// Number of records, which is the number of the last one.
    pub const fn records(&self) -> u64 {
        self.records
    }

    /// When the run began.
    pub const fn started_at(&self) -> Option<Timestamp> {
        self.started_at
    }

    /// When the last record was made.
    pub const fn last_at(&self) -> Option<Timestamp> {
        self.last_at
    }

    /// When the run finished or was rolled back.
    ///
    /// A later process that finds nothing to do, or only removes leftovers, does not change that.
    pub const fn ended_at(&self) -> Option<Timestamp> {
        self.ended_at
    }

    /// True if the run had ended, and a later process has found nothing to do so far.
    pub const fn has_ended_before(&self) -> bool {
        self.previous_end.is_some()
    }

    /// The phase of the run, as far as the journal knows.
    pub fn phase(&self) -> Phase {
        let mut opening = self.actions.values().filter(|it| it.serves_clients);
        // There is no outage where a snapshot is restored: no clients were served before.
        let is_opened = opening.clone().any(|action| action.result.is_some());
        if self.rolling_back {
            if self.ended_at.is_some() || self.cleaning_up {
                Phase::RolledBack
            } else {
                Phase::RollingBack
            }
        } else if self.outage_ended_at().is_some() || (!self.is_in_outage() && is_opened) {
            Phase::Serving
        } else if opening.any(ActionState::has_started) {
            Phase::Cutover
        } else if self.is_in_outage() {
            Phase::Outage
        } else {
            Phase::Preparing
        }
    }

    /// True when clients may have written to the new cluster, by the journal alone.
    ///
    /// A rollback loses what they wrote. The cluster may also have been unsealed outside of the
    /// run: only the servers show that (`action::observe_served_data`).
    pub fn may_have_client_writes(&self) -> bool {
        match self.phase() {
            Phase::Preparing | Phase::Outage => false,
            Phase::Cutover | Phase::Serving => true,
            Phase::RollingBack | Phase::RolledBack => self.lost_writes.is_some(),
        }
    }

    /// True from the decision to roll back on; with [`State::ended_at`] the run is rolled back.
    pub const fn is_rolling_back(&self) -> bool {
        self.rolling_back
    }

    /// True once a rollback has started to undo an action.
    pub const fn has_started_undo(&self) -> bool {
        !self.started_undos.is_empty()
    }

    /// True once a rollback has started to undo an action of this kind.
    pub fn has_started_undo_of(&self, kind: &str) -> bool {
        self.started_undos.iter().any(|it| it == kind)
    }

    /// The reason of the rollback; empty where there is none.
    pub fn rollback_reason(&self) -> &str {
        &self.rollback_reason
    }

    /// The results of the undone actions, in their order.
    ///
    /// Each follows the kind of its action.
    pub fn undo_summaries(&self) -> &[(String, Remark)] {
        &self.undo_summaries
    }

    /// The writes that the operator agreed to lose by the rollback.
    pub const fn lost_writes(&self) -> Option<&LostWrites> {
        self.lost_writes.as_ref()
    }

    /// True when the rollback has ended the outage: the source serves again.
    pub const fn is_source_serving_again(&self) -> bool {
        self.source_serves_again
    }

    /// True if the run had ended, and then began to return the release to its source in Git.
    pub fn has_started_landing(&self) -> bool {
        self.actions.values().any(|it| it.kind == RETURN_TO_SOURCE)
    }

    /// True from the removal of the leftovers on; with [`State::ended_at`] they are removed.
    pub const fn is_cleaning_up(&self) -> bool {
        self.cleaning_up
    }

    /// True if a cleanup has neither its snapshot nor removed anything. Its end then cancels it.
    pub fn can_cancel_cleanup(&self) -> bool {
        let has_failed = |it: &ActionState| it.kind == KEEP_SNAPSHOT && it.result.is_none();
        !self.removal_started && self.actions.values().any(has_failed)
    }

    /// True if the run stopped in its outage for a reason that `resume` would meet again.
    pub fn needs_rollback(&self) -> bool {
        self.has_lasting_failure && self.is_in_outage()
    }

    /// True if its last process was refused before any action.
    pub const fn is_refused(&self) -> bool {
        self.refused
    }

    /// Every action that the journal knows.
    pub const fn actions(&self) -> &BTreeMap<ActionKey, ActionState> {
        &self.actions
    }

    /// The state of one action; `None` when the journal does not know it.
    pub fn action(&self, step: &str, action: usize) -> Option<&ActionState> {
        self.actions.get(&(step.to_owned(), action))
    }

    /// True when the action has a result, and no rewind or rollback dropped it.
    pub fn is_done(&self, step: &str, action: usize) -> bool {
        self.result(step, action).is_some()
    }

    /// The result of an action that is done.
    pub fn result(&self, step: &str, action: usize) -> Option<&ActionResult> {
        self.action(step, action)?.result.as_ref()
    }

    /// The results of the actions of a kind that are done.
    pub fn results_of(&self, kind: &str) -> impl Iterator<Item = &ActionResult> {
        self.actions_of(kind).filter_map(|it| it.result.as_ref())
    }

    fn actions_of(&self, kind: &str) -> impl Iterator<Item = &ActionState> {
        self.actions.values().filter(move |it| it.kind == kind)
    }

    /// The actions whose effect is not known: those with an intent and no result.
    pub fn open_intents(&self) -> impl Iterator<Item = (&ActionKey, &ActionState)> {
        self.actions.iter().filter(|(_, state)| state.is_open())
    }

    /// Number of intents ever recorded for actions of this kind.
    pub fn count_intents(&self, kind: &str) -> u32 {
        self.actions_of(kind).map(|state| state.intents).sum()
    }

    /// True if an earlier process did an action of this kind. No process watched since it ended.
    pub fn was_done_earlier(&self, kind: &str) -> bool {
        let mut results = self.results_of(kind);
        results.any(|result| self.resumed_at.is_some_and(|resumed| result.at <= resumed))
    }

    /// The value of a fact, by the last action that recorded it.
    pub fn fact(&self, name: &str) -> Option<&Value> {
        self.facts.get(name)?.last().map(|fact| &fact.value)
    }

    /// All facts by name.
    pub fn facts(&self) -> impl Iterator<Item = (&str, &Fact)> {
        self.facts
            .iter()
            .filter_map(|(name, found)| Some((name.as_str(), found.last()?)))
    }

    /// True when the operator agreed to this question of the step. A rewind clears it.
    pub fn is_confirmed(&self, step: &str, question: &str) -> bool {
        self.confirmed
            .contains_key(&(step.to_owned(), question.to_owned()))
    }

    /// True when the operator agreed to this question in the last process of the run.
    pub fn is_confirmed_in_last_process(&self, step: &str, question: &str) -> bool {
        self.confirmed.get(&(step.to_owned(), question.to_owned())) == Some(&true)
    }

    /// When the last outage began. A rewind keeps it.
    pub fn outage_started_at(&self) -> Option<Timestamp> {
        self.outages.last().map(|outage| outage.began)
    }

    /// When the last outage ended, or was found to have ended. A rewind clears it.
    pub fn outage_ended_at(&self) -> Option<Timestamp> {
        self.outages.last().and_then(|outage| outage.ended)
    }

    /// True while clients are not served, as far as the journal knows.
    ///
    /// A rollback may end before they are served. From then on, only the members know.
    pub fn is_in_outage(&self) -> bool {
        let is_rolled_back = self.rolling_back && self.phase() == Phase::RolledBack;
        !is_rolled_back && self.outages.last().is_some_and(|it| it.ended.is_none())
    }

    /// The length of the outage up to now, while it lasts.
    pub fn ongoing_outage(&self) -> Option<Duration> {
        let since = self.outage_started_at().filter(|_| self.is_in_outage())?;
        Duration::try_from(super::clock::now().duration_since(since)).ok()
    }

    /// The longest outage that the operator agreed to.
    pub fn max_outage(&self) -> Option<Duration> {
        self.max_outage_ms.map(Duration::from_millis)
    }

    /// True when every voter has received the whole restore, since the last rewind.
    pub const fn is_restore_received(&self) -> bool {
        self.restore_received
    }

    /// True while the run may have shortened autopilot's stabilization time.
    pub const fn has_shortened_stabilization(&self) -> bool {
        self.stabilization_shortened
    }

    /// True when the tables of the child namespaces are moved, since the last rewind.
    pub const fn has_moved_namespaces(&self) -> bool {
        self.namespaces_moved
    }

    /// Every execution of an action that ended, in order.
    pub fn spans(&self) -> &[Span] {
        &self.spans
    }
}

#[cfg(test)]
pub(super) mod tests;
