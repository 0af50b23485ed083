//! The three commands of the guide, on a Compose service that 2.7 has stopped.

use std::fs;
use std::os::unix::fs::chown;

use baoctl_testkit::guide::list_blocks;

use super::{DockerHost, USER};
use crate::container::CONFIG;
use crate::guide::Shell;

const NEWER: &str = "localhost/openbao:2.7.2";

/// Starts and fills the service, and returns a shell beside it that has the program.
fn fill_service(host: &DockerHost, project: &str, server: &str) -> Shell {
    chown(host.files.path("openbao.hcl"), Some(USER), None).unwrap();
    host.write_project(project);
    host.compose(&["up", "--detach"]);
    host.fill(server, "-key-shares=1 -key-threshold=1");
    let (words, directory) = (host.words.clone(), host.files.path(""));
    let shell = Shell { words, directory };
    shell.get_program("docker", list_blocks("Get the program")[0]);
    shell
}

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
    let shell = fill_service(host, &project, &server);
    host.add_newer_image(NEWER);
    host.write_project(&project.replace("IMAGE", NEWER));
    shell.run(
        "docker compose up -d
        until docker compose logs | grep -q 'unknown storage type file'; do sleep 0.2; done",
    );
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

#[test]
fn full_anonymous_volume_is_refused_and_moves_after_the_copy_of_the_guide() {
    let (host, server) = (DockerHost::start(), "openbao");
    let project = format!(
        "name: {}
services:
  openbao:
    image: IMAGE
    container_name: openbao
    volumes:
      - ./openbao.hcl:/openbao/config/openbao.hcl
",
        host.project
    );
    let shell = fill_service(&host, &project, server);
    let lines = list_blocks("Docker Compose")[0];
    // `docker compose run` does not get the anonymous volume of the service, and Podman's line does.
    for (lines, words) in [
        (lines, "in place of an anonymous volume"),
        (list_blocks("Podman")[0], "host-anonymous-volume"),
    ] {
        let ending = "/openbao/config --yes 2>&1 || echo exit $?";
        let lines = lines.replace("/openbao/config", ending);
        let said = shell.run(&lines.replace("podman", "docker").replace(" -it", ""));
        assert!(said.contains("exit 5") && said.contains(words), "{said}");
    }

    shell.run(list_blocks("An anonymous volume")[0]);
    host.add_newer_image(NEWER);
    let named = "      - openbao-data:/openbao/file\nvolumes:\n  openbao-data: {external: true}\n";
    host.write_project(&(project.replace("IMAGE", NEWER) + named));
    shell.migrate(lines, &host.files.key("unseal_keys_b64"), 0);
    shell.run("docker compose up -d --force-recreate --renew-anon-volumes");
    host.open(server);
    host.assert_serves(server, "raft");
}
