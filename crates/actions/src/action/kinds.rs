//! Makes [`ActionSpec`] of the table of actions, and answers questions about kinds of action.

use super::{ActionSpec, KINDS, Members};
use baoctl_checks::contract::{ActionKind, Property};
use baoctl_core::model::Impact;

/// Lists the kinds of action that have a property.
pub fn list_kinds_with(property: Property) -> impl Iterator<Item = &'static str> {
    let found = KINDS.iter().filter(move |it| it.has(property));
    found.map(|it| it.name)
}

/// True if this kind of action has the property.
pub fn has_property(kind: &str, property: Property) -> bool {
    list_kinds_with(property).any(|it| it == kind)
}

/// True if a runbook can name this kind of action.
pub(crate) fn is_kind(name: &str) -> bool {
    KINDS.iter().any(|it| it.name == name)
}

/// A rule of an action about others: their names, with `or` between alternatives, and the reason.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Rule {
    /// One of them must come earlier.
    Prerequisite(&'static str, &'static str),
    /// None of them may come earlier.
    Deadline(&'static str, &'static str),
    /// One of them must come later.
    FollowUp(&'static str, &'static str),
    /// One of the first must come earlier, or one of the second later: the source is apart then.
    SafeData(&'static str, &'static str),
}

pub(super) const fn find_row(name: &str) -> &'static ActionKind {
    let mut at = 0;
    while !KINDS[at].name.eq_ignore_ascii_case(name) {
        at += 1;
    }
    &KINDS[at]
}

/// Makes [`KINDS`], and [`ActionSpec`] with a variant for each row.
macro_rules! table {
    (|$voters:ident| $(
        $(#[$doc:meta])*
        $variant:ident { $($(#[$field_doc:meta])* $field:ident: $type:ty,)* }: $name:expr,
            $impact:ident, $undo:ident, [$($property:ident),*]
            => $action:expr $(, $rule:ident $texts:tt $(if $applies:expr)?)*;
    )*) => {
        /// One action of a step: its kind and its parameters.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
        #[serde(rename_all = "kebab-case", deny_unknown_fields)]
        pub enum ActionSpec {
            $($(#[$doc])* $variant { $($(#[$field_doc])* $field: $type,)* },)*
        }

        const KINDS: &[ActionKind] = &[$(ActionKind {
            name: $name,
            impact: Impact::$impact,
            undo: UndoRole::$undo,
            properties: &[$(Property::$property),*],
        }),*];

        impl ActionSpec {
            const fn row(&self) -> &'static ActionKind {
                match self {
                    $(Self::$variant { .. } => const { kinds::find_row($name) },)*
                }
            }

            /// Returns the rules of order that apply with the action's parameters.
            #[expect(unused_variables, reason = "few rules depend on a parameter")]
            pub(crate) fn rules(&self) -> Vec<Rule> {
                let mut rules = Vec::new();
                match self.clone() {
                    $(Self::$variant { $($field),* } => {
                        $($(if $applies)? { rules.push(Rule::$rule $texts); })*
                    })*
                }
                rules
            }

            /// Builds the action with its parameters. `voters` is the number of its runbook.
            pub fn build(&self, $voters: u32) -> Box<dyn Action> {
                match self.clone() {
                    $(Self::$variant { $($field),* } => Box::new($action),)*
                }
            }
        }
    };
}
pub(super) use table;

impl ActionSpec {
    /// The name of the action in runbooks and journals.
    pub const fn kind(&self) -> &'static str {
        self.row().name
    }

    /// The strongest effect that the action can have.
    pub const fn impact(&self) -> Impact {
        match self {
            Self::Command { impact, .. } => impact.to_impact(),
            _ => self.row().impact,
        }
    }

    /// Returns its kind, with the impact that its parameters declare.
    pub const fn to_kind(&self) -> ActionKind {
        ActionKind {
            impact: self.impact(),
            ..*self.row()
        }
    }

    /// True if the action is about followers only: a single voter does not need it.
    pub fn needs_followers(&self) -> bool {
        match self {
            Self::Unseal { members, .. } => matches!(members, Members::Followers),
            _ => self.row().has(Property::ForFollowers),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_checks::contract::UndoRole;

    #[test]
    fn failed_undo_of_a_trial_does_not_stop_a_rollback() {
        for kind in ["trial-restore", "trial-store", "try-change"] {
            assert!(has_property(kind, Property::Harmless), "{kind}");
        }
        for kind in list_kinds_with(Property::Harmless) {
            assert_eq!(find_row(kind).undo, UndoRole::Leftover, "{kind}");
        }
    }

    #[test]
    fn each_kind_has_the_name_that_runbooks_use() {
        for name in KINDS.iter().map(|it| it.name) {
            match serde_json::from_value::<ActionSpec>(serde_json::json!({name: {}})) {
                Ok(action) => assert_eq!(action.kind(), name),
                Err(error) => assert!(error.to_string().contains("missing field"), "{error}"),
            }
        }
    }
}
