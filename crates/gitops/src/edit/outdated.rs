//! Names the comments that a change makes untrue. The operator corrects them.

use std::ops::Range;

use itertools::Itertools;

use crate::find::document::Document;
use crate::find::location::Location;
use crate::text::shell::matches;
use crate::text::value::fields_of;
use crate::text::yaml::{Change, Key, Yaml, below};
use baoctl_platform::chart::usage::code_of;

/// Words on a server that is alone, or on its storage.
const OLD: &str = r"(?i)\b(?:single|one|1|only)[- ](?:\w+[- ])?(?:server|replica|node|pod|member|instance|writer)\b|\bstandalone\b|\bfile[- ](?:storage|backend)\b|\b(?:no|not|non|without)[- ]HA\b|\b(?:not|don't) (?:be )?scale|\bkeep (?:this |it )?at (?:1|one)\b";
/// The heading of a section, which is about more than the next value.
const HEADING: &str = r"^\s*#+ *[-=─]{2}";
const BEFORE: &str = "describes the server before the migration";

/// Names the comments beside replaced values that describe a single server.
pub fn name_beside_values(document: &Document, changes: &[Change]) -> Vec<String> {
    // An insertion or a removal has no value that a comment beside it describes.
    let has_value = |it: &&Change| !it.range.is_empty() && !it.text.is_empty();
    let values = changes.iter().filter(has_value);
    let found = values.flat_map(|it| find_beside(&document.text, &it.range));
    write_notes(document, found, changes, BEFORE)
}

/// Names such comments above the old `storage` stanza. They move with the configuration.
pub fn name_above_storage(location: &Location<'_>) -> Option<Vec<String>> {
    let (document, server) = location.server();
    let path = below(&server, "standalone.config");
    let (config, _) = document.yaml().ok()?.text_of(&path)?;
    let stanzas = document.text.match_indices("storage \"").map(|it| it.0);
    let stanzas = stanzas.filter(|at| config.contains(at));
    let found = stanzas.flat_map(|at| find_beside(&document.text, &(at..at)));
    Some(write_notes(document, found, &[], BEFORE))
}

/// Names the comments and annotations of a policy that may explain the removed exemptions.
pub fn name_exemptions(
    policy: &Document,
    yaml: &Yaml,
    namespace: &str,
    removed: &[Change],
) -> Vec<String> {
    let name = format!(r"(?i)(?:^|[^\w-]){}(?:$|[^\w-])", regex::escape(namespace));
    let (mut found, mut start) = (Vec::new(), 0);
    for line in policy.text.split_inclusive('\n') {
        let comment = line[code_of(line).len()..].trim_start();
        start += line.len();
        found.extend(matches(&name, comment).then_some(start - comment.len()));
    }
    for at in removed.iter().map(|it| it.range.start) {
        found.extend(find_beside(&policy.text, &(at..at)));
    }
    for (key, text) in fields_of(&policy.value["metadata"]["annotations"]) {
        if text.as_str().is_some_and(|it| matches(&name, it)) {
            found.push(yaml.position(&["metadata", "annotations", key].map(Key::from)));
        }
    }
    let claim = format!("says that {namespace} is exempt");
    write_notes(policy, found.into_iter(), removed, &claim)
}

/// Writes a note for each comment, given by its first byte, that does not leave with a change.
fn write_notes(
    document: &Document,
    comments: impl Iterator<Item = usize>,
    changes: &[Change],
    claim: &str,
) -> Vec<String> {
    let stays = |at: &usize| !changes.iter().any(|it| it.range.contains(at));
    let note = |at| format!("{}: correct this comment if it {claim}", document.quote(at));
    comments.filter(stays).sorted().dedup().map(note).collect()
}

/// Returns the first byte of each comment beside a value that describes a single server.
fn find_beside(text: &str, value: &Range<usize>) -> Vec<usize> {
    let comments = comments_beside(text, value).into_iter();
    let found = comments.filter_map(|range| {
        let (start, comment) = (range.start, &text[range]);
        let mut lines = comment.lines().map(|it| it.trim_matches([' ', '\t', '#']));
        matches(OLD, &lines.join(" ")).then_some(start + comment.find('#')?)
    });
    found.collect()
}

/// Returns the comments behind a value, and those above it and the keys that lead to it.
fn comments_beside(text: &str, value: &Range<usize>) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let end_of_line = |at: usize| at + text[at..].find('\n').unwrap_or(text.len() - at);
    let trailing = |from: usize| {
        let end = end_of_line(from);
        let is_comment = text[from..end].trim_start().starts_with('#');
        is_comment.then_some(from..from + text[from..end].trim_end().len())
    };
    found.extend(trailing(value.end));
    let mut start = text[..value.start].rfind('\n').map_or(0, |it| it + 1);
    let column = |line: &str| line.len() - line.trim_start().len();
    let mut own = column(&text[start..end_of_line(start)]);
    let mut block = start..start;
    while start > 0 {
        let first = text[..start - 1].rfind('\n').map_or(0, |it| it + 1);
        let line = &text[first..start];
        let (code, _) = line.split_once(" #").unwrap_or((line, ""));
        if line.trim_start().starts_with('#') && !matches(HEADING, line) {
            block.start = first;
        } else if column(line) < own && code.trim_end().ends_with(':') {
            found.push(block);
            found.extend(trailing(first + code.trim_end().len()));
            own = column(line);
            block = first..first;
        } else {
            break;
        }
        start = first;
    }
    found.push(block);
    found.retain(|it| !it.is_empty());
    found
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::find::document::split;
    use crate::text::yaml::Node;

    fn parse(text: &str) -> Document {
        split("f".as_ref(), text).remove(0)
    }

    fn list_places(notes: &[String]) -> String {
        let places = notes.iter().filter_map(|it| it.split(' ').next());
        places.collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn comments_on_single_server_are_named_beside_a_changed_value() {
        for (text, expected) in [
            ("# single replica: file storage\na: 1\n", "f:1"),
            ("b: 2\na: 1 # one server so far\n", "f:2"),
            ("# One node.\nb:\n  # Keep this at 1.\n  a: 1\n", "f:1 f:3"),
            ("# It has file\n# storage.\na: 1\n", "f:1"),
            ("# One node.\nb: 2\na: 1\n", ""),
            ("# --- One node\na: 1\n", ""),
            ("# For every tenant.\na: 1\n", ""),
        ] {
            let at = text.find("a: 1").unwrap() + 3;
            let change = Change {
                range: at..at + 1,
                text: "3".to_owned(),
            };
            let notes = name_beside_values(&parse(text), &[change]);
            assert_eq!(list_places(&notes), expected, "{text}");
        }
    }

    #[test]
    fn note_on_a_comment_shows_no_credential() {
        let document = parse("a: 1 # one server, token = \"canary\"\n");
        let changes = document
            .yaml()
            .unwrap()
            .merge(&["a".into()], &Node::Plain("3".to_owned()));
        let notes = name_beside_values(&document, &changes.unwrap());
        assert!(!notes[0].contains("canary"), "{notes:?}");
    }

    #[test]
    fn texts_on_an_exemption_are_named_once_unless_they_leave_with_it() {
        for reason in ["# file storage", "# openbao has file storage"] {
            let policy = parse(&format!(
                "metadata:\n  annotations:\n    about: Not for openbao.\n    owner: openbao-team\n\
                 # Exempt: umami and OpenBao.\nlist:\n  - umami # a lock\n  {reason}\n  - openbao # openbao\n"
            ));
            let yaml = policy.yaml().unwrap();
            let removed = yaml.remove(&["list".into(), 1.into()]).unwrap();
            let notes = name_exemptions(&policy, &yaml, "openbao", &[removed]);
            assert_eq!(list_places(&notes), "f:3 f:5 f:8");
        }
    }
}
