//! The keys of a rollback that keeps writes: those of today, which later runs may have changed.

use std::sync::Arc;

use serde_json::json;

use super::{AutoSeal, Context, Fact};
use baoctl_platform::config::SHAMIR;

/// The mode of such a rollback.
#[derive(Clone)]
pub struct KeptWrites {
    /// The type of seal that a later run has set.
    later_seal: Option<String>,
}

impl Context {
    /// Makes this the context of such a rollback.
    pub fn keep_writes(&mut self, later_seal: Option<String>) {
        self.kept_writes = Some(KeptWrites { later_seal });
        self.reset_facts();
    }

    /// Drops the facts that are not in the journal. The seal of a later run overrules the recorded one.
    pub fn reset_facts(&mut self) {
        self.facts = Arc::default();
        if let Some(kind) = self.kept_writes.clone().and_then(|it| it.later_seal) {
            let lacks_token = false;
            let seal = (kind != SHAMIR).then_some(AutoSeal { kind, lacks_token });
            self.add_facts([(AutoSeal::NAME.to_owned(), json!(seal))].into());
        }
    }

    /// True after [`Self::keep_writes`], also before the journal has the decision.
    pub const fn keeps_writes(&self) -> bool {
        self.kept_writes.is_some()
    }

    /// True if such a rollback has no stashed key to use or to return.
    pub fn uses_todays_keys(&self) -> bool {
        let deletion = self.find_action("delete-temporary-keys");
        self.keeps_writes() && deletion.is_some_and(|it| it.1.result.is_some())
    }
}
