//! The host platform: the one server that this machine runs as a systemd unit or a container.

mod automation;
mod companions;
mod configuration;
mod container;
mod edit;
mod installation;
mod listeners;
mod names;
mod new_image;
mod next_start;
mod offline;
mod offline_checks;
mod offline_server;
mod platform;
mod process;
mod program;
mod release;
mod repairs;
mod settings;
mod standbys;
mod start;
mod start_inputs;
mod stopped;
mod supervisor;
mod text_files;
mod timer;
mod trial;
mod unit;
mod writable;

pub use names::WAY_BESIDE_DATA;
pub use platform::{HostPlatform, WORK};
