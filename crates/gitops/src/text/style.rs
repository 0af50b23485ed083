//! Writes new lines as the others of a document are: its lists are indented below their key, or not.

/// The columns by which new lines indent a list.
const INDENT: usize = 2;

/// Returns lines with the lists of a text: `- ` at the column of their key, if most are there.
pub fn like(text: &str, lines: &str) -> String {
    let all: Vec<&str> = text.lines().collect();
    let columns = (0..all.len()).filter_map(|at| column_below_key(&all, at));
    let (flat, indented): (Vec<usize>, Vec<usize>) = columns.partition(|it| *it == 0);
    if flat.len() <= indented.len() {
        return lines.to_owned();
    }
    let new: Vec<&str> = lines.split_inclusive('\n').collect();
    let (mut lists, mut text) = (Vec::new(), String::new());
    for (at, line) in new.iter().enumerate() {
        let column = column_of(line);
        if !line.trim().is_empty() {
            lists.retain(|it| *it <= column);
        }
        if column_below_key(&new, at) == Some(INDENT) {
            lists.push(column);
        }
        text.push_str(&line[(lists.len() * INDENT).min(column)..]);
    }
    text
}

/// Returns the indentation of a line.
pub fn column_of(line: &str) -> usize {
    line.len() - line.trim_start().len()
}

/// Returns how far a list, or the comment above it, is right of the key before it; `None` if no list
/// begins on this line.
fn column_below_key(lines: &[&str], at: usize) -> Option<usize> {
    let key = lines[at.checked_sub(1)?].trim_end();
    let is_comment = |it: &&&str| it.trim_start().starts_with('#');
    let first = lines[at..].iter().find(|it| !is_comment(it))?;
    let is_list = key.ends_with(':') && !is_comment(&&key) && first.trim_start().starts_with("- ");
    // The key may be in an item of a list itself.
    let inner = key.trim_start().trim_start_matches("- ");
    let column = column_of(lines[at]).checked_sub(key.len() - inner.len());
    column.filter(|_| is_list)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_are_written_like_those_of_the_document() {
        let lines = "spec:\n  # First.\n  - from:\n      - a: 1\n        b:\n          - 2\n    ports: []\n  - c\nd: |\n  e\n";
        assert_eq!(like("a:\n  - b\n", lines), lines);
        assert_eq!(like("a: [b]\n", lines), lines);
        let flat =
            "spec:\n# First.\n- from:\n  - a: 1\n    b:\n    - 2\n  ports: []\n- c\nd: |\n  e\n";
        assert_eq!(like("a:\n- b\n", lines), flat);
    }
}
