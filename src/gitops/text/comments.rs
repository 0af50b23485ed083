//! Comments that name something which is gone.

use super::enumeration::{Words, core, leave_enumeration, sentence_around};
use super::shell::matches;
use super::yaml::Change;

/// Words of a sentence about an exemption. A sentence with another subject stays.
const ABOUT: [&str; 12] = [
    "exempt",
    "exclud",
    "except",
    "replica",
    "single",
    "standalone",
    "storage",
    "one ",
    "once",
    "ha ",
    "scale",
    "allow",
];

/// First words of a sentence that refers to the one before.
const REFERRING: [&str; 12] = [
    "It",
    "This",
    "That",
    "They",
    "These",
    "Those",
    "So",
    "But",
    "Otherwise",
    "Therefore",
    "Its",
    "Also",
];

/// Removes a name from comments: from enumerations with the remark behind it, else with its sentence.
///
/// Lines without the name stay as they are. Returns also the first bytes of comments that name it
/// together with one of the `others`, in a way that has to be rewritten by hand.
pub fn forget(text: &str, name: &str, others: &[&str]) -> (Vec<Change>, Vec<usize>) {
    let (mut changes, mut unclear) = (Vec::new(), Vec::new());
    let (mut block, mut start, mut at) = (Vec::new(), 0, 0);
    // An indented row of a table: `velero — no leader election`.
    let is_row = |content: &str| {
        let names = others.iter().chain([&name]);
        let mut rests = names.filter_map(|it| content.strip_prefix(it));
        rests.any(|it| matches(r"^(?: +[—–-]+|:) ", it))
    };
    for line in text.split_inclusive('\n').chain([""]) {
        let is_comment = line.trim_start().starts_with('#');
        // An item of a list has its own sentences, and so has the text after an empty line.
        let content = line.trim_start().trim_start_matches('#').trim();
        let is_first =
            content.is_empty() || is_item(content) || line.contains("#  ") && is_row(content);
        if (!is_comment || is_first) && !block.is_empty() {
            let (new, is_unclear) = rewrite(&block, name, others);
            changes.extend(new.map(|text| Change {
                range: start..at,
                text,
            }));
            unclear.extend(is_unclear.then_some(start));
            block.clear();
        }
        if is_comment && !content.is_empty() {
            if block.is_empty() {
                start = at;
            }
            block.push(line);
        }
        at += line.len();
    }
    (changes, unclear)
}

fn is_item(content: &str) -> bool {
    let first = content.split(' ').next().unwrap_or_default();
    let number = first.trim_end_matches(['.', ')']);
    matches!(first, "-" | "*") || number.len() < first.len() && number.parse::<u8>().is_ok()
}

/// Returns the lines of a paragraph without the name, or `None` if they do not change; and true if a
/// sentence still has it.
fn rewrite(lines: &[&str], name: &str, others: &[&str]) -> (Option<String>, bool) {
    let mut words = split_words(lines);
    let all = words.len();
    let marker = words.first().filter(|it| is_item(&it.1)).cloned();
    if marker.is_some() {
        words.remove(0);
    }
    let (mut from, mut is_unclear) = (0, false);
    while let Some(found) = words[from..]
        .iter()
        .position(|it| core(&it.1).eq_ignore_ascii_case(name))
    {
        let at = from + found;
        let before = words.clone();
        from = if leave_enumeration(&mut words, at, others) {
            0
        } else {
            leave_sentence(&mut words, at)
        };
        if count_names(&words, others) < count_names(&before, others) {
            // What is said about the others still holds.
            (words, is_unclear, from) = (before, true, at + 1);
        }
    }
    if words.len() + usize::from(marker.is_some()) == all {
        return (None, is_unclear);
    }
    let marker = marker.filter(|_| !words.is_empty());
    words.splice(0..0, marker);
    (Some(write_lines(lines, &words)), is_unclear)
}

/// Splits comment lines into words, each with the number of its line.
fn split_words(lines: &[&str]) -> Words {
    let of_line = |(number, line): (usize, &&str)| {
        let text = line.trim_start().trim_start_matches('#').trim().to_owned();
        text.split(' ')
            .map(|word| (number, word.to_owned()))
            .collect::<Vec<_>>()
    };
    lines.iter().enumerate().flat_map(of_line).collect()
}

/// Writes the remaining words of comment lines on the lines that they had.
fn write_lines(lines: &[&str], words: &Words) -> String {
    let mut text = String::new();
    for (number, line) in lines.iter().enumerate() {
        let own: Vec<&str> = words
            .iter()
            .filter(|it| it.0 == number)
            .map(|it| &*it.1)
            .collect();
        if own.iter().any(|it| !it.is_empty()) {
            let content = line.trim_start().trim_start_matches('#').trim_start();
            text.push_str(&line[..line.len() - content.len()]);
            text.push_str(&own.join(" "));
            text.push('\n');
        }
    }
    text
}

/// Removes sentences from a comment; `None` if the next one may refer to them.
pub fn remove_sentences(comment: &str, is_removed: impl Fn(&str) -> bool) -> Option<String> {
    let lines: Vec<&str> = comment.lines().collect();
    let (mut words, mut at, mut is_after) = (split_words(&lines), 0, false);
    while at < words.len() {
        let sentence = sentence_around(&words, at);
        let text: Vec<&str> = words[sentence.clone()].iter().map(|it| &*it.1).collect();
        if is_removed(&text.join(" ")) {
            words.drain(sentence);
            is_after = true;
        } else if is_after && REFERRING.contains(text.iter().find(|it| !it.is_empty())?) {
            return None;
        } else {
            at = sentence.end;
            is_after = false;
        }
    }
    let text = write_lines(&lines, &words);
    let has_end = comment.ends_with('\n');
    Some(if has_end {
        text
    } else {
        text.trim_end().to_owned()
    })
}

fn count_names(words: &Words, names: &[&str]) -> usize {
    let words = words.iter().flat_map(|it| it.1.split(' '));
    words.filter(|it| names.contains(&core(it))).count()
}

/// Removes the sentence with the name if it is about an exemption. Returns where to continue.
fn leave_sentence(words: &mut Words, at: usize) -> usize {
    let range = sentence_around(words, at);
    let sentence = &words[range.clone()];
    let text: String = sentence
        .iter()
        .map(|it| it.1.to_lowercase() + " ")
        .collect();
    if !ABOUT.iter().any(|it| text.contains(it)) {
        return range.end;
    }
    words.drain(range.clone());
    range.start
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::gitops::text::yaml::apply;

    const WORDS: [&str; 20] = [
        "openbao",
        "openbao,",
        "(openbao)",
        "(openbao,",
        "openbao)",
        "openbao.",
        "umami",
        "umami,",
        "(umami",
        "umami)",
        "umami.",
        "and",
        "or",
        "are",
        "exempt:",
        "which",
        "both",
        "storage.",
        "/",
        "\n#",
    ];

    proptest! {
        #[test]
        fn other_names_stay_in_any_comment(words in prop::collection::vec(prop::sample::select(&WORDS[..]), 1..12)) {
            let text = format!("# {}\n", words.join(" "));
            let count = |text: &str| text.matches("umami").count();
            prop_assert_eq!(count(&forgotten(&text)), count(&text));
        }
    }

    fn forgotten(text: &str) -> String {
        apply(text, forget(text, "openbao", &["umami", "kube-system"]).0)
    }

    #[test]
    fn name_leaves_enumerations_and_exemptions() {
        for (before, after) in [
            (
                "# Exempt: kube-system, openbao, umami.\n",
                "# Exempt: kube-system, umami.\n",
            ),
            ("# Exempt: umami and openbao.\n", "# Exempt: umami.\n"),
            (
                "# Both umami and openbao run once.\n",
                "# umami runs once.\n",
            ),
            (
                "# Talos runs kube-system; umami and\n# openbao are single.\n",
                "# Talos runs kube-system; umami\n# is single.\n",
            ),
            (
                "# Exempt are operators with a lock (umami), databases, and openbao, whose file\n# storage allows one writer.\n",
                "# Exempt are operators with a lock (umami) and databases.\n",
            ),
            (
                "# Exempt: system namespaces, and openbao (standalone; see docs).\n",
                "# Exempt: system namespaces.\n",
            ),
            (
                "# System namespaces and singletons (openbao, umami).\n",
                "# System namespaces and singletons (umami).\n",
            ),
            (
                "# Singletons (umami and openbao), once.\n",
                "# Singletons (umami), once.\n",
            ),
            (
                "# umami has a lock and openbao uses file storage.\n",
                "# umami has a lock.\n",
            ),
            (
                "# Not here: kube-system (Talos), openbao (file storage), umami (one\n# database).\n",
                "# Not here: kube-system (Talos), umami (one\n# database).\n",
            ),
            (
                "# One. The `openbao` server has file storage. Two.\n",
                "# One. Two.\n",
            ),
            (
                "a: 1\n  # - openbao: one replica\n  # - umami: one\n",
                "a: 1\n  # - umami: one\n",
            ),
            (
                "# Exempt:\n#   openbao — file storage, see\n#             the docs\n#   umami   — a lock\n",
                "# Exempt:\n#   umami   — a lock\n",
            ),
            ("# 2. openbao (file storage)\n", ""),
            ("# OpenBao and umami are single.\n", "# umami is single.\n"),
            ("# Exempt: umami, openbao\n", "# Exempt: umami\n"),
        ] {
            assert_eq!(forgotten(before), after);
        }
    }

    #[test]
    fn other_comments_stay_as_they_are() {
        for text in [
            "# Owner: platform team\n# Ticket: PLAT-12\n#\n# openbao's team agreed.\n",
            "a: openbao # exempt\n",
            "# The openbao team owns this.\n",
        ] {
            assert_eq!(forgotten(text), text);
        }
        let text = "# openbao is exempt for its file storage, unlike umami.\n";
        let found = forget(text, "openbao", &["umami"]);
        assert_eq!(found, (Vec::new(), vec![0]));
        let text = "# Kept\n# as it is, for umami,\n# openbao and\n# kube-system: exempt.\n";
        let expected = "# Kept\n# as it is, for umami\n# and kube-system: exempt.\n";
        assert_eq!(forgotten(text), expected);
    }
}
