//! Checks of a source on an external storage, such as a database.

use serde_json::json;

use super::Findings;
use super::origin::Origin;
use crate::bao::SealStatus;
use crate::context::internal::{Context, Result};
use crate::context::{ConsulPrefix, ExternalStorage, Fact, PostgresTable};
use crate::platform;
use crate::platform::config::is_true;
use crate::storage::{DigestList, SourceState};

/// The storages that the tests move.
const TRIED: [&str; 2] = ["consul", "postgresql"];

pub(super) const ROWS: &str = "data-rows";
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
    if let Err(platform::Error::NotInDryRun(why)) = copied {
        findings.warn(id, why, "a run with `--until test-keys` tests a copy");
        return Ok(false);
    }
    let hint = "no server was stopped: correct that, then repeat the command";
    let copied = findings.accept(id, copied, hint);
    if let Some(copied) = copied.as_ref().filter(|_| name == "postgresql") {
        warn_of_hidden_rows(ctx, copied, findings).await?;
    }
    Ok(copied.is_some())
}

/// The backend lists by `LIKE` without escaping. What that hides leaves no trace in a copy.
async fn warn_of_hidden_rows(
    ctx: &Context,
    copied: &DigestList,
    findings: &mut Findings,
) -> Result<()> {
    let product = if Origin::of(copied)?.is_vault() {
        "vault"
    } else {
        "openbao"
    };
    let named = ctx.platform.read_storage_option("table").await?;
    let table = PostgresTable(named.unwrap_or(format!("{product}_kv_store")));
    let why = format!(
        "the copy has {} entries, and lacks any below a directory with a backslash in its name. Compare that with `{}`",
        copied.len(),
        table.format_count()
    );
    let hint = "if the table has more than clients have written since, do not continue: `baoctl docs other-storages`";
    findings.warn(ROWS, why, hint);
    ctx.add_facts([(PostgresTable::NAME.to_owned(), json!(table))].into());
    Ok(())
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
    findings.warn(
        REGISTRATION,
        why,
        "give them another address first, or register the new one in Consul yourself",
    );
    Ok(())
}
