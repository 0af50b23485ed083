//! The commands of a migration, and the checks after it.

use std::time::{Duration, SystemTime};

use crate::figures::Figures;
use crate::operator::CommandOutput;
use crate::release::Release;

pub const MIGRATE: [&str; 1] = ["migrate-raft"];
pub const RESUME: [&str; 1] = ["resume"];
pub const BY_RESTORE: [&str; 2] = ["migrate-raft", "--runbook=migrate-by-restore"];
pub const OFFLINE: [&str; 3] = ["migrate-raft", "--runbook", "operator-migrate"];

/// Returns a random delay, so that many moments are tested over time.
pub fn random_delay(longest: Duration) -> Duration {
    let now = SystemTime::now()
        .duration_since(SystemTime::UNIX_EPOCH)
        .unwrap();
    longest.mul_f64(f64::from(now.subsec_micros()) / 1e6)
}

/// Runs a migration without a fault.
pub fn migrate(release: &Release, args: &[&str]) -> Figures {
    verify_run(release, release.run(&release.with_consent(args)))
}

/// Expects a finished run with all data.
pub fn verify_run(release: &Release, output: CommandOutput) -> Figures {
    verify_data(release, &output.expect(0))
}

/// Expects all data, and members as helm describes them.
pub fn verify_migration(release: &Release, output: &CommandOutput) -> Figures {
    let figures = verify_data(release, output);
    if release.kind.driver == "helm" {
        release.expect_helm_agrees();
    }
    figures
}

fn verify_data(release: &Release, output: &CommandOutput) -> Figures {
    let outage = output.expect_parity();
    release.verify();
    Figures {
        outage: Some(outage),
        client: None,
    }
}
