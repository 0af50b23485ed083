//! Comments beside changed values that describe the server before the move.

use std::ops::Range;

use crate::gitops::find::document::Document;
use crate::gitops::text::comments;
use crate::gitops::text::shell::matches;
use crate::gitops::text::yaml::Change;

/// Words on a server that is alone, or on its storage.
const OLD: &str = r"(?i)\b(?:single|one|1|only)[- ](?:\w+[- ])?(?:server|replica|node|pod|member|instance|writer)\b|\bstandalone\b|\bfile[- ](?:storage|backend)\b|\b(?:no|not|non|without)[- ]HA\b|\b(?:not|don't) (?:be )?scale|\bkeep (?:this |it )?at (?:1|one)\b";
/// Words of a comment that may still be true, or leads further.
const DOUBT: &str = r"(?i)\b(?:per|each|every|least|must|never|raft|todo)\b|://|#\d|\bnot a\b";

/// Words on Raft, and those of a plan for it.
const RAFT: &str = r"(?i)\b(?:raft|ha)\b";
const PLAN: &str = r"(?i)\b(?:plan\w*|later|until|once|soon|future|yet|when|will|must not|todo)\b";
/// The heading of a section, which is about more than the next value.
const HEADING: &str = r"^\s*#+ *[-=─]{2}";
/// References that lead further.
const LINK: &str = r"://|#\d";

/// Adds the removal of outdated comments to the changes of a document.
///
/// Returns notes on those that may be true in part.
pub fn remove_comments(document: &Document, changes: &mut Vec<Change>) -> Vec<String> {
    let (removed, doubtful) = find(&document.text, changes);
    changes.extend(removed);
    let notes = doubtful.into_iter().map(|it| note(document, it));
    notes.collect()
}

fn note(document: &Document, at: usize) -> String {
    let comment = document.quote(at);
    format!("{comment}: correct this comment, which describes the server before the migration")
}

/// True for a comment that only describes a single server, or its storage.
pub fn describes_single_server(comment: &str) -> bool {
    matches(OLD, comment)
}

/// Returns the text of a comment on one line.
fn content_of(comment: &str) -> String {
    let lines = comment.lines();
    let lines = lines.map(|it| it.trim().trim_start_matches('#').trim());
    lines.collect::<Vec<_>>().join(" ")
}

/// True for a sentence on a single server, its storage, or a plan for Raft.
fn is_outdated(sentence: &str) -> bool {
    let sentence = sentence.replace("each other", "");
    let is_plan = matches(RAFT, &sentence) && matches(PLAN, &sentence) && !matches(LINK, &sentence);
    is_plan || matches(OLD, &sentence) && !matches(DOUBT, &sentence)
}

/// Finds outdated comments beside changes. Returns their removal, and the places of doubtful ones.
pub fn find(text: &str, changes: &[Change]) -> (Vec<Change>, Vec<usize>) {
    let (mut removed, mut doubtful) = (Vec::new(), Vec::new());
    // An insertion or a removal has no value that a comment beside it describes.
    let has_value = |it: &&Change| !it.range.is_empty() && !it.text.is_empty();
    for comment in changes
        .iter()
        .filter(has_value)
        .flat_map(|it| comments_beside(text, it))
    {
        let overlaps = |it: &Change| {
            it.range.start < comment.end && comment.start < it.range.end || it.range == comment
        };
        let old = &text[comment.clone()];
        let content = content_of(old);
        if !matches(OLD, &content) || changes.iter().chain(&removed).any(overlaps) {
            continue;
        }
        match comments::remove_sentences(old, is_outdated).filter(|it| !matches(OLD, it)) {
            Some(text) => removed.push(Change {
                range: comment,
                text,
            }),
            None => doubtful.push(comment.start + old.find('#').unwrap_or_default()),
        }
    }
    doubtful.sort_unstable();
    doubtful.dedup();
    (removed, doubtful)
}

/// Returns the comments behind a changed value, and those above it and the keys that lead to it.
fn comments_beside(text: &str, change: &Change) -> Vec<Range<usize>> {
    let mut found = Vec::new();
    let end_of_line = |at: usize| at + text[at..].find('\n').unwrap_or(text.len() - at);
    let trailing = |from: usize| {
        let end = end_of_line(from);
        let is_comment = text[from..end].trim_start().starts_with('#');
        is_comment.then_some(from..from + text[from..end].trim_end().len())
    };
    found.extend(trailing(change.range.end));
    let mut start = text[..change.range.start]
        .rfind('\n')
        .map_or(0, |it| it + 1);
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
    use crate::gitops::text::yaml::apply;

    #[test]
    fn comments_on_single_server_leave_with_its_value() {
        for (text, expected) in [
            ("# single replica: file storage\na: 1\n", Some("a: 1\n")),
            ("a: 1 # one server so far\n", Some("a: 1\n")),
            ("# One node.\nb:\n  a: 1\n", Some("b:\n  a: 1\n")),
            ("# One node.\nb: 2\na: 1\n", None),
            ("# For every tenant.\na: 1\n", None),
        ] {
            let at = text.find("a: 1").unwrap() + 3;
            let change = Change {
                range: at..at + 1,
                text: "1".to_owned(),
            };
            let (removed, doubtful) = find(text, &[change]);
            assert_eq!(apply(text, removed), expected.unwrap_or(text));
            assert!(doubtful.is_empty());
        }
        let text = "# Uses file storage, with a single writer. Keep this at 1.\na: 1\n";
        let change = Change {
            range: text.len() - 2..text.len() - 1,
            text: "3".to_owned(),
        };
        assert_eq!(apply(text, find(text, &[change]).0), "a: 1\n");
        let text = "# One pod per node.\na: 1\n";
        let change = Change {
            range: 23..24,
            text: "3".to_owned(),
        };
        assert_eq!(find(text, &[change]), (Vec::new(), vec![0]));
    }
}
