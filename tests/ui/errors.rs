//! Errors and exit codes of commands that reach no server.

use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::time::Duration;

fn baoctl(args: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_baoctl"));
    command.args(args).stdin(Stdio::null());
    command
}

fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Writes a kubeconfig with the context `prod`, whose server has this address.
fn write_kubeconfig(directory: &Path, server: &str) -> PathBuf {
    let path = directory.join("kubeconfig");
    let text = format!(
        "apiVersion: v1\nkind: Config\nclusters: [{{name: c, cluster: {{server: '{server}'}}}}]\n\
         users: [{{name: u, user: {{}}}}]\ncontexts: [{{name: prod, context: {{cluster: c, user: u}}}}]\n"
    );
    std::fs::write(&path, text).unwrap();
    path
}

#[cfg(target_os = "linux")]
#[test]
fn document_on_a_full_volume_is_an_error() {
    let commands: [&[&str]; 4] = [
        &["completions", "bash"],
        &["man"],
        &["runbook", "schema"],
        &["runbook", "show", "migrate-raft"],
    ];
    for args in commands {
        let full = std::fs::File::options().write(true).open("/dev/full");
        let output = baoctl(args).stdout(full.unwrap()).output().unwrap();
        let errors = stderr(&output);
        assert_eq!(output.status.code(), Some(1), "{args:?}: {errors}");
        assert!(errors.contains("No space left"), "{errors}");
    }
}

#[test]
fn unknown_context_is_an_error_that_lists_the_known_ones() {
    let directory = tempfile::tempdir().unwrap();
    let config = write_kubeconfig(directory.path(), "http://127.0.0.1:1");
    let config = config.to_str().unwrap();
    let args = [
        "check",
        "--kubeconfig",
        config,
        "--context",
        "pord",
        "-n",
        "vault",
    ];
    let output = baoctl(&args).output().unwrap();
    let stderr = stderr(&output);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    assert!(stderr.contains("it has: prod"), "{stderr}");
    assert!(
        stderr.contains("next:    kubectl config get-contexts"),
        "{stderr}"
    );
    assert!(!stderr.contains("--context pord"), "{stderr}");
}

#[test]
fn unknown_step_is_an_error_that_lists_the_steps_and_creates_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let work = directory.path().join("work");
    let work_dir = work.to_str().unwrap();
    let output = baoctl(&["rehearse", "--until", "recordkeys", "--work-dir", work_dir])
        .output()
        .unwrap();
    let stderr = stderr(&output);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    assert!(
        stderr.contains("`migrate-raft` has no step `recordkeys`; its steps are snapshot, record-keys, apply, init, join, unseal, restore, verify, land"),
        "{stderr}"
    );
    assert!(
        stderr.contains("baoctl runbook show migrate-raft"),
        "{stderr}"
    );
    assert!(!work.exists());
}

#[test]
fn snapshot_diff_exits_with_1_for_a_difference_and_2_for_an_unreadable_file() {
    let directory = tempfile::tempdir().unwrap();
    let path_of = |name: &str| directory.path().join(name).display().to_string();
    let snapshot = |name: &str, keys: &[&str]| {
        let data = directory.path().join(format!("{name}.data"));
        for key in keys {
            let file = data.join(baoctl_storage::key::key_to_path(key).unwrap());
            std::fs::create_dir_all(file.parent().unwrap()).unwrap();
            std::fs::write(file, r#"{"Value":"eA=="}"#).unwrap();
        }
        let data = data.display().to_string();
        let done = baoctl(&["snapshot", "convert", &data, "--out", &path_of(name)]);
        let output = { done }.output().unwrap();
        assert!(output.status.success(), "{}", stderr(&output));
    };
    snapshot("a", &["core/keyring", "core/y"]);
    snapshot("b", &["core/keyring"]);
    let whole = std::fs::read(path_of("b")).unwrap();
    std::fs::write(path_of("cut"), &whole[..whole.len() / 2]).unwrap();
    for (one, other, code) in [
        ("a", "a", 0),
        ("a", "b", 1),
        ("a", "none", 2),
        ("none", "a", 2),
        ("a", "cut", 2),
        ("cut", "a", 2),
    ] {
        let output = baoctl(&["snapshot", "diff", &path_of(one), &path_of(other)]).output();
        let output = output.unwrap();
        let stderr = stderr(&output);
        assert_eq!(output.status.code(), Some(code), "{stderr}");
        for unreadable in ["none", "cut"] {
            let is_named = stderr.contains(&path_of(unreadable));
            assert_eq!(is_named, [one, other].contains(&unreadable), "{stderr}");
        }
    }
}

#[test]
fn flags_that_do_not_fit_a_snapshot_are_refused_before_anything_is_created() {
    let directory = tempfile::tempdir().unwrap();
    let work = directory.path().join("work");
    let (work_dir, file) = (work.to_str().unwrap(), directory.path().join("a.snap"));
    std::fs::write(&file, "").unwrap();
    let snapshot = ["--from-snapshot", file.to_str().unwrap()];
    let gone = ["--from-snapshot", "gone.snap", "--keys-file", "gone.json"];
    let cluster = ["restore", "gone.snap", "--context", "prod", "-n", "vault"];
    let restore = ["--runbook", "restore-snapshot"];
    let file = file.to_str().unwrap();
    let other = ["restore", file, "--runbook", "migrate-raft"];
    let cases: [(&[&str], &[&str], &str); 11] = [
        (&["rehearse"], &restore, "name it with --from-snapshot FILE"),
        (&["check"], &restore, "name it with --from-snapshot FILE"),
        (&["migrate-raft"], &restore, "next: baoctl restore FILE"),
        (&other, &[], "next: baoctl migrate-raft"),
        (&cluster, &[], "the snapshot gone.snap: No such file"),
        (&["rehearse"], &snapshot, "--keys-file FILE"),
        (
            &["rehearse"],
            &gone,
            "--from-snapshot gone.snap: No such file",
        ),
        (
            &["rehearse", "--data-dir", "x"],
            &snapshot,
            "cannot be used with",
        ),
        (
            &["rehearse", "--source", "pebbledb"],
            &gone,
            "cannot be used with",
        ),
        (
            &["rehearse", "--data-dir", "gone", "--keys-file", "gone"],
            &[],
            "--data-dir gone: No such file",
        ),
        (&["check"], &["--cluster-id", "x"], "--from-snapshot"),
    ];
    for (command, flags, words) in cases {
        let args = [command, flags, &["--work-dir", work_dir]].concat();
        let output = baoctl(&args).output().unwrap();
        let stderr = stderr(&output);
        assert_eq!(output.status.code(), Some(2), "{args:?}: {stderr}");
        let flat = stderr.split_whitespace().collect::<Vec<_>>().join(" ");
        assert!(flat.contains(words), "{args:?}: {stderr}");
        assert!(!work.exists(), "{args:?}");
    }
}

#[test]
fn scale_on_a_host_names_the_command_for_several_machines_before_it_looks_at_the_server() {
    let args = ["scale", "--container", "gone", "--voters", "3"];
    let output = baoctl(&args).output().unwrap();
    let stderr = stderr(&output);
    assert_eq!(output.status.code(), Some(2), "{stderr}");
    let next = "next:    baoctl migrate-raft --host MACHINE,MACHINE,MACHINE";
    assert!(stderr.contains(next), "{stderr}");
}

#[test]
fn command_without_a_run_exits_with_128_plus_the_signal() {
    let directory = tempfile::tempdir().unwrap();
    // Accepts connections and never answers.
    for (name, code) in [("HUP", 129), ("INT", 130), ("TERM", 143)] {
        // A shared listener may still have a connection of the process before.
        let silent = TcpListener::bind("127.0.0.1:0").unwrap();
        let config = write_kubeconfig(
            directory.path(),
            &format!("http://{}", silent.local_addr().unwrap()),
        );
        let config = config.to_str().unwrap();
        let args = [
            "status",
            "--kubeconfig",
            config,
            "--context",
            "prod",
            "-n",
            "vault",
        ];
        let mut child = baoctl(&args)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        // Once it has connected it handles signals.
        let _asked = silent.accept().unwrap();
        std::thread::sleep(Duration::from_millis(100));
        let kill = Command::new("kill")
            .args(["-s", name, &child.id().to_string()])
            .status();
        assert!(kill.unwrap().success());
        assert_eq!(child.wait().unwrap().code(), Some(code), "{name}");
    }
}
