//! Finds the release in a checkout: its files, its cluster and its values.

pub mod checkout;
pub mod cluster;
pub mod document;
pub mod location;
pub mod namespaces;
pub mod values;
pub mod variables;
