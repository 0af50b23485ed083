//! Deletes the Secrets of the run: the keys from `init` and the stashed old key.

use std::path::PathBuf;

use super::prelude::*;
use super::support::auto_unseal::skip_without_shares;
use super::support::keys::{
    has_foreign_stash, has_new_key, has_rotated_key, observe_returned_key, unseal_key_of,
};
use baoctl_checks::context::last_copy::list_lasting_files;
use baoctl_core::files::write_keys;
use baoctl_core::journal::CLEANUP;

/// See [`super::ActionSpec::DeleteTemporaryKeys`].
pub struct DeleteTemporaryKeys;

const DELETED: &str = "the run's copies of keys are deleted";

#[async_trait]
impl Action for DeleteTemporaryKeys {
    fn applies(&self, ctx: &Context) -> bool {
        ctx.auto_seal().is_none()
    }

    fn title(&self, _: &Context) -> String {
        "delete the temporary keys and the stashed old key".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(if !self.applies(ctx) {
            Vec::new()
        } else if keeps_stash(ctx).await? {
            calls!["delete the Secret with the temporary keys"]
        } else if ctx.other_cluster().is_some() {
            let file = name_kept_keys(ctx, SecretName::Stash);
            let file = file.display();
            calls![
                "delete the Secret with the temporary keys",
                "delete the stashed copy of the unseal Secret; if it has the key of the cluster that \
                 was saved, write that to {file} first",
            ]
        } else if ctx.has_stored_keys() {
            calls![
                "delete the stashed old keys, which alone open copies of the old data",
                "delete the run's own copy of the new keys",
            ]
        } else {
            calls![
                "delete the stashed copy of the old key",
                "delete the Secret with the temporary keys",
            ]
        })
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if let Some(skipped) = skip_without_shares(ctx) {
            return Ok(skipped);
        }
        let temporary = ctx.platform.secret(SecretName::Temporary).await?.is_some();
        let stashed = ctx.platform.secret(SecretName::Stash).await?.is_some();
        let is_kept = keeps_stash(ctx).await?;
        // On Raft the new cluster is permanent; on file storage again it was rolled back.
        if ctx.has_stored_keys() && ctx.platform.release().await?.storage == StorageKind::Raft {
            if ctx.platform.secret(SecretName::Unseal).await?.is_none() {
                let why = "the release has no unseal Secret: baoctl keeps its copies of the new \
                           and old keys";
                return Ok(Observation::NotApplicable(why.to_owned()));
            }
            if (temporary || stashed) && !has_new_key(ctx).await? && !has_rotated_key(ctx).await? {
                return Ok(Observation::Conflict(explain_missing_key(ctx).await?));
            }
        } else if stashed
            && !(ctx.step == CLEANUP && ctx.other_cluster().is_some())
            && let Observation::Pending | Observation::Conflict(_) =
                observe_returned_key(ctx).await?
        {
            let why = "the unseal Secret lacks the old key: baoctl keeps the stashed copy";
            return Ok(Observation::Conflict(why.to_owned()));
        }
        let is_done = !temporary && (!stashed || is_kept);
        Ok(Observation::done_if(is_done, DELETED))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        // `observe` compares the unseal Secret with the temporary keys: they go last.
        let is_kept = keeps_stash(ctx).await?;
        for name in [SecretName::Stash, SecretName::Temporary] {
            if name != SecretName::Stash || !is_kept {
                keep_last_keys(ctx, name).await?;
                ctx.platform.remove_secret(name, &armed).await?;
            }
        }
        Ok(Evidence::new(DELETED).into())
    }
}

/// Deletes the same Secrets after a later run, which has stored the keys in force.
pub struct DeleteRetiredKeys;

#[async_trait]
impl Action for DeleteRetiredKeys {
    fn title(&self, ctx: &Context) -> String {
        DeleteTemporaryKeys.title(ctx)
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        DeleteTemporaryKeys.describe(ctx).await
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let temporary = ctx.platform.secret(SecretName::Temporary).await?;
        let left = temporary.or(ctx.platform.secret(SecretName::Stash).await?);
        Ok(Observation::done_if(left.is_none(), DELETED))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        DeleteTemporaryKeys.apply(ctx, armed).await
    }
}

/// Returns the file for the keys of a Secret, beside the data that only they open.
fn name_kept_keys(ctx: &Context, secret: SecretName) -> PathBuf {
    let name = match secret {
        SecretName::Stash if ctx.other_cluster().is_some() => "other-cluster",
        SecretName::Stash => "kept-old",
        _ => "kept-new",
    };
    ctx.file(&format!("{name}-{}-keys.json", ctx.run))
}

/// Returns true if data of this run stays that the keys in one of its Secrets may be the only ones for.
fn has_data_for(ctx: &Context, secret: SecretName) -> bool {
    let (run, files) = (
        ctx.run.to_string(),
        list_lasting_files(ctx.platform.run_dir()),
    );
    let mut names = files.iter().filter_map(|it| it.file_name()?.to_str());
    let has_kept = names.any(|it| it.starts_with("kept-") && it.contains(&run));
    if secret == SecretName::Stash {
        // Its file may be on another machine.
        let has_other = ctx
            .find::<StoppedCluster>()
            .is_some_and(|it| it.snapshot.is_some());
        return has_other || has_kept;
    }
    let has_export = ctx
        .state
        .lost_writes()
        .is_some_and(|it| it.export.is_some());
    ctx.state.is_rolling_back() && (has_kept || has_export && ctx.has_stored_keys())
}

/// Saves the shares of a Secret that goes, if data stays for them and the operator has them nowhere else.
async fn keep_last_keys(ctx: &Context, secret: SecretName) -> Result<()> {
    if ctx.step != CLEANUP || !has_data_for(ctx, secret) {
        return Ok(());
    }
    let found = ctx.platform.secret(secret).await?;
    let Some(keys) = found.as_ref().and_then(Keys::from_secret) else {
        return Ok(());
    };
    if ctx.read_hook_shares().await?.includes(&keys) || ctx.find_kept_shares().includes(&keys) {
        return Ok(());
    }
    let file = name_kept_keys(ctx, secret);
    write_keys(&file, &keys.to_json())?;
    let file = file.display();
    let note =
        format!("{file} has the only keys of data that stays: remove it together with that data");
    ctx.note(Level::Warn, note);
    Ok(())
}

/// Returns true if the stashed copy stays until the cleanup.
///
/// It may have the only key of another cluster, whose data was saved.
async fn keeps_stash(ctx: &Context) -> Result<bool> {
    match ctx.platform.secret(SecretName::Stash).await? {
        Some(stashed) if ctx.step != CLEANUP => has_foreign_stash(ctx, &stashed).await,
        _ => Ok(false),
    }
}

/// Explains why the unseal Secret lacks the new key, and what to do.
async fn explain_missing_key(ctx: &Context) -> Result<String> {
    let live = ctx.platform.secret(SecretName::Unseal).await?;
    let stashed = ctx.platform.secret(SecretName::Stash).await?;
    let live = unseal_key_of(live.as_ref());
    let found = if live.is_none() {
        "is empty"
    } else if live == unseal_key_of(stashed.as_ref()) {
        "has the old key again"
    } else {
        let why = "the unseal Secret has an unknown key, neither the new cluster's nor the old one. \
             baoctl keeps its copy of the new key. If you rotated the shares, run the same \
             command with --keys-file FILE (the new shares and a token). If not, write the new \
             key into the Secret";
        return Err(Error::conflict(Remedy::OtherKeys, why));
    };
    Ok(format!(
        "the unseal Secret {found} and lacks the new key. baoctl keeps its copy. Write the new \
         key into the Secret, and into its source (Git, an operator that syncs it)"
    ))
}
