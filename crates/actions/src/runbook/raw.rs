//! The types of `model.rs` with the position of each field in the YAML.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, IntoDeserializer, MapAccess, Visitor};
use serde_saphyr::{Location, Spanned};

use super::hooks::{Hooks, MAX_ACTIONS, Moment, PlacedAction};
use super::load::{missing, unknown};
use super::model::{Runbook, Step};
use crate::action::ActionSpec;
use baoctl_checks::contract::{ManualStep, RunKind};

/// The version, which is read first: a later format may have any other fields.
#[derive(Deserialize)]
pub(super) struct Versioned {
    pub version: Option<Spanned<u32>>,
}

/// The number of voters, for a run with another one. All other fields are ignored.
#[derive(Deserialize)]
pub(super) struct Counted {
    pub replicas: Spanned<u32>,
}

/// The name and the title, which a file with hooks replaces.
#[derive(Deserialize)]
pub(super) struct Named {
    pub name: Spanned<String>,
    pub title: Spanned<String>,
}

/// The fields of a runbook, of a file with only hooks, and of a step. Those that are needed come first.
pub(super) const RUNBOOK: [&str; 9] = [
    "version",
    "name",
    "title",
    "replicas",
    "steps",
    "operation",
    "before",
    "after",
    "on-failure",
];
pub(super) const EXTENSION: [&str; 7] = [
    "version",
    "name",
    "title",
    "extends",
    "before",
    "after",
    "on-failure",
];
pub(super) const STEP: [&str; 5] = ["id", "title", "rollback", "actions", "manual"];

/// The actions of `before` or `after`, with their positions.
pub(super) type RawHooks = HashMap<Spanned<String>, Vec<Spanned<RawAction>>>;

/// A file with only hooks, with the positions of its fields.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct RawExtension {
    #[serde(rename = "version")]
    _version: u32,
    pub name: Spanned<String>,
    #[serde(default)]
    pub title: Option<Spanned<String>>,
    #[serde(default)]
    pub extends: Option<Spanned<String>>,
    #[serde(default)]
    pub before: RawHooks,
    #[serde(default)]
    pub after: RawHooks,
    #[serde(default)]
    pub on_failure: Vec<Spanned<RawAction>>,
}

/// A runbook with the positions of its fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub(super) struct RawRunbook {
    version: u32,
    pub name: Spanned<String>,
    pub title: Spanned<String>,
    #[serde(default)]
    pub operation: Option<Spanned<RunKind>>,
    pub replicas: Spanned<u32>,
    pub steps: Spanned<Vec<RawStep>>,
    #[serde(default)]
    pub before: RawHooks,
    #[serde(default)]
    pub after: RawHooks,
    #[serde(default)]
    pub on_failure: Vec<Spanned<RawAction>>,
}

/// A step with the positions of its fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawStep {
    pub id: Spanned<String>,
    pub title: Spanned<String>,
    pub rollback: Spanned<String>,
    #[serde(default)]
    manual: Vec<ManualStep>,
    pub actions: Spanned<Vec<Spanned<RawAction>>>,
}

impl RawRunbook {
    /// Returns the ids of the steps, in order.
    pub(super) fn step_ids(&self) -> Vec<&str> {
        self.steps.value.iter().map(|it| &*it.id.value).collect()
    }

    /// Returns the position of an action or a hook in the text.
    pub(super) fn locate(&self, placed: &PlacedAction<'_>) -> Option<Location> {
        let is_own = |key: &str, found: Moment| {
            placed.moment == Some(found)
                && (key == placed.step || !matches!(found, Moment::BeforeStep | Moment::AfterStep))
        };
        let actions = match placed.moment {
            None => {
                let step = self
                    .steps
                    .value
                    .iter()
                    .find(|it| it.id.value == placed.step);
                &step?.actions.value
            }
            Some(Moment::Failure) => &self.on_failure,
            Some(_) => {
                let before = self
                    .before
                    .iter()
                    .map(|it| (Moment::before(&it.0.value), it));
                let after = self.after.iter().map(|it| (Moment::after(&it.0.value), it));
                before
                    .chain(after)
                    .find(|(moment, it)| is_own(&it.0.value, *moment))?
                    .1
                    .1
            }
        };
        Some(actions.get(placed.index % MAX_ACTIONS)?.referenced)
    }
}

impl From<&RawRunbook> for Runbook {
    fn from(raw: &RawRunbook) -> Self {
        let list = |raw: &[Spanned<RawAction>]| raw.iter().map(|it| it.value.0.clone()).collect();
        let hooks = |raw: &RawHooks| -> Hooks {
            raw.iter()
                .map(|(key, it)| (key.value.clone(), list(it)))
                .collect()
        };
        let step = |raw: &RawStep| {
            let actions: Vec<ActionSpec> = list(&raw.actions.value);
            let mut manual = raw.manual.clone();
            manual.extend(actions.iter().filter_map(find_manual_step));
            Step {
                id: raw.id.value.clone(),
                title: raw.title.value.clone(),
                rollback: raw.rollback.value.clone(),
                manual,
                actions,
            }
        };
        Self {
            version: raw.version,
            name: raw.name.value.clone(),
            title: raw.title.value.clone(),
            operation: raw.operation.as_ref().map(|it| it.value),
            replicas: raw.replicas.value,
            steps: raw.steps.value.iter().map(step).collect(),
            before: hooks(&raw.before),
            after: hooks(&raw.after),
            on_failure: list(&raw.on_failure),
        }
    }
}

/// Returns the task that an action of an earlier runbook stands for.
fn find_manual_step(action: &ActionSpec) -> Option<ManualStep> {
    let ActionSpec::Part { part } = action else {
        return None;
    };
    serde_json::from_value(baoctl_core::earlier::translate_part(part)?.into()).ok()
}

/// An action as `- kind: {...}`, or as `- kind` when it needs no parameters.
#[derive(Debug, Clone)]
pub(super) struct RawAction(pub ActionSpec);

impl<'de> Deserialize<'de> for RawAction {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(ActionVisitor).map(Self)
    }
}

struct ActionVisitor;

impl<'de> Visitor<'de> for ActionVisitor {
    type Value = ActionSpec;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an action such as `seal-source: {}`")
    }

    fn visit_str<E: de::Error>(self, kind: &str) -> Result<ActionSpec, E> {
        let nothing = BTreeMap::<&str, u32>::new();
        let map = BTreeMap::from([(kind, nothing)]).into_deserializer();
        let read = ActionSpec::deserialize(MapAccessDeserializer::new(map));
        read.map_err(|BareActionError(why)| E::custom(why))
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<ActionSpec, A::Error> {
        ActionSpec::deserialize(MapAccessDeserializer::new(map))
    }
}

/// The error of an action without a mapping. The parser would blame the step for a missing field.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct BareActionError(String);

impl de::Error for BareActionError {
    fn custom<T: fmt::Display>(why: T) -> Self {
        Self(why.to_string())
    }

    fn missing_field(field: &'static str) -> Self {
        Self(missing(field))
    }

    fn unknown_variant(found: &str, expected: &'static [&'static str]) -> Self {
        Self(unknown("value", found, expected))
    }
}
