//! Restores a copy on a scratch node, and decrypts every entry with the old keys.

use super::prelude::*;
use super::support::target_trial::{TRIAL_CALLS, add_trial, is_put_off, try_target};
use super::support::trial::{
    TrialData, check_tables_split, explain_outdated_trial, run_trial_restore, undo_trial,
    writes_store,
};

/// See [`super::ActionSpec::TrialRestore`].
pub struct TrialRestore;

/// Describes the calls to the scratch node.
fn describe_scratch_calls(ctx: &Context) -> Vec<String> {
    let make_token = "PUT sys/generate-root/attempt, sys/generate-root/update, for a root token \
                      that the node takes with it";
    let decrypt = "GET sys/raw/core/root-key, and decrypt every entry with it";
    let save = "GET sys/storage/raft/snapshot, for its core/raft/tls";
    let calls: &[&str] = match ctx.auto_seal() {
        Some(_) => &[
            "start on a store of it with the seal, and wait until it unseals itself",
            "GET auth/token/lookup-self; only a root token makes the next two calls",
            decrypt,
            save,
        ],
        None if ctx.lacks_keys() => &["start on a store of it, GET sys/seal-status"],
        None if writes_store(ctx) => &[
            "start on a store of it with a new Raft TLS keyring, PUT sys/unseal with the old key",
            make_token,
            decrypt,
        ],
        None => &[
            "start, PUT sys/init, PUT sys/unseal",
            "POST sys/storage/raft/snapshot-force, then PUT sys/unseal with the old key",
            make_token,
            decrypt,
            save,
        ],
    };
    let calls = calls.iter().chain(&["remove"]);
    calls.map(|call| format!("scratch: {call}")).collect()
}

#[async_trait]
impl Action for TrialRestore {
    fn title(&self, ctx: &Context) -> String {
        match ctx.auto_seal().map(|it| it.kind) {
            Some(kind) => format!("open a copy on a scratch node with the `{kind}` seal"),
            None if ctx.lacks_keys() => "start a scratch node on a copy".to_owned(),
            None if writes_store(ctx) => {
                "open a copy on a scratch node and decrypt every entry".to_owned()
            }
            None => "restore a copy on a scratch node and decrypt every entry".to_owned(),
        }
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let path = ctx.file("trial-inert.snap");
        let path = path.display();
        let mut calls = calls![
            "make {path} of the copy, with empty mounts, and without audit devices and leases"
        ];
        calls.extend(describe_scratch_calls(ctx));
        if ctx.origin() == DataOrigin::Snapshot {
            let file = ctx.file(MADE_TOKEN);
            calls.push(format!(
                "unless your token fits the snapshot: keep the new one in {}",
                file.display()
            ));
        }
        if ctx.platform.has_network() && !is_put_off(ctx) {
            calls.push(TRIAL_CALLS.to_owned());
        }
        Ok(calls)
    }

    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        Ok(Observation::of_fact(ctx, |it| evidence(ctx, it)))
    }

    async fn apply(&self, ctx: &Context, armed: Armed) -> Result<Outcome> {
        let origin = ctx.origin();
        let data = TrialData::of_source(ctx)?;
        let timings = ctx.find::<Backup>().map_or_default(|it| it.timings);
        let trial = run_trial_restore(ctx, data, None, timings, &armed).await?;
        let mut timings = trial.timings;
        if ctx.children == ChildNamespaces::Moved {
            check_tables_split(ctx).await?;
        }
        if origin.is_on_raft() {
            // The stores of stopped members are read in helper pods.
            timings.copy += timings.end;
        }
        let mut evidence = evidence(ctx, &trial.result)
            .with(&timings)
            .with_optional(trial.contents)
            .with_optional(trial.made_token);
        if trial.source != ctx.fact()? {
            evidence = evidence.with(&trial.source);
        }
        if is_put_off(ctx) {
            return Ok(evidence.into());
        }
        let tried = try_target(ctx, Box::pin(async { Vec::new() }), &armed).await?;
        Ok(add_trial(evidence, tried).into())
    }

    fn explain_outdated(&self, ctx: &Context) -> Option<String> {
        explain_outdated_trial(ctx)
    }

    fn describe_undo(&self, _: &Context) -> Result<Vec<String>> {
        Ok(calls!["scratch: remove"])
    }

    async fn undo(&self, ctx: &Context, armed: Armed) -> Result<Remark> {
        baoctl_core::files::remove_file(&ctx.file(MADE_TOKEN))?;
        undo_trial(ctx, &armed).await
    }
}

fn evidence(ctx: &Context, trial: &TrialResult) -> Evidence {
    let summary = match (ctx.auto_seal(), trial.decrypted) {
        _ if ctx.lacks_keys() => "the server finds its data; without keys, no unseal was tried".to_owned(),
        (None, 0) => {
            "the old key opens the copy; baoctl cannot read its keyring, so the entries are not decrypted"
                .to_owned()
        }
        (None, count) => {
            format!("{count} entries decrypted with the old key, cluster id as on the source")
        }
        (Some(_), 0) => {
            "the seal opens the keyring; without a root token the entries are not decrypted"
                .to_owned()
        }
        (Some(_), count) => format!("the seal opens the keyring; {count} entries decrypted"),
    };
    Evidence::new(summary).with(trial)
}
