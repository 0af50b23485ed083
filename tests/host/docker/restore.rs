//! A Compose project loses its volume.

use super::*;

#[test]
fn full_compose_service_is_restored_as_check_prints_it_after_its_volume_is_removed() {
    let host = DockerHost::start();
    let server = &host.name_container("openbao");
    host.write_project(
        r#"services:
  openbao:
    image: IMAGE
    command: server
    restart: unless-stopped
    ports: ["8200:8200"]
    volumes:
      - data:/openbao/file
      - ./openbao.hcl:/openbao/config/openbao.hcl:ro
volumes:
  data: {}
"#,
    );
    host.compose(&["up", "--detach"]);
    host.fill(server, "-key-shares=1 -key-threshold=1");
    let command = |words: &[&str]| host.baoctl(server, &[words, &["--platform=host"]].concat());
    let without_consent = |words: &[&str]| {
        let all = command(words).into_iter();
        all.take_while(|it| it != "--yes").collect::<Vec<_>>()
    };
    assert_ends(&command(&["migrate-raft"]), 0, &[]);
    assert_ends(
        &without_consent(&["backup", &host.files.path("saved")]),
        0,
        &[],
    );
    host.compose(&["down", "--volumes"]);
    host.compose(&["up", "--detach"]);
    host.shell(
        server,
        "until bao status -format=json | grep -q initialized; do sleep 0.2; done",
    );

    let said = assert_ends(&without_consent(&["check"]), 5, &["is empty"]);
    let printed = said.rsplit_once("baoctl restore ").unwrap().1;
    let file = printed.split_whitespace().next().unwrap();
    assert_ends(&command(&["restore", file]), 0, &["0 missing"]);
    host.assert_serves(server, "raft");
    host.compose(&["up", "--detach", "--force-recreate"]);
    host.open(server);
    host.assert_serves(server, "raft");
}
