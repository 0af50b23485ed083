//! The released list of actions, as it was, and its conversion to the internal one.
//!
//! It shows a newer action as a `Part`: by its name, or with parameters as JSON.

use std::borrow::Cow;
use std::path::Path;

use schemars::{JsonSchema, Schema, SchemaGenerator};
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{ActionSpec as Internal, DeclaredImpact, Key, Members, RollTo};
use crate::action::Action;
use crate::action::kinds::{Property, find_row};
use crate::model::{Impact, StorageKind};

/// The actions that this list shows as a `Part`.
const NEWER: [&str; 10] = [
    "examine-members",
    "plan-repair",
    "save-stores",
    "recover-quorum",
    "rejoin-members",
    "plan-overwrite",
    "give-up-data",
    "write-schedule",
    "try-schedule",
    "commit-schedule",
];

macro_rules! released {
    ($($name:literal: $variant:ident { $($field:ident: $type:ty),* },)*) => {
        /// One action of a step: its kind and its parameters. `docs/runbook-format.md` explains them.
        #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(from = "Internal", into = "Internal")]
        #[expect(missing_docs, reason = "the format explains the parameters")]
        pub enum ActionSpec {
            $(#[doc = concat!("`", $name, "`.")] $variant { $($field: $type),* },)*
        }

        impl ActionSpec {
            const fn name_variant(&self) -> &'static str {
                match self {
                    $(Self::$variant { .. } => $name,)*
                }
            }
        }

        impl From<Internal> for ActionSpec {
            fn from(action: Internal) -> Self {
                match action {
                    $(Internal::$variant { $($field),* } => Self::$variant { $($field),* },)*
                    newer => Self::Part { part: encode(&newer) },
                }
            }
        }

        impl From<ActionSpec> for Internal {
            fn from(action: ActionSpec) -> Self {
                match action {
                    ActionSpec::Part { part } if let Some(newer) = decode(&part) => newer,
                    $(ActionSpec::$variant { $($field),* } => Self::$variant { $($field),* },)*
                }
            }
        }
    };
}

released! {
    "preflight": Preflight {},
    "back-up": BackUp {},
    "back-up-volume": BackUpVolume {},
    "abandon-data": AbandonData {},
    "read-keys": ReadKeys {},
    "trial-restore": TrialRestore {},
    "preview-switch": PreviewSwitch { replicas: Option<u32> },
    "prepare-followers": PrepareFollowers {},
    "open-ports": OpenPorts {},
    "suspend-automation": SuspendAutomation {},
    "resume-automation": ResumeAutomation {},
    "route-to-first": RouteToFirst {},
    "route-to-all": RouteToAll {},
    "take-services": TakeServices {},
    "stash-unseal-key": StashUnsealKey {},
    "stop-other-cluster": StopOtherCluster {},
    "seal-source": SealSource {},
    "write-migration-lock": WriteMigrationLock {},
    "copy-sealed-data": CopySealedData { include_raft_tls: bool },
    "stop-source": StopSource {},
    "prepare-snapshot": PrepareSnapshot {},
    "switch-to-raft": SwitchToRaft { replicas: Option<u32> },
    "add-members": AddMembers {},
    "operator-migrate": OperatorMigrate {},
    "trial-store": TrialStore {},
    "write-store": WriteStore {},
    "replace-source": ReplaceSource {},
    "await-storage": AwaitStorage { storage: StorageKind },
    "init": Init {},
    "store-keys": StoreKeys {},
    "join": Join {},
    "join-cluster": JoinCluster {},
    "compare-members": CompareMembers {},
    "unseal": Unseal { members: Members, key: Key },
    "await-voters": AwaitVoters { voters: Option<u32> },
    "restore": Restore { rewind_to: String },
    "move-namespaces": MoveNamespaces { rewind_to: String },
    "return-unseal-key": ReturnUnsealKey {},
    "delete-temporary-keys": DeleteTemporaryKeys {},
    "compare-entries": CompareEntries {},
    "compare-configuration": CompareConfiguration {},
    "run-jobs": RunJobs { jobs: Vec<String>, timeout: u32 },
    "run-backup-jobs": RunBackupJobs {},
    "verify-backups": VerifyBackups {},
    "check-guard-rails": CheckGuardRails {},
    "list-clients": ListClients {},
    "sync-clients": SyncClients {},
    "write-repository": WriteRepository {},
    "list-lost-data": ListLostData {},
    "try-change": TryChange {},
    "set-version": SetVersion {},
    "save-return-point": SaveReturnPoint {},
    "add-seal": AddSeal {},
    "settle-seal": SettleSeal {},
    "roll-members": RollMembers { to: RollTo },
    "make-keys": MakeKeys {},
    "activate-keys": ActivateKeys {},
    "update-unseal-secret": UpdateUnsealSecret {},
    "command": Command {
        title: String, run: Vec<String>, impact: DeclaredImpact, check: Vec<String>,
        undo: Vec<String>, timeout: u32
    },
    "pause": Pause { question: String, skippable: bool },
    "part": Part { part: String },
}

fn encode(newer: &Internal) -> String {
    let (whole, name) = (json!(newer), newer.kind());
    if whole == json!({name: {}}) {
        name.to_owned()
    } else {
        whole.to_string()
    }
}

fn decode(part: &str) -> Option<Internal> {
    let whole = part.parse().unwrap_or_else(|_| json!({part: {}}));
    let action: Internal = serde_json::from_value(whole).ok()?;
    matches!(action.clone().into(), ActionSpec::Part { .. }).then_some(action)
}

impl ActionSpec {
    /// The name of the action in runbooks and journals.
    pub const fn kind(&self) -> &'static str {
        let mut at = 0;
        while let Self::Part { part } = self
            && at < NEWER.len()
        {
            if part.as_str().eq_ignore_ascii_case(NEWER[at]) {
                return NEWER[at];
            }
            at += 1;
        }
        self.name_variant()
    }

    /// The strongest effect that the action can have.
    pub const fn impact(&self) -> Impact {
        match self {
            Self::Command { impact, .. } => impact.to_impact(),
            _ => find_row(self.kind()).impact,
        }
    }

    /// True if the action is about followers only: a single voter does not need it.
    pub const fn needs_followers(&self) -> bool {
        matches!(
            self,
            Self::Unseal {
                members: Members::Followers,
                ..
            }
        ) || find_row(self.kind()).has(Property::ForFollowers)
    }

    /// Builds the action with its parameters. `voters` is the number of its runbook.
    pub fn build(&self, voters: u32) -> Box<dyn Action> {
        Internal::from(self.clone()).build(voters).into()
    }

    /// Returns the first program of the action that is not on this machine.
    ///
    /// `directory` is that of the runbook.
    pub fn missing_program(&self, directory: &Path) -> Option<&str> {
        let Self::Command {
            run, check, undo, ..
        } = self
        else {
            return None;
        };
        let action = Internal::from(self.clone());
        let missing = action.missing_program(directory)?;
        let words = [run, check, undo].into_iter().flatten();
        words.map(String::as_str).find(|it| *it == missing)
    }
}

impl JsonSchema for ActionSpec {
    fn schema_name() -> Cow<'static, str> {
        Internal::schema_name()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        Internal::json_schema(generator)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn newer_actions_are_parts_only_in_the_released_list() {
        for name in NEWER {
            let released = ActionSpec::Part { part: name.into() };
            let own = Internal::from(released.clone());
            assert_eq!(
                (own.kind(), own.impact()),
                (released.kind(), released.impact())
            );
            assert_eq!(json!(own), json!({name: {}}));
            assert_eq!(ActionSpec::from(own), released);
        }
        assert_eq!(
            Internal::from(ActionSpec::Part {
                part: "init".into()
            })
            .kind(),
            "part"
        );
    }

    #[test]
    fn parameters_survive_the_encoding() {
        let action = Internal::Part {
            part: "a \"b\"".into(),
        };
        assert_eq!(decode(&encode(&action)), Some(action));
    }
}
