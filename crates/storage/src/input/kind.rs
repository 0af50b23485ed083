//! Tells what a file is by its first bytes. No message quotes them.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use flate2::read::GzDecoder;

use crate::bolt::MAGIC;
use crate::data_dir::archive::Format;

/// Bytes that tell the kind, also through gzip.
pub(super) const HEAD: u64 = 4096;

/// A format that another program must open: its name, that program, and its further arguments.
type ForeignFormat = [&'static str; 3];

const AGE: ForeignFormat = ["age", "age -d", " -i KEY_FILE"];
const PGP: ForeignFormat = ["PGP", "gpg -d", ""];
const OPENSSL: ForeignFormat = ["OpenSSL", "openssl enc -d", " -aes-256-cbc -pbkdf2 -in"];
/// GNU reads `-i` as "skip carriage returns", and macOS as "this file".
const BASE64: ForeignFormat = ["base64", "base64 -d", " -i"];
const FOREIGN: [(&[u8], ForeignFormat); 11] = [
    (b"\xfd7zXZ", ["xz", "xz -d", " -c"]),
    (b"BZh", ["bzip2", "bzip2 -d", " -c"]),
    (b"\x04\x22\x4d\x18", ["lz4", "lz4 -d", " -c"]),
    (b"7z\xbc\xaf", ["7z", "7z x", ""]),
    (b"Rar!", ["rar", "unrar x", ""]),
    (b"age-encryption", AGE),
    (b"-----BEGIN AGE", AGE),
    (b"-----BEGIN PGP MESSAGE", PGP),
    (b"Salted__", OPENSSL),
    (b"U2FsdGVkX1", ["OpenSSL", "openssl enc -d -a", OPENSSL[2]]),
    (b"{\n\t\"data\": \"ENC[", ["sops", "sops -d", ""]),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FileKind {
    /// A snapshot as a server writes it.
    Snapshot,
    /// A bbolt file, as `vault.db` is.
    Store,
    Packed(Format),
    Foreign(ForeignFormat),
    /// A gzip file that a program has saved as Unicode text.
    Garbled,
    Empty,
    Unknown,
}

pub(super) fn read_head(from: impl Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    from.take(HEAD).read_to_end(&mut head)?;
    Ok(head)
}

/// True for the beginning of a snapshot, a store or an archive in base64.
fn is_data_in_base64(head: &[u8]) -> bool {
    let mut text = head.to_vec();
    text.retain(|it| !it.is_ascii_whitespace());
    text.truncate(text.len() / 4 * 4);
    let kind = base64_simd::STANDARD
        .decode_to_vec(text)
        .map(|it| FileKind::of(&it));
    matches!(
        kind,
        Ok(FileKind::Snapshot | FileKind::Store | FileKind::Packed(_))
    )
}

impl FileKind {
    pub(super) fn of(head: &[u8]) -> Self {
        let mut name = [0; 10];
        let is_gzip = GzDecoder::new(head).read_exact(&mut name).is_ok();
        match head {
            [] => Self::Empty,
            _ if is_gzip && [b"meta.json\0", b"state.bin\0"].contains(&&name) => Self::Snapshot,
            _ if let Some(format) = Format::of(head) => Self::Packed(format),
            _ if head.get(16..20) == Some(&MAGIC.to_le_bytes()[..4]) => Self::Store,
            _ if let Some(found) = FOREIGN.iter().find(|it| head.starts_with(it.0)) => {
                Self::Foreign(found.1)
            }
            // The packet with the session key: its tag, its length and its version.
            [0x84 | 0x8c | 0xc1 | 0xc3, _, 3..=6, ..] | [0x85 | 0xc1, _, _, 3 | 6, ..] => {
                Self::Foreign(PGP)
            }
            [0xff, 0xfe, 0x1f, 0, ..] | [0x1f, 0xef, 0xbf, 0xbd, ..] => Self::Garbled,
            _ if is_data_in_base64(head) => Self::Foreign(BASE64),
            _ => Self::Unknown,
        }
    }

    pub(super) fn of_file(path: &Path) -> io::Result<Self> {
        Ok(Self::of(&read_head(File::open(path)?)?))
    }

    /// Says why such a file is not read. `file` is its name for a shell.
    pub(super) fn describe_refusal(self, file: &str) -> Option<String> {
        Some(match self {
            Self::Snapshot | Self::Store | Self::Packed(_) => return None,
            Self::Empty => "it is empty".to_owned(),
            Self::Garbled => {
                "it was saved as text, as by `>` of PowerShell, which changes its bytes: fetch it again, as with `kubectl cp`"
                    .to_owned()
            }
            Self::Unknown => {
                "it is no snapshot, no Raft store, no directory and no tar, gzip, zstd or zip file"
                    .to_owned()
            }
            Self::Foreign([name, program, flags]) => {
                // An archiver writes the files by itself.
                let out = if program.ends_with(" x") {
                    String::new()
                } else {
                    format!(" > {file}.plain")
                };
                format!(
                    "baoctl does not read the format {name}: use `{program}` first, as in `{program}{flags} {file}{out}`"
                )
            }
        })
    }
}
