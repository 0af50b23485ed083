//! `baoctl docs`.

use clap::builder::PossibleValuesParser;

use super::args::print_document;
use crate::session::{Exit, Result};

macro_rules! topics {
    ($($name:literal $file:literal,)*) => {
        [$(($name, include_str!(concat!("../../docs/", $file)))),*]
    };
}

/// The pages by the names that messages use.
const TOPICS: [(&str, &str); 53] = topics![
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

/// Print a guide, the token's policy or the Kubernetes Role
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  baoctl docs rescue | less
  baoctl docs policy | bao policy write baoctl -")]
pub struct Args {
    /// The page; without one, the list of pages
    #[arg(value_parser = PossibleValuesParser::new(TOPICS.map(|it| it.0)))]
    topic: Option<String>,
}

pub(super) fn run(args: &Args) -> Result<Exit> {
    if let Some((_, text)) = TOPICS.iter().find(|it| Some(it.0) == args.topic.as_deref()) {
        return print_document(text);
    }
    let line = |(name, text): (&str, &str)| {
        let title = text.lines().next().unwrap_or_default();
        format!("{name:<19}{}\n", title.trim_start_matches(['#', ' ']))
    };
    print_document(&TOPICS.map(line).concat())
}
