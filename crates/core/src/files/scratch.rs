//! Temporary directories of work on another thread, which a signal does not wait for.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError, Weak};

use tempfile::TempDir;

use super::{Result, file_error};

static CREATED: Mutex<Vec<Weak<TempDir>>> = Mutex::new(Vec::new());

/// Creates a private directory that goes when it is dropped, or with [`remove_scratch`].
pub fn create_scratch() -> Result<Arc<TempDir>> {
    create_scratch_in(&std::env::temp_dir())
}

/// Creates such a directory in `parent`.
pub fn create_scratch_in(parent: &Path) -> Result<Arc<TempDir>> {
    let mut created = CREATED.lock().unwrap_or_else(PoisonError::into_inner);
    let directory = tempfile::Builder::new()
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(parent);
    let directory = Arc::new(directory.map_err(file_error("create a directory in", parent))?);
    created.push(Arc::downgrade(&directory));
    Ok(directory)
}

/// Removes the directories that are still in use, at the end of the process.
pub fn remove_scratch() {
    let created = CREATED.lock().unwrap_or_else(PoisonError::into_inner);
    for directory in created.iter().filter_map(Weak::upgrade) {
        // Nothing is left to report a failure to.
        let _ = std::fs::remove_dir_all(directory.path());
    }
}
