//! Runbooks: a migration as YAML. This module reads and validates them and holds the built-in ones.

mod changed;
mod embedded;
mod error;
mod extension;
mod hooks;
mod late_hooks;
mod load;
mod members;
mod model;
mod order;
mod parameters;
mod raw;
mod schema;
mod type_errors;
mod validate;

pub use baoctl_checks::contract::ManualStep;
pub use changed::diff;
pub use embedded::{EMBEDDED, Loaded};
pub use error::{Error, Finding, Result, Severity};
pub use extension::Extension;
pub use hooks::{END, Hooks, MAX_ACTIONS, Moment, PlacedAction};
pub use model::{Runbook, Step, VERSION};
pub use schema::schema;
