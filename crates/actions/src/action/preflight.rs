//! Runs the preflight checks, and records what the source is.

use indicatif::HumanBytes;

use super::prelude::*;
use baoctl_checks::check;
use baoctl_core::model::{CheckStatus, Finding, Verdict};

/// See [`super::ActionSpec::Preflight`].
pub struct Preflight;

#[async_trait]
impl Action for Preflight {
    fn title(&self, _: &Context) -> String {
        "run the preflight checks".to_owned()
    }

    async fn describe(&self, ctx: &Context) -> Result<Vec<String>> {
        let calls = ctx.checks.iter().map(|group| describe_group(ctx, *group));
        Ok(calls.collect::<Result<Vec<_>>>()?.concat())
    }

    /// The checks change nothing, so a dry run makes them too.
    async fn observe(&self, ctx: &Context) -> Result<Observation> {
        let (checked, remedy) = check::run_preflight(ctx).await?;
        let is_failed = |finding: &&Finding| finding.status == CheckStatus::Fail;
        let failed: Vec<Finding> = checked.findings.iter().filter(is_failed).cloned().collect();
        let of = checked.findings.len();
        let passed = Verdict::of(&checked.findings, &[]).to_string();
        let evidence = match (checked.joining, checked.source) {
            (Some(joining), _) if failed.is_empty() => {
                let before = ctx.platform.previous_release().await?;
                Evidence::new(passed).with(&joining).with(&before)
            }
            (None, Some(source)) if failed.is_empty() => {
                let (entries, bytes) = (source.entries, HumanBytes(source.bytes));
                let size = (!ctx.is_repair()).then(|| format!("; {entries} entries, {bytes}"));
                Evidence::new(passed + &size.unwrap_or_default())
                    .with(&source)
                    .with_optional(ctx.find::<ExternalStorage>())
                    .with_optional(ctx.find::<ConsulPrefix>())
                    .with_optional(ctx.find::<CountedRows>())
                    .with_optional(ctx.find::<LeftBehind>())
                    .with_optional(ctx.find::<OfflineRun>())
                    .with(&ctx.platform.release().await?)
                    .with_optional(ctx.find::<CheckedCluster>())
                    .with_optional(ctx.find::<CheckedContents>())
                    .with_optional(checked.snapshot)
            }
            _ => return Err(Error::Preflight { failed, of, remedy }),
        };
        let used = UsedAddresses::default().add_current(&ctx.of_source()).await;
        let evidence = evidence.with_optional(ctx.auto_seal()).with(&used);
        Ok(Observation::Done(evidence.with(&Checks(checked.findings))))
    }

    async fn apply(&self, _: &Context, _: Armed) -> Result<Outcome> {
        bail!("the preflight checks change nothing")
    }
}

/// Lists the calls of a group of checks.
fn describe_group(ctx: &Context, group: CheckGroup) -> Result<Vec<String>> {
    let first = ctx.of_source().first()?;
    let of_server = calls![
        "{first}: GET sys/seal-status, sys/mounts, sys/auth, sys/audit, auth/token/lookup-self; \
         LIST sys/policies/acl; PUT sys/capabilities-self",
        "{first}: hash every file of the data directory",
    ];
    let on_raft = calls!["or, on Raft: GET sys/storage/raft/snapshot"];
    let of_members = calls![
        "each member: inspect its volume and its process",
        "preview the switch to Raft",
    ];
    Ok(match group {
        CheckGroup::Platform | CheckGroup::PlatformWithKey | CheckGroup::Repository => Vec::new(),
        CheckGroup::Repair | CheckGroup::Overwrite => {
            calls!["each member: GET sys/seal-status, sys/leader"]
        }
        CheckGroup::Source if ctx.is_offline() => calls![
            "hash every file of the data directory; open its tables, if there are keys",
            "preview the switch to Raft",
        ],
        CheckGroup::Server => [of_server, on_raft].concat(),
        CheckGroup::Source => [of_server, of_members].concat(),
        CheckGroup::OtherRelease => [of_server, on_raft, of_members].concat(),
        CheckGroup::Snapshot => {
            let path = ctx.given_snapshot()?.path.display();
            let calls = calls![
                "read {path} to its end: checksums, order, entries",
                "open its sealed checksums, its keyring and its cluster's identity with the unseal \
                 shares",
                "each member: GET sys/seal-status",
            ];
            [calls, of_members].concat()
        }
        CheckGroup::NewMembers => {
            let calls = calls![
                "leader: GET sys/seal-status, sys/audit, sys/storage/raft/configuration, \
                 autopilot/state and snapshot, auth/token/lookup-self; PUT sys/capabilities-self"
            ];
            [calls, of_members].concat()
        }
        CheckGroup::Request => calls![
            "each member: GET sys/leader, sys/seal-status",
            "leader: GET sys/storage/raft/configuration, autopilot/state and snapshot, auth/token/lookup-self; PUT \
             sys/capabilities-self",
            "preview the change of the release",
        ],
        CheckGroup::JoiningServer => {
            let at = &ctx.cluster()?.api;
            calls![
                "this server: inspect its volume and its configuration, preview the switch to Raft",
                "{at}: GET sys/seal-status, sys/audit, sys/storage/raft/configuration; PUT \
                 sys/capabilities-self",
                "each member of the cluster: connect to its port",
            ]
        }
    })
}
