//! Finds ports for servers on this machine, and keeps other work directories off them.

use std::io::ErrorKind;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};

use uuid::Uuid;

use baoctl_platform::{Result, bail};

/// They are below those of outgoing connections, so a server that restarts finds its port free.
const PORTS: Range<u16> = 15_000..30_000;
/// Ports of one reservation. All have one size, so that no two overlap.
const BLOCK: u16 = 8;
const TRIES: usize = 200;

/// Finds `wanted` free ports in a row, and returns the first.
///
/// They stay reserved for as long as the directory `owner` exists, also while its servers are down.
pub(super) fn find_free_ports(wanted: u16, owner: Option<&Path>) -> Result<u16> {
    find_among(PORTS, &std::env::temp_dir(), wanted, owner)
}

/// Each reservation is a link to its owner, in the directory `links`.
fn find_among(ports: Range<u16>, links: &Path, wanted: u16, owner: Option<&Path>) -> Result<u16> {
    let Range { start, end } = ports;
    let starts: Vec<u16> = (start..=end.saturating_sub(wanted))
        .step_by(BLOCK.into())
        .collect();
    let draw = |_| starts.get((Uuid::new_v4().as_fields().0 as usize).checked_rem(starts.len())?);
    for &first in (0..TRIES).filter_map(draw) {
        let blocks = (first..first + wanted).step_by(BLOCK.into());
        let blocks: Vec<PathBuf> = blocks
            .map(|it| links.join(format!("baoctl-ports-{it}")))
            .collect();
        // The test of a port takes it for a moment, so reserved ones are not tested.
        if !blocks.iter().any(|it| is_reserved(it))
            && (first..first + wanted).all(is_free_port)
            && owner.is_none_or(|owner| blocks.iter().all(|it| reserve(it, owner)))
        {
            return Ok(first);
        }
    }
    bail!("there are no {wanted} free ports in a row on 127.0.0.1, from {start} to {end}")
}

/// True unless the owner is known to be gone. Linux follows no link of another user in `/tmp`.
fn is_reserved(link: &Path) -> bool {
    link.read_link()
        .is_ok_and(|owner| owner.try_exists().unwrap_or(true))
}

/// Returns false if another owner has the block.
fn reserve(link: &Path, owner: &Path) -> bool {
    if link.is_symlink() && !is_reserved(link) {
        let _ = std::fs::remove_file(link);
    }
    !symlink(owner, link).is_err_and(|error| error.kind() == ErrorKind::AlreadyExists)
}

/// True if a server can listen on the port now.
pub(super) fn is_free_port(port: u16) -> bool {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directory_of_any_size_keeps_all_its_ports_until_it_is_removed() {
        for (theirs, ours) in [(8, 4), (4, 8), (12, 2), (12, 4), (16, 8)] {
            let [links, other, own] = [(); 3].map(|()| tempfile::tempdir().unwrap());
            let ports = 14_000..14_000 + BLOCK.max(theirs);
            let find = |wanted, owner| find_among(ports.clone(), links.path(), wanted, owner);
            let path = other.path().to_owned();
            find(theirs, Some(&path)).unwrap();
            for owner in [None, Some(own.path())] {
                assert!(find(ours, owner).is_err(), "{ours} beside {theirs}");
            }
            drop(other);
            find(ours, Some(own.path())).unwrap();
        }
    }

    #[test]
    fn one_port_in_use_rules_out_its_block() {
        let links = tempfile::tempdir().unwrap();
        let held = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let port = held.local_addr().unwrap().port();
        assert!(find_among(port - 7..port + 1, links.path(), 8, None).is_err());
    }
}
