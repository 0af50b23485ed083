//! What `baoctl repair` has found, and the choice of the store that a cluster continues from.

use std::cmp::Ordering;
use std::collections::BTreeMap;

use indicatif::HumanDuration;
use itertools::Itertools;
use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};

use super::{Context, Error, KnownBackup, Problem, Remedy, Result, RunInputs, bail, ensure};
use baoctl_core::model::{counted, quote};
use baoctl_storage::StoreLabel;

/// The kind of action that marks a repair.
pub const EXAMINE_MEMBERS: &str = "examine-members";
/// The distance of a recovered store's Raft index from the old one.
///
/// It tells the stores apart after a crash, and a lost member that returns is not taken for newer.
pub const INDEX_GAP: u64 = 1_000_000;
/// The clocks of a server and of the machine with its backup may differ by this.
const CLOCK_DIFFERENCE: SignedDuration = SignedDuration::from_mins(1);

/// The members, after each had its chance to start and be unsealed. Names are `node_id`s.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Diagnosis {
    pub has_leader: bool,
    /// The members that the run can stop.
    pub members: Vec<String>,
    /// The fault of each member that has one.
    pub broken: BTreeMap<String, super::Breakage>,
    /// The stores that can be read; none if there is a leader.
    pub stores: Vec<MemberStore>,
    /// The last transaction of each store and log, when they were read.
    #[serde(default)]
    pub transactions: Vec<Option<u64>>,
    /// The automation that an earlier run has suspended, and that stays so.
    pub held: Vec<String>,
    /// The cluster whose data stays.
    #[serde(default)]
    pub cluster_id: Option<String>,
    /// True if a member leads, and yet needs a new store that no other member can give it.
    #[serde(default)]
    pub rewrites_leader: bool,
    /// The id that Raft has for a member which is configured for another one.
    #[serde(default)]
    pub stored_ids: BTreeMap<String, String>,
    /// The members of `--gone` whose data may differ from that which stays.
    #[serde(default)]
    pub given_up: Vec<String>,
    #[serde(default)]
    pub backups: Vec<KnownBackup>,
    /// What the operator has to do about a release that was set back.
    #[serde(default)]
    pub task: Option<String>,
}

/// The store of a member with its log, saved as a snapshot.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct MemberStore {
    pub member: String,
    /// Its name in the run's directory.
    pub file: String,
    pub index: u64,
    pub peers: Vec<String>,
    /// Why no cluster can continue from it.
    pub flaw: Option<String>,
    #[serde(default, flatten)]
    pub details: StoreDetails,
}

/// What the files of a store say besides. A platform may not give them.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoreDetails {
    /// The term of its last entry; 0 if that is unknown.
    pub term: u64,
    pub written_at: Option<Timestamp>,
    pub label: StoreLabel,
    /// The peers that do not vote yet, or that its log has removed.
    pub without_vote: Vec<String>,
    /// The number of entries that only a log had.
    pub replayed: u64,
    pub log_problem: Option<String>,
    /// The last index of a lost member's log that is ahead, and does not continue this store.
    pub unreplayed_index: Option<u64>,
    /// The entries that do not decrypt. A cluster can continue without them.
    pub damaged: Vec<String>,
    /// With auto-unseal, the digests of those entries: a later reading needs no scratch server.
    pub damage_digests: Vec<String>,
    /// The version that its member starts with.
    pub next_version: String,
    /// The file of `--from-backup`, if it stands in for a store.
    pub backup: Option<String>,
}

/// The store that the cluster continues from, read after all members have stopped.
#[derive(Debug, Serialize, Deserialize)]
pub struct ChosenStore(pub Option<MemberStore>);

/// The Raft index of the store that the first member has got.
#[derive(Debug, Serialize, Deserialize)]
pub struct RecoveredIndex(pub u64);

/// The files with data that a repair has given up. No cleanup removes them.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct GivenUpFiles(pub Vec<String>);

impl MemberStore {
    /// Orders two stores as an election does: by their last term, then by their index.
    pub fn compare(&self, other: &Self) -> Ordering {
        let (terms, by_index) = (
            [self, other].map(|it| it.details.term),
            self.index.cmp(&other.index),
        );
        // A recovered store begins its terms again.
        if terms.contains(&0) || self.index.abs_diff(other.index) > INDEX_GAP / 2 {
            return by_index;
        }
        terms[0].cmp(&terms[1]).then(by_index)
    }

    /// Names it in a sentence.
    pub fn name(&self) -> String {
        match &self.details.backup {
            Some(file) => format!("the snapshot {file}"),
            None => format!("the store of {}", self.member),
        }
    }

    /// Says how old its data is.
    pub fn describe_age(&self) -> String {
        let (index, details) = (self.index, &self.details);
        let time = details
            .written_at
            .map_or("of an unknown time".to_owned(), describe_time);
        let log = match (&details.log_problem, details.replayed) {
            (Some(problem), _) => format!("; {problem}, so writes that only the log had are lost"),
            (None, 0) => String::new(),
            (None, count) => format!("; a Raft log adds {} to it", counted(count, "write")),
        };
        format!("its last write is Raft index {index}, {time}{log}")
    }
}

fn describe_time(time: Timestamp) -> String {
    let age = HumanDuration(Timestamp::now().duration_since(time).unsigned_abs());
    format!("of {time:.0} ({age} ago)")
}

impl Diagnosis {
    /// Returns the most advanced store, and of equal ones the first without a flaw.
    pub fn find_newest(&self) -> Option<&MemberStore> {
        let health = |it: &MemberStore| (it.flaw.is_none(), it.details.damaged.is_empty());
        let stores = self.stores.iter().rev();
        stores.max_by(|one, other| one.compare(other).then(health(one).cmp(&health(other))))
    }

    /// Returns the newest snapshot of the same cluster that has writes which this store lacks.
    ///
    /// A restore begins the index again, so an older snapshot may have a higher one.
    pub fn find_newer_backup(&self, store: &MemberStore) -> Option<&KnownBackup> {
        let is_newer = |it: &&KnownBackup| {
            it.identity == store.details.label.identity
                && it.index > store.index
                && store.details.written_at < Some(it.saved_at + CLOCK_DIFFERENCE)
        };
        self.backups
            .iter()
            .filter(is_newer)
            .max_by_key(|it| it.index)
    }

    /// Returns the store to continue from. Refuses if another server may serve the data, or has more of it.
    pub fn choose_store(&self, inputs: &RunInputs) -> Result<&MemberStore> {
        let gone = &inputs.gone;
        let Some(newest) = self.find_newest() else {
            ensure!(
                !self.members.iter().any(|it| gone.contains(it)),
                Remedy::RepairPlainly,
                "only a member that --gone names may have a store that can be read: leave that flag out"
            );
            bail!(
                Remedy::Restore,
                "no member has a store that can be read. If others run on other machines, name all with --host. \
                 Otherwise add --from-backup FILE, or restore a snapshot: `baoctl docs restore`"
            );
        };
        self.check_one_cluster()?;
        if let Some(file) = &inputs.backup {
            let (file, name) = (file.display(), newest.name());
            let has_file = self.stores.iter().any(|it| it.details.backup.is_some());
            ensure!(
                has_file,
                "{file} is no snapshot on a machine of this repair"
            );
            ensure!(
                newest.details.backup.is_some(),
                Remedy::RepairPlainly,
                "{name} is no older than {file}: leave out --from-backup"
            );
        }
        self.check_data(newest, inputs)?;
        let is_open = |it: &&String| self.members.contains(it) && !self.broken.contains_key(*it);
        let voters = newest
            .peers
            .iter()
            .filter(|it| !newest.details.without_vote.contains(it));
        let (open, all) = (voters.clone().filter(is_open).count(), voters.count());
        ensure!(
            self.rewrites_leader || 2 * open <= all,
            "{open} of {all} members are unsealed, which is a majority, and none leads: read their logs, and open port \
             8201 between them. To give up the data of some, add --gone NAME,NAME"
        );
        self.check_all_can_stop(newest, gone)?;
        self.check_nothing_is_newer(newest, inputs)?;
        Ok(newest)
    }

    /// Refuses a store with peers that this run cannot stop, unless they are `gone`.
    pub fn check_all_can_stop(&self, newest: &MemberStore, gone: &[String]) -> Result<()> {
        let mut others: Vec<&str> = newest.peers.iter().map(String::as_str).collect();
        let known = itertools::chain!(&self.members, gone, self.stored_ids.values());
        others.retain(|it| !known.clone().any(|name| name == it));
        if !others.is_empty() {
            let why = format!(
                "{} may still run, or have newer data, and this command cannot stop them. Name all machines with --host. If \
                 they are gone for good, add {}",
                others.join(" and "),
                format_gone(&others)
            );
            return Err(offer(
                [format_gone(&others) + "    # only if they are gone for good"],
                why,
            ));
        }
        Ok(())
    }

    /// Refuses stores of several clusters: the Raft index of one says nothing of another.
    fn check_one_cluster(&self) -> Result<()> {
        let stores = self
            .stores
            .iter()
            .filter(|it| !it.details.label.identity.is_empty());
        let groups = stores.into_group_map_by(|it| &it.details.label.identity);
        if groups.len() < 2 {
            return Ok(());
        }
        let groups = groups
            .into_values()
            .sorted_by_key(|it| (it.len(), it[0].member.clone()));
        let (mut sides, mut flags) = (Vec::new(), Vec::new());
        for stores in groups {
            sides.push(stores.iter().map(|it| it.name()).join(" and "));
            let members = stores.iter().filter(|it| it.details.backup.is_none());
            let members: Vec<&str> = members.map(|it| it.member.as_str()).collect();
            flags.extend(
                (!members.is_empty())
                    .then(|| format_gone(&members) + "    # if that data is the wrong one"),
            );
        }
        let why = format!(
            "these have the data of different clusters: {}. Give up one side with --gone",
            sides.join("; ")
        );
        Err(offer(flags, why))
    }

    /// Refuses a store that no server can lead on, or that has damaged entries which the operator has not given up.
    fn check_data(&self, store: &MemberStore, inputs: &RunInputs) -> Result<()> {
        let (name, details) = (store.name(), &store.details);
        let is_other = |it: &&MemberStore| it.member != store.member && it.flaw.is_none();
        let has_other = details.backup.is_none() && self.stores.iter().any(|it| is_other(&it));
        let older = has_other.then(|| {
            format_gone(&[&store.member]) + "    # an older store, without its last writes"
        });
        if let Some(flaw) = &store.flaw {
            let why = format!("{name} is the most advanced one, but {flaw}");
            return Err(Error::with_remedy(
                Remedy::OtherKeys,
                why + &older.map_or(String::new(), |_| {
                    format!(
                        ". To continue without its writes, add {}",
                        format_gone(&[&store.member])
                    )
                }),
            ));
        }
        if let Some(problem) = Problem::of_versions(&details.label.version, &details.next_version) {
            bail!(
                "{} {problem}: {}",
                store.member,
                problem.describe_task().unwrap_or_default()
            );
        }
        if details.damaged.is_empty() || inputs.loses_entries {
            return Ok(());
        }
        let why = format!(
            "{name} is the most advanced one, but {}. To continue without what is damaged, add --lose-entries",
            describe_damage(&details.damaged)
        );
        Err(offer(
            ["--lose-entries".to_owned()].into_iter().chain(older),
            why,
        ))
    }

    /// Refuses to leave out writes that a backup or the log of a lost member still has.
    fn check_nothing_is_newer(&self, store: &MemberStore, inputs: &RunInputs) -> Result<()> {
        let backup = self.find_newer_backup(store);
        let Some(newer) = self.describe_newer(store).filter(|_| !inputs.loses_writes) else {
            return Ok(());
        };
        let from = backup.map(|it| format!("--from-backup {}", quote(&it.path.to_string_lossy())));
        let why = format!(
            "{} is not the newest data: {}. But {newer}",
            store.name(),
            store.describe_age()
        );
        let lose = baoctl_core::model::LOSE_WRITES.to_owned();
        Err(offer(from.into_iter().chain([lose]), why))
    }

    /// Says what has newer writes than this store, if anything does.
    pub fn describe_newer(&self, store: &MemberStore) -> Option<String> {
        let backup = self.find_newer_backup(store).map(|it| {
            let (file, index, time) = (it.path.display(), it.index, describe_time(it.saved_at));
            format!("the snapshot {file} {time} has Raft index {index}")
        });
        let log = store.details.unreplayed_index;
        backup
            .or(log
                .map(|it| format!("the log of a member whose store is lost has Raft index {it}")))
    }
}

/// Says which entries do not decrypt.
pub fn describe_damage(keys: &[String]) -> String {
    let names: Vec<String> = keys.iter().map(|it| format!("{it:?}")).collect();
    match &names[..] {
        [only] => format!("its entry {only} is damaged"),
        _ => format!(
            "its entries {} are damaged",
            baoctl_platform::name_some(&names)
        ),
    }
}

/// Creates a refusal that ends with one of these further flags.
fn offer(flags: impl IntoIterator<Item = String>, why: String) -> Error {
    Error::with_remedy(Remedy::RepairWith(flags.into_iter().collect()), why)
}

/// Returns the flag that gives up these members. It adds to one that is given already.
pub fn format_gone(members: &[&str]) -> String {
    format!("--gone {}", members.iter().map(|it| quote(it)).join(","))
}

impl Context {
    pub fn is_repair(&self) -> bool {
        self.has_action(EXAMINE_MEMBERS)
    }

    /// Lists the members whose data the operator has given up.
    pub fn list_gone(&self) -> Vec<String> {
        self.inputs.gone.clone()
    }
}

#[cfg(test)]
mod tests;
