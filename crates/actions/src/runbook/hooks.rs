//! The programs and pauses of `before`, `after` and `on-failure`, and where in a run they stand.

use std::collections::BTreeMap;

use super::model::{Runbook, Step};
use crate::action::ActionSpec;
use baoctl_core::model::Impact;

/// The actions of `before` or `after`, by a step's id, [`RUN`] or [`OUTAGE`].
pub type Hooks = BTreeMap<String, Vec<ActionSpec>>;

pub(super) const RUN: &str = "run";
pub(super) const OUTAGE: &str = "outage";
/// The step of the actions that follow the last one. A step of the runbook may have the same id.
pub const END: &str = "end";
/// The most actions of a runbook, and the most steps. A journal numbers the hooks from here on.
pub const MAX_ACTIONS: usize = 1000;
/// The actions that complete a cluster after its outage.
const COMPLETING: [&str; 5] = [
    "unseal",
    "return-unseal-key",
    "route-to-all",
    "rejoin-members",
    "update-unseal-secret",
];

/// The moment of a hook, in order. Journals have these numbers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Moment {
    BeforeRun = 1,
    BeforeStep = 2,
    BeforeOutage = 3,
    AfterOutage = 4,
    AfterStep = 5,
    AfterRun = 6,
    Failure = 7,
}

impl Moment {
    pub(super) fn before(key: &str) -> Self {
        match key {
            RUN => Self::BeforeRun,
            OUTAGE => Self::BeforeOutage,
            _ => Self::BeforeStep,
        }
    }

    pub(super) fn after(key: &str) -> Self {
        match key {
            RUN => Self::AfterRun,
            OUTAGE => Self::AfterOutage,
            _ => Self::AfterStep,
        }
    }

    /// True if its programs also run in a rollback.
    pub const fn is_of_outage(self) -> bool {
        matches!(self, Self::BeforeOutage | Self::AfterOutage)
    }
}

/// An action with its name in the journal.
#[derive(Debug, Clone, Copy)]
pub struct PlacedAction<'a> {
    pub step: &'a str,
    pub index: usize,
    pub action: &'a ActionSpec,
    /// The moment of a hook; `None` for an action of the step itself.
    pub moment: Option<Moment>,
}

impl Runbook {
    /// Lists all actions and hooks in the order of a run, and those of `on-failure` last.
    pub fn list_actions(&self) -> Vec<PlacedAction<'_>> {
        let before = self
            .before
            .iter()
            .map(|it| (Moment::before(it.0), &**it.0, it.1));
        let after = self
            .after
            .iter()
            .map(|it| (Moment::after(it.0), &**it.0, it.1));
        let failure = (Moment::Failure, "", &self.on_failure);
        let mut all = Vec::new();
        for (moment, key, actions) in before.chain(after).chain([failure]) {
            if let Some(step) = self.locate_hook(moment, key) {
                all.extend(place(step, Some(moment), actions));
            }
        }
        all.extend(
            self.steps
                .iter()
                .flat_map(|it| place(&it.id, None, &it.actions)),
        );
        all.sort_by_cached_key(|it| {
            let is_last = it.moment >= Some(Moment::AfterRun);
            let is_late = it.moment.is_none_or(|it| it > Moment::BeforeOutage);
            let position = self.position(it.step).filter(|_| !is_last);
            (is_last, position, is_late, it.index)
        });
        all
    }

    /// Returns the action or the hook with this name in the journal.
    pub fn find_action(&self, step: &str, index: usize) -> Option<&ActionSpec> {
        let mut all = self.list_actions().into_iter();
        Some(all.find(|it| it.step == step && it.index == index)?.action)
    }

    /// Returns the step of a hook; `None` if the runbook lacks that step, or an outage.
    ///
    /// Those of the outage stand around whole steps. So they run after the consent and before the
    /// first preparation, and once each member is unsealed and the keys are back in place.
    pub(super) fn locate_hook(&self, moment: Moment, key: &str) -> Option<&str> {
        let interrupts = |it: &&Step| it.actions.iter().any(|it| it.impact() >= Impact::Outage);
        let completes = |it: &&Step| it.actions.iter().any(|it| COMPLETING.contains(&it.kind()));
        let mut from_outage = self.steps.iter().skip_while(|it| !interrupts(it));
        let step = match moment {
            Moment::BeforeRun => self.steps.first(),
            Moment::BeforeStep | Moment::AfterStep => self.step(key),
            Moment::BeforeOutage => from_outage.next(),
            Moment::AfterOutage => from_outage
                .filter(|it| interrupts(it) || completes(it))
                .last(),
            Moment::AfterRun => return Some(END),
            Moment::Failure => return Some("on-failure"),
        };
        step.map(|it| &*it.id)
    }
}

fn place<'a>(
    step: &'a str,
    moment: Option<Moment>,
    actions: &'a [ActionSpec],
) -> impl Iterator<Item = PlacedAction<'a>> {
    let first = moment.map_or(0, |it| it as usize * MAX_ACTIONS);
    (first..)
        .zip(actions)
        .map(move |(index, action)| PlacedAction {
            step,
            index,
            action,
            moment,
        })
}
