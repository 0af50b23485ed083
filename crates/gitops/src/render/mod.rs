//! Makes of a repository what Flux and helm do, and refuses a change that does more than it should.

pub mod compare;
pub mod flux;
pub mod helm;
pub mod secrets;
pub mod substitution;
