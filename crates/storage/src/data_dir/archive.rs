//! Archives, known by their content: tar, also in gzip or zstd, and zip.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek};

use flate2::read::{DeflateDecoder, MultiGzDecoder};
use rawzip::{CompressionMethod, ZipArchive};

use super::members::{Member, MemberVisitor, strip_start};
use super::tarball::{self, TarInput};
use crate::error::{Result, StorageError};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    Tar,
    Gzip,
    Zstd,
    Zip,
}

impl Format {
    /// Bytes that tell the format.
    const HEAD: u64 = 512;

    /// Tells the format by the first bytes.
    pub fn of(head: &[u8]) -> Option<Self> {
        match head {
            _ if head.get(..512).is_some_and(has_checksum) => Some(Self::Tar),
            [0x1f, 0x8b, ..] => Some(Self::Gzip),
            // `pzstd` begins with a frame that is skipped.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Some(Self::Zstd),
            [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] => Some(Self::Zip),
            _ => None,
        }
    }
}

/// True for the header of a member, by its checksum.
pub fn has_checksum(head: &[u8]) -> bool {
    head.len() == 512 && {
        let mut header = tar::Header::from_byte_slice(head).clone();
        let stored = header.cksum().ok();
        header.set_cksum();
        stored.is_some() && stored == header.cksum().ok()
    }
}

/// An archive that can be read several times.
#[derive(Debug)]
pub struct Archive {
    file: File,
    format: Format,
}

impl Archive {
    pub const fn new(file: File, format: Format) -> Self {
        Self { file, format }
    }

    /// Returns the contents of a compressed file that is no tar file; `None` if it has members.
    pub(crate) fn open_single(&self) -> io::Result<Option<impl Read + use<>>> {
        let mut head = Vec::new();
        self.open_tar()?.take(Format::HEAD).read_to_end(&mut head)?;
        let has_members = self.format == Format::Zip || has_checksum(&head);
        (!has_members).then(|| self.open_tar()).transpose()
    }

    /// True if it cannot be read to its end.
    pub(crate) fn is_damaged(&self) -> bool {
        match self.format {
            Format::Tar | Format::Zip => self.for_each(&mut |_| Ok(())).is_err(),
            Format::Gzip | Format::Zstd => {
                let read = |mut it| io::copy(&mut it, &mut io::sink());
                self.open_tar().and_then(read).is_err()
            }
        }
    }

    fn rewind(&self) -> io::Result<File> {
        let mut file = self.file.try_clone()?;
        file.rewind()?;
        Ok(file)
    }

    fn open_tar(&self) -> io::Result<TarInput<'static>> {
        let file = self.rewind()?;
        Ok(match self.format {
            Format::Gzip => TarInput::stream(MultiGzDecoder::new(file)),
            Format::Zstd => TarInput::stream(zstd::Decoder::new(file)?),
            Format::Tar | Format::Zip => TarInput::File(BufReader::with_capacity(1 << 18, file)),
        })
    }

    /// Calls `each` with every member that is no directory.
    pub fn for_each(&self, each: MemberVisitor<'_>) -> Result<()> {
        let unreadable = |error: io::Error| StorageError::broken(error, 0, 0);
        match self.format {
            Format::Zip => for_each_in_zip(self.rewind().map_err(unreadable)?, each),
            _ => tarball::for_each(self.open_tar().map_err(unreadable)?, each),
        }
    }
}

fn for_each_in_zip(file: File, each: MemberVisitor<'_>) -> Result<()> {
    let mut buffer = vec![0; rawzip::MAX_CENTRAL_DIRECTORY_RECORD_SIZE];
    let archive =
        ZipArchive::from_file(file, &mut buffer).map_err(|it| StorageError::broken(it, 0, 0))?;
    let (mut records, mut files, mut offset) = (archive.entries(&mut buffer), 0, 0);
    while let Some(record) = records
        .next_entry()
        .map_err(|it| StorageError::broken(it, offset, files))?
    {
        (files, offset) = (files + 1, record.local_header_offset());
        let mut path = record.file_path().as_bytes().to_vec();
        // Windows PowerShell writes backslashes.
        if !path.contains(&b'/') {
            path.iter_mut()
                .filter(|it| **it == b'\\')
                .for_each(|it| *it = b'/');
        }
        if path.ends_with(b"/") {
            continue;
        }
        let size = record.uncompressed_size_hint();
        let mut copy = |into: &mut dyn io::Write, most: u64| {
            let entry = archive.get_entry(record.wayfinder());
            let entry = entry.map_err(io::Error::other)?;
            let plain: Box<dyn Read> = match record.compression_method() {
                _ if record.flags().is_encrypted() => return Err(unpack_first("a password")),
                CompressionMethod::STORE => Box::new(entry.reader()),
                CompressionMethod::DEFLATE => Box::new(DeflateDecoder::new(entry.reader())),
                other => return Err(unpack_first(&format!("the compression {other}"))),
            };
            let verified = entry.verifying_reader(plain);
            io::copy(&mut verified.take(most.min(size.saturating_add(1))), into)
        };
        each(Member {
            path: strip_start(&path),
            special: record.mode().is_symlink().then_some("symbolic link"),
            size,
            position: (offset, files),
            copy: &mut copy,
        })?;
    }
    // Archives without Zip64 count in 16 bits.
    if files < archive.entries_hint() {
        let problem = "its list of files is cut off";
        return Err(StorageError::broken(problem, offset, files));
    }
    Ok(())
}

fn unpack_first(what: &str) -> io::Error {
    let why = format!("the zip file has {what}, which baoctl does not read: unpack it first");
    io::Error::new(io::ErrorKind::Unsupported, why)
}
