//! A local way to a server, for programs that would not accept its certificate.
//!
//! A server that joins a cluster checks the names in the certificate of the other one. That of the
//! Linux packages has none.

use std::net::Ipv4Addr;
use std::sync::Arc;

use reqwest::Url;
use rustls::pki_types::ServerName;
use tokio::io::copy_bidirectional;
use tokio::net::TcpListener;
use tokio::task::{JoinHandle, JoinSet};
use tokio_rustls::TlsConnector;

use super::pinned::trust_only;
use crate::{Error, Result, lookup};

/// A port of this machine that leads to the API of one server. It closes when it is dropped.
#[derive(Debug)]
pub struct Tunnel {
    address: String,
    task: JoinHandle<()>,
}

impl Tunnel {
    /// Opens a port that leads to `address`, whose server must have this certificate (PEM).
    pub async fn open(address: &str, certificate: &[u8]) -> Result<Self> {
        let failed = |why: String| Error::Unreachable {
            node: address.to_owned(),
            call: "opening a tunnel".to_owned(),
            why,
        };
        let config = trust_only(certificate, None).map_err(failed)?;
        let url = Url::parse(address).map_err(|error| failed(error.to_string()))?;
        let host = url.host_str().unwrap_or_default();
        let to = format!("{host}:{}", url.port_or_known_default().unwrap_or(443));
        let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned());
        let name = name.map_err(|error| failed(error.to_string()))?;
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await;
        let listener = listener.map_err(|error| failed(error.to_string()))?;
        let port = listener.local_addr();
        let port = port.map_err(|error| failed(error.to_string()))?.port();
        let connector = TlsConnector::from(Arc::new(config));
        let task = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((mut near, _)) = listener.accept().await {
                let (connector, to, name) = (connector.clone(), to.clone(), name.clone());
                connections.spawn(async move {
                    // The program at the near end sees a closed connection, and says so.
                    let far = connector.connect(name, lookup::connect(&to).await?).await;
                    copy_bidirectional(&mut near, &mut far?).await
                });
            }
        });
        Ok(Self {
            address: format!("http://127.0.0.1:{port}"),
            task,
        })
    }

    /// Returns the local address.
    pub fn address(&self) -> &str {
        &self.address
    }
}

impl Drop for Tunnel {
    fn drop(&mut self) {
        self.task.abort();
    }
}
