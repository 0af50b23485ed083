//! Containers whose set-up would fail in the outage, or after it.

use std::fs;
use std::os::unix::fs::{MetadataExt, PermissionsExt, chown};
use std::process::{Command, Stdio};

use crate::container::{CONFIG, Files, USER};
use crate::machine::{Container, NEWER_BAO, Process, assert_ends, attempt, image, run, unique};

/// Starts a server with a secret, with more lines in its configuration and more options.
fn start(files: &Files, name: &str, lines: &str, options: &[&str]) -> Container {
    fs::write(files.path("openbao.hcl"), format!("{CONFIG}{lines}")).unwrap();
    let container = files.start(unique(name), &[options, &[&image(), "server"]].concat());
    files.fill(&container);
    container
}

/// Writes `/hooks/start`, which runs these lines before the server. Returns the options for it.
fn add_start_script(files: &Files, lines: &str) -> [String; 2] {
    fs::create_dir_all(files.path("hooks")).unwrap();
    chown(files.path("hooks"), Some(USER), None).unwrap();
    let script = format!("#!/bin/bash\n{lines}\nexec docker-entrypoint.sh \"$@\"\n");
    fs::write(files.path("hooks/start"), script).unwrap();
    fs::set_permissions(files.path("hooks/start"), PermissionsExt::from_mode(0o755)).unwrap();
    let volume = format!("--volume={}:/hooks", files.path("hooks"));
    [volume, "--entrypoint=/hooks/start".to_owned()]
}

fn read_config(files: &Files) -> String {
    fs::read_to_string(files.path("openbao.hcl")).unwrap()
}

#[test]
fn settings_that_raft_refuses_are_repaired_and_later_edits_survive_the_rollback() {
    let files = Files::new();
    // The server writes to a directory that it does not own.
    chown(files.path("data"), Some(1000), Some(1000)).unwrap();
    fs::set_permissions(files.path("data"), PermissionsExt::from_mode(0o777)).unwrap();
    let lines = "api_addr = \"http://0.0.0.0:8200\"\ncluster_addr = \"http://0.0.0.0:8201\"\n\
                 disable_clustering = true\n";
    let options = ["--restart=unless-stopped", "--tmpfs=/tmp:mode=700"];
    let server = start(&files, "repaired", lines, &options);
    let shown = [
        &format!("+cluster_addr = \"http://{}:8201\"", server.0),
        "+disable_clustering = \"false\"",
        &format!("put the changed {} into", files.path("openbao.hcl")),
    ];
    files.assert_ends(&server, &["migrate-raft"], 0, &shown);
    assert_eq!(files.read(&server), "kept\nraft\n");
    assert_eq!(
        fs::metadata(files.path("data/vault.db")).unwrap().uid(),
        USER
    );

    let edit = "log_level = \"debug\"\n";
    fs::write(files.path("openbao.hcl"), read_config(&files) + edit).unwrap();
    let rollback = ["rollback", "--export", &files.path("new.snap")];
    files.assert_ends(&server, &rollback, 0, &["was edited after the switch"]);
    assert_eq!(read_config(&files), format!("{CONFIG}{lines}{edit}"));
    assert_eq!(files.read(&server), "kept\nfile\n");
}

#[test]
fn trial_container_is_like_the_real_one_and_reaches_nothing_of_it() {
    let files = Files::new();
    let [volume, entrypoint] = add_start_script(&files, "");
    let options = [
        &volume,
        &entrypoint,
        "--env=NOTE=a\nb",
        "--read-only",
        "--memory=1g",
    ];
    let server = start(&files, "trial", "", &options);
    let address = server.shell("hostname -I");
    let hook = format!(
        "touch /hooks/touched /openbao/file/touched
         BAO_TOKEN={} bao operator seal -address=http://{}:8200
         echo user=$(id -u) files=$(ulimit -Hn) note=$NOTE data=$(ls /openbao/file) net=$(ls /sys/class/net)
         echo memory=$(cat /sys/fs/cgroup/{{memory.max,memory/memory.limit_in_bytes}} 2>/dev/null)
         set -- server -log-level=loud",
        files.key("root_token"),
        address.trim()
    );
    add_start_script(&files, &hook);
    let log = [
        "user=5100 files=4096 note=a b data=touched net=lo",
        "memory=1073741824",
        "network is unreachable",
        "unknown log level",
    ];
    files.assert_ends(&server, &["migrate-raft"], 1, &log);
    assert_eq!(files.read(&server), "kept\nfile\n");
    for left in [
        "hooks/touched",
        "data/touched",
        "data/.baoctl-migrate",
        "work/nodes/scratch",
    ] {
        assert!(!fs::exists(files.path(left)).unwrap(), "{left}");
    }
    // The way out of the message, for a start that needs the network.
    let resume = files.command(&server, &["resume", "--until=record-keys"]);
    let plain = ["env", "BAOCTL_PLAIN_TRIAL=1"].map(str::to_owned);
    assert_ends(&[&plain[..], &resume].concat(), 0, &["entries decrypted"]);
}

#[test]
fn full_configuration_that_each_start_renders_is_refused_before_the_outage() {
    let files = Files::new();
    let [volume, entrypoint] =
        add_start_script(&files, "cat /hooks/template >/openbao/config/a.hcl");
    fs::write(files.path("hooks/template"), CONFIG).unwrap();
    fs::write(files.path("openbao.hcl"), "").unwrap();
    let config = format!("--volume={}:/openbao/config", files.path("hooks"));
    let options = [&volume, &entrypoint, &config, &image(), "server"];
    let server = files.start(unique("rendered"), &options);
    files.fill(&server);
    let named = format!("{} is overwritten", files.path("hooks/a.hcl"));
    files.assert_ends(&server, &["migrate-raft"], 1, &[&named]);
    assert_eq!(files.read(&server), "kept\nfile\n");
}

#[test]
fn configuration_that_was_set_back_is_named_with_commands_that_lose_nothing() {
    let files = Files::new();
    let server = start(&files, "set-back", "", &[]);
    files.assert_ends(&server, &["migrate-raft"], 0, &[]);
    files.shell(&server, "bao kv put -mount=secret app password=newer");
    let named = format!("{} was set back", files.path("openbao.hcl"));
    let export = format!("--export={}", files.path("new.snap"));
    let set_back_and_repair = || {
        fs::write(files.path("openbao.hcl"), CONFIG).unwrap();
        run(&["podman", "restart", &server.0]);
        files.assert_ends(&server, &["status"], 0, &[&named]);
        files.assert_ends(
            &server,
            &["check"],
            5,
            &[
                "clients are not served",
                "set back",
                &files.path("openbao.hcl"),
                "baoctl repair",
            ],
        );
        for words in [&["migrate-raft"][..], &["cleanup"], &["rollback", &export]] {
            files.assert_ends(&server, words, 5, &[&named]);
        }
        let said = files.assert_ends(&server, &["resume"], 5, &[&named]);
        let next = said.split_once("next:").unwrap().1;
        run(&["sh", "-ec", next]);
        files.unseal(&server);
        assert_eq!(files.read(&server), "newer\nraft\n");
    };
    set_back_and_repair();
    files.assert_ends(&server, &["cleanup", "--grace=0s"], 0, &[]);
    set_back_and_repair();
}

#[test]
fn full_paused_container_and_a_typo_in_its_configuration_cost_no_store() {
    let files = Files::new();
    let server = start(&files, "paused", "", &[]);
    files.assert_ends(&server, &["migrate-raft"], 0, &[]);
    let store = || fs::metadata(files.path("data/vault.db")).unwrap().ino();
    let (before, config) = (store(), read_config(&files));
    run(&["podman", "pause", &server.0]);
    files.assert_ends(&server, &["check"], 5, &["clients are not served"]);
    files.assert_ends(&server, &["repair"], 0, &[]);

    fs::write(
        files.path("openbao.hcl"),
        config.replace("\"tcp\"", "\"tpc\""),
    )
    .unwrap();
    run(&["podman", "stop", &server.0]);
    let named = ["keeps its store and its vote", "tpc"];
    files.assert_ends(&server, &["repair"], 5, &named);
    fs::write(files.path("openbao.hcl"), config).unwrap();
    files.assert_ends(&server, &["repair"], 0, &[]);
    assert_eq!((store(), &*files.read(&server)), (before, "kept\nraft\n"));
}

#[test]
fn full_anonymous_volume_is_refused_with_the_option_that_keeps_it() {
    let files = Files::new();
    let name = unique("anonymous");
    let start = |volume: &str| files.start_without_data(name.clone(), &[volume, &image()]);
    let server = start("--volume=/openbao/file");
    files.fill(&server);
    let format = "--format={{range .Mounts}}{{.Name}}{{end}}";
    let volume = run(&["podman", "inspect", format, &server.0]);
    let option = format!("--volume {}:/openbao/file", volume.trim());
    files.assert_ends(
        &server,
        &["migrate-raft"],
        5,
        &["anonymous volume", &option],
    );
    // As with the image of 2.7, which declares no volume.
    let remove = ["podman", "rm", "--force", "--time=0", &server.0];
    run(&remove);
    let _empty = start("--read-only");
    files.assert_ends(&server, &["check"], 1, &["is in no volume", &option]);
    run(&remove);
    let _kept = start(&option.replace(' ', "="));
    files.unseal(&server);
    files.assert_ends(&server, &["check"], 0, &[]);
    assert_eq!(files.read(&server), "kept\nfile\n");
}

#[test]
fn container_that_ends_again_and_again_in_the_outage_is_rolled_back_at_once() {
    let files = Files::new();
    // No trial finds this fault.
    let fault = "if [ -e /openbao/file/vault.db ]; then echo no licence for Raft; exit 1; fi";
    let [volume, entrypoint] = add_start_script(&files, fault);
    let server = start(
        &files,
        "ending",
        "",
        &[&volume, &entrypoint, "--restart=always"],
    );
    let words = ["migrate-raft", "--max-outage=1h"];
    files.assert_ends(&server, &words, 10, &["no licence for Raft"]);
    assert_eq!(files.read(&server), "kept\nfile\n");
    assert_eq!(read_config(&files), CONFIG);
}

#[test]
fn full_rollback_drops_an_edit_that_stops_the_server_and_reconnects_a_sidecar() {
    let files = Files::new();
    let server = start(&files, "edited", "", &["--restart=always"]);
    let network = format!("--network=container:{}", server.0);
    let options = [
        &network,
        "--stop-signal=KILL",
        &image(),
        "sleep",
        "infinity",
    ];
    let sidecar = files.start_without_data(unique("sidecar"), &options);
    files.assert_ends(&server, &["migrate-raft"], 0, &[]);
    assert_eq!(files.read(&sidecar), "kept\nraft\n");
    let broken = read_config(&files) + "log_level = \"loud\"\n";
    fs::write(files.path("openbao.hcl"), broken).unwrap();
    run(&["podman", "restart", &server.0]);
    files.roll_back(&server);
    assert_eq!(files.read(&sidecar), "kept\nfile\n");
}

#[test]
fn full_container_in_json_is_not_rolled_back_under_2_7() {
    let files = Files::new();
    let json = r#"{"storage": {"file": {"path": "/openbao/file"}}, "pid_file": "/tmp/pid",
        "listener": [{"tcp": {"address": "0.0.0.0:8200", "tls_disable": true}}]}"#;
    fs::write(files.path("openbao.hcl"), json).unwrap();
    let (name, newer) = (unique("json"), "localhost/openbao:2.7.2-json");
    let server = files.start(name.clone(), &[&image()]);
    files.fill(&server);
    files.assert_ends(&server, &["migrate-raft"], 0, &[]);
    run(&["podman", "cp", NEWER_BAO, &format!("{name}:/usr/bin/bao")]);
    run(&["podman", "commit", "--quiet", &name, newer]);
    drop(server);
    let server = files.start(name, &[newer]);
    files.unseal(&server);
    let rollback = ["rollback", "--export", &files.path("new.snap")];
    files.assert_ends(&server, &rollback, 5, &["OpenBao 2.7.2"]);
    assert_eq!(files.read(&server), "kept\nraft\n");
    drop(server);
    run(&["podman", "rmi", newer]);
}

/// Returns a script that starts the container whenever it has stopped.
fn supervise(server: &Container) -> String {
    let name = &server.0;
    format!("while podman wait {name}; do sleep 0.1; podman start {name}; done")
}

#[test]
fn full_container_that_an_unknown_supervisor_starts_again_is_rolled_back_at_once() {
    let files = Files::new();
    // The server ends when it finds the lock, so the container has to last without it.
    let [volume, entrypoint] = add_start_script(&files, "sleep 2");
    let server = start(&files, "started", "", &[&volume, &entrypoint]);
    // The start comes at a fixed point: before the first call of Podman after the lock is written.
    let (lock, started) = (files.path("data/core/_migration"), files.path("started"));
    let (own, name) = (files.path("bin"), &server.0);
    let podman = format!(
        r#"#!/bin/sh
PATH=${{PATH#*:}}
[ -e {lock} ] && mkdir {started} 2>/dev/null && podman start {name} >/dev/null
exec podman "$@"
"#
    );
    fs::create_dir(&own).unwrap();
    fs::write(files.path("bin/podman"), podman).unwrap();
    fs::set_permissions(files.path("bin/podman"), PermissionsExt::from_mode(0o755)).unwrap();
    let path = format!("PATH={own}:{}", std::env::var("PATH").unwrap());
    let migrate = files.command(&server, &["migrate-raft"]);
    assert_ends(
        &[vec!["env".to_owned(), path], migrate].concat(),
        10,
        &["was restarted after it was sealed", "rolled back"],
    );
    assert_eq!(files.read(&server), "kept\nfile\n");
    assert_eq!(read_config(&files), CONFIG);
}

#[test]
fn full_container_keeps_its_data_whenever_an_unknown_supervisor_starts_it() {
    let files = Files::new();
    let server = start(&files, "supervised", "", &[]);
    let mut script = Command::new("sh");
    script.args(["-c", &supervise(&server)]);
    let _supervisor = Process(script.stdout(Stdio::null()).spawn().unwrap());
    let migrate = files.command(&server, &["migrate-raft"]);
    let migrate: Vec<&str> = migrate.iter().map(String::as_str).collect();
    let (code, output, errors) = attempt(&migrate, "");
    let said = output + &errors;
    // A small store can be copied and switched before the supervisor has started the server.
    if code == 0 {
        assert!(said.contains("0 missing, 0 unexplained"), "{said}");
        assert_eq!(files.read(&server), "kept\nraft\n");
    } else {
        assert!(code == 10 && said.contains("rolled back"), "{code}: {said}");
        assert_eq!(files.read(&server), "kept\nfile\n");
        assert_eq!(read_config(&files), CONFIG);
    }
}

#[test]
fn full_unit_that_supervises_the_container_is_stopped_and_runs_again() {
    let files = Files::new();
    let server = start(&files, "in-unit", "", &[]);
    // Only the test's machine has systemd. It uses the Podman outside.
    let (directory, socket) = (
        files.path(""),
        format!("unix://{}", files.path("podman.sock")),
    );
    let service = ["system", "service", "--time=0", &socket];
    let _service = Process(Command::new("podman").args(service).spawn().unwrap());
    let shared = format!("--volume={directory}:{directory}");
    let host = Container::boot("supervisor", &[&shared, "--volume=/usr:/outside:ro"]);
    host.shell(&format!(
        r#"set -e
cd /usr/local/bin
printf '#!/bin/sh\nLD_LIBRARY_PATH=/outside/lib/$(uname -m)-linux-gnu exec /outside/bin/podman --url {socket} "$@"\n' >podman
printf '#!/bin/sh\n{}\n' >supervise
chmod +x podman supervise
printf '[Service]\nExecStart=/usr/local/bin/supervise\nRestart=always\n' >/etc/systemd/system/keeper.service
until podman ps; do sleep 0.2; done
systemctl start keeper"#,
        supervise(&server)
    ));
    for (words, storage) in [
        (&["migrate-raft"][..], "raft"),
        (&["rollback", "--lose-writes"], "file"),
    ] {
        host.shell(&format!(
            "baoctl {}",
            files.command(&server, words)[1..].join(" ")
        ));
        assert_eq!(files.read(&server), format!("kept\n{storage}\n"));
        host.shell("systemctl is-active keeper");
    }
}
