//! Undoes one change of a text, line by line, and keeps those that came later.
//!
//! `git revert` also stops at a later change of the next line, which is usual in YAML.

use std::ops::Range;

use similar::{ChangeTag, TextDiff};

use super::yaml::{Change, apply};

/// Returns `now` without the change from `before` to `after`, and true if all of that is undone.
///
/// Lines that have changed again stay as they are now.
pub fn undo_lines(before: &str, after: &str, now: &str) -> (String, bool) {
    let (mut changes, mut undos) = (list_changes(after, now), list_changes(after, before));
    undos.retain(|it| !changes.contains(it));
    let count = undos.len();
    let overlap = |a: &Range<usize>, b: &Range<usize>| a.start < b.end && b.start < a.end;
    undos.retain(|undo| !changes.iter().any(|it| overlap(&it.range, &undo.range)));
    let is_whole = undos.len() == count;
    changes.extend(undos);
    // An insertion comes before a replacement at the same place.
    changes.sort_by_key(|it| it.range.end);
    (apply(after, changes), is_whole)
}

/// Lists the changes that make `to` of `from`.
fn list_changes(from: &str, to: &str) -> Vec<Change> {
    // The places are counted here: `similar` may give an insertion that of a neighbour.
    let (mut changes, mut open) = (Vec::new(), Change::new(0..0, ""));
    for line in TextDiff::from_lines(from, to).iter_all_changes() {
        let end = open.range.end + line.value().len();
        match line.tag() {
            ChangeTag::Insert => open.text.push_str(line.value()),
            ChangeTag::Delete => open.range.end = end,
            ChangeTag::Equal => {
                changes.push(std::mem::replace(&mut open, Change::new(end..end, "")));
            }
        }
    }
    changes.push(open);
    changes.retain(|it| !it.range.is_empty() || !it.text.is_empty());
    changes
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn later_change_of_the_next_line_stays_and_one_of_the_same_line_is_reported() {
        let (before, after) = ("a: 1\nb: 1\n", "a: 3\nb: 1\n");
        let undone = undo_lines(before, after, "z: 0\na: 3\nb: 2\n");
        assert_eq!(undone, ("z: 0\na: 1\nb: 2\n".to_owned(), true));
        let again = "a: 5\nb: 1\n";
        assert_eq!(undo_lines(before, after, again), (again.to_owned(), false));
    }

    proptest! {
        #[test]
        fn any_change_is_undone_exactly(before in "( ?[abc]\n){0,12}", after in "( ?[abc]\n){0,12}") {
            prop_assert_eq!(undo_lines(&before, &after, &after), (before.clone(), true));
            prop_assert_eq!(undo_lines(&after, &after, &before), (before.clone(), true));
        }
    }
}
