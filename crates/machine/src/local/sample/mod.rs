//! A source for rehearsals: with sample data, or with a copy of the operator's data directory.

mod copy;
mod data;
mod namespace;
mod secrets;
mod server;
mod source;

pub use copy::start_on_copy;
pub use data::{Sample, SampleData, verify};
pub use source::{SampleOptions, make_source};
