//! Containers on Raft get a newer image, and return from it.

use std::fs;

use super::DockerHost;
use crate::container::CONFIG;
use crate::machine::{assert_ends, run, unique};

const PROJECT: &str = r#"services:
  prepare:
    image: IMAGE
    command: "true"
    volumes: ["./openbao.hcl:/copy.hcl"]
  openbao:
    image: localhost/openbao:${TAG:-2.6.2} # kept
    command: server
    restart: unless-stopped
    environment: {FROM_SHELL: "${FROM_SHELL:-}"}
    volumes:
      - data:/openbao/file
      - ./openbao.hcl:/openbao/config/openbao.hcl:ro
volumes:
  data: {}
"#;

impl DockerHost {
    #[track_caller]
    fn expect(&self, server: &str, line: &str, code: i32, texts: &[&str]) -> String {
        let words: Vec<&str> = line.split(' ').chain(["--container", server]).collect();
        assert_ends(&self.baoctl(server, &words), code, texts)
    }

    #[track_caller]
    fn assert_runs(&self, server: &str, version: &str) {
        let found = self.shell(server, "bao status | sed -n 's/^Version *//p'");
        assert_eq!(found.trim(), version);
        self.assert_serves(server, "raft");
    }

    /// Types the lines that a run has printed last.
    fn type_lines(&self, said: &str, server: &str) {
        let end = format!("docker rm {server}-old");
        let lines = said.rsplit_once("if you have any").unwrap().1;
        let lines = lines.split_inclusive(&end).next().unwrap();
        let script = format!("PATH=$PATH:/bin\n{lines}");
        run(&self.command(&["/bin/sh", "-ec", &script]));
    }
}

#[test]
fn full_compose_service_is_upgraded_in_its_file_or_its_variable_and_rolled_back() {
    let host = DockerHost::start();
    let server = &host.name_container("openbao");
    let read = |name| fs::read_to_string(host.files.path(name)).unwrap();
    host.write_project(PROJECT);
    host.compose(&["up", "--detach"]);
    host.fill(server, "-key-shares=1 -key-threshold=1");
    host.expect(server, "migrate-raft", 0, &["prepare-1 also mounts"]);
    host.add_newer_image("localhost/openbao:2.7.2");
    let (project, id, objects) = (
        read("compose.yaml"),
        host.find_id(server),
        host.list_objects(),
    );

    host.expect(server, "upgrade --to 2.7.2 --until followers", 0, &[]);
    assert_eq!(read("compose.yaml"), project.replace(":-2.6.2", ":-2.7.2"));
    host.expect(server, "rollback", 0, &[]);
    assert_eq!(
        (&read("compose.yaml"), host.find_id(server)),
        (&project, id)
    );

    fs::write(host.files.path(".env"), "TAG=2.6.2\n").unwrap();
    host.run_until(
        server,
        &["upgrade", "--to=2.7.2", "--container", server],
        "followers",
    );
    host.run_until(server, &["resume", "--container", server], "leader");
    host.expect(server, "resume", 0, &[]);
    assert_eq!(
        [read(".env"), read("compose.yaml")],
        ["TAG=2.7.2\n", &project]
    );
    // Compose has nothing left to do: a new container would be sealed.
    host.compose(&["up", "--detach", "openbao"]);
    host.assert_runs(server, "2.7.2");
    host.expect(server, "rollback --lose-writes", 0, &[]);
    host.assert_runs(server, "2.6.2");
    assert_eq!(
        (&*read(".env"), host.list_objects().0),
        ("TAG=2.6.2\n", objects.0)
    );

    // Now the files would make another container than the one that runs.
    fs::write(host.files.path(".env"), "FROM_SHELL=other\n").unwrap();
    host.expect(server, "upgrade --to 2.7.2", 1, &["manual step", "up -d"]);
    host.assert_runs(server, "2.6.2");
    assert_eq!(read("compose.yaml"), project);
}

#[test]
fn full_container_without_a_file_is_upgraded_and_rolled_back_by_the_printed_lines() {
    let (host, server) = (DockerHost::start(), &unique("plain"));
    let config = format!(
        "--volume={}:/openbao/config/openbao.hcl:ro",
        host.files.path("openbao.hcl")
    );
    let flags = "run --detach --restart=always --publish=8200:8200 --env=KEPT=canary --label=kept=canary --volume=data:/openbao/file --name";
    let rest = [server, &config, &host.image, "server", "-log-level=warn"];
    host.docker(&flags.split(' ').chain(rest).collect::<Vec<_>>());
    host.fill(server, "-key-shares=1 -key-threshold=1");
    host.expect(server, "migrate-raft", 0, &[]);
    host.add_newer_image("localhost/other:new");
    let format = "--format={{.Config.Labels}} {{.Args}} {{.HostConfig.RestartPolicy}} {{.HostConfig.PortBindings}}";
    let before = host.docker(&["inspect", format, server]);

    let said = host.expect(
        server,
        "upgrade --to 2.7.2 --image localhost/other:new",
        1,
        &["manual step"],
    );
    assert!(!said.contains("canary"), "{said}");
    host.assert_runs(server, "2.6.2");
    host.type_lines(&said, server);
    host.expect(server, "resume", 0, &[]);
    host.assert_runs(server, "2.7.2");
    assert_eq!(host.shell(server, "echo $KEPT"), "canary\n");
    assert_eq!(host.docker(&["inspect", format, server]), before);

    let said = host.expect(server, "rollback --lose-writes", 9, &[&host.image]);
    host.type_lines(&said, server);
    host.expect(server, "rollback --lose-writes", 0, &[]);
    host.assert_runs(server, "2.6.2");
}

#[test]
fn full_upgrade_refuses_an_anonymous_volume_and_its_rollback_returns_to_latest() {
    let host = DockerHost::start();
    let server = &host.name_container("openbao");
    let (config, project) = (
        CONFIG.replace(
            "storage \"file\" {",
            "cluster_addr = \"https://127.0.0.1:8201\"\nstorage \"raft\" {\n node_id = \"one\"",
        ),
        PROJECT.replace("2.6.2", "latest"),
    );
    let audit = r#"audit "file" "file" { options = { file_path = "/openbao/logs/audit.log" } }"#;
    fs::write(host.files.path("openbao.hcl"), config + audit).unwrap();
    host.docker(&["tag", &host.image, "localhost/openbao:latest"]);
    host.add_newer_image("localhost/other:new");
    let start = |project: &str| {
        host.write_project(&project.replace(
            "{FROM_SHELL: ",
            "{BAO_API_ADDR: \"http://127.0.0.1:8200\", FROM_SHELL: ",
        ));
        host.compose(&["up", "--detach"]);
        host.fill(server, "-key-shares=1 -key-threshold=1");
    };
    let upgrade = "upgrade --to 2.7.2 --image localhost/other:new --until followers";
    start(&project.replace("      - data:/openbao/file\n", ""));
    host.expect(server, upgrade, 5, &["anonymous volume"]);

    host.compose(&["down", "--volumes"]);
    start(&project);
    host.expect(
        server,
        upgrade,
        5,
        &[
            "/openbao/logs/audit.log is in the anonymous volume",
            "openbao-logs:/openbao/logs",
        ],
    );

    host.compose(&["down", "--volumes"]);
    let named = project.replace("      - data:", "      - logs:/openbao/logs\n      - data:");
    start(&(named + "  logs: {}\n"));
    host.expect(server, upgrade, 0, &[]);
    host.expect(server, "rollback", 0, &[]);
    let written = fs::read_to_string(host.files.path("compose.yaml")).unwrap();
    assert!(
        written.contains("image: localhost/openbao:latest # kept"),
        "{written}"
    );
}
