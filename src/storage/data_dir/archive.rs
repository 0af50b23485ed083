//! Archives, known by their content: tar, also in gzip or zstd, and zip.

use std::fs::File;
use std::io::{self, BufReader, Read, Seek};

use flate2::read::{DeflateDecoder, MultiGzDecoder};
use rawzip::{CompressionMethod, ZipArchive};

use super::members::{Member, MemberVisitor, strip_start};
use super::tarball::{self, TarInput};
use crate::storage::error::{Result, StorageError};

/// The first bytes of formats that are not read, with what makes a readable file of them.
const OTHER_FORMATS: [(&[u8], &str, &str); 9] = [
    (b"\xfd7zXZ", "xz", "xz -d"),
    (b"BZh", "bzip2", "bzip2 -d"),
    (b"\x04\x22\x4d\x18", "lz4", "lz4 -d"),
    (b"7z\xbc\xaf", "7z", "7z x"),
    (b"Rar!", "rar", "unrar x"),
    (b"age-encryption", "age", "age -d"),
    (b"-----BEGIN AGE", "age", "age -d"),
    (b"-----BEGIN PGP", "PGP", "gpg -d"),
    (b"Salted__", "OpenSSL", "openssl enc -d"),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Format {
    Tar,
    Gzip,
    Zstd,
    Zip,
}

impl Format {
    /// Bytes that tell the format.
    pub(super) const HEAD: u64 = 512;

    /// Tells the format by the first bytes. The error never quotes them.
    pub(super) fn of(head: &[u8]) -> Result<Self, String> {
        let other = OTHER_FORMATS.iter().find(|it| head.starts_with(it.0));
        match head {
            _ if has_checksum(head) => Ok(Self::Tar),
            [0x1f, 0x8b, ..] => Ok(Self::Gzip),
            // `pzstd` begins with a frame that is skipped.
            [0x28, 0xb5, 0x2f, 0xfd, ..] | [0x50..=0x5f, 0x2a, 0x4d, 0x18, ..] => Ok(Self::Zstd),
            [b'P', b'K', 3, 4, ..] | [b'P', b'K', 5, 6, ..] => Ok(Self::Zip),
            [] => Err("it is empty".to_owned()),
            _ if let Some((_, name, command)) = other => Err(format!(
                "baoctl does not read the format {name}: use `{command}` first"
            )),
            _ => Err("it is no directory and no tar, gzip, zstd or zip file".to_owned()),
        }
    }
}

/// True for the header of a member, by its checksum.
pub(crate) fn has_checksum(head: &[u8]) -> bool {
    head.len() == 512 && {
        let mut header = tar::Header::from_byte_slice(head).clone();
        let stored = header.cksum().ok();
        header.set_cksum();
        stored.is_some() && stored == header.cksum().ok()
    }
}

/// An archive that can be read several times.
#[derive(Debug)]
pub(super) struct Archive {
    file: File,
    format: Format,
}

impl Archive {
    /// Tells the format of a file, and refuses one that is not read.
    pub(super) fn open(file: File) -> Result<Self, String> {
        let format = Format::Tar;
        let mut archive = Self { file, format };
        archive.format = Format::of(&archive.read_head()?)?;
        if matches!(archive.format, Format::Gzip | Format::Zstd)
            && !has_checksum(&archive.read_head()?)
        {
            return Err("it is compressed, but what it holds is no tar file".to_owned());
        }
        Ok(archive)
    }

    /// Reads the first bytes, after the compression.
    fn read_head(&self) -> Result<Vec<u8>, String> {
        let mut head = Vec::new();
        let read = self
            .open_tar()
            .and_then(|it| it.take(Format::HEAD).read_to_end(&mut head));
        read.map_err(|error| format!("it cannot be read: {error}"))?;
        Ok(head)
    }

    /// True unless it begins as a Raft snapshot does; `None` if it cannot be read.
    pub(super) fn is_no_snapshot(&self) -> Option<bool> {
        let head = self.read_head().ok()?;
        Some(!head.starts_with(b"meta.json\0") && !head.starts_with(b"state.bin\0"))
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
    pub(super) fn for_each(&self, each: MemberVisitor<'_>) -> Result<()> {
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
        let mut read = |into: &mut Vec<u8>| {
            let entry = archive.get_entry(record.wayfinder());
            let entry = entry.map_err(io::Error::other)?;
            let plain: Box<dyn Read> = match record.compression_method() {
                _ if record.flags().is_encrypted() => return Err(unpack_first("a password")),
                CompressionMethod::STORE => Box::new(entry.reader()),
                CompressionMethod::DEFLATE => Box::new(DeflateDecoder::new(entry.reader())),
                other => return Err(unpack_first(&format!("the compression {other}"))),
            };
            let verified = entry.verifying_reader(plain);
            verified.take(size + 1).read_to_end(into)
        };
        each(Member {
            path: strip_start(&path),
            special: record.mode().is_symlink().then_some("symbolic link"),
            size,
            position: (offset, files),
            read: &mut read,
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
