//! Unix sockets that lead to pods.
//!
//! Each connection has a port-forward of its own to the pod that has the name at that time, so a
//! broken stream breaks one call only. Errors are answered on the socket as HTTP errors of a
//! special kind, because the client has to know whether its call may have reached the server.

use std::collections::HashMap;
use std::fs::Permissions;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use k8s_openapi::api::core::v1::Pod;
use tempfile::TempDir;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::net::{UnixListener, UnixStream};
use tokio::runtime::Handle;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::client::{Cluster, call_within};
use baoctl_bao::{FORWARD_BROKEN, FORWARD_HEADER, FORWARD_UNREACHABLE};
use baoctl_core::files::file_error;
use baoctl_platform::{Result, refused};

/// The deadline for opening a port-forward.
///
/// It is shorter than that of any call, so that the caller learns "not reached".
const OPEN: Duration = Duration::from_secs(7);
/// Time for the reason of a failure after the end of the data.
const REASON: Duration = Duration::from_secs(2);
/// Time for a client to read the answer to a failed call.
const LINGER: Duration = Duration::from_secs(5);
/// The first byte of a TLS connection, which allows no plain answer.
const TLS_HANDSHAKE: u8 = 0x16;
/// The longest path of a directory for sockets.
///
/// A socket's whole path may have 108 bytes on Linux, 104 elsewhere.
const LONGEST_DIRECTORY: usize = 80;

/// The sockets of one platform.
#[derive(Debug)]
pub struct Forwards {
    cluster: Cluster,
    runtime: Handle,
    directory: TempDir,
    sockets: Mutex<HashMap<(String, u16), Socket>>,
}

/// The path of a socket, and the task that accepts its connections.
type Socket = (PathBuf, AbortOnDropHandle<()>);

impl Forwards {
    /// Creates the private directory for the sockets.
    ///
    /// They work as long as this value and the async runtime live.
    pub fn new(cluster: &Cluster) -> Result<Self> {
        let runtime =
            Handle::try_current().map_err(|error| refused!("no async runtime: {error}"))?;
        Ok(Self {
            cluster: cluster.clone(),
            runtime,
            directory: private_directory()?,
            sockets: Mutex::default(),
        })
    }

    /// Returns the socket that leads to a port of the pod with this name.
    pub fn socket(&self, pod: &str, port: u16) -> Result<PathBuf> {
        let mut sockets = self.sockets.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((known, _)) = sockets.get(&(pod.to_owned(), port)) {
            return Ok(known.clone());
        }
        let path = self.directory.path().join(sockets.len().to_string());
        let listener = {
            let _inside = self.runtime.enter();
            UnixListener::bind(&path).map_err(file_error("listen on", &path))?
        };
        let accepting = accept(listener, self.cluster.clone(), pod.to_owned(), port);
        let accepting = self.runtime.spawn(accepting);
        let socket = (path.clone(), AbortOnDropHandle::new(accepting));
        sockets.insert((pod.to_owned(), port), socket);
        Ok(path)
    }
}

/// Creates a directory that only this user can enter, with a short path.
fn private_directory() -> Result<TempDir> {
    let mut parent = std::env::temp_dir();
    if parent.as_os_str().len() > LONGEST_DIRECTORY {
        parent = PathBuf::from("/tmp");
    }
    let created = tempfile::Builder::new()
        .prefix("baoctl-")
        .permissions(Permissions::from_mode(0o700))
        .tempdir_in(&parent);
    Ok(created.map_err(file_error("create a directory in", &parent))?)
}

/// Accepts connections until it is dropped, which ends them.
async fn accept(listener: UnixListener, cluster: Cluster, pod: String, port: u16) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            accepted = listener.accept() => match accepted {
                Ok((client, _)) => {
                    connections.spawn(serve(client, cluster.clone(), pod.clone(), port));
                }
                // For example out of file descriptors, until other connections end.
                Err(_) => tokio::time::sleep(Duration::from_millis(50)).await,
            },
            Some(_) = connections.join_next() => {}
        }
    }
}

/// The answer to a client whose call failed.
#[derive(Debug, PartialEq, Eq)]
struct Failure {
    kind: &'static str,
    why: String,
}

/// Connects a client with a port of the pod that has this name.
async fn serve(mut client: UnixStream, cluster: Cluster, pod: String, port: u16) {
    let pods = cluster.api::<Pod>();
    let doing = format!("opening a port-forward to {pod}:{port}");
    let opened = async {
        let pod = cluster.pod_name(&pod).await?;
        call_within(&doing, OPEN, pods.portforward(&pod, &[port])).await
    };
    let mut forward = match opened.await {
        Ok(forward) => forward,
        Err(error) => {
            let (kind, why) = (FORWARD_UNREACHABLE, error.to_string());
            return refuse(client, None, &Failure { kind, why }).await;
        }
    };
    if let Some(stream) = forward.take_stream(port)
        && let Some(reason) = forward.take_error(port)
        && let Some((first, failure)) = relay(&mut client, stream, reason).await
    {
        refuse(client, first, &failure).await;
    }
    forward.abort();
}

/// Copies both ways until one side ends.
///
/// Returns a failure that the client has to know, with the first byte that it sent.
async fn relay(
    client: &mut UnixStream,
    pod: impl AsyncRead + AsyncWrite + Unpin,
    reason: impl Future<Output = Option<String>>,
) -> Option<(Option<u8>, Failure)> {
    let (mut from_pod, mut to_pod) = tokio::io::split(pod);
    let (mut from_client, mut to_client) = client.split();
    let mut first = None;
    let mut answered = false;
    {
        let up = async {
            let mut piece = vec![0; 1 << 16];
            while let Ok(length @ 1..) = from_client.read(&mut piece).await {
                first.get_or_insert(piece[0]);
                if write(&mut to_pod, &piece[..length]).await.is_err() {
                    // The other direction ends as well and has the reason.
                    std::future::pending::<()>().await;
                }
            }
        };
        let down = async {
            let mut piece = vec![0; 1 << 16];
            while let Ok(length @ 1..) = from_pod.read(&mut piece).await {
                answered = true;
                if write(&mut to_client, &piece[..length]).await.is_err() {
                    return;
                }
            }
        };
        tokio::select! {
            // The client is gone and needs no answer. The input to the pod stays open: closing it
            // would discard the rest of the answer.
            () = up => return None,
            () = down => {}
        }
    }
    if answered {
        // The client notices an incomplete answer by its length.
        return None;
    }
    let why = timeout(REASON, reason).await.ok().flatten();
    Some((first, failure(why.as_deref())))
}

async fn write(to: &mut (impl AsyncWrite + Unpin), piece: &[u8]) -> io::Result<()> {
    to.write_all(piece).await?;
    to.flush().await
}

/// Returns the failure for the reason that the port-forward gives.
///
/// A closed port received nothing. After any other failure the server may have received the call.
fn failure(why: Option<&str>) -> Failure {
    let mut kind = FORWARD_BROKEN;
    let why = match why.map(str::trim) {
        Some(why) if why.contains("connection refused") => {
            kind = FORWARD_UNREACHABLE;
            format!("no server listens there: {why}")
        }
        Some(why) => format!("the port-forward broke: {why}"),
        None => "the port-forward ended without an answer".to_owned(),
    };
    Failure { kind, why }
}

/// Answers with the failure once the client has sent something.
///
/// Returns when the client has read the answer.
async fn refuse(mut client: UnixStream, first: Option<u8>, failure: &Failure) {
    let mut piece = vec![0; 1 << 16];
    // The client takes an answer before its request for a broken connection.
    let first = match first {
        Some(first) => first,
        None => match client.read(&mut piece).await {
            Ok(1..) => piece[0],
            _ => return,
        },
    };
    if first == TLS_HANDSHAKE {
        // Closing during the handshake says that the call was not made, which is true.
        return;
    }
    let Failure { kind, why } = failure;
    let answer = format!(
        "HTTP/1.1 502 Bad Gateway\r\n{FORWARD_HEADER}: {kind}\r\ncontent-type: text/plain\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{why}",
        why.len()
    );
    if client.write_all(answer.as_bytes()).await.is_err() || client.shutdown().await.is_err() {
        return;
    }
    // Closing with unread bytes would discard the answer.
    let rest = async { while let Ok(1..) = client.read(&mut piece).await {} };
    let _ = timeout(LINGER, rest).await;
}

#[cfg(test)]
mod tests;
