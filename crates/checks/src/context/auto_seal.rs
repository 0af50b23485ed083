//! A source that unseals itself: the server talks to its seal, and baoctl has no key to its data.

use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{
    Context, EntryComparison, Fact, MatchingConfiguration, Result, Source, TrialResult, fact,
};
use baoctl_core::journal::State;
use baoctl_platform::config::SHAMIR;
use baoctl_platform::find_auto_seal;

/// The seal of a source that unseals itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AutoSeal {
    /// Its type, for example `transit`.
    pub kind: String,
    /// True if the run started without a token.
    pub lacks_token: bool,
}

/// The wait of a run without a token for the votes of new members, which it cannot see.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AwaitedPromotion {
    pub seconds: u64,
}

impl AutoSeal {
    /// True if the server reaches it over the network.
    pub fn is_remote(&self) -> bool {
        self.kind != "static"
    }

    /// Names the comparisons that a finished run has left out, if there are any.
    ///
    /// `has` tells whether its runbook has a kind of action.
    pub fn describe_left_out(state: &State, has: impl Fn(&str) -> bool) -> Option<String> {
        fact::<Self>(state)?;
        let mut names = Vec::new();
        if fact::<TrialResult>(state).is_some_and(|it| it.decrypted == 0) {
            names.push("the decryption of each entry in the trial (it needs a root token)");
        }
        if has("compare-configuration") && fact::<MatchingConfiguration>(state).is_none() {
            names.push("mounts, auth methods, policies and audit devices, as the API shows them");
        }
        if Self::has_left_out_members(state, has) {
            names.push("the entries of each member after its start, and the list of voters");
        }
        (!names.is_empty()).then(|| names.join("; "))
    }

    /// True if a finished run has not compared the members after their start.
    pub fn has_left_out_members(state: &State, has: impl Fn(&str) -> bool) -> bool {
        // A repair lists the voters itself, and has nothing to compare a single one with.
        has("compare-entries") && !has("rejoin-members") && fact::<EntryComparison>(state).is_none()
    }
}

impl Context {
    /// Returns the seal of a source that unseals itself, once the checks have found it.
    pub fn auto_seal(&self) -> Option<AutoSeal> {
        self.find()
    }

    /// Tells all later calls on this context that the source unseals itself.
    pub async fn set_auto_seal(&self, kind: &str) {
        let set = |lacks_token| {
            let kind = kind.to_owned();
            let seal = json!(AutoSeal { kind, lacks_token });
            self.add_facts([(AutoSeal::NAME.to_owned(), seal)].into());
        };
        set(false);
        set(self
            .find_source_keys()
            .await
            .is_ok_and(|it| !it.has_token()));
    }

    /// Asks the platform for such a seal, unless the checks have run.
    pub async fn observe_auto_seal(&self) {
        if self.find::<Source>().is_some() {
            return;
        }
        // A member that a repair starts gets the new seal, whatever the first one still has.
        let kind = match self.find_coming_seal().filter(|_| self.is_repair()) {
            Some(new) => (new != SHAMIR).then(|| new.to_owned()),
            None => find_auto_seal(self.platform.as_ref()).await,
        };
        if let Some(kind) = kind {
            self.set_auto_seal(&kind).await;
        }
    }

    /// Returns the new seal of a `migrate-seal` that waits. Until that ends, members may differ in theirs.
    pub fn find_coming_seal(&self) -> Option<&str> {
        self.inputs.history.waiting.as_ref()?.new_seal.as_deref()
    }

    /// True if the run continues without a token. One that started with a token asks for it again.
    pub async fn lacks_token(&self) -> Result<bool> {
        Ok(self.auto_seal().is_some_and(|it| it.lacks_token)
            && !self.find_source_keys().await?.has_token())
    }
}
