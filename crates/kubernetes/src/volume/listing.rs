//! The output of `manifest.sh`, parsed into digests.
//!
//! Programs differ in how they print a name with a line feed or a backslash in it. So the script
//! prints each name before they do, and each way of printing it is recognised for certain.

use crate::api::exec::ScriptExit;
use baoctl_platform::{Error, Result, bail, ensure, is_pebbledb_file, refused};
use baoctl_storage::key::{TEMP_SUFFIX, name_file, path_to_key, split};
use baoctl_storage::{DataFileProblem, Digest, DigestList, SourceState, StorageError};

/// The lock of a running server.
const LOCK: &str = "core/lock";
/// The migration lock.
pub(crate) const MIGRATION_LOCK: &str = "core/migration";

/// A manifest, or the reason why it is incomplete.
#[derive(Debug)]
pub(crate) enum Listing {
    /// Nothing changed meanwhile.
    Complete(DigestList),
    /// Files changed or vanished. The list has the others, if those are known for certain.
    Changed(Option<DigestList>, String),
}

/// Counts the names that end in a piece of the output.
pub(crate) fn count_names(piece: &[u8]) -> u64 {
    piece.split(|byte| *byte == 0).skip(1).map(|_| 1).sum()
}

/// Parses the output as the data directory of `storage "file"`.
pub(crate) fn parse_manifest(out: &[u8], phase: SourceState, exit: &ScriptExit) -> Result<Listing> {
    let mut list = DigestList::default();
    let mut changed: Option<String> = None;
    let codes = parse(out, &mut |path, digest| {
        let path = std::str::from_utf8(path).map_err(|_| {
            StorageError::data_file(String::from_utf8_lossy(path), DataFileProblem::NotUtf8)
        })?;
        let Some(key) = path_to_key(path)? else {
            return Ok(());
        };
        if key == LOCK || (phase == SourceState::Live && key.ends_with(TEMP_SUFFIX)) {
            return Ok(());
        }
        match digest {
            Some(digest) if key == MIGRATION_LOCK && digest.bytes > 0 => {}
            Some(digest) => list.push(&key, digest)?,
            None => changed = Some(format!("{key} changed")),
        }
        Ok(())
    })?;
    list.sort()?;
    check_errors(exit)?;
    if codes != [0, 0, 0] {
        // A directory vanished while it was listed: what else is missing is unknown.
        return Ok(Listing::Changed(None, incomplete(exit)));
    }
    Ok(match changed {
        None => Listing::Complete(list),
        Some(what) => Listing::Changed(Some(list), what),
    })
}

/// Parses the output as any files, by path.
///
/// A file that changes meanwhile counts as empty if no server gives such a name: a log grows all
/// the time.
pub(crate) fn parse_files(out: &[u8], exit: &ScriptExit) -> Result<DigestList> {
    let mut files = DigestList::default();
    let codes = parse(out, &mut |path, digest| {
        let path = name_file(path);
        let (_, name) = split(&path);
        let digest = match digest {
            Some(digest) => digest,
            None if name.starts_with('_') || is_pebbledb_file(name) => {
                bail!(
                    "{path} changes while it is read; find out what writes to it, stop that and try again"
                );
            }
            None => Digest::of(b""),
        };
        Ok(files.push(&path, digest)?)
    })?;
    check_errors(exit)?;
    ensure!(codes == [0, 0, 0], "{}", incomplete(exit));
    files.sort()?;
    Ok(files)
}

fn incomplete(exit: &ScriptExit) -> String {
    format!("the listing is incomplete: {}", exit.last_lines())
}

/// Refuses errors of the programs, except for files that vanished.
fn check_errors(exit: &ScriptExit) -> Result<()> {
    let mut errors = exit.stderr.lines().filter(|line| !line.trim().is_empty());
    match errors.find(|line| !line.contains("No such file")) {
        None => Ok(()),
        Some(bad) => Err(refused!(
            "cannot read the whole data directory: {}",
            bad.trim()
        )),
    }
}

/// Receives a path, with a digest if the file did not change meanwhile.
type EachFile<'a> = dyn FnMut(&[u8], Option<Digest>) -> Result<()> + 'a;

/// Calls `file` for each file in the output; returns the exit codes at its end.
fn parse(out: &[u8], file: &mut EachFile<'_>) -> Result<[u64; 3]> {
    let mut cursor = Cursor { rest: out };
    if let Some(odd) = cursor.name().filter(|name| !name.is_empty()) {
        let path = String::from_utf8_lossy(plain(odd)).into_owned();
        let problem = DataFileProblem::NotAFile("link or special file");
        return Err(StorageError::data_file(path, problem).into());
    }
    while cursor.take(b"batch ") {
        let count = cursor.number().filter(|_| cursor.take(b"\n"));
        let count = count.ok_or_else(|| cursor.syntax_error())?;
        let mut names = Vec::new();
        for _ in 0..count {
            names.push(cursor.name().ok_or_else(|| cursor.syntax_error())?);
        }
        let before: Vec<_> = names.iter().map(|name| cursor.stat(name)).collect();
        let sums: Vec<_> = names.iter().map(|name| cursor.sum(name)).collect();
        let after: Vec<_> = names.iter().map(|name| cursor.stat(name)).collect();
        if !cursor.take(b"end\n") {
            return Err(cursor.syntax_error());
        }
        for (index, name) in names.iter().enumerate() {
            let stat = before[index].filter(|it| Some(*it) == after[index]);
            let found = stat.zip(sums[index]);
            let digest = found.map(|([bytes, ..], sha256)| Digest { bytes, sha256 });
            file(plain(name), digest)?;
        }
    }
    cursor.codes().ok_or_else(|| cursor.syntax_error())
}

fn plain(name: &[u8]) -> &[u8] {
    name.strip_prefix(b"./").unwrap_or(name)
}

/// Size, inode and time of change, as `stat` prints them. A replaced file has another inode.
type Stat = [u64; 3];

struct Cursor<'out> {
    rest: &'out [u8],
}

impl<'out> Cursor<'out> {
    fn take(&mut self, text: &[u8]) -> bool {
        let found = self.rest.strip_prefix(text);
        self.rest = found.unwrap_or(self.rest);
        found.is_some()
    }

    fn name(&mut self) -> Option<&'out [u8]> {
        let end = self.rest.iter().position(|byte| *byte == 0)?;
        let name = &self.rest[..end];
        self.rest = &self.rest[end + 1..];
        Some(name)
    }

    fn number(&mut self) -> Option<u64> {
        let digits = self.rest.iter().take_while(|byte| byte.is_ascii_digit());
        let (number, rest) = self.rest.split_at(digits.count());
        let number = std::str::from_utf8(number).ok()?.parse().ok()?;
        self.rest = rest;
        Some(number)
    }

    /// Reads one line; takes nothing if it is about another file, because this one vanished.
    fn line<T>(&mut self, read: impl FnOnce(&mut Self) -> Option<T>) -> Option<T> {
        let start = self.rest;
        let read = read(self);
        if read.is_none() {
            self.rest = start;
        }
        read
    }

    fn stat(&mut self, name: &[u8]) -> Option<Stat> {
        self.line(|cursor| {
            let mut number = || cursor.number().filter(|_| cursor.take(b" "));
            let stat = [number()?, number()?, number()?];
            (cursor.take(name) && cursor.take(b"\n")).then_some(stat)
        })
    }

    fn sum(&mut self, name: &[u8]) -> Option<[u8; 32]> {
        self.line(|cursor| {
            let escaped = cursor.take(b"\\");
            let mut sha256 = [0; 32];
            let digits = cursor.rest.get(..64)?;
            hex::decode_to_slice(digits, &mut sha256).ok()?;
            cursor.rest = &cursor.rest[64..];
            cursor.take(b"  ").then_some(())?;
            let is_named = if escaped {
                // Some programs escape carriage returns as well, some do not.
                cursor.take(&escape(name, true)) || cursor.take(&escape(name, false))
            } else {
                cursor.take(name)
            };
            (is_named && cursor.take(b"\n")).then_some(sha256)
        })
    }

    /// Reads the exit codes of both searches and of the work on the files.
    fn codes(&mut self) -> Option<[u64; 3]> {
        self.take(b"codes ").then_some(())?;
        let odd = self.number().filter(|_| self.take(b" "))?;
        let found = self.number().filter(|_| self.take(b" "))?;
        let worked = self.number().filter(|_| self.take(b"\n"))?;
        self.rest.is_empty().then_some([odd, found, worked])
    }

    fn syntax_error(&self) -> Error {
        let next = &self.rest[..self.rest.len().min(60)];
        refused!(
            "unexpected output of the file listing at {:?}; the programs in that image may differ too much: name another image with --helper-image",
            String::from_utf8_lossy(next)
        )
    }
}

fn escape(name: &[u8], returns: bool) -> Vec<u8> {
    let mut spelt = Vec::with_capacity(name.len() + 2);
    for byte in name {
        match byte {
            b'\\' => spelt.extend_from_slice(b"\\\\"),
            b'\n' => spelt.extend_from_slice(b"\\n"),
            b'\r' if returns => spelt.extend_from_slice(b"\\r"),
            byte => spelt.push(*byte),
        }
    }
    spelt
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn log_that_grows_beside_a_pebbledb_store_is_not_part_of_it() {
        let sum = "0".repeat(64);
        let listed = |name: &str| {
            let out = format!(
                "\0batch 1\n./{name}\x003 9 1 ./{name}\n{sum}  ./{name}\n4 9 1 ./{name}\nend\ncodes 0 0 0\n"
            );
            let exit = ScriptExit {
                code: 0,
                stderr: String::new(),
            };
            parse_files(out.as_bytes(), &exit)
        };
        for name in ["audit.log", "2026-11-28.log", "logs/openbao.1"] {
            let found = listed(name).unwrap();
            assert_eq!((found.len(), found.get(name)), (1, Some(Digest::of(b""))));
        }
        for name in ["000002.log", "pebbledb/CURRENT", "core/_keyring"] {
            let said = listed(name).unwrap_err().to_string();
            assert!(said.contains("find out what writes to it"), "{said}");
        }
    }
}
