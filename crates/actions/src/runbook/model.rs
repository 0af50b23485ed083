//! The model of a runbook: steps in order, each with its actions.

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use super::hooks::Hooks;
use crate::action::ActionSpec;
use baoctl_checks::contract::{ManualStep, RunKind};

/// The version of the runbook format that this tool reads.
pub const VERSION: u32 = 1;

/// A migration as a list of steps.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Runbook {
    /// Version of the format: 1.
    #[schemars(extend("const" = 1))]
    pub version: u32,
    /// Short name: lower-case words with hyphens.
    #[schemars(regex(pattern = "^[a-z0-9]+(-[a-z0-9]+)*$"))]
    pub name: String,
    /// One line about what it does.
    #[schemars(length(min = 1))]
    pub title: String,
    /// What a run of it means. Without it, the actions decide.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub operation: Option<RunKind>,
    /// Voters of the cluster at the end; odd.
    #[schemars(range(min = 1))]
    pub replicas: u32,
    /// The steps, in order.
    #[schemars(length(min = 1))]
    pub steps: Vec<Step>,
    /// Programs and pauses before a step, before the `run`, or before each `outage`.
    #[serde(default, skip_serializing_if = "Hooks::is_empty")]
    pub before: Hooks,
    /// Programs and pauses after a step, after the `run`, or after each `outage`.
    #[serde(default, skip_serializing_if = "Hooks::is_empty")]
    pub after: Hooks,
    /// Programs that run when the run or its rollback fails.
    #[serde(default, rename = "on-failure", skip_serializing_if = "Vec::is_empty")]
    pub on_failure: Vec<ActionSpec>,
}

/// A group of actions that the operator confirms together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct Step {
    /// Unique name for the journal, `--from` and `--until`: lower-case words with hyphens.
    #[schemars(regex(pattern = "^[a-z0-9]+(-[a-z0-9]+)*$"))]
    pub id: String,
    /// One line about what it does.
    #[schemars(length(min = 1))]
    pub title: String,
    /// Shown to the operator: until when a rollback is possible and what it loses.
    #[schemars(length(min = 1))]
    pub rollback: String,
    /// Tasks that the operator does by hand. Only Kubernetes needs them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub manual: Vec<ManualStep>,
    /// The actions, in order.
    #[schemars(length(min = 1))]
    pub actions: Vec<ActionSpec>,
}

impl Runbook {
    /// The index of a step.
    pub fn position(&self, step: &str) -> Option<usize> {
        self.steps.iter().position(|it| it.id == step)
    }

    /// Returns the id of the step that has or had this name.
    pub(super) fn find_step_id(&self, name: &str) -> Option<&str> {
        let kinds = |step: &Step| step.actions.iter().map(ActionSpec::kind).collect();
        let steps = Vec::from_iter(self.steps.iter().map(|it| (it.id.as_str(), kinds(it))));
        Some(steps[baoctl_core::earlier::find_step(name, &steps)?].0)
    }

    /// The step with this id.
    pub fn step(&self, id: &str) -> Option<&Step> {
        self.steps.iter().find(|it| it.id == id)
    }
}
