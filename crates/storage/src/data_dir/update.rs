//! Updates an older archive of a data directory with the files that changed since.

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, BufReader, Read, Write};
use std::path::Path;

use itertools::Itertools;

use super::read::create_manifest;
use super::types::{DataSource, ReadOptions, SourceState};
use crate::digests::{DigestList, DigestSource};
use crate::error::Result;
use crate::key::key_to_path;
use baoctl_core::files::{PrivateFile, file_error};
use baoctl_core::model::SilentMeter;

/// Finds the files that are missing or different in the archive `base`.
///
/// Returns their paths and their size in bytes.
pub fn find_stale_files(base: &Path, wanted: &DigestList) -> Result<(Vec<String>, u64)> {
    let tar = File::open(base).map_err(file_error("open", base))?;
    let tar = DataSource::Tar(Box::new(tar));
    let (archived, _) = create_manifest(tar, &ReadOptions::new(SourceState::Live), &SilentMeter)?;
    let (mut paths, mut bytes) = (Vec::new(), 0);
    let (mut all, mut key) = (wanted.digests(), String::new());
    while let Some(digest) = all.next_digest(&mut key)? {
        if archived.get(&key) != Some(digest) {
            paths.push(key_to_path(&key)?);
            bytes += digest.bytes;
        }
    }
    Ok((paths, bytes))
}

/// Merges two archives into `to`: the files of `news`, and the other `wanted` files of `base`.
///
/// It does not compare digests: the reader of the archive checks it with the manifest.
pub fn merge_archives(base: &Path, news: &Path, wanted: &DigestList, to: &Path) -> Result<()> {
    let mut kept: HashSet<_> = wanted.keys().map(|key| key_to_path(&key)).try_collect()?;
    let open = |path| File::open(path).map(|it| BufReader::with_capacity(1 << 18, it));
    write_archive(to, |tar| {
        append(open(news)?, tar, |path| {
            kept.remove(path);
            true
        })?;
        append(open(base)?, tar, |path| kept.contains(path))
    })
}

/// Writes several archives in a row as one.
pub fn join_archives(archives: &[u8], to: &Path) -> Result<()> {
    write_archive(to, |tar| append(archives, tar, |_| true))
}

fn write_archive(
    to: &Path,
    append_all: impl FnOnce(&mut tar::Builder<PrivateFile>) -> io::Result<()>,
) -> Result<()> {
    let mut tar = tar::Builder::new(PrivateFile::create(to)?);
    let file = append_all(&mut tar).and_then(|()| tar.into_inner());
    Ok(file.map_err(file_error("write", to))?.publish()?)
}

fn append(
    from: impl Read,
    tar: &mut tar::Builder<impl Write>,
    mut takes: impl FnMut(&str) -> bool,
) -> io::Result<()> {
    let mut archive = tar::Archive::new(from);
    archive.set_ignore_zeros(true);
    for member in archive.entries()? {
        let member = member?;
        let path = member.path()?.into_owned();
        let name = path.to_string_lossy();
        if member.header().entry_type().is_file() && takes(name.trim_start_matches("./")) {
            let mut header = member.header().clone();
            tar.append_data(&mut header, &path, member)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::digests::Digest;

    fn tar(path: &Path, files: &[(&str, &str)]) {
        let mut tar = tar::Builder::new(File::create(path).unwrap());
        for (name, text) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(text.len() as u64);
            header.set_mode(0o600);
            tar.append_data(&mut header, name, text.as_bytes()).unwrap();
        }
        tar.finish().unwrap();
    }

    fn value(text: &str) -> String {
        String::from_utf8(super::super::encode(text.as_bytes())).unwrap()
    }

    #[test]
    fn merged_archive_has_changed_files_and_keeps_the_others() {
        let directory = tempfile::tempdir().unwrap();
        let at = |name: &str| directory.path().join(name);
        let long = format!("logical/{}/_x", "d".repeat(150));
        let (one, two, new) = (value("one"), value("two"), value("new"));
        tar(
            &at("base"),
            &[
                ("./core/_a", &one),
                ("b/_gone", &two),
                ("b/_c", &one),
                (&long, &two),
            ],
        );
        let mut wanted = DigestList::default();
        for (key, text) in [
            ("core/a", &one),
            ("b/c", &new),
            ("b/more", &two),
            (long.replace("/_x", "/x").as_str(), &two),
        ] {
            wanted.push(key, Digest::of(text.as_bytes())).unwrap();
        }
        wanted.sort().unwrap();
        let (paths, bytes) = find_stale_files(&at("base"), &wanted).unwrap();
        assert_eq!(paths, ["b/_c", "b/_more"]);
        assert_eq!(bytes, (new.len() + two.len()) as u64);

        tar(&at("news"), &[("b/_c", &new), ("b/_more", &two)]);
        merge_archives(&at("base"), &at("news"), &wanted, &at("whole")).unwrap();
        assert_eq!(
            find_stale_files(&at("whole"), &wanted).unwrap(),
            (Vec::new(), 0)
        );
        let whole = DataSource::Tar(Box::new(File::open(at("whole")).unwrap()));
        let (found, _) =
            create_manifest(whole, &ReadOptions::new(SourceState::Live), &SilentMeter).unwrap();
        assert!(found == wanted, "and nothing else");
    }
}
