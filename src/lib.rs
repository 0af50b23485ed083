//! `baoctl` moves an OpenBao server from one replica on file storage to a Raft cluster.
//!
//! Each layer imports only layers below it (a test holds that):
//!
//! ```text
//! cli  session  attach  report  ui  rollback  plan  operation  runbook  action  engine  contract
//! check  context  gitops  platform  bao  storage  journal  event  program  files  earlier  model
//! ```
//!
//! See `docs/architecture.md` for what each may know.

pub mod action;
pub mod attach;
pub mod bao;
pub mod check;
pub mod cli;
pub mod context;
pub mod contract;
mod earlier;
pub mod engine;
pub mod event;
pub mod files;
pub mod gitops;
pub mod journal;
pub mod model;
pub mod operation;
pub mod plan;
pub mod platform;
mod program;
pub mod report;
mod rollback;
pub mod runbook;
pub mod session;
pub mod storage;
pub mod ui;

/// The version of this program with its commit, if it was built in a checkout: `0.2.0+1a2b3c4d`.
const VERSION: &str = env!("BAOCTL_VERSION");
