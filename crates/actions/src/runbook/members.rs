//! Validates the number of members at each action.

use serde_saphyr::{Location, Spanned};

use super::error::Findings;
use super::validate::LocatedAction;
use crate::action::{ActionSpec, Key, Members};
use baoctl_checks::context::DATA_ACTIONS;

/// Reports actions that do not fit the number of members that exist by then.
pub(super) fn check_members(
    replicas: &Spanned<u32>,
    actions: &[LocatedAction],
    findings: &mut Findings,
) {
    let all = replicas.value;
    check_odd(replicas.referenced, "replicas", Some(all), findings);
    // The last switch to Raft, as its line and the members that it makes.
    let mut switch: Option<(Location, u32)> = None;
    // The members with data that no old key has opened yet.
    let mut sealed: Option<u32> = None;
    for (index, it) in actions.iter().enumerate() {
        let members = switch.map_or(1, |(_, members)| members);
        let line = switch.map_or(0, |(at, _)| at.line());
        match it.action {
            ActionSpec::PreviewSwitch { replicas: own } => {
                check_odd(it.at, "replicas", *own, findings);
            }
            ActionSpec::SwitchToRaft { replicas: own } => {
                let replicas = own.unwrap_or(all);
                check_odd(it.at, "replicas", *own, findings);
                if switch.is_some() && replicas < members {
                    let message = format!(
                        "`switch-to-raft` cannot remove members: line {line} makes {members}, this makes {replicas}"
                    );
                    findings.error(it.at, message);
                }
                switch = Some((it.at, replicas));
            }
            ActionSpec::AwaitVoters { voters: own } => {
                let voters = own.unwrap_or(all);
                check_odd(it.at, "voters", *own, findings);
                if switch.is_some() && voters > members {
                    let message = format!(
                        "{voters} voters are impossible: `switch-to-raft` in line {line} makes {members}"
                    );
                    findings.error(it.at, message);
                }
            }
            ActionSpec::Restore { .. } if members > 1 => {
                check_restore(it, (members, all), &actions[..index], findings);
            }
            ActionSpec::MoveNamespaces { .. } if members > 1 => findings.error(
                it.at,
                format!("`move-namespaces` needs one member, not {members}: the others would be unsealed before the move"),
            ),
            ActionSpec::Unseal {
                members: Members::First,
                key: Key::Old,
            } if sealed.is_some_and(|sealed| sealed > 1) => findings.error(
                it.at,
                "one of several members finds no majority: use `members: all`",
            ),
            _ => {}
        }
        let kind = it.kind();
        let acts_on_followers = matches!(kind, "join" | "unseal") && it.action.needs_followers();
        if acts_on_followers && switch.is_some() && members == 1 && all > 1 {
            let message = format!(
                "`{kind}` has no effect: `switch-to-raft` in line {line} makes one member, without followers"
            );
            findings.warn(it.at, message);
        }
        match it.action {
            ActionSpec::Unseal { key: Key::Old, .. } => sealed = None,
            ActionSpec::Join {} | ActionSpec::AwaitVoters { .. } if sealed.is_some() => {
                let message = format!(
                    "`{kind}` needs `unseal: {{key: old}}` before it: the data is still sealed"
                );
                findings.error(it.at, message);
            }
            _ if DATA_ACTIONS.contains(&kind) => sealed = Some(members),
            _ => {}
        }
    }
    if let Some((at, last)) = switch.filter(|(_, last)| *last != all) {
        let message = format!(
            "the last `switch-to-raft` has `replicas: {last}`, but line {} has `replicas: {all}`",
            replicas.referenced.line()
        );
        findings.error(at, message);
    }
}

/// Reports what a restore into several members lacks. A member that is no voter by then misses the data.
///
/// `all` is the number of the runbook.
fn check_restore(
    restore: &LocatedAction,
    (members, all): (u32, u32),
    earlier: &[LocatedAction],
    findings: &mut Findings,
) {
    for it in earlier {
        if let ActionSpec::CopySealedData {
            include_raft_tls: false,
        } = it.action
        {
            let message = format!(
                "`copy-sealed-data` needs `include-raft-tls: true`: the {members} members of the `restore` in line {} \
                 would not find each other",
                restore.at.line()
            );
            findings.error(it.at, message);
        }
    }
    let latest = earlier.iter().rev().map(|it| it.action);
    let since_init: Vec<&ActionSpec> = latest
        .take_while(|it| !matches!(it, ActionSpec::Init {}))
        .collect();
    let has_followers = since_init.iter().any(|it| {
        matches!(it, ActionSpec::Unseal { members, key } if *members != Members::First && *key != Key::Old)
    });
    let voters = since_init.iter().find_map(|it| match it {
        ActionSpec::AwaitVoters { voters } => Some(voters.unwrap_or(all)),
        _ => None,
    });
    let missing = if !since_init.contains(&&ActionSpec::Join {}) {
        "join".to_owned()
    } else if !has_followers {
        "unseal: {members: followers, key: temporary}".to_owned()
    } else if voters != Some(members) {
        format!("await-voters: {{voters: {members}}}")
    } else {
        return;
    };
    let message = format!(
        "`restore` into {members} members needs `{missing}` between `init` and it: a member that is no voter misses the data"
    );
    findings.error(restore.at, message);
}

fn check_odd(at: Location, what: &str, number: Option<u32>, findings: &mut Findings) {
    if let Some(number) = number.filter(|it| it.is_multiple_of(2)) {
        let message = format!("`{what}: {number}` must be odd: an even number adds no safety");
        findings.error(at, message);
    }
}
