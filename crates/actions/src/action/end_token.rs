//! Revokes the root token that a run has made, or hands it to the operator.
//!
//! It is in no runbook, so that those of users leave no such token behind either.

use secrecy::ExposeSecret;
use zeroize::Zeroizing;

use super::prelude::*;
use baoctl_core::files::{read_if_exists, remove_file, write_keys};

/// The last action of a restore or a repair that has made a token.
pub struct EndToken;

fn evidence(ended: &EndedToken) -> Evidence {
    Evidence::new(&ended.0.text).with(ended)
}

/// Revokes the token or writes its file. Both can be repeated.
async fn end_token(ctx: &Context, token: &SecretString, armed: &Armed) -> Result<()> {
    if let Some(out) = &ctx.inputs.token_out {
        let (text, found) = (
            token.expose_secret().as_bytes(),
            read_if_exists(out)?.map(Zeroizing::new),
        );
        ensure!(
            found.is_none_or(|it| *it == text),
            "{} exists by now, and baoctl replaces no file: move it away, then resume",
            out.display()
        );
        return Ok(write_keys(out, text)?);
    }
    let leader = ctx.node(&ctx.await_active_member().await?)?;
    match leader.revoke_self(token, armed).await {
        Err(error) if error.status() == Some(403) => Ok(()),
        revoked => Ok(revoked?),
    }
}

#[async_trait]
impl Action for EndToken {
    fn title(&self, ctx: &Context) -> String {
        let verb = ctx.inputs.token_out.as_ref().map_or("revoke", |_| "save");
        format!("{verb} the root token that this run has made")
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let first = match &ctx.inputs.token_out {
            Some(out) => format!("write {}", out.display()),
            None => "leader: PUT auth/token/revoke-self".to_owned(),
        };
        Ok(vec![
            first,
            format!("remove {}", ctx.file(MADE_TOKEN).display()),
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(Observation::of_fact(ctx, evidence))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let Some(token) = ctx.read_made_token()? else {
            // The file goes last. Without it, this process cannot tell what another one has done.
            let task = Remark::task(format!(
                "if the machine that started this run still has the file `{MADE_TOKEN}` in its run directory, revoke the root token in it"
            ));
            return Ok(evidence(&EndedToken(task)).into());
        };
        end_token(ctx, &token, &armed).await?;
        remove_file(&ctx.file(MADE_TOKEN))?;
        let task = match &ctx.inputs.token_out {
            Some(out) => Remark::task(format!(
                "revoke the root token in {} once you have another way to log in",
                out.display()
            )),
            None => Remark::task(
                "log in for later commands, because the root token of this run is revoked. If no login is left, \
                     `baoctl repair --token-out FILE` makes a new one",
            ),
        };
        Ok(evidence(&EndedToken(task)).into())
    }
}
