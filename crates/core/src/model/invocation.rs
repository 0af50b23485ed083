//! Prints each command that `baoctl` suggests, with the flags that the operator has called it with.

mod remote;

use std::sync::{LazyLock, Mutex, MutexGuard, PoisonError};

pub use self::remote::{CALLER, RemoteCaller, UNTIL_ACTION};
use super::shell::sudo;

/// The use that a command has for keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeysUse {
    None,
    /// It finds the keys file of its run in the journal.
    OfRun,
    Own,
}

/// The servers that a command works on, besides a release on Kubernetes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reach {
    NoHost,
    OneHost,
    /// It has `--host`.
    Hosts,
}

/// A command that has a target. A test compares each with the parser.
#[derive(Debug, Clone, Copy)]
pub struct Syntax {
    pub name: &'static str,
    /// Placeholders for what it needs, each after a space.
    pub arguments: &'static str,
    pub keys: KeysUse,
    pub reach: Reach,
    /// True if it changes Git, given `--repo`.
    pub(crate) writes_git: bool,
}

const fn row(
    name: &'static str,
    arguments: &'static str,
    keys: KeysUse,
    reach: Reach,
    writes_git: bool,
) -> Syntax {
    Syntax {
        name,
        arguments,
        keys,
        reach,
        writes_git,
    }
}

#[rustfmt::skip]
const COMMANDS: [Syntax; 22] = [
    row("check", "", KeysUse::Own, Reach::Hosts, false),
    row("watch", "", KeysUse::Own, Reach::OneHost, false),
    row("migrate-raft", "", KeysUse::Own, Reach::Hosts, true),
    row("migrate-vault", " --vault RELEASE", KeysUse::Own, Reach::NoHost, false),
    row("join", " ADDRESS", KeysUse::Own, Reach::OneHost, false),
    row("restore", " FILE", KeysUse::Own, Reach::Hosts, false),
    row("reseed", "", KeysUse::Own, Reach::NoHost, false),
    row("status", "", KeysUse::None, Reach::Hosts, false),
    row("attach", "", KeysUse::None, Reach::OneHost, false),
    row("resume", "", KeysUse::OfRun, Reach::Hosts, false),
    row("rollback", "", KeysUse::OfRun, Reach::Hosts, false),
    row("history", "", KeysUse::None, Reach::Hosts, false),
    row("report", "", KeysUse::None, Reach::Hosts, false),
    row("land", "", KeysUse::None, Reach::NoHost, true),
    row("cleanup", "", KeysUse::OfRun, Reach::Hosts, false),
    row("scale", " --voters 3", KeysUse::Own, Reach::NoHost, true),
    row("migrate-seal", " --seal FILE", KeysUse::Own, Reach::Hosts, true),
    row("rotate-keys", " --shares N --threshold N --out FILE", KeysUse::Own, Reach::Hosts, true),
    row("upgrade", " --to VERSION", KeysUse::Own, Reach::Hosts, true),
    row("restart", "", KeysUse::Own, Reach::Hosts, false),
    row("repair", "", KeysUse::Own, Reach::Hosts, false),
    row("backup", "", KeysUse::Own, Reach::Hosts, false),
];

const KEYS_FLAGS: [&str; 4] = ["--keys-file", "--keys-command", "--keys-fd", "--ask-keys"];
const HOST_FLAGS: [&str; 3] = ["--unit", "--container", "--host"];
const OTHER_TARGET_FLAGS: [&str; 5] = ["--context", "-n", "--release", "--work-dir", "--config"];
/// The programs whose commands a sentence may ask for.
const PROGRAMS: [&str; 8] = [
    "baoctl",
    "git",
    "kubectl",
    "helm",
    "flux",
    "systemctl",
    "sudo",
    "ssh",
];

impl Syntax {
    /// Finds the command that these words begin with.
    pub fn find(words: &str) -> Option<Self> {
        let name = words.split(' ').next();
        COMMANDS.into_iter().find(|it| Some(it.name) == name)
    }
}

/// How the operator has called this process. Each flag stands after a space.
#[derive(Debug, Clone, Default)]
pub struct Invocation {
    /// The flag that gives the keys again.
    pub keys: String,
    /// True if a run finds those keys by its journal.
    pub are_keys_recorded: bool,
    /// `--repo` and `--cluster-dir`.
    pub repository: String,
    /// The command on another machine that has started this one.
    caller: Option<RemoteCaller>,
}

impl Invocation {
    /// Returns that of this process.
    pub fn current() -> MutexGuard<'static, Self> {
        static CURRENT: LazyLock<Mutex<Invocation>> = LazyLock::new(|| {
            Mutex::new(Invocation {
                caller: RemoteCaller::find(),
                ..Invocation::default()
            })
        });
        CURRENT.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// True if the operator's command names more machines than this one.
    pub fn has_other_machines(&self) -> bool {
        self.caller.as_ref().is_some_and(|it| it.machines.len() > 1)
    }

    /// Returns a command to paste. `words` lack the program, and `target` has the flags that name the server.
    ///
    /// A comment, after four spaces and a `#`, stays at the end.
    pub fn format(&self, words: &str, target: &str) -> String {
        let comment = words.rfind("    # ");
        // A quoted value may have the same characters.
        let comment = comment.filter(|at| shlex::split(&words[..*at]).is_some());
        let (words, comment) = words.split_at(comment.unwrap_or(words.len()));
        let mut more = String::new();
        if let Some(syntax) = Syntax::find(words).filter(|_| !target.is_empty()) {
            if let Some(caller) = &self.caller {
                return caller.translate(syntax, words, target) + comment;
            }
            let writes_git = syntax.writes_git || has_flag(words, &["--schedule"]);
            if writes_git && !has_flag(words, &["--repo"]) {
                more += &self.repository;
            }
            let needs_keys = syntax.keys == KeysUse::Own
                || syntax.keys == KeysUse::OfRun && !self.are_keys_recorded;
            if needs_keys && !has_flag(words, &KEYS_FLAGS) {
                more += &self.keys;
            }
        }
        format!("{}baoctl {words}{target}{more}{comment}", sudo())
    }

    /// Completes a command of a sentence, unless it has a target or is not for this one.
    pub fn complete(&self, command: &str, target: &str) -> String {
        let words = command.strip_prefix("baoctl ").unwrap_or_default();
        let has_target = has_flag(words, &HOST_FLAGS) || has_flag(words, &OTHER_TARGET_FLAGS);
        let fits = |it: &Syntax| it.reach != Reach::NoHost || !has_flag(target, &HOST_FLAGS);
        match Syntax::find(words).filter(|it| fits(it) && !has_target) {
            Some(it) if it.name == words => {
                self.format(&format!("{words}{}", it.arguments), target)
            }
            Some(_) => self.format(words, target),
            None => command.to_owned(),
        }
    }

    /// Completes the first commands that a sentence asks for, `most` of them.
    pub fn complete_sentence(&self, sentence: &str, target: &str, most: usize) -> String {
        let mut parts: Vec<String> = sentence.split('`').map(str::to_owned).collect();
        for (at, command) in list_commands(sentence).take(most) {
            parts[at] = self.complete(command, target);
        }
        parts.join("`")
    }
}

/// Lists the commands in backquotes, each with the number of backquotes before it.
pub(super) fn list_commands(sentence: &str) -> impl Iterator<Item = (usize, &str)> {
    let quoted = sentence.split('`').enumerate().skip(1).step_by(2);
    quoted.filter(|(_, it)| {
        it.split_once(' ')
            .is_some_and(|it| PROGRAMS.contains(&it.0))
    })
}

fn name_flag(word: &str) -> &str {
    word.split('=').next().unwrap_or(word)
}

fn has_flag(words: &str, names: &[&str]) -> bool {
    shlex::Shlex::new(words).any(|it| names.contains(&name_flag(&it)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complete(sentence: &str, target: &str) -> String {
        let invocation = Invocation {
            keys: " --keys-file k".to_owned(),
            are_keys_recorded: true,
            repository: " --repo r".to_owned(),
            caller: None,
        };
        invocation
            .complete_sentence(sentence, target, 2)
            .replace("sudo ", "")
    }

    #[test]
    fn command_gets_the_flags_that_it_needs_once() {
        for (words, whole) in [
            ("status", "status -n v"),
            ("resume", "resume -n v"),
            ("land", "land -n v --repo r"),
            ("land --repo=x", "land --repo=x -n v"),
            ("backup", "backup -n v --keys-file k"),
            (
                "backup --schedule",
                "backup --schedule -n v --repo r --keys-file k",
            ),
            (
                "upgrade",
                "upgrade --to VERSION -n v --repo r --keys-file k",
            ),
            ("repair --ask-keys", "repair --ask-keys -n v"),
            ("repair --host a,b", "repair --host a,b"),
            ("docs keys", "docs keys"),
        ] {
            assert_eq!(
                complete(&format!("run `baoctl {words}`"), " -n v"),
                format!("run `baoctl {whole}`")
            );
        }
    }

    #[test]
    fn command_of_another_platform_stays_as_it_is() {
        let sentence = "`baoctl scale` adds them";
        assert_eq!(complete(sentence, " --unit openbao"), sentence);
    }
}
