//! The chart's values and the objects around a release, as the cluster and Git both have them.
//!
//! All of it works on JSON, and calls no API.

pub mod change;
pub mod fields;
pub mod isolation;
pub mod job_policy;
pub mod member;
pub mod monitoring;
pub mod owners;
pub mod policy;
pub mod probe;
pub mod settings;
pub mod undo;
pub mod usage;
