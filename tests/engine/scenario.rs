//! The scenarios that the engine is tested in, and their undisturbed runs.

use std::sync::Arc;

use crate::scripted::{Faults, Lab, Mishap, Shares, in_virtual_time};

pub const RUNBOOKS: [&str; 4] = [
    "migrate-raft",
    "migrate-by-restore",
    "operator-migrate",
    "reseed",
];
/// A restore into three members, and into one.
pub const RESTORING: [Scenario; 2] = [BY_RESTORE, BY_RESTORE.single()];
const BY_RESTORE: Scenario = Scenario::of("migrate-by-restore", ONE);
pub const ONE: Shares = (1, 1);
/// The default, and the one with a temporary cluster.
pub const ROUTES: [&str; 2] = ["migrate-raft", "migrate-by-restore"];
pub const THREE_OF_FIVE: Shares = (3, 5);

/// A runbook with the state of the cluster that it runs in.
#[derive(Clone, Copy)]
#[allow(clippy::struct_excessive_bools)] // Each is a fact of its own.
pub struct Scenario {
    pub runbook: &'static str,
    pub shares: Shares,
    pub mishap: Option<Mishap>,
    pub hooked: bool,
    pub on_pebbledb: bool,
    pub upgraded: bool,
    pub voters: u32,
    pub replaced: bool,
}

impl Scenario {
    pub const fn of(runbook: &'static str, shares: Shares) -> Self {
        Self {
            runbook,
            shares,
            mishap: None,
            hooked: false,
            on_pebbledb: false,
            upgraded: false,
            voters: 3,
            replaced: false,
        }
    }

    pub const fn with(self, mishap: Mishap) -> Self {
        Self {
            mishap: Some(mishap),
            ..self
        }
    }

    /// Adds the release's hook, which unseals each server that starts.
    pub const fn hooked(self) -> Self {
        Self {
            hooked: true,
            ..self
        }
    }

    /// Stops the source by an upgrade to a version without file storage.
    pub const fn upgraded(self) -> Self {
        Self {
            upgraded: true,
            ..self
        }
    }

    /// Makes a cluster of one voter.
    pub const fn single(self) -> Self {
        Self { voters: 1, ..self }
    }

    /// Lets another cluster serve in the source's place, whose key was written over the old one.
    pub const fn replaced(self) -> Self {
        Self {
            replaced: true,
            ..self
        }
    }

    pub fn lab(self) -> Lab {
        let mut lab = Lab::new(self.runbook, self.shares).with_voters(self.voters);
        lab.world().mishap = self.mishap;
        lab.world().hooked = self.hooked;
        if self.on_pebbledb {
            lab.world().keep_in_pebbledb();
        }
        if self.upgraded {
            lab.world().upgrade();
        }
        if self.replaced {
            lab.world().replace();
            let old = lab.world().key_set("old");
            lab.keys_file = Some(lab.write_keys(&old));
        }
        lab
    }

    /// Runs the scenario without a fault and returns the points that it passed.
    pub fn undisturbed(self) -> Arc<Faults> {
        let lab = self.lab();
        let faults = Arc::new(Faults::none());
        in_virtual_time(async {
            let ended = lab.process(&faults).await;
            assert!(ended.is_finished(), "{}: {}", self.runbook, ended.message());
            lab.check();
        });
        faults
    }
}

/// Runs up to this number of processes, until the run is finished.
pub async fn run_to_end(lab: &Lab, processes: usize) -> Result<(), String> {
    let mut last = String::new();
    for _ in 0..processes {
        let ended = lab.process(&Arc::new(Faults::none())).await;
        lab.check_source();
        if ended.is_finished() {
            lab.check();
            return Ok(());
        }
        last = ended.message();
    }
    Err(last)
}
