//! Unseal hooks: lets their loop run in the background, so that the hook ends.

use std::ops::Range;

use crate::text::shell::{Script, compile, find_match, format_group, matches};

/// The end of a command in the background, with its redirections.
const BACKGROUND: &str = r"^[ \t]*(?:\d?>+&?[ \t]*[^\s&]+[ \t]*)*&(?:[^&>]|$)";
/// Commands that may follow a loop without its result: messages and success.
const NO_RESULT: &str = r"^(?:true|exit(?:\s+0)?|(?:echo|printf)\b.*)$";
/// What a loop that never fails needs no more.
const OR_ELSE: &str = r"^[ \t]*\|\|[ \t]*(?:true\b|:|exit\b(?:[ \t]+\d+)?|echo\b[^\n;&|]*)";
/// Keeps a command from holding the output of its hook.
pub const SILENT: &str = " >/dev/null 2>&1";

/// Lets the loop around a byte run in the background, with what needs its result; `None` if it
/// cannot.
///
/// Until a hook has ended, the kubelet publishes no address of the pod, and the leader does not reach
/// the member that waits for it. A hook ends when nothing holds its output any more.
pub fn run_in_background(script: &str, at: usize) -> Option<String> {
    let parsed = Script::parse(script);
    let Some(range) = parsed.loops_around(at).into_iter().next() else {
        return Some(script.to_owned());
    };
    let mut scopes = parsed.groups_around(range.start);
    scopes.push(range.clone());
    for scope in scopes.iter().rev() {
        let (before, after) = script.split_at(scope.end);
        if let Some(end) = find_match(BACKGROUND, after) {
            let is_silent = end.contains('>') || matches(r"(?m)^\s*exec\b.*>", script);
            return Some([before, if is_silent { "" } else { SILENT }, after].concat());
        }
    }
    let rest = |at: usize| at + find_match(OR_ELSE, &script[at..]).map_or(0, str::len);
    let command = parsed.command_at(range.start);
    let block = command.start..parsed.end_of_block(command.end);
    let code = compile(r"(?m)^[ \t]*[^#\s]")?.find(script)?;
    let whole = code.end() - 1..script.trim_end().len();
    let is_enough = |it: &&Range<usize>| {
        let is_last = !script[rest(it.end)..].trim_start().starts_with(['&', '|']);
        let later = parsed.commands_from(rest(it.end));
        is_last && later.iter().all(|it| matches(NO_RESULT, it))
    };
    let part = [&command, &block].into_iter().find(is_enough);
    let part = part.unwrap_or(&whole);
    let is_silent = *part == command && script[range.end..command.end].contains('>');
    let text = if *part == command {
        script[part.clone()].to_owned()
    } else if script[part.clone()].contains("<<") {
        // Its lines must not be indented.
        return None;
    } else {
        format_group(script, part)
    };
    let (before, silent) = (&script[..part.start], if is_silent { "" } else { SILENT });
    let rest = &script[rest(part.end)..];
    if matches(r"(?:&&|\|\|)[\s\\]*$", before) {
        // `sleep 2 && until … &` is a shell of its own, which would hold the output.
        return Some(format!("{before}{{ {text}{silent} & }} || true{rest}"));
    }
    // `&` ends a command as `;` does.
    let is_end = rest.starts_with(';') && !rest.starts_with(";;");
    let rest = if is_end { &rest[1..] } else { rest };
    Some(format!("{before}{text}{silent} &{rest}"))
}
