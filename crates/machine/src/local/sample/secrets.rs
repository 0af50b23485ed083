//! Secrets of the root namespace: with a history, of special sizes, and as many as are wanted.

use futures_util::{StreamExt, TryStreamExt, stream};
use serde_json::json;

use super::data::Sample;
use super::server::Server;
use crate::local::machine::Machine;
use crate::local::relay::blocking;
use crate::local::{LocalPlatform, data_dir};
use baoctl_bao::Node;
use baoctl_core::model::{Meter, SilentMeter, Unit};
use baoctl_platform::Result;

/// Number of parallel requests.
const PARALLEL: usize = 48;
/// Number of ordinary secrets that are read back.
const SAMPLES: u64 = 300;

/// Writes secrets with several versions, deleted and destroyed ones, and custom metadata.
pub(super) async fn write_versions(server: &mut Server) -> Result<()> {
    for number in 0..12 {
        let name = format!("versions/app {number}?#%é");
        let path = format!("secret/data/{name}");
        let first = server.samples.len();
        for version in 1..=3_u64 {
            let value = json!({"password": format!("pass-{number}-{version}"), "n": version});
            let mut written = server.write_secret(path.clone(), value).await?;
            written.version = Some(version);
            server.samples.push(written);
        }
        if let Some(removal) = [Some("delete"), Some("destroy"), None][number % 3] {
            let removal = format!("secret/{removal}/{name}");
            server.put(&removal, json!({"versions": [2]})).await?;
            server.samples[first + 1].value = None;
        }
        let metadata = format!("secret/metadata/{name}");
        let custom = json!({"custom_metadata": {"owner": format!("team-{number}")}});
        server.put(&metadata, custom).await?;
        let request = Sample::read(metadata, "/data/custom_metadata");
        server.sample(request).await?;
    }
    Ok(())
}

/// Writes an empty and a big secret, and with `large` one above the default limit of Raft.
pub(super) async fn write_sizes(server: &mut Server, large: bool) -> Result<()> {
    // Base64 and the encryption add to the value: 700 KiB stay below Raft's limit of 1 MiB.
    let sizes = [("empty", 0), ("big", 700), ("over-the-limit", 1_300)];
    for (name, kib) in &sizes[..if large { 3 } else { 2 }] {
        let value = json!({"blob": "0123456789abcdef".repeat(kib * 64)});
        let path = format!("legacy/sizes/{name}");
        server.samples.push(server.write_secret(path, value).await?);
    }
    Ok(())
}

/// Writes secrets until the data directory has at least `wanted` files, and returns their number.
pub(super) async fn fill(
    server: &mut Server,
    platform: &LocalPlatform,
    wanted: u64,
    meter: &dyn Meter,
) -> Result<u64> {
    // Never a multiple of three, so that there are samples of both engines.
    let sample_interval = wanted / SAMPLES / 3 * 3 + 1;
    let (mut next, mut shown) = (0, 0);
    loop {
        let data = platform.data_dir(server.node.name(), meter).await?;
        let found = blocking(&SilentMeter, move |it| data_dir::count_files(&data, it)).await?;
        meter.advance(Unit::Entries, found.saturating_sub(shown));
        shown = shown.max(found);
        if found >= wanted {
            return Ok(found);
        }
        // Of three secrets two have one file each, and the one with versions has two.
        let missing = (wanted - found).min(5_000);
        let until = next + (missing * 3 / 4).max(3);
        let mut written: Vec<(u64, Sample)> = stream::iter(next..until)
            .map(|number| write(server, number))
            .buffer_unordered(PARALLEL)
            .try_collect()
            .await?;
        next = until;
        written.retain(|(number, _)| number.is_multiple_of(sample_interval));
        server.samples.extend(written.into_iter().map(|it| it.1));
    }
}

/// Writes an ordinary secret, and returns its number with a sample of it.
async fn write(server: &Server, number: u64) -> Result<(u64, Sample)> {
    let value = json!({
        "user": format!("user-{number}"),
        "password": format!("{number:x}").repeat(usize::try_from(number % 40).unwrap_or_default() + 1),
    });
    let engine = if number.is_multiple_of(3) {
        "secret/data"
    } else {
        "legacy"
    };
    let path = format!("{engine}/team-{}/app-{number}", number % 64);
    Ok((number, server.write_secret(path, value).await?))
}
