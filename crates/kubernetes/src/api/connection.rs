//! Builds the client of `kube` with the resolver of [`baoctl_bao::lookup`], which its own builder lacks.

use hyper::rt::{Read, Write};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy::Builder;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::legacy::connect::{Connection, HttpConnector, dns::Name};
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::TokioExecutor;
use kube::client::{Body, ConfigExt};
use kube::{Client, Config};
use tower::{BoxError, Service, ServiceBuilder, service_fn};

use baoctl_bao::lookup::resolve;

/// Creates a client that makes each call once, through the proxy of `config` if there is one.
pub(super) fn build_client(config: &Config) -> kube::Result<Client> {
    let resolver = service_fn(|name: Name| resolve(name.to_string(), 0));
    let mut tcp = HttpConnector::new_with_resolver(resolver);
    tcp.enforce_http(false);
    // As in Go: else the second of two small writes may wait 40 ms for a delayed acknowledgement.
    tcp.set_nodelay(true);
    match config.proxy_url.clone() {
        None => build_over(tcp, config),
        Some(it) if it.scheme_str() == Some("socks5") => build_over(SocksV5::new(it, tcp), config),
        Some(proxy) => {
            let matcher = Matcher::builder().all(proxy.to_string()).build_lossy();
            let parsed = matcher.intercept(&config.cluster_url);
            let tunnel = Tunnel::new(proxy, config.rustls_https_connector_with_connector(tcp)?);
            match parsed.and_then(|it| it.basic_auth().cloned()) {
                Some(login) => build_over(tunnel.with_auth(login), config),
                None => build_over(tunnel, config),
            }
        }
    }
}

fn build_over<C>(connector: C, config: &Config) -> kube::Result<Client>
where
    C: Service<hyper::Uri, Future: Send> + Clone + Send + Sync + 'static,
    C::Response: Connection + Read + Write + Send + Unpin,
    C::Error: std::error::Error + Send + Sync,
{
    let mut connector =
        TimeoutConnector::new(config.rustls_https_connector_with_connector(connector)?);
    connector.set_connect_timeout(config.connect_timeout);
    connector.set_write_timeout(config.write_timeout);
    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(Builder::new(TokioExecutor::new()).build::<_, Body>(connector));
    Ok(Client::new(service, &config.default_namespace))
}
