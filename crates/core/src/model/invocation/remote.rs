//! Prints commands for an operator who has named machines with `--host`.

use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::{KEYS_FLAGS, KeysUse, Reach, Syntax, has_flag, name_flag};
use crate::model::quote;

/// The variable that brings a [`RemoteCaller`] to `baoctl` on a machine. It holds no secret.
pub const CALLER: &str = "BAOCTL_CALLER";
/// Begins a value of `--until` that names the first step with a kind of action: the end of a round.
pub const UNTIL_ACTION: &str = "action:";
/// Flags that the operator's command can take over from one for a machine.
const SHARED: [&str; 4] = ["--yes", "--confirm-outage", "--keys-file", "--dry-run"];

/// Flags of `repair` that give up data, and mean the same on each machine.
const CONSENTS: [&str; 5] = [
    "--token-out",
    "--gone",
    "--from-backup",
    "--lose-writes",
    "--lose-entries",
];

/// The operator's command.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct RemoteCaller {
    /// Its name and its own flags, each with its value as one word.
    pub typed: Vec<String>,
    pub machines: Vec<String>,
    /// The flags that name the server on each machine.
    pub server: Vec<String>,
    /// A space and the flag that gives the keys again.
    pub keys: String,
    /// The run that it names.
    pub run: Option<String>,
    /// The machine that gets this call.
    pub machine: String,
    /// The id that the runs of this operation share on all machines.
    pub operation: Option<String>,
}

impl RemoteCaller {
    pub fn find() -> Option<Self> {
        serde_json::from_str(&std::env::var(CALLER).ok()?).ok()
    }

    /// Returns a command on the same machines.
    pub fn format(&self, words: &str) -> String {
        let needs_keys = Syntax::find(words).is_some_and(|it| it.keys != KeysUse::None);
        let keys = if needs_keys && !has_flag(words, &KEYS_FLAGS) {
            &self.keys
        } else {
            ""
        };
        let machines = self.machines.iter().map(|it| quote(it)).join(",");
        let target = format!("--host {machines} {}", join_words(&self.server));
        format!("baoctl {words} {}{keys}", target.trim_end())
    }

    /// Returns the operator's command again.
    pub fn repeat(&self) -> String {
        self.format(&join_words(&self.typed))
    }

    /// Returns the line that runs the operator's command on one machine.
    pub fn repeat_on(&self, machine: &str) -> String {
        let words = [
            &self.typed[..],
            &["--platform=host".to_owned()],
            &self.server,
        ]
        .concat();
        format_ssh(machine, &join_words(&words))
    }

    /// Returns what the operator types to get a command on this machine.
    pub(super) fn translate(&self, syntax: Syntax, words: &str, target: &str) -> String {
        if syntax.reach != Reach::Hosts && syntax.name != "join" {
            return format_ssh(&self.machine, &format!("{words}{target}"));
        }
        let all = shlex::split(words).unwrap_or_default();
        let mut groups = all.chunk_by(|_, next| !next.starts_with("--"));
        let mut start = groups.next().unwrap_or_default().to_vec();
        let is_of_call = |flag: &[String]| {
            ["--keys-fd", "--certificate", "--platform"].contains(&name_flag(&flag[0]))
                || flag.iter().any(|it| it.starts_with(UNTIL_ACTION))
        };
        let mut flags: Vec<&[String]> = groups.filter(|it| !is_of_call(it)).collect();
        let is_shared = |flag: &&[String]| SHARED.contains(&&*flag[0]);
        match (syntax.name, self.typed.first().map_or("", String::as_str)) {
            ("join", "check") => {
                start.clone_from(&self.typed);
                flags.retain(|it| it[0] == "--keys-file");
            }
            ("join" | "repair", "restore") if start.len() > 1 => {
                start = vec!["resume".to_owned()];
                flags.retain(|it| is_shared(it) && it[0] != "--dry-run");
            }
            // The machine has a copy of the operator's file.
            ("restore", "restore") if start.len() > 1 && self.typed.len() > 1 => {
                start[1].clone_from(&self.typed[1]);
                // It takes the other machines for gone, because it cannot stop them itself.
                if let Some(at) = flags
                    .iter()
                    .position(|it| it[0] == "--gone" && self.machines.len() > 1)
                {
                    flags.remove(at);
                    start.extend(
                        self.typed
                            .iter()
                            .filter(|it| name_flag(it) == "--gone")
                            .cloned(),
                    );
                }
            }
            ("join", "migrate-raft") => {
                start.clone_from(&self.typed);
                flags.retain(is_shared);
            }
            ("repair", "repair") => {
                start.clone_from(&self.typed);
                flags.retain(|it| is_shared(it) || CONSENTS.contains(&&*it[0]));
            }
            ("join", _) => start = vec!["migrate-raft".to_owned()],
            ("repair", _) => {
                start.truncate(1);
                flags.retain(|it| is_shared(it) || CONSENTS.contains(&&*it[0]));
            }
            // Other machines may have no run to resume yet.
            ("resume", "upgrade" | "restart" | "migrate-seal" | "repair" | "backup")
                if flags.iter().all(is_shared) =>
            {
                start.clone_from(&self.typed);
            }
            // Each machine has ids of its own.
            _ if self.machines.len() > 1
                && start
                    .get(1)
                    .is_some_and(|it| it.parse::<uuid::Uuid>().is_ok()) =>
            {
                start[1] = self.run.clone().unwrap_or_else(|| "RUN".to_owned());
            }
            _ => {}
        }
        start.retain(|word| flags.iter().all(|it| it[0] != name_flag(word)));
        let mut caller = self.clone();
        // A command that was typed there has these already.
        caller
            .server
            .retain(|it| !has_flag(words, &[name_flag(it)]));
        if caller.server.is_empty() && has_flag(words, &["--platform"]) {
            caller.server = shlex::split(target).unwrap_or_default();
        }
        caller.format(&join_words(&[start, flags.concat()].concat()))
    }
}

/// Joins words as a shell takes them. Of a flag, only the value gets quotes.
fn join_words(words: &[String]) -> String {
    let format = |word: &String| match word.split_once('=') {
        Some((flag, value)) if flag.starts_with("--") => {
            format!("{}={}", quote(flag), quote(value))
        }
        _ => quote(word),
    };
    words.iter().map(format).join(" ")
}

fn format_ssh(machine: &str, words: &str) -> String {
    format!(
        "ssh -t {} {}",
        quote(machine),
        quote(&format!("sudo baoctl {words}"))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    fn translate(typed: &str, words: &str) -> String {
        let caller = RemoteCaller {
            typed: shlex::split(typed).unwrap(),
            machines: vec!["a".to_owned(), "b".to_owned()],
            keys: " --ask-keys".to_owned(),
            machine: "b".to_owned(),
            ..RemoteCaller::default()
        };
        caller.translate(Syntax::find(words).unwrap(), words, " --unit bao")
    }

    #[test]
    fn command_of_a_machine_gets_the_machines_and_keys_of_the_operator() {
        for (typed, words, expected) in [
            (
                "migrate-raft",
                "resume --keys-fd N --until a",
                "resume --until a",
            ),
            (
                "migrate-raft --voters=1",
                "join https://a --certificate FILE",
                "migrate-raft --voters=1",
            ),
            ("check", "join https://a --dry-run", "check"),
            ("check", "upgrade --to VERSION", "upgrade --to VERSION"),
            (
                "upgrade --to=2.7.2 --yes",
                "resume --yes --until action:try-change",
                "upgrade --to=2.7.2 --yes",
            ),
            ("repair --gone=c", "repair https://a", "repair --gone=c"),
            ("resume", "repair https://a", "repair"),
            (
                "restore mine",
                "restore /copy --cluster-id 7",
                "restore mine --cluster-id 7",
            ),
            ("restore mine", "join https://a --yes", "resume --yes"),
            (
                "check",
                "cleanup 01a0c1d2-0000-7000-8000-000000000000",
                "cleanup RUN",
            ),
            (
                "rollback",
                "rollback --export 'a b'",
                "rollback --export 'a b'",
            ),
        ] {
            assert_eq!(
                translate(typed, words),
                format!("baoctl {expected} --host a,b --ask-keys")
            );
        }
    }

    #[test]
    fn other_keys_replace_those_of_the_operator_and_attach_is_typed_there() {
        assert_eq!(
            translate("resume", "resume --keys-file FILE"),
            "baoctl resume --keys-file FILE --host a,b"
        );
        assert_eq!(translate("resume", "status"), "baoctl status --host a,b");
        assert_eq!(
            translate("resume", "attach"),
            "ssh -t b 'sudo baoctl attach --unit bao'"
        );
    }
}
