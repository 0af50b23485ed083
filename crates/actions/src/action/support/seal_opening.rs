//! Gets the data keys of a snapshot with auto-unseal from a scratch node.
//!
//! The node reads the root key, which stays in memory. So the same code judges the entries with
//! every seal, and no entry needs a request of its own.

use super::run_files::STORE_SNAPSHOT;
use super::scratch_keys::{find_own_root_token, make_token_by_recovery, read_data_keys};
use super::scratch_node::start_on_store;
use super::trial::{TrialData, convert_copy, remove_scratch};
use crate::action::prelude::*;
use baoctl_checks::check::SnapshotFile;
use baoctl_storage::EntryFilter;
use baoctl_storage::barrier::{Barrier, read_key_id};

/// Why a server that opens the data shows no data keys.
pub(crate) const NEEDS_ROOT: &str = "they need the recovery keys, or a root token without expiry";

/// What a new server with the configured seal makes of a snapshot.
#[derive(Clone)]
pub(crate) enum SealTrial {
    /// It opens the data. Only with a root token or the recovery keys does it show the data keys.
    Opens(Option<Barrier>),
    /// It does not open the data, for this reason.
    Fails(String),
    /// No server could be tried, for this reason.
    Untried(String),
}

impl SealTrial {
    /// Returns the data keys, if the server has shown them.
    pub(crate) fn into_barrier(self) -> Option<Barrier> {
        match self {
            Self::Opens(barrier) => barrier,
            Self::Fails(_) | Self::Untried(_) => None,
        }
    }
}

/// Tries the configured seal on snapshots. Those with the same keyring share one scratch server.
pub(crate) struct ScratchSeal<'a> {
    /// `None` if a run may be using the scratch server.
    armed: Option<&'a Armed>,
    tried: Vec<([Vec<u8>; 2], SealTrial)>,
}

impl<'a> ScratchSeal<'a> {
    pub(crate) const fn new(armed: Option<&'a Armed>) -> Self {
        let tried = Vec::new();
        Self { armed, tried }
    }

    /// Tells whether a server that starts now opens the data of this snapshot.
    pub(crate) async fn open(&mut self, ctx: &Context, file: &SnapshotFile) -> SealTrial {
        let Some(armed) = self.armed else {
            return SealTrial::Untried("a run may be using the scratch server".to_owned());
        };
        let entries = file.list_key_entries();
        if let Some((_, trial)) = self.tried.iter().find(|it| it.0 == entries) {
            return trial.clone();
        }
        let doing = "opening a harmless copy on a scratch server with the seal";
        ctx.note(Level::Info, doing);
        let trial = match Box::pin(open_with_seal(ctx, file, armed)).await {
            Ok(barrier) => SealTrial::Opens(barrier),
            Err(Error::Refused { why, .. }) => {
                let key = read_key_id(file.stored_keys());
                let key = key.map(|it| format!("the data needs the seal's key {it:?}: "));
                SealTrial::Fails(key.unwrap_or_default() + &why)
            }
            Err(error) => SealTrial::Untried(error.to_string()),
        };
        self.tried.push((entries, trial.clone()));
        trial
    }
}

/// Returns the data keys, and removes the node. `None` if it opens the data, but shows no key.
pub(crate) async fn open_with_seal(
    ctx: &Context,
    file: &SnapshotFile,
    armed: &Armed,
) -> Result<Option<Barrier>> {
    let open = async {
        let (data, copy) = (
            TrialData::Snapshot(file.to_snapshot()),
            ctx.file(STORE_SNAPSHOT),
        );
        convert_copy(ctx, data, None, EntryFilter::for_tokens(), &copy).await?;
        let node = start_on_store(ctx, &copy, &mut Timings::default(), armed).await?;
        let mut token = find_own_root_token(node.as_ref(), &ctx.find_source_keys().await?).await;
        if token.is_none() {
            token = make_token_by_recovery(ctx, node.as_ref(), armed).await?;
        }
        match token {
            Some(token) => read_data_keys(node.as_ref(), &token, file).await,
            None => Ok(None),
        }
    };
    let opened = open.await;
    let removed = remove_scratch(ctx, armed).await;
    opened.and_then(|it| removed.map(|()| it))
}
