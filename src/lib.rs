//! `baoctl` moves an OpenBao server from one replica on file storage to a Raft cluster.
//!
//! This is the program: it puts the crates of `crates/` together, and talks to the operator. Each
//! of its layers imports only those after it:
//!
//! ```text
//! cli  session  attach  report  ui  rollback  plan
//! ```
//!
//! `docs/architecture.md` says what each crate and layer may know.

pub mod attach;
pub mod cli;
pub mod plan;
pub mod report;
mod rollback;
pub mod session;
pub mod ui;

/// The version of this program with its commit, if it was built in a checkout: `0.2.0+1a2b3c4d`.
const VERSION: &str = env!("BAOCTL_VERSION");

/// glibc's allocator keeps the freed buffers of each thread, which doubles the memory of a long run.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
