//! Undoes the run's change in the values of the release.

use super::{RunCommit, Texts};
use crate::find::checkout::Checkout;
use crate::find::choice::find_unchecked;
use crate::find::tool::NO_VALUES;
use crate::find::values::Values;
use crate::find::variables::without_variables;
use crate::text::undo::undo_lines;
use crate::text::yaml::{Change, Node, below};
use crate::{Error, Release, Result, ensure};
use baoctl_platform::chart::undo::{copy_value, list_differences, undo_change};
use baoctl_platform::config::restore_storage;

/// Returns the file with the values of a release that stays on Raft, if the commit has changed it.
pub(super) fn undo_settings(
    checkout: &Checkout,
    release: &Release,
    commit: &RunCommit,
) -> Result<Texts> {
    let found = find_unchecked(checkout, release)?;
    let file = &found.location.document.file;
    if !commit.after.contains_key(file) {
        // It has only set a variable, unless the values were in a file that is gone.
        let is_there = commit.after.keys().all(|it| checkout.read(it).is_some());
        return is_there
            .then(Texts::new)
            .ok_or_else(|| refuse(&found, commit));
    }
    let text = checkout
        .read(file)
        .and_then(|now| commit.undo_file(file, &now));
    Ok([(file.clone(), text.ok_or_else(|| refuse(&found, commit))?)].into())
}

/// Returns the file with the values on the old storage. Later edits of the configuration move along.
pub(super) fn undo_storage(
    checkout: &Checkout,
    release: &Release,
    commit: &RunCommit,
    hazards: &mut Vec<String>,
) -> Result<Texts> {
    let [old, moved] = [&commit.before, &commit.after].map(|it| checkout.with_texts(it));
    let [before, after, now] = [&old, &moved, checkout].map(|it| find_unchecked(it, release));
    let (before, after, now) = (before?, after?, now?);
    let file = &now.location.document.file;
    let written = commit.after.get(file).ok_or_else(|| refuse(&now, commit))?;
    if commit.before[file] == NO_VALUES {
        let (place, name) = (&now.installer.place, file.display());
        hazards.push(format!(
            "{name} loses its values: check that {place} still has the old configuration and parameters, and each later change of that file"
        ));
        return Ok([(file.clone(), NO_VALUES.to_owned())].into());
    }
    ensure!(
        before.location.document.file == *file,
        "{}",
        refuse(&now, commit)
    );
    // A hook that retries suits both storages. Later values of Raft suit only that.
    let target = copy_member(&after, &before, "postStart")?;
    let (text, _) = undo_lines(&target, written, &copy_member(&after, &now, "ha")?);
    let mut texts = Texts::from([(file.clone(), text)]);
    let config = merge_config(&before, &now)?;
    if config != before.config_text {
        let undone = checkout.with_texts(&texts);
        let location = find_unchecked(&undone, release)?.location;
        let (document, server) = location.server();
        let node = Node::nest(vec![("standalone.config", Node::Text(config))]);
        texts = undone.change_lines(&location.edit(document.merge(&server, &node)?)?)?;
    }
    let undone = checkout.with_texts(&texts);
    let result = find_unchecked(&undone, release).map_err(|_| refuse(&now, commit))?;
    ensure!(
        (&result.config.storage, &result.config.path)
            == (&before.config.storage, &before.config.path),
        "{}",
        refuse(&now, commit)
    );
    // The cluster has merged the same values by their keys, not by their lines.
    let [old, moved, today, merged] =
        [&before, &after, &now, &result].map(|it| &it.location.content);
    let mut wanted = undo_change(old, moved, today);
    for path in [
        "server.ha",
        "server.standalone",
        "server.postStart",
        "server.replicas",
    ] {
        copy_value(merged, &mut wanted, path);
    }
    hazards.extend(list_differences(&wanted, merged).iter().map(|path| {
        format!(
            "{}: check {path}, where commit {} and a later one meet",
            now.location.place(),
            commit.id
        )
    }));
    Ok(texts)
}

fn refuse(found: &Values<'_>, commit: &RunCommit) -> Error {
    Error::Refused(format!(
        "{} has changed too much since commit {} to undo that safely",
        found.location.place(),
        commit.id
    ))
}

/// Returns today's configuration with the old storage.
fn merge_config(before: &Values<'_>, now: &Values<'_>) -> Result<String> {
    // Masked together, so that the variables of both return.
    let both = format!("{}\0{}", before.config_text, now.config_text);
    let merged = without_variables(&both, |both| {
        let (old, new) = both.split_once('\0').unwrap_or_default();
        restore_storage(old, new)
    });
    merged.map_err(|why| Error::Refused(format!("{}: {why}", now.location.place())))
}

/// Returns the file of `to`, with a member of `server` as `from` has written it.
fn copy_member(from: &Values<'_>, to: &Values<'_>, name: &str) -> Result<String> {
    let locate = |it: &Values<'_>| {
        it.location.content["server"].get(name)?;
        let (document, server) = it.location.server();
        let (yaml, path) = (document.yaml().ok()?, below(&server, name));
        let range = yaml.position(&path)..yaml.end_of(&path);
        Some(Change::new(range.clone(), document.text.get(range)?))
    };
    let differing = locate(from)
        .zip(locate(to))
        .filter(|(from, to)| from.text != to.text);
    let change = differing.map(|(from, to)| Change::new(to.range, from.text));
    let (file, edits) = (
        &to.location.document.file,
        to.location.edit(Vec::from_iter(change))?,
    );
    let changed = to.checkout.change_lines(&edits)?.remove(file);
    Ok(changed
        .or_else(|| to.checkout.read(file))
        .unwrap_or_default())
}
