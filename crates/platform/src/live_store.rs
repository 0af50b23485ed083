//! The store of a running member, read while clients write: see [`baoctl_storage::live_store`].

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use async_trait::async_trait;

use super::{Result, ensure, refused};
use baoctl_core::files::{PrivateFile, file_error, remove_file};
use baoctl_core::model::{Meter, spawn_blocking};
use baoctl_storage::live_store::{LiveEntries, Route, follow_routes};

/// Time for a round of routes that shows something new.
const STALL_LIMIT: Duration = Duration::from_secs(30);

/// The two ways to read the file `vault.db` of a running server.
#[async_trait]
pub trait LiveStore: Send + Sync {
    /// Copies the file from its start to its end, whatever is written meanwhile.
    async fn copy(&self, to: &Path, meter: &dyn Meter) -> Result<()>;
    /// Follows each route, and returns their answers.
    async fn follow(&self, page_size: u64, routes: &[Route]) -> Result<Vec<u8>>;
}

/// A store on this machine.
pub struct LocalStore(pub PathBuf);

#[async_trait]
impl LiveStore for LocalStore {
    async fn copy(&self, to: &Path, _: &dyn Meter) -> Result<()> {
        let (from, to) = (self.0.clone(), to.to_owned());
        run_blocking(move || {
            let mut store = std::fs::File::open(&from).map_err(file_error("open", &from))?;
            let mut file = PrivateFile::create(&to)?;
            std::io::copy(&mut store, &mut file).map_err(file_error("copy", &from))?;
            Ok(file.publish()?)
        })
        .await
    }

    async fn follow(&self, _: u64, routes: &[Route]) -> Result<Vec<u8>> {
        let (file, routes) = (self.0.clone(), routes.to_vec());
        run_blocking(move || Ok(follow_routes(&file, &routes)?)).await
    }
}

async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T> {
    let done = spawn_blocking(work).await;
    done.map_err(|error| refused!("{error}"))?
}

/// Saves the entries of a store in the form of a snapshot, for checks and comparisons.
pub async fn save_entries(store: &dyn LiveStore, to: &Path, meter: &dyn Meter) -> Result<()> {
    let (copy, to) = (to.with_added_extension("db"), to.to_owned());
    let read = read_entries(store, &copy, meter).await;
    remove_file(&copy)?;
    let entries = read?;
    let has_entries = run_blocking(move || Ok(entries.save(&to)?)).await?;
    ensure!(has_entries, "it is empty");
    Ok(())
}

async fn read_entries(
    store: &dyn LiveStore,
    copy: &Path,
    meter: &dyn Meter,
) -> Result<LiveEntries> {
    store.copy(copy, meter).await?;
    let mut entries = LiveEntries::new(copy)?;
    remove_file(copy)?;
    cover_keys(store, &mut entries).await?;
    if entries.needs_second_copy() {
        store.copy(copy, meter).await?;
        let copy = copy.to_owned();
        let compare = move || {
            entries.take_second_copy(&copy)?;
            Ok(entries)
        };
        entries = run_blocking(compare).await?;
        cover_keys(store, &mut entries).await?;
    }
    Ok(entries)
}

/// Follows routes until each key has its leaf.
async fn cover_keys(store: &dyn LiveStore, entries: &mut LiveEntries) -> Result<()> {
    let mut progressed = Instant::now();
    loop {
        let routes = entries.plan_routes();
        if routes.is_empty() {
            return Ok(());
        }
        let answers = store.follow(entries.page_size(), &routes).await?;
        if entries.take_answers(&routes, &answers)? {
            progressed = Instant::now();
        }
        ensure!(
            progressed.elapsed() < STALL_LIMIT,
            "a page is damaged, or the server writes without any pause"
        );
    }
}
