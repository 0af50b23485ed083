//! Reads the unseal shares and the token, and checks that they belong to the source.

use super::prelude::*;
use super::support::auto_unseal::skip_without_shares;
use super::support::keys::first_shares;

/// See [`super::ActionSpec::ReadKeys`].
pub struct ReadKeys;

#[async_trait]
impl Action for ReadKeys {
    fn applies(&self, ctx: &Context) -> bool {
        ctx.auto_seal().is_none() && !ctx.lacks_keys()
    }

    fn title(&self, _: &Context) -> String {
        "read the unseal shares and the token".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        if !self.applies(ctx) {
            return Ok(Vec::new());
        }
        let mut calls = match &ctx.inputs.keys_file {
            Some(file) => vec![format!("read {}", file.display())],
            None => calls!["read the unseal Secret of the release"],
        };
        if ctx.origin().is_served() {
            let first = ctx.of_source().first()?;
            calls.push(format!("{first}: GET auth/token/lookup-self"));
        }
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        if let Some(skipped) = skip_without_shares(ctx) {
            return Ok(skipped);
        }
        let Some(read) = ctx.find::<KeysFingerprint>() else {
            return Ok(Observation::Pending);
        };
        if ctx.find_source_keys().await?.fingerprint(ctx.run) != read.fingerprint {
            let why = "this run started with other keys: use those";
            return Ok(Observation::Conflict(why.to_owned()));
        }
        let summary = format!("fingerprint {}", read.fingerprint);
        Ok(Observation::Done(Evidence::new(summary).with(&read)))
    }

    async fn apply(&self, ctx: &Context, _: Armed) -> Result<Outcome> {
        let source: Source = ctx.fact()?;
        let keys = ctx.find_source_keys().await?;
        let found = keys.count_distinct_shares();
        let (needed, all) = (source.threshold, source.shares);
        ensure!(
            found >= needed as usize,
            "found {found} different unseal shares, but {needed} of {all} are needed"
        );
        // The run replaces the key of another cluster in the unseal Secret.
        if source.other_cluster.is_none() && !ctx.fits_unseal_secret(&keys).await? {
            bail!("{}", KEYS_MISMATCH.join(". "));
        }
        // Without a server, the preflight checks opened the data with these keys.
        if ctx.origin().is_served() {
            let ctx = &ctx.of_source();
            let member = if source.storage == StorageKind::Raft {
                ctx.await_active_member().await?
            } else {
                ctx.first()?
            };
            ctx.node(&member)?.lookup_self(&keys.token).await?;
        }
        let replaces_key = source.other_cluster.is_some();
        let read = KeysFingerprint {
            of_threshold: replaces_key
                .then(|| first_shares(&keys, needed as usize).fingerprint(ctx.run)),
            fingerprint: keys.fingerprint(ctx.run),
            shares: keys.shares.len(),
        };
        let summary = format!(
            "found {} of {all} shares, {needed} needed; fingerprint {}",
            read.shares, read.fingerprint
        );
        Ok(Evidence::new(summary).with(&read).into())
    }
}
