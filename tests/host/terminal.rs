//! Migrations at a terminal: by the lines of the guide, and by answers alone.

use baoctl_testkit::guide::list_first_lines;
use portable_pty::CommandBuilder;

use crate::machine::Container;
use crate::pty::{CTRL_C, Session};
use crate::unit::assert_serves;

const PAGE: &str = include_str!("../../docs/guide/migrate-on-a-host.md");

fn start(host: &Container, line: &str) -> Session {
    let mut podman = CommandBuilder::new("podman");
    podman.args([
        "exec",
        "--interactive",
        "--tty",
        "--env=TERM=xterm",
        "--env=NO_COLOR=1",
    ]);
    podman.args(["--workdir=/root", &host.0, "sh", "-c", line]);
    Session::spawn(podman)
}

#[test]
fn first_migration_of_the_guide_works_as_it_is_printed() {
    let host = Container::host("guide");
    let [check, migrate] = &list_first_lines(PAGE)[..] else {
        panic!("the guide has other lines");
    };
    let mut checked = start(&host, check);
    assert_eq!(checked.end(), 0, "{}", checked.transcript());
    let mut session = start(&host, migrate);
    let at = session.reply(0, "to confirm", "openbao");
    session.expect(at, "0 missing, 0 unexplained");
    assert_eq!(session.end(), 0, "{}", session.transcript());
    assert_serves(&host, "raft");
}

#[test]
fn full_answers_alone_move_a_unit_and_resume_it() {
    let host = Container::host("terminal");
    let mut first = start(&host, "baoctl migrate-raft");
    let at = first.choose(0, "Which server?", "this machine");
    let at = first.choose(at, "Where are the keys?", "in a file");
    let at = first.reply(at, "File with the keys", "keys.json");
    let at = first.expect(
        at,
        "baoctl migrate-raft --unit openbao --keys-file keys.json",
    );
    let at = first.expect(at, "to confirm");
    first.assert_fits("migrate-host, live", "estimates the outage");
    first.assert_fits("? apply", "to confirm");
    first.press(CTRL_C);
    first.expect(at, "the run continues while you choose");
    first.press("s");
    assert_eq!(first.end(), 130);
    println!("{}", first.transcript());
    assert_serves(&host, "file");

    let mut second = start(&host, "baoctl resume");
    let at = second.choose(0, "Which server?", "openbao on this machine");
    let at = second.reply(at, "to confirm", "openbao");
    second.expect(at, "report.md");
    assert_eq!(second.end(), 0);
    println!("{}", second.transcript());
    second.assert_fits("Done: ", "report.md");
    assert_serves(&host, "raft");
}
