//! The server's listeners, as programs on this machine reach them.

use std::path::Path;
use std::sync::Arc;

use async_trait::async_trait;

use super::HostPlatform;
use super::configuration::Configuration;
use super::installation::Runner;
use baoctl_bao::{CLIENT_CERTIFICATE_HINT, HttpNode, Node, Transport, has_client_certificate};
use baoctl_platform::config::ApiAddress;
use baoctl_platform::config::{ServerConfig, is_metrics_only};
use baoctl_platform::{AddressRole, ClientAddress, Endpoint, Network, Result, bail, refused};

impl HostPlatform {
    /// Returns the URL of the listener of a configuration.
    pub(super) fn locate_listener(&self, config: &ServerConfig) -> Result<String> {
        let (host, port) = match &self.installation.runner {
            Runner::Unit(_) | Runner::Offline(_) => (config.host.clone(), config.port.to_string()),
            Runner::Container(container) => container.address(config.port)?,
        };
        let scheme = if config.tls { "https" } else { "http" };
        Ok(format!("{scheme}://{host}:{port}"))
    }

    /// Returns a client for the listener of a configuration.
    pub(super) fn connect_listener(
        &self,
        member: &str,
        config: &Configuration,
    ) -> Result<HttpNode> {
        if self.installation.is_offline() {
            // Nothing calls it: this address may be that of any server, and the files may be elsewhere.
            return Ok(HttpNode::new(member, "http://127.0.0.1:0")?);
        }
        if config.parsed.needs_client_certificate && !has_client_certificate() {
            bail!(
                "the listener of {member} has `tls_require_and_verify_client_cert`: {CLIENT_CERTIFICATE_HINT}"
            );
        }
        let transport = Transport {
            certificate: config.read_certificate(&self.installation)?,
            ..Transport::default()
        };
        let address = self.locate_listener(&config.parsed)?;
        Ok(HttpNode::over(member, &address, &transport)?)
    }

    /// Returns a client for a Unix listener. Those have no TLS.
    fn connect_socket(&self, member: &str, socket: &Path) -> Result<HttpNode> {
        let transport = Transport {
            socket: Some(self.installation.locate(socket)?),
            ..Transport::default()
        };
        Ok(HttpNode::over(member, "http://localhost", &transport)?)
    }
}

#[async_trait]
impl Network for HostPlatform {
    async fn read_api_address(&self) -> Result<ApiAddress> {
        Ok(self.configuration()?.api_address(&self.installation))
    }

    async fn list_addresses(&self) -> Result<Vec<ClientAddress>> {
        if self.installation.is_offline() {
            return Ok(Vec::new());
        }
        let (mut config, member) = (self.configuration()?, &self.installation.name);
        let (body, mut addresses) = (config.merge_all()?, Vec::new());
        let listeners = body.blocks(&["listener"]);
        for listener in listeners.filter(|it| !is_metrics_only(it.object)) {
            let address = listener.object.text("address").unwrap_or("127.0.0.1:8200");
            let node = if address.contains("{{") {
                Err(refused!("baoctl asks only listeners with a fixed address"))
            } else if listener.kind() == "unix" {
                self.connect_socket(member, Path::new(address))
            } else {
                config.parsed = ServerConfig::with_listener(&body, Some(listener.object))?;
                self.connect_listener(member, &config)
            };
            let node = node.map(|it| Arc::new(it) as Arc<dyn Node>);
            let server = Endpoint::new(format!("{member} at {address}"), node);
            addresses.push(ClientAddress::of_listener(
                address,
                AddressRole::Cluster,
                server,
            ));
        }
        Ok(addresses)
    }
}
