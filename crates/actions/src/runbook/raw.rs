//! The types of `model.rs` with the position of each field in the YAML.

use std::collections::BTreeMap;
use std::fmt;

use serde::Deserialize;
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, Deserializer, IntoDeserializer, MapAccess, Visitor};
use serde_saphyr::Spanned;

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

/// The fields of a runbook and of a step.
pub(super) const RUNBOOK: [&str; 6] = ["version", "name", "title", OPERATION, "replicas", "steps"];
pub(super) const STEP: [&str; 5] = ["id", "title", "rollback", MANUAL, "actions"];
/// The fields that may be left out.
pub(super) const OPERATION: &str = "operation";
pub(super) const MANUAL: &str = "manual";

/// A runbook with the positions of its fields.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RawRunbook {
    version: u32,
    pub name: Spanned<String>,
    pub title: Spanned<String>,
    #[serde(default)]
    pub operation: Option<Spanned<RunKind>>,
    pub replicas: Spanned<u32>,
    pub steps: Spanned<Vec<RawStep>>,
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
}

impl From<RawRunbook> for Runbook {
    fn from(raw: RawRunbook) -> Self {
        let step = |mut raw: RawStep| {
            let actions: Vec<_> = raw.actions.value.into_iter().map(|it| it.value.0).collect();
            raw.manual
                .extend(actions.iter().filter_map(find_manual_step));
            Step {
                id: raw.id.value,
                title: raw.title.value,
                rollback: raw.rollback.value,
                manual: raw.manual,
                actions,
            }
        };
        Self {
            version: raw.version,
            name: raw.name.value,
            title: raw.title.value,
            operation: raw.operation.map(|it| it.value),
            replicas: raw.replicas.value,
            steps: raw.steps.value.into_iter().map(step).collect(),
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
