//! The setting by which standbys forward reads to their leader.

use super::edits::{TextEdits, edit_json};
use super::find_storage;
use super::hcl::{Object, is_json, is_true};
use crate::Result;

pub const DISABLE_STANDBY_READS: &str = "disable_standby_reads";

/// True if one of the files has the setting on.
pub(super) fn is_set(body: &Object) -> bool {
    body.texts()
        .any(|(name, value)| name.eq_ignore_ascii_case(DISABLE_STANDBY_READS) && is_true(value))
}

/// Turns the setting on, in the text with the storage stanza.
pub fn disable_standby_reads(text: &str) -> Result<String> {
    let (body, mut edits) = (Object::parse(text)?, TextEdits::new(text));
    match body.attribute(DISABLE_STANDBY_READS) {
        Some(_) if is_set(&body) => {}
        Some(value) => edits.replace(&value.span, "true"),
        None if is_json(text) => {
            return edit_json(text, |it| {
                it.insert(DISABLE_STANDBY_READS.to_owned(), true.into());
            });
        }
        None => {
            let storage = find_storage(&body)?.span;
            let before = &text[..storage.start];
            let indent = &before[before.trim_end_matches([' ', '\t']).len()..];
            let is_last = text[storage.end..].starts_with(['\n', '\r']);
            let end = if is_last { "" } else { "\n" };
            let line = format!("\n{indent}{DISABLE_STANDBY_READS} = true{end}");
            edits.insert(storage.end, line);
        }
    }
    Ok(edits.apply())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn standby_reads_are_disabled_once_in_each_form_of_a_configuration() {
        for text in [
            "  storage \"raft\" {}\n  ui = true\n",
            "storage \"raft\" {}ui = true # no line end",
            "disable_standby_reads = \"false\"\nstorage \"raft\" {}\nui = true",
            r#"{"storage": {"raft": {}}, "ui": true}"#,
            r#"{"storage": {"raft": {}}, "ui": true, "disable_standby_reads": false}"#,
        ] {
            assert!(!is_set(&Object::parse(text).unwrap()), "{text}");
            let new = disable_standby_reads(text).unwrap();
            let body = Object::parse(&new).unwrap();
            assert!(is_set(&body) && body.text("ui") == Some("true"), "{new}");
            assert_eq!(new.matches(DISABLE_STANDBY_READS).count(), 1, "{new}");
            assert_eq!(disable_standby_reads(&new).unwrap(), new);
        }
    }
}
