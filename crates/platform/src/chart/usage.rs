//! Finds out from its text what a script does to a server, in the cluster and in Git.

use std::sync::LazyLock;

use regex::Regex;
use serde_json::Value;

/// What a script or request has that initialises a server, and one that unseals it.
const INITIALISES: [&str; 3] = ["operator init", "sys/init", "sys.initialize("];
const UNSEALS: [&str; 2] = ["operator unseal", "sys/unseal"];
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
        let has = |words: &[&str]| {
            let has_word = |text: &str| words.iter().any(|it| text.contains(it));
            let mut lines = text.lines().map(code_of).filter(|it| has_word(it));
            lines.any(|line| NO_EFFECT.iter().any(|it| it.split(line).any(has_word)))
        };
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
