//! Markdown whose structure no recorded text can change.

use crate::ui::text;

pub(super) fn line(out: &mut String, text: &str) {
    out.extend([text, "\n"]);
}

/// Writes a row of a table. There a `|` needs its backslash even within code.
pub(super) fn row(out: &mut String, cells: &[&str]) {
    let escape_bars = |cell: &&str| cell.replace("\\|", "|").replace('|', "\\|");
    let cells: Vec<String> = cells.iter().map(escape_bars).collect();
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

/// Escapes recorded text for one line of Markdown. Text between backquotes stays code.
pub(super) fn escape(text: &str) -> String {
    let text = text::clean_line(text);
    let parts: Vec<&str> = text.split('`').collect();
    // Backquotes in a row would pair in another way, and renderers differ about `\|` within code.
    if parts.len().is_multiple_of(2) || text.contains("``") || text.contains("\\|") {
        return escape_prose(&text);
    }
    let escape_part = |(index, part): (usize, &str)| match index % 2 {
        0 => escape_prose(part),
        _ => format!("`{part}`"),
    };
    parts.into_iter().enumerate().map(escape_part).collect()
}

fn escape_prose(text: &str) -> String {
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
            "a\\|b \\| c &lt;img\\> \\*x\\* \\[y\\](z) `k`"
        );
        assert_eq!(escape("&lt; \u{1b}[31m"), "&amp;lt; \u{fffd}\\[31m");
    }

    #[test]
    fn command_in_backquotes_stays_code() {
        let task = "to do: `baoctl docs guard-policy | kubectl apply -f a_b` *now*";
        let escaped = escape(task);
        assert_eq!(escaped, task.replace('*', "\\*"));
        let mut out = String::new();
        row(&mut out, &[&escape("a|b `c|d`")]);
        assert_eq!(out, "| a\\|b `c\\|d` |\n");
    }

    #[test]
    fn backquotes_that_do_not_pair_are_escaped() {
        assert_eq!(escape("`a` `<b>"), "\\`a\\` \\`&lt;b\\>");
        assert_eq!(escape("`a``<b>`"), "\\`a\\`\\`&lt;b\\>\\`");
        assert_eq!(escape("`a\\|b`"), "\\`a\\\\\\|b\\`");
    }

    #[test]
    fn code_block_cannot_be_closed_by_its_text() {
        let mut out = String::new();
        code(&mut out, &["a ```` b".to_owned(), "# c".to_owned()], "");
        assert_eq!(out, "`````text\na ```` b\n# c\n`````\n\n");
    }
}
