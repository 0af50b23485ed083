//! Reads chosen entries of a copy, and opens no other file.

use std::path::Path;

use super::chunk::check_size;
use super::copy::{Container, DataCopy};
use super::entry::decode;
use super::walk::FileReader;
use crate::error::{DataFileProblem, Result, StorageError};
use crate::key::{TEMP_SUFFIX, path_to_key};
use baoctl_core::files::file_error;

impl DataCopy {
    /// Calls `each` with the key and the value of the wanted entries, in any order.
    ///
    /// `wants` also gets directories, which end with a slash.
    pub fn select(
        &self,
        wants: &dyn Fn(&str) -> bool,
        each: &mut dyn FnMut(&str, &[u8]) -> Result<()>,
    ) -> Result<()> {
        let (mut content, mut value) = (Vec::new(), Vec::new());
        let mut add = |key: &str, content: &[u8]| {
            value.clear();
            match decode(content, &mut value) {
                Ok(()) => each(key, &value),
                // A server ignores empty files and unfinished writes.
                Err(_) if content.is_empty() || key.ends_with(TEMP_SUFFIX) => Ok(()),
                Err(problem) => Err(StorageError::data_file(key, problem)),
            }
        };
        match &self.container {
            Container::Directory(top) => {
                let (root, mut reader) = (top.join(self.root()), FileReader::default());
                walk(&root, wants, &mut |key, path| {
                    let read = reader.read(&root, path);
                    let read = read.map_err(file_error("read", &root.join(path)))?;
                    add(key, read.map_err(|it| StorageError::data_file(key, it))?)
                })
            }
            Container::Archive(archive) => archive.for_each(&mut |member| {
                let path = String::from_utf8_lossy(member.path);
                let key = path.strip_prefix(self.root()).map(path_to_key);
                let Some(key) = key.transpose()?.flatten().filter(|it| wants(it)) else {
                    return Ok(());
                };
                let refuse = |problem| StorageError::data_file(&*path, problem);
                if let Some(kind) = member.special {
                    return Err(refuse(DataFileProblem::NotAFile(kind)));
                }
                check_size(member.size).map_err(refuse)?;
                content.clear();
                (member.copy)(&mut content, u64::MAX)
                    .map_err(file_error("read", Path::new(&*path)))?;
                add(&key, &content)
            }),
        }
    }
}

/// Calls `each` with the key and the relative path of the wanted files below `root`.
fn walk(
    root: &Path,
    wants: &dyn Fn(&str) -> bool,
    each: &mut dyn FnMut(&str, &str) -> Result<()>,
) -> Result<()> {
    let mut pending = vec![String::new()];
    while let Some(prefix) = pending.pop() {
        // The caller may have found what it needs meanwhile.
        if !wants(&prefix) {
            continue;
        }
        let directory = root.join(&prefix);
        for child in std::fs::read_dir(&directory).map_err(file_error("list", &directory))? {
            let child = child.map_err(file_error("list", &directory))?;
            let kind = child.file_type().map_err(file_error("list", &directory))?;
            let name = format!("{prefix}{}", child.file_name().to_string_lossy());
            let (below, key) = (format!("{name}/"), path_to_key(&name)?);
            let key = key.filter(|it| wants(it));
            if kind.is_dir() {
                pending.extend(wants(&below).then_some(below));
            } else if kind.is_file() {
                key.map_or(Ok(()), |key| each(&key, &name))?;
            } else if key.is_some() || wants(&below) {
                let problem = DataFileProblem::NotAFile("symbolic link or special file");
                return Err(StorageError::data_file(name, problem));
            }
        }
    }
    Ok(())
}
