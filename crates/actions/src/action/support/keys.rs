//! The unseal keys: which of them the cluster takes, and which the Secrets hold.

use secrecy::ExposeSecret;

use super::auto_unseal::skip_without_shares;
use crate::action::prelude::*;
use baoctl_core::model::ActionStatus;
use baoctl_platform::SecretData;

const NO_KEYS: &str = "the keys of the new cluster are gone: roll back (`baoctl rollback`) and \
                       start a new run";

/// Returns the unseal key of a Secret; `None` if the field is absent or empty.
pub fn unseal_key_of(data: Option<&SecretData>) -> Option<&str> {
    Some(data?.get(UNSEAL_KEY)?.expose_secret()).filter(|key| !key.is_empty())
}

/// Returns true if the unseal Secret has the key from `init`.
pub async fn has_new_key(ctx: &Context) -> Result<bool> {
    let live = ctx.platform.secret(SecretName::Unseal).await?;
    let own = ctx.platform.secret(SecretName::Temporary).await?;
    let live = unseal_key_of(live.as_ref());
    Ok(live.is_some() && live == unseal_key_of(own.as_ref()))
}

/// Returns true if the unseal Secret has the rotated shares that the operator gave.
///
/// They are those of the new cluster, rotated since `init`.
pub async fn has_rotated_key(ctx: &Context) -> Result<bool> {
    let live = ctx.read_hook_shares().await?.shares;
    let live: Option<Vec<_>> = live.iter().map(decode_share).collect();
    let live = live.filter(|live| !live.is_empty());
    let mut given = ctx.list_keys_of_new_cluster().into_iter().flatten();
    Ok(live.is_some_and(|live| given.any(|keys| keys.decode_shares() == live)))
}

/// Refuses to start followers while the unseal hook has a key of another cluster.
pub async fn check_old_key_is_stashed(ctx: &Context) -> Result<()> {
    let live = ctx.platform.secret(SecretName::Unseal).await?;
    ensure!(
        ctx.has_sent_data()
            || ctx.auto_seal().is_some()
            || unseal_key_of(live.as_ref()).is_none()
            || has_new_key(ctx).await?
            || ctx.has_stored_keys() && has_rotated_key(ctx).await?,
        "something wrote a key into `{UNSEAL_KEY}` of the unseal Secret while the old key was \
         stashed, and a follower that starts with it cannot join. Suspend what wrote it (an \
         operator that syncs Secrets?), empty the field, then resume"
    );
    Ok(())
}

/// Returns the keys that the cluster takes now.
///
/// Until a restore is sent those of `init`, afterwards the old ones.
pub async fn current_keys(ctx: &Context) -> Result<Keys> {
    if ctx.has_sent_data() {
        return ctx.find_source_keys().await;
    }
    let own = ctx.find_temporary_keys().await?;
    if ctx.has_stored_keys() {
        return permanent_keys(ctx, own).await;
    }
    own.ok_or_else(|| Error::refused(NO_KEYS))
}

/// Returns the first keys whose token the leader accepts; without a leader the first keys.
///
/// Candidates are the operator's keys, the unseal Secret and the run's own copy: since `init`
/// shares may have been rotated and the root token revoked. An old key that was written back into
/// the Secret is no candidate: a follower that gets it never joins.
async fn permanent_keys(ctx: &Context, own: Option<Keys>) -> Result<Keys> {
    let mut found = ctx.list_keys_of_new_cluster();
    let unseal = ctx.platform.secret(SecretName::Unseal).await?;
    let stashed = ctx.platform.secret(SecretName::Stash).await?;
    let unseal = unseal.filter(|it| unseal_key_of(Some(it)) != unseal_key_of(stashed.as_ref()));
    found.extend(unseal.as_ref().and_then(Keys::from_secret).map(Ok));
    found.extend(own.map(Ok));
    let leader = ctx.find_active_member().await?;
    let leader = leader.map(|leader| ctx.node(&leader)).transpose()?;
    let mut refused = None;
    for keys in found {
        let error = match (keys, &leader) {
            (Ok(keys), None) => return Ok(keys),
            (Ok(keys), Some(leader)) => match leader.lookup_self(&keys.token).await {
                Ok(_) => return Ok(keys),
                Err(error) if error.status() == Some(403) => error.into(),
                Err(error) => return Err(error.into()),
            },
            // The file that was named for the source may be gone.
            (Err(error), _) => error,
        };
        refused = Some(error);
    }
    Err(refused.unwrap_or_else(|| Error::refused(NO_KEYS)))
}

/// Returns true if the stashed copy of the unseal Secret has the key of another cluster.
///
/// Automation writes it there when it initialises an empty server.
pub async fn has_foreign_stash(ctx: &Context, stashed: &SecretData) -> Result<bool> {
    if ctx.other_cluster().is_none() {
        return Ok(false);
    }
    let keys = ctx.find_source_keys().await?;
    let read = ctx.find::<KeysFingerprint>();
    ensure!(
        read.is_none_or(|read| read.fits(&keys, ctx.run)),
        Remedy::OtherKeys,
        "the old unseal keys are needed to restore the unseal Secret: give those that the run \
         started with, for example with --keys-file"
    );
    Ok(!keys.includes_shares_of(stashed))
}

/// Returns the keys with this number of different shares.
pub fn first_shares(keys: &Keys, count: usize) -> Keys {
    let mut first = keys.clone();
    first.shares.clear();
    for share in &keys.shares {
        let is_new = !first.includes(&Keys::of_shares(vec![share.clone()]));
        if is_new && first.shares.len() < count {
            first.shares.push(share.clone());
        }
    }
    first
}

/// Returns the fields that take the place of another cluster's: no new field, and no spare share.
async fn replace_foreign_fields(ctx: &Context, stashed: &SecretData) -> Result<SecretData> {
    let (keys, read) = (ctx.find_stored_keys().await?, ctx.find::<KeysFingerprint>());
    let mut parts = (1..keys.shares.len()).map(|count| first_shares(&keys, count));
    let fewest = parts.find(|it| read.as_ref().is_some_and(|read| read.fits(it, ctx.run)));
    let mut fields = fewest.as_ref().unwrap_or(&keys).to_secret();
    fields.retain(|name, _| {
        stashed
            .get(name)
            .is_some_and(|it| !it.expose_secret().is_empty())
    });
    Ok(fields)
}

/// Returns the fields that the unseal Secret gets back.
///
/// Its stashed copy has them. If that is the key of another cluster, only an undo returns it.
pub async fn fields_to_return(ctx: &Context, stashed: &SecretData) -> Result<SecretData> {
    let is_stashed = ctx.state.results_of("stash-unseal-key").next().is_some();
    let is_undone = ctx.state.is_rolling_back() || !is_stashed;
    let mut fields = if !is_undone && has_foreign_stash(ctx, stashed).await? {
        replace_foreign_fields(ctx, stashed).await?
    } else {
        stashed.clone()
    };
    let has_other = ctx.other_cluster().is_some();
    fields.retain(|name, _| name == UNSEAL_KEY || has_other && name == ROOT_TOKEN);
    Ok(fields)
}

/// True if the run found nothing to stash.
fn had_no_key(ctx: &Context) -> bool {
    let actions = ctx.state.actions().values();
    let stashes = actions.filter(|it| it.kind == "stash-unseal-key");
    let mut results = stashes.filter_map(|it| it.result.as_ref());
    results.any(|it| it.status == ActionStatus::NotApplicable)
}

/// Observes whether the old key is in the unseal Secret again.
pub async fn observe_returned_key(ctx: &Context) -> Result<Observation> {
    if let Some(skipped) = skip_without_shares(ctx) {
        return Ok(skipped);
    }
    let live = ctx.platform.secret(SecretName::Unseal).await?;
    let stashed = match ctx.platform.secret(SecretName::Stash).await? {
        Some(stashed) => Some(fields_to_return(ctx, &stashed).await?),
        None => None,
    };
    let (read, found) = (
        ctx.find::<KeysFingerprint>(),
        live.as_ref().and_then(Keys::from_secret),
    );
    let is_old = read
        .zip(found)
        .is_some_and(|(read, keys)| read.fits(&keys, ctx.run));
    Ok(match (unseal_key_of(live.as_ref()), unseal_key_of(stashed.as_ref())) {
        // Without a stashed copy it was written by hand.
        (Some(live), stashed) if stashed.map_or(is_old, |stashed| stashed == live) => {
            Observation::Done(Evidence::new("the unseal Secret has the old key"))
        }
        (None, Some(_)) => Observation::Pending,
        // A rollback returns the key of another cluster.
        (Some(_), Some(_)) if is_old => Observation::Pending,
        (Some(_), Some(_)) => Observation::Conflict(
            "something wrote another key into the unseal Secret while the old one was stashed, \
             and only the old key opens the source's data. Save the other key if you need it, \
             empty the field, then resume"
                .to_owned(),
        ),
        (_, None) if live.is_none() => {
            Observation::NotApplicable("the release has no unseal Secret".to_owned())
        }
        (_, None) if had_no_key(ctx) => {
            Observation::NotApplicable("the unseal Secret had no key".to_owned())
        }
        (_, None) => Observation::Conflict(
            "the stashed copy of the unseal Secret is gone: write the old key into the unseal \
             Secret by hand, then resume"
                .to_owned(),
        ),
    })
}
