//! Makes YAML of a template of Go, Jinja or Terraform, with a mark for each value that it computes.

use std::fmt::Write;

use itertools::Itertools;

use super::shell::{compile, find_match, matches};

/// Stands for what a template or a program computes.
pub const COMPUTED: &str = "${_}";
/// An action of a template.
pub const ACTION: &str = r"(?s)\{\{.*?\}\}|\{%.*?%\}|\{#.*?#\}|%\{[~ ]*(?:if|else|end|for).*?\}";
/// The first words of actions that open a block, and of those that close one.
const OPENING: [&str; 5] = ["if", "range", "with", "for", "define"];
const CLOSING: [&str; 4] = ["end", "endif", "endfor", "endwith"];
/// The most branches of one condition that are tried.
const BRANCHES: usize = 5;

/// Returns the texts that a template gives under different conditions. Each line keeps its number.
///
/// The first text has all branches, and so may have a key twice.
pub fn list_variants(text: &str) -> Vec<String> {
    let choices = (0..BRANCHES).cartesian_product(0..3).map(Some);
    let all = [None].into_iter().chain(choices);
    all.map(|it| mask(text, it)).unique().collect()
}

/// Returns the first byte of the innermost block around the first match of a pattern that is in one.
pub fn find_condition(text: &str, pattern: &str) -> Option<usize> {
    let (mut from, mut open) = (0, Vec::new());
    for action in compile(ACTION)?.find_iter(text) {
        if !open.is_empty() && matches(pattern, &text[from..action.start()]) {
            return open.pop();
        }
        from = action.end();
        match split_action(action.as_str()).0 {
            keyword if OPENING.contains(&keyword) => open.push(action.start()),
            keyword if CLOSING.contains(&keyword) => drop(open.pop()),
            _ => {}
        }
    }
    None
}

/// Returns the first word of an action, and its code from there on.
fn split_action(action: &str) -> (&str, &str) {
    let code = action[2..].trim_start_matches(['-', '+', '~', ' ', '\n']);
    (find_match(r"^\w+", code).unwrap_or_default(), code)
}

/// Masks the actions. `choice` has the branch to take of outer conditions, and of inner ones.
fn mask(text: &str, choice: Option<(usize, usize)>) -> String {
    let (mut masked, mut from, mut open) = (String::new(), 0, Vec::new());
    let line_ends = |text: &str| "\n".repeat(text.matches('\n').count());
    let pattern = compile(ACTION);
    for action in pattern.iter().flat_map(|it| it.find_iter(text)) {
        let is_taken = choice
            .zip(open.split_first())
            .is_none_or(|(it, (outer, inner))| {
                *outer == it.0 && inner.iter().all(|at| *at == it.1)
            });
        let before = &text[from..action.start()];
        masked += &if is_taken {
            before.to_owned()
        } else {
            line_ends(before)
        };
        from = action.end();
        let action = action.as_str();
        let (keyword, code) = split_action(action);
        match keyword {
            _ if action.starts_with("{#") => {}
            _ if OPENING.contains(&keyword) => open.push(0),
            "else" | "elif" => open.last_mut().into_iter().for_each(|it| *it += 1),
            _ if CLOSING.contains(&keyword) => drop(open.pop()),
            _ if !is_taken || matches(r"^(?:/\*|\$\w+\s*:?=|set\b|(?:end)?raw\b)", code) => {}
            _ => write_mark(&mut masked, code),
        }
        masked += &line_ends(action);
    }
    masked += &text[from..];
    // A line that is computed as a whole may set any key.
    let mut lines = String::new();
    for (number, line) in masked.lines().enumerate() {
        let _ = match line.split_once("${") {
            Some((gap, _)) if matches(r"^ *(?:\$\{[^}]*\} *)+$", line) => {
                writeln!(lines, "{gap}{COMPUTED}{number}: {COMPUTED}")
            }
            _ => writeln!(lines, "{line}"),
        };
    }
    lines
}

/// Writes the mark of an action, at the column to which it indents its lines.
fn write_mark(masked: &mut String, code: &str) {
    let column = find_match(r"indent \d+", code).and_then(|it| it[7..].parse::<u8>().ok());
    let start = masked.trim_end_matches(' ').len();
    if let Some(column) = column.filter(|_| masked[..start].ends_with('\n')) {
        masked.truncate(start);
        *masked += &" ".repeat(column.into());
    }
    *masked += COMPUTED;
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_branch_is_a_variant_in_each_language() {
        for text in [
            "{{- if .a }}\nb: 1\n{{- else }}\nb: {{ .c }}\n{{- end }}\n",
            "{% if a %}\nb: 1\n{% else %}{# if #}\nb: {{ c }}\n{% endif %}\n",
            "%{ if a ~}\nb: 1\n%{ else }\nb: ${_}\n%{ endif }\n",
        ] {
            let expected = ["\nb: 1\n\n\n\n", "\n\n\nb: ${_}\n\n", "\n\n\n\n\n"];
            assert_eq!(list_variants(text)[1..], expected);
        }
    }

    proptest::proptest! {
        #[test]
        fn any_template_keeps_its_lines(text in r"(\{\{|\}\}|\{%|%\}| if|else|end|indent 2|é|\n){0,16}\n") {
            for variant in list_variants(&text) {
                assert_eq!(variant.lines().count(), text.lines().count());
            }
        }
    }
}
