//! Follows the variables of a command to their values, through loops, functions and other scripts.
//!
//! It reads by patterns, since such code also stands in quotes, in YAML and in Makefiles.

use std::collections::BTreeSet;
use std::ops::Range;

use super::shell::{compile, find_match, matches, replace_matches};

/// A variable of a shell, of `make`, of a template, or of a text in Python.
const VARIABLE: &str = r"\$\{?(\w+)|\$\((\w+)\)|\{\{ ?\.?(\w+)|\{(\w+)\}";
/// A word of a shell, with its quotes.
pub const WORD: &str =
    r#"(?:\$\((?:[^()\n]|\([^()\n]*\))*\)|"[^"\n]*"|'[^'\n]*'|`[^`\n]*`|[^\s;&|])+"#;

/// The code of a file or an object, without comments and messages.
pub struct Source {
    /// The name by which other scripts run it.
    pub name: String,
    pub code: String,
}

/// A byte in one of several sources.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub source: usize,
    pub at: usize,
}

/// What an expression is made of.
#[derive(Default)]
pub struct Origin {
    /// The expression, and each assignment or list that it depends on: a line each.
    pub text: String,
    /// True if it depends on a loop around it.
    pub is_repeated: bool,
    /// True if it depends on an argument or a variable that none of the scripts gives.
    pub is_open: bool,
    seen: BTreeSet<(String, Position)>,
}

/// Scripts that read or run each other.
pub struct Scripts {
    pub sources: Vec<Source>,
    /// The parts of an expression whose variables are not followed.
    pub ignored: &'static str,
}

impl Scripts {
    /// Finds what an expression at a position is made of.
    pub fn trace(&self, expression: &str, position: Position) -> Origin {
        let mut origin = Origin::default();
        self.follow(expression, position, &mut origin);
        origin
    }

    /// Returns each value that a variable is given, in a script or in YAML.
    pub fn list_values(&self, name: &str) -> Vec<&str> {
        let found = self.find_all(&format!(
            r#"(?m)(?:^|[\s;("']){name}=(\([^)]*\)|"\$\(.*\)"|{WORD})|^(?:export )?{name}(?: [:?]?=|[:?]=|:) ?(.+)|^{name}:\nsh: (.+)|name: {name},?\svalue: (.+)|(?:mapfile|readarray|read) (?:-\w )?{name}\b.*?(<.+)"#
        ));
        found.into_iter().map(|it| it.1).collect()
    }

    /// Returns the body of a function.
    pub fn find_function(&self, name: &str) -> Option<&str> {
        (0..self.sources.len()).find_map(|source| {
            let code = &self.sources[source].code;
            let mut all = list_functions(code).into_iter();
            all.find(|it| it.0 == name).map(|it| &code[it.1])
        })
    }

    /// Returns the first group that takes part, of each match in each source.
    fn find_all(&self, pattern: &str) -> Vec<(Position, &str)> {
        let (mut found, pattern) = (Vec::new(), compile(pattern));
        for (source, Source { code, .. }) in self.sources.iter().enumerate() {
            let all = pattern.iter().flat_map(|it| it.captures_iter(code));
            let groups = all.filter_map(|it| it.iter().skip(1).flatten().next());
            found.extend(groups.map(|it| {
                (
                    Position {
                        source,
                        at: it.start(),
                    },
                    it.as_str(),
                )
            }));
        }
        found
    }

    fn follow(&self, expression: &str, position: Position, origin: &mut Origin) {
        origin.text.extend([&expression.replace("|\n", "| "), "\n"]);
        let (rest, pattern) = (
            replace_matches(self.ignored, expression, " "),
            compile(VARIABLE),
        );
        for variable in pattern.iter().flat_map(|it| it.captures_iter(&rest)) {
            let name = variable.iter().skip(1).flatten().next();
            self.follow_variable(name.map_or("", |it| it.as_str()), position, origin);
        }
    }

    fn follow_variable(&self, name: &str, position: Position, origin: &mut Origin) {
        if !origin.seen.insert((name.to_owned(), position)) {
            return;
        }
        if let Ok(number) = name.parse::<usize>() {
            return self.follow_argument(number, position, origin);
        }
        let code = &self.sources[position.source].code;
        if let Some((list, is_repeated)) = find_loop(code, name, position.at) {
            origin.is_repeated |= is_repeated;
            return self.follow(&list, position, origin);
        }
        // `$(name)` may run a function.
        if let Some(body) = self.find_function(name) {
            origin.text.extend([&body.replace("|\n", "| "), "\n"]);
        }
        // The loop of Ansible, and a counter.
        origin.is_repeated |= name == "item" || matches(&format!(r"\b{name} ?\+ ?[+=1]"), code);
        // The last value of a loop is one value, so the position stays that of the command.
        let (mut values, calls) = (self.list_values(name), self.list_calls(position));
        if values.is_empty() && calls.is_empty() {
            let lists = self.find_all(&format!(r"\bfor {name} in ([^;\n]*)"));
            values.extend(lists.into_iter().map(|it| it.1));
        }
        origin.is_open |= values.is_empty() && calls.is_empty();
        for value in values {
            self.follow(&format!("{name}={value}"), position, origin);
        }
        // A function sees the loop around its call.
        for (call, _) in calls {
            self.follow_variable(name, call, origin);
        }
    }

    fn follow_argument(&self, number: usize, position: Position, origin: &mut Origin) {
        let (calls, words) = (self.list_calls(position), compile(WORD));
        origin.is_open |= calls.is_empty() && number > 0;
        for (call, arguments) in calls {
            let mut words = words.iter().flat_map(|it| it.find_iter(arguments));
            if let Some(word) = number.checked_sub(1).and_then(|it| words.nth(it)) {
                self.follow(word.as_str(), call, origin);
            }
        }
    }

    /// Lists the calls of the function with a position, or else of its script, with their arguments.
    fn list_calls(&self, position: Position) -> Vec<(Position, &str)> {
        let Source { name, code } = &self.sources[position.source];
        let functions = list_functions(code);
        let function = functions.iter().rfind(|it| it.1.contains(&position.at));
        let pattern = match function {
            Some(it) => format!(
                r"(?m)(?:^|[;&|({{!] ?|\b(?:then|else|do|if|until) ){}( [^(\n].*|;|$)",
                it.0
            ),
            None if name.is_empty() => return Vec::new(),
            None => format!(r#"(?m)(?:^|[ /"']){}["']?( .*|;|$)"#, regex::escape(name)),
        };
        self.find_all(&pattern)
    }
}

/// Lists the functions of a script, each with the bytes of its body.
fn list_functions(code: &str) -> Vec<(&str, Range<usize>)> {
    let pattern = compile(r"(?m)^(?:function ([\w-]+) ?(?:\(\))?|([\w-]+) ?\(\))\s?\{");
    let headers = pattern.iter().flat_map(|it| it.captures_iter(code));
    let names = headers.filter_map(|it| it.get(1).or(it.get(2)));
    names
        .map(|it| {
            (
                it.as_str(),
                it.end()..find_end(code, it.end(), r"[{}]", "{"),
            )
        })
        .collect()
}

/// Returns the list of the innermost loop around a byte that sets a variable.
///
/// False with the list if the loop always ends after its first turn.
fn find_loop(code: &str, name: &str, at: usize) -> Option<(String, bool)> {
    let header = compile(&format!(
        r"(?m)\bfor {name} in [^;\n]*|\bfor ?\(\( ?{name}\b.*|foreach (?:{name},[^,]*|\(\${name} in .*)|^(?:.*\|\n)*.*\bread (?:[^;\n]* )?{name}\b"
    ))?;
    let loops = header.find_iter(&code[..at]).filter_map(|header| {
        let end = find_end(code, header.start(), r"\b(?:do|done)\b", "do");
        let input = find_match(r"^ ?<.*", &code[end..]).unwrap_or_default();
        let is_loop = matches(r"\b(?:for|foreach|while)\b", header.as_str());
        let is_repeated = !matches(r"[;\n] ?break[;\n] ?done$", &code[..end]);
        (is_loop && at < end).then(|| (format!("{}{input}", header.as_str()), is_repeated))
    });
    loops.last()
}

/// Returns the end of the first block from a byte on. `marks` matches what opens and closes one.
fn find_end(code: &str, from: usize, marks: &str, opening: &str) -> usize {
    let (mut depth, marks) = (0, compile(marks));
    let mut marks = marks.iter().flat_map(|it| it.find_iter(&code[from..]));
    let last = marks.find(|it| {
        depth += if it.as_str() == opening { 1 } else { -1 };
        depth <= 0
    });
    last.map_or(code.len(), |it| from + it.end())
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn any_script_is_traced_to_an_end(code in r"(a=\$b|b=\$a|a=\$1|f\(\) \{|\}|f \$a|for a in \$b|; do |done|while read b|a\.sh|é| |\n){0,14}") {
            let position = Position { source: 0, at: code.len() };
            let sources = vec![Source { name: "a.sh".to_owned(), code }];
            let origin = Scripts { sources, ignored: "^$" }.trace("$a", position);
            assert!(origin.text.starts_with("$a\n"));
        }
    }
}
