//! A work directory whose servers are killed when it is dropped.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use baoctl_core::model::StorageKind;
use baoctl_machine::local::{CreateOptions, LocalPlatform, find_bao};
use baoctl_platform::prelude::*;

/// Returns the path of `bao`. A test without it fails instead of passing.
pub fn bao() -> PathBuf {
    find_bao(None, StorageKind::File)
        .unwrap_or_else(|error| panic!("this test needs a real server: {error}"))
}

pub struct Work {
    pub platform: LocalPlatform,
    _directory: tempfile::TempDir,
}

impl Work {
    pub fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let work = directory.path().join("work");
        Self {
            platform: LocalPlatform::create(&work, &bao(), CreateOptions::default()).unwrap(),
            _directory: directory,
        }
    }

    /// Returns the directory of a server.
    pub fn node(&self, name: &str) -> PathBuf {
        self.platform.work_dir().join("nodes").join(name)
    }

    /// Returns the `api_port` or `cluster_port` of a member.
    pub fn port(&self, ordinal: usize, kind: &str) -> u16 {
        let text = fs::read(self.platform.work_dir().join("local.json")).unwrap();
        let topology: serde_json::Value = serde_json::from_slice(&text).unwrap();
        let port = topology["members"][ordinal][kind].as_u64().unwrap();
        port.try_into().unwrap()
    }
}

impl Drop for Work {
    fn drop(&mut self) {
        // On its own thread, because the runtime of the test may be shutting down.
        std::thread::scope(|scope| {
            scope.spawn(|| {
                let runtime = tokio::runtime::Builder::new_current_thread()
                    .enable_all()
                    .build();
                let _ = runtime.map(|runtime| runtime.block_on(self.platform.kill_all()));
            });
        });
    }
}

/// Returns the process id of a running server.
pub async fn pid_of(platform: &LocalPlatform, member: &str) -> Option<u32> {
    let instance = platform.instance(member).await.unwrap()?;
    instance.id.split('-').next()?.parse().ok()
}

pub fn pid(number: u32) -> rustix::process::Pid {
    rustix::process::Pid::from_raw(number.try_into().unwrap()).unwrap()
}

/// Expects mode 0600 for every file and 0700 for every directory.
pub fn assert_private(directory: &Path) {
    let mode = directory.metadata().unwrap().permissions().mode() & 0o777;
    assert_eq!(mode, 0o700, "{}", directory.display());
    for entry in fs::read_dir(directory).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() {
            assert_private(&path);
        } else {
            let mode = path.metadata().unwrap().permissions().mode() & 0o777;
            assert_eq!(mode, 0o600, "{}", path.display());
        }
    }
}
