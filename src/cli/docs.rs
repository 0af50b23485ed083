//! `baoctl docs`.

use clap::builder::PossibleValuesParser;

use super::args::print_document;
use crate::session::{Exit, Result};

macro_rules! topics {
    ($($name:literal $file:literal,)*) => {
        &[$(Topic { name: $name, file: $file, text: include_str!(concat!("../../docs/", $file)) }),*]
    };
}

/// A page of the manual, or a file that it refers to.
struct Topic {
    name: &'static str,
    file: &'static str,
    text: &'static str,
}

/// The index of the manual, which is also that of the book.
const SUMMARY: &str = include_str!("../../docs/SUMMARY.md");

/// The pages by the names that messages use.
const TOPICS: &[Topic] = topics![
    "overview" "overview.md",
    "install" "guide/install.md",
    "quick-start" "guide/quick-start.md",
    "concepts" "guide/concepts.md",
    "routes" "guide/routes.md",
    "troubleshoot" "guide/troubleshoot.md",
    "commands" "reference/commands.md",
    "flags" "reference/flags.md",
    "host-details" "reference/hosts.md",
    "land" "reference/land.md",
    "whole-way" "guide/whole-way.md",
    "terminal" "guide/at-a-terminal.md",
    "platforms" "platforms.md",
    "rehearse" "guide/rehearse.md",
    "kubernetes" "guide/migrate-on-kubernetes.md",
    "hosts" "guide/migrate-on-a-host.md",
    "containers" "guide/migrate-in-a-container.md",
    "auto-unseal" "guide/auto-unseal.md",
    "vault" "guide/migrate-from-vault.md",
    "other-storages" "guide/other-storages.md",
    "gitops" "guide/gitops.md",
    "other-tools" "guide/other-tools.md",
    "guard" "guide/guard.md",
    "rescue" "guide/rescue.md",
    "damaged-data" "guide/damaged-data.md",
    "moved-by-hand" "guide/moved-by-hand.md",
    "when-it-stops" "guide/when-it-stops.md",
    "roll-back" "guide/roll-back.md",
    "roll-back-by-hand" "guide/roll-back-by-hand.md",
    "several-runs" "guide/several-runs.md",
    "clean-up" "guide/clean-up.md",
    "clients" "guide/clients.md",
    "consistent-reads" "guide/consistent-reads.md",
    "health" "guide/health.md",
    "backups" "guide/backups.md",
    "monitoring" "guide/monitoring.md",
    "alerts" "alerts.yaml",
    "repair" "guide/repair.md",
    "recover-a-host" "guide/recover-a-host.md",
    "scale" "guide/scale.md",
    "migrate-seal" "guide/migrate-seal.md",
    "rotate-keys" "guide/rotate-keys.md",
    "upgrade" "guide/upgrade.md",
    "restart" "guide/restart.md",
    "restore" "guide/restore-a-snapshot.md",
    "read-a-snapshot" "guide/read-a-snapshot.md",
    "reseed" "guide/reseed.md",
    "runbooks" "guide/write-a-runbook.md",
    "pipelines" "guide/pipelines.md",
    "runbook-format" "runbook-format.md",
    "glossary" "reference/glossary.md",
    "keys" "reference/keys.md",
    "checks" "reference/checks.md",
    "exit-codes" "reference/exit-codes.md",
    "events" "reference/events.md",
    "files" "reference/files.md",
    "limits" "reference/limits.md",
    "compatibility" "compatibility.md",
    "guarantees" "guarantees.md",
    "performance" "performance.md",
    "traps" "traps.md",
    "policy" "policy.hcl",
    "rbac" "rbac.yaml",
    "guard-policy" "guard.yaml",
];

/// Print a page of the manual, the token's policy or the Kubernetes Role
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl docs rescue | less
  baoctl docs policy | bao policy write baoctl -")]
pub struct Args {
    /// The page; without one, the index of the manual
    #[arg(value_parser = PossibleValuesParser::new(TOPICS.iter().map(|it| it.name)))]
    #[arg(hide_possible_values = true)]
    topic: Option<String>,
}

pub(super) fn run(args: &Args) -> Result<Exit> {
    let named = args.topic.as_deref();
    match TOPICS.iter().find(|it| Some(it.name) == named) {
        Some(topic) => print_document(topic.text),
        None => print_document(&format_index()),
    }
}

/// Returns the title and the file of a link in the index.
fn parse_link(line: &str) -> Option<(&str, &str)> {
    line.split_once('[')?.1.strip_suffix(')')?.split_once("](")
}

/// Lists the topics by chapter, and then the files that are no pages.
fn format_index() -> String {
    let mut index = "`baoctl docs NAME` prints one of these pages.\n\n".to_owned();
    let format_row = |topic: &Topic, title: &str| format!("  {:<19}{title}\n", topic.name);
    for line in SUMMARY.lines().skip(1) {
        if let Some(chapter) = line.strip_prefix("# ") {
            index.extend(["\n", chapter, "\n"]);
        } else if let Some((title, file)) = parse_link(line) {
            let topic = TOPICS.iter().find(|it| it.file == file);
            index.extend(topic.map(|it| format_row(it, title)));
        }
    }
    index.push_str("\nFiles to apply\n");
    for topic in TOPICS.iter().filter(|it| !SUMMARY.contains(it.file)) {
        let first = topic.text.lines().next();
        let comment = first.and_then(|it| it.strip_prefix("# "));
        let title = comment.map_or(topic.file, |it| it.trim_end_matches([':', '.']));
        index.push_str(&format_row(topic, title));
    }
    index
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_page_for_users_is_a_topic_and_each_topic_is_in_the_index() {
        let (for_users, _) = SUMMARY.split_once("# For contributors").unwrap();
        for (_, file) in for_users.lines().filter_map(parse_link) {
            assert!(TOPICS.iter().any(|it| it.file == file), "{file}");
        }
        let index = format_index();
        let (pages, files) = index.split_once("Files to apply").unwrap();
        for topic in TOPICS {
            let is_page = topic.file.rsplit('.').next() == Some("md");
            let part = if is_page { pages } else { files };
            assert!(part.contains(&format!("\n  {} ", topic.name)), "{index}");
        }
    }
}
