//! Downloads and uploads Raft snapshots with an idle deadline.

use std::io;
use std::path::Path;

use futures_util::{StreamExt, TryStreamExt};
use reqwest::Method;
use reqwest::header::{CONTENT_LENGTH, CONTENT_TYPE};
use secrecy::SecretString;
use tokio::fs::File;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{mpsc, watch};
use tokio_util::io::ReaderStream;

use super::client::HttpNode;
use super::error::Call;
use super::request::Answer;
use crate::Result;
use baoctl_core::files::{PrivateFile, file_error};
use baoctl_core::model::{Meter, Unit};

const PATH: &str = "sys/storage/raft/snapshot";
const FORCE: &str = "sys/storage/raft/snapshot-force";
/// Size of the parts of an upload: large enough for speed, small enough for smooth progress.
const PIECE: usize = 256 * 1024;

impl HttpNode {
    /// Streams a snapshot of the server to `to`, which appears whole or not at all.
    pub(super) async fn download_snapshot(
        &self,
        token: &SecretString,
        to: &Path,
        meter: &dyn Meter,
    ) -> Result<u64> {
        let request = self.request(Method::GET, PATH).token(token)?;
        let request = request.within(self.deadlines.idle);
        let call = request.call.clone();
        let (response, _) = request.start_within_quota().await?;
        if !response.status().is_success() {
            let answer = call.limit(Answer::read(call.clone(), response)).await??;
            return answer.accepted().map(|_| 0);
        }
        let promised = response.content_length();
        if let Some(total) = promised {
            meter.total(Unit::Bytes, total);
        }
        let private = PrivateFile::create(to)?;
        let mut file = private.async_writer()?;
        let mut body = response.bytes_stream();
        let mut length = 0_u64;
        while let Some(piece) = call.limit(body.next()).await? {
            let piece = piece.map_err(|error| call.transport(&error))?;
            let written = file.write_all(&piece).await;
            written.map_err(file_error("write", to))?;
            length += piece.len() as u64;
            meter.advance(Unit::Bytes, piece.len() as u64);
        }
        if promised.is_some_and(|promised| promised != length) {
            return Err(call.broken(format!("the snapshot ended after {length} bytes")));
        }
        if length == 0 {
            return Err(call.malformed("the snapshot is empty"));
        }
        // Synced asynchronously here, so that little remains for `publish`.
        file.flush().await.map_err(file_error("write", to))?;
        file.sync_all().await.map_err(file_error("sync", to))?;
        private.publish()?;
        Ok(length)
    }

    /// Streams the snapshot in `from` to the server.
    pub(super) async fn upload_snapshot(
        &self,
        token: &SecretString,
        from: &Path,
        meter: &dyn Meter,
    ) -> Result<()> {
        let request = self.request(Method::POST, FORCE).token(token)?;
        let mut request = request.within(self.deadlines.idle);
        let call = request.call.clone();
        let file = File::open(from).await.map_err(file_error("open", from))?;
        let metadata = file.metadata().await;
        let length = metadata.map_err(file_error("read", from))?.len();
        meter.total(Unit::Bytes, length);

        let (sent, progress) = watch::channel(0_u64);
        let (failed, mut failures) = mpsc::unbounded_channel();
        let pieces = ReaderStream::with_capacity(file.take(length), PIECE)
            .inspect_ok(move |piece| sent.send_modify(|total| *total += piece.len() as u64))
            .map_err(move |error| {
                let copy = io::Error::from(error.kind());
                // The client would report it as a broken connection.
                let _ = failed.send(error);
                copy
            });
        request.builder = request
            .builder
            .header(CONTENT_TYPE, "application/octet-stream")
            .header(CONTENT_LENGTH, length)
            .body(reqwest::Body::wrap_stream(pieces));

        let answered = async {
            let answer = Answer::read(call.clone(), request.start().await?).await?;
            answer.accepted().map(drop)
        };
        let waiting = self.await_answer(&call, answered, progress, length, meter);
        let outcome = waiting.await;
        match failures.try_recv() {
            Ok(error) => Err(file_error("read", from)(error).into()),
            Err(_) => outcome,
        }
    }

    /// Waits for the response to an upload.
    ///
    /// The deadline starts again with each sent part, and is longer after the last one.
    async fn await_answer(
        &self,
        call: &Call,
        answered: impl Future<Output = Result<()>>,
        mut progress: watch::Receiver<u64>,
        length: u64,
        meter: &dyn Meter,
    ) -> Result<()> {
        tokio::pin!(answered);
        let mut shown = 0;
        let mut closed = false;
        loop {
            let limit = if closed || shown == length {
                self.deadlines.accepted
            } else {
                self.deadlines.idle
            };
            tokio::select! {
                biased;
                outcome = &mut answered => {
                    // The response may arrive before the last parts are counted.
                    meter.advance(Unit::Bytes, *progress.borrow() - shown);
                    return outcome;
                }
                changed = progress.changed(), if !closed => {
                    closed = changed.is_err();
                    let now = *progress.borrow_and_update();
                    meter.advance(Unit::Bytes, now - shown);
                    shown = now;
                }
                () = tokio::time::sleep(limit) => return Err(call.timeout(limit)),
            }
        }
    }
}
