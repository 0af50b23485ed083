//! Makes of a repository what Flux does, and refuses a change that does more than it should.

pub mod compare;
pub mod flux;
pub mod secrets;
pub mod substitution;
