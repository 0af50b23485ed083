//! Looks up hosts and the home directory with the machine's own `getent`.
//!
//! The packaged program has a static glibc, whose `getaddrinfo` and `getpwuid` load each module that
//! `nsswitch.conf` lists, with a second libc, and crash. A machine without `getent` has no modules.

use std::net::{IpAddr, SocketAddr, ToSocketAddrs};
use std::path::PathBuf;
use std::process::Command;
use std::{env, io, vec};

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use tokio::net::TcpStream;

/// Returns the entries of a key, or `None` if the machine has no `getent`.
fn read_entries(database: &str, key: &str) -> Option<io::Result<String>> {
    let programs = ["/usr/bin/getent", "/bin/getent", "getent"].into_iter();
    let mut outputs = programs.map(|it| Command::new(it).args([database, key]).output());
    let output =
        outputs.find(|it| !matches!(it, Err(it) if it.kind() == io::ErrorKind::NotFound))?;
    Some(output.map(|it| String::from_utf8_lossy(&it.stdout).into_owned()))
}

/// Returns the addresses of a host name or an IP address.
pub async fn resolve(host: String, port: u16) -> io::Result<vec::IntoIter<SocketAddr>> {
    if let Ok(address) = host.trim_matches(['[', ']']).parse::<IpAddr>() {
        return Ok(vec![(address, port).into()].into_iter());
    }
    let look_up = move || {
        let Some(entries) = read_entries("ahosts", &host).transpose()? else {
            return (host, port).to_socket_addrs();
        };
        let parse = |line: &str| line.split_once(" STREAM")?.0.trim().parse::<IpAddr>().ok();
        let addresses = entries.lines().filter_map(parse);
        match addresses.map(|it| (it, port).into()).collect::<Vec<_>>() {
            none if none.is_empty() => Err(io::Error::other(format!("{host} has no address"))),
            found => Ok(found.into_iter()),
        }
    };
    baoctl_core::model::spawn_blocking(look_up).await?
}

/// Connects to `host:port`.
#[expect(clippy::disallowed_methods, reason = "it gets addresses")]
pub async fn connect(address: &str) -> io::Result<TcpStream> {
    let parts = address.rsplit_once(':');
    let parts = parts.and_then(|(host, port)| Some((host.to_owned(), port.parse().ok()?)));
    let (host, port) = parts.ok_or(io::ErrorKind::InvalidInput)?;
    TcpStream::connect(resolve(host, port).await?.as_slice()).await
}

/// The resolver of the HTTP client.
pub(super) struct Resolver;

impl Resolve for Resolver {
    fn resolve(&self, name: Name) -> Resolving {
        Box::pin(async move { Ok(Box::new(resolve(name.as_str().into(), 0).await?) as Addrs) })
    }
}

/// Returns `HOME`, or else the home directory of the user's entry.
#[expect(clippy::disallowed_methods, reason = "it loads no module here")]
pub fn find_home() -> Option<PathBuf> {
    let user = rustix::process::getuid().as_raw().to_string();
    let lacks_variable = env::var_os("HOME").is_none_or(|it| it.is_empty());
    let entry = lacks_variable.then(|| read_entries("passwd", &user));
    match entry.flatten() {
        Some(entry) => entry.ok()?.split(':').nth(5).map(PathBuf::from),
        None => env::home_dir(),
    }
}
