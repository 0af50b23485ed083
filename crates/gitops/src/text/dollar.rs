//! Reads `${name:=default}` as `github.com/fluxcd/pkg/envsubst` does.

use std::ops::Range;

/// A variable in a text.
pub struct Variable<'a> {
    /// Its bytes in the text, and those as they are written.
    pub range: Range<usize>,
    pub written: &'a str,
    pub name: &'a str,
    /// What stands for an empty value.
    pub default: Option<&'a str>,
    /// True if another operator changes its value, such as `${name^^}`.
    pub is_changed: bool,
}

/// Returns the variables of a text. `$$` begins none.
pub fn find(text: &str) -> Vec<Variable<'_>> {
    let (mut found, mut from) = (Vec::new(), 0);
    while let Some(start) = text[from..].find('$').map(|it| from + it) {
        from = start + 1 + usize::from(text[start..].starts_with("$$"));
        let Some(end) = find_end(&text[start..]).map(|it| start + it) else {
            continue;
        };
        let inner = &text[start + 2..end];
        let length = inner.find(|it: char| !it.is_alphanumeric() && it != '_');
        let (name, rest) = inner.split_at(length.unwrap_or(inner.len()));
        let operators = [":=", ":-", ":?", ":+", "="];
        let default = operators.iter().find_map(|it| rest.strip_prefix(it));
        from = end + 1;
        found.push(Variable {
            range: start..from,
            written: &text[start..from],
            name,
            default,
            is_changed: default.is_none() && !rest.is_empty(),
        });
    }
    found
}

/// Finds the brace that closes the variable at the start of a text.
fn find_end(text: &str) -> Option<usize> {
    let mut depth = 0;
    text.strip_prefix("${")?;
    let closing = text.match_indices(['{', '}']).find(|(at, brace)| {
        depth += if *brace == "}" {
            -1
        } else {
            i32::from(text[..*at].ends_with('$'))
        };
        depth == 0
    });
    closing.map(|it| it.0)
}

/// Replaces each variable, and each `$$` between them by `dollar`.
pub fn replace(text: &str, dollar: &str, mut by: impl FnMut(&Variable<'_>) -> String) -> String {
    let (mut new, mut from) = (String::with_capacity(text.len()), 0);
    for variable in find(text) {
        new += &text[from..variable.range.start].replace("$$", dollar);
        new += &by(&variable);
        from = variable.range.end;
    }
    new + &text[from..].replace("$$", dollar)
}

#[cfg(test)]
mod tests {
    proptest::proptest! {
        #[test]
        fn any_text_stays_if_its_variables_do(text in "([${}:=é]|\\$\\{a){0,16}") {
            assert_eq!(super::replace(&text, "$$", |it| it.written.to_owned()), text);
        }
    }
}
