//! Checks of a source on an external storage, such as a database.

use serde_json::json;

use super::Findings;
use crate::bao::SealStatus;
use crate::context::internal::{Context, Result};
use crate::context::{ConsulPrefix, ExternalStorage, Fact};
use crate::platform;
use crate::storage::SourceState;

/// The storages that the tests move.
const TRIED: [&str; 2] = ["consul", "postgresql"];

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
    Ok(findings.accept(id, copied, hint).is_some())
}
