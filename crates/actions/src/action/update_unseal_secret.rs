//! Makes the unseal Secret fit new keys or a new seal.

use std::path::PathBuf;

use super::prelude::*;
use super::support::rotation::find_new_shares;
use baoctl_core::files::{find_tracking_checkout, write_keys};
use baoctl_core::model::counted;

/// See [`super::ActionSpec::UpdateUnsealSecret`].
pub struct UpdateUnsealSecret;

/// Returns the file for the shares that a rotation takes out of the Secret: older snapshots need them.
///
/// The directory of encrypted shares may be in Git, so no plain share goes beside it.
fn retired_file(ctx: &Context) -> Option<PathBuf> {
    let Some(Request::Keys(request)) = &ctx.inputs.request else {
        return None;
    };
    let name = format!("retired-keys-{}.json", ctx.run);
    let (beside, own) = (request.out.with_file_name(&name), ctx.file(&name));
    let is_private = || !own.exists() && find_tracking_checkout(&beside).is_none();
    let is_beside = request.holders.is_empty() && (beside.exists() || is_private());
    Some(if is_beside { beside } else { own })
}

/// Saves the Secret's shares, unless a keys file has them or the Secret keeps them.
async fn save_last_copy(ctx: &Context, wanted: &Keys) -> Result<()> {
    let (mut found, mut kept) = (ctx.read_hook_shares().await?, ctx.find_kept_shares());
    kept.shares.extend(wanted.shares.iter().cloned());
    if kept.includes(&found) {
        return Ok(());
    }
    let why = "the unseal Secret has shares that no keys file has: save them, and give that file with --keys-file";
    let file = retired_file(ctx).ok_or_else(|| Error::with_remedy(Remedy::OtherKeys, why))?;
    // An earlier attempt may have found other ones.
    if let Some(earlier) = read_keys_file(&file).ok().filter(|it| !found.includes(it)) {
        found.shares.extend(earlier.shares);
    }
    Ok(write_keys(&file, &found.to_json())?)
}

async fn write_shares(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<()> {
    let name = SecretName::Unseal;
    let mut secret = ctx.platform.secret(name).await?.unwrap_or_default();
    secret.extend(keys.to_secret().remove_entry(UNSEAL_KEY));
    Ok(ctx.platform.write_secret(name, &secret, armed).await?)
}

/// Returns the shares that the Secret gets in place of those that it had, or why it stays as it is.
async fn find_wanted(ctx: &Context) -> Result<std::result::Result<Keys, String>> {
    let former = &find_former(ctx).await?.0;
    let none = Keys::of_shares(Vec::new());
    let threshold = ctx.fact::<Source>()?.threshold as usize;
    Ok(match ctx.request()? {
        _ if former.is_empty() => Err("no unseal Secret has a share".to_owned()),
        // Nothing reads recovery keys.
        Request::Keys(_) if ctx.auto_seal().is_some() => Ok(none),
        Request::Keys(request) => {
            // A Secret that could not unseal a member by itself does not become one that can.
            let needed = request.threshold as usize;
            let count = if former.len() >= threshold {
                needed
            } else {
                former.len().min(needed - 1)
            };
            let mut new = find_new_shares(ctx).await?;
            new.shares.truncate(count);
            Ok(new)
        }
        Request::Seal(seal, _) if !seal.stanza.is_empty() => {
            if ctx.find_kept_shares().select(former, ctx.run).shares.len() < former.len() {
                let why = "it keeps its share, because no keys file has shown that you hold it";
                return Ok(Err(why.to_owned()));
            }
            Ok(none)
        }
        _ => Err("its shares stay the right ones".to_owned()),
    })
}

async fn find_former(ctx: &Context) -> Result<FormerShares> {
    Ok(match ctx.find() {
        Some(recorded) => recorded,
        None => FormerShares(ctx.read_hook_shares().await?.fingerprint_each(ctx.run)),
    })
}

fn evidence(ctx: &Context, wanted: &Keys) -> Evidence {
    let count = wanted.shares.len();
    let evidence = Evidence::new(format!("the unseal Secret has {}", counted(count, "share")));
    let file = retired_file(ctx).filter(|it| it.is_file());
    evidence.with_optional(file.map(RetiredShares))
}

#[async_trait]
impl Action for UpdateUnsealSecret {
    fn title(&self, _: &Context) -> String {
        "update the shares in the unseal Secret".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "write new unseal shares into the unseal Secret, or empty its field of recovery keys that you hold"
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(match find_wanted(ctx).await? {
            Err(why) => Observation::NotApplicable(why),
            Ok(wanted)
                if ctx.read_hook_shares().await?.decode_shares() == wanted.decode_shares() =>
            {
                Observation::Done(evidence(ctx, &wanted))
            }
            Ok(_) => Observation::Pending,
        })
    }

    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        Ok(Evidence::default().with(&find_former(ctx).await?))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let wanted = find_wanted(ctx).await?.map_err(Error::refused)?;
        save_last_copy(ctx, &wanted).await?;
        write_shares(ctx, &wanted, &armed).await?;
        Ok(evidence(ctx, &wanted).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(calls![if matches!(ctx.request()?, Request::Seal(..)) =>
            "write the shares that the unseal Secret had into it again"
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        if !ctx.read_hook_shares().await?.shares.is_empty() {
            return Ok("the unseal Secret has shares, and keeps them".into());
        }
        let (former, mut given) = (ctx.fact::<FormerShares>()?.0, ctx.find_source_keys().await?);
        let mut keys = given.clone().select(&former, ctx.run);
        // The recovery keys may have been rotated since.
        if keys.shares.len() < former.len() {
            given.shares.truncate(former.len());
            keys = given;
        }
        write_shares(ctx, &keys, &armed).await?;
        Ok("the unseal Secret has its shares again".into())
    }
}
