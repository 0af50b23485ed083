//! The questions for what a command line lacks, and the screens of a run, at a real terminal.

use std::net::TcpListener;
use std::path::Path;

use baoctl_bao::{Health, Node};
use portable_pty::CommandBuilder;
use serde_json::{Value, json};

use crate::pty::{CTRL_C, ESCAPE, Session};
use crate::target::{TestTarget, wait};

const SERVER: &str = "Which server?";
const KEYS: &str = "Where are the keys?";
const DECLINED: &str = "you gave no answer; nothing was changed";

/// Starts a command of a user who has nothing but this home directory.
fn start(home: &Path, args: &[&str]) -> Session {
    let mut command = CommandBuilder::new(env!("CARGO_BIN_EXE_baoctl"));
    command.args(args);
    for name in [
        "KUBECONFIG",
        "XDG_STATE_HOME",
        "BAO_TOKEN",
        "VAULT_TOKEN",
        "SUDO_USER",
    ] {
        command.env_remove(name);
    }
    command.env("HOME", home);
    command.cwd(home);
    Session::spawn(command)
}

#[test]
fn command_without_target_or_kubeconfig_offers_this_machine_and_a_rehearsal() {
    let home = tempfile::tempdir().unwrap();
    for (key, code) in [(ESCAPE, 3), (CTRL_C, 130)] {
        let mut session = start(home.path(), &["migrate-raft"]);
        let at = session.expect(0, "found no Kubernetes context");
        let at = session.expect(at, "this machine");
        let at = session.expect(at, "a rehearsal");
        session.press(key);
        if key == ESCAPE {
            let at = session.expect(at, DECLINED);
            session.expect(at, "baoctl migrate-raft --context NAME --namespace NAME");
        }
        assert_eq!(session.end(), code);
        session.expect(at, "\u{1b}[?25h");
    }
    for flag in ["--yes", "--json"] {
        let mut session = start(home.path(), &["migrate-raft", flag]);
        session.expect(0, "has no local.json");
        assert_eq!(session.end(), 2);
    }
    assert_eq!(home.path().read_dir().unwrap().count(), 0);
}

#[test]
fn only_the_chosen_context_is_called_and_a_dead_one_is_named() {
    let home = tempfile::tempdir().unwrap();
    let [other, dead] = [0; 2].map(|_| TcpListener::bind("127.0.0.1:0").unwrap());
    let cluster = |name, at: &TcpListener| json!({"name": name, "cluster": {"server": format!("http://{}", at.local_addr().unwrap())}});
    let context = |name| json!({"name": name, "context": {"cluster": name, "user": "u"}});
    let config = json!({"current-context": "other", "users": [{"name": "u", "user": {}}],
        "clusters": [cluster("other", &other), cluster("dead", &dead)], "contexts": [context("other"), context("dead")]});
    std::fs::create_dir(home.path().join(".kube")).unwrap();
    std::fs::write(home.path().join(".kube/config"), config.to_string()).unwrap();
    // It keeps its port, so that no other test gets the calls.
    std::thread::spawn(move || dead.incoming().for_each(drop));
    for command in ["migrate-raft", "status"] {
        let mut session = start(home.path(), &[command]);
        let at = session.choose(0, SERVER, "dead");
        let at = session.expect(at, "cannot reach the API server");
        session.expect(at, "kubectl --context dead get namespaces");
        assert_eq!(session.end(), 1);
    }
    other.set_nonblocking(true).unwrap();
    assert!(other.accept().is_err(), "the current context was called");
    assert_eq!(home.path().read_dir().unwrap().count(), 1);
}

/// A source with 3 of 5 shares, which only the operator has.
struct KeylessSource {
    target: TestTarget,
    home: tempfile::TempDir,
    shares: Vec<String>,
    token: String,
}

impl KeylessSource {
    fn new() -> Self {
        let target = TestTarget::with_source(&["--entries=20", "--shares=5", "--threshold=3"]);
        let file = target.work().join("secrets/openbao-unseal.json");
        let keys: Value = serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
        std::fs::remove_file(file).unwrap();
        let shares = keys["unseal-key"]
            .as_str()
            .unwrap()
            .lines()
            .map(str::to_owned);
        Self {
            target,
            home: tempfile::tempdir().unwrap(),
            shares: shares.collect(),
            token: keys["root-token"].as_str().unwrap().to_owned(),
        }
    }

    fn start(&self, args: &[&str]) -> Session {
        let work = self.target.work();
        let work = ["--work-dir", work.to_str().unwrap()];
        start(self.home.path(), &[args, &work].concat())
    }

    fn type_keys(&self, session: &mut Session, mut at: usize, shares: [&str; 3]) -> usize {
        for (number, share) in (1..).zip(shares) {
            at = session.reply(at, &format!("unseal share {number} of 3"), share);
        }
        session.reply(at, "token", &self.token)
    }

    #[track_caller]
    fn assert_serves(&self) {
        let health = wait(self.target.node("openbao-0").health());
        assert_eq!(health.unwrap(), Health::Active);
    }
}

#[test]
fn wrong_share_and_escape_change_nothing() {
    let source = KeylessSource::new();
    let direct = ["migrate-raft"];
    let mut session = source.start(&direct);
    let at = session.expect(0, "baoctl needs 3 of 5 unseal shares and a token.");
    let at = session.choose(at, KEYS, "type them now");
    let at = session.reply(at, "unseal share 1 of 3", "no share!");
    let at = session.expect(at, "neither hex nor base64");
    let at = session.reply(at, "unseal share 1 of 3", &source.shares[0]);
    let at = session.reply(at, "unseal share 2 of 3", &source.shares[0]);
    let at = session.expect(at, "that share was typed before");
    let at = session.expect(at, "unseal share 2 of 3");
    session.press(ESCAPE);
    session.expect(at, "no keys were typed; nothing was changed");
    assert_eq!(session.end(), 3);
    assert!(!source.target.journal().exists());

    // It has the form of a share.
    let first = if source.shares[2].starts_with('a') {
        "b"
    } else {
        "a"
    };
    let wrong = format!("{first}{}", &source.shares[2][1..]);
    let mut session = source.start(&direct);
    let at = session.choose(0, KEYS, "type them now");
    let at = source.type_keys(
        &mut session,
        at,
        [&source.shares[0], &source.shares[1], &wrong],
    );
    let at = session.expect(at, "error: ");
    let at = session.expect(at, "mistyped");
    session.expect(at, "next:");
    assert_ne!(session.end(), 0);
    let said = session.transcript();
    println!("{said}");
    assert!(said.contains("the source serves as before"), "{said}");
    assert!(
        !session.output().contains(&source.shares[0]) && !session.output().contains(&source.token)
    );
    source.assert_serves();
}

#[test]
fn dry_run_asks_for_a_file_of_keys_and_ends_with_one_screen() {
    let source = KeylessSource::new();
    let keys = json!({"unseal_keys_b64": source.shares, "root_token": source.token});
    std::fs::write(source.home.path().join("my keys"), keys.to_string()).unwrap();
    let mut session = source.start(&["migrate-raft", "--dry-run"]);
    let at = session.choose(0, KEYS, "in a file");
    let at = session.reply(at, "File with the keys", "missing");
    let at = session.expect(at, "cannot open that file");
    let at = session.reply(at, "File with the keys", "~/my keys");
    let at = session.expect(at, "/my keys'");
    session.expect(at, "leave out --dry-run");
    assert_eq!(session.end(), 0);
    let screen = session.assert_fits("dry run: nothing was changed", "leave out --dry-run");
    println!("{screen}");
    assert!(
        screen.contains("seal openbao-0")
            && !screen.contains("preflight")
            && !screen.contains("Git"),
        "{screen}"
    );
    assert!(!source.target.journal().exists());
}

#[test]
fn nine_steps_with_typed_keys_are_resumed_and_each_screen_fits() {
    let source = KeylessSource::new();
    let shares = [0, 2, 4].map(|it| source.shares[it].as_str());
    let mut first = source.start(&["migrate-raft"]);
    let at = first.choose(0, KEYS, "type them now");
    let at = source.type_keys(&mut first, at, shares);
    let at = first.expect(at, "--ask-keys\r");
    let at = first.expect(at, "Type local to confirm");
    assert!(!first.output().contains("[y/N]"));
    let plan = first.assert_fits("migrate-raft, live", "The outage ends in step");
    for word in "snapshot record-keys apply init join unseal restore verify land".split(' ') {
        assert!(plan.contains(&format!(" {word} ")), "no {word} in\n{plan}");
    }
    assert!(plan.contains("The outage ends in step init"), "{plan}");
    let consent = first.assert_fits("? apply", "Type local to confirm");
    assert!(
        !consent.contains("release-reads") && consent.contains("of the checks"),
        "{consent}"
    );
    first.press(CTRL_C);
    first.expect(at, "the run continues while you choose");
    first.press("s");
    assert_eq!(first.end(), 130);
    println!("{}", first.transcript());
    source.assert_serves();

    let mut second = source.start(&["resume"]);
    let at = second.choose(0, KEYS, "type them now");
    let at = source.type_keys(&mut second, at, shares);
    let at = second.expect(at, "Type local to confirm");
    let consent = second.assert_fits("? apply", "Type local to confirm");
    assert!(consent.contains("warning of data-leases"), "{consent}");
    second.answer("local");
    second.expect(at, "report.md");
    assert_eq!(second.end(), 0);
    println!("{}", second.transcript());
    let steps = second.assert_fits("outage started", "9/9 land");
    assert_eq!(steps.matches("4/9 init").count(), 1, "{steps}");
    let summary = second.assert_fits("Done: ", "report.md");
    assert!(summary.contains("0 missing, 0 unexplained"), "{summary}");
}
