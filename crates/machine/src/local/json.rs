//! JSON files of the work directory.

use std::io;
use std::path::Path;

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use baoctl_core::files::{file_error, read_if_exists, write_private};
use baoctl_platform::{Result, refused};

/// Writes a value to a private file, which is replaced whole.
pub(crate) fn write(path: &Path, value: &impl Serialize) -> Result<()> {
    let mut bytes = serde_json::to_vec_pretty(value)
        .map_err(|error| file_error("write", path)(io::Error::other(error)))?;
    bytes.push(b'\n');
    Ok(write_private(path, &bytes)?)
}

/// Reads a value; `None` if the file does not exist.
pub(crate) fn read<T: DeserializeOwned>(path: &Path) -> Result<Option<T>> {
    read_translated(path, |_| ())
}

/// Reads a value that an earlier release may have written with other names.
pub(super) fn read_translated<T: DeserializeOwned>(
    path: &Path,
    translate: fn(&mut Value),
) -> Result<Option<T>> {
    let parsed = read_if_exists(path)?.map(|bytes| {
        let mut value = serde_json::from_slice(&bytes)?;
        translate(&mut value);
        serde_json::from_value(value)
    });
    parsed.transpose().map_err(|error| {
        let path = path.display();
        refused!("cannot read {path}: it is damaged or from another version of baoctl: {error}")
    })
}
