//! Tests of calls through the socket of a port-forward.

use tokio::io::AsyncWriteExt;
use tokio::net::UnixListener;

use super::*;
use crate::{FORWARD_BROKEN, FORWARD_HEADER, FORWARD_UNREACHABLE, Transport};

const ADDRESS: &str = "http://openbao-0.openbao-internal:8200";

/// Creates a node behind a socket that responds with `answer`, and then keeps reading.
fn socket(directory: &tempfile::TempDir, answer: String) -> HttpNode {
    let path = directory.path().join("0");
    let listener = UnixListener::bind(&path).unwrap();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let answer = answer.clone();
            tokio::spawn(async move {
                let mut piece = vec![0; 1 << 16];
                let length = stream.read(&mut piece).await?;
                let head = String::from_utf8_lossy(&piece[..length]);
                assert!(
                    head.contains("host: openbao-0.openbao-internal:8200"),
                    "{head}"
                );
                stream.write_all(answer.as_bytes()).await?;
                stream.shutdown().await?;
                while stream.read(&mut piece).await? > 0 {}
                io::Result::Ok(())
            });
        }
    });
    let transport = Transport {
        socket: Some(path),
        deadlines: patient(),
        ..Transport::default()
    };
    HttpNode::over("openbao-0", ADDRESS, &transport).unwrap()
}

fn failure(header: &str, kind: &str) -> String {
    let why = "pod openbao-0 is not there";
    format!(
        "HTTP/1.1 502 Bad Gateway\r\n{header}: {kind}\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{why}",
        why.len()
    )
}

#[tokio::test]
async fn failed_port_forward_tells_if_the_server_may_have_received_the_call() {
    for (kind, unknown) in [(FORWARD_UNREACHABLE, false), (FORWARD_BROKEN, true)] {
        let directory = tempfile::tempdir().unwrap();
        let node = socket(&directory, failure(FORWARD_HEADER, kind));
        let mut errors = errors_of_all(&node, &token()).await;
        errors.push(("health", node.health().await.unwrap_err()));
        assert_eq!(errors.len(), ALL + 1);
        for (call, error) in errors {
            assert_eq!(error.is_outcome_unknown(), unknown, "{call}: {error}");
            let expected = if unknown {
                matches!(error, Error::Broken { .. })
            } else {
                matches!(error, Error::Unreachable { .. })
            };
            assert!(expected, "{call}: {error:?}");
            assert!(error.to_string().ends_with("pod openbao-0 is not there"));
        }
    }
}

#[tokio::test]
async fn failed_port_forward_ends_a_large_upload() {
    let directory = tempfile::tempdir().unwrap();
    let node = socket(&directory, failure(FORWARD_HEADER, FORWARD_BROKEN));
    let from = directory.path().join("snapshot");
    std::fs::write(&from, vec![7; 8 << 20]).unwrap();
    let sent = node
        .restore_snapshot(&token(), &from, &SilentMeter, &armed())
        .await;
    assert!(matches!(sent, Err(Error::Broken { .. })), "{sent:?}");
}

#[tokio::test]
async fn status_502_of_the_server_is_not_a_failed_port_forward() {
    let directory = tempfile::tempdir().unwrap();
    let node = socket(&directory, failure("x-other", FORWARD_UNREACHABLE));
    assert_eq!(node.leader().await.unwrap_err().status(), Some(502));
    assert_eq!(node.health().await.unwrap(), crate::Health::Other(502));
}

#[test]
fn invalid_ca_certificate_is_refused() {
    let transport = Transport {
        ca_pem: Some(b"-----BEGIN CERTIFICATE-----\nx\n-----END CERTIFICATE-----\n".to_vec()),
        ..Transport::default()
    };
    assert!(HttpNode::over("openbao-0", ADDRESS, &transport).is_err());
}
