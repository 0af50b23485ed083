//! Makes the unseal Secret fit new keys or a new seal.

use super::prelude::*;
use super::support::rotation::find_new_shares;

/// See [`super::ActionSpec::UpdateUnsealSecret`].
pub struct UpdateUnsealSecret;

async fn read_secret(ctx: &Context) -> Result<Keys> {
    let secret = ctx.platform.secret(SecretName::Unseal).await?;
    let shares = secret.as_ref().map(read_shares).unwrap_or_default();
    Ok(Keys {
        shares,
        token: SecretString::default(),
    })
}

async fn write_shares(ctx: &Context, keys: &Keys, armed: &Armed) -> Result<()> {
    let mut secret = ctx
        .platform
        .secret(SecretName::Unseal)
        .await?
        .unwrap_or_default();
    secret.extend(keys.to_secret().remove_entry(UNSEAL_KEY));
    Ok(ctx
        .platform
        .write_secret(SecretName::Unseal, &secret, armed)
        .await?)
}

/// Returns the shares that the Secret gets in place of those that it had, or why it stays as it is.
async fn find_wanted(
    ctx: &Context,
    former: &[String],
) -> Result<std::result::Result<Keys, String>> {
    let mut none = Keys {
        shares: Vec::new(),
        token: SecretString::default(),
    };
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
            none.shares.extend(
                Keys::find_given(ctx)
                    .into_iter()
                    .flatten()
                    .flat_map(|it| it.shares),
            );
            if none.select(former, ctx.run).shares.len() < former.len() {
                return Ok(Err(
                    "it keeps its share, because no flag has shown that you hold it".to_owned(),
                ));
            }
            Ok(Keys {
                shares: Vec::new(),
                token: SecretString::default(),
            })
        }
        _ => Err("its shares stay the right ones".to_owned()),
    })
}

async fn find_former(ctx: &Context) -> Result<FormerShares> {
    Ok(match ctx.find() {
        Some(recorded) => recorded,
        None => FormerShares(read_secret(ctx).await?.fingerprint_each(ctx.run)),
    })
}

fn evidence(wanted: &Keys) -> Evidence {
    Evidence::new(format!(
        "the unseal Secret has {} share(s)",
        wanted.shares.len()
    ))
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
        Ok(match find_wanted(ctx, &find_former(ctx).await?.0).await? {
            Err(why) => Observation::NotApplicable(why),
            Ok(wanted) if read_secret(ctx).await?.decode_shares() == wanted.decode_shares() => {
                Observation::Done(evidence(&wanted))
            }
            Ok(_) => Observation::Pending,
        })
    }

    async fn read_before(&self, ctx: &Context) -> Result<Evidence> {
        Ok(Evidence::default().with(&find_former(ctx).await?))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let wanted = find_wanted(ctx, &find_former(ctx).await?.0)
            .await?
            .map_err(Error::refused)?;
        write_shares(ctx, &wanted, &armed).await?;
        Ok(evidence(&wanted).into())
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        Ok(match ctx.request()? {
            Request::Seal(..) => {
                calls!["write the shares that the unseal Secret had into it again"]
            }
            _ => Vec::new(),
        })
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<String> {
        let former = ctx.fact::<FormerShares>()?.0;
        let keys = Keys::find_old(ctx).await?.select(&former, ctx.run);
        ensure!(
            keys.shares.len() == former.len(),
            "the given shares lack one that the unseal Secret had: give it too"
        );
        write_shares(ctx, &keys, &armed).await?;
        Ok("the unseal Secret has its shares again".to_owned())
    }
}
