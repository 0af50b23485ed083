//! A simulated platform in memory and in virtual time. It refuses what a real server refuses, and
//! can end the program at any point.
pub mod data_dir;
mod faults;
mod lab;
pub mod native;
mod node;
mod platform;
mod raft;
mod scheduler;
mod schedules;
mod server;
mod serving;
mod volumes;
mod world;

pub use faults::{Fault, Faults, Loss, Witness};
pub use lab::{Consent, Lab, ProcessEnd, Shares, in_virtual_time};
pub use raft::RaftFiles;
pub use scheduler::ScheduleState;
pub use schedules::{Dice, crash_everywhere, run_each_schedule, run_schedules, undisturbed};
pub use server::Server;
pub use serving::{NEW_VERSION, OLD_VERSION, SHAMIR, Settings};
pub use world::{KeySet, MEMBERS, Mishap, NEW_SECRET, World};
