//! The chart's values and the objects around a release, as the cluster and Git both have them.
//!
//! All of it works on JSON, and calls no API.

pub(crate) mod change;
pub(crate) mod fields;
pub(crate) mod isolation;
pub(crate) mod job_policy;
pub(crate) mod member;
pub(crate) mod monitoring;
pub(crate) mod owners;
pub(crate) mod policy;
pub(crate) mod probe;
pub(crate) mod settings;
pub(crate) mod undo;
pub(crate) mod usage;
