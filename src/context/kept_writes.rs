//! The keys of a rollback that keeps writes: those of today, which later runs may have changed.

use serde_json::json;

use super::{AutoSeal, Context, Fact};
use crate::journal::KEEP_WRITES;
use crate::platform::config::SHAMIR;

impl Context {
    /// Makes this the context of such a rollback. `seal` is the type that a later run has set.
    pub(crate) fn keep_writes(&self, seal: Option<String>) {
        self.add_facts([(KEEP_WRITES.to_owned(), json!(true))].into());
        if let Some(kind) = seal {
            let lacks_token = false;
            let seal = (kind != SHAMIR).then_some(AutoSeal { kind, lacks_token });
            self.add_facts([(AutoSeal::NAME.to_owned(), json!(seal))].into());
        }
    }

    /// True after [`Self::keep_writes`], also before the journal has the decision.
    pub(crate) fn keeps_writes(&self) -> bool {
        let facts = self.facts.lock();
        facts.is_ok_and(|it| it.contains_key(KEEP_WRITES))
    }

    /// True if such a rollback has no stashed key to use or to return.
    pub(crate) fn uses_todays_keys(&self) -> bool {
        let deletion = self.find_action("delete-temporary-keys");
        self.keeps_writes() && deletion.is_some_and(|it| it.1.result.is_some())
    }
}
