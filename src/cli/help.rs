//! Makes `-h` short. `--help` and the manual pages have everything.

use clap::{Arg, Command};

use super::target::RELEASE;

/// The headings whose flags `baoctl docs flags` describes once for all commands.
const SHARED_HEADINGS: [&str; 3] = ["Target", "Keys", RELEASE];

/// The other flags of that page.
const SHARED: [&str; 15] = [
    "accept",
    "approve",
    "approver",
    "confirm_outage",
    "dry_run",
    "extends",
    "from",
    "json",
    "max_outage",
    "no_rollback",
    "quiet",
    "runbook",
    "until",
    "verbose",
    "yes",
];

/// The flags that most commands have, and those that few runs need.
const RARE: &[&str] = &[
    "accept",
    "accept_single_backup",
    "approve",
    "approver",
    "cluster_dir",
    "confirm_outage",
    "extends",
    "from",
    "json",
    "lose_audit",
    "lose_writes_of",
    "no_rollback",
    "quiet",
    "standby_reads",
    "verbose",
    "yes",
];

/// The flags that are rare in one command, and may be usual in another.
const RARE_IN: [(&str, &[&str]); 7] = [
    ("resume", &["runbook", "skip"]),
    ("rollback", &["runbook", "skip"]),
    ("backup", &["s3_host", "s3_secret"]),
    ("repair", &["certificate", "runbook", "until"]),
    ("migrate-raft", &["source", "take_services"]),
    (
        "restore",
        &["runbook", "until", "max_outage", "gone", "cluster_id"],
    ),
    (
        "rehearse",
        &[
            "large",
            "bao",
            "run_programs",
            "namespaces",
            "shares",
            "threshold",
            "source",
            "cluster_id",
            "until",
            "max_outage",
        ],
    ),
];

/// The usual ways to name a target, by the id of their flag.
const TARGETS: [(&str, &str); 4] = [
    ("context", "--context NAME -n NAMESPACE"),
    ("unit", "--unit NAME"),
    ("host", "--host A,B,C"),
    ("config", "--config PATH"),
];

/// Leaves to `--help` the examples, the shared and rare flags, and all but the first sentence about each flag.
pub(super) fn shorten_help(mut command: Command) -> Command {
    let footer = format_footer(&command);
    if let Some(examples) = command.get_after_help().cloned() {
        command = command.after_long_help(examples).after_help(footer);
    }
    let own = RARE_IN.iter().find(|it| it.0 == command.get_name());
    let own = own.map_or_default(|it| it.1);
    let command = command.mut_args(|flag| shorten_flag(flag, own));
    command.mut_subcommands(shorten_help)
}

/// Names the shared flags that nearly each call of this command needs, and where the others are.
fn format_footer(command: &Command) -> String {
    let offered = command.get_arguments().filter(|it| !it.is_hide_set());
    let offered: Vec<&str> = offered.map(|it| it.get_id().as_str()).collect();
    let targets = TARGETS.iter().filter(|it| offered.contains(&it.0));
    let targets: Vec<&str> = targets.map(|it| it.1).collect();
    let mut lines = Vec::new();
    if !targets.is_empty() {
        lines.push(format!("Target:  {}", targets.join(" | ")));
    }
    if offered.contains(&"keys_file") {
        lines.push("Keys:    --keys-file FILE | --ask-keys".to_owned());
    }
    let shared = if lines.is_empty() {
        ""
    } else {
        " `baoctl docs flags` has those that commands share."
    };
    lines.push(format!("`--help` has all flags, and examples.{shared}"));
    lines.join("\n")
}

fn has_shared_heading(flag: &Arg) -> bool {
    flag.get_help_heading()
        .is_some_and(|it| SHARED_HEADINGS.contains(&it))
}

/// True for a flag that `baoctl docs flags` describes.
pub(super) fn is_shared(flag: &Arg) -> bool {
    has_shared_heading(flag) || SHARED.contains(&flag.get_id().as_str())
}

fn shorten_flag(flag: Arg, own_rare: &[&str]) -> Arg {
    let Some(whole) = flag.get_help().map(ToString::to_string) else {
        return flag;
    };
    let id = flag.get_id().as_str();
    let is_rare = has_shared_heading(&flag) || RARE.contains(&id) || own_rare.contains(&id);
    let long = flag
        .get_long_help()
        .cloned()
        .unwrap_or_else(|| whole.clone().into());
    let short = cut_to_first_clause(&whole).to_owned();
    flag.help(short).long_help(long).hide_short_help(is_rare)
}

fn cut_to_first_clause(text: &str) -> &str {
    let text = text.split(" [default").next().unwrap_or(text);
    let ends = [". ", ": ", "; "].into_iter();
    let ends = ends.flat_map(|end| text.match_indices(end)).map(|it| it.0);
    // A short clause such as `With --repo:` is only a condition.
    &text[..ends.filter(|at| *at > 24).min().unwrap_or(text.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn short_help_ends_after_the_first_clause_that_says_something() {
        for (whole, short) in [
            (
                "Platform of the server [default: local]",
                "Platform of the server",
            ),
            (
                "With --repo: the directory. More",
                "With --repo: the directory",
            ),
            (
                "Members of the cluster afterwards: 1, 3 or 5",
                "Members of the cluster afterwards",
            ),
        ] {
            assert_eq!(cut_to_first_clause(whole), short);
        }
    }
}
