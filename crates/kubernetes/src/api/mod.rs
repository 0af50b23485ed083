//! The Kubernetes API: its client, exec, port-forward and server-side apply.

pub mod apply;
pub mod client;
mod connection;
pub mod dynamic;
pub mod exec;
pub mod fields;
pub mod forward;
pub mod labels;
mod login;
pub mod objects;
mod proxy;
pub mod wait;
mod workload;
