//! Servers in containers, alone and in a Compose project.

use std::fs;
use std::os::unix::fs::{MetadataExt, chown};
use std::path::Path;

use serde_json::Value;

use crate::machine::{
    BAOCTL, Container, LIMITS, NEWER_BAO, assert_ends, attempt, image, kill_in_each_step, outage,
    run, run_until,
};

/// The user of the server, who exists only in the container.
pub const USER: u32 = 5100;
pub const CONFIG: &str = r#"# Kept.
ui = false
storage "file" {
  path = "/openbao/file"
}
listener "tcp" {
  address     = "0.0.0.0:8200"
  tls_disable = true
}
"#;

/// A directory with the files of a server in a container.
pub struct Files(tempfile::TempDir);

impl Files {
    pub fn new() -> Self {
        let files = Self(tempfile::tempdir().unwrap());
        fs::create_dir(files.path("data")).unwrap();
        fs::write(files.path("openbao.hcl"), CONFIG).unwrap();
        chown(files.path("data"), Some(USER), Some(USER)).unwrap();
        files
    }

    pub fn path(&self, name: &str) -> String {
        self.0.path().join(name).display().to_string()
    }

    /// Starts a container with its data and these options, of which the last is the image.
    pub fn start(&self, name: String, options: &[&str]) -> Container {
        let data = format!("--volume={}:/openbao/file", self.path("data"));
        self.start_without_data(name, &[&[&*data], options].concat())
    }

    pub fn start_without_data(&self, name: String, options: &[&str]) -> Container {
        let user = format!("--user={USER}:{USER}");
        let config = self.path("openbao.hcl");
        let config = format!("--volume={config}:/openbao/config/openbao.hcl:ro");
        let own = ["podman", "run", "--detach", "--name", &name, &user];
        run(&[&own[..], &LIMITS, &[&config], options].concat());
        Container(name)
    }

    /// Initialises and unseals the server, and writes a secret.
    pub fn fill(&self, container: &Container) {
        let init = "until bao status -format=json | grep -q initialized; do sleep 0.2; done
            bao operator init -key-shares=1 -key-threshold=1 -format=json";
        let keys = container.shell(&format!("export BAO_ADDR=http://127.0.0.1:8200\n{init}"));
        fs::write(self.path("keys.json"), &keys).unwrap();
        let unseal = format!("bao operator unseal {}", self.key("unseal_keys_b64"));
        self.shell(container, &unseal);
        self.shell(container, "bao secrets enable -path=secret kv");
        self.shell(container, "bao kv put -mount=secret app password=kept");
    }

    /// Runs a script with the address and the token of the server.
    pub fn shell(&self, container: &Container, script: &str) -> String {
        let token = self.key("root_token");
        let environment = format!("export BAO_ADDR=http://127.0.0.1:8200 BAO_TOKEN={token}");
        container.shell(&format!("{environment}\n{script}"))
    }

    pub fn key(&self, field: &str) -> String {
        let keys: Value =
            serde_json::from_slice(&fs::read(self.path("keys.json")).unwrap()).unwrap();
        let found = keys[field].get(0).unwrap_or(&keys[field]);
        found.as_str().unwrap().to_owned()
    }

    /// Reads the secret, and returns it with the server's storage.
    pub fn read(&self, container: &Container) -> String {
        let secret = "bao kv get -mount=secret -field=password app; echo";
        let storage = "bao status | sed -n 's/Storage Type *//p'";
        self.shell(container, &format!("{secret}\n{storage}"))
    }

    /// Unseals a server that was started again, and waits until it serves.
    pub fn unseal(&self, container: &Container) {
        let unseal = format!(
            "until bao operator unseal {}; do sleep 0.2; done
             until bao read sys/health; do sleep 0.2; done",
            self.key("unseal_keys_b64")
        );
        self.shell(container, &unseal);
    }

    /// Returns a command of `baoctl` on the container, with the keys and answers that it takes.
    pub fn command(&self, container: &Container, words: &[&str]) -> Vec<String> {
        let (name, work, keys) = (&container.0, self.path("work"), self.path("keys.json"));
        let target = ["--container", name, "--work-dir", &work];
        let more: &[&str] = match words[0] {
            "status" => &[],
            "check" => &["--keys-file", &keys],
            _ => &["--keys-file", &keys, "--yes", "--confirm-outage", name],
        };
        let command = [&[BAOCTL], words, &target, more].concat();
        command.into_iter().map(str::to_owned).collect()
    }

    /// Runs `baoctl` on the container: see [`assert_ends`].
    #[track_caller]
    pub fn assert_ends(&self, on: &Container, words: &[&str], code: i32, texts: &[&str]) -> String {
        assert_ends(&self.command(on, words), code, texts)
    }

    /// Runs `baoctl` on the container, and kills it as soon as this step begins.
    fn run_until(&self, container: &Container, words: &[&str], step: Option<&str>) -> Vec<Value> {
        let command = self.command(container, &[words, &["--json"]].concat());
        let command: Vec<&str> = command.iter().map(String::as_str).collect();
        run_until(&command, step, &[])
    }

    /// Runs `baoctl` on the container. It must succeed.
    pub fn baoctl(&self, container: &Container, words: &[&str]) -> Vec<Value> {
        let events = self.run_until(container, words, None);
        let ends = ["summary", "rolled-back"];
        let is_end = |event: &Value| ends.iter().any(|end| event["event"] == *end);
        assert!(events.iter().any(is_end), "{events:#?}");
        events
    }

    /// Rolls the container back, and compares its configuration with what it was.
    #[track_caller]
    pub fn roll_back(&self, container: &Container) {
        self.baoctl(container, &["rollback", "--lose-writes"]);
        let config = fs::read_to_string(self.path("openbao.hcl")).unwrap();
        assert_eq!(config, CONFIG);
        assert_eq!(self.read(container), "kept\nfile\n");
    }
}

#[test]
fn container_moves_to_raft_and_back_byte_for_byte() {
    let files = Files::new();
    let name = format!("baoctl-container-{}", std::process::id());
    let container = files.start(name, &[&image()]);
    files.fill(&container);

    let events = files.baoctl(&container, &["migrate-raft"]);
    println!("outage of the container: {} s", outage(&events));
    assert_eq!(files.read(&container), "kept\nraft\n");
    let store = Path::new(&files.path("data")).join("raft/raft.db");
    assert_eq!(store.metadata().unwrap().uid(), USER);

    files.roll_back(&container);
}

#[test]
fn container_that_2_7_stops_again_and_again_is_rescued() {
    let files = Files::new();
    let name = format!("baoctl-upgraded-container-{}", std::process::id());
    let (older, newer) = (image(), "localhost/openbao:2.7.2");
    let container = files.start(name.clone(), &[&older]);
    files.fill(&container);
    run(&["podman", "cp", NEWER_BAO, &format!("{name}:/usr/bin/bao")]);
    run(&["podman", "commit", "--quiet", &name, newer]);
    drop(container);
    let container = files.start(name, &["--restart=always", newer]);

    files.baoctl(&container, &["migrate-raft"]);
    assert_eq!(files.read(&container), "kept\nraft\n");
    drop(container);
    run(&["podman", "rmi", newer]);
}

#[test]
fn full_compose_project_that_is_killed_in_each_step_ends_like_an_undisturbed_one() {
    migrate_compose_project("killed-compose", 8210, |files, container| {
        kill_in_each_step(|command, step| files.run_until(container, &[command], Some(step)));
        files.baoctl(container, &["resume"]);
    });
}

#[test]
fn compose_project_stays_on_raft_when_its_container_is_replaced_and_returns_byte_for_byte() {
    migrate_compose_project("compose", 8200, |files, container| {
        let events = files.baoctl(container, &["migrate-raft"]);
        println!("outage of the Compose project: {} s", outage(&events));
    });
}

/// Starts a project on this port and migrates it. Then replaces its container, and rolls back.
fn migrate_compose_project(name: &str, port: u16, migrate: impl Fn(&Files, &Container)) {
    let files = Files::new();
    let name = format!("baoctl-{name}-{}", std::process::id());
    // No other process listens on this loopback address.
    let [_, a, b, c] = std::process::id().to_be_bytes();
    let compose = format!(
        r#"services:
  vault:
    image: {}
    container_name: {name}
    user: "{USER}:{USER}"
    ports: ["127.{a}.{b}.{c}:{port}:8200"]
    ulimits: {{nofile: {{soft: 1024, hard: 4096}}, nproc: {{soft: 1024, hard: 4096}}}}
    volumes:
      - ./data:/openbao/file
      - ./openbao.hcl:/openbao/config/openbao.hcl:ro
"#,
        image()
    );
    let file = files.path("compose.yaml");
    fs::write(&file, compose).unwrap();
    let project = ["podman-compose", "--project-name", &name, "--file", &file];
    let up = [&project[..], &["up", "--detach"]].concat();
    run(&up);
    let container = Container(name.clone());
    files.fill(&container);

    migrate(&files, &container);
    assert_eq!(files.read(&container), "kept\nraft\n");
    run(&[&up[..], &["--force-recreate"]].concat());
    files.unseal(&container);
    assert_eq!(files.read(&container), "kept\nraft\n");

    files.roll_back(&container);
    drop(container);
    run(&["podman", "network", "rm", &format!("{name}_default")]);
}

#[test]
fn configuration_in_a_variable_is_refused_with_the_way_out() {
    let name = format!("baoctl-variable-{}", std::process::id());
    let config = r#"BAO_LOCAL_CONFIG={"storage": {"file": {"path": "/openbao/file"}}}"#;
    let own = ["podman", "create", "--name", &name, "--env", config];
    run(&[&own[..], &[&image()]].concat());
    let container = Container(name);
    let work = Files::new().path("work");
    let words = [
        BAOCTL,
        "check",
        "--container",
        &container.0,
        "--work-dir",
        &work,
    ];
    let (code, _, errors) = attempt(&words, "");
    assert_ne!(code, 0);
    assert!(errors.contains("/openbao/config/openbao.json"), "{errors}");
}
