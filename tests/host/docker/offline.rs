//! The three commands of the guide, on a Compose service that 2.7 has stopped.

use std::fs;
use std::os::unix::fs::chown;

use baoctl_testkit::guide::list_blocks;

use super::{DockerHost, USER};
use crate::container::CONFIG;
use crate::guide::Shell;

const NEWER: &str = "localhost/openbao:2.7.2";

/// Starts and fills the service, and updates it to 2.7. Returns the shell and the server's container.
fn update_service(host: &DockerHost, mount: &str) -> (Shell, String) {
    let project = format!(
        "name: {}
services:
  openbao:
    image: IMAGE
    restart: always
    read_only: true
    cap_drop: [ALL]
    volumes:
      - data:/openbao/file
      - ./openbao.hcl:/openbao/config/openbao.hcl:{mount}
volumes:
  data: {{}}
",
        host.project
    );
    let server = host.name_container("openbao");
    chown(host.files.path("openbao.hcl"), Some(USER), None).unwrap();
    host.write_project(&project);
    host.compose(&["up", "--detach"]);
    host.fill(&server, "-key-shares=1 -key-threshold=1");
    host.add_newer_image(NEWER);
    host.write_project(&project.replace("IMAGE", NEWER));
    let (words, directory) = (host.words.clone(), host.files.path(""));
    let shell = Shell { words, directory };
    shell.run(
        "docker compose up -d
        until docker compose logs | grep -q 'unknown storage type file'; do sleep 0.2; done",
    );
    shell.get_program("docker", list_blocks("Get the program")[0]);
    (shell, server)
}

#[test]
fn full_compose_service_that_2_7_has_stopped_serves_after_the_three_commands_of_the_guide() {
    let host = DockerHost::start();
    let (shell, server) = update_service(&host, "rw");
    let share = host.files.key("unseal_keys_b64");
    println!(
        "{}",
        shell.migrate(list_blocks("Docker Compose")[0], &share, 0)
    );
    host.open(&server);
    host.assert_serves(&server, "raft");
}

#[test]
fn full_read_only_configuration_is_printed_and_keeps_the_server_from_starting() {
    let host = DockerHost::start();
    let (shell, server) = update_service(&host, "ro");
    let share = host.files.key("unseal_keys_b64");
    let shown = shell.migrate(list_blocks("Docker Compose")[0], &share, 11);
    println!("{shown}");
    let file = host.files.path("openbao.hcl");
    assert_eq!(fs::read_to_string(&file).unwrap(), CONFIG);

    let (_, change) = shown.rsplit_once("make this change").unwrap();
    let change = change.lines().skip_while(|it| !it.starts_with("    ---"));
    let change = change.map_while(|it| it.strip_prefix("    "));
    fs::write(
        host.files.path("change"),
        Vec::from_iter(change).join("\n") + "\n",
    )
    .unwrap();
    shell.run("patch openbao.hcl change; docker compose up -d --force-recreate");
    host.open(&server);
    host.assert_serves(&server, "raft");
}
