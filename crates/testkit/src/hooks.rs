//! The runbook `our-cutover.yaml` of the documentation, with programs that keep a log.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

/// The name of the runbook's file.
pub const FILE: &str = "our-cutover.yaml";
const RUNBOOK: &str = include_str!("../../../docs/examples/our-cutover.yaml");
/// Logs its name and its variables in one line, and fails while the file `fail-NAME` exists.
const PROGRAM: &str = r#"#!/bin/sh
name=$(basename "$0" .sh)
echo "$name	$(env | sed -n 's/^BAOCTL_//p' | tr '\n' '\t')" >>calls
! test -e "fail-$name"
"#;

/// A directory with the runbook and its programs.
pub struct Cutover(PathBuf);

impl Cutover {
    /// Writes them into a new directory.
    pub fn create(directory: &Path) -> Self {
        fs::create_dir_all(directory).unwrap();
        fs::write(directory.join(FILE), RUNBOOK).unwrap();
        for name in ["freeze.sh", "chat.sh", "page.sh"] {
            fs::write(directory.join(name), PROGRAM).unwrap();
            fs::set_permissions(directory.join(name), fs::Permissions::from_mode(0o755)).unwrap();
        }
        Self(directory.to_owned())
    }

    /// Returns the path of the runbook.
    pub fn file(&self) -> String {
        self.0.join(FILE).display().to_string()
    }

    /// Lets a program fail from now on, or succeed.
    pub fn set_failing(&self, name: &str, fails: bool) {
        let file = self.0.join(format!("fail-{name}"));
        if fails {
            fs::write(file, "")
        } else {
            fs::remove_file(file)
        }
        .unwrap();
    }

    /// Returns the calls since the last time: the names in one text, and the variables of each.
    pub fn take_calls(&self) -> (String, Vec<BTreeMap<String, String>>) {
        let text = fs::read_to_string(self.0.join("calls")).unwrap_or_default();
        let _ = fs::remove_file(self.0.join("calls"));
        let read = |line: &str| {
            let pairs = line.split('\t').filter_map(|it| it.split_once('='));
            pairs
                .map(|(name, value)| (name.to_owned(), value.to_owned()))
                .collect()
        };
        let names = Vec::from_iter(text.lines().filter_map(|it| it.split('\t').next()));
        (names.join(" "), text.lines().map(read).collect())
    }
}
