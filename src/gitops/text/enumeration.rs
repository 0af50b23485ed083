//! Enumerations in comments: removes one name, and keeps the grammar of the others.

use std::ops::Range;

/// A clause with these words is about the name before it.
const CLAUSES: [&str; 8] = [
    "whose", "which", "because", "since", "with", "that", "where", "-",
];

/// The words of a paragraph, each with the number of its line.
pub type Words = Vec<(usize, String)>;

/// Returns a word without punctuation and quotes.
pub fn core(word: &str) -> &str {
    word.trim_matches(|it: char| it.is_ascii_punctuation())
}

fn is_joint(word: &str) -> bool {
    matches!(word, "and" | "or" | "&" | "/")
}

fn ends_sentence(word: &str) -> bool {
    word.ends_with(['.', '!', '?'])
}

/// Returns the words of the sentence with a word.
pub fn sentence_around(words: &Words, at: usize) -> Range<usize> {
    let ends = |it: &(usize, String)| ends_sentence(&it.1);
    let first = words[..at].iter().rposition(ends).map_or(0, |it| it + 1);
    let last = words[at..].iter().position(ends);
    first..last.map_or(words.len(), |it| at + it + 1)
}

/// Returns the brackets that a word is in.
fn brackets_around(words: &Words, sentence: &Range<usize>, at: usize) -> Option<Range<usize>> {
    let before = &words[sentence.start..=at];
    let open = before.iter().rposition(|it| it.1.starts_with('('))? + sentence.start;
    let close = end_of_brackets(words, open)?;
    (close > at).then_some(open..close)
}

fn end_of_brackets(words: &Words, open: usize) -> Option<usize> {
    let close = words[open..].iter().position(|it| it.1.contains(')'))?;
    Some(open + close + 1)
}

/// True for the verb of "Exempt are" and "Exceptions are", before a list.
fn opens_list(words: &Words, at: usize) -> bool {
    let before = at
        .checked_sub(1)
        .map(|it| core(&words[it].1).to_lowercase());
    matches!(&*words[at].1, "are" | "is")
        && before.is_some_and(|it| it.starts_with("exempt") || it.starts_with("exce"))
}

/// Splits words into entries: they end at a comma or a joint, but not within further brackets. Only
/// joints are between them.
fn split_entries(words: &Words, range: Range<usize>, is_bracket: bool) -> Vec<Range<usize>> {
    let (mut entries, mut first) = (Vec::new(), range.start);
    let mut depth = -i32::from(is_bracket);
    // Entries with remarks: (openbao: one server; kube-system: Talos).
    let has_remarks = is_bracket && words[range.clone()].iter().any(|it| it.1.ends_with(';'));
    let marks: &[char] = if has_remarks {
        &[';']
    } else {
        &[',', ';', ':']
    };
    for index in range.clone() {
        let word = &words[index].1;
        for it in word.chars() {
            depth += i32::from(it == '(') - i32::from(it == ')');
        }
        if depth <= 0 && is_joint(word) && !has_remarks {
            entries.push(first..index);
            first = index + 1;
        } else if depth <= 0 && (word.ends_with(marks) || opens_list(words, index))
            || index + 1 == range.end
        {
            entries.push(first..index + 1);
            first = index + 1;
        }
    }
    entries.retain(|it| !it.is_empty());
    entries
}

/// Removes a name from an enumeration, with the remark behind it. Returns false if it is in none.
pub fn leave_enumeration(words: &mut Words, at: usize, others: &[&str]) -> bool {
    let sentence = sentence_around(words, at);
    let brackets = brackets_around(words, &sentence, at);
    if let Some(brackets) = brackets.clone() {
        let entries = split_entries(words, brackets, true);
        let own = entries.iter().position(|it| it.contains(&at));
        if let Some(own) = own.filter(|_| entries.len() > 1) {
            let is_subject = at - entries[own].start <= 1;
            if is_subject {
                leave_brackets(words, &entries, own);
            }
            return is_subject;
        }
    }
    let entries = split_entries(words, sentence, false);
    let Some(own) = entries.iter().position(|it| it.contains(&at)) else {
        return false;
    };
    let entry = entries[own].clone();
    let names_other = |it: &Range<usize>| find_name(words, it, others).is_some();
    // The name must be what the entry is about: its first words, but for an article.
    let (is_subject, stop) = if brackets.is_some() {
        (!names_other(&entry), entry.end)
    } else {
        let is_first = at - entry.start <= 1 && !words[at].1.ends_with(':');
        (is_first, end_of_remark(words, at).min(entry.end))
    };
    let (joint_before, joint_after) = joints_around(&entries, own);
    let is_beside = joint_before || joint_after && brackets.is_some();
    let has_others = entries.iter().any(|it| *it != entry && names_other(it));
    // A first entry with a verb is the main clause.
    let is_clause = own == 0 && stop < entry.end;
    if !is_subject || is_clause || !(has_others || is_beside && stop == entry.end) {
        return false;
    }
    // A verb belongs to all names before it.
    let opens_clause = |at: usize| words.get(at).is_some_and(|it| CLAUSES.contains(&&*it.1));
    let is_after_name = own.checked_sub(1).is_some_and(|it| {
        let name = find_name(words, &entries[it], others);
        name.is_some_and(|name| end_of_remark(words, name) >= entries[it].end)
    });
    let is_last = !entries.get(own + 1).is_some_and(names_other);
    let mut end = entry.end;
    if stop < end && is_after_name && is_last && !opens_clause(stop) {
        end = stop;
    } else if !joint_after && opens_clause(end) {
        end = entries.get(own + 1).map_or(end, |it| it.end);
    }
    remove_entry(words, &entries, own, end, others);
    true
}

fn find_name(words: &Words, entry: &Range<usize>, names: &[&str]) -> Option<usize> {
    let is_name = |it: &usize| names.contains(&core(&words[*it].1));
    entry.clone().find(is_name)
}

/// Returns the end of a name and the remark in brackets behind it.
fn end_of_remark(words: &Words, name: usize) -> usize {
    let next = name + 1;
    let opens = words.get(next).is_some_and(|it| it.1.starts_with('('));
    let end = opens.then(|| end_of_brackets(words, next)).flatten();
    end.unwrap_or(next)
}

/// True for a joint before an entry, and for one after it.
fn joints_around(entries: &[Range<usize>], own: usize) -> (bool, bool) {
    let is_apart = |pair: &[Range<usize>]| pair[0].end < pair[1].start;
    let before = own > 0 && is_apart(&entries[own - 1..=own]);
    (before, entries.get(own..own + 2).is_some_and(is_apart))
}

/// Removes an entry up to a word. What remains is a list with its last joint, or one name.
fn remove_entry(
    words: &mut Words,
    entries: &[Range<usize>],
    own: usize,
    end: usize,
    others: &[&str],
) {
    let (joint_before, joint_after) = joints_around(entries, own);
    let ends_with_comma = |back: usize| {
        let entry = own.checked_sub(back).map(|it| &entries[it]);
        let entry = entry.filter(|it| find_name(words, it, others).is_some());
        let last = entry.map(|it| it.end - 1);
        last.filter(|it| words[*it].1.ends_with(','))
    };
    let (previous, earlier) = (ends_with_comma(1), ends_with_comma(2));
    let start = entries[own].start - usize::from(joint_before);
    let is_last = entries.last().is_some_and(|it| it.end == end);
    let (mark, joint) = (words[end - 1].1.clone(), words[start].1.clone());
    words.drain(start..end);
    if let Some(before) = start.checked_sub(1).filter(|_| is_last) {
        let kept = words[before].1.trim_end_matches([',', ';']).to_owned();
        let mark = mark.chars().last().filter(|_| ends_sentence(&mark));
        words[before].1 = kept;
        words[before].1.extend(mark);
    }
    if joint_before {
        if let Some(earlier) = earlier {
            words[earlier].1.pop();
            words[earlier].1.extend([" ", &joint]);
        } else if end < entries[own].end {
            use_singular(words, start);
            let first = entries[own - 1].start;
            if words[first].1.eq_ignore_ascii_case("both") {
                words.remove(first);
            }
        }
    } else if joint_after {
        let joint = words.remove(start).1;
        if let Some(previous) = previous {
            words[previous].1.pop();
            words[start].1.insert_str(0, &format!("{joint} "));
        } else if others.contains(&core(&words[start].1)) {
            use_singular(words, start + 1);
        }
    }
}

/// Removes an entry from a list in brackets.
fn leave_brackets(words: &mut Words, entries: &[Range<usize>], own: usize) {
    let (joint_before, joint_after) = joints_around(entries, own);
    let entry = entries[own].clone();
    let last = words[entry.end - 1].1.clone();
    let start = entry.start - usize::from(joint_before);
    words.drain(start..entry.end + usize::from(joint_after && !joint_before));
    if own == 0 {
        words[start].1.insert(0, '(');
    } else if own + 1 == entries.len() {
        let kept = words[start - 1].1.trim_end_matches(',');
        let closing = last.find(')').map_or("", |it| &last[it..]);
        words[start - 1].1 = format!("{kept}{closing}");
    }
}

/// Lets a verb agree with one name.
fn use_singular(words: &mut Words, verb: usize) {
    let Some((_, verb)) = words.get_mut(verb) else {
        return;
    };
    let new = match &**verb {
        "are" => "is",
        "were" => "was",
        "have" => "has",
        "run" => "runs",
        "need" => "needs",
        "use" => "uses",
        _ => return,
    };
    new.clone_into(verb);
}
