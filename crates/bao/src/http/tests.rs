//! Tests the client with scripted servers.

use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use secrecy::SecretString;
use serde_json::Value;
use tokio::io::AsyncReadExt;
use tokio::net::{TcpListener, TcpStream};
use wiremock::matchers::any;
use wiremock::{Mock, MockServer, Request, ResponseTemplate};

use super::{Deadlines, HttpNode, Transport};
use crate::{Error, Node};
use baoctl_core::journal::Armed;
use baoctl_core::model::SilentMeter;

mod calls;
mod failures;
mod forwards;
mod quotas;
mod secrets;
mod snapshots;

/// Far longer than any of these tests takes: one that reaches it hangs.
const LONG: Duration = Duration::from_secs(20);

/// Deadlines that no test reaches.
fn patient() -> Deadlines {
    Deadlines {
        connect: LONG,
        call: LONG,
        init: LONG,
        seal: LONG,
        idle: LONG,
        accepted: LONG,
    }
}

fn node(address: &str, deadlines: Deadlines) -> HttpNode {
    let transport = Transport {
        deadlines,
        ..Transport::default()
    };
    HttpNode::over("openbao-0", address, &transport).unwrap()
}

/// Tests have no journal.
fn armed() -> Armed {
    Armed::for_own_server()
}

fn token() -> SecretString {
    "s.token-of-the-run".into()
}

/// Starts a server that gives the same response to every request.
async fn answering(answer: ResponseTemplate) -> (MockServer, HttpNode) {
    let server = MockServer::start().await;
    Mock::given(any()).respond_with(answer).mount(&server).await;
    let node = node(&server.uri(), patient());
    (server, node)
}

async fn saying(status: u16, body: Value) -> (MockServer, HttpNode) {
    answering(ResponseTemplate::new(status).set_body_json(body)).await
}

/// Returns the only request; a second one would be a retry.
async fn only(server: &MockServer) -> Request {
    let mut came = server.received_requests().await.unwrap();
    assert_eq!(came.len(), 1, "{came:?}");
    came.remove(0)
}

/// Starts a TCP server that handles each connection with `act`, and counts the connections.
async fn bare<F, W>(act: F) -> (String, Arc<AtomicUsize>)
where
    F: Fn(TcpStream) -> W + Send + 'static,
    W: Future<Output = io::Result<()>> + Send + 'static,
{
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", listener.local_addr().unwrap());
    let came = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&came);
    tokio::spawn(async move {
        while let Ok((stream, _)) = listener.accept().await {
            counter.fetch_add(1, Ordering::SeqCst);
            // The client may go away in the middle, which is what some tests want.
            tokio::spawn(act(stream));
        }
    });
    (address, came)
}

/// Keeps a connection open and silent, and lets the clock jump to the client's deadline.
///
/// On a busy machine a short deadline in real time passes before the server has seen the call.
async fn stall(_open: TcpStream) -> io::Result<()> {
    tokio::time::pause();
    std::future::pending().await
}

/// Reads the head of a request.
async fn head(stream: &mut TcpStream) -> io::Result<String> {
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await?);
    }
    Ok(String::from_utf8_lossy(&head).into_owned())
}

/// Makes every call once and collects the errors.
async fn errors_of_all(node: &HttpNode, token: &SecretString) -> Vec<(&'static str, Error)> {
    let (armed, directory) = (armed(), tempfile::tempdir().unwrap());
    let (to, from) = (directory.path().join("to"), directory.path().join("from"));
    std::fs::write(&from, "snapshot").unwrap();
    let body = serde_json::json!({});
    let mut errors = Vec::new();
    macro_rules! fails {
        ($($call:expr),* $(,)?) => {
            $(errors.push((stringify!($call), $call.await.map(drop).unwrap_err()));)*
        };
    }
    fails![
        node.seal_status(),
        node.leader(),
        node.init(5, 3, &armed),
        node.unseal(token, LONG, &armed),
        node.reset_unseal(&armed),
        node.seal(token, &armed),
        node.write_probe(token, &armed),
        node.generate_root(std::slice::from_ref(token), &armed),
        node.lookup_self(token),
        node.capabilities(token, &["sys/seal"]),
        node.measure_upload(token, 1000),
        node.mounts(token),
        node.auth_methods(token),
        node.policies(token),
        node.audit_devices(token),
        node.raft_configuration(token),
        node.autopilot_state(token),
        node.save_snapshot(token, &to, &SilentMeter),
        node.restore_snapshot(token, &from, &SilentMeter, &armed),
        node.read_raw(token, "core/mounts"),
        node.read(token, "secret/data/app"),
        node.read_with(token, "secret/data/app", &[("version", "2")]),
        node.list(token, "secret/metadata"),
        node.write(token, "secret/data/app", &body, &armed),
    ];
    let left: Vec<_> = std::fs::read_dir(directory.path()).unwrap().collect();
    assert_eq!(left.len(), 1, "a failed download left a file: {left:?}");
    errors
}

/// The number of requests of [`errors_of_all`].
const ALL: usize = 24;
