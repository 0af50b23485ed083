//! Commands that unseal the server as a part of its start, and the shares that they can find.
//!
//! They are read and never run: they name the real server, which accepts any share while it is
//! unsealed.

use std::path::Path;

use regex::Regex;
use zeroize::Zeroizing;

use crate::host::installation::{Installation, Runner};
use crate::host::text_files::read_short_file;
use baoctl_bao::{Keys, decode_share};
use baoctl_core::model::Finding;
use baoctl_platform::{Result, ServerChange};
use baoctl_storage::shamir::combine_shares;

/// The most texts that are read for one command.
const MAX_TEXTS: usize = 40;
const AFTER_START: &str = "ExecStartPost";

/// Texts, each with the place that it is from.
type Texts = Vec<(String, Zeroizing<String>)>;

/// A command of the server's start that unseals it.
pub(in crate::host) struct Hook {
    pub name: String,
    /// True if its failure can end the server.
    is_fatal: bool,
    texts: Texts,
}

/// Lists what a pattern matches in a text.
pub(super) fn find_all<'a>(pattern: &str, text: &'a str) -> Vec<&'a str> {
    let found = Regex::new(pattern).map(|it| it.find_iter(text).map(|it| it.as_str()).collect());
    found.unwrap_or_default()
}

/// True if a text has the pattern.
pub(super) fn has_match(pattern: &str, text: &str) -> bool {
    !find_all(pattern, text).is_empty()
}

/// Returns a command, the files that it names and those that they name, without comments.
pub(in crate::host) fn read_named(command: &str, read: impl Fn(&Path) -> String) -> Texts {
    let mut texts: Texts = vec![("its command".into(), command.to_owned().into())];
    let mut at = 0;
    while let Some((_, text)) = texts.get(at).filter(|_| at < MAX_TEXTS).cloned() {
        for path in find_all(r"/[\w.@/-]+", &text) {
            let file = Zeroizing::new(read(path.as_ref()));
            let code = find_all(r"(?m)^[ \t]*[^#\s].*\n?", &file).concat();
            if !code.is_empty() && texts.iter().all(|it| it.0 != path) {
                texts.push((path.to_owned(), code.into()));
            }
        }
        at += 1;
    }
    texts
}

/// Finds each `ExecStartPost` that speaks of the unseal, and a start script that unseals.
pub(in crate::host) fn find_hooks(server: &Installation) -> Result<Vec<Hook>> {
    let (mut commands, mut variables) = (Vec::new(), Texts::new());
    let start = match &server.runner {
        Runner::Unit(unit) => {
            let shown = unit.show(AFTER_START)?;
            for (_, line) in shown.lines().filter_map(|it| it.split_once("argv[]=")) {
                let (command, rest) = line.split_once(" ; ignore_errors=").unwrap_or_default();
                // Its arguments may be shares.
                let program = command.split(' ').next().unwrap_or_default();
                let name = format!("`{AFTER_START}={program}`");
                let is_fatal = rest.starts_with("no");
                commands.push((name, command.to_owned(), is_fatal, "(?i)unseal"));
            }
            variables.push((unit.id.clone(), unit.show("Environment")?.into()));
            let read = |it: &String| (it.clone(), read_short_file(it.as_ref()).into());
            variables.extend(unit.environment()?.0.iter().map(read));
            unit.command.join(" ")
        }
        Runner::Container(container) => container.read_start_code(),
        Runner::Offline(_) => return Ok(Vec::new()),
    };
    let name = format!("the start script of {}", server.name);
    let is_fatal = server.setup.process.is_child;
    commands.push((name, start, is_fatal, r"operator\s+unseal|sys/unseal"));
    let read = |it: &Path| read_short_file(&server.locate(it).unwrap_or_default());
    let mut hooks = Vec::new();
    for (name, command, is_fatal, sign) in commands {
        let mut texts = read_named(&command, read);
        let code = Zeroizing::new(texts.iter().map(|it| it.1.as_str()).collect::<String>());
        for (place, text) in &variables {
            // Other variables may look like shares too, for example the key of a seal.
            let text = text.trim_start_matches("Environment=");
            let mut set = find_all(r"(?m)^\w+=\S+| \w+=\S+", text);
            let is_used = |(name, _): (&str, &str)| code.contains(name);
            set.retain(|it| it.trim().split_once('=').is_some_and(is_used));
            let mut used = read_named(&set.join("\n"), read);
            used[0].0.clone_from(place);
            texts.extend(used);
        }
        if has_match(sign, &code) {
            hooks.push(Hook {
                name,
                is_fatal,
                texts,
            });
        }
    }
    Ok(hooks)
}

/// Returns the place of each share in the texts, with true if it belongs to the keys.
fn judge_shares<'a>(texts: &'a Texts, keys: &Keys) -> Vec<(&'a str, bool)> {
    let (mut given, mut found) = (keys.decode_shares(), Vec::new());
    given.sort_unstable_by(|left, right| left.as_slice().cmp(right));
    given.dedup();
    for (place, text) in texts.iter().filter(|it| !it.1.contains("-----BEGIN")) {
        let words = find_all("[A-Za-z0-9+/]{43,}=?", text);
        let shares = words.iter().filter_map(|it| decode_share(&(*it).into()));
        for share in shares.filter(|it| matches!(it.len(), 32 | 33)) {
            // One more share of the same set leads to the same key.
            let is_given = given.contains(&share);
            let key = combine_shares(&[&given[..], &[share]].concat());
            let belongs = is_given || key.is_some() && key == combine_shares(&given);
            found.push((place.as_str(), belongs));
        }
    }
    found
}

impl Hook {
    /// Refuses a hook that can stop the server, unless it is seen to have today's shares.
    pub(super) fn check(&self, change: &ServerChange, keys: &Keys) -> Option<Finding> {
        let (name, shares) = (&self.name, judge_shares(&self.texts, keys));
        let (why, repair) = match shares.iter().find(|it| !it.1) {
            _ if change.seal.is_some() => (", which fails in a seal migration".to_owned(), ""),
            Some((place, _)) => {
                let why =
                    format!(" with a share that does not belong to the given keys, in {place}");
                (why, "put today's shares there, or ")
            }
            None if shares.is_empty() => (", and baoctl finds no share of it to test".into(), ""),
            None => return None,
        };
        let why = format!("{name} unseals the server{why}");
        let disarm = if name.contains(AFTER_START) {
            "let it fail: write `ExecStartPost=-…` with `systemctl edit --full`"
        } else {
            "take the unseal out of that script"
        };
        Some(if self.is_fatal {
            let hint = format!("{repair}{disarm}. Do not restart: the run unseals the server");
            Finding::fail("host-unseal", why + ". Its failure stops the server", hint)
        } else {
            let hint = "the run unseals the server. Correct or remove the hook afterwards";
            Finding::warn("host-unseal", why, hint)
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use baoctl_storage::shamir::split_secret;

    fn encode(share: &[u8]) -> String {
        base64_simd::STANDARD.encode_to_string(share)
    }

    #[test]
    fn shares_of_a_hook_are_found_through_scripts_and_judged_without_being_among_the_given() {
        // A third point of the line through two shares.
        let today = split_secret(&[7; 32], 2).unwrap();
        let mut third: Vec<u8> = today[0]
            .iter()
            .zip(today[1].iter())
            .map(|(a, b)| a ^ b ^ 7)
            .collect();
        third[32] = 3;
        let retired = split_secret(&[8; 32], 3).unwrap();
        let read = |path: &Path| match path.to_str().unwrap() {
            "/hook" => format!("  # {}\ncat /a.json /old /hook", encode(&retired[0])),
            "/a.json" => format!(r#"{{"keys":["{}"]}}"#, encode(&third)),
            "/old" => format!("KEY={}", hex::encode(&*retired[2])),
            _ => String::new(),
        };
        let texts = read_named(&format!("sh /hook {}", encode(&today[0])), read);
        let keys = Keys {
            shares: today.iter().map(|it| encode(it).into()).collect(),
            token: "".into(),
        };
        let expected = [("its command", true), ("/a.json", true), ("/old", false)];
        assert_eq!(judge_shares(&texts, &keys), expected);
    }
}
