//! Decides whether a member that fails needs a new store.
//!
//! It does only if its files show that: they are missing, damaged, or have keys that the cluster no
//! longer has. Every other failure is quoted and refused, and the member keeps its vote and its store.

use std::path::{Path, PathBuf};

use super::leader::connect_leader;
use super::stores::{fetch_files, save_files};
use crate::action::prelude::*;
use crate::action::support::opening::{is_closed_to, read_file};
use baoctl_core::files::remove_file;
use baoctl_storage::raft_store::read_transaction;
use baoctl_storage::{SnapshotReader, StoreLabel, is_damaged_log, read_raft_tls};

/// The parts of a server that talk to its peers, and their words for a refused certificate.
const PEER_LOGGERS: [&str; 2] = ["storage.raft", "cluster-listener"];
const REFUSED_CERTIFICATE: [&str; 2] = ["tls: ", "x509: "];
const NO_DATA: &str = "its store is empty";

/// Refuses unless each member that did not start or stays sealed has a bad store.
pub(super) async fn blame_closed_members(ctx: &Context, found: &mut Diagnosis) -> Result<()> {
    for (member, name) in ctx.platform.members().iter().zip(&found.members) {
        let Some(fault) = found.broken.get_mut(name) else {
            continue;
        };
        // The operator gives up all stores, perhaps because no key opens them.
        let is_given_up = ctx.is_overwrite() && ctx.reports(member, |_| true).await?;
        if is_given_up || !fault.needs_evidence() {
            continue;
        }
        let evidence = examine_closed(ctx, member).await;
        remove_file(&ctx.file(CLUSTER_SNAPSHOT))?;
        // An empty member joins by itself as soon as the others have a leader, also while its
        // files are read. So this is asked after the reading, whose result is outdated then.
        if *fault == Breakage::Empty && ctx.reports(member, |it| it.initialized).await? {
            *fault = Breakage::Joining;
            continue;
        }
        let words = fault.to_string();
        let symptom = words.lines().next().unwrap_or_default();
        let symptom = format!("{name} does not serve: {symptom}");
        *fault = require(ctx, member, evidence, (&symptom, "Correct that"))
            .await?
            .into();
    }
    Ok(())
}

/// Returns what is wrong with the store of an unsealed member that gets no writes, or refuses.
pub(super) async fn blame_follower(
    ctx: &Context,
    member: &str,
    symptom: &str,
    armed: &Armed,
) -> Result<String> {
    // With a closed port it could not join again.
    let closed = ctx.platform.closed_ports().await?.join("; ");
    ensure!(
        closed.is_empty(),
        "{symptom}: between the members, {closed}. Allow that in the network policies"
    );
    if let Err(error) = ctx.platform.test_connections(&[].into(), armed).await {
        bail!("{symptom}: {error}");
    }
    let evidence = examine_running(ctx, member).await;
    remove_file(&ctx.file(CLUSTER_SNAPSHOT))?;
    // A machine cannot see whether its own port is open to others.
    let cure = "Open its cluster port (usually 8201) to the other members";
    require(ctx, member, evidence, (symptom, cure)).await
}

/// Returns the evidence against a store. Without any, it refuses with the member's own words.
async fn require(
    ctx: &Context,
    member: &str,
    evidence: Result<Option<String>>,
    (symptom, cure): (&str, &str),
) -> Result<String> {
    let store = match evidence {
        Ok(Some(why)) => return Ok(why),
        Ok(None) => "Nothing shows a fault of its store".to_owned(),
        Err(error) if error.is_transient() => return Err(error),
        Err(error) => format!("Its store was not examined ({error})"),
    };
    let log = match ctx.read_last_words(member).await {
        words if words.is_empty() => ctx.platform.diagnosis_hint(member),
        words => format!("its log ends with {words:?}"),
    };
    let flag = format_gone(&[&ctx.platform.node_id(member)?]);
    bail!(
        "{symptom}; {log}. {store}, so it keeps its store and its vote. {cure}, and repeat the command. To replace its \
         store all the same, add {flag}"
    )
}

/// Examines the files of a member that is down or sealed.
async fn examine_closed(ctx: &Context, member: &str) -> Result<Option<String>> {
    // The run has just tried to start it, and a server tests pages that nothing else reads.
    if !ctx.reports(member, |_| true).await? && ctx.has_logged_damage(member).await {
        return Ok(Some("its server ends on damaged Raft files".to_owned()));
    }
    let file = ctx.file(CLUSTER_SNAPSHOT);
    let first = read_files(ctx, member, &file).await?;
    if let (Some(damage), _) = &first {
        // The files of a server that writes look damaged too, but not twice in the same state.
        // An empty one writes while it tries to join, and its store or it says that it has no data.
        let is_still = *damage == NO_DATA
            || ctx.platform.instance(member).await?.is_none()
            || ctx.reports(member, |it| !it.initialized).await?
            || read_files(ctx, member, &file).await? == first;
        ensure!(is_still, "its server writes to it");
        return Ok(Some((*damage).to_owned()));
    }
    let store = read_file(ctx, file.clone()).await?;
    if !ctx.is_overwrite() {
        store.require_no_panic()?;
    }
    let keys = ctx.find_source_keys().await?;
    if let Some(flaw) = store.find_flaw(&keys)? {
        return Ok(Some(flaw));
    }
    let Some(own) = store.seal().filter(|it| !it.is_shamir()) else {
        if is_closed_to(&store, &keys) || !ctx.reports(member, |it| it.sealed).await? {
            return Ok(None);
        }
        // Its log may have the new keys, but a server applies that only after its unseal.
        ctx.save_running_store(member, &file).await?;
        let is_outdated = is_closed_to(&read_file(ctx, file).await?, &keys);
        return Ok(is_outdated.then(|| "its store still needs earlier shares".to_owned()));
    };
    if !save_leader(ctx, &file).await? {
        return Ok(None);
    }
    let seal = read_file(ctx, file).await?.seal();
    let is_outdated = seal.is_some_and(|it| it.kind != own.kind);
    Ok(is_outdated.then(|| format!("its store still has the `{}` seal", own.kind)))
}

/// Saves a member's store. Returns the damage of its files, and their last transactions.
async fn read_files(
    ctx: &Context,
    member: &str,
    out: &Path,
) -> Result<(Option<&'static str>, Option<[Option<u64>; 2]>)> {
    let files = fetch_files(ctx, member, out).await?;
    let files = files.as_ref();
    let transactions = files.map(|it| [&it.store, &it.log].map(|it| read_transaction(it)));
    let log = files.map(|it| it.log.clone());
    // Its log may have every write, but a server applies that only after its unseal.
    let damage = if files.is_some_and(|it| matches!(StoreLabel::read(&it.store), Ok(None))) {
        Some(NO_DATA)
    } else if save_files(ctx, member, files, &[], out).await?.is_none() {
        Some("its store is missing, empty or damaged")
    } else {
        let read = move || Ok::<_, Error>(log.is_some_and(|it| is_damaged_log(&it)));
        blocking(read).await?.then_some("its Raft log is damaged")
    };
    Ok((damage, transactions))
}

/// Examines the store of an unsealed member.
async fn examine_running(ctx: &Context, member: &str) -> Result<Option<String>> {
    let (file, keys) = (ctx.file(CLUSTER_SNAPSHOT), ctx.find_source_keys().await?);
    ctx.save_live_entries(member, &file).await?;
    // New shares reach it with the other writes.
    let store = read_file(ctx, file.clone()).await?;
    if !is_closed_to(&store, &keys)
        && let Some(flaw) = store.find_flaw(&keys)?
    {
        return Ok(Some(flaw));
    }
    // Neither shows it alone: a peer that is just being unsealed refuses each certificate, and a
    // member that is cut off misses the next one long before that is used.
    let has = |line: &String, words: [&str; 2]| words.iter().any(|it| line.contains(it));
    let log = ctx.read_log(member, 200).await;
    let is_refused = |it: &String| has(it, PEER_LOGGERS) && has(it, REFUSED_CERTIFICATE);
    let own = read_certificates(file.clone()).await?;
    let is_outdated = log.iter().any(is_refused)
        && save_leader(ctx, &file).await?
        && read_certificates(file).await? != own;
    let why = "its store has a Raft certificate that the cluster no longer accepts";
    Ok(is_outdated.then(|| why.to_owned()))
}

/// Saves a snapshot of the leader. False if there is none, or no token for it.
async fn save_leader(ctx: &Context, out: &Path) -> Result<bool> {
    let keys = ctx.find_source_keys().await?;
    let Some(leader) = connect_leader(ctx).await?.filter(|_| keys.has_token()) else {
        return Ok(false);
    };
    let meter = ctx.meter.as_ref();
    leader.save_snapshot(&keys.token, out, meter).await?;
    Ok(true)
}

/// Returns the Raft TLS keyring of a snapshot, encrypted.
async fn read_certificates(snapshot: PathBuf) -> Result<Option<Vec<u8>>> {
    blocking(move || read_raft_tls(SnapshotReader::open(&snapshot)?)).await
}
