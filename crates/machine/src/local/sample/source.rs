//! Creates a source with sample data.

use super::data::SampleData;
use super::namespace::{create_children, create_entity, fill_namespace};
use super::secrets::{fill, write_sizes, write_versions};
use super::server::{Server, store_keys, unseal};
use crate::local::{LocalPlatform, binary};
use baoctl_bao::Node;
use baoctl_core::journal::Armed;
use baoctl_core::model::{Meter, Unit};
use baoctl_platform::prelude::*;
use baoctl_platform::{Result, bail, refused};

/// The amount and kinds of sample data.
#[derive(Debug, Clone, Copy)]
pub struct SampleOptions {
    /// Least number of files in the data directory.
    pub entries: u64,
    /// Number of unseal shares.
    pub shares: u32,
    /// Number of shares that unseal.
    pub threshold: u32,
    /// Adds a value above Raft's default `max_entry_size`.
    pub large: bool,
    /// Adds child namespaces, also nested ones.
    pub namespaces: bool,
}

/// Starts and initialises the first member, and fills it with sample data.
///
/// The keys are in the release's unseal Secret, and the result also in
/// [`LocalPlatform::sample_data_file`].
pub async fn make_source(
    platform: &LocalPlatform,
    options: SampleOptions,
    meter: &dyn Meter,
) -> Result<SampleData> {
    // No journal: a server that this run created has nothing to lose.
    let armed = Armed::for_own_server();
    let first = require_empty_source(platform).await?;
    meter.waiting("the first start of the source");
    platform.restart_server(&first, &armed).await?;
    let node = platform.http_node(&first)?;
    let keys = if node.seal_status().await?.recovery_seal {
        node.init(0, 0, &armed).await?
    } else {
        node.init(options.shares, options.threshold, &armed).await?
    };
    store_keys(platform, &keys, &armed).await?;
    unseal(platform, &node, &keys.shares, &armed).await?;

    let status = node.seal_status().await?;
    let mut server = Server {
        node,
        token: keys.token,
        samples: Vec::new(),
    };
    meter.total(Unit::Entries, options.entries);
    fill_namespace(&mut server, "").await?;
    create_entity(&mut server).await?;
    write_versions(&mut server).await?;
    write_sizes(&mut server, options.large).await?;
    let namespaces = if options.namespaces {
        create_children(&mut server).await?
    } else {
        Vec::new()
    };
    let entries = fill(&mut server, platform, options.entries, meter).await?;
    let data = SampleData {
        cluster_id: status.cluster_id.unwrap_or_default(),
        entries,
        samples: server.samples,
        namespaces,
    };
    data.save(&platform.sample_data_file())?;
    Ok(data)
}

/// Returns the name of the first member, and refuses one with data.
pub(super) async fn require_empty_source(platform: &LocalPlatform) -> Result<String> {
    let first = platform.members().into_iter().next();
    let first = first.ok_or_else(|| refused!("the release has no member"))?;
    binary::check_storage(platform.version().await?, platform.topology().source())?;
    let volume = platform.volume(&first).await?;
    let has_data = volume.file_data || volume.pebbledb_data || volume.raft_files;
    if has_data || platform.instance(&first).await?.is_some() {
        let work_dir = platform.work_dir().display();
        bail!("{work_dir} already has a server with data; name a new work directory");
    }
    Ok(first)
}
