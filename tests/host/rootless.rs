//! The lines of the guide for Podman and Quadlet, as a user without root.

use std::io::{BufRead, BufReader};
use std::process::{Child, Command, Stdio};

use baoctl_testkit::guide::list_blocks;
use serde_json::Value;
use tempfile::TempDir;

use crate::container::CONFIG;
use crate::guide::Shell;

/// The server has no network, which would need devices that only root may open here.
const OPTIONS: &str = "--detach --name=openbao --network=none --volume=data:/openbao/file \
                       --volume=config:/openbao/config";
const AWAIT: &str = "until bao status -format=json | grep -q initialized; do sleep 0.2; done";

/// A user with a server on 2.7 that does not start.
struct Home {
    podman: Child,
    shell: Shell,
    quadlet: String,
    keys: Value,
    _directory: TempDir,
}

impl Home {
    fn start() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/host/rootless-podman");
        let mut command = Command::new(script);
        command.arg(directory.path()).stdin(Stdio::piped());
        let mut podman = command.stdout(Stdio::piped()).spawn().unwrap();
        let line = BufReader::new(podman.stdout.take().unwrap()).lines().next();
        let found: Value = serde_json::from_str(&line.unwrap().unwrap()).unwrap();
        let mut home = Self {
            podman,
            shell: Shell {
                words: serde_json::from_value(found["words"].clone()).unwrap(),
                directory: directory.path().display().to_string(),
            },
            quadlet: found["quadlet"].as_str().unwrap().to_owned(),
            keys: Value::Null,
            _directory: directory,
        };
        home.fill_and_update();
        let line = list_blocks("Get the program")[0];
        let line = line.replace(
            "docker run --rm --user \"$(id -u)\"",
            "podman run --rm --user 0 --network none",
        );
        home.shell.get_program("podman", &line);
        home
    }

    fn fill_and_update(&mut self) {
        let start = format!(
            "cat >/openbao/config/openbao.hcl <<END\n{CONFIG}END\nexec docker-entrypoint.sh server"
        );
        self.shell.run(&format!(
            "podman run {OPTIONS} localhost/openbao:2.6.2 sh -c '{start}'"
        ));
        let keys = self.exec(&format!(
            "{AWAIT}; bao operator init -key-shares=1 -key-threshold=1 -format=json"
        ));
        self.keys = serde_json::from_str(&keys).unwrap();
        self.open("bao secrets enable -path=secret kv; bao kv put secret/app password=kept");
        let log = self.shell.run(&format!(
            "podman rm --force openbao; podman run {OPTIONS} localhost/openbao:2.7.2
             podman wait openbao; podman logs openbao 2>&1"
        ));
        assert!(log.contains("unknown storage type file"), "{log}");
    }

    #[track_caller]
    fn exec(&self, script: &str) -> String {
        let client = "--env=BAO_ADDR=http://127.0.0.1:8200 --env=HOME=/dev/shm";
        self.shell.run(&format!(
            "podman exec -i {client} openbao timeout 300 sh -es <<'END'\n{script}\nEND"
        ))
    }

    fn share(&self) -> &str {
        self.keys["unseal_keys_b64"][0].as_str().unwrap()
    }

    /// Unseals the server, and runs a script with its token.
    #[track_caller]
    fn open(&self, script: &str) -> String {
        let (share, token) = (self.share(), self.keys["root_token"].as_str().unwrap());
        self.exec(&format!(
            "{AWAIT}; printf %s {share} | bao write sys/unseal key=- >/dev/null
             until bao read sys/health >/dev/null; do sleep 0.2; done
             printf %s {token} >~/.vault-token; {script}"
        ))
    }

    #[track_caller]
    fn assert_serves_from_raft(&self) {
        let read = "bao kv get -field=password secret/app; echo; bao status | sed -n 's/Storage Type *//p'";
        assert_eq!(self.open(read), "kept\nraft\n");
    }
}

impl Drop for Home {
    fn drop(&mut self) {
        // This ends its input.
        let _ = self.podman.wait();
    }
}

#[test]
fn full_podman_without_root_serves_after_the_three_commands_of_the_guide() {
    let home = Home::start();
    println!(
        "{}",
        home.shell
            .migrate(list_blocks("Podman")[0], home.share(), 0)
    );
    home.assert_serves_from_raft();
}

/// No systemd runs for the user, so the test runs the command of the unit that Quadlet generates.
#[test]
fn full_quadlet_moves_the_data_at_its_first_start_and_not_at_the_next() {
    let home = Home::start();
    let own = "[Container]\nContainerName=openbao\nImage=localhost/openbao:2.7.2\nNetwork=none\n\
               CgroupsMode=enabled\nVolume=data:/openbao/file\nVolume=config:/openbao/config\n";
    let units = tempfile::tempdir().unwrap();
    let file = units.path().join("openbao.container");
    std::fs::write(file, format!("{own}{}", list_blocks("Quadlet")[0])).unwrap();
    let mut generate = Command::new(&home.quadlet);
    generate.args(["-dryrun", "-user"]).env("PODMAN", "podman");
    let unit = generate
        .env("QUADLET_UNIT_DIRS", units.path())
        .output()
        .unwrap();
    let unit = String::from_utf8(unit.stdout).unwrap();
    let start = unit.lines().find_map(|it| it.strip_prefix("ExecStart="));
    let start = start.unwrap().replace("%h", "$HOME").replace("\\x20", " ");
    for said in ["no unseal was tried", "nothing to move"] {
        home.shell.run(&start);
        home.assert_serves_from_raft();
        let log = home.shell.run("podman logs openbao 2>&1");
        assert!(log.contains(said), "{log}");
    }
}
