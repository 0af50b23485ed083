//! The pods of the members, and the scratch node.

pub mod admission;
pub mod builder;
mod exits;
pub mod members;
pub mod placement;
pub mod probe;
pub mod scratch;
mod servers;
mod start_inputs;
pub mod status;
mod unloaded;
