//! The order of actions: what each needs before it and after it, with the reason.
//!
//! An action provides what its name says, so a rule names the actions that provide what it needs.

use std::fmt;

use serde_saphyr::Location;

use super::error::Findings;
use super::validate::LocatedAction;
use crate::action::{ActionSpec, Key, Property, RollTo};
use crate::context::DATA_ACTIONS;
use crate::model::StorageKind;

/// A runbook has one of each, or none of them if it moves no data.
const ONE_OF: [&str; 2] = [
    "seal-source or prepare-snapshot or add-members or join-cluster",
    "restore or operator-migrate or write-store or store-keys or add-members or join-cluster",
];

/// Lists the actions, or alternatives, of which a runbook has at most one.
fn list_single() -> impl Iterator<Item = &'static str> {
    std::iter::once("set-version or add-seal or make-keys").chain(Property::Single.list_kinds())
}

/// A rule of an action about others: their names, with `or` between alternatives, and the reason.
#[derive(Debug, Clone, Copy)]
pub(super) enum Rule {
    /// One of them must come earlier.
    Prerequisite(&'static str, &'static str),
    /// None of them may come earlier.
    Deadline(&'static str, &'static str),
    /// One of them must come later.
    FollowUp(&'static str, &'static str),
    /// One of the first must come earlier, or one of the second later: the source is apart then.
    SafeData(&'static str, &'static str),
}

use Rule::{Deadline, FollowUp, Prerequisite, SafeData};

impl ActionSpec {
    /// The name that rules use: the kind, with the parameter that makes a difference.
    pub(super) const fn rule_name(&self) -> &'static str {
        match self {
            Self::Unseal { key: Key::Old, .. } => "unseal: {key: old}",
            Self::Unseal { key: Key::New, .. } => "unseal: {key: new}",
            Self::Unseal { .. } => "unseal: {key: temporary}",
            Self::AwaitStorage {
                storage: StorageKind::Raft,
            } => "await-storage: {storage: raft}",
            Self::RollMembers {
                to: RollTo::NewLeader,
            } => "roll-members: {to: new-leader}",
            Self::RollMembers { to: RollTo::All } => "roll-members: {to: all}",
            _ => self.kind(),
        }
    }

    /// The rules of an action. A rule that follows from others is left out: `seal-source` needs no
    /// `read-keys`, as its `trial-restore` does.
    #[rustfmt::skip] // One rule per line.
    #[expect(clippy::too_many_lines, reason = "a table")]
    const fn rules(&self) -> &'static [Rule] {
        match self {
            Self::Preflight {} | Self::BackUp {} | Self::Command { .. } | Self::Pause { .. }
            | Self::Part { .. } => &[],
            Self::AbandonData {} => &[
                Prerequisite("preflight", "the source must be checked first"),
                Deadline("seal-source", "a sealed server cannot list its data"),
                FollowUp("store-keys", "only that starts a cluster without the data"),
            ],
            Self::ReadKeys {} => &[
                Prerequisite("preflight", "the keys are compared with the source that it checks"),
            ],
            Self::TrialRestore {} => &[
                Prerequisite("read-keys", "there are no keys to test before that"),
            ],
            Self::PreviewSwitch { .. } => &[
                Deadline("switch-to-raft", "it records the release for a rollback"),
            ],
            Self::PrepareFollowers {} => &[
                Prerequisite("preflight", "the followers' nodes must be checked first"),
                Deadline("seal-source", "clients would wait for volumes and images"),
            ],
            Self::OpenPorts {} => &[
                Prerequisite("preflight", "the followers' nodes must be checked first"),
                Deadline("seal-source", "closed ports would be found only in the outage"),
            ],
            Self::SuspendAutomation {} => &[
                FollowUp("resume-automation", "Jobs of the release would stay suspended"),
            ],
            Self::RouteToFirst {} => &[
                Deadline("seal-source", "the outage would be longer"),
                FollowUp("route-to-all", "clients would never reach the other members"),
            ],
            Self::RouteToAll {} => &[
                Prerequisite("route-to-first", "no Service is changed before that"),
                Prerequisite("join", "clients would reach sealed members"),
            ],
            Self::TakeServices {} => &[
                Prerequisite("stop-source", "its Services lead to it until then"),
                Prerequisite("unseal: {key: old}", "clients would reach sealed members"),
            ],
            Self::StashUnsealKey {} => &[
                FollowUp("return-unseal-key or store-keys", "the unseal Secret would stay empty"),
                FollowUp("delete-temporary-keys or store-keys", "a copy of the key would stay"),
            ],
            Self::StopOtherCluster {} => &[
                Prerequisite("trial-restore", "the keys must be tested before the outage"),
                Prerequisite("suspend-automation", "a Job could start that cluster again"),
                Prerequisite("stash-unseal-key", "a hook could give its key to the new cluster"),
                Deadline("seal-source", "the source's data would be copied beside its server"),
            ],
            Self::SealSource {} => &[
                Prerequisite("back-up", "the outage must not start without a backup"),
                Prerequisite("trial-restore", "the keys must be tested before the outage"),
                Prerequisite("preview-switch", "the switch must be tried before the outage"),
                Prerequisite("suspend-automation", "a Job could initialise the empty server"),
                Prerequisite("stash-unseal-key", "an auto-unseal hook would unseal it again"),
                FollowUp("replace-source or stop-source", "the source would stay sealed"),
            ],
            Self::PrepareSnapshot {} => &[
                Prerequisite("trial-restore", "the keys must be tested before members start"),
                Prerequisite("preview-switch", "the switch must be tried before members start"),
                Prerequisite("suspend-automation", "a Job could initialise the empty server"),
                Prerequisite("stash-unseal-key", "an auto-unseal hook would use the old key"),
            ],
            Self::WriteMigrationLock {} => &[
                Prerequisite("seal-source", "a running server must not find the lock"),
            ],
            Self::CopySealedData { .. } => &[
                Prerequisite("write-migration-lock", "a server could start and change the data"),
            ],
            Self::StopSource {} => &[
                Prerequisite("copy-sealed-data", "its data must be safe first"),
                Deadline("unseal: {key: old}", "two servers would act on the same leases"),
            ],
            Self::SwitchToRaft { .. } => &[
                SafeData("copy-sealed-data or prepare-snapshot", "stop-source"),
            ],
            Self::AddMembers {} => &[
                Prerequisite("back-up", "a cluster must not change without a backup"),
                Prerequisite("read-keys", "new members are unsealed with the keys"),
                Prerequisite("preview-switch", "the change must be tried first"),
                Prerequisite("suspend-automation", "a reconciler could remove the new members"),
                Prerequisite("route-to-first", "clients would reach sealed members"),
                FollowUp("await-voters", "members that do not vote add no safety"),
                FollowUp("compare-entries", "missing entries would go unnoticed"),
            ],
            Self::OperatorMigrate {} => &[
                Prerequisite("copy-sealed-data", "the data must be sealed and copied first"),
                Prerequisite("switch-to-raft", "it writes to the store that the release names"),
                Deadline("replace-source", "the server must find the data when it starts"),
                FollowUp("unseal: {key: old}", "the data would stay sealed"),
                FollowUp("compare-entries", "missing entries would go unnoticed"),
            ],
            Self::TrialStore {} => &[
                Prerequisite("trial-restore", "the store gets its Raft TLS keyring"),
                Deadline("seal-source", "clients would wait for it"),
                FollowUp("write-store", "only that needs this trial"),
            ],
            Self::WriteStore {} => &[
                Prerequisite("trial-store", "the server's version may not read such a store"),
                Prerequisite("copy-sealed-data or prepare-snapshot", "the data must be sealed and copied first"),
                Prerequisite("switch-to-raft", "the store names the member as the release does"),
                FollowUp("replace-source", "the server must start on the store"),
                FollowUp("unseal: {key: old}", "the data would stay sealed"),
                FollowUp("compare-entries", "missing entries would go unnoticed"),
            ],
            Self::ReplaceSource {} => &[
                Prerequisite("seal-source or write-store", "only a sealed source can be replaced"),
                Prerequisite("switch-to-raft", "the server would start on file storage again"),
                Deadline("await-storage: {storage: raft}", "no member reports Raft before that"),
                Deadline("init", "only an empty Raft server can be initialised"),
            ],
            Self::AwaitStorage { storage: StorageKind::Raft } => &[
                Prerequisite("switch-to-raft", "no member reports Raft before that"),
            ],
            Self::AwaitStorage { .. } => &[
                Deadline("replace-source", "no member reports the old storage after that"),
            ],
            Self::Init {} => &[
                Prerequisite("switch-to-raft", "only an empty Raft server can be initialised"),
                FollowUp("restore or store-keys", "the temporary cluster would stay"),
                FollowUp("delete-temporary-keys or store-keys", "the temporary keys would stay"),
            ],
            Self::StoreKeys {} => &[
                Prerequisite("abandon-data", "the operator must agree to leave the data behind"),
                Prerequisite("seal-source", "a snapshot is restored with its old keys"),
                Prerequisite("init", "the new keys come from it"),
                FollowUp("unseal: {key: new}", "the new cluster would stay sealed"),
                FollowUp("list-lost-data", "missing data would go unnoticed"),
            ],
            Self::Join {} | Self::AwaitVoters { .. } => &[
                Prerequisite("init or operator-migrate or write-store or add-members", "there is no cluster before that"),
            ],
            Self::JoinCluster {} => &[
                Prerequisite("preflight", "the server must be empty, and the cluster within reach"),
                FollowUp("compare-members", "missing entries would go unnoticed"),
            ],
            Self::CompareMembers {} => &[
                Prerequisite("join-cluster", "there is nothing to compare before that"),
            ],
            Self::Unseal { key: Key::Temporary, .. } => &[
                Prerequisite("init", "the temporary key comes from it"),
                Deadline("restore", "the temporary key opens nothing after that"),
                FollowUp("restore", "a temporary cluster must not serve clients"),
            ],
            Self::Unseal { key: Key::Old, .. } => &[
                Prerequisite("restore or operator-migrate or write-store", "the old key opens only the old data"),
                Deadline("resume-automation", "a Job could initialise the sealed server"),
            ],
            Self::Unseal { key: Key::New, .. } => &[
                Prerequisite("store-keys", "keys must be stored before they are used"),
                Deadline("resume-automation", "a Job could initialise the sealed server"),
            ],
            Self::Restore { .. } => &[
                Prerequisite("init", "the data is restored into the temporary cluster"),
                FollowUp("unseal: {key: old}", "the data would stay sealed"),
                FollowUp("compare-entries", "missing entries would go unnoticed"),
            ],
            Self::MoveNamespaces { .. } => &[
                Prerequisite("restore", "there is nothing to move before that"),
                Deadline("unseal: {key: old}", "the server would break at its next unseal"),
            ],
            Self::ReturnUnsealKey {} => &[
                Prerequisite("stash-unseal-key", "there is no stashed key before that"),
                Prerequisite("unseal: {key: old}", "an auto-unseal hook could serve too early"),
                Deadline("resume-automation", "a Job that finds no key could write its own"),
            ],
            Self::DeleteTemporaryKeys {} => &[
                Prerequisite("unseal: {key: old}", "they are needed until the old key works"),
            ],
            Self::CompareEntries {} => &[
                Prerequisite("unseal: {key: old} or add-members", "only unsealed data can be compared"),
            ],
            Self::CompareConfiguration {} => &[
                Prerequisite("unseal: {key: old}", "only unsealed data can be compared"),
                Prerequisite("seal-source", "a snapshot has no server to compare with"),
            ],
            Self::RunJobs { .. } => &[
                Prerequisite("unseal: {key: new}", "the new cluster must serve the Jobs"),
                Deadline("resume-automation", "a resumed Job would run beside its copy"),
            ],
            Self::RunBackupJobs {} => &[
                Prerequisite("resume-automation", "its CronJobs are suspended until then"),
                FollowUp("verify-backups", "its Jobs would stay"),
            ],
            Self::VerifyBackups {} => &[
                Prerequisite("run-backup-jobs", "there is no snapshot before that"),
            ],
            Self::CheckGuardRails {} => &[
                Prerequisite("resume-automation", "it reports Jobs that are still suspended"),
            ],
            Self::ListLostData {} => &[
                Prerequisite("unseal: {key: new}", "the new cluster must be open to be compared"),
            ],
            Self::BackUpVolume {} => &[
                Deadline("seal-source", "clients would wait for it"),
            ],
            Self::ListClients {} => &[
                Deadline("seal-source", "clients fail once the source is sealed"),
            ],
            Self::SyncClients {} => &[
                Prerequisite("list-clients", "it compares the clients with those before the outage"),
                Prerequisite("compare-entries", "clients would get data that is not compared"),
            ],
            Self::TryChange {} => &[
                Prerequisite("preflight", "the cluster must be checked first"),
                Prerequisite("back-up", "the copy is made of its snapshot"),
            ],
            Self::SetVersion {} => &[
                Prerequisite("try-change", "the new version may not open the data"),
                Prerequisite("suspend-automation", "a reconciler would set the version back"),
                FollowUp("roll-members: {to: all}", "members would keep the old version"),
            ],
            Self::SaveReturnPoint {} => &[
                Prerequisite("set-version", "only an upgrade returns to it"),
                Deadline("roll-members: {to: new-leader} or roll-members: {to: all}", "the old version must still lead"),
            ],
            Self::AddSeal {} => &[
                Prerequisite("try-change", "the members may not reach the seal"),
                Prerequisite("suspend-automation", "a reconciler would remove the seal"),
                FollowUp("settle-seal", "the probes would stay away"),
            ],
            Self::SettleSeal {} => &[
                Prerequisite("add-seal", "there is no new seal before that"),
                Prerequisite("roll-members: {to: new-leader}", "only a new leader migrates the data"),
                FollowUp("roll-members: {to: all}", "no member would have started with the new seal alone"),
            ],
            Self::RollMembers { .. } => &[
                Prerequisite("set-version or add-seal", "no member is outdated before that"),
            ],
            Self::MakeKeys {} => &[
                Prerequisite("try-change", "the snapshot must open with the old keys"),
                Prerequisite("suspend-automation", "a reconciler would write the old key back"),
                FollowUp("activate-keys", "the stored shares would never be in force"),
            ],
            Self::ActivateKeys {} => &[
                Prerequisite("make-keys", "shares must be stored before they are in force"),
                FollowUp("update-unseal-secret", "a hook would keep the old key"),
            ],
            Self::UpdateUnsealSecret {} => &[
                Prerequisite("activate-keys or roll-members: {to: all}", "a hook needs its key until then"),
            ],
            Self::WriteRepository {} => &[
                Prerequisite("restore or operator-migrate or write-store or store-keys or add-members or roll-members: {to: all} or activate-keys",
                    "a merge would start an empty cluster"),
            ],
            Self::ResumeAutomation {} => &[
                Prerequisite("suspend-automation", "nothing is suspended before that"),
                Prerequisite("restore or operator-migrate or write-store or store-keys or add-members or roll-members: {to: all} or activate-keys",
                    "a Job could initialise the empty server"),
            ],
        }
    }
}

impl fmt::Display for Rule {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Prerequisite(names, why) => write!(f, "needs {} before it: {why}", quote(names)),
            Deadline(names, why) => write!(f, "must come before {}: {why}", quote(names)),
            FollowUp(names, why) => write!(f, "needs {} after it: {why}", quote(names)),
            SafeData(earlier, later) => write!(
                f,
                "needs {} before it, or {} after it: the data must be safe first",
                quote(earlier),
                quote(later)
            ),
        }
    }
}

fn quote(names: &str) -> String {
    format!("`{}`", names.replace(" or ", "` or `"))
}

/// True when the action is one of these.
fn is_one_of(action: &ActionSpec, names: &str) -> bool {
    names.split(" or ").any(|name| name == action.rule_name())
}

/// Reports each action that breaks a rule. A missing prerequisite is reported once, where it is first needed.
pub(super) fn check_order(actions: &[LocatedAction], findings: &mut Findings) {
    let mut missing = Vec::new();
    for (index, it) in actions.iter().enumerate() {
        let (earlier, later) = actions.split_at(index);
        let has = |actions: &[LocatedAction], names| {
            let mut actions = actions.iter();
            actions.any(|other| is_one_of(other.action, names))
        };
        let name = it.action.rule_name();
        for rule in it.action.rules() {
            let is_broken = match *rule {
                Prerequisite(names, _) => !missing.contains(&names) && !has(earlier, names),
                Deadline(names, _) => has(earlier, names),
                FollowUp(names, _) => !has(later, names),
                SafeData(before, after) => !has(earlier, before) && !has(later, after),
            };
            if is_broken {
                findings.error(it.at, format!("`{name}` {rule}"));
            }
            if let Prerequisite(names, _) = rule
                && is_broken
            {
                missing.push(*names);
            }
        }
    }
}

/// Reports actions that are missing or doubled.
pub(super) fn check_counts(steps: Location, actions: &[LocatedAction], findings: &mut Findings) {
    let has_any = |names: &&str| actions.iter().any(|it| is_one_of(it.action, names));
    let moves_data = ONE_OF.iter().any(has_any);
    for names in ONE_OF.into_iter().chain(list_single()) {
        let quoted = quote(names);
        let mut found = actions.iter().filter(|it| is_one_of(it.action, names));
        let Some(first) = found.next() else {
            if ONE_OF.contains(&names) && moves_data {
                findings.error(steps, format!("a runbook needs one {quoted}"));
            }
            continue;
        };
        for again in found {
            let line = first.at.line();
            let message = format!("a runbook has only one {quoted}: the first is in line {line}");
            findings.error(again.at, message);
        }
    }
    // The tables of a snapshot are entries, which `compare-entries` compares.
    let either = "compare-configuration or prepare-snapshot";
    let compares = actions.iter().any(|it| is_one_of(it.action, either));
    let data = actions.iter().find(|it| DATA_ACTIONS.contains(&it.kind()));
    if let Some(data) = data.filter(|_| !compares) {
        let name = data.kind();
        let message = format!(
            "`{name}` without `compare-configuration` after it: changed mounts, auth methods, policies or audit devices \
             would go unnoticed"
        );
        findings.warn(data.at, message);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;
    use std::fmt::Write;

    use super::*;
    use crate::runbook::{EMBEDDED, Loaded};

    /// Each action that the built-in runbooks use, by its name; they use all that have rules but one.
    fn actions() -> BTreeMap<&'static str, ActionSpec> {
        let storage = StorageKind::File;
        let books = EMBEDDED.map(|(name, _)| Loaded::named(name).unwrap().runbook);
        let steps = books.into_iter().flat_map(|book| book.steps);
        let actions = steps.flat_map(|step| step.actions);
        let actions = actions.chain([ActionSpec::AwaitStorage { storage }]);
        actions.map(|it| (it.rule_name(), it)).collect()
    }

    #[test]
    fn rules_name_actions_that_exist() {
        let actions = actions();
        let rules = actions.values().flat_map(ActionSpec::rules);
        let named = rules.flat_map(|rule| match rule {
            Prerequisite(it, _) | Deadline(it, _) | FollowUp(it, _) => vec![*it],
            SafeData(before, after) => vec![*before, *after],
        });
        for name in named
            .chain(ONE_OF)
            .chain(list_single())
            .flat_map(|it| it.split(" or "))
        {
            assert!(actions.contains_key(name), "{name}");
        }
    }

    /// The rules as Markdown.
    fn table() -> String {
        let mut out = "\n| Action | Rule |\n|---|---|\n".to_owned();
        for (name, action) in actions() {
            for rule in action.rules() {
                let _ = writeln!(out, "| `{name}` | {rule} |");
            }
        }
        let list = |names: &[&str]| -> String {
            let quoted: Vec<String> = names.iter().map(|it| quote(it)).collect();
            quoted.join(", ")
        };
        let _ = write!(
            out,
            "\n- One of each, or none in a runbook without a migration: {}.\n- At most one: {}.\n",
            list(&ONE_OF),
            list(&list_single().collect::<Vec<_>>())
        );
        out
    }

    /// `UPDATE=1` writes the rules to the page.
    #[test]
    fn documented_rules_match_the_code() {
        const BEGIN: &str = "<!-- rules, from src/runbook/order.rs -->\n";
        const END: &str = "\n<!-- end of rules -->";
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/docs/runbook-format.md");
        let text = std::fs::read_to_string(path).unwrap();
        let (head, rest) = text.split_once(BEGIN).unwrap();
        let (committed, tail) = rest.split_once(END).unwrap();
        if std::env::var_os("UPDATE").is_some() {
            std::fs::write(path, format!("{head}{BEGIN}{}{END}{tail}", table())).unwrap();
            return;
        }
        assert!(committed == table(), "run with UPDATE=1:\n{}", table());
    }
}
