//! Prepares the change of a release on Raft that got another version, another seal or other keys.

use std::path::Path;

use secrecy::SecretString;

use super::edit::new_seal::list_start_obstacles;
use super::edit::settings;
use super::find::checkout::Checkout;
use super::find::choice;
use super::find::values::Values;
use super::render::compare::compare;
use super::render::secrets::EncryptedField;
use super::{Change, Error, Release, Result, ensure};
use baoctl_platform::ServerChange;

/// What a run has changed in a release on Raft.
#[derive(Clone)]
pub struct Update {
    /// The new version or seal; neither for new keys.
    pub servers: ServerChange,
    /// The unseal Secret, if the run has written to it.
    pub key: Option<UnsealField>,
}

/// The field of the unseal Secret, as the cluster has it.
#[derive(Clone)]
pub struct UnsealField {
    pub secret: String,
    pub field: String,
    pub value: SecretString,
}

/// Prepares the change of a checkout, without any edit of the move to Raft.
pub(crate) fn prepare_update(root: &Path, release: &Release, update: &Update) -> Result<Change> {
    let checkout = Checkout::open(root, release)?;
    let mut change = match change_settings(&checkout, release, &update.servers) {
        // New keys change no values, so those may be anywhere.
        Err(Error::Refused(_) | Error::NotMovable { .. })
            if update.servers == ServerChange::default() =>
        {
            Change::default()
        }
        change => change?,
    };
    change.when_empty = if update.servers == ServerChange::default() && update.key.is_none() {
        "Git needs no change for this run"
    } else {
        "Git has the change of this run"
    };
    if let Some(key) = &update.key
        && let Some(copy) = EncryptedField::find(&checkout, release, (&key.secret, &key.field))?
        && !copy.has(&key.value)?
    {
        let text = copy.set(&key.value)?;
        change.files.insert(copy.file().to_owned(), text);
        let (file, field) = (copy.file().display(), &key.field);
        let title = format!("give {file} the {field} that the cluster has");
        change.titles.push(title);
    }
    change.diff = checkout.diff(&change.files);
    Ok(change)
}

/// Changes the values of the release, and verifies them as far as they can be rendered.
fn change_settings(
    checkout: &Checkout,
    release: &Release,
    wanted: &ServerChange,
) -> Result<Change> {
    let found = choice::find_unchecked(checkout, release).and_then(Values::check_editable);
    let found = found.map_err(|error| match error {
        Error::Refused(why) | Error::NotMovable { why, .. } => Error::Refused(format!(
            "{}. After the run, {}. Once Flux or Argo CD has that, resume them by hand",
            why.trim_end_matches(['.', ' ']),
            settings::describe(wanted)
        )),
        error => error,
    })?;
    ensure!(
        found.is_on_raft(),
        "{} does not have the release on Raft: merge the change of its migration first",
        found.location.place()
    );
    let part = settings::change(&found, wanted)?;
    let files = checkout.change(&part.edits)?;
    // The changed values must need no other change.
    let changed = checkout.with_texts(&files);
    let after = choice::find_unchecked(&changed, release)?;
    ensure!(
        settings::change(&after, wanted)?.edits.is_empty(),
        "{} cannot be changed safely. After the run, {}",
        after.location.place(),
        settings::describe(wanted)
    );
    let compared = compare(&found, &files, true)?;
    if let Some(spec) = &compared.helm_release {
        settings::check_rendered(&spec["values"]["server"], wanted)?;
    }
    let mut change = Change {
        maker: compared.maker.clone(),
        needs_maker: true,
        tool: found.installer.tool,
        ..Change::default()
    };
    if files.is_empty() {
        return Ok(change);
    }
    change.notes = [
        compared.name_effects(&found, std::slice::from_ref(&part))?,
        part.notes,
    ]
    .concat();
    change.hazards.clone_from(&change.notes);
    change.notes.extend(compared.notes);
    // The merge does not harm the cluster that runs.
    change.notes.extend(list_start_obstacles(&found, wanted));
    (change.files, change.titles) = (files, vec![part.title]);
    Ok(change)
}

#[cfg(test)]
mod tests;
