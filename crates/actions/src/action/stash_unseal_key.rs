//! Stashes the old key, so that the unseal hook does not find it, and returns it.
//!
//! A follower that starts while the hook still offers the old key takes it for its join challenge
//! and never joins.

use super::prelude::*;
use super::support::auto_unseal::skip_without_shares;
use super::support::keys::{fields_to_return, observe_returned_key, unseal_key_of};
use super::support::source::find_source_obstacle;

/// See [`super::ActionSpec::StashUnsealKey`].
pub struct StashUnsealKey;

/// See [`super::ActionSpec::ReturnUnsealKey`].
pub struct ReturnUnsealKey;

/// The result of the action if the release has an unseal Secret without a key.
pub(crate) const EMPTY_SECRET: &str = "the unseal Secret has no key";
const STASHED: &str = "the unseal Secret is empty, and its key is stashed";
const RETURNED: &str = "the unseal Secret has the old key";

#[async_trait]
impl Action for StashUnsealKey {
    fn applies(&self, ctx: &Context) -> bool {
        ctx.auto_seal().is_none()
    }

    fn title(&self, _: &Context) -> String {
        "stash the unseal key where the unseal hook does not find it".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if self.applies(ctx) =>
            "copy the unseal Secret to a Secret of the run, read it back and compare",
            "empty `{UNSEAL_KEY}` in the unseal Secret",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        // The Secret may have the key of the seal itself.
        if let Some(skipped) = skip_without_shares(ctx) {
            return Ok(skipped);
        }
        let Some(live) = ctx.platform.secret(SecretName::Unseal).await? else {
            let why = "the release has no unseal Secret";
            return Ok(Observation::NotApplicable(why.to_owned()));
        };
        let stashed = ctx.platform.secret(SecretName::Stash).await?;
        let conflict = match (unseal_key_of(Some(&live)), unseal_key_of(stashed.as_ref())) {
            (None, Some(_)) => return Ok(Observation::Done(Evidence::new(STASHED))),
            (Some(live), Some(stashed)) if live != stashed => {
                "the unseal Secret and its stashed copy have different keys: find out which one \
                 opens the data"
            }
            (Some(_), _) => return Ok(Observation::Pending),
            // As a change of the seal leaves it. The operator has given the keys.
            (None, None) if ctx.state.count_intents("stash-unseal-key") == 0 => {
                return Ok(Observation::NotApplicable(EMPTY_SECRET.to_owned()));
            }
            (None, None) => "the unseal Secret is empty, and there is no stashed copy",
        };
        Ok(Observation::Conflict(conflict.to_owned()))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        // A snapshot may be restored where a cluster on Raft was lost, or the release may have been
        // switched without its data.
        let is_own_source = !ctx.origin().is_apart() && ctx.other_cluster().is_none();
        if is_own_source && !ctx.state.is_in_outage() {
            ensure!(
                ctx.platform.release().await?.storage != StorageKind::Raft,
                "another run has switched the release to Raft, and the unseal Secret has that \
                 run's key. Nothing was changed; continue with that run's journal"
            );
            if let Some(why) = find_source_obstacle(ctx, &ctx.first()?).await? {
                bail!("{why}, while its hook still has the key");
            }
        }
        let live = ctx.platform.secret(SecretName::Unseal).await?;
        let mut live = live.ok_or_else(|| Error::refused("the unseal Secret is gone"))?;
        // `write_secret` reads back and compares: only then the original is emptied.
        let stash = SecretName::Stash;
        ctx.platform.write_secret(stash, &live, &armed).await?;
        live.insert(UNSEAL_KEY.to_owned(), "".into());
        let unseal = SecretName::Unseal;
        ctx.platform.write_secret(unseal, &live, &armed).await?;
        Ok(Evidence::new(STASHED).into())
    }

    fn explain_harm_of_stop(&self) -> Option<&'static str> {
        Some("the run stops before the outage, and the source needs its key for a restart")
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if !ctx.uses_todays_keys() =>
            "write `{UNSEAL_KEY}` of the stashed copy into the unseal Secret, read it back and compare",
            "delete the stashed copy",
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        match observe_returned_key(ctx).await? {
            Observation::Pending => return_key(ctx, &armed).await?,
            Observation::Conflict(why)
                if ctx.platform.secret(SecretName::Stash).await?.is_some() =>
            {
                return Err(Error::refused(why));
            }
            _ => {}
        }
        let live = ctx.platform.secret(SecretName::Unseal).await?;
        ensure!(
            live.is_none() || unseal_key_of(live.as_ref()).is_some(),
            "the old key is neither in the unseal Secret nor in its stashed copy: write it into \
             the unseal Secret by hand"
        );
        let stash = SecretName::Stash;
        ctx.platform.remove_secret(stash, &armed).await?;
        Ok(RETURNED.into())
    }
}

#[async_trait]
impl Action for ReturnUnsealKey {
    fn applies(&self, ctx: &Context) -> bool {
        ctx.auto_seal().is_none()
    }

    fn title(&self, _: &Context) -> String {
        "return the old unseal key to the unseal hook".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if self.applies(ctx) =>
            "write `{UNSEAL_KEY}` of the stashed copy into the unseal Secret, read it back and compare"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        observe_returned_key(ctx).await
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        ctx.fact::<RestoredVoters>()?;
        return_key(ctx, &armed).await?;
        Ok(Evidence::new(RETURNED).into())
    }
}

/// Writes the key back. The other fields of the Secret may have changed meanwhile, and stay.
async fn return_key(ctx: &Context, armed: &Armed) -> Result<()> {
    let stashed = ctx.platform.secret(SecretName::Stash).await?;
    let stashed =
        stashed.ok_or_else(|| Error::refused("the stashed copy of the unseal Secret is gone"))?;
    let live = ctx.platform.secret(SecretName::Unseal).await?;
    let mut live = live.unwrap_or_else(|| stashed.clone());
    live.extend(fields_to_return(ctx, &stashed).await?);
    let unseal = SecretName::Unseal;
    Ok(ctx.platform.write_secret(unseal, &live, armed).await?)
}
