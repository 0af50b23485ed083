//! A migration with nothing but `baoctl migrate-raft` and answers.

use std::path::Path;

use portable_pty::CommandBuilder;

use crate::cluster::cluster;
use crate::figures::Figures;
use crate::operator::program;
use crate::pty::{CTRL_C, ESCAPE, Session};
use crate::release::{Kind, PLAIN, Release};

const SERVER: &str = "Which server?";
const RELEASE: &str = "Which release?";
const KEYS: &str = "Where are the keys?";

/// Starts a command without any flag for its target.
pub fn start(release: &Release, kubeconfig: &Path, args: &[&str]) -> Session {
    let mut command = CommandBuilder::new(program());
    command.args(args);
    command.env("KUBECONFIG", kubeconfig);
    command.env("XDG_STATE_HOME", release.directory.path().join("state"));
    command.env("BAOCTL_HELM", release.kind.helm());
    for (name, value) in &release.variables {
        command.env(name, value);
    }
    command.cwd(release.directory.path());
    Session::spawn(command)
}

/// An administrator sees the releases of all namespaces, and may name one that has none.
fn list_releases(release: &Release) {
    let context = cluster().kubectl(&["config", "current-context"]);
    let mut session = start(release, &cluster().kubeconfig, &["migrate-raft"]);
    let at = session.choose(0, SERVER, context.trim());
    let at = session.expect(at, &format!("{}/openbao", release.namespace));
    let at = session.expect(at, "OpenBao 2.6.2, file storage");
    session.press(ESCAPE);
    session.expect(at, "you gave no answer; nothing was changed");
    assert_eq!(session.end(), 3);

    let mut session = start(
        release,
        &cluster().kubeconfig,
        &["migrate-raft", "-n", "kube-system"],
    );
    let at = session.choose(0, SERVER, context.trim());
    session.expect(at, "namespace kube-system has no release of OpenBao");
    assert_eq!(session.end(), 2);
    assert!(!release.directory.path().join("state").exists());
}

pub fn full_answers_alone_move_a_release_and_resume_it() -> Figures {
    let kind = Kind {
        shares: 5,
        threshold: 3,
        ..PLAIN
    };
    let release = Release::install("terminal", kind);
    let template = r#"-o=go-template={{index .data "unseal-key" | base64decode}}"#;
    let shares = release.kubectl(&["get", "secret", "openbao-unseal", template]);
    let empty = r#"{"stringData": {"unseal-key": "", "root-token": ""}}"#;
    release.kubectl(&["patch", "secret", "openbao-unseal", "-p", empty]);
    let type_keys = |session: &mut Session, at: usize| {
        let mut at = session.choose(at, KEYS, "type them now");
        for (number, share) in (1..=3).zip(shares.lines().skip(2)) {
            at = session.reply(at, &format!("unseal share {number} of 3"), share);
        }
        session.reply(at, "token", &release.token)
    };
    list_releases(&release);

    let (namespace, context) = (&release.namespace, release.context());
    let mut first = start(&release, &release.kubeconfig(), &["migrate-raft"]);
    let at = first.choose(0, SERVER, &context);
    let at = first.reply(at, "may not list all namespaces", namespace);
    let at = first.choose(at, RELEASE, &format!("{namespace}/openbao"));
    let at = type_keys(&mut first, at);
    let at = first.choose(at, "Which route?", "migrate-raft ");
    let flags = format!("--context {context} --namespace {namespace}");
    let at = first.expect(at, &format!("baoctl migrate-raft {flags} --ask-keys"));
    let at = first.reply(at, "[y/N]", "y");
    let at = first.expect(at, "to confirm");
    first.assert_fits("migrate-raft, live", "for a shorter outage");
    first.assert_fits("? switch", "to confirm");
    first.answer(namespace);
    let at = first.expect(at, "clients are not served");
    // Before its init, a server does not say how many shares it needs.
    let at = first.expect(at, "5/9 join");
    first.press(CTRL_C);
    first.expect(at, "the run continues while you choose");
    first.press("s");
    assert_eq!(first.end(), 130);
    println!("{}", first.transcript());

    let mut second = start(&release, &release.kubeconfig(), &["resume"]);
    let at = second.expect(0, "migrate-raft unfinished");
    second.press("\r");
    let at = type_keys(&mut second, at);
    second.expect(at, "report.md");
    assert_eq!(second.end(), 0);
    println!("{}", second.transcript());
    let summary = second.assert_fits("Done: ", "report.md");
    assert!(summary.contains("0 missing, 0 unexplained"), "{summary}");
    assert!(
        summary.contains("baoctl backup --schedule --context"),
        "{summary}"
    );
    release.verify();
    Figures {
        outage: None,
        client: None,
    }
}
