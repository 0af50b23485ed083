//! Chooses the proxy to the API server as `kubectl` and `helm` do.
//!
//! `kube` reads the same variables, but compares `NO_PROXY` with the proxy's address.

use std::net::IpAddr;

use hyper_util::client::proxy::matcher::Matcher;
use kube::Config;

use baoctl_platform::{Result, ensure};

/// Sets the proxy that the kubeconfig has `named`, or else that of the environment.
pub(super) fn set_proxy(
    config: &mut Config,
    named: Option<String>,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<()> {
    let read = |name: &str| {
        let values = [variable(name), variable(&name.to_lowercase())];
        values.into_iter().flatten().find(|it| !it.is_empty())
    };
    let is_direct = is_direct(config, &read("NO_PROXY").unwrap_or_default());
    config.proxy_url = None;
    let Some(proxy) = named.or_else(|| read("HTTPS_PROXY").filter(|_| !is_direct)) else {
        return Ok(());
    };
    let (scheme, address) = proxy.split_once("://").unwrap_or(("http", &proxy));
    let scheme = scheme.replace("socks5h", "socks5");
    let url = format!("{scheme}://{address}").parse().ok();
    config.proxy_url = url.filter(|_| ["http", "https", "socks5"].contains(&&*scheme));
    // Its text may have a password.
    ensure!(
        config.proxy_url.is_some(),
        "the proxy is no http, https or socks5 URL: correct HTTPS_PROXY, or `proxy-url` in the kubeconfig"
    );
    Ok(())
}

/// True if the server is on this machine or among the `exceptions`.
fn is_direct(config: &Config, exceptions: &str) -> bool {
    let server = &config.cluster_url;
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
    let port = format!(":{}", server.port_u16().unwrap_or(443));
    // Go also reads `*.domain` and `host:port`.
    let entries = exceptions.split(',').map(str::trim);
    let entries = entries.map(|it| it.trim_end_matches(&port).trim_start_matches("*."));
    let entries: Vec<&str> = entries.collect();
    let matcher = Matcher::builder()
        .https("http://proxy")
        .no(entries.join(","));
    host == "localhost"
        || host.parse().is_ok_and(|it: IpAddr| it.is_loopback())
        || entries.contains(&"*")
        || matcher.build_lossy().intercept(server).is_none()
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncBufReadExt, BufReader};

    use super::*;

    fn configure(server: &str, proxy: &str, exceptions: &str) -> Result<Config> {
        let mut config = Config::new(format!("https://{server}:6443").parse().unwrap());
        set_proxy(&mut config, None, |name| match name {
            "https_proxy" => Some(proxy.to_owned()),
            "NO_PROXY" => Some(exceptions.to_owned()),
            _ => None,
        })?;
        Ok(config)
    }

    #[test]
    fn proxy_of_the_environment_has_the_exceptions_of_kubectl() {
        for (server, exceptions, is_used) in [
            ("api.test", "", true),
            ("api.test", "localhost,api.test:443", true),
            ("api.test", "other, .test", false),
            ("api.test", "*.test", false),
            ("api.test", "api.test:6443", false),
            ("192.0.2.1", "192.0.2.0/24", false),
            ("192.0.2.1", "*", false),
            ("127.0.0.1", "", false),
            ("[::1]", "", false),
        ] {
            let config = configure(server, "socks5://localhost:1080", exceptions).unwrap();
            assert_eq!(config.proxy_url.is_some(), is_used, "{server} {exceptions}");
        }
        let error = configure("api.test", "ftp://me:secret@proxy", "").unwrap_err();
        assert!(!error.to_string().contains("secret"), "{error}");
    }

    #[tokio::test]
    async fn client_asks_the_proxy_for_the_api_server() {
        baoctl_bao::install_crypto();
        let proxy = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = format!("me:a%40b@localhost:{}", proxy.local_addr().unwrap().port());
        let config = configure("api.test", &address, "127.0.0.1").unwrap();
        let client = super::super::connection::build_client(&config).unwrap();
        let asked = async {
            let mut stream = BufReader::new(proxy.accept().await.unwrap().0);
            String::from_utf8(stream.fill_buf().await.unwrap().to_vec()).unwrap()
        };
        let (request, _) = tokio::join!(asked, client.apiserver_version());
        assert!(request.starts_with("CONNECT api.test:6443 HTTP/1.1"));
        assert!(request.contains("Proxy-Authorization: Basic bWU6YUBi\r\n"));
    }
}
