//! Records a command that was to start a run and has failed, also at its command line.

use std::path::PathBuf;

use clap::{Args, FromArgMatches};
use jiff::Timestamp;

use super::target::{PlatformKind, TargetArgs, find_state_directory, path_part};
use crate::session::RefusedCommand;
use baoctl_core::files::JOURNAL;
use baoctl_core::files::create_private_directory;
use baoctl_core::model::RemoteCaller;

/// The commands that start a run which `rollback` can mean.
const STARTING: [&str; 11] = [
    "migrate-raft",
    "migrate-vault",
    "restore",
    "reseed",
    "join",
    "scale",
    "migrate-seal",
    "rotate-keys",
    "upgrade",
    "restart",
    "repair",
];

/// Records the failed command of this process for its target. The command has shown its own error.
pub(super) fn record(started_at: Timestamp) {
    let words = std::env::args_os().skip(1);
    let words: Vec<String> = words.map(|it| it.to_string_lossy().into()).collect();
    let Some(command) = words.first().filter(|it| STARTING.contains(&it.as_str())) else {
        return;
    };
    if words.iter().any(|it| it == "--dry-run") || RemoteCaller::find().is_some() {
        return;
    }
    let refused = RefusedCommand {
        command: command.clone(),
        started_at,
    };
    for directory in parse_target(&words).iter().flat_map(list_directories) {
        // A user who cannot write there cannot roll back either.
        let _ = create_private_directory(&directory).and_then(|()| refused.write(&directory));
    }
}

/// Returns the last refused command with one of these machines in `--host`.
pub(super) fn find_on_machines(machines: &[String]) -> Option<RefusedCommand> {
    let read = |name: &String| RefusedCommand::read(&locate_machine(name)?);
    let all = machines.iter().filter_map(read);
    all.max_by_key(|it| it.started_at)
}

fn locate_machine(name: &str) -> Option<PathBuf> {
    Some(find_state_directory()?.join(".hosts").join(path_part(name)))
}

fn list_directories(target: &TargetArgs) -> Vec<PathBuf> {
    if !target.host.is_empty() {
        let machines = target.host.iter();
        return machines.filter_map(|it| locate_machine(it)).collect();
    }
    // The runs of a release may be in the cluster alone.
    let may_have_runs = |it: &PathBuf| {
        it.join(JOURNAL).exists() || target.kind() == PlatformKind::Kubernetes && it.is_dir()
    };
    Vec::from_iter(target.locate_runs().filter(may_have_runs))
}

/// Reads the flags that name the target, and passes over all other words, which may be wrong.
fn parse_target(words: &[String]) -> Option<TargetArgs> {
    let parser = TargetArgs::augment_args(clap::Command::new("target")).args_override_self(true);
    let of_target = parser
        .get_arguments()
        .filter(|it| it.get_help_heading() == Some("Target"));
    let names: Vec<String> = of_target
        .flat_map(|it| {
            let long = it.get_long().map(|it| format!("--{it}"));
            itertools::chain(long, it.get_short().map(|it| format!("-{it}")))
        })
        .collect();
    let (mut kept, mut rest) = (vec!["target"], words.iter());
    if words.first()? == "join" {
        kept.push("--platform=host");
    }
    while let Some(word) = rest.next() {
        let has_value = |name: &String| {
            let value = word.strip_prefix(name);
            value.is_some_and(|it| it.starts_with('=') || !name.starts_with("--"))
        };
        if names.contains(word) {
            kept.extend([word.as_str(), rest.next()?]);
        } else if names.iter().any(has_value) {
            kept.push(word);
        }
    }
    TargetArgs::from_arg_matches(&parser.try_get_matches_from(kept).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn target_is_read_from_a_command_line_that_the_parser_refuses() {
        let parse = |line: &str| parse_target(&shlex::split(line).unwrap()).unwrap();
        let release = parse("upgrade --to --typo -nvault --context=prod x --release bao");
        assert_eq!(
            [release.context, release.namespace, release.release],
            ["prod", "vault", "bao"].map(|it| Some(it.to_owned()))
        );
        assert_eq!(parse("scale --hostile --host a,b").host, ["a", "b"]);
        assert_eq!(parse("join").kind(), PlatformKind::Host);
    }
}
