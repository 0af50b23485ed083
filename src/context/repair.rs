//! What `baoctl repair` has found, and the choice of the store that a cluster continues from.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::internal::{Context, Result};
use super::{bail, ensure};
use crate::model::quote;

/// The kind of action that marks a repair.
pub(crate) const EXAMINE_MEMBERS: &str = "examine-members";

/// The members, after each had its chance to start and be unsealed. Names are `node_id`s.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct Diagnosis {
    pub(crate) has_leader: bool,
    /// The members that the run can stop.
    pub(crate) members: Vec<String>,
    /// The fault of each member that has one.
    pub(crate) broken: BTreeMap<String, String>,
    /// The stores that can be read; none if there is a leader.
    pub(crate) stores: Vec<MemberStore>,
    /// The automation that an earlier run has suspended, and that stays so.
    pub(crate) held: Vec<String>,
}

/// The store of a member, saved as a snapshot.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct MemberStore {
    pub(crate) member: String,
    /// Its name in the run's directory.
    pub(crate) file: String,
    pub(crate) index: u64,
    pub(crate) peers: Vec<String>,
    /// Why no cluster can continue from it.
    pub(crate) flaw: Option<String>,
}

/// The store that the cluster continues from, read after all members have stopped.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ChosenStore(pub(crate) Option<MemberStore>);

/// The Raft index of the store that the first member has got.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RecoveredIndex(pub(crate) u64);

impl Diagnosis {
    /// Returns the most advanced store, and of equal ones the first without a flaw.
    pub(crate) fn find_newest(&self) -> Option<&MemberStore> {
        let stores = self.stores.iter().rev();
        stores.max_by_key(|it| (it.index, it.flaw.is_none()))
    }

    /// Returns that store. Refuses if another server may serve the data, or has more of it.
    pub(crate) fn choose_store(&self, gone: &[String]) -> Result<&MemberStore> {
        let Some(newest) = self.find_newest() else {
            ensure!(
                !self.members.iter().any(|it| gone.contains(it)),
                "only a member that --gone names may have a store that can be read: leave that flag out"
            );
            bail!(
                Remedy::Restore,
                "no member has a store that can be read. If others run on other machines, name all with --host. \
                 Otherwise restore a snapshot: `baoctl docs restore`"
            );
        };
        if let Some(flaw) = &newest.flaw {
            let (member, flag) = (&newest.member, format_gone(gone, &[&newest.member]));
            bail!(
                "{member} has the most advanced store, but {flaw}. To continue without its writes, add {flag}"
            );
        }
        let open = self.members.len() - self.broken.len();
        ensure!(
            2 * open <= newest.peers.len(),
            "{open} of {} members are unsealed, which is a majority, and none leads: read their logs, and open port \
             8201 between them. To give up the data of some, add --gone NAME,NAME",
            newest.peers.len()
        );
        let mut others: Vec<&str> = newest.peers.iter().map(String::as_str).collect();
        others.retain(|it| !self.members.iter().chain(gone).any(|name| name == it));
        ensure!(
            others.is_empty(),
            "{} may still run, or have newer data, and this command cannot stop them. Name all machines with --host. If \
             they are gone for good, add {}",
            others.join(" and "),
            format_gone(gone, &others)
        );
        Ok(newest)
    }
}

/// Returns the flag that gives up further members.
pub(crate) fn format_gone(gone: &[String], more: &[&str]) -> String {
    let all: Vec<&str> = gone.iter().map(String::as_str).collect();
    format!("--gone {}", quote(&[&all, more].concat().join(",")))
}

impl Context {
    pub(crate) fn is_repair(&self) -> bool {
        self.has_action(EXAMINE_MEMBERS)
    }

    /// Lists the members whose data the operator has given up.
    pub(crate) fn list_gone(&self) -> Vec<String> {
        self.arguments.gone.clone()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names(text: &str) -> Vec<String> {
        text.split_whitespace().map(str::to_owned).collect()
    }

    /// Three peers, with these members, broken ones, and stores as member, index and flaw.
    fn choose(members: &str, broken: &str, stores: &[(&str, u64, bool)], gone: &str) -> String {
        let store = |&(member, index, is_flawed): &(&str, u64, bool)| MemberStore {
            member: member.to_owned(),
            index,
            peers: names("a b c"),
            flaw: is_flawed.then(|| "it is closed".to_owned()),
            ..MemberStore::default()
        };
        let found = Diagnosis {
            members: names(members),
            broken: names(broken)
                .into_iter()
                .map(|it| (it, String::new()))
                .collect(),
            stores: stores.iter().map(store).collect(),
            ..Diagnosis::default()
        };
        let chosen = found.choose_store(&names(gone));
        chosen.map_or_else(|it| it.to_string(), |it| it.member.clone())
    }

    #[test]
    fn most_advanced_store_wins_even_if_its_server_does_not_start() {
        assert_eq!(
            choose("a b c", "b c", &[("a", 7, false), ("c", 9, false)], ""),
            "c"
        );
        assert_eq!(
            choose("a b c", "a c", &[("a", 9, true), ("b", 9, false)], ""),
            "b"
        );
    }

    #[test]
    fn newer_store_that_does_not_open_is_given_up_only_by_name() {
        let why = choose("a b c", "b c", &[("a", 7, false), ("c", 9, true)], "b");
        assert!(why.contains("it is closed") && why.contains("b,c"), "{why}");
    }

    #[test]
    fn peers_that_the_run_cannot_stop_must_be_named() {
        let own = [("a", 7, false)];
        assert!(choose("a", "", &own, "").starts_with("b and c may still run"));
        assert!(choose("a", "", &own, "b x").starts_with("c may still run"));
        assert_eq!(choose("a", "", &own, "b c"), "a");
    }

    #[test]
    fn unsealed_majority_and_missing_stores_are_refused() {
        assert!(choose("a b c", "c", &[("a", 7, false)], "").contains("a majority"));
        assert!(choose("a b c", "a b c", &[], "").contains("baoctl docs restore"));
        assert!(choose("a b c", "a b c", &[], "c").contains("leave that flag out"));
    }
}
