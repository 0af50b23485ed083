//! Starts a process that reaches only some TCP ports and writes only to one directory.
//!
//! Landlock and seccomp need neither root nor namespaces, and the process still answers on this
//! machine's loopback. Both restrict the calling thread for good, and each process that it starts.

use std::io;
use std::path::Path;

/// Runs `start` on a restricted thread. Fails without running it if the kernel cannot do that.
pub(super) fn run_restricted<T: Send>(
    directory: &Path,
    ports: &[u16],
    start: impl FnOnce() -> T + Send,
) -> io::Result<T> {
    std::thread::scope(|scope| {
        let thread = scope.spawn(|| restrict_thread(directory, ports).map(|()| start()));
        let ended = thread.join();
        let started = ended.unwrap_or_else(|panic| std::panic::resume_unwind(panic));
        started.map_err(io::Error::other)
    })
}

type Restriction = Result<(), Box<dyn std::error::Error + Send + Sync>>;

#[cfg(not(target_os = "linux"))]
fn restrict_thread(_: &Path, _: &[u16]) -> Restriction {
    Err("it needs Linux".into())
}

#[cfg(target_os = "linux")]
fn restrict_thread(directory: &Path, ports: &[u16]) -> Restriction {
    use landlock::{
        ABI, AccessFs, AccessNet, CompatLevel, Compatible, NetPort, PathBeneath, PathFd, Ruleset,
        RulesetAttr, RulesetCreatedAttr,
    };
    let write = AccessFs::from_write(ABI::V4);
    let null = PathBeneath::new(PathFd::new("/dev/null")?, AccessFs::WriteFile);
    let mut rules = Ruleset::default()
        .set_compatibility(CompatLevel::HardRequirement)
        .handle_access(write)?
        .handle_access(AccessNet::ConnectTcp)?
        .create()?
        .add_rule(PathBeneath::new(PathFd::new(directory)?, write))?
        .add_rule(null)?;
    for port in ports {
        rules = rules.add_rule(NetPort::new(*port, AccessNet::ConnectTcp))?;
    }
    rules.restrict_self()?;
    deny_other_sockets()
}

/// Denies the sockets that Landlock does not judge: Unix, UDP and with it DNS, multipath TCP.
#[cfg(target_os = "linux")]
fn deny_other_sockets() -> Restriction {
    use seccompiler::SeccompCmpOp::{MaskedEq, Ne};
    use seccompiler::{
        BpfProgram, SeccompAction, SeccompCmpArgLen, SeccompCondition, SeccompFilter, SeccompRule,
    };
    let [family, kind, protocol] = [0, 1, 2].map(|index| {
        move |test, value: i32| {
            let value = value.unsigned_abs().into();
            SeccompCondition::new(index, SeccompCmpArgLen::Dword, test, value)
        }
    });
    let denied = [
        vec![family(Ne, libc::AF_INET)?, family(Ne, libc::AF_INET6)?],
        // The higher bits are flags.
        vec![kind(MaskedEq(0xf), libc::SOCK_DGRAM)?],
        vec![kind(MaskedEq(0xf), libc::SOCK_RAW)?],
        vec![protocol(Ne, 0)?, protocol(Ne, libc::IPPROTO_TCP)?],
    ];
    let mut rules = Vec::new();
    for mut conditions in denied {
        // The server asks the kernel for the machine's addresses.
        conditions.push(family(Ne, libc::AF_NETLINK)?);
        rules.push(SeccompRule::new(conditions)?);
    }
    let filter = SeccompFilter::new(
        [(libc::SYS_socket as _, rules)].into(),
        SeccompAction::Allow,
        SeccompAction::Errno(libc::EACCES.unsigned_abs()),
        std::env::consts::ARCH.try_into()?,
    )?;
    Ok(seccompiler::apply_filter(&BpfProgram::try_from(filter)?)?)
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use std::net::{TcpListener, TcpStream, UdpSocket};
    use std::os::unix::net::{UnixListener, UnixStream};

    use super::*;

    #[test]
    fn sandbox_reaches_only_its_ports_and_its_directory() {
        let [own, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let listeners = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let [member, database] = listeners.each_ref().map(|it| it.local_addr().unwrap());
        let socket = other.path().join("socket");
        let _listener = UnixListener::bind(&socket).unwrap();
        let reach = || {
            [
                TcpStream::connect(member).is_ok(),
                std::fs::write(own.path().join("file"), "").is_ok(),
                TcpStream::connect(database).is_ok(),
                UnixStream::connect(&socket).is_ok(),
                UdpSocket::bind("127.0.0.1:0").is_ok(),
                std::fs::write(other.path().join("file"), "").is_ok(),
            ]
        };
        let inside = run_restricted(own.path(), &[member.port()], reach);
        let inside = inside.expect("this test needs Landlock of Linux 6.7");
        assert_eq!(inside, [true, true, false, false, false, false]);
        assert_eq!(reach(), [true; 6]);
    }
}
