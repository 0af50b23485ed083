//! Paths in a server's directory.

use std::path::{Path, PathBuf};

use super::volume::{MIGRATION, STORE};

/// The name of the scratch server, beside the members.
pub(crate) const SCRATCH: &str = "scratch";

/// One server's directory, and its data volume.
#[derive(Debug, Clone)]
pub(crate) struct NodeFiles {
    directory: PathBuf,
    data: PathBuf,
    /// The directory of a `pebbledb` store, below `data`.
    store: &'static str,
}

impl NodeFiles {
    /// `work_dir` is absolute, because each server runs in its own directory.
    pub fn new(work_dir: &Path, name: &str) -> Self {
        let directory = work_dir.join("nodes").join(name);
        Self {
            data: directory.join("data"),
            store: STORE,
            directory,
        }
    }

    /// The same with the data volume of an existing server.
    pub fn with_data(self, data: PathBuf) -> Self {
        Self { data, ..self }
    }

    /// The same for a server whose data directory is itself a `pebbledb` store.
    pub fn with_store_at_top(self) -> Self {
        Self { store: "", ..self }
    }

    /// The directory, which is also the server's working directory.
    pub fn directory(&self) -> &Path {
        &self.directory
    }

    /// The directory of all servers of the platform.
    pub fn work_dir(&self) -> &Path {
        self.directory.ancestors().nth(2).unwrap_or(&self.directory)
    }

    pub fn config(&self) -> PathBuf {
        self.directory.join("config.hcl")
    }

    /// The data volume.
    pub fn data(&self) -> PathBuf {
        self.data.clone()
    }

    /// The files of file storage, on the data volume.
    pub fn file_data(&self) -> PathBuf {
        super::fence::locate_files(&self.data)
    }

    /// The `pebbledb` store, on the data volume.
    pub fn store(&self) -> PathBuf {
        self.data().join(self.store)
    }

    /// The store as files of `storage "file"`, which no server opens.
    pub fn converted_store(&self) -> PathBuf {
        self.directory.join("laid-out")
    }

    /// The working directory of `bao operator migrate`, on the same volume as the data.
    pub fn migration(&self) -> PathBuf {
        self.data.join(MIGRATION)
    }

    pub fn audit(&self) -> PathBuf {
        self.directory.join("audit")
    }

    pub fn log(&self) -> PathBuf {
        self.directory.join("server.log")
    }

    /// The record of the server's process.
    pub fn process(&self) -> PathBuf {
        self.directory.join("process.json")
    }
}
