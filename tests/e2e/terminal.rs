//! Migrations at a terminal: by the lines of the guide, and by answers alone.

use std::path::Path;

use baoctl_testkit::guide::list_first_lines;
use portable_pty::CommandBuilder;
use serde_json::json;

use crate::cluster::cluster;
use crate::figures::Figures;
use crate::operator::{ACCEPT_REKEY, WITH_STANDBYS, program};
use crate::pty::{CTRL_C, ESCAPE, Session};
use crate::release::{Kind, PLAIN, Release};

const PAGE: &str = include_str!("../../docs/guide/migrate-on-kubernetes.md");
const SERVER: &str = "Which server?";
const RELEASE: &str = "Which release?";
const KEYS: &str = "Where are the keys?";

/// Starts a command without any flag for its target.
pub fn start(release: &Release, kubeconfig: &Path, args: &[&str]) -> Session {
    let mut command = CommandBuilder::new(program());
    command.args(args);
    spawn(release, kubeconfig, command)
}

fn spawn(release: &Release, kubeconfig: &Path, mut command: CommandBuilder) -> Session {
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

/// Only the names of the context and the namespace are others than in the guide.
pub fn full_first_migration_of_the_guide_works_as_it_is_printed() -> Figures {
    let release = Release::install("guide", PLAIN);
    let (namespace, own) = (&release.namespace, release.directory.path());
    let keys =
        json!({"unseal_keys_b64": [release.read_share().trim()], "root_token": release.token});
    std::fs::write(own.join("keys.json"), keys.to_string()).unwrap();
    std::os::unix::fs::symlink(program(), own.join("baoctl")).unwrap();
    std::os::unix::fs::symlink(release.kind.helm(), own.join("helm")).unwrap();
    let type_line = |line: &str| {
        let line = line.replace(" prod ", &format!(" {} ", release.context()));
        let line = line.replace("-n vault", &format!("-n {namespace}"));
        let has_standbys = WITH_STANDBYS.contains(&line.split(' ').nth(1).unwrap());
        let line = format!("{line} {}", if has_standbys { ACCEPT_REKEY } else { "" });
        let mut command = CommandBuilder::new("sh");
        command.args(["-c", &format!("PATH=$PWD:$PATH; {line}")]);
        spawn(&release, &release.kubeconfig(), command)
    };
    let end = |mut session: Session| assert_eq!(session.end(), 0, "{}", session.transcript());
    let [check, prepare, resume, save] = &list_first_lines(PAGE)[..] else {
        panic!("the guide has other lines");
    };

    end(type_line(check));
    let mut prepared = type_line(prepare);
    prepared.reply(0, "[y/N]", "y");
    end(prepared);
    let mut resumed = type_line(resume);
    let at = resumed.reply(0, "to confirm", namespace);
    resumed.expect(at, "0 missing, 0 unexplained");
    end(resumed);
    end(type_line(save));
    let values = std::fs::read_to_string(own.join("values.yaml")).unwrap();
    assert!(values.contains("storage \"raft\""), "{values}");
    release.verify();
    Figures::default()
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
    let migrate = ["migrate-raft", "--accept", "raft-open-rekey"];
    let mut first = start(&release, &release.kubeconfig(), &migrate);
    let at = first.choose(0, SERVER, &context);
    let at = first.reply(at, "may not list all namespaces", namespace);
    let at = first.choose(at, RELEASE, &format!("{namespace}/openbao"));
    let at = type_keys(&mut first, at);
    let flags = format!("--context {context} --namespace {namespace}");
    let at = first.expect(
        at,
        &format!("baoctl {} {flags} --ask-keys", migrate.join(" ")),
    );
    let at = first.expect(at, "the rest of step record-keys runs first");
    let at = first.expect(at, "to confirm");
    first.assert_fits("migrate-raft, live", "The outage ends in step");
    first.assert_fits("? apply", "to confirm");
    first.answer(namespace);
    let at = first.expect(at, "clients are not served");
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
