//! Markdown whose structure no recorded text can change.

use crate::ui::text;

pub(super) fn line(out: &mut String, text: &str) {
    out.extend([text, "\n"]);
}

pub(super) fn row(out: &mut String, cells: &[&str]) {
    line(out, &format!("| {} |", cells.join(" | ")));
}

/// Writes lines below a heading, or nothing without lines.
pub(super) fn write_section(out: &mut String, heading: &str, lines: &str) {
    if !lines.is_empty() {
        out.extend([heading, "\n", lines]);
    }
}

/// Writes a table of names and values below a heading, or nothing without rows.
pub(super) fn write_table<N: AsRef<str>, V: AsRef<str>>(
    out: &mut String,
    heading: &str,
    rows: impl IntoIterator<Item = (N, V)>,
) {
    let mut rows = rows.into_iter().peekable();
    if rows.peek().is_some() {
        line(out, &format!("{heading}\n\n| | |\n|---|---|"));
    }
    for (name, value) in rows {
        row(out, &[&escape(name.as_ref()), &escape(value.as_ref())]);
    }
}

/// Writes a code block whose fence is longer than any run of backticks within it.
pub(super) fn code(out: &mut String, lines: &[String], indent: &str) {
    let lines: Vec<_> = lines.iter().map(|text| text::clean_text(text)).collect();
    let ticks = lines.iter().flat_map(|text| text.split(|c| c != '`'));
    let fence = "`".repeat(ticks.map(str::len).fold(2, usize::max) + 1);
    line(out, &format!("{indent}{fence}text"));
    for part in lines.iter().flat_map(|text| text.lines()) {
        line(out, &format!("{indent}{part}"));
    }
    line(out, &format!("{indent}{fence}\n"));
}

/// Escapes recorded text for one line of Markdown.
pub(super) fn escape(text: &str) -> String {
    let text = text::clean_line(text);
    let mut out = String::with_capacity(text.len() + 8);
    for c in text.chars() {
        match c {
            '<' => out.push_str("&lt;"),
            '&' => out.push_str("&amp;"),
            '\\' | '`' | '*' | '_' | '[' | ']' | '|' | '#' | '~' | '!' | '$' | '>' => {
                out.extend(['\\', c]);
            }
            c => out.push(c),
        }
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recorded_text_is_escaped() {
        assert_eq!(
            escape("a|b\nc <img> *x* [y](z) `k`"),
            "a\\|b \\| c &lt;img\\> \\*x\\* \\[y\\](z) \\`k\\`"
        );
        assert_eq!(escape("&lt; \u{1b}[31m"), "&amp;lt; \u{fffd}\\[31m");
    }

    #[test]
    fn code_block_cannot_be_closed_by_its_text() {
        let mut out = String::new();
        code(&mut out, &["a ```` b".to_owned(), "# c".to_owned()], "");
        assert_eq!(out, "`````text\na ```` b\n# c\n`````\n\n");
    }
}
