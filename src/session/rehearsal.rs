//! Ends a rehearsal: reads the data back through every member, then stops the servers.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use itertools::Itertools;
use secrecy::SecretString;
use uuid::Uuid;

use baoctl_actions::action::cleanup::COPIES;
use baoctl_actions::operation::OldData;
use baoctl_bao::{Health, Node};
use baoctl_checks::context::ROOT_TOKEN;
use baoctl_core::event::{Event, Observer};
use baoctl_core::files::{remove_directory, remove_file, write_private};
use baoctl_core::model::{ActionStatus, Meter, SharedMeter};
use baoctl_engine::{ActionMeter, ExecutionPlan};
use baoctl_machine::local::{LocalPlatform, Protection, SampleData, verify};
use baoctl_platform::prelude::*;
use baoctl_platform::{Error, Result, SecretName, ensure, refused};

/// File in the run directory of a rehearsal that keeps its servers.
pub const KEEP: &str = "keep";
/// File that a finished rehearsal removes, beside the copies of the data.
const VALUES: &str = "final.snap.values";

/// Results of a rehearsal, by name.
type Facts = BTreeMap<String, String>;

/// Shows work that belongs to no step of the runbook as an action.
pub async fn show_action<T, E>(
    observer: &Arc<dyn Observer>,
    (step, action, title): (&str, &str, &str),
    work: impl AsyncFnOnce(SharedMeter) -> std::result::Result<(T, String), E>,
) -> std::result::Result<T, E> {
    let started = std::time::Instant::now();
    observer.observe(&Event::ActionStarted {
        step: step.to_owned(),
        action: action.to_owned(),
        title: title.to_owned(),
    });
    let (value, summary) = work(Arc::new(ActionMeter::new(step, action, observer.clone()))).await?;
    observer.observe(&Event::ActionFinished {
        step: step.to_owned(),
        action: action.to_owned(),
        status: ActionStatus::Done,
        seconds: started.elapsed().as_secs_f64(),
        summary: summary.into(),
    });
    Ok(value)
}

/// Verifies the data after the last step, then stops the servers and removes the copies.
///
/// With the file [`KEEP`], servers and copies stay.
pub(super) async fn finish_rehearsal(
    platform: &LocalPlatform,
    observer: &Arc<dyn Observer>,
    plan: &ExecutionPlan,
    run: Uuid,
) -> Result<Facts> {
    if platform.run_dir().join(KEEP).is_file() {
        let mut facts = verify_members(platform, observer, plan).await?;
        let (directory, address) = (platform.work_dir().display(), platform.address());
        let servers = format!("still running in {directory}; the first answers at {address}");
        facts.insert("servers".to_owned(), servers);
        return Ok(facts);
    }
    // A rehearsal that was killed here has verified the data, and its servers may be gone.
    let path = platform.run_dir().join(format!("verified-{run}.json"));
    let facts = if let Some(facts) = read_facts(&path) {
        facts
    } else {
        let facts = verify_members(platform, observer, plan).await?;
        let text = serde_json::to_vec(&facts).unwrap_or_default();
        write_private(&path, &text).map_err(|error| Error::Refused(error.to_string()))?;
        facts
    };
    let head = ("rehearsal", "clean-up", "stop the servers");
    show_action(observer, head, async |_| {
        platform.kill_all().await?;
        for member in platform.members() {
            let node = platform.work_dir().join("nodes").join(&member);
            for copy in ["data", "laid-out", "tmp"] {
                let _ = std::fs::remove_dir_all(node.join(copy));
            }
            // It has the seal.
            remove_file(&node.join("config.hcl"))?;
        }
        if platform.has_copy() {
            // Earlier versions kept the operator's keys there.
            remove_directory(&platform.work_dir().join("secrets"))?;
        }
        for name in COPIES.into_iter().chain([VALUES]) {
            let _ = std::fs::remove_file(platform.run_dir().join(name));
        }
        Result::Ok(((), "report and journal are kept".to_owned()))
    })
    .await?;
    Ok(facts)
}

/// Reads the results of an earlier process of this run.
fn read_facts(path: &Path) -> Option<Facts> {
    serde_json::from_slice(&std::fs::read(path).ok()?).ok()
}

/// Verifies through every member that it has the sample data, or the new keys.
async fn verify_members(
    platform: &LocalPlatform,
    observer: &Arc<dyn Observer>,
    plan: &ExecutionPlan,
) -> Result<Facts> {
    let protection = Protection::load(platform.work_dir())?;
    let mut facts =
        Facts::from_iter(protection.map(|it| ("protection".to_owned(), it.to_string())));
    let new_keys = plan.operation().profile().old_data == OldData::Abandoned;
    if !new_keys && !platform.sample_data_file().is_file() {
        return Ok(facts);
    }
    let mut members = platform.members();
    members.truncate(platform.release().await?.replicas as usize);
    check_all_run(platform, &members)?;
    let (name, said) = if new_keys {
        let title = "check the new token on every member";
        show_action(observer, ("rehearsal", "new-keys", title), async |_| {
            let token = read_token(platform).await?;
            for member in &members {
                platform.http_node(member)?.lookup_self(&token).await?;
            }
            Result::Ok(((), "each accepts the new token".to_owned()))
        })
        .await?;
        let said = "in the unseal Secret, and every member accepts their token";
        ("new keys", said.to_owned())
    } else {
        let title = "read the sample data back from every member";
        let checked = show_action(observer, ("rehearsal", "read-back", title), async |meter| {
            let checked = read_back(platform, &members, meter.as_ref()).await?;
            Result::Ok((checked, format!("{checked} values, all unchanged")))
        })
        .await?;
        let said = format!("{checked} values, from every member");
        ("sample data read back with the old token", said)
    };
    facts.insert(name.to_owned(), said);
    Ok(facts)
}

/// Refuses members that do not run, for example after a reboot.
///
/// No step starts them after the last one.
fn check_all_run(platform: &LocalPlatform, members: &[String]) -> Result<()> {
    let status = platform.status()?;
    let down = status.iter().filter(|it| it.instance.is_none());
    let down = down.map(|it| &it.name);
    let down = down.filter(|it| members.contains(it)).join(", ");
    ensure!(
        down.is_empty(),
        "the migration finished, but {down} went down before the data was read back; rehearse again"
    );
    Ok(())
}

async fn read_token(platform: &LocalPlatform) -> Result<SecretString> {
    // A rehearsal on a copy has no unseal Secret.
    let secret = platform.secret(SecretName::Unseal).await?;
    let secret = secret.or(platform.secret(SecretName::Temporary).await?);
    let token = secret.and_then(|mut it| it.remove(ROOT_TOKEN));
    token.ok_or_else(|| refused!("the unseal Secret has no `{ROOT_TOKEN}` after the migration"))
}

async fn read_back(platform: &LocalPlatform, members: &[String], meter: &dyn Meter) -> Result<u64> {
    let token = read_token(platform).await?;
    let golden = SampleData::load(&platform.sample_data_file())?;
    let mut checked = 0;
    for member in members {
        meter.waiting(member);
        let node = platform.http_node(member)?;
        let mut tries = 0..20;
        checked += loop {
            let active = node.health().await? == Health::Active;
            match verify(&golden, &node, &token, active).await {
                // A busy machine may elect another leader meanwhile.
                Err(Error::Node(error))
                    if (error.is_transient() || error.is_between_leaders())
                        && tries.next().is_some() =>
                {
                    tokio::time::sleep(std::time::Duration::from_secs(1)).await;
                }
                verified => break verified?,
            }
        };
    }
    Ok(checked)
}
