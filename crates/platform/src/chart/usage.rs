//! Finds out from its text what a script does to a server, in the cluster, on a host and in Git.

use std::sync::LazyLock;

use itertools::Itertools;
use regex::Regex;
use serde_json::Value;

/// What a script or request has that initialises a server, and one that unseals it.
const INITIALISES: [&str; 3] = ["operator init", "sys/init", "sys.initialize("];
pub const UNSEALS: [&str; 2] = ["operator unseal", "sys/unseal"];
/// Messages and questions, which may have these words too.
static NO_EFFECT: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"\b(?:echo|printf) +(?:"(?:[^"$`]|\$[^("])*"|'[^']*')|operator init +--?status"#)
        .ok()
});
/// What happens if a member's pod initialises its server.
pub const SECOND_CLUSTER: &str = "initialises a server that is empty. At a new member that makes a second cluster, or never ends";

/// How an object or a script uses the server.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Use {
    Initialises,
    Unseals,
    Reads,
}

impl Use {
    /// Finds out what a text does. Its comments and messages do not count.
    pub fn of(text: &str) -> Self {
        let has = |words: &[&str]| has_call(text, words);
        // The second is the unsealer of Bank-Vaults.
        if has(&INITIALISES) || has(&["bank-vaults"]) && has(&["--init"]) {
            Self::Initialises
        } else if has(&UNSEALS) {
            Self::Unseals
        } else {
            Self::Reads
        }
    }
}

fn has_call(text: &str, words: &[&str]) -> bool {
    let has_word = |text: &str| words.iter().any(|it| text.contains(it));
    let lines = text
        .lines()
        .map(|it| code_of(it).split_whitespace().join(" "));
    let mut lines = lines.filter(|it| has_word(it));
    lines.any(|line| NO_EFFECT.iter().any(|it| it.split(&line).any(has_word)))
}

/// True if a script unseals a server, whatever else it does.
pub fn calls_unseal(script: &str) -> bool {
    has_call(script, &UNSEALS)
}

/// True if a script speaks of the unseal outside its comments, as in `/scripts/unseal.sh`.
pub fn may_unseal(script: &str) -> bool {
    script.lines().map(code_of).any(mentions_unseal)
}

/// True if a name, or a file whose programs are out of sight, speaks of the unseal anywhere.
pub fn mentions_unseal(text: &str) -> bool {
    text.to_ascii_lowercase().contains("unseal")
}

/// Returns all texts of a part of a pod. The words of a command make one line.
pub fn join_texts(part: &Value) -> String {
    match part {
        Value::Array(items) => items.iter().map(|it| join_texts(it) + " ").collect(),
        Value::Object(fields) => fields.values().map(|it| join_texts(it) + "\n").collect(),
        other => other.as_str().unwrap_or_default().to_owned(),
    }
}

/// Returns a line without its comment.
pub fn code_of(line: &str) -> &str {
    let code = line.split(" #").next().unwrap_or_default();
    let is_comment = code.trim_start().starts_with('#');
    if is_comment { "" } else { code }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_code_unseals() {
        for (script, calls, may) in [
            ("bao operator unseal $KEY", true, true),
            ("bao  operator\tunseal $KEY", true, true),
            ("bao operator init; curl $ADDR/v1/sys/unseal", true, true),
            ("echo 'run bao operator unseal'", false, true),
            ("/scripts/Unseal.sh", false, true),
            (
                "# bao operator unseal\nsleep 1 # unseal by hand",
                false,
                false,
            ),
        ] {
            assert_eq!(
                (calls_unseal(script), may_unseal(script)),
                (calls, may),
                "{script}"
            );
        }
    }

    #[test]
    fn comment_in_a_pod_hides_only_its_line() {
        let pod = json!({"args": ["-c", "sleep 5 # wait\nbao operator unseal"]});
        assert!(calls_unseal(&join_texts(&pod)));
    }
}
