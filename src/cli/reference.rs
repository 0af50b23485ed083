//! Writes the pages of the manual that the program knows best: its commands and its exit codes.

use std::fmt::Write as _;

use clap::{Arg, Command};
use itertools::Itertools;

use super::help::is_shared;

/// The width of the manual's lines, and of the help.
const WIDTH: usize = 100;
const GENERATED: &str = "<!-- `make generated` writes this page from the program. -->";

const EXIT_CODES: [(&str, &str); 13] = [
    ("0", "done; for `snapshot diff`, no difference"),
    (
        "1",
        "failed, or ended with a task because clients lack something or the result is not verified; for `snapshot diff`, a difference",
    ),
    ("2", "the command line or an input file is wrong"),
    ("3", "you declined, or a question got no answer"),
    ("4", "the server or the cluster did not authorise a call"),
    (
        "5",
        "a check failed or could not be made, a program of your runbook failed, or the command does not fit the state of the run; no server was changed. For `land`, the commit has hazards, so do not merge it",
    ),
    ("6", "another process executes this run"),
    (
        "7",
        "the result of a call is unknown; `baoctl resume` finds out",
    ),
    (
        "8",
        "you closed the view of a run, and the run continues; `baoctl attach` shows it",
    ),
    (
        "9",
        "clients are down: the run or the rollback failed, or stopped after the step of `--until`",
    ),
    (
        "10",
        "the run failed in the outage, and has rolled itself back",
    ),
    (
        "11",
        "with `--config`: the data is in place, but the server starts only after the printed change of its configuration",
    ),
    (
        "129, 130, 143",
        "stopped by SIGHUP, SIGINT, SIGTERM; `baoctl resume` continues",
    ),
];

/// Lists the exit codes for `--help`.
pub(super) fn format_exit_codes() -> String {
    let options = textwrap::Options::new(WIDTH).subsequent_indent("     ");
    let format = |(code, meaning)| textwrap::fill(&format!("{code:>3}  {meaning}"), &options);
    EXIT_CODES.map(format).join("\n")
}

/// Returns the file name and the Markdown of each page.
pub(super) fn render_pages(root: &Command) -> [(&'static str, String); 2] {
    let rows = EXIT_CODES.map(|(code, meaning)| format!("| {code} | {meaning} |\n"));
    let codes = format!(
        "# Exit codes\n\n{GENERATED}\n\n| Code | Meaning |\n|---|---|\n{}",
        rows.concat()
    );
    let mut commands = format!(
        "# Commands\n\n{GENERATED}\n\nThis page has each command with its own flags.\n\
         [The flags that commands share](flags.md) have a page of their own.\n"
    );
    for command in root.get_subcommands() {
        write_command(&mut commands, command);
    }
    [("commands.md", commands), ("exit-codes.md", codes)]
}

fn write_command(page: &mut String, command: &Command) {
    let name = command.get_bin_name().unwrap_or(command.get_name());
    let about = command.get_long_about().or(command.get_about());
    let about = about.map_or_default(ToString::to_string);
    let about = about
        .split("\n\n")
        .map(|it| textwrap::fill(&end_sentence(it), WIDTH));
    let _ = write!(page, "\n## {name}\n\n{}\n", about.format("\n\n"));
    let examples = command
        .get_after_long_help()
        .map_or_default(ToString::to_string);
    if let Some(examples) = examples.strip_prefix("Examples:\n") {
        let _ = write!(
            page,
            "\n```text\n{}\n```\n",
            textwrap::dedent(examples).trim_end()
        );
    }
    let is_own = |it: &&Arg| !it.is_hide_set() && !is_shared(it) && it.get_id() != "help";
    let rows = command
        .get_arguments()
        .filter(is_own)
        .map(format_row)
        .join("");
    if !rows.is_empty() {
        let _ = write!(page, "\n| Argument | Meaning |\n|---|---|\n{rows}");
    }
    for inner in command.get_subcommands() {
        write_command(page, inner);
    }
}

fn format_row(flag: &Arg) -> String {
    let help = flag.get_long_help().or(flag.get_help());
    let mut meaning = help.map_or_default(ToString::to_string).replace('\n', " ");
    if flag.get_action().takes_values() {
        let defaults = flag
            .get_default_values()
            .iter()
            .map(|it| it.to_string_lossy());
        meaning.extend(defaults.map(|it| format!(" [default: {it}]")));
    }
    let [flag, meaning] = [flag.to_string(), meaning].map(|it| it.replace('|', "\\|"));
    format!("| `{flag}` | {meaning} |\n")
}

/// The help leaves out the full stop of a first line.
fn end_sentence(text: &str) -> String {
    format!("{}.", text.trim_end_matches('.'))
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn each_flag_that_the_page_of_commands_leaves_out_is_on_that_of_flags() {
        let (root, page) = (
            crate::cli::Cli::command(),
            include_str!("../../docs/reference/flags.md"),
        );
        let flags = root.get_subcommands().flat_map(Command::get_arguments);
        for flag in flags.filter(|it| is_shared(it) && !it.is_hide_set()) {
            let name = format!("`--{}", flag.get_long().unwrap());
            assert!(page.contains(&name), "{name}");
        }
    }
}
