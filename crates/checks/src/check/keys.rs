//! Checks of the operator's shares and token, for every source.

use super::Findings;
use crate::context::token::{self, Needed};
use crate::context::{Configuration, Context, Error, KEYS_MISMATCH, Keys, Result, read_tables};
use baoctl_bao::{Node, TokenDetails};
use baoctl_core::model::counted;

pub(super) const SHARES: &str = "keys-shares";
pub const TOKEN: &str = "keys-token";
/// The next step if the token is not valid.
pub(super) const OTHER_TOKEN: &str = "set a valid token in BAO_TOKEN, or put it beside the shares. \
    `baoctl docs keys` says which rights it needs, and how to get one if none is left";

/// Returns the server's mounts and audit devices, if the keys and the token are good for a run.
pub(super) async fn check_keys(
    ctx: &Context,
    findings: &mut Findings,
    member: &str,
    threshold: u32,
    more: &[Needed],
) -> Result<Option<Configuration>> {
    let node = ctx.node(member)?;
    let Some(keys) = check_shares(ctx, findings, threshold).await? else {
        return Ok(None);
    };
    check_unseal_secret(ctx, &keys, findings).await?;
    if !check_token(ctx, findings, node.as_ref(), &keys, more).await? {
        return Ok(None);
    }
    Ok(Some(read_tables(node.as_ref(), &keys.token).await?))
}

/// Returns the old keys, if there are any; too few shares fail, but are returned.
pub(super) async fn check_shares(
    ctx: &Context,
    findings: &mut Findings,
    threshold: u32,
) -> Result<Option<Keys>> {
    let keys = match ctx.find_source_keys().await {
        Err(Error::Refused { why, .. }) => {
            findings.fail(SHARES, why, "name a file with --keys-file");
            return Ok(None);
        }
        keys => keys?,
    };
    if ctx.auto_seal().is_some() {
        findings.pass(SHARES, "no recovery key is needed");
    } else {
        check_threshold(findings, &keys, "unseal", threshold);
    }
    Ok(Some(keys))
}

/// Returns true if there are enough different shares of this kind, and no damaged one.
pub(super) fn check_threshold(
    findings: &mut Findings,
    keys: &Keys,
    kind: &str,
    needed: u32,
) -> bool {
    let found = match keys.count_distinct_shares() {
        all if all == keys.shares.len() => counted(all, &format!("{kind} share")),
        fewer => counted(fewer, &format!("different {kind} share")),
    };
    if let Some(why) = keys.find_bad_share(needed) {
        let hint = "the shares are numbered in the order of your input";
        findings.fail(SHARES, why, hint);
    } else if keys.count_distinct_shares() < needed as usize {
        let hint = "collect the shares of the other key holders, and give them with --keys-file, \
                    --keys-command or --ask-keys";
        findings.fail(SHARES, format!("{found}, but {needed} are needed"), hint);
    } else {
        findings.pass(SHARES, format!("{found}, {needed} needed"));
        return true;
    }
    false
}

/// Checks that the hook of the release can unseal the servers after the run.
pub(super) async fn check_unseal_secret(
    ctx: &Context,
    keys: &Keys,
    findings: &mut Findings,
) -> Result<()> {
    if !ctx.fits_unseal_secret(keys).await? {
        let [why, next] = KEYS_MISMATCH;
        findings.fail("keys-unseal-secret", why, next);
    }
    Ok(())
}

/// Returns true if there is a token.
pub(super) fn check_has_token(
    ctx: &Context,
    findings: &mut Findings,
    id: &str,
    keys: &Keys,
) -> bool {
    if !keys.has_token() {
        let other = match ctx.auto_seal() {
            Some(_) => "into --keys-file",
            None => {
                "beside the shares. If no token is left, the shares make one with \
                 `bao operator generate-root`: see `baoctl docs keys`"
            }
        };
        let hint = format!("set BAO_TOKEN, or run `bao login`, or put it {other}");
        findings.fail(id, "there is no token", hint);
    }
    keys.has_token()
}

/// Returns true if there is a token that is valid long enough and may make each call.
pub(super) async fn check_token(
    ctx: &Context,
    findings: &mut Findings,
    node: &dyn Node,
    keys: &Keys,
    more: &[Needed],
) -> Result<bool> {
    if !check_has_token(ctx, findings, TOKEN, keys) {
        return Ok(false);
    }
    let details = match node.lookup_self(&keys.token).await {
        Err(error) if is_refusal(&error) => {
            let why = format!("the server refuses the token: {error}");
            findings.fail(TOKEN, why, OTHER_TOKEN);
            return Ok(false);
        }
        details => details?,
    };
    let obstacle = token::check_lifetime(&details, token::FOR_A_RUN);
    match &obstacle {
        Some((why, next)) => findings.fail(TOKEN, why, next),
        None => findings.pass(TOKEN, describe_token(&details)),
    }
    if !details.orphan {
        let why = "the token is revoked together with its parent token";
        let hint = "make it with `bao token create -orphan`, unless you know that the parent lives long enough";
        findings.warn("keys-token-parent", why, hint);
    }
    Ok(check_policy(findings, node, keys, more).await? && obstacle.is_none())
}

/// Returns true if the token may make the calls of every run, and `more`.
pub(super) async fn check_policy(
    findings: &mut Findings,
    node: &dyn Node,
    keys: &Keys,
    more: &[Needed],
) -> Result<bool> {
    let id = "keys-token-policy";
    let denied = match token::find_denied_calls(node, &keys.token, more).await {
        Err(Error::Node(error)) if is_refusal(&error) => {
            format!("unknown, because the token cannot read them: {error}")
        }
        denied => denied?.join("; "),
    };
    if denied.is_empty() {
        findings.pass(id, "the token has every capability that a run needs");
        return Ok(true);
    }
    let hint = if more == token::TO_REMOVE_MEMBERS {
        "give it the policy in `baoctl docs policy`, with its note on `scale` and `join`"
    } else {
        "give it this policy: `baoctl docs policy | bao policy write baoctl -`"
    };
    findings.fail(id, format!("missing capabilities: {denied}"), hint);
    Ok(false)
}

fn is_refusal(error: &baoctl_bao::Error) -> bool {
    matches!(error.status(), Some(400..500))
}

fn describe_token(token: &TokenDetails) -> String {
    let lifetime = match token.time_left().map(|it| it.as_secs() / 60) {
        Some(minutes) => format!("expires in {} h {} min", minutes / 60, minutes % 60),
        None => "does not expire".to_owned(),
    };
    let policies = if token.policies.is_empty() {
        "no policy of its own".to_owned()
    } else {
        token.policies.join(", ")
    };
    format!("a {} token with {policies}, {lifetime}", token.kind)
}
