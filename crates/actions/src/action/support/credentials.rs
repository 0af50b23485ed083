//! Describes the leases and passwords that an outage or a rollback breaks, by mount.

use std::collections::BTreeMap;

use itertools::Itertools;
use jiff::Timestamp;

use super::lost_writes::export_new_cluster;
use super::return_point::find_snapshot;
use super::run_files::SealedCopyFiles;
use super::source::read_manifest;
use crate::action::prelude::*;
use baoctl_core::files::remove_file;
use baoctl_core::journal::LostWrites;
use baoctl_core::model::tell_of_long_wait;
use baoctl_platform::name_some;
use baoctl_storage::SourceState;
use baoctl_storage::barrier::credentials::{Credentials, StoredLease, is_lease};
use baoctl_storage::barrier::offline::StoredCopy;

/// The copy whose leases are being read. Under this name a cleanup removes it after a crash.
const LEASES_COPY: &str = CLUSTER_SNAPSHOT;

async fn read_credentials(ctx: &Context, copy: StoredCopy) -> Result<Credentials> {
    ensure!(
        ctx.auto_seal().is_none(),
        "only the server's seal opens them"
    );
    let shares = ctx.find_source_keys().await?.decode_shares();
    blocking(move || Credentials::read(&copy, &shares)).await
}

/// Counts leases by mount, for example `2 in database/`; `None` if there are none.
fn count_by_mount<'a>(leases: impl Iterator<Item = &'a StoredLease>) -> Option<String> {
    let counts = leases.map(|it| &it.mount).sorted().dedup_with_count();
    let mut counts = counts.map(|(count, mount)| format!("{count} in {mount}"));
    Some(counts.join(", ")).filter(|it| !it.is_empty())
}

/// Warns of the leases that end within the outage, and returns that line for the question.
///
/// A question that flags answer does not show its lines.
pub async fn warn_of_outage(ctx: &Context, seconds: Option<f64>) -> Option<String> {
    // The operator decides when an offline server serves again.
    let seconds = seconds.filter(|_| !ctx.is_offline())?;
    let count = Box::pin(describe_ending_leases(ctx, seconds));
    // No action runs, whose line could name the wait.
    let what = "counting the leases that end during the outage";
    let line = tell_of_long_wait(|| ctx.note(Level::Info, what), count).await;
    line.inspect(|line| ctx.note(Level::Warn, line))
}

/// Warns of what a rollback breaks at other systems, and returns those lines for the question.
pub async fn warn_of_rollback(ctx: &Context, loss: Option<&LostWrites>) -> Vec<String> {
    // A reseeded cluster has none of the source's leases. An interrupted rollback has warned
    // already.
    let has_warned = ctx.state.has_started_undo() && !ctx.state.keeps_writes();
    let Some(loss) = loss.filter(|_| !ctx.has_stored_keys() && !has_warned) else {
        return Vec::new();
    };
    let lines = Box::pin(describe_broken_credentials(ctx, loss.entries.is_some())).await;
    for line in &lines {
        ctx.note(Level::Warn, line);
    }
    lines
}

/// Describes the leases that end within an outage of `seconds` that starts now.
async fn describe_ending_leases(ctx: &Context, seconds: f64) -> Option<String> {
    let backup = ctx.find::<Backup>()?;
    let read = read_current_leases(ctx, backup).await;
    let _ = remove_file(&ctx.file(LEASES_COPY));
    let unknown = "cannot count the leases that end during the outage";
    let (found, at) = match read {
        Ok(found) => found,
        Err(why) => return Some(format!("{unknown}: {why}")),
    };
    let is_ending = |it: &&StoredLease| it.ends.duration_since(at).as_secs_f64() <= seconds;
    let counts = count_by_mount(found.leases.values().filter(is_ending))?;
    Some(format!(
        "leases that end during the outage: {counts}. Clients cannot renew them, and the server revokes their \
         logins and tokens at the unseal"
    ))
}

/// Reads the source's leases, and returns the time at which it had them.
async fn read_current_leases(ctx: &Context, backup: Backup) -> Result<(Credentials, Timestamp)> {
    let base = backup.archive;
    if base.extension().is_some_and(|it| it == "snap") {
        let saved = base.metadata().and_then(|it| it.modified()).ok();
        let saved = saved.and_then(|it| Timestamp::try_from(it).ok());
        let found = read_credentials(ctx, StoredCopy::Snapshot(base)).await?;
        return Ok((found, saved.unwrap_or_else(Timestamp::now)));
    }
    // Clients have renewed leases since the backup, which may be hours old.
    let (source, to) = (ctx.of_source(), ctx.file(LEASES_COPY));
    let manifest = read_manifest(&source, SourceState::Live).await?;
    if !manifest.keys().any(|key| is_lease(&key)) {
        return Ok((Credentials::default(), Timestamp::now()));
    }
    let (platform, first, meter) = (&source.platform, source.first()?, ctx.meter.as_ref());
    let base = base.is_file().then_some(base.as_path());
    let copied = platform.copy_data(&first, SourceState::Live, base, &to, meter);
    copied.await?;
    let at = Timestamp::now();
    Ok((read_credentials(ctx, StoredCopy::Archive(to)).await?, at))
}

/// Describes the leases and passwords of the new cluster that a rollback breaks, one line each.
///
/// `is_readable` is false if the new cluster has just failed to give its entries.
async fn describe_broken_credentials(ctx: &Context, is_readable: bool) -> Vec<String> {
    let old = match ctx.inputs.request {
        Some(_) => find_snapshot(ctx).await.map(|it| it.path),
        None if ctx.is_overwrite() => Ok(ctx.name_overwritten()),
        None => Ok(SealedCopyFiles::of(ctx).snapshot),
    };
    let old = async { read_credentials(ctx, StoredCopy::Snapshot(old?)).await };
    let unknown = "revocations are undone, and newer key versions, renewed leases and rotated passwords break; \
                   baoctl cannot tell which";
    let old = match old.await {
        Ok(old) => old,
        Err(why) => return vec![format!("{unknown}: {why}")],
    };
    let file = ctx.file(LEASES_COPY);
    let new = async {
        ensure!(is_readable, "the new cluster was not compared");
        export_new_cluster(ctx, &file).await?;
        read_credentials(ctx, StoredCopy::Snapshot(file.clone())).await
    }
    .await;
    let _ = remove_file(&file);
    match new {
        Ok(new) => [describe_revocations, describe_changes]
            .map(|it| it(&old, &new, Timestamp::now()))
            .concat(),
        Err(why) => {
            let leases = count_by_mount(old.leases.values());
            let mut lines = vec![format!("{unknown}: {why}")];
            lines.extend(leases.map(|it| format!("leases at risk: {it}")));
            let accounts = group_by_mount(old.passwords.keys());
            lines.extend(accounts.map(|(mount, it)| format!("passwords at risk in {mount}: {it}")));
            lines
        }
    }
}

/// Returns each mount with some names of its accounts.
fn group_by_mount<'a>(
    accounts: impl Iterator<Item = &'a (String, String)>,
) -> impl Iterator<Item = (&'a String, String)> {
    let mut names = BTreeMap::<_, Vec<String>>::new();
    for (mount, name) in accounts {
        names.entry(mount).or_default().push(name.clone());
    }
    names.into_iter().map(|(mount, it)| (mount, name_some(&it)))
}

/// Describes what is valid again in the old data, and the versions of keys that it lacks.
fn describe_revocations(old: &Credentials, new: &Credentials, now: Timestamp) -> Vec<String> {
    let is_gone = |key| !new.leases.contains_key(key) && !new.grants.contains_key(key);
    let all = old.leases.iter().chain(&old.grants);
    let revoked = all.filter(|(key, it)| it.ends > now && is_gone(*key));
    let revoked = count_by_mount(revoked.map(|it| it.1));
    let again = "that are valid again until you revoke them once more";
    let revoked = revoked.map(|it| format!("revoked tokens, secret ids and leases {again}: {it}"));
    let certificates = group_by_mount(new.revoked.difference(&old.revoked))
        .map(|(mount, names)| format!("revoked certificates in {mount} {again}: {names}"));
    let mut keys = Vec::new();
    for (id, version) in &new.versions {
        let before = old.versions.get(id).unwrap_or(&0);
        let lost = (before + 1..=*version).map(|it| (id.0.clone(), format!("{} v{it}", id.1)));
        keys.extend(lost);
    }
    let keys = group_by_mount(keys.iter()).map(|(mount, names)| {
        format!("{mount} loses key versions, whose ciphertexts no longer decrypt: {names}")
    });
    revoked
        .into_iter()
        .chain(certificates)
        .chain(keys)
        .collect()
}

fn describe_changes(old: &Credentials, new: &Credentials, now: Timestamp) -> Vec<String> {
    let mut leases = BTreeMap::<&str, Vec<&StoredLease>>::new();
    for (key, lease) in new.leases.iter().filter(|(_, it)| it.ends > now) {
        let fate = match old.leases.get(key).map(|it| it.ends) {
            None => {
                "new leases that the source can neither renew nor revoke; such tokens stop working"
            }
            Some(ends) if ends <= now => "renewed leases that the source revokes at once",
            Some(ends) if ends < lease.ends => {
                "renewed leases that end earlier than clients expect"
            }
            Some(_) => continue,
        };
        leases.entry(fate).or_default().push(lease);
    }
    let mut lines = Vec::new();
    for (fate, leases) in leases {
        lines.extend(count_by_mount(leases.into_iter()).map(|it| format!("{fate}: {it}")));
    }
    let accounts = new.passwords.keys();
    let (own, of_roles): (Vec<_>, Vec<_>) = accounts
        .filter(|it| old.passwords.get(it) != new.passwords.get(it))
        .partition(|(_, name)| name.starts_with("config"));
    lines.extend(group_by_mount(of_roles.into_iter()).map(|(mount, names)| {
        format!(
            "rotated passwords in {mount} that the source does not have: {names}. Logins fail until \
             you rotate them again"
        )
    }));
    lines.extend(group_by_mount(own.into_iter()).map(|(mount, names)| {
        format!(
            "{mount} loses its own password: {names}. It cannot log in until you set one at the other \
             system and write it there"
        )
    }));
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renewed_lease_whose_old_end_has_passed_is_revoked_at_once() {
        let at = |second| Timestamp::from_second(second).unwrap();
        let ending = |second| {
            let (mount, ends) = ("sales/database/".to_owned(), at(second));
            Credentials {
                leases: [("id".to_owned(), StoredLease { mount, ends })].into(),
                ..Credentials::default()
            }
        };
        let describe = |now| describe_changes(&ending(10), &ending(30), at(now));
        let revoked = "renewed leases that the source revokes at once: 1 in sales/database/";
        assert_eq!(describe(20), [revoked]);
        assert!(describe(40).is_empty(), "it has ended on both");
    }
}
