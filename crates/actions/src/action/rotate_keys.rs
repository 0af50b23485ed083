//! Replaces the unseal or recovery keys: the new shares are stored first, and take effect afterwards.

use super::prelude::*;
use super::support::key_files::{self, KeyFiles};
use super::support::rolling::{await_caught_up, start_and_open};
use super::support::rotation::{Rotator, find_new_shares, key_request};
use baoctl_bao::RotationCall;

/// See [`super::ActionSpec::MakeKeys`].
pub struct MakeKeys;

/// See [`super::ActionSpec::ActivateKeys`].
pub struct ActivateKeys;

/// A member that restarts sooner after a rotation takes neither the old shares nor the new ones.
const SETTLE: Duration = Duration::from_secs(1);

fn describe_keys(ctx: &Context) -> &'static str {
    ctx.auto_seal().map_or("unseal shares", |_| "recovery keys")
}

/// Starts and unseals members: one that has missed the rotation takes the old shares only.
///
/// One that has stopped with a part of it takes no shares. With `new` ones that is no error while the
/// others have a majority: the end of the run lets it join again.
async fn open_members(ctx: &Context, new: Option<&Keys>, armed: &Armed) -> Result<()> {
    let (mut all, members) = (ctx.list_all_shares().await?, ctx.platform.members());
    all.extend(new.cloned());
    let (mut open, mut refused) = (Vec::new(), 0);
    for member in &members {
        let mut opened = Ok(());
        for keys in &all {
            opened = start_and_open(ctx, member, keys, armed).await;
            if !matches!(opened, Err(Error::WrongKey { .. })) {
                break;
            }
        }
        refused += usize::from(opened.is_err());
        match opened {
            Ok(()) => open.push(member.clone()),
            Err(Error::WrongKey { .. }) if new.is_some() && 2 * refused < members.len() => {}
            Err(error) => return Err(error),
        }
    }
    await_caught_up(ctx, &open, armed).await
}

#[async_trait]
impl Action for MakeKeys {
    async fn lacks(&self, ctx: &Context) -> Result<Option<String>> {
        let request = key_request(ctx)?.clone();
        let tried = blocking(move || key_files::try_storing(&request)).await;
        Ok(tried.err().map(|it| it.to_string()))
    }

    fn title(&self, ctx: &Context) -> String {
        format!("make new {}, and store them", describe_keys(ctx))
    }

    fn describe_consequences(&self, ctx: &Context) -> Vec<String> {
        let keys = describe_keys(ctx);
        let mut lines = vec![format!(
            "clients are served as before; the old {keys} stop working once the new ones are verified"
        )];
        if ctx.auto_seal().is_none() {
            lines.push("older snapshots still need the old shares".to_owned());
        }
        lines
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let request = key_request(ctx)?;
        let (shares, threshold, out) = (request.shares, request.threshold, request.out.display());
        let path = baoctl_bao::rotation_path(ctx.auto_seal().is_some(), "");
        Ok(calls![
            "leader: POST {path}init, {threshold} of {shares} shares, with verification",
            "leader: POST {path}update, with each old share",
            "write {out}, and read it back",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let is_done = ctx.find::<NewShares>().is_some();
        Ok(Observation::done_if(is_done, "the new shares are stored"))
    }

    /// It replaces shares of an earlier attempt only after the server has accepted the old ones.
    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let request = key_request(ctx)?;
        let is_repeated = ctx.state.count_intents("make-keys") > 0;
        let files = KeyFiles::of(ctx)?;
        files.check_are_own()?;
        open_members(ctx, None, &armed).await?;
        let (rotator, old) = (Rotator::find(ctx).await?, ctx.list_all_shares().await?);
        let Some(made) = rotator.start(request, &old, is_repeated, &armed).await? else {
            let (member, keys) = ("the leader".to_owned(), describe_keys(ctx));
            let why = format!("it needs the {keys} that were valid before this run");
            return Err(Error::WrongKey { member, why });
        };
        let new = Keys::of_shares(made.shares);
        ensure!(
            new.count_distinct_shares() == request.shares as usize
                && new.find_bad_share(request.threshold).is_none(),
            "the server's new shares do not belong together. The old ones stay valid"
        );
        let fact = NewShares {
            nonce: made.nonce,
            fingerprints: new.fingerprint_each(ctx.run),
        };
        blocking(move || files.store(&new.shares)).await?;
        let summary = format!("in {}, not in force yet", request.out.display());
        Ok(Evidence::new(summary).with(&fact).into())
    }

    async fn check_undo(&self, ctx: &Context) -> Result<Option<String>> {
        let source: Source = ctx.fact()?;
        let (shares, threshold) = (source.shares, source.threshold);
        let out = key_request(ctx)?.out.display();
        ensure!(
            ctx.find::<Achievement>().is_none(),
            "the shares in {out} are in force, and the old ones never will be again. For the old numbers, \
             run `baoctl rotate-keys --shares {shares} --threshold {threshold}`"
        );
        let is_sent = ctx.state.count_intents("activate-keys") > 0 && !ctx.state.is_rolling_back();
        if let Some(made) = ctx.find::<NewShares>().filter(|_| is_sent) {
            ensure!(
                Rotator::find(ctx).await?.read().await?.nonce == made.nonce,
                "the shares in {out} may be in force: keep them. `baoctl resume` finds out"
            );
        }
        Ok(None)
    }

    fn describe_undo(&self, ctx: &Context) -> Result<Vec<String>> {
        let out = key_request(ctx)?.out.display();
        Ok(calls![
            "leader: cancel the rotation, and show that the old shares are valid",
            "remove the unused shares in {out}"
        ])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        open_members(ctx, None, &armed).await?;
        let (request, rotator) = (key_request(ctx)?, Rotator::find(ctx).await?);
        let made = ctx.find::<NewShares>().map(|it| it.fingerprints);
        let (mut old, made) = (ctx.list_all_shares().await?, made.unwrap_or_default());
        old.retain(|it| it.clone().select(&made, ctx.run).shares.is_empty());
        let is_valid = rotator.start(request, &old, true, &armed).await?.is_some();
        rotator.call(RotationCall::Cancel, &armed).await?;
        let out = request.out.display();
        if !is_valid && request.out.exists() {
            return Ok(Remark::task(format!(
                "the given shares are not the valid ones, so {out} stays. Remove it once the old ones work"
            )));
        }
        Ok(if KeyFiles::of(ctx)?.remove()? {
            format!("the unused shares in {out} are removed").into()
        } else {
            format!("{out} stays: this run did not write what it holds").into()
        })
    }
}

#[async_trait]
impl Action for ActivateKeys {
    fn title(&self, _: &Context) -> String {
        "verify the stored shares, which puts them in force".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let path = baoctl_bao::rotation_path(ctx.auto_seal().is_some(), "verify");
        Ok(calls![
            "each voter: wait until it has the leader's Raft index",
            "leader: POST {path}, with different new shares as they are read back",
            "each member: wait until it has the new keys",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if ctx.find::<Achievement>().is_some() {
            let evidence = Evidence::new("the new shares are in force");
            return Ok(Observation::Done(evidence));
        }
        // Without the shares there is no intent, and a rollback knows that they are not in force.
        Ok(match find_new_shares(ctx).await {
            Err(Error::Refused { why, remedy }) => return Err(Error::Conflict { why, remedy }),
            found => found.map(|_| Observation::Pending)?,
        })
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let (request, new) = (key_request(ctx)?, find_new_shares(ctx).await?);
        open_members(ctx, Some(&new), &armed).await?;
        let rotator = Rotator::find(ctx).await?;
        let (sets, is_repeated) = (std::slice::from_ref(&new), ctx.earlier_intents() > 0);
        if rotator.read().await?.nonce == ctx.fact::<NewShares>()?.nonce {
            // An interrupted attempt has left shares, and a server before 2.7.3 counts one twice.
            let restart = RotationCall::RestartVerification;
            rotator.call(restart, &armed).await?;
            let (nonce, mut is_complete) = (&rotator.read().await?.verification_nonce, false);
            for share in &new.shares[..request.threshold as usize] {
                let verify = RotationCall::Verify { share, nonce };
                is_complete = rotator.call(verify, &armed).await?.complete;
            }
            ensure!(
                is_complete,
                "the server wants more shares than were asked for: the old ones stay valid"
            );
        } else if let Some(_started) = rotator.start(request, sets, is_repeated, &armed).await? {
            // Only valid shares start a rotation.
            rotator.call(RotationCall::Cancel, &armed).await?;
        } else {
            // The rewind drops the fingerprints, so the list of the run's own files must have this one.
            KeyFiles::of(ctx)?;
            let why = "the leader has forgotten the rotation, so its shares will never be in force: making others".to_owned();
            // A runbook may make the shares in an earlier step.
            let made = ctx.find_action("make-keys");
            let to = made.map_or(&ctx.step, |(step, _)| step).clone();
            return Ok(Outcome::Rewind { to, why });
        }
        open_members(ctx, Some(&new), &armed).await?;
        tokio::time::sleep(SETTLE).await;
        let (shares, threshold, out) = (request.shares, request.threshold, request.out.display());
        let void = if ctx.state.count_intents("make-keys") > 1 {
            ". The run has made shares more than once: copy them again, because earlier copies are void"
        } else {
            ""
        };
        let keys = describe_keys(ctx);
        let result = format!("{threshold} of {shares} new {keys} are in force: {out}{void}");
        let evidence = Evidence::new("the leader has verified them");
        Ok(evidence.with(&Achievement(result)).into())
    }
}
