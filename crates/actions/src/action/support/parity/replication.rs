//! Compares the store of a follower with that of its leader while clients write.
//!
//! Two snapshots differ in what was written between them. So both members are asked again, in turn:
//! a difference counts if neither side has changed. No encrypted value is written twice.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{BufReader, BufWriter, Seek, Write};
use std::path::PathBuf;
use std::sync::Arc;

use tokio::sync::OnceCell;

use crate::action::prelude::*;
use crate::action::support::run_files::{LEADER_SNAPSHOT, open_and_remove};
use crate::action::support::voters::{advance_index, await_applied_index};
use baoctl_bao::Node;
use baoctl_core::files::file_error;
use baoctl_core::model::ParityCounts;
use baoctl_storage::digests::DigestWriter;
use baoctl_storage::snapshot::differing_keys;
use baoctl_storage::{Digest, DigestList, DigestReader, DigestSource};

/// Entries that a message names.
const NAMED: usize = 5;

/// The digests of a member's own store at one moment, in a file without a name.
#[derive(Clone)]
pub struct StoreDigests {
    file: Arc<File>,
    /// The snapshot that they were made of, for errors.
    origin: PathBuf,
    /// True if the member gives no snapshot, so that its store was copied.
    is_copied: bool,
}

impl StoreDigests {
    /// Takes a snapshot of the leader. A follower may be read meanwhile.
    pub async fn read(ctx: &Context, node: &dyn Node, token: &SecretString) -> Result<Self> {
        Self::read_through(ctx, node, token, LEADER_SNAPSHOT).await
    }

    async fn read_through(
        ctx: &Context,
        node: &dyn Node,
        token: &SecretString,
        file: &str,
    ) -> Result<Self> {
        let (origin, meter) = (ctx.file(file), ctx.meter.as_ref());
        meter.waiting(&format!("the snapshot of {}", node.name()));
        node.save_snapshot(token, &origin, meter).await?;
        Self::list(ctx, origin, false).await
    }

    /// Reads the store of a standby that gives no snapshot.
    pub async fn copy(ctx: &Context, member: &str) -> Result<Self> {
        let origin = ctx.file(CLUSTER_SNAPSHOT);
        ctx.save_live_entries(member, &origin).await?;
        Self::list(ctx, origin, true).await
    }

    async fn list(ctx: &Context, origin: PathBuf, is_copied: bool) -> Result<Self> {
        let (directory, meter) = (ctx.platform.run_dir().to_owned(), ctx.meter.clone());
        blocking(move || -> Result<Self> {
            let mut snapshot = open_and_remove(&origin)?;
            let failed = |error| file_error("write to", &directory)(error);
            let file = Arc::new(tempfile::tempfile_in(&directory).map_err(failed)?);
            let mut out = BufWriter::new(file.clone());
            let mut lines = DigestWriter::new(&mut out);
            while let Some((key, value)) = snapshot.next_counted(meter.as_ref())? {
                lines.write_line(key, Digest::of(value)).map_err(failed)?;
            }
            lines.finish().and_then(|_| out.flush()).map_err(failed)?;
            Ok(Self {
                file,
                origin,
                is_copied,
            })
        })
        .await
    }

    /// Waits until a follower has applied what its leader has, and takes its snapshot.
    ///
    /// `None` if it redirects to the leader: before OpenBao 2.5, and with `disable_standby_reads`.
    pub async fn read_follower(
        ctx: &Context,
        leader: &dyn Node,
        follower: &dyn Node,
        token: &SecretString,
    ) -> Result<Option<Self>> {
        let index = leader.leader().await?.raft_applied_index;
        await_applied_index(ctx, follower, index).await?;
        match Self::read_through(ctx, follower, token, CLUSTER_SNAPSHOT).await {
            Err(Error::Node(baoctl_bao::Error::Redirected { .. })) => Ok(None),
            read => read.map(Some),
        }
    }

    /// Reads the member again, and lists what has changed.
    async fn list_changed_keys(
        &self,
        ctx: &Context,
        node: &dyn Node,
        token: &SecretString,
    ) -> Result<BTreeSet<String>> {
        let now = if self.is_copied {
            Self::copy(ctx, node.name()).await?
        } else {
            Self::read_through(ctx, node, token, CLUSTER_SNAPSHOT).await?
        };
        Ok(compare(self, &now).await?.0)
    }

    /// Saves the list as a file, and returns the number of its entries.
    pub async fn save(&self, to: PathBuf) -> Result<u64> {
        let mut digests = self.open()?;
        blocking(move || -> Result<u64> {
            let list = DigestList::collect(&mut digests)?;
            list.save(&to)?;
            Ok(list.len() as u64)
        })
        .await
    }

    /// Reads the list from its start. Only one reader may be in use at a time.
    pub(super) fn open(&self) -> Result<impl DigestSource + use<>> {
        let mut file = self.file.clone();
        let rewound = file.rewind();
        rewound.map_err(file_error("read the digests of", &self.origin))?;
        Ok(DigestReader::new(BufReader::new(file)))
    }
}

/// The leader with its digests. Create it only when each follower has been read.
pub struct LeaderStore<'a> {
    node: &'a dyn Node,
    digests: &'a StoreDigests,
    /// The keys that have changed since, once a follower differs.
    changed: OnceCell<BTreeSet<String>>,
}

impl<'a> LeaderStore<'a> {
    pub fn new(node: &'a dyn Node, digests: &'a StoreDigests) -> Self {
        let changed = OnceCell::new();
        Self {
            node,
            digests,
            changed,
        }
    }
}

/// Refuses a follower that lacks an entry of its leader, has another value, or has one more.
///
/// `next` ends the message. Counts the entries that were `identical` in the two snapshots, and
/// those `written` between them.
pub async fn check_replication(
    ctx: &Context,
    of_leader: &LeaderStore<'_>,
    (follower, of_follower): (&dyn Node, &StoreDigests),
    token: &SecretString,
    next: &str,
    armed: &Armed,
) -> Result<ParityCounts> {
    let leader = of_leader.node;
    let (mut differing, identical) = compare(of_leader.digests, of_follower).await?;
    let written = differing.len() as u64;
    for (node, before, changed) in [
        (leader, of_leader.digests, &of_leader.changed),
        (follower, of_follower, &OnceCell::new()),
    ] {
        if differing.is_empty() {
            break;
        }
        let read_again = async || {
            let index = advance_index(leader, token, armed).await?;
            await_applied_index(ctx, node, index).await?;
            before.list_changed_keys(ctx, node, token).await
        };
        let changed = changed.get_or_try_init(read_again).await?;
        differing.retain(|key| !changed.contains(key));
    }
    let names: Vec<&str> = differing.iter().take(NAMED).map(String::as_str).collect();
    ensure!(
        differing.is_empty(),
        "{} differs from {} in {} entries that did not change meanwhile, for example {}. {next}",
        follower.name(),
        leader.name(),
        differing.len(),
        names.join(", ")
    );
    Ok(ParityCounts {
        identical,
        written,
        ..ParityCounts::default()
    })
}

/// Returns the keys whose values differ, and the number of equal ones.
async fn compare(left: &StoreDigests, right: &StoreDigests) -> Result<(BTreeSet<String>, u64)> {
    let (mut left, mut right) = (left.open()?, right.open()?);
    blocking(move || differing_keys(&mut left, &mut right)).await
}
