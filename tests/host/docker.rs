//! Servers on a real Docker engine, alone and in Compose projects. Each test has its own engine.

mod offline;
mod restore;
mod upgrade;

use std::fs;
use std::io::{BufRead, BufReader};
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};

use serde_json::Value;

use crate::auto_unseal::{CANARY, TRANSIT, transit_stanza};
use crate::container::{CONFIG, Files};
use crate::machine::{
    BAOCTL, NEWER_BAO, assert_ends, attempt, kill_in_each_step, run, run_until, unique,
};

/// The user of the server in the image.
const USER: u32 = 100;
/// Gives `bao` its address, and a place for its token that a read-only container has too.
const CLIENT: &str = "export BAO_ADDR=http://127.0.0.1:8200 HOME=/dev/shm";

/// A host with a Docker engine and without Podman. The engine ends when this is dropped.
struct DockerHost {
    engine: Child,
    /// The words that run a command on it.
    words: Vec<String>,
    image: String,
    /// The name of its Compose project. All engines share `/run` with `baoctl`, which names a
    /// file there after the container.
    project: String,
    files: Files,
}

impl DockerHost {
    fn start() -> Self {
        let files = Files::new();
        let script = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/host/docker-engine");
        let mut engine = Command::new(script)
            .arg(files.path("engine"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let line = BufReader::new(engine.stdout.take().unwrap()).lines().next();
        let line = line.unwrap_or_else(|| panic!("the engine did not start"));
        let found: Value = serde_json::from_str(&line.unwrap()).unwrap();
        Self {
            engine,
            words: serde_json::from_value(found["words"].clone()).unwrap(),
            image: found["image"].as_str().unwrap().to_owned(),
            project: unique("docker"),
            files,
        }
    }

    fn command<'words>(&'words self, words: &[&'words str]) -> Vec<&'words str> {
        let own = self.words.iter().map(String::as_str);
        own.chain(words.iter().copied()).collect()
    }

    #[track_caller]
    fn docker(&self, words: &[&str]) -> String {
        run(&self.command(&[&["docker"], words].concat()))
    }

    /// Runs `docker compose` on the project.
    #[track_caller]
    fn compose(&self, words: &[&str]) {
        let file = self.files.path("compose.yaml");
        let project = ["compose", "--project-name", &self.project, "--file", &file];
        self.docker(&[&project, words].concat());
    }

    /// Returns the name that Compose gives to the container of a service.
    fn name_container(&self, service: &str) -> String {
        format!("{}-{service}-1", self.project)
    }

    /// Writes the project's file, in which `IMAGE` stands for the image.
    fn write_project(&self, text: &str) {
        let text = text.replace("IMAGE", &self.image);
        fs::write(self.files.path("compose.yaml"), text).unwrap();
    }

    /// Runs a script in a container. It must succeed.
    #[track_caller]
    fn shell(&self, container: &str, script: &str) -> String {
        let shell = ["docker", "exec", "--interactive", container];
        // A script may wait for something that never comes.
        let shell = [&shell[..], &["timeout", "300", "sh", "-es"]].concat();
        let (code, output, errors) = attempt(&self.command(&shell), &format!("{CLIENT}\n{script}"));
        assert_eq!(code, 0, "{errors}");
        output
    }

    /// Initialises the server with these flags, and writes a secret.
    fn fill(&self, server: &str, flags: &str) {
        let init = format!(
            "until bao status -format=json | grep -q initialized; do sleep 0.2; done
             bao operator init -format=json {flags}"
        );
        fs::write(self.files.path("keys.json"), self.shell(server, &init)).unwrap();
        self.open(server);
        let write = "bao secrets enable -path=secret kv; bao kv put secret/app password=kept";
        self.shell(server, &format!("{}\n{write}", self.log_in()));
    }

    /// Unseals a server that was started, unless its seal does that, and waits until it serves.
    fn open(&self, server: &str) {
        let keys = fs::read(self.files.path("keys.json")).unwrap();
        let keys: Value = serde_json::from_slice(&keys).unwrap();
        if let Some(share) = keys["unseal_keys_b64"][0].as_str() {
            let unseal = format!("printf %s {share} | bao write sys/unseal key=-");
            self.shell(server, &format!("until {unseal}; do sleep 0.2; done"));
        }
        self.shell(server, "until bao read sys/health; do sleep 0.2; done");
    }

    fn log_in(&self) -> String {
        format!("printf %s {} >~/.vault-token", self.files.key("root_token"))
    }

    #[track_caller]
    fn assert_serves(&self, server: &str, storage: &str) {
        let read = "bao kv get -field=password secret/app; echo
            bao status | sed -n 's/Storage Type *//p'";
        let found = self.shell(server, &format!("{}\n{read}", self.log_in()));
        assert_eq!(found, format!("kept\n{storage}\n"));
    }

    /// Returns a command of `baoctl`, with the keys and the answers for this server.
    fn baoctl(&self, server: &str, words: &[&str]) -> Vec<String> {
        let (work, keys) = (self.files.path("work"), self.files.path("keys.json"));
        let own = ["--work-dir", &work, "--keys-file", &keys];
        let answers = ["--yes", "--confirm-outage", server];
        let words = [&[BAOCTL], words, &own, &answers].concat();
        let command = self.command(&words).into_iter();
        command.map(str::to_owned).collect()
    }

    /// Runs `baoctl`, and kills it as soon as this step begins.
    fn run_until(&self, server: &str, words: &[&str], step: &str) -> Vec<Value> {
        let command = self.baoctl(server, &[words, &["--json"]].concat());
        let command: Vec<&str> = command.iter().map(String::as_str).collect();
        run_until(&command, Some(step), &[])
    }

    /// Rolls the server back, and compares its configuration with what it was.
    #[track_caller]
    fn roll_back(&self, server: &str, config: &str) {
        let words = ["rollback", "--lose-writes", "--container", server];
        assert_ends(&self.baoctl(server, &words), 0, &[]);
        let found = fs::read_to_string(self.files.path("openbao.hcl")).unwrap();
        assert_eq!(found, config);
        self.assert_serves(server, "file");
    }

    /// Lists the names of all containers and the count of volumes.
    fn list_objects(&self) -> (Vec<String>, usize) {
        let names = self.docker(&["ps", "--all", "--format={{.Names}}"]);
        let mut names: Vec<String> = names.lines().map(str::to_owned).collect();
        names.sort();
        let volumes = self.docker(&["volume", "ls", "--quiet"]);
        (names, volumes.lines().count())
    }

    /// Makes an image with OpenBao 2.7.2.
    fn add_newer_image(&self, name: &str) {
        self.docker(&["create", "--name=newer", &self.image]);
        self.docker(&["cp", NEWER_BAO, "newer:/bin/bao"]);
        self.docker(&["commit", "newer", name]);
        self.docker(&["rm", "--volumes", "newer"]);
    }

    fn find_id(&self, container: &str) -> String {
        self.docker(&["container", "inspect", "--format={{.Id}}", container])
    }
}

impl Drop for DockerHost {
    fn drop(&mut self) {
        // This ends its input.
        let _ = self.engine.wait();
    }
}

#[test]
fn full_docker_compose_service_is_killed_in_each_step_created_again_and_rolled_back() {
    let host = DockerHost::start();
    let server = &host.name_container("openbao");
    host.write_project(
        r#"services:
  openbao:
    image: IMAGE
    command: server
    restart: unless-stopped
    cap_add: [IPC_LOCK]
    ports: ["8200:8200"]
    healthcheck:
      test: [CMD, bao, status, "-address=http://127.0.0.1:8200"]
    deploy: {resources: {limits: {cpus: "1.5", memory: 512M}}}
    volumes:
      - data:/openbao/file
      - ./openbao.hcl:/openbao/config/openbao.hcl:ro
  sidecar:
    image: IMAGE
    command: sleep 86400
    init: true
    network_mode: service:openbao
volumes:
  data: {}
"#,
    );
    host.compose(&["up", "--detach"]);
    host.fill(server, "-key-shares=1 -key-threshold=1");
    let before = host.list_objects();

    // No flag names the container.
    kill_in_each_step(|command, step| host.run_until(server, &[command, "--platform=host"], step));
    assert_ends(&host.baoctl(server, &["resume", "--platform=host"]), 0, &[]);
    host.assert_serves(server, "raft");
    host.assert_serves(&host.name_container("sidecar"), "raft");
    assert_eq!(host.list_objects(), before);
    let volume = format!("{}_data", host.project);
    let volume = host.docker(&["volume", "inspect", "--format={{.Mountpoint}}", &volume]);
    let store = Path::new(volume.trim()).join("raft/raft.db");
    assert_eq!(store.metadata().unwrap().uid(), USER);

    let id = host.find_id(server);
    host.compose(&["up", "--detach", "--force-recreate"]);
    assert_ne!(host.find_id(server), id);
    host.open(server);
    host.assert_serves(server, "raft");

    host.roll_back(server, CONFIG);
    host.assert_serves(&host.name_container("sidecar"), "file");
}

/// It publishes no port, so `baoctl` needs its address on Docker's bridge.
#[test]
fn full_docker_container_is_killed_in_the_outage_created_again_and_rolled_back() {
    let host = DockerHost::start();
    let name = &*host.project;
    let config = host.files.path("openbao.hcl");
    let config = format!("--volume={config}:/openbao/config/openbao.hcl:ro");
    let options = [
        "--init",
        "--read-only",
        "--restart=always",
        "--cap-drop=ALL",
        "--security-opt=no-new-privileges",
        "--memory=512m",
        "--memory-swappiness=0",
        "--pids-limit=200",
        "--ulimit=nofile=1024:4096",
        "--tmpfs=/tmp",
        "--mount=type=tmpfs,destination=/openbao/logs",
        "--mount=type=volume,source=data,destination=/openbao/file",
        &config,
        &host.image,
    ];
    let create = [&["run", "--detach", "--name", name], &options[..]].concat();
    host.docker(&create);
    host.fill(name, "-key-shares=1 -key-threshold=1");
    let before = host.list_objects();

    let events = host.run_until(name, &["migrate-raft", "--container", name], "init");
    assert_eq!(events.last().unwrap()["step"], "init", "{events:#?}");
    assert_ends(&host.baoctl(name, &["resume", "--container", name]), 0, &[]);
    host.assert_serves(name, "raft");
    assert_eq!(host.list_objects(), before);

    host.docker(&["rm", "--force", name]);
    host.docker(&create);
    host.open(name);
    host.assert_serves(name, "raft");

    host.roll_back(name, CONFIG);
}

/// The trial needs both networks too: only the second has the transit server.
#[test]
fn full_docker_compose_service_on_two_networks_reaches_its_transit_server_in_the_trial() {
    let host = DockerHost::start();
    let server = &host.name_container("openbao");
    let config = format!("{CONFIG}{}", transit_stanza("transit"));
    fs::write(host.files.path("openbao.hcl"), &config).unwrap();
    host.write_project(&format!(
        r"services:
  openbao:
    image: IMAGE
    networks: [clients, seal]
    volumes:
      - data:/openbao/file
      - ./openbao.hcl:/openbao/config/openbao.hcl:ro
  transit:
    image: IMAGE
    command: bao server -dev -dev-no-store-token -dev-listen-address=0.0.0.0:8300
    environment: [BAO_DEV_ROOT_TOKEN_ID={CANARY}]
    networks: [seal]
networks:
  clients: {{}}
  seal: {{internal: true}}
volumes:
  data: {{}}
"
    ));
    host.compose(&["up", "--detach", "transit"]);
    let prepare = format!("printf %s {CANARY} >~/.vault-token\n{TRANSIT}");
    host.shell(&host.name_container("transit"), &prepare);
    host.compose(&["up", "--detach"]);
    host.fill(server, "");
    let before = host.list_objects();

    let migrate = ["migrate-raft", "--container", server];
    assert_ends(&host.baoctl(server, &migrate), 0, &[]);
    host.assert_serves(server, "raft");
    assert_eq!(host.list_objects(), before);

    host.roll_back(server, &config);
}

/// As after an automatic update of the image: Docker restarts the server again and again.
#[test]
fn full_docker_compose_service_in_an_anonymous_volume_that_2_7_stops_is_rescued() {
    let host = DockerHost::start();
    let server = &host.name_container("openbao");
    let project = "services:
  openbao:
    image: IMAGE
    restart: always
    volumes:
      - ./openbao.hcl:/openbao/config/openbao.hcl:ro
";
    host.write_project(project);
    host.compose(&["up", "--detach"]);
    host.fill(server, "-key-shares=1 -key-threshold=1");
    let newer = "localhost/openbao:2.7.2";
    host.add_newer_image(newer);
    let project = project.replace("IMAGE", newer);
    host.write_project(&project);
    host.compose(&["up", "--detach"]);

    let migrate = host.baoctl(server, &["migrate-raft", "--platform=host"]);
    let said = assert_ends(&migrate, 5, &["- openbao-data:/openbao/file"]);
    let mut words = said.split(|it: char| !it.is_ascii_hexdigit());
    let volume = words.find(|it| it.len() == 64).unwrap();
    host.write_project(&format!(
        "{project}      - openbao-data:/openbao/file
volumes:
  openbao-data: {{external: true, name: {volume}}}
"
    ));
    host.compose(&["up", "--detach"]);

    let resume = host.baoctl(server, &["resume", "--platform=host"]);
    assert_ends(&resume, 0, &[]);
    host.assert_serves(server, "raft");
}
