//! Credentials in the text of a repository, which may be no valid configuration before Git's variables are set.

use regex::{Captures, Regex};

use baoctl_platform::config::{hide_credentials, is_reference, remove_initialize};

/// An option in HCL or JSON: all before its value, its name, and the value.
const OPTION: &str = r#"(\b(\w*(?:pass|password|secret|token|(?:access|current|previous|private|secret)_key)|pin)(?: *=|" *:) *")([^"\n]+)"#;
/// A variable in YAML: all before its value, the value, and the rest of the line.
const VARIABLE: &str = concat!(
    r#"(?m)(\b(?:BAO|VAULT|AWS|AZURE|ALICLOUD)_\w*(?:TOKEN|SECRET|PIN|_KEY)(?:"? *:|"?\s+value:) *["']?)"#,
    r#"([\w+/=.~-]{4,})(["']? *(?:[,}#].*)?\r?$)"#,
);
const SEAL: &str = r#"\bseal\b[^{\n]*\{(?:"[^"]*"|[^}"])*"#;

fn is_literal(option: &Captures<'_>) -> bool {
    !is_reference(&option[3])
}

/// Returns the name of an option of a seal that has a credential as its value, also in a comment.
pub(super) fn find_in_seal(config: &str) -> Option<String> {
    let (seal, option) = (Regex::new(SEAL).ok()?, Regex::new(OPTION).ok()?);
    let mut options = seal
        .find_iter(config)
        .flat_map(|it| option.captures_iter(it.as_str()));
    options.find(is_literal).map(|it| it[2].to_owned())
}

/// Replaces the values of options and variables that are credentials, and no references to one.
pub(super) fn hide(text: &str) -> String {
    let (Ok(option), Ok(variable)) = (Regex::new(OPTION), Regex::new(VARIABLE)) else {
        return String::new();
    };
    let hide = |it: &Captures<'_>| {
        if is_literal(it) {
            format!("{}(hidden)", &it[1])
        } else {
            it[0].to_owned()
        }
    };
    variable
        .replace_all(&option.replace_all(text, hide), "${1}(hidden)${3}")
        .into_owned()
}

/// True if a server's configuration has a credential, or cannot be searched for one.
pub(super) fn has_any(config: &str) -> bool {
    // The move removes that stanza.
    let config = &*remove_initialize(config).unwrap_or_else(|_| config.to_owned());
    hide(config) != config || hide_credentials(config) != config
}
