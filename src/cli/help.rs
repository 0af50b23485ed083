//! Makes `-h` short. `--help` and the manual pages have everything.

use clap::{Arg, Command};

use super::target::RELEASE;

/// The flags that few runs need.
const RARE: [&str; 10] = [
    "kubeconfig",
    "work_dir",
    "journal",
    "keys_command",
    "keys_fd",
    "unseal_secret",
    "cluster_dir",
    "accept_single_backup",
    "from",
    "quiet",
];

/// Leaves to `--help` the examples, the rare flags, and all but the first sentence about each flag.
pub(super) fn shorten_help(mut command: Command) -> Command {
    if let Some(examples) = command.get_after_help().cloned() {
        command = command
            .after_long_help(examples)
            .after_help("`--help` has all flags, and examples.");
    }
    command.mut_args(shorten_flag).mut_subcommands(shorten_help)
}

fn shorten_flag(flag: Arg) -> Arg {
    let Some(whole) = flag.get_help().map(ToString::to_string) else {
        return flag;
    };
    let is_rare =
        flag.get_help_heading() == Some(RELEASE) || RARE.contains(&flag.get_id().as_str());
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
