//! The operator's scripts, units and configuration files.

use std::fs;
use std::path::Path;

/// Scripts and units are short.
const MAX_BYTES: u64 = 1 << 16;

/// Returns the text of a script or a unit; empty for any other file.
pub(super) fn read_short_file(path: &Path) -> String {
    let is_short = |it: fs::Metadata| it.is_file() && it.len() <= MAX_BYTES;
    if !path.metadata().is_ok_and(is_short) {
        return String::new();
    }
    fs::read_to_string(path).unwrap_or_default()
}

/// Splits shell code into its commands, without the lines of comments.
pub(super) fn split_commands(code: &str) -> Vec<String> {
    let code = code.replace("\\\n", " ");
    let lines = code.lines().filter(|it| !it.trim_start().starts_with('#'));
    let commands = lines.flat_map(|it| it.split([';', '&', '|']));
    commands.map(str::to_owned).collect()
}

/// True for the files that a server reads in a configuration directory.
pub(super) fn is_configuration(path: &Path) -> bool {
    let extension = path.extension().and_then(|it| it.to_str());
    matches!(extension, Some("hcl" | "json"))
}
