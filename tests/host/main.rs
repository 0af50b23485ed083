//! `baoctl` on real hosts: a systemd unit on a Debian machine, and containers of Podman and Docker.
//!
//! It needs root, and gets Debian's packages and the image of the machine itself: `make e2e` runs it.
#![allow(clippy::unwrap_used, clippy::print_stdout)]

mod auto_unseal;
mod cluster;
mod container;
mod container_faults;
mod docker;
mod machine;
mod next_start;
mod package;
mod released;
mod rolling;
mod starts;
mod unit;
mod unit_faults;
