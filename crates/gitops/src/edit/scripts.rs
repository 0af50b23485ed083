//! Unseal hooks beside the release's values: in patches and other values, and scripts that hooks run.

use std::collections::BTreeSet;

use super::hook::{self, Hook};
use crate::find::checkout::GeneratedFile;
use crate::find::document::Edit;
use crate::find::location::Location;
use crate::find::tool::is_included;
use crate::find::values::Values;
use crate::text::shell::find_match;
use crate::text::value::texts_of;
use crate::text::yaml::{Change, Node};
use crate::{Part, Result};

/// Lets the hooks retry that `values` does not change.
pub fn retry_unseal(found: &Values<'_>) -> Result<Part> {
    let checkout = found.checkout;
    let title = "let the scripts of the unseal hook retry";
    let mut part = Part::new(title, Vec::new());
    let mut unclear = Vec::new();
    let mut names = scripts_of(&found.location);
    if retry_hook(&found.location)?.1 {
        unclear.push(found.location.place_of_hook());
    }
    for other in found.others() {
        names.extend(scripts_of(other));
        if other.document.is_masked {
            continue;
        }
        let (changes, is_unclear) = retry_hook(other)?;
        part.edits.extend(other.edit(changes)?);
        unclear.extend(is_unclear.then(|| other.place_of_hook()));
    }
    // A hook that only a template or the running release shows cannot be edited.
    if find_hook(found).is_none_or(|it| it.document.is_masked) && copy_hook(found).is_none() {
        let words: Vec<&str> = texts_of(&found.server()["postStart"]).collect();
        if is_bare(&words)
            || words
                .iter()
                .any(|it| !matches!(hook::retry(it), Hook::Fine))
        {
            unclear.push(found.place_of(&["server".into(), "postStart".into()]));
        }
    }
    let mut missing = names.clone();
    let maps = checkout.objects("ConfigMap");
    for map in maps.filter(|it| found.is_near(it)) {
        for name in &names {
            let Some(script) = map.value["data"][name].as_str() else {
                continue;
            };
            missing.remove(name);
            let path = ["data".into(), name.as_str().into()];
            match hook::retry(script) {
                Hook::Fine => {}
                Hook::Repeats(script) => part.edits.extend(map.set(&path, &Node::Text(script))?),
                Hook::Unclear => unclear.push(map.place_of(&path)),
            }
        }
    }
    let is_run = |it: &GeneratedFile<'_>| names.contains(&it.key) && found.is_near(it.by);
    for generated in checkout.generated_files().filter(is_run) {
        let Some(script) = checkout.read(&generated.file) else {
            continue;
        };
        missing.remove(&generated.key);
        match hook::retry(&script) {
            Hook::Fine => {}
            Hook::Repeats(text) => {
                let change = Change::new(0..script.len(), text);
                part.edits.push(Edit::new(&generated.file, change));
            }
            Hook::Unclear => unclear.push(generated.file.display().to_string()),
        }
    }
    let missing = missing.into_iter().filter(|it| it.contains(".sh"));
    unclear.extend(missing.map(|it| format!("{it}, which the repository does not have")));
    let note = |place| {
        format!(
            "{place}: let the unseal hook repeat its command until `bao status` succeeds, in the background: a joining member \
             refuses the key at first, and is not reached before its hook has ended"
        )
    };
    Ok(part.with_notes(unclear.into_iter().map(note).collect()))
}

/// Returns the names of the files that a hook runs, without those whose text is in the hook.
fn scripts_of(location: &Location<'_>) -> BTreeSet<String> {
    let hook = || texts_of(&location.content["server"]["postStart"]);
    let heredocs = hook().flat_map(str::lines).filter(|it| it.contains("<<"));
    let written = heredocs.filter_map(|it| find_match(r"(?:>|\btee\s)\s*[^\s<>&]*/[^\s<>]+", it));
    &list_file_names(hook()) - &list_file_names(written)
}

/// Returns the last segment of each path in some commands.
fn list_file_names<'a>(words: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
    let is_end = |it: char| it.is_whitespace() || "\"';&|()".contains(it);
    let words = words.flat_map(|it| it.split(is_end));
    let words = words.filter(|it| !it.contains("://"));
    let names = words.filter_map(|it| Some(it.rsplit_once('/')?.1.to_owned()));
    names.filter(|it| !it.is_empty()).collect()
}

/// Lets each script of the unseal hook retry. Returns true with the changes if one is unclear.
pub fn retry_hook(location: &Location<'_>) -> Result<(Vec<Change>, bool)> {
    let (document, server) = location.server();
    let (mut changes, mut is_unclear) = (Vec::new(), false);
    let words: Vec<&str> = texts_of(&location.content["server"]["postStart"]).collect();
    for (index, script) in words.iter().enumerate() {
        match hook::retry(script) {
            Hook::Fine => {}
            Hook::Repeats(script) => {
                let path = [&server[..], &["postStart".into(), index.into()]].concat();
                changes.extend(document.merge(&path, &Node::Text(script))?);
            }
            Hook::Unclear => is_unclear = true,
        }
    }
    Ok((changes, is_unclear || is_bare(&words)))
}

/// True for a command without a shell, which runs once.
fn is_bare(words: &[&str]) -> bool {
    words.windows(2).any(|it| it == ["operator", "unseal"])
}

/// Returns a hook that retries for the file to include, if a template has one that does not.
pub fn copy_hook(found: &Values<'_>) -> Option<Vec<String>> {
    let last = find_hook(found)?;
    let hook = &last.content["server"]["postStart"];
    let is_fixed = !found.is_computed(&hook.to_string())
        && !last
            .document
            .has_condition_on(|it| Some(it["server"]["postStart"].clone()));
    (last.document.is_masked
        && is_fixed
        && found.installer.tool.is_some()
        && is_included(&found.location.document.file)
        && !found.is_on_raft())
    .then_some(())?;
    let retry = |script| match hook::retry(script) {
        Hook::Fine => Some(script.to_owned()),
        Hook::Repeats(new) => Some(new),
        Hook::Unclear => None,
    };
    let words: Vec<String> = texts_of(hook).map(retry).collect::<Option<_>>()?;
    words.iter().ne(texts_of(hook)).then_some(words)
}

/// Returns the place of the hook that counts.
fn find_hook<'a>(found: &'a Values<'a>) -> Option<&'a Location<'a>> {
    let mut all = found.installer.locations();
    all.rfind(|it| !it.content["server"]["postStart"].is_null())
}
