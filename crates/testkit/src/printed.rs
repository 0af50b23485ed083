//! Gives each command that `baoctl` prints to its real parser.

use std::collections::BTreeSet;

use clap::error::ErrorKind;
use serde_json::Value;

const TARGETS: [&str; 5] = ["--work-dir", "--context", "--unit", "--container", "--host"];

/// Asserts that each command in this output, be it text or JSON, can be typed on its platform.
#[track_caller]
pub fn assert_commands_parse(output: &str, parse: fn(&[String]) -> Result<(), clap::Error>) {
    let mut commands = BTreeSet::new();
    for line in output.lines().filter(|it| it.contains("baoctl ")) {
        match line.parse() {
            Ok(event) => collect_from_json(&event, &mut commands),
            Err(_) => collect(line, &mut commands),
        }
    }
    for (command, is_next) in commands {
        let words = shlex::split(&command).unwrap_or_else(|| panic!("no shell takes {command}"));
        let words: Vec<String> = words
            .iter()
            .take_while(|it| !it.starts_with(['|', '>']))
            .map(|it| fill_in(it))
            .collect();
        let Err(error) = parse(&words) else {
            continue;
        };
        // A sentence may name a command or a flag without what it needs.
        let is_named = !is_next && !TARGETS.iter().any(|it| command.contains(it));
        let is_unknown = matches!(
            error.kind(),
            ErrorKind::InvalidSubcommand | ErrorKind::UnknownArgument
        );
        assert!(
            is_named && !is_unknown,
            "this printed command fails: {command}\n{error}"
        );
    }
}

fn fill_in(word: &str) -> String {
    let value = match word {
        "N" => "3",
        "TIME" => "1m",
        "VERSION" => "2.7.2",
        "RUN" => "upgrade",
        "MACHINE,MACHINE,MACHINE" | "MACHINE,MACHINE,…" => "a,b,c",
        _ => word,
    };
    value.to_owned()
}

fn collect_from_json(value: &Value, into: &mut BTreeSet<(String, bool)>) {
    for next in value["next"].as_array().into_iter().flatten() {
        collect(&format!("next: {}", next.as_str().unwrap()), into);
    }
    match value {
        Value::String(text) => text.lines().for_each(|it| collect(it, into)),
        Value::Array(all) => all.iter().for_each(|it| collect_from_json(it, into)),
        Value::Object(all) => all.values().for_each(|it| collect_from_json(it, into)),
        _ => {}
    }
}

fn collect(line: &str, into: &mut BTreeSet<(String, bool)>) {
    let next = line.strip_prefix("next: ").or(line.strip_prefix("or: "));
    // A report in Markdown escapes some characters.
    let line = line.replace("\\`", "`");
    let closed = line.rsplit_once('`').unwrap_or_default().0;
    let quoted = closed.split('`').skip(1).step_by(2).map(|it| (it, false));
    for (text, is_next) in quoted.chain(next.map(|it| (it.trim(), true))) {
        let command = text.trim_start_matches("sudo ");
        if command.starts_with("baoctl ") {
            into.insert((command.to_owned(), is_next));
        }
    }
}
