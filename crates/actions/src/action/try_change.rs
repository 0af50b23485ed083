//! Opens a harmless copy of the data on a scratch node, as a member will after the change.

use serde_json::Value;

use super::prelude::*;
use super::support::auto_unseal::await_own_unseal;
use super::support::change_trial::{open_on_scratch, start_on_copy};
use super::support::run_files::STORE_SNAPSHOT;
use super::support::scratch_keys::make_root_token;
use super::support::settings::name_given_settings;
use super::support::trial::{remove_scratch, undo_trial};
use baoctl_bao::Node;
use baoctl_core::files::remove_file;
use baoctl_platform::config::SHAMIR;
use baoctl_platform::{NewSeal, SealStage, TransitAccess};
use baoctl_storage::EntryFilter;

/// See [`super::ActionSpec::TryChange`].
pub struct TryChange;

/// Returns what the scratch node has shown, and the warnings.
async fn open_copy(ctx: &Context, armed: &Armed) -> Result<(Evidence, Vec<String>)> {
    let copy = (ctx.fact::<Backup>()?.into_snapshot(), EntryFilter::Inert);
    let change = ctx.request()?.change_at(SealStage::Forward);
    let needs_seal = change.seal.is_some() || ctx.fact::<CheckedCluster>()?.seal != SHAMIR;
    let given = name_given_settings(ctx).await?;
    let started = open_on_scratch(ctx, copy, &change, needs_seal, armed).await?;
    let (node, mut warnings) = (started.node, started.warnings);
    let status = node.seal_status().await?;
    let found = format!("OpenBao {} with the `{}` seal", status.version, status.kind);
    let old = ctx.fact::<Source>()?.version;
    // A tag without numbers may lead to another version by now.
    let version = change.version.or(given.as_ref().map(|_| old.clone()));
    let seal = change.seal.map(|it| it.0);
    ensure!(
        version.is_none_or(|it| it == status.version)
            && seal.as_ref().is_none_or(|it| it.kind == status.kind),
        "the scratch node runs {found}, which is not what was asked for"
    );
    if let Some(access) = seal.as_ref().and_then(NewSeal::find_transit) {
        warnings.extend(check_transit(ctx, &access).await?);
    }
    if started.may_make_key && seal.is_some_and(|it| !it.stanza.is_empty()) {
        Box::pin(open_again(ctx, node.as_ref(), armed)).await?;
    }
    let image = started.former_image.filter(|it| it.contains(&old));
    let evidence = Evidence::new(format!("{found} opens the copy")).with_optional(given);
    Ok((evidence.with_optional(image.map(FormerImage)), warnings))
}

/// Lets a newly made scratch node open what this one has migrated: each may make a key of its own.
async fn open_again(ctx: &Context, node: &dyn Node, armed: &Armed) -> Result<()> {
    let token = make_root_token(node, &ctx.find_source_keys().await?, armed).await?;
    let copy = ctx.file(STORE_SNAPSHOT);
    let change = ctx.request()?.change_at(SealStage::Done);
    remove_file(&copy)?;
    node.save_snapshot(&token, &copy, ctx.meter.as_ref())
        .await?;
    let second = start_on_copy(ctx, &change, true, armed).await?.node;
    match await_own_unseal(ctx, second.as_ref()).await {
        Err(error) if !error.is_transient() => bail!(
            "a second, newly made server does not open what the first has sealed: each start makes a new key for \
             the seal. Make the key once, keep it in a volume or a Secret, and let no start write it. Cause: {error}"
        ),
        opened => opened,
    }
}

/// Refuses this cluster as its own transit server. Returns a warning about the token.
async fn check_transit(ctx: &Context, access: &TransitAccess) -> Result<Option<String>> {
    let settings = ctx.platform.settings();
    let read = async |path| {
        let answer = settings.read_at_transit(access, path).await?;
        Result::Ok(answer.get("data").cloned().unwrap_or(answer))
    };
    let unknown = |what: &str, error| {
        let why = format!("cannot ask the transit server {what}, so check that yourself: {error}");
        Ok(Some(why))
    };
    let status = match read("sys/seal-status").await {
        Ok(status) => status,
        Err(error) => return unknown("if it is this cluster, and when its token expires", error),
    };
    ensure!(
        status["cluster_id"] != ctx.fact::<Source>()?.cluster_id,
        "the transit server {} is this cluster: once all members have stopped, none could start again. Use another \
         OpenBao for the seal",
        access.address
    );
    match read("auth/token/lookup-self").await {
        Ok(token) => Ok(describe_expiry(&token)),
        Err(error) => unknown("when the seal's token expires", error),
    }
}

/// Says when the token of a transit seal stops to work. Running members renew a periodic one.
fn describe_expiry(token: &Value) -> Option<String> {
    let end = token["expire_time"].as_str()?;
    let seconds = |field: &str| token[field].as_u64().unwrap_or_default();
    let is_limited = seconds("explicit_max_ttl") > 0 || token["renewable"] != true;
    let hours = (seconds("creation_ttl") / 3600).min(seconds("ttl").div_ceil(3600));
    Some(if seconds("period") > 0 && !is_limited {
        format!(
            "the seal's token is periodic: it expires if no member runs for {hours} h, and then none starts"
        )
    } else {
        format!(
            "the seal's token will expire, on {end:.10} unless it is renewed, and at its maximum TTL for good. No member \
             starts after that: use one of `bao token create -orphan -period=768h`"
        )
    })
}

#[async_trait]
impl Action for TryChange {
    fn title(&self, _: &Context) -> String {
        "open a copy of the data on a scratch node".to_owned()
    }

    async fn describe(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls![
            "write a vault.db of the snapshot, with empty mounts, and without audit devices and leases",
            "scratch: start on it as a member will, unseal it, GET sys/health",
            "scratch: remove",
        ])
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let is_done =
            ctx.find::<TriedChange>().is_some() && name_given_settings(ctx).await? == ctx.find();
        Ok(Observation::done_if(is_done, "the copy opens"))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let opened = open_copy(ctx, &armed).await;
        remove_scratch(ctx, &armed).await?;
        let (evidence, warnings) = match opened {
            Err(error) if !error.is_transient() && !matches!(error, Error::WrongKey { .. }) => {
                return Err(error.explain(format!(
                    "the trial failed, and no member was changed. Repair the cause and resume, or repeat the command with other arguments: {error}"
                )));
            }
            opened => opened?,
        };
        for warning in &warnings {
            ctx.note(Level::Warn, warning.clone());
        }
        Ok(evidence.with(&TriedChange(warnings)).into())
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls!["scratch: remove"])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        undo_trial(ctx, &armed).await
    }
}
