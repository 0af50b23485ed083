//! Stores the keys of the new cluster before it is unsealed with them.

use std::ffi::OsStr;

use secrecy::ExposeSecret;

use super::prelude::*;
use super::support::keys::{has_new_key, unseal_key_of};
use super::support::sops;
use baoctl_platform::SecretData;

/// See [`super::ActionSpec::StoreKeys`].
pub struct StoreKeys;

/// Extensions by which `sops` recognises JSON.
const EXTENSIONS: [&str; 3] = ["json", "yaml", "yml"];
/// Field of the run's Secret with the path of this run's SOPS file.
const SOPS_FILE: &str = "sops-file";

const NO_KEYS: &str = "the run's Secret with the new keys is gone, and there is no other copy: \
                       `baoctl rollback` returns to the old storage";
const FOREIGN_KEY: &str = "something wrote another key into the unseal Secret while the old key \
                           was stashed: find out what, empty the field, then resume";

/// Returns an error for a SOPS file that exists, unless this run wrote it.
fn find_foreign_file(ctx: &Context, own: Option<&SecretData>) -> Option<String> {
    let file = ctx.inputs.sops_file.as_ref().filter(|file| file.exists())?;
    let file = file.display().to_string();
    let ours = own.and_then(|own| own.get(SOPS_FILE));
    let is_ours = ours.is_some_and(|ours| *ours.expose_secret() == *file);
    let hint = "name another file, or use --no-sops-file";
    (!is_ours).then(|| format!("{file} exists already and is not replaced: {hint}"))
}

/// Returns true if a key is neither the stashed nor the new one.
fn has_foreign_key(live: Option<&SecretData>, own: &SecretData) -> bool {
    let key = unseal_key_of(live);
    key.is_some() && key != unseal_key_of(Some(own))
}

fn evidence(ctx: &Context, has_unseal_secret: bool) -> Evidence {
    let mut places = vec!["in a Secret of the run".to_owned()];
    if has_unseal_secret {
        places.insert(0, "in the unseal Secret".to_owned());
    }
    let file = ctx.inputs.sops_file.as_ref();
    places.extend(file.map(|file| format!("in {}", file.display())));
    Evidence::new(format!("the new keys are {}", places.join(" and ")))
}

#[async_trait]
impl Action for StoreKeys {
    async fn lacks(&self, ctx: &Context) -> Result<Option<String>> {
        let Some(file) = &ctx.inputs.sops_file else {
            return Ok(None);
        };
        let extension = file.extension().and_then(OsStr::to_str);
        if !extension.is_some_and(|it| EXTENSIONS.contains(&it)) {
            let file = file.display();
            let why = format!("{file}: `sops` needs a file name that ends in .json or .yaml");
            return Ok(Some(why));
        }
        let own = ctx.platform.secret(SecretName::Temporary).await?;
        if let Some(why) = find_foreign_file(ctx, own.as_ref()) {
            return Ok(Some(why));
        }
        // Tries the rules and keys of `sops` before the outage.
        let trial = sops::encrypt(file, b"{}".to_vec()).await;
        let without = "`baoctl resume --no-sops-file` continues without that file";
        Ok(trial.err().map(|error| format!("{error} ({without})")))
    }

    fn title(&self, _: &Context) -> String {
        "store the new keys".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let file = ctx.inputs.sops_file.as_ref().map(|it| it.display());
        let mut calls = Vec::from_iter(file.map(|it| format!("sops encrypt, to {it}")));
        calls.extend(calls![
            "write `{UNSEAL_KEY}` and `{ROOT_TOKEN}` of the new cluster into the unseal Secret, \
             read it back and compare"
        ]);
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let Some(own) = ctx.platform.secret(SecretName::Temporary).await? else {
            return Ok(Observation::Conflict(NO_KEYS.to_owned()));
        };
        let live = ctx.platform.secret(SecretName::Unseal).await?;
        if has_foreign_key(live.as_ref(), &own) {
            return Ok(Observation::Conflict(FOREIGN_KEY.to_owned()));
        }
        if let Some(why) = find_foreign_file(ctx, Some(&own)) {
            return Ok(Observation::Conflict(why));
        }
        // The file appears whole or not at all. Only an intent records that these are the keys of a
        // permanent cluster.
        let is_stored = ctx
            .inputs
            .sops_file
            .as_ref()
            .is_none_or(|file| file.exists())
            && (live.is_none() || has_new_key(ctx).await?)
            && ctx.has_stored_keys();
        let found = is_stored.then(|| evidence(ctx, live.is_some()));
        Ok(Observation::from_evidence(found))
    }

    /// A hook unseals the new cluster as soon as the Secret has its key.
    fn serves_clients(&self) -> bool {
        true
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let refused = || Error::refused(NO_KEYS);
        let temporary = SecretName::Temporary;
        let own = ctx.platform.secret(temporary).await?;
        let mut own = own.ok_or_else(refused)?;
        let keys = Keys::from_secret(&own).ok_or_else(refused)?;
        if let Some(why) = find_foreign_file(ctx, Some(&own)) {
            return Err(Error::refused(why));
        }
        if let Some(file) = ctx.inputs.sops_file.as_ref().filter(|file| !file.exists()) {
            own.insert(SOPS_FILE.to_owned(), file.display().to_string().into());
            ctx.platform.write_secret(temporary, &own, &armed).await?;
            sops::store_keys(file, &keys).await?;
        }
        let live = ctx.platform.secret(SecretName::Unseal).await?;
        ensure!(!has_foreign_key(live.as_ref(), &own), "{FOREIGN_KEY}");
        let has_unseal_secret = live.is_some();
        if let Some(mut live) = live {
            live.extend(keys.to_secret());
            let unseal = SecretName::Unseal;
            ctx.platform.write_secret(unseal, &live, &armed).await?;
        }
        Ok(evidence(ctx, has_unseal_secret).into())
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "empty `{UNSEAL_KEY}` of the unseal Secret, and restore its `{ROOT_TOKEN}` from the \
             stashed copy"
        ])
    }

    /// Restores the Secret as it was stashed, which is undone next.
    ///
    /// The run's own copy of the new keys stays: it opens the Raft files that were moved aside.
    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        if !has_new_key(ctx).await? {
            return Ok("the unseal Secret does not have the new keys".into());
        }
        let stashed = ctx.platform.secret(SecretName::Stash).await?;
        let token = stashed.and_then(|mut stashed| stashed.remove(ROOT_TOKEN));
        let live = ctx.platform.secret(SecretName::Unseal).await?;
        let mut live = live.unwrap_or_default();
        live.insert(UNSEAL_KEY.to_owned(), "".into());
        live.insert(ROOT_TOKEN.to_owned(), token.unwrap_or_default());
        let unseal = SecretName::Unseal;
        ctx.platform.write_secret(unseal, &live, &armed).await?;
        Ok("the new keys are no longer in the unseal Secret; a Secret of the run keeps them until \
            `baoctl cleanup`".into())
    }
}
