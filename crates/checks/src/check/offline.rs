//! Judges by the disks alone what the next start of an offline server would serve. It writes nothing.

use std::path::Path;

use super::server::second_unseal::find_panic_of_store;
use crate::context::{Context, HandCopy, Result, VolumeStores};
use baoctl_core::model::StorageKind::{File, Pebbledb, Raft};
use baoctl_platform::FoundStore;
use baoctl_platform::stores::offline::{FILE_ASIDE, OfflineState, RaftStore};

/// What the volume of an offline server holds for its next start.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NextStart {
    /// The server is on Raft, and the volume has never had data.
    New,
    /// The data is in files, which a run can move. Without an obstacle, the server starts on them.
    InFiles { obstacle: Option<String> },
    /// The Raft store has the data. `has_open_files` is true if a server would start on older files.
    OnRaft { has_open_files: bool },
    /// The Raft store has the data, and the configuration has file storage.
    Unswitched { has_open_files: bool },
    /// The server would start empty or outdated, or never lead. The text has the way on.
    Blocked {
        why: String,
        /// The values of `--lose-writes-of` that lead on.
        can_give_up: Vec<&'static str>,
    },
}

impl NextStart {
    /// Reads the stores of the volume, and compares them where the fence does not decide.
    pub async fn judge(ctx: &Context, state: &OfflineState) -> Result<Self> {
        let shown = state.directory.display();
        if let Some(file) = state
            .denied_file
            .as_ref()
            .filter(|_| state.raft != RaftStore::Locked)
        {
            return Ok(block(format!(
                "this user may not read and write {}. Run baoctl as the server's user. If this is that user, give it \
                 the files in {shown} with `chown -R`",
                file.display()
            )));
        } else if let RaftStore::Unreadable(why) = &state.raft {
            return Ok(block(format!(
                "cannot read the Raft store: {why}. Put `vault.db` and `raft/` back from a backup, or take them out \
                 of {shown} and repeat the command"
            )));
        }
        let next = match (&state.files, &state.second_files) {
            (Some(_), Some(second)) => Ok(Self::Blocked {
                why: format!(
                    "both {shown} and {} have data of file storage, and either may have later writes. If the second \
                     counts, put its directories in place of those of the first",
                    second.display()
                ),
                can_give_up: vec![FILE_ASIDE],
            }),
            (None, Some(second)) if !matches!(state.raft, RaftStore::Found { .. }) => {
                Ok(block(format!(
                    "the data of file storage is in {}. Move its directories into {shown}, and repeat the command",
                    second.display()
                )))
            }
            (Some(_), None) if state.are_files_closed() => judge_closed_files(ctx, state).await,
            (Some(_), None) => judge_open_files(ctx, state).await,
            (None, _) => judge_without_files(ctx, state).await,
        }?;
        if matches!(next, Self::OnRaft { .. } | Self::Unswitched { .. })
            && let Some(why) = find_panic_of_store(ctx).await
        {
            return Ok(block(why));
        }
        Ok(next)
    }

    /// Says why the next start of an offline server would not serve all its data, if that is so.
    pub async fn find_obstacle(ctx: &Context) -> Option<String> {
        let find = async {
            let Some(state) = ctx.read_offline_state()? else {
                return Ok(None);
            };
            let judged = Box::pin(Self::judge(ctx, &state)).await?;
            Ok((!judged.would_serve()).then(|| judged.describe(&state.directory)))
        };
        let found: Result<_> = find.await;
        found.unwrap_or_else(|error| Some(error.to_string()))
    }

    /// Says what the volume holds, and what has to happen before the server starts.
    pub fn describe(&self, directory: &Path) -> String {
        let shown = directory.display();
        match self {
            Self::New => format!("{shown} has no data yet"),
            Self::InFiles { obstacle: None } => format!("the data in {shown} is in file storage"),
            Self::OnRaft { .. } => format!("the data in {shown} is on Raft already"),
            Self::Unswitched { .. } => format!(
                "the data in {shown} is on Raft already, but the configuration still has file storage, on which the \
                 server must not start"
            ),
            Self::InFiles {
                obstacle: Some(why),
            }
            | Self::Blocked { why, .. } => why.clone(),
        }
    }

    /// True if the server starts, and has each write.
    pub const fn would_serve(&self) -> bool {
        matches!(self, Self::InFiles { obstacle: None } | Self::OnRaft { .. })
    }
}

const fn block(why: String) -> NextStart {
    let can_give_up = Vec::new();
    NextStart::Blocked { why, can_give_up }
}

/// Compares the Raft store with a data directory; `None` unless it is a copy of that.
async fn compare(ctx: &Context, state: &OfflineState, files: &Path) -> Result<Option<HandCopy>> {
    let has_store = matches!(state.raft, RaftStore::Found { .. });
    let Some(stores) = ctx.platform.stores().filter(|_| has_store) else {
        return Ok(None);
    };
    let entries = ctx.hash_store(stores, Raft).await?;
    ctx.compare_copy_with(stores, files, &entries).await
}

/// Judges files on which a server would start. The checks of a run ask which store counts.
async fn judge_open_files(ctx: &Context, state: &OfflineState) -> Result<NextStart> {
    let copy = compare(ctx, state, &state.directory).await?;
    let chosen = copy.as_ref().map(|it| ctx.choose_store(it, Raft));
    let (shown, version) = (
        state.directory.display(),
        ctx.platform.release().await?.version,
    );
    let obstacle = if chosen == Some(Some(Raft)) {
        return Ok(judge_configuration(state, true));
    } else if let (Some(copy), Some(None)) = (copy, chosen) {
        Some(format!(
            "{shown} has a data directory of file storage. The Raft store {copy}"
        ))
    } else if state.configured == Raft {
        Some(format!(
            "the configuration has Raft storage, but the data in {shown} is in file storage. Move it, or write \
             `storage \"file\"` into the configuration again"
        ))
    } else {
        let why = format!(
            "the data in {shown} is in file storage, which OpenBao {version} does not have"
        );
        (!File.is_served_by(&version)).then_some(why)
    };
    Ok(NextStart::InFiles { obstacle })
}

/// Judges files that a run has closed. They lack no write only if no store has replaced them.
async fn judge_closed_files(ctx: &Context, state: &OfflineState) -> Result<NextStart> {
    let files = state.files.as_ref().unwrap_or(&state.directory);
    let has_store = matches!(state.raft, RaftStore::Found { .. });
    if state.has_served_from_raft() || has_store && ctx.gives_up(File) {
        return Ok(judge_configuration(state, false));
    }
    let copy = compare(ctx, state, files).await?;
    let shown = files.display();
    let store = match copy {
        Some(copy) if copy.has_all() => return Ok(judge_configuration(state, false)),
        _ if ctx.can_take_over_files()? => {
            let why =
                format!("a run has closed the data in {shown}, and has not written the Raft store");
            return Ok(NextStart::InFiles {
                obstacle: Some(why),
            });
        }
        Some(copy) => copy.to_string(),
        None => describe_loss(state).to_owned(),
    };
    let why = format!(
        "a run has closed the data of file storage in {shown}, but the Raft store {store}. Those old files lack \
         each write on Raft. If the server has served from Raft, put `vault.db` and `raft/` back, or move the old \
         files and then restore a snapshot with `bao operator raft snapshot restore FILE`"
    );
    let can_give_up = [Raft.name()]
        .into_iter()
        .chain(has_store.then_some(File.name()))
        .collect();
    Ok(NextStart::Blocked { why, can_give_up })
}

/// Continues a sentence whose subject is a store without the data.
const fn describe_loss(state: &OfflineState) -> &'static str {
    match state.raft {
        RaftStore::Found { .. } => "is of another cluster",
        RaftStore::Empty => "is empty",
        _ => "is gone",
    }
}

/// Judges a directory without files, by the stores around it and the traces of runs.
async fn judge_without_files(ctx: &Context, state: &OfflineState) -> Result<NextStart> {
    let (shown, first) = (state.directory.display(), ctx.first()?);
    let VolumeStores { others, locked, .. } = VolumeStores::observe(ctx).await?;
    if matches!(state.raft, RaftStore::Found { .. }) {
        // Beside a server on file storage, a data directory may be another one's.
        let may_count = |it: &&FoundStore| it.storage == File && state.configured == Raft;
        for other in others
            .iter()
            .filter(may_count)
            .filter(|_| !ctx.gives_up(File))
        {
            let copy = compare(ctx, state, &other.directory).await?;
            if copy.is_none_or(|it| it.choose(Raft, None) != Some(Raft)) {
                let (why, can_give_up) = (describe_other_place(state, other), vec![File.name()]);
                return Ok(NextStart::Blocked { why, can_give_up });
            }
        }
        return Ok(judge_configuration(state, false));
    }
    let volume = ctx.platform.volume(&first).await?;
    let has_had_data = state.are_files_closed() || !volume.raft_aside.is_empty();
    let mut elsewhere = others
        .iter()
        .chain(&locked)
        .filter(|it| !ctx.gives_up(it.storage));
    Ok(if let Some(other) = elsewhere.next() {
        block(describe_other_place(state, other))
    } else if volume.file_data && !state.are_files_closed() {
        // The checks of a run say what keeps it from moving.
        let obstacle = Some(format!("the data in {shown} has no keyring"));
        NextStart::InFiles { obstacle }
    } else if state.raft == RaftStore::Locked {
        block(format!(
            "{shown} has no data, and its directory `vault.db` keeps a server from starting empty. Put the data \
             back, or remove that directory"
        ))
    } else if has_had_data && !ctx.gives_up(Raft) {
        let latest = ctx.platform.run_dir().join("latest.snap");
        let latest = latest
            .exists()
            .then(|| format!(". The last cleanup has kept {}", latest.display()));
        let why = format!(
            "{shown} has had data, but the Raft store {}, and no old files are left. Put `vault.db` and `raft/` back. \
             Or let the server start empty, initialise it, and type `bao operator raft snapshot restore -force FILE`{}",
            describe_loss(state),
            latest.unwrap_or_default()
        );
        NextStart::Blocked {
            why,
            can_give_up: vec![Raft.name()],
        }
    } else if state.configured == Raft {
        NextStart::New
    } else {
        block(format!(
            "{shown} has no data of file storage. Mount the server's own volume there: a new container gets a new, \
             empty one in place of an anonymous volume. For a relative path, start in the server's directory"
        ))
    })
}

fn describe_other_place(state: &OfflineState, other: &FoundStore) -> String {
    let cure = match other.storage {
        Pebbledb => "Configure the server for that store again: --config does not move it",
        File | Raft => "Write that path into the stanza, and repeat the command",
    };
    let shown = state.directory.display();
    format!("the storage stanza names {shown}, but the volume has {other}. {cure}")
}

/// Judges whether a server with this configuration would lead on the Raft store.
fn judge_configuration(state: &OfflineState, has_open_files: bool) -> NextStart {
    let voters = match &state.raft {
        RaftStore::Found { label, .. } => Vec::from_iter(label.addresses.keys()),
        _ => Vec::new(),
    };
    let is_voter = state
        .node_id
        .as_ref()
        .is_some_and(|it| voters.contains(&it));
    if state.configured != Raft {
        NextStart::Unswitched { has_open_files }
    } else if let Some(voter) = voters.first().filter(|_| !is_voter) {
        let own = state
            .node_id
            .as_ref()
            .map_or("a random id".to_owned(), |it| format!("the id {it:?}"));
        block(format!(
            "the Raft store knows its server as {voter:?}, and with {own} the server would never lead. Write \
             `node_id = {voter:?}` into the storage stanza, and leave BAO_RAFT_NODE_ID unset"
        ))
    } else if let Some(line) = state.missing_address {
        block(format!(
            "a server on Raft does not start without an address: write a line like `{line}` at the top of the \
             configuration"
        ))
    } else if state.has_damaged_log {
        block(format!(
            "the Raft log in {} is damaged. Put `vault.db` and `raft/` back from a backup. Without one, move `raft/` \
             off the volume: the server then starts with what `vault.db` has, which may lack the last writes",
            state.directory.display()
        ))
    } else {
        NextStart::OnRaft { has_open_files }
    }
}
