//! A migration with nothing but `baoctl migrate-raft` and answers.

use portable_pty::CommandBuilder;

use crate::machine::Container;
use crate::pty::{CTRL_C, Session};
use crate::unit::assert_serves;

fn start(host: &Container, command: &str) -> Session {
    let mut podman = CommandBuilder::new("podman");
    podman.args([
        "exec",
        "--interactive",
        "--tty",
        "--env=TERM=xterm",
        "--env=NO_COLOR=1",
    ]);
    podman.args(["--workdir=/root", &host.0, "baoctl", command]);
    Session::spawn(podman)
}

#[test]
fn full_answers_alone_move_a_unit_and_resume_it() {
    let host = Container::host("terminal");
    let mut first = start(&host, "migrate-raft");
    let at = first.choose(0, "Which server?", "this machine");
    let at = first.choose(at, "Where are the keys?", "in a file");
    let at = first.reply(at, "File with the keys", "keys.json");
    let at = first.expect(
        at,
        "baoctl migrate-raft --unit openbao --keys-file keys.json",
    );
    let at = first.reply(at, "[y/N]", "y");
    let at = first.expect(at, "to confirm");
    first.assert_fits("migrate-host, live", "estimates the outage");
    first.assert_fits("? switch", "to confirm");
    first.press(CTRL_C);
    first.expect(at, "the run continues while you choose");
    first.press("s");
    assert_eq!(first.end(), 130);
    println!("{}", first.transcript());
    assert_serves(&host, "file");

    let mut second = start(&host, "resume");
    let at = second.choose(0, "Which server?", "openbao on this machine");
    let at = second.reply(at, "to confirm", "openbao");
    second.expect(at, "report.md");
    assert_eq!(second.end(), 0);
    println!("{}", second.transcript());
    second.assert_fits("Done: ", "report.md");
    assert_serves(&host, "raft");
}
