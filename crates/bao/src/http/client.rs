//! The HTTP client of one node: each request has a deadline, and follows no redirect.

use std::path::PathBuf;
use std::time::Duration;

use reqwest::{Client, Method};
use rustls::crypto::{CryptoProvider, aws_lc_rs};
use secrecy::SecretString;
use serde::de::DeserializeOwned;
use serde_json::Value;

use super::error::Call;
use super::path::encode;
use super::request::{Answer, Request};
use super::tls;
use crate::{Error, Result};
use baoctl_core::journal::Armed;

/// Time for which an unused connection is kept. A proxy may drop an older one without a word.
const IDLE_LIMIT: Duration = Duration::from_secs(5);

/// The deadlines of calls. The defaults suit a real server; tests shorten them.
#[derive(Debug, Clone, Copy)]
pub struct Deadlines {
    /// Opening a connection.
    pub connect: Duration,
    /// Any call without its own deadline. Even `sys/seal-status` waits for the state lock of the
    /// server.
    pub call: Duration,
    /// `sys/init`, which elects a first leader on Raft.
    pub init: Duration,
    /// `sys/seal`, which waits up to 90 s for running requests.
    pub seal: Duration,
    /// The longest pause between two parts of a snapshot.
    pub idle: Duration,
    /// From the last sent byte of a snapshot to the response.
    pub accepted: Duration,
}

impl Default for Deadlines {
    fn default() -> Self {
        Self {
            connect: Duration::from_secs(5),
            call: Duration::from_secs(10),
            init: Duration::from_mins(1),
            seal: Duration::from_mins(2),
            idle: Duration::from_mins(1),
            accepted: Duration::from_mins(2),
        }
    }
}

/// Installs the TLS provider for the whole process. Call it first in `main`; it can be repeated.
pub fn install_crypto() {
    // An error means that a provider is already installed.
    let _ = create_provider().install_default();
}

/// Offers each key exchange, since a listener may accept only one (`tls_key_exchange_preferences`).
pub(super) fn create_provider() -> CryptoProvider {
    CryptoProvider {
        kx_groups: aws_lc_rs::ALL_KX_GROUPS.to_vec(),
        ..aws_lc_rs::default_provider()
    }
}

/// How to connect to a node, besides its address.
#[derive(Debug, Clone, Default)]
pub struct Transport {
    /// A Unix socket to connect to instead of the address. The address then only sets the `Host`
    /// header and the name in the certificate.
    pub socket: Option<PathBuf>,
    /// Certificates (PEM, one or more) to trust instead of those of the system.
    pub ca_pem: Option<Vec<u8>>,
    /// The server's own certificate (PEM), to trust it alone and for any name.
    pub certificate: Option<Vec<u8>>,
    /// The deadlines of calls.
    pub deadlines: Deadlines,
}

/// The HTTP API of one node.
#[derive(Debug, Clone)]
pub struct HttpNode {
    pub(super) name: String,
    base: String,
    /// Opens a new connection for each call. A reused one may belong to a restarted server, and
    /// would leave the outcome of a call unknown that must not be repeated.
    fresh: Client,
    /// Reuses connections, for reads and for sample data.
    kept: Client,
    /// Reuses connections for the server's status, where a new one is slow.
    status: Option<Client>,
    pub(super) deadlines: Deadlines,
}

impl HttpNode {
    /// Creates a client for the node `name` at `address`, for example `http://127.0.0.1:8200`.
    pub fn new(name: impl Into<String>, address: &str) -> Result<Self> {
        Self::over(name, address, &Transport::default())
    }

    /// Creates a client with another transport.
    pub fn over(name: impl Into<String>, address: &str, transport: &Transport) -> Result<Self> {
        install_crypto();
        let (name, deadlines) = (name.into(), transport.deadlines);
        let unreachable = |why: String| Error::Unreachable {
            node: name.clone(),
            call: format!("connecting to {address}"),
            why,
        };
        let is_plain = address.starts_with("http://") && transport.ca_pem.is_none();
        let client = |idle: usize| {
            let mut builder = Client::builder()
                .redirect(reqwest::redirect::Policy::none())
                .retry(reqwest::retry::never())
                .no_proxy()
                .dns_resolver(crate::lookup::Resolver)
                .http1_only()
                .connect_timeout(deadlines.connect)
                .pool_idle_timeout(IDLE_LIMIT)
                .pool_max_idle_per_host(idle);
            if let Some(socket) = &transport.socket {
                builder = builder.unix_socket(socket.as_path());
            }
            let builder = if is_plain {
                // Reading the system's certificates costs more than all else a client does.
                builder.tls_certs_only([])
            } else {
                tls::configure(builder, transport)?
            };
            builder.build().map_err(|error| error.to_string())
        };
        let clients = client(0).and_then(|fresh| Ok((fresh, client(64)?)));
        let (fresh, kept) = clients.map_err(unreachable)?;
        Ok(Self {
            base: format!("{}/v1/", address.trim_end_matches('/')),
            name,
            fresh,
            kept,
            status: None,
            deadlines,
        })
    }

    /// Asks for the server's status on the connections of another client, which lives longer.
    pub fn share_status_connection(&mut self, of: &Self) {
        self.status = Some(of.kept.clone());
    }

    /// `GET <path>` without a token. A shared connection may have ended with its server.
    pub(super) async fn ask_status(&self, path: &str) -> Result<Answer> {
        if let Some(shared) = &self.status {
            match self.prepare(shared, Method::GET, path).answer().await {
                Err(Error::Broken { .. }) => {}
                answer => return answer,
            }
        }
        self.request(Method::GET, path).answer().await
    }

    /// `POST <path>` with a JSON body: returns the response, `None` if it has no content.
    pub async fn write(
        &self,
        token: &SecretString,
        path: &str,
        body: &Value,
        _armed: &Armed,
    ) -> Result<Option<Value>> {
        let request = self.reusing(Method::POST, path).token(token)?.json(body)?;
        let answer = request.send().await?;
        if answer.body.is_empty() {
            return Ok(None);
        }
        answer.parse().map(Some)
    }

    /// `DELETE <path>`.
    pub async fn delete_path(&self, token: &SecretString, path: &str, _: &Armed) -> Result<()> {
        self.request(Method::DELETE, path)
            .token(token)?
            .send()
            .await
            .map(drop)
    }

    /// `GET <path>` with a query, for example `version=2`: returns the whole response, `None` for
    /// 404.
    pub async fn read_with(
        &self,
        token: &SecretString,
        path: &str,
        query: &[(&str, &str)],
    ) -> Result<Option<Value>> {
        let answer = self.get(token, path)?.query(query).find().await?;
        answer.map(|answer| answer.parse()).transpose()
    }

    /// `GET <path>` with a token: returns the `data` of the response.
    pub(super) async fn data<T: DeserializeOwned>(
        &self,
        token: &SecretString,
        path: &str,
    ) -> Result<T> {
        self.get(token, path)?.send().await?.data()
    }

    /// Prepares a `PUT` with a JSON body, on a new connection.
    pub(super) fn put(&self, path: &str, body: &impl serde::Serialize) -> Result<Request> {
        self.request(Method::PUT, path).json(body)
    }

    /// Prepares a `GET` with a token.
    pub(super) fn get(&self, token: &SecretString, path: &str) -> Result<Request> {
        self.reusing(Method::GET, path).token(token)
    }

    /// Prepares a request on a new connection.
    pub(super) fn request(&self, method: Method, path: &str) -> Request {
        self.prepare(&self.fresh, method, path)
    }

    /// Prepares a request that may reuse a connection.
    pub(super) fn reusing(&self, method: Method, path: &str) -> Request {
        self.prepare(&self.kept, method, path)
    }

    /// Prepares a `GET` as a client sends it that knows no headers on consistency.
    pub(super) fn request_plainly(&self, path: &str) -> Request {
        self.prepare_plainly(&self.fresh, Method::GET, path)
    }

    fn prepare(&self, client: &Client, method: Method, path: &str) -> Request {
        let Request { call, builder } = self.prepare_plainly(client, method, path);
        // A standby with `consistency_missing_header_forward` would pass even `sys/leader` to the leader.
        let builder = builder.header("X-Vault-Inconsistent", "fail");
        Request { call, builder }
    }

    fn prepare_plainly(&self, client: &Client, method: Method, path: &str) -> Request {
        let call = Call {
            node: self.name.clone(),
            name: format!("{method} {path}"),
            deadline: self.deadlines.call,
            secret: None,
        };
        let builder = client.request(method, format!("{}{}", self.base, encode(path)));
        Request { call, builder }
    }
}
