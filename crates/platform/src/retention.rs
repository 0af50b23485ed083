//! Chooses the snapshots that go when a newer one is saved that no one has decrypted.
//!
//! Jobs have only a shell, so the rule is a function of `sh`, and `baoctl` calls the same one.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::{Result, refused};
use baoctl_core::files;

/// Defines the function `list_expired`.
pub const RULE: &str = include_str!("list_expired.sh");
/// The most files that stay beside the newest ones: of weeks, of months, and the last verified one.
pub const OLDER_FILES: u64 = 4 + 6 + 1;

/// Returns the name of the file that names a job's last verified snapshot.
pub fn name_verified_mark(prefix: &str) -> String {
    format!(".{prefix}.verified")
}

/// Lists the unverified snapshots with this prefix that are neither among the newest nor history.
pub fn list_expired(directory: &Path, prefix: &str, keep: u32) -> Result<Vec<PathBuf>> {
    let mut lines = String::new();
    for file in files::list_snapshots(directory, prefix)? {
        let name = file.file_name().unwrap_or_default().to_string_lossy();
        lines += &[&name[prefix.len() + 1..], " ", &name, "\n"].concat();
    }
    let mut shell = Command::new("/bin/sh");
    shell.args(["-ec", &format!("{RULE}list_expired {keep}")]);
    let names = baoctl_core::program::run(shell.env("LC_ALL", "C"), lines.as_bytes())
        .map_err(|error| refused!("cannot choose the snapshots to remove: {error}"))?;
    Ok(names.lines().map(|it| directory.join(it)).collect())
}

#[cfg(test)]
mod tests {
    use jiff::ToSpan;
    use jiff::civil::date;

    use super::*;

    #[test]
    fn daily_snapshots_leave_the_newest_and_the_first_of_four_weeks_and_six_months() {
        let directory = tempfile::tempdir().unwrap();
        for day in date(2026, 3, 10).series(1.day()).take(325) {
            let name = format!("p-{}T030000Z.snap", day.strftime("%Y%m%d"));
            std::fs::write(directory.path().join(name), "").unwrap();
            // Some days have no job.
            if day.day() % 4 == 0 {
                for file in list_expired(directory.path(), "p", 3).unwrap() {
                    std::fs::remove_file(file).unwrap();
                }
            }
        }
        let left = files::list_snapshots(directory.path(), "p").unwrap();
        let name = |it: &PathBuf| it.file_name().unwrap().to_str().unwrap()[4..10].to_owned();
        assert_eq!(
            left.iter().map(name).collect::<Vec<_>>().join(" "),
            "270128 270127 270126 270122 270115 270108 270101 261201 261101 261001 260901 260801"
        );
    }
}
