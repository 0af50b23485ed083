//! The network between the members: the policies that restrict it, and connections that test it.

pub mod connections;
pub mod policy;
pub mod ports;
