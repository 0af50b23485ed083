//! Calls one node over HTTP.

mod body;
mod calls;
mod client;
mod error;
mod forward;
mod path;
mod pinned;
mod request;
mod snapshot;
#[cfg(test)]
mod tests;
mod tls;
mod tunnel;

pub use client::{Deadlines, HttpNode, Transport, install_crypto};
pub use forward::{FORWARD_BROKEN, FORWARD_HEADER, FORWARD_UNREACHABLE};
pub use tls::{CLIENT_CERTIFICATE_HINT, has_client_certificate};
pub use tunnel::Tunnel;
