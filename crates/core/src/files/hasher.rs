//! Computes the SHA-256 of a long stream on another core.

use std::sync::mpsc::{SyncSender, sync_channel};
use std::{fmt, io, thread};

use aws_lc_rs::digest::{Context, Digest, SHA256};

/// The bytes that the other thread gets at once. A shorter stream needs no thread.
const PIECE: usize = 1 << 17;
const QUEUE: usize = 4;

/// A piece of the stream. The last one comes with the channel for the digest.
type Piece = (Vec<u8>, Option<SyncSender<Digest>>);

/// A SHA-256 under way. Without SHA instructions, it takes longer than to read or write the stream.
#[derive(Default)]
pub struct StreamHasher {
    piece: Vec<u8>,
    thread: Option<SyncSender<Piece>>,
}

impl fmt::Debug for StreamHasher {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("StreamHasher")
    }
}

impl StreamHasher {
    pub fn update(&mut self, bytes: &[u8]) {
        for part in bytes.chunks(PIECE) {
            if self.piece.len() + part.len() > PIECE {
                let full = std::mem::replace(&mut self.piece, Vec::with_capacity(PIECE));
                // Without the thread, `finish` fails.
                let _ = self.thread.get_or_insert_with(start).send((full, None));
            }
            self.piece.extend_from_slice(part);
        }
    }

    /// Returns the digest in hex. Fails only if the system has started no thread.
    pub fn finish(self) -> io::Result<String> {
        let Some(thread) = self.thread else {
            return Ok(hex::encode(aws_lc_rs::digest::digest(&SHA256, &self.piece)));
        };
        let (answer, digest) = sync_channel(1);
        drop(thread.send((self.piece, Some(answer))));
        let failed = |_| io::Error::other("cannot start a thread for the checksum");
        digest.recv().map(hex::encode).map_err(failed)
    }
}

/// Starts the thread, which ends with its channel.
fn start() -> SyncSender<Piece> {
    let (sender, pieces) = sync_channel::<Piece>(QUEUE);
    let _ = thread::Builder::new().spawn(move || {
        let mut hasher = Context::new(&SHA256);
        for (bytes, answer) in pieces {
            hasher.update(&bytes);
            if let Some(answer) = answer {
                let _ = answer.send(hasher.finish());
                return;
            }
        }
    });
    sender
}

#[cfg(test)]
mod tests {
    use sha2::{Digest as _, Sha256};

    use super::*;

    #[test]
    fn digest_does_not_depend_on_the_pieces() {
        for length in [0, 1, PIECE, PIECE + 1, 9 * PIECE + 7] {
            let bytes: Vec<u8> = (0..251).cycle().take(length).collect();
            for step in [1000, PIECE, usize::MAX] {
                let mut hasher = StreamHasher::default();
                bytes.chunks(step).for_each(|it| hasher.update(it));
                let expected = hex::encode(Sha256::digest(&bytes));
                assert_eq!(hasher.finish().unwrap(), expected, "{length} by {step}");
            }
        }
    }
}
