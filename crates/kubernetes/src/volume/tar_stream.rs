//! Monitors a tar stream: counts its files and checks that it is complete.

use baoctl_storage::data_dir::has_checksum;

const BLOCK: usize = 512;

/// Follows a tar stream by its headers.
#[derive(Debug, Default)]
pub(crate) struct TarMonitor {
    header: Vec<u8>,
    /// Remaining bytes of the current file's contents, with padding.
    skip: u64,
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

    fn read_header(&mut self) {
        if self.header.iter().all(|byte| *byte == 0) {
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
                self.files += u64::from(header.entry_type().is_file());
            }
            _ => self.problem = Some(format!("no header after {} files", self.files)),
        }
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
        let mut tar = tar::Builder::new(Vec::new());
        for (name, length) in [("core/_a", 0), ("core/_b", 512), ("core/_c", 700)] {
            let mut header = tar::Header::new_gnu();
            header.set_size(length);
            let contents = vec![0; usize::try_from(length).unwrap()];
            tar.append_data(&mut header, name, contents.as_slice())
                .unwrap();
        }
        tar.into_inner().unwrap()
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
