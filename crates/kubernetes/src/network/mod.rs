//! The network: policies between the members, connections that test it, and the Services of clients.

mod addresses;
mod closed_services;
pub mod connections;
pub mod ports;
pub(crate) mod services;
