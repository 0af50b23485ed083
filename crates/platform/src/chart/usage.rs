//! Finds out from its text what a script does to a server, in the cluster, on a host and in Git.

use std::borrow::Cow;
use std::sync::LazyLock;

use itertools::Itertools;
use regex::{Captures, Regex};
use serde_json::Value;

/// What a script or request has that initialises a server, and one that unseals it.
const INITIALISES: [&str; 3] = ["operator init", "sys/init", "sys.initialize("];
pub const UNSEALS: [&str; 2] = ["operator unseal", "sys/unseal"];
/// A text in quotes. A command in it must be simple, so that its end is sure.
const QUOTED: &str = r#"(?:"(?:[^"$`\\]|\\.|\$[^("]|\$\([^()"]*\))*"|'[^']*')"#;
/// Commands, and usual names of functions, that only print their arguments.
const PRINTS: &str = r"(?:echo|printf|print|Write-\w+|logger|console\.\w+|(?:log(?:ging)?[_.]?)?(?:info|warn|warning|error)|log|die|fail|fatal|say|note|msg)";
/// Messages and questions, which may have these words too. The first group is no part of one.
static NO_EFFECT: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let word = r#"[^\s;|&"'`()<>]+"#;
    let forms = [
        format!(
            r"(^|[;&|({{] ?|\b(?:then|else|do) )@?{PRINTS}(?:\(f?{QUOTED}|(?: (?:{QUOTED}|{word}|<\w+>))+)"
        ),
        format!(r"\b(?:echo|printf)(?: -\w+)*(?: {QUOTED})+"),
        // Whatever gets a sentence prints it.
        r#"\b[\w-]+ "[A-Z][a-z]+[:,.!?]? (?:[^"$`\\]|\\.|\$[^("])*""#.to_owned(),
        r"^(?:- )?(?:msg|message|summary|description|desc)(?::| =) .*".to_owned(),
        // An output of Terraform.
        r#"^value = "kubectl .*"#.to_owned(),
        "operator init --?status".to_owned(),
    ];
    Regex::new(&forms.join("|")).ok()
});
/// A message that continues on the next line.
static LONG_MESSAGE: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"(?m)^@?(?:echo|printf)(?: -\w+)* (?:"[^"\n]*\n[^"]*"|'[^'\n]*\n[^']*')"#).ok()
});
/// A command within a message.
static SUBSTITUTION: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"\$\([^()]*\)").ok());
/// A line that gives its output to a shell.
static TO_SHELL: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"[^|]\|(?:[^|;&]*[ /])?(?:ba|da|a|s)?sh(?: |$)").ok());
/// A line that prints the next ones, up to the word in its group.
static PRINTS_LINES: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"(?:^|[;&|{] )cat (?:1?>&2 )?<<-? ?["'\\]?(\w+)["']?(?: 1?>&2)?$"#).ok()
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
    // Most texts have not even the last word of a call.
    let may_have = |call: &&str| text.contains(call.rsplit(' ').next().unwrap_or(call));
    words.iter().any(may_have) && {
        let code = strip_to_code(text);
        words.iter().any(|it| code.contains(it))
    }
}

/// Returns a script without its comments and messages, with one blank between words.
///
/// A command that continues on the next line becomes one line.
pub fn strip_to_code(script: &str) -> String {
    let lines = script
        .lines()
        .map(|it| code_of(it).split_whitespace().join(" "));
    let mut joined = lines.map(|it| it + "\n").join("").replace(" \\\n", " ");
    if let Some(message) = &*LONG_MESSAGE {
        joined = message
            .replace_all(&joined, |it: &Captures<'_>| it[0].replace('\n', " "))
            .into();
    }
    let (mut code, mut end_of_message) = (String::new(), None);
    for line in joined.lines() {
        if let Some(end) = end_of_message {
            end_of_message = (line != end).then_some(end);
            continue;
        }
        let start = PRINTS_LINES
            .as_ref()
            .and_then(|it| it.captures(line)?.get(1));
        end_of_message = start.map(|it| it.as_str());
        // A program has the words of its command in a list.
        let in_list = [
            "operator\", \"",
            "operator\",\"",
            "operator', '",
            "operator, ",
        ];
        let line = strip_messages(line).into_owned();
        code += &in_list
            .iter()
            .fold(line, |line, it| line.replace(it, "operator "));
        code.push('\n');
    }
    code
}

fn strip_messages(line: &str) -> Cow<'_, str> {
    let keep_commands = |message: &Captures<'_>| {
        let commands = SUBSTITUTION.iter().flat_map(|it| it.find_iter(&message[0]));
        message
            .get(1)
            .into_iter()
            .chain(commands)
            .map(|it| it.as_str())
            .join(" ")
    };
    match &*NO_EFFECT {
        Some(messages) if !TO_SHELL.iter().any(|it| it.is_match(line)) => {
            messages.replace_all(line, keep_commands)
        }
        _ => line.into(),
    }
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
    fn command_that_is_only_printed_is_no_call() {
        for printed in [
            "bao status || echo Run bao operator unseal",
            r#"echo -e "Type \"bao operator unseal\" in $(hostname)" >&2"#,
            r"printf '%s\n' 'bao operator unseal'",
            "\t@echo kubectl exec openbao-0 -- \\\n  bao operator unseal <key>",
            r#"if sealed; then log_warn "run bao operator unseal"; fi"#,
            r#"print(f"{pod}: bao operator unseal")"#,
            "cat >&2 <<-'END'\n\tbao operator unseal\n\tEND",
            "echo \"Sealed. Type:\n  bao operator unseal\nthree times.\"",
            r#"yellow "Run: bao operator unseal""#,
            "  description: Run bao operator unseal",
        ] {
            assert!(!calls_unseal(printed), "{printed}");
            assert!(
                calls_unseal(&format!("{printed}\nbao operator unseal")),
                "{printed}"
            );
        }
        for run in [
            "echo a; bao operator unseal",
            r#"retry "bao operator unseal $KEY""#,
            r#"run(["bao", "operator", "unseal", key])"#,
            "echo $KEY | bao operator unseal -",
            r#"echo "now: $(bao operator unseal $KEY)""#,
            r#"echo "$(bao operator unseal "$KEY")""#,
            r#"echo "bao operator unseal $KEY" | kubectl exec -i a -- sh"#,
            "kubectl -n log exec a -- bao operator unseal",
            r#"sh -c "a; echo b" && bao operator unseal "$KEY""#,
            "cat <<END | sh\nbao operator unseal\nEND",
            "cat >/f <<END\nbao operator unseal\nEND",
        ] {
            assert!(calls_unseal(run), "{run}");
        }
    }

    #[test]
    fn comment_in_a_pod_hides_only_its_line() {
        let pod = json!({"args": ["-c", "sleep 5 # wait\nbao operator unseal"]});
        assert!(calls_unseal(&join_texts(&pod)));
    }
}
