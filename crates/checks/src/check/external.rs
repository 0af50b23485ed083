//! Checks of a source on an external storage, such as a database.

use serde_json::json;

use super::Findings;
use crate::context::{
    ConsulPrefix, Context, CountedRows, Error, ExternalStorage, Fact, Remedy, Result, bail,
};
use baoctl_bao::SealStatus;
use baoctl_core::model::Finding;
use baoctl_platform::config::is_true;
use baoctl_storage::{DigestList, SourceState};

/// The storages that the tests move.
const TRIED: [&str; 2] = ["consul", "postgresql"];

const POSTGRESQL: &str = "postgresql";
const ROWS: &str = "data-rows";
pub(super) const REGISTRATION: &str = "server-registration";

/// Tells all later calls on this context if the release has an external storage.
pub(super) async fn observe(ctx: &Context) -> Result<()> {
    if let Some(name) = ctx.platform.release().await?.find_stanza("storage") {
        ctx.add_facts([(ExternalStorage::NAME.to_owned(), json!(name))].into());
        if let Some(cluster) = ctx.platform.in_cluster().filter(|_| name == "consul") {
            let prefix = ConsulPrefix::of(cluster.read_storage_path().await?.as_deref());
            ctx.add_facts([(ConsulPrefix::NAME.to_owned(), json!(prefix))].into());
        }
    }
    Ok(())
}

/// Checks servers and storage. Returns true if the data can be read.
pub(super) async fn check(
    ctx: &Context,
    status: &SealStatus,
    findings: &mut Findings,
) -> Result<bool> {
    let (id, ExternalStorage(name)) = ("server-storage", ctx.fact()?);
    let found = format!("uses {} storage", status.storage_type);
    if TRIED.contains(&&*name) || status.storage_type != name {
        let hint = "make the storage stanza name the storage that the server runs on";
        findings.require(id, status.storage_type == name, found, hint);
    } else {
        let hint = "baoctl was not tried with it: test with `--until test-keys` first";
        findings.warn(id, found, hint);
    }
    let hint = "no other server may run on the storage. The token needs `read` on sys/ha-status";
    findings.accept("server-others", ctx.check_no_other_servers().await, hint);
    if name == "consul" {
        check_registration(ctx, findings).await?;
    }
    if !ctx.platform.has_controller() {
        let volume = ctx.platform.volume(&ctx.first()?).await?;
        if !volume.exists || volume.file_data {
            let hint = "create /opt/openbao/data for the server's user, or name another one as `path` in the storage stanza";
            findings.fail("space-volumes", "Raft has no empty data directory", hint);
            return Ok(false);
        }
    }
    let (id, first, live) = ("data-entries", ctx.first()?, SourceState::Live);
    let copied = ctx.platform.data_manifest(&first, live, &*ctx.meter).await;
    if let Err(baoctl_platform::Error::NotInDryRun(why)) = copied {
        let hint = "a run with `--until test-keys` tests a copy";
        findings.add(Finding::unchecked(id, why).with_hint(hint));
        return Ok(false);
    }
    let hint = "no server was stopped: correct that, then repeat the command";
    let copied = findings.accept(id, copied, hint);
    if let Some(copied) = copied.as_ref().filter(|_| name == POSTGRESQL) {
        let counted = require_all_rows(ctx, copied, live).await;
        if findings.accept(ROWS, counted, hint).is_some() {
            findings.pass(ROWS, "the table has no row that the server does not list");
            ctx.add_facts([(CountedRows::NAME.to_owned(), json!(CountedRows {}))].into());
        }
    }
    Ok(copied.is_some())
}

/// Refuses a copy of PostgreSQL that lacks a row. What the server does not list leaves no trace in it.
///
/// While clients write, the numbers of rows and entries differ, so only names are compared.
pub async fn require_all_rows(
    ctx: &Context,
    copied: &DigestList,
    state: SourceState,
) -> Result<()> {
    if ctx
        .find::<ExternalStorage>()
        .is_none_or(|it| it.0 != POSTGRESQL)
    {
        return Ok(());
    }
    ctx.meter.waiting("the number of rows in the table");
    let Some(mut count) = ctx.platform.count_rows().await? else {
        bail!("the rows of the table cannot be counted: its stanza is gone");
    };
    let remedy = match state {
        SourceState::Live => Remedy::ByHand,
        SourceState::Sealed => Remedy::RollBack,
    };
    count.doubtful.retain(|it| copied.get(it).is_none());
    let (rows, entries) = (count.rows, copied.len() as u64);
    let why = if !count.doubtful.is_empty() {
        format!(
            "the copy lacks rows that the server does not list: {}. Write each such secret to a name \
             without a backslash, and delete the old one",
            count.doubtful.join(", ")
        )
    } else if state == SourceState::Sealed && rows != entries {
        format!("the table has {rows} rows, but its copy has {entries} entries")
    } else {
        return Ok(());
    };
    Err(Error::with_remedy(
        remedy,
        format!("{why}: see `baoctl docs other-storages`"),
    ))
}

/// Warns of the names that this storage gives to the servers. OpenBao registers only in Kubernetes.
async fn check_registration(ctx: &Context, findings: &mut Findings) -> Result<()> {
    let read = |name| ctx.platform.read_storage_option(name);
    if read("disable_registration")
        .await?
        .is_some_and(|it| is_true(&it))
    {
        return Ok(());
    }
    let name = read("service").await?.unwrap_or("vault".to_owned());
    let why = format!(
        "clients that use {name}.service.consul or active.{name}.service.consul find no server after the move"
    );
    let hint = "give them another address first, or register the new one in Consul yourself";
    findings.warn(REGISTRATION, why, hint);
    Ok(())
}
