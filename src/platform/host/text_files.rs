//! The operator's scripts, units and configuration files.

use std::fs;
use std::path::Path;

/// Scripts and units are short.
const MAX_BYTES: u64 = 1 << 16;

/// Returns the text of a script or a unit; empty for any other file.
pub(super) fn read_short_file(path: &Path) -> String {
    let is_short = path
        .metadata()
        .is_ok_and(|it| it.is_file() && it.len() <= MAX_BYTES);
    let text = is_short.then(|| fs::read_to_string(path).unwrap_or_default());
    text.unwrap_or_default()
}

/// True for the files that a server reads in a configuration directory.
pub(super) fn is_configuration(path: &Path) -> bool {
    let extension = path.extension().and_then(|it| it.to_str());
    matches!(extension, Some("hcl" | "json"))
}
