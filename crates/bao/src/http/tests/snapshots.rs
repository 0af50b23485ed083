//! Tests of snapshot downloads and uploads.

use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::atomic::AtomicU64;

use tokio::io::AsyncWriteExt;

use super::*;
use baoctl_core::model::{Meter, Unit};

#[derive(Default)]
struct Counting {
    total: AtomicU64,
    done: AtomicU64,
}

impl Meter for Counting {
    fn total(&self, _: Unit, total: u64) {
        self.total.store(total, Ordering::SeqCst);
    }
    fn advance(&self, _: Unit, more: u64) {
        self.done.fetch_add(more, Ordering::SeqCst);
    }
    fn waiting(&self, _: &str) {}
}

impl Counting {
    fn seen(&self) -> (u64, u64) {
        (
            self.done.load(Ordering::SeqCst),
            self.total.load(Ordering::SeqCst),
        )
    }
}

fn directory() -> (tempfile::TempDir, PathBuf) {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("snapshot");
    (directory, path)
}

fn names(directory: &tempfile::TempDir) -> Vec<String> {
    std::fs::read_dir(directory.path())
        .unwrap()
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect()
}

fn idle(seconds: u64) -> Deadlines {
    Deadlines {
        idle: Duration::from_secs(seconds),
        ..patient()
    }
}

/// Starts a server that sends `parts`, and then ends like `end`.
async fn sending(parts: Vec<&'static [u8]>, end: End) -> (String, Arc<AtomicUsize>) {
    bare(move |mut stream| {
        let parts = parts.clone();
        async move {
            head(&mut stream).await?;
            for part in parts {
                stream.write_all(part).await?;
            }
            match end {
                End::Close => stream.shutdown().await,
                End::Reset => stream.set_zero_linger(),
                End::Stall => stall(stream).await,
            }
        }
    })
    .await
}

#[derive(Clone, Copy)]
enum End {
    Close,
    Reset,
    Stall,
}

#[tokio::test]
async fn snapshot_download_writes_whole_private_file_and_reports_progress() {
    let content = vec![7_u8; 300_000];
    let (server, node) =
        answering(ResponseTemplate::new(200).set_body_bytes(content.clone())).await;
    let (directory, to) = directory();
    std::fs::write(&to, "an older one").unwrap();
    let meter = Counting::default();
    let length = node.save_snapshot(&token(), &to, &meter).await.unwrap();
    assert_eq!(length, 300_000);
    assert_eq!(meter.seen(), (300_000, 300_000));
    assert_eq!(std::fs::read(&to).unwrap(), content);
    assert_eq!(to.metadata().unwrap().permissions().mode() & 0o777, 0o600);
    assert_eq!(names(&directory), ["snapshot"]);
    let request = only(&server).await;
    assert_eq!(request.method.as_str(), "GET");
    assert_eq!(request.url.path(), "/v1/sys/storage/raft/snapshot");
    assert_eq!(request.headers["x-vault-token"], "s.token-of-the-run");
    assert!(request.body.is_empty());
}

#[tokio::test]
async fn truncated_snapshot_download_fails_and_leaves_no_file() {
    let sized: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\nabc";
    let chunked: &[u8] = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n3\r\nabc\r\n";
    for (head, end) in [
        (sized, End::Close),
        (sized, End::Reset),
        (chunked, End::Close),
        (chunked, End::Reset),
    ] {
        let (address, came) = sending(vec![head], end).await;
        let (directory, to) = directory();
        let error = node(&address, patient())
            .save_snapshot(&token(), &to, &SilentMeter)
            .await
            .unwrap_err();
        assert!(matches!(error, Error::Broken { .. }), "{error:?}");
        assert!(names(&directory).is_empty());
        assert_eq!(came.load(Ordering::SeqCst), 1);
    }
}

#[tokio::test]
async fn empty_snapshot_download_is_refused() {
    let (_server, node) = answering(ResponseTemplate::new(200)).await;
    let (directory, to) = directory();
    let error = node
        .save_snapshot(&token(), &to, &SilentMeter)
        .await
        .unwrap_err();
    assert!(
        error.to_string().ends_with("the snapshot is empty"),
        "{error}"
    );
    assert!(names(&directory).is_empty());
}

#[tokio::test]
async fn failed_snapshot_download_keeps_the_older_file() {
    let head: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\nabc";
    let (address, _) = sending(vec![head], End::Close).await;
    let (directory, to) = directory();
    std::fs::write(&to, "an older one").unwrap();
    let node = node(&address, patient());
    node.save_snapshot(&token(), &to, &SilentMeter)
        .await
        .unwrap_err();
    assert_eq!(std::fs::read(&to).unwrap(), b"an older one");
    assert_eq!(names(&directory), ["snapshot"]);
}

#[tokio::test]
async fn snapshot_download_that_cannot_be_renamed_leaves_no_temporary_file() {
    let (_server, node) = answering(ResponseTemplate::new(200).set_body_bytes("abc")).await;
    let (directory, to) = directory();
    std::fs::create_dir(&to).unwrap();
    let error = node
        .save_snapshot(&token(), &to, &SilentMeter)
        .await
        .unwrap_err();
    assert!(
        matches!(&error, Error::File(error) if error.path == to),
        "{error:?}"
    );
    assert_eq!(names(&directory), ["snapshot"]);
}

#[tokio::test]
async fn stalled_snapshot_download_times_out() {
    let head: &[u8] = b"HTTP/1.1 200 OK\r\nContent-Length: 1000\r\n\r\nabc";
    let refused: &[u8] = b"HTTP/1.1 403 Forbidden\r\nContent-Length: 1000\r\n\r\n{";
    // Midway, midway in an error response, and before the first byte.
    for parts in [vec![head], vec![refused], vec![]] {
        let (address, came) = sending(parts, End::Stall).await;
        let (directory, to) = directory();
        let error = node(&address, idle(15))
            .save_snapshot(&token(), &to, &SilentMeter)
            .await
            .unwrap_err();
        tokio::time::resume();
        assert!(
            matches!(error, Error::Timeout { after, .. } if after == Duration::from_secs(15)),
            "{error:?}"
        );
        assert!(names(&directory).is_empty());
        assert_eq!(came.load(Ordering::SeqCst), 1);
    }
}

#[tokio::test]
async fn slow_but_steady_snapshot_download_succeeds() {
    let (address, _) = bare(|mut stream| async move {
        head(&mut stream).await?;
        stream.set_nodelay(true)?;
        let head = b"HTTP/1.1 200 OK\r\nContent-Length: 10\r\n\r\n";
        stream.write_all(head).await?;
        tokio::time::pause();
        for _ in 0..10 {
            tokio::time::sleep(Duration::from_secs(2)).await;
            stream.write_all(b"x").await?;
        }
        tokio::time::resume();
        Ok(())
    })
    .await;
    let (_directory, to) = directory();
    let length = node(&address, idle(15))
        .save_snapshot(&token(), &to, &SilentMeter)
        .await
        .unwrap();
    assert_eq!(length, 10);
}

#[tokio::test]
async fn snapshot_upload_sends_the_file_with_its_length() {
    let content: Vec<u8> = (0..700_000_u32).map(|at| at.to_le_bytes()[0]).collect();
    let (server, node) = answering(ResponseTemplate::new(204)).await;
    let (_directory, from) = directory();
    std::fs::write(&from, &content).unwrap();
    let meter = Counting::default();
    node.restore_snapshot(&token(), &from, &meter, &armed())
        .await
        .unwrap();
    assert_eq!(meter.seen(), (700_000, 700_000));
    let request = only(&server).await;
    assert_eq!(request.method.as_str(), "POST");
    assert_eq!(request.url.path(), "/v1/sys/storage/raft/snapshot-force");
    assert_eq!(request.headers["x-vault-token"], "s.token-of-the-run");
    assert_eq!(request.headers["content-length"], "700000");
    assert!(!request.headers.contains_key("transfer-encoding"));
    assert!(request.body == content);
}

#[tokio::test]
async fn snapshot_upload_without_a_file_sends_nothing() {
    let (server, node) = answering(ResponseTemplate::new(204)).await;
    let (_directory, from) = directory();
    let error = node
        .restore_snapshot(&token(), &from, &SilentMeter, &armed())
        .await
        .unwrap_err();
    assert!(matches!(error, Error::File { .. }), "{error:?}");
    assert!(!error.is_outcome_unknown());
    assert!(server.received_requests().await.unwrap().is_empty());
}

/// Creates a file that is larger than any socket buffer.
fn large() -> (tempfile::TempDir, PathBuf, u64) {
    let (directory, path) = directory();
    let length = 64 << 20;
    std::fs::File::create(&path)
        .unwrap()
        .set_len(length)
        .unwrap();
    (directory, path, length)
}

#[tokio::test]
async fn snapshot_upload_that_the_server_does_not_read_times_out() {
    let (address, came) = bare(|mut stream| async move {
        head(&mut stream).await?;
        stall(stream).await
    })
    .await;
    let (_directory, from, length) = large();
    let meter = Counting::default();
    let error = node(&address, idle(15))
        .restore_snapshot(&token(), &from, &meter, &armed())
        .await
        .unwrap_err();
    assert!(
        matches!(error, Error::Timeout { after, .. } if after == Duration::from_secs(15)),
        "{error:?}"
    );
    assert!(error.is_outcome_unknown());
    assert!(meter.seen().0 < length);
    assert_eq!(came.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn snapshot_upload_without_a_response_times_out() {
    let (address, came) = bare(|mut stream| async move {
        head(&mut stream).await?;
        let mut sink = vec![0; 1 << 20];
        while stream.read(&mut sink).await? > 0 {}
        Ok(())
    })
    .await;
    let (_directory, from, length) = large();
    let accepted = Duration::from_millis(200);
    let deadlines = Deadlines {
        accepted,
        ..patient()
    };
    let meter = Counting::default();
    let error = node(&address, deadlines)
        .restore_snapshot(&token(), &from, &meter, &armed())
        .await
        .unwrap_err();
    assert!(
        matches!(error, Error::Timeout { after, .. } if after == accepted),
        "{error:?}"
    );
    assert_eq!(meter.seen(), (length, length));
    assert_eq!(came.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn snapshot_upload_refused_midway_reports_the_servers_error() {
    let (address, came) = bare(|mut stream| async move {
        head(&mut stream).await?;
        let mut some = vec![0; 1 << 20];
        stream.read_exact(&mut some).await?;
        stream
            .write_all(
                b"HTTP/1.1 500 Internal Server Error\r\nContent-Length: 28\r\n\r\n\
                  {\"errors\":[\"an i/o timeout\"]}"
                    .get(..)
                    .unwrap_or_default(),
            )
            .await?;
        tokio::time::sleep(LONG).await;
        Ok(())
    })
    .await;
    let (_directory, from, _) = large();
    let error = node(&address, patient())
        .restore_snapshot(&token(), &from, &SilentMeter, &armed())
        .await
        .unwrap_err();
    assert_eq!(error.status(), Some(500), "{error:?}");
    assert!(!error.is_outcome_unknown());
    assert_eq!(came.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn interrupted_snapshot_upload_has_an_unknown_outcome() {
    let (address, came) = bare(|mut stream| async move {
        head(&mut stream).await?;
        let mut some = vec![0; 1 << 20];
        stream.read_exact(&mut some).await?;
        stream.set_zero_linger()
    })
    .await;
    let (_directory, from, _) = large();
    let error = node(&address, patient())
        .restore_snapshot(&token(), &from, &SilentMeter, &armed())
        .await
        .unwrap_err();
    assert!(matches!(error, Error::Broken { .. }), "{error:?}");
    assert_eq!(came.load(Ordering::SeqCst), 1);
}
