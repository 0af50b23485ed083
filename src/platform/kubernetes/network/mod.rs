//! The network between the members: the policies that restrict it, and connections that test it.

mod addresses;
mod closed_services;
pub mod connections;
pub mod policy;
pub mod ports;
pub(crate) mod services;
