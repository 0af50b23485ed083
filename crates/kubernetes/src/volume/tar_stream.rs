//! Monitors a tar stream: keeps and counts the files of entries, and checks that it is complete.

use baoctl_storage::data_dir::has_checksum;
use baoctl_storage::key::path_to_key;

const BLOCK: usize = 512;

/// What becomes of the blocks that follow a header.
#[derive(Debug, Default, PartialEq, Eq)]
enum Contents {
    #[default]
    Kept,
    Dropped,
    /// They have the name of the next file.
    Name,
}

/// True if a server may have written this file. Any other may have keys in plain text.
fn is_entry_file(path: &[u8]) -> bool {
    !matches!(path_to_key(&String::from_utf8_lossy(path)), Ok(None))
}

/// Follows a tar stream by its headers. Not each `tar` in a pod can leave out files by their names.
#[derive(Debug, Default)]
pub(crate) struct TarMonitor {
    header: Vec<u8>,
    /// Remaining bytes of the current file's contents, with padding.
    skip: u64,
    contents: Contents,
    /// The header and the blocks of a long name, until its file begins.
    long_name: Vec<u8>,
    /// True after a header of the pax format: the name in the next header may be cut off.
    is_extended: bool,
    kept: Vec<u8>,
    zero_blocks: u32,
    files: u64,
    problem: Option<String>,
}

impl TarMonitor {
    /// Takes the next piece; returns how many files begin in it.
    pub fn feed(&mut self, mut piece: &[u8]) -> u64 {
        let before = self.files;
        while !piece.is_empty() && self.problem.is_none() {
            if self.skip > 0 {
                let length =
                    usize::try_from(self.skip).map_or(piece.len(), |it| it.min(piece.len()));
                self.skip -= length as u64;
                match self.contents {
                    Contents::Kept => self.kept.extend(&piece[..length]),
                    Contents::Name => self.long_name.extend(&piece[..length]),
                    Contents::Dropped => {}
                }
                piece = &piece[length..];
                continue;
            }
            let length = (BLOCK - self.header.len()).min(piece.len());
            self.header.extend_from_slice(&piece[..length]);
            piece = &piece[length..];
            if self.header.len() == BLOCK {
                self.read_header();
                self.header.clear();
            }
        }
        self.files - before
    }

    /// Returns the stream since the last call, without the files that no server wrote.
    pub fn take_kept(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.kept)
    }

    fn read_header(&mut self) {
        if self.header.iter().all(|byte| *byte == 0) {
            self.kept.extend(&self.header);
            self.zero_blocks += 1;
            return;
        }
        if self.zero_blocks > 0 {
            self.problem = Some("data after the end-of-archive marker".to_owned());
            return;
        }
        let header = tar::Header::from_byte_slice(&self.header);
        match header.entry_size() {
            Ok(size) if has_checksum(&self.header) => {
                self.skip = size.next_multiple_of(BLOCK as u64);
                self.begin_member();
            }
            _ => self.problem = Some(format!("no header after {} files", self.files)),
        }
    }

    fn begin_member(&mut self) {
        let header = tar::Header::from_byte_slice(&self.header);
        let (kind, long_name) = (header.entry_type(), std::mem::take(&mut self.long_name));
        let is_cut = std::mem::replace(&mut self.is_extended, kind.is_pax_local_extensions());
        let is_entry = match long_name.get(BLOCK..) {
            Some(name) => is_entry_file(name),
            None => is_cut || is_entry_file(&header.path_bytes()),
        };
        self.contents = if kind.is_gnu_longname() {
            self.long_name.extend(&self.header);
            Contents::Name
        } else if kind.is_file() && !is_entry {
            Contents::Dropped
        } else {
            self.kept.extend(long_name.iter().chain(&self.header));
            self.files += u64::from(kind.is_file());
            Contents::Kept
        };
    }

    /// Returns an error unless the end-of-archive marker came.
    pub fn check_end(&self) -> Result<(), String> {
        match &self.problem {
            Some(problem) => Err(problem.clone()),
            None if self.zero_blocks < 2 => Err(format!(
                "it ends after {} files without the end-of-archive marker",
                self.files
            )),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn archive() -> Vec<u8> {
        archive_of(&[("core/_a", 0), ("core/_b", 512), ("core/_c", 700)])
    }

    fn archive_of(files: &[(&str, u64)]) -> Vec<u8> {
        let mut tar = tar::Builder::new(Vec::new());
        for &(name, length) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(length);
            let contents = vec![0; usize::try_from(length).unwrap()];
            tar.append_data(&mut header, name, contents.as_slice())
                .unwrap();
        }
        tar.into_inner().unwrap()
    }

    #[test]
    fn files_that_no_server_wrote_are_left_out_at_any_depth() {
        let long = ["_entry", "init.json"].map(|it| format!("_{}/{it}", "a".repeat(600)));
        let entries = [("core/_a", 700), (&*long[0], 3)];
        let others = [("keys/init.json", 700), (&*long[1], 512)];
        let whole = archive_of(&[others[0], entries[0], others[1], entries[1], others[0]]);
        for size in [1, 100, 512, 4096] {
            let (mut monitor, mut kept) = (TarMonitor::default(), Vec::new());
            for piece in whole.chunks(size) {
                monitor.feed(piece);
                kept.extend(monitor.take_kept());
            }
            monitor.check_end().unwrap();
            assert!(kept == archive_of(&entries), "{size}");
        }
    }

    #[test]
    fn truncated_tar_is_detected_at_every_cut() {
        let whole = archive();
        for size in [1, 100, 512, 4096] {
            let mut monitor = TarMonitor::default();
            let files: u64 = whole.chunks(size).map(|piece| monitor.feed(piece)).sum();
            assert_eq!(files, 3);
            monitor.check_end().unwrap();
        }
        for cut in (0..whole.len()).step_by(64) {
            let mut monitor = TarMonitor::default();
            monitor.feed(&whole[..cut]);
            assert!(monitor.check_end().is_err(), "{cut}");
        }
    }

    #[test]
    fn tar_stream_with_noise_or_trailing_data_is_refused() {
        let mut monitor = TarMonitor::default();
        monitor.feed(&[7; 2048]);
        assert!(monitor.check_end().is_err());
        let mut more = archive();
        more.extend(archive());
        let mut monitor = TarMonitor::default();
        monitor.feed(&more);
        assert!(monitor.check_end().is_err());
    }
}
