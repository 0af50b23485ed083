//! What the engine and the actions share: the [`context`] of a run, each [`check`] of it, and the
//! [`contract`] between the two.
//!
//! It may use `gitops` and the crates below that. It sees a platform only by its roles.

pub mod check;
pub mod context;
pub mod contract;
