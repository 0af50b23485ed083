//! The base of every other crate: plain data, files, other programs, events and the journal.
//!
//! It may use no other crate of this workspace. `earlier` is the one module that knows the old
//! forms of what users have stored.

pub mod earlier;
pub mod event;
pub mod files;
pub mod journal;
pub mod model;
pub mod program;
