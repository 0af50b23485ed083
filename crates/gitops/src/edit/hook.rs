//! Unseal hooks: makes a script repeat its unseal command until the server is unsealed.

use std::ops::Range;
use std::process::Command;

use itertools::{Itertools, chain};

use super::background::run_in_background;
use crate::text::shell::{Script, compile, find_match, matches, nest, pad_of, replace_matches};
use baoctl_core::program;
use baoctl_platform::chart::usage::UNSEALS;
use baoctl_platform::chart::usage::code_of;

/// The command that unseals, and the path of the request.
const UNSEAL: &str = UNSEALS[0];
const REQUEST: &str = UNSEALS[1];
/// Flags of that command which the status needs as well.
const CONNECTION: [&str; 4] = ["address", "ca-", "client-", "tls-"];
/// Options of `curl` and `wget` which the status needs as well; the first ones have no value.
const SWITCHES: [&str; 3] = ["-k", "--insecure", "--no-check-certificate"];
const OPTIONS: [&str; 6] = [
    "--cacert",
    "--capath",
    "--cert",
    "--key",
    "--noproxy",
    "--ca-certificate",
];
/// A comparison with a number of tries or seconds, or a count down. Smaller numbers are exit codes of
/// `bao status`.
const LIMIT: &str =
    r#"-(?:lt|le|gt|ge)\s|-(?:eq|ne)\s+"?(?:[3-9]|\d\d)|\(\([^)]*[<>]|\(\(\s*\$?\w+\s*-\s*1"#;
/// What follows a loop that has given up.
const FAILURE: &str = r"^(?:[\s;]*(?:echo|printf)\b[^\n;]*)*[\s;]*exit\s+[1-9]\d*";
/// The start of a statement that compares a number of tries, and the name of that.
const COUNTS: &str = r"^(?:if )?\[[^\n]*?\$\{?(\w+)[^\n]*-(?:ge|gt|eq|lt|le)\s";
/// What a hook looks for that leaves a server which is not initialised.
const QUESTION: &str = r"(?i)\binitialized\b|operator init -status";
/// A question on the server's state, and one on the key. Both may be answered otherwise later.
const STATE: &str = r"(?i:\b(?:initialized|sealed)\b)|operator init -status|=\$\([^)]*\bstatus\b";
const KEY: &str = r#"(?:\[|\btest) +(?:! +)?-[a-z] |="?\$\((?:cat\b|<)"#;
/// An end after the first refusal, which the loop around it makes up for.
const REFUSED: &str =
    r"(?m)((?:operator |sys/)unseal\b.*?)[ \t]*\|\|[ \t]*exit(?:[ \t]+\d+)?[ \t]*$";
/// The end of a script or loop after the first refusal.
const SURRENDER: &str = r"(?:operator|sys/)\s*unseal[^;\n]*\|\|\s*(?:exit|break|return)";

/// What a script does about a key that the server refuses.
#[derive(Debug, PartialEq, Eq)]
pub enum Hook {
    /// It unseals nothing, or repeats that.
    Fine,
    /// It gives up. This script does not.
    Repeats(String),
    /// It may give up, in a way that baoctl does not change.
    Unclear,
}

/// Makes a script repeat its unseal commands until the server is unsealed.
///
/// A joining member refuses the key at first. The commands stay where they are, so that variables and
/// conditions before them apply as before. Several commands, and loops that end, are repeated as a
/// whole.
pub fn retry(script: &str) -> Hook {
    let first = find_commands(script).first().copied().unwrap_or_default();
    if let Some(range) = Script::parse(script).heredoc_around(first) {
        return retry_written(script, &range);
    }
    let new = match repeat_unseal(script) {
        Hook::Fine => script.to_owned(),
        Hook::Repeats(new) => new,
        Hook::Unclear => return Hook::Unclear,
    };
    let command = find_commands(&new).first().copied().unwrap_or_default();
    match run_in_background(&new, command) {
        Some(new) if new == script => Hook::Fine,
        // The kubelet kills the container of a hook that fails.
        Some(new) if can_parse(&new) || !can_parse(script) => Hook::Repeats(new),
        _ => Hook::Unclear,
    }
}

/// Changes a script that a hook writes to a file. The hook has to run it in the background.
fn retry_written(script: &str, range: &Range<usize>) -> Hook {
    let (before, after) = (&script[..range.start], &script[range.end..]);
    match repeat_unseal(&script[range.clone()]) {
        _ if !matches(r"(?m)[^&]&[ \t]*$", after) => Hook::Unclear,
        Hook::Repeats(new) => Hook::Repeats(format!("{before}{new}{after}")),
        hook => hook,
    }
}

/// True if the shell finds no error in the syntax of a script. It runs nothing.
fn can_parse(script: &str) -> bool {
    program::run(Command::new("sh").arg("-n"), script.as_bytes()).is_ok()
}

fn repeat_unseal(script: &str) -> Hook {
    let commands = find_commands(script);
    let (Some(first), Some(last)) = (commands.first(), commands.last()) else {
        return Hook::Fine;
    };
    let parsed = Script::parse(script);
    if !parsed.is_whole() {
        return Hook::Unclear;
    }
    let mut loops = commands.iter().flat_map(|at| parsed.loops_around(*at));
    if loops.any(|it| !gives_up(&script[it])) {
        return accept_refusals(script, &parsed, &commands);
    }
    // A loop counts as a whole, with a pipe before it and a redirection behind it.
    let region =
        |at: &usize| parsed.command_at(parsed.loops_around(*at).first().map_or(*at, |it| it.start));
    let mut range = region(first).start..region(last).end;
    let is_loop = !parsed.loops_around(*first).is_empty();
    // A member is not initialised before it has found the leader: a hook that asks has to ask again.
    let asks = find_question(script, STATE, &range);
    let Some(status) = status_of(&script[parsed.command_at(*first)]) else {
        return Hook::Unclear;
    };
    if is_loop
        && asks.is_none()
        && let Some(endless) = remove_limit(script, &range, &status)
    {
        return match repeat_unseal(&endless) {
            Hook::Fine => Hook::Repeats(endless),
            other => other,
        };
    }
    // The Secret with the key may come later than the server.
    let first_question = find_question(script, &format!("{STATE}|{KEY}"), &range);
    if let Some(asks) = first_question.or(asks) {
        range = asks;
    } else if is_loop && (has_exit(&script[range.clone()]) || parsed.fails_after(range.end)) {
        // What follows such a loop is for a server that is still sealed.
        range.end = parsed.end_of_block(range.end);
    }
    if is_loop && parsed.fails_after(range.end) {
        return Hook::Unclear;
    }
    let part = &script[range.clone()];
    // A deadline is over after the first time, and each call of a function may have another key.
    let cannot_repeat = is_loop && matches(r"\bSECONDS\b|\bdate\b", part)
        || matches(r"\(\)\s*\{", script) && matches(r"\$\{?[1@*]", part);
    if cannot_repeat || part.contains("<<") || !Script::parse(part).is_whole() {
        return Hook::Unclear;
    }
    // The loop ends with success.
    let after = &script[range.end..];
    let after = after.strip_prefix(" || true").unwrap_or(after);
    let repeated = format_loop(script, &range, &status);
    Hook::Repeats([&script[..range.start], &repeated, after].concat())
}

/// Returns what follows a question, if that has the commands of a range: from its line or loop to the
/// end of its block.
fn find_question(script: &str, question: &str, range: &Range<usize>) -> Option<Range<usize>> {
    let (question, parsed) = (compile(question)?, Script::parse(script));
    let mut start = 0;
    for line in script.split_inclusive('\n') {
        if start >= range.end {
            break;
        }
        let indent = line.len() - line.trim_start().len();
        let asks = question.find(code_of(line)).map(|it| start + it.start());
        if let Some(at) = asks.filter(|it| *it < range.start) {
            let around = parsed.loops_around(at).into_iter().next();
            let first = around.map_or(start + indent, |it| it.start);
            let end = parsed.end_of_block(first);
            // What is in the background stays there as a whole.
            let end = first + script[first..end].trim_end_matches([' ', '&']).len();
            if range.end <= end {
                return Some(first..end);
            }
        }
        start += line.len();
    }
    None
}

/// Lets a loop with a limit go on until the server is unsealed; `None` if it needs more than another
/// condition, or one statement less.
fn remove_limit(script: &str, range: &Range<usize>, status: &str) -> Option<String> {
    let part = &script[range.clone()];
    let (first, statements) = Script::parse(part).body()?;
    let (condition, body) = part.split_at(first);
    let (counter, new) = if matches(r"^for\s", condition) || matches(LIMIT, condition) {
        let name = compile(r"^for\s+(\w+)|\$\{?(\w+)")?.captures(condition)?;
        let name = name.get(1).or_else(|| name.get(2))?;
        (name, format!("until {status} >/dev/null 2>&1; {body}"))
    } else {
        // A statement on lines of its own ends the loop, and does nothing else.
        let gives_up = |it: &&Range<usize>| {
            let text = &part[(*it).clone()];
            matches(COUNTS, text)
                && Script::parse(text).runs("exit|break")
                && !matches(r"\b(?:else|elif)\b", text)
        };
        let found = statements.iter().find(gives_up)?;
        let before = part[..found.start]
            .trim_end_matches([' ', '\t'])
            .strip_suffix('\n')?;
        let name = compile(COUNTS)?.captures(&part[found.clone()])?;
        (name.get(1)?, format!("{before}{}", &part[found.end..]))
    };
    let counter = counter.as_str();
    // The counter has no use any more, or else it is more than that.
    let count = compile(&format!(r"(?m)^[ \t]*{counter}=[^;\n]*(?:\n|$)"))?;
    let before = count.replace_all(&script[..range.start], "");
    let new = count.replace_all(&new, "");
    let after = &script[range.end..];
    let after = &after[find_match(FAILURE, after).map_or(0, str::len)..];
    let script = format!("{before}{new}{after}");
    let is_limited = matches(LIMIT, &new) || Script::parse(&script).fails_after(before.len());
    let has_all = find_commands(&new).len() == find_commands(part).len();
    let is_used = matches(&format!(r"\b{counter}\b"), &script);
    (!is_limited && has_all && !is_used && new.contains("sleep")).then_some(script)
}

/// Lets a script that ends at the first error (`set -e`) go on after a refusal.
fn accept_refusals(script: &str, parsed: &Script<'_>, commands: &[usize]) -> Hook {
    let accepts_all = |it: &str| it.contains(") || true") || it.contains("fi || true");
    if !matches(r"(?m)^\s*set -\w*e|^#!.*sh -\w*e", script) || accepts_all(script) {
        return Hook::Fine;
    }
    let mut new = script.to_owned();
    for at in commands.iter().rev() {
        let command = parsed.command_at(*at);
        // The shell accepts failures in a condition.
        let before = script[..command.start].split_whitespace().next_back();
        let is_condition = matches!(before, Some("if" | "elif" | "while" | "until" | "!"))
            || script[command.end..].trim_start().starts_with(['&', '|']);
        if !is_condition && !script[command.end..].contains("done || true") {
            new.insert_str(command.end, " || true");
        }
    }
    if new == script {
        Hook::Fine
    } else {
        Hook::Repeats(new)
    }
}

/// Writes a part of a script as a loop, on one line if the script has one.
fn format_loop(script: &str, range: &Range<usize>, status: &str) -> String {
    let part = script[range.clone()].trim_end();
    let without_end = replace_matches(REFUSED, part, "$1");
    let part = if has_exit(&without_end) {
        part
    } else {
        &without_end
    };
    // `set -e` would end the script at the first refusal, and `exit` at any.
    // A part that counts its tries needs a shell of its own too.
    let is_shell = has_exit(part) || Script::parse(part).body().is_some() && matches(LIMIT, part);
    if !script.contains('\n') {
        let body = if is_shell { &format!("({part})") } else { part };
        return format!("until {status} >/dev/null 2>&1; do {body} || true; sleep 2; done");
    }
    let pad = pad_of(script, range.start);
    let is_condition = part.starts_with("if ") && part.ends_with("fi");
    let body = if is_shell {
        format!("(\n{pad}    {}\n{pad}  )", nest(part, "    "))
    } else if part.contains('\n') && !part.ends_with("done") && !is_condition {
        format!("{{ {}; }}", nest(part, "  "))
    } else {
        nest(part, "  ")
    };
    // A command alone, or in a condition.
    let last = part.trim_end_matches("fi").trim_end();
    let accepts = !is_shell && part.lines().count() <= 3 && last.ends_with("|| true");
    let accepted = if accepts { "" } else { " || true" };
    format!(
        "until {status} >/dev/null 2>&1; do\n{pad}  {body}{accepted}\n{pad}  sleep 2\n{pad}done"
    )
}

fn has_exit(script: &str) -> bool {
    Script::parse(script).runs("exit")
}

/// Returns the first byte of each command in code. A comment may name it too.
fn find_commands(script: &str) -> Vec<usize> {
    let places = chain(script.match_indices(UNSEAL), script.match_indices(REQUEST));
    let mut found: Vec<usize> = places.map(|it| it.0).sorted().collect();
    if !found.is_empty() {
        let parsed = Script::parse(script);
        found.retain(|at| !parsed.is_comment(*at));
    }
    found
}

/// True for a loop that gives up: after some tries, some time or the first refusal.
fn gives_up(text: &str) -> bool {
    let parsed = Script::parse(text);
    let (condition, body) = text.split_at(parsed.body().map_or(text.len(), |it| it.0 + 2));
    let is_counted = condition.starts_with("for") || matches(r"\bread\b", condition);
    // A shell of its own may exit.
    let leaves = !body.trim_start().starts_with('(') && parsed.runs("exit|break|return");
    is_counted
        || matches(LIMIT, condition)
        || leaves && (matches(LIMIT, body) || matches(SURRENDER, body))
        || leaves && parsed.runs("exit") && matches(QUESTION, body)
}

/// Returns the command that says whether the server is unsealed, with the same connection; `None` if
/// this one sends no request.
fn status_of(command: &str) -> Option<String> {
    let Some((before, after)) = command.split_once(UNSEAL) else {
        return health_of(command);
    };
    let behind_pipe = before.rsplit('|').next().unwrap_or_default();
    let mut words = behind_pipe.split_whitespace().rev();
    let program = words.next().unwrap_or("bao");
    let mut variables: Vec<&str> = words.take_while(|it| it.contains('=')).collect();
    variables.reverse();
    let (mut flags, mut after) = (Vec::new(), after.split_whitespace());
    while let Some(flag) = after.next() {
        let name = flag.trim_start_matches('-');
        if CONNECTION.iter().any(|it| name.starts_with(it)) && name.len() < flag.len() {
            flags.push(flag);
            // A switch has no value, all others have one.
            if !flag.contains('=') && !name.starts_with("tls-skip") {
                flags.extend(after.next());
            }
        }
    }
    let words = [variables, vec![program, "status"], flags];
    Some(words.concat().join(" "))
}

/// Returns the request of a server's health, which fails while it is sealed.
fn health_of(command: &str) -> Option<String> {
    let mut words = command.split_whitespace();
    let program = words.find(|it| matches!(*it, "curl" | "wget" | "bao" | "vault"))?;
    let mut request = match program {
        "curl" => vec!["curl -fsS".to_owned()],
        "wget" => vec!["wget -qO-".to_owned()],
        _ => return Some(format!("{program} status")),
    };
    while let Some(word) = words.next() {
        let is_short = !word.starts_with("--") && word.starts_with('-');
        if SWITCHES.contains(&word) {
            request.push(word.to_owned());
        } else if is_short && program == "curl" && word.ends_with('k') {
            request.push("-k".to_owned());
        } else if OPTIONS.contains(&word.split('=').next().unwrap_or_default()) {
            request.push(word.to_owned());
            if !word.contains('=') {
                request.extend(words.next().map(str::to_owned));
            }
        } else if let Some((address, _)) = word.split_once(REQUEST) {
            let address = address.trim_start_matches(['"', '\'']);
            request.push(format!("\"{address}sys/health?standbyok=true\""));
        }
    }
    Some(request.join(" "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::edit::background::SILENT;

    fn loops(status: &str, command: &str) -> String {
        let text = format!("until {status} >/dev/null 2>&1; do {command} || true; sleep 2; done");
        text + SILENT + " &"
    }

    fn block(status: &str, command: &str) -> String {
        let text =
            format!("until {status} >/dev/null 2>&1; do\n  {command} || true\n  sleep 2\ndone");
        text + SILENT + " &"
    }

    #[test]
    fn commands_are_repeated_where_they_are() {
        for (script, expected) in [
            (
                "set -e; bao operator unseal \"$(cat /k)\" || exit 0",
                format!(
                    "set -e; {}",
                    loops("bao status", "bao operator unseal \"$(cat /k)\"")
                ),
            ),
            (
                "[ -s /k ] && bao operator unseal $K &\n",
                format!(
                    "{}\n",
                    block("bao status", "[ -s /k ] && bao operator unseal $K")
                ),
            ),
            (
                "export BAO_SKIP_VERIFY=true\nBAO_CACERT=/c vault operator unseal -tls-skip-verify $K\n",
                format!(
                    "export BAO_SKIP_VERIFY=true\n{}\n",
                    block(
                        "BAO_CACERT=/c vault status -tls-skip-verify",
                        "BAO_CACERT=/c vault operator unseal -tls-skip-verify $K"
                    )
                ),
            ),
            (
                "# then bao operator unseal\nbao operator unseal -address $A $K",
                format!(
                    "# then bao operator unseal\n{}",
                    block(
                        "bao status -address $A",
                        "bao operator unseal -address $A $K"
                    )
                ),
            ),
            (
                "cat /k | bao operator unseal -",
                loops("bao status", "cat /k | bao operator unseal -"),
            ),
            (
                "for k in a b; do bao operator unseal $k; done",
                loops(
                    "bao status",
                    "for k in a b; do bao operator unseal $k; done",
                ),
            ),
            (
                "bao operator unseal $A\nbao operator unseal $B\n",
                format!(
                    "{}\n",
                    block(
                        "bao status",
                        "{ bao operator unseal $A\n  bao operator unseal $B; }"
                    )
                ),
            ),
            (
                "curl -sk -X PUT -d @/k $A/v1/sys/unseal",
                loops(
                    "curl -fsS -k \"$A/v1/sys/health?standbyok=true\"",
                    "curl -sk -X PUT -d @/k $A/v1/sys/unseal",
                ),
            ),
        ] {
            assert_eq!(retry(script), Hook::Repeats(expected));
        }
        let written = "cat >/f <<END\nbao operator unseal $K\nEND\nsh /f >/log 2>&1 &\n";
        let expected = written.replace(
            "bao operator unseal $K",
            "until bao status >/dev/null 2>&1; do\n  bao operator unseal $K || true\n  sleep 2\ndone",
        );
        assert_eq!(retry(written), Hook::Repeats(expected));
        let nested = "if true; then\n  bao operator unseal $K || exit 1\nfi\n";
        let expected = "if true; then\n  until bao status >/dev/null 2>&1; do\n    bao operator unseal $K || true\n    sleep 2\n  done >/dev/null 2>&1 &\nfi\n";
        assert_eq!(retry(nested), Hook::Repeats(expected.to_owned()));
    }

    #[test]
    fn loops_lose_their_limit() {
        let unseal = "  bao operator unseal $K && break\n  sleep 5\ndone\n";
        let endless = format!("until bao status >/dev/null 2>&1; do\n{unseal}");
        let endless = format!("{}{SILENT} &", endless.trim_end());
        for script in [
            format!("for i in $(seq 24); do\n{unseal}"),
            format!("for i in $(seq 24); do\n{unseal}echo sealed >&2\nexit 1\n"),
            format!("n=0\nwhile [ $n -lt 10 ]; do\n  n=$((n + 1))\n{unseal}"),
        ] {
            let Hook::Repeats(new) = retry(&script) else {
                panic!("{script}");
            };
            assert_eq!(new.trim_end(), endless);
        }
        let counted = "until bao operator unseal $K; do\n  n=$((n+1))\n  if [ $n -ge 10 ]; then\n    exit 1\n  fi\n  sleep 3\ndone\n";
        let expected = "until bao operator unseal $K; do\n  sleep 3\ndone >/dev/null 2>&1 &\n";
        assert_eq!(retry(counted), Hook::Repeats(expected.to_owned()));
    }

    /// Runs hooks against a member that joins only after its hook has ended, and refuses the key 30 times,
    /// more often than any of them tries.
    #[test]
    fn changed_hooks_end_and_unseal_server_that_refuses_key_at_first() {
        let directory = tempfile::tempdir().unwrap();
        let path = |name: &str| directory.path().join(name);
        let bao = "case \"$*\" in\n\
            status*) echo x >>tries; [ -f open ] && exit; \
            [ $(wc -l <tries) -ge 9 ] || { echo Initialized false; exit 2; }; echo '\"sealed\": true'; exit 2 ;;\n\
            *) echo x >>tries; [ -f ended ] && [ $(wc -l <tries) -ge 30 ] || exit 2; touch open ;;\nesac\n";
        for (name, text) in [("bao", bao), ("sleep", "exec /bin/sleep 0.01")] {
            std::fs::write(path(name), format!("#!/bin/sh\n{text}")).unwrap();
            let mode = std::os::unix::fs::PermissionsExt::from_mode(0o700);
            std::fs::set_permissions(path(name), mode).unwrap();
        }
        let variable = std::env::var("PATH").unwrap();
        let variable = format!("{}:{variable}", directory.path().display());
        for (index, script) in [
            "set -eu\nfor i in $(seq 24); do\n  if bao operator unseal k; then\n    echo \"try $i\"\n    exit 0\n  fi\n  sleep 5\ndone\nexit 1\n",
            "ok=0\nfor i in 1 2 3; do\n  if bao operator unseal k; then ok=1; break; fi\ndone\n[ $ok = 1 ] || exit 1\n",
            "n=9\nuntil bao operator unseal k; do\n  n=$((n-1))\n  if [ $n -eq 0 ]; then exit 1; fi\n  sleep 1\ndone\n",
            "while ! bao status; do\n  bao operator unseal k || exit 1\ndone\n",
            "set -e\nuntil bao status; do\n  bao operator unseal k\n  sleep 1\ndone\n",
            "unseal() {\n  bao operator unseal k\n}\nunseal\n",
            "echo k | while read -r k; do bao operator unseal $k; done\n",
            "if bao status | grep -q 'Initialized *false'; then\n  exit 0\nfi\nbao operator unseal k\n",
            "for i in $(seq 9); do bao operator unseal k && exit 0; sleep 5; done; exit 1",
            "(\n  sleep 5\n  if [ -f none ]; then\n    exit 0\n  fi\n  bao operator unseal \"$(echo k)\" || {\n    exit 1\n  }\n) 2>&1\n",
            // Don't ask only once.
            "# Don't fail.\nfor i in 1 2; do\n  state=$(bao status)\n  [ -n \"$state\" ] && break\ndone\ncase \"$state\" in\n  *'\"sealed\": true'*)\n    bao operator unseal k || echo no >&2\n    ;;\nesac\nexit 0\n",
            "[ -f ended ] || exit 0\nfor i in 1 2; do\n  bao status | grep -q sealed && break\ndone\nbao operator unseal k\n",
            "(\n  bao operator unseal k\n) &\n",
            "until bao operator unseal k; do sleep 1; done; bao status",
            "sleep 2 && bao operator unseal k || true",
        ].into_iter().enumerate() {
            let Hook::Repeats(new) = retry(script) else {
                panic!("{script}");
            };
            assert_eq!(retry(&new), Hook::Fine, "{new}");
            let own = path(&index.to_string());
            std::fs::create_dir(&own).unwrap();
            let mut shell = Command::new("timeout");
            // Like the kubelet, `cat` waits until the output is closed.
            let kubelet = r#"set -o pipefail; sh -c "$0" 2>&1 | cat"#;
            let shell = shell.args(["60", "bash", "-c", kubelet, &new]).current_dir(&own);
            let output = shell.env("PATH", &variable).output().unwrap();
            assert!(output.status.success(), "{new}\n{output:?}");
            std::fs::write(own.join("ended"), "").unwrap();
            let is_open = (0..2000).any(|_| {
                std::thread::sleep(std::time::Duration::from_millis(10));
                own.join("open").exists()
            });
            assert!(is_open, "{new}");
        }
        // The last loop ends only while its `bao` exists.
        std::thread::sleep(std::time::Duration::from_secs(1));
    }

    #[test]
    fn command_that_is_repeated_stays() {
        for script in [
            "while true; do bao operator unseal $K && break; done >/log 2>&1 &",
            "(\nuntil bao status; do\n  # for each\n  for k in a b; do bao operator unseal $k; done\ndone\n) >/dev/null 2>&1 &",
            "echo started",
            "cat >/f <<'END'\nuntil bao status; do\n  bao operator unseal $K\ndone\nEND\nsetsid sh /f >/log 2>&1 &\n",
        ] {
            assert_eq!(retry(script), Hook::Fine, "{script}");
        }
        for script in [
            "unseal() { bao operator unseal $1; }; unseal a; unseal b",
            "if a; then\n  bao operator unseal $A\nfi\nbao operator unseal $B",
            "while [ $SECONDS -lt $end ]; do bao operator unseal $K && exit 0; done\nexit 1",
            "URL=$A/v1/sys/unseal\nsend $URL",
            "cat >/f <<END\nbao operator unseal $K\nEND\nsh /f\n",
        ] {
            assert_eq!(retry(script), Hook::Unclear, "{script}");
        }
    }
}
