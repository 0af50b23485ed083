//! The lock on a release, and the journal copy that its holder writes.

pub mod earlier_copies;
pub mod holder;
pub mod journal_copy;
mod journal_secrets;
pub mod lease;
pub mod owner;
mod version;
