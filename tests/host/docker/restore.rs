//! A Compose project loses its volume.

use super::*;
use crate::machine::Container;

/// Gives the engine's host a systemd, in a container with its network, its files and its client.
fn add_systemd(host: &mut DockerHost) -> Container {
    let network = host.words[1].replace("--net=", "--network=ns:");
    let cache = fs::canonicalize(concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/docker")).unwrap();
    let shared = [&host.files.path(""), cache.to_str().unwrap(), BAOCTL]
        .map(|it| format!("--volume={it}:{it}"));
    let machine = Container::boot("compose", &[&network, &shared[0], &shared[1], &shared[2]]);
    host.words.splice(
        ..2,
        ["podman", "exec", "--interactive", &machine.0].map(str::to_owned),
    );
    for path in host.words.iter_mut().filter(|it| it.starts_with("PATH=")) {
        path.push_str(":/usr/bin");
    }
    machine
}

#[test]
fn full_compose_service_is_restored_as_check_prints_it_after_its_volume_is_removed() {
    let mut host = DockerHost::start();
    let machine = add_systemd(&mut host);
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
    let mut schedule = without_consent(&["backup", "--schedule", "--keep=1"]);
    schedule.push("--yes".to_owned());
    assert_ends(&schedule, 0, &["today's shares open"]);
    let bao = |words: &str| host.shell(server, &format!("{}\n{words}", host.log_in()));
    bao("bao kv put secret/written v=1");
    let [keys, new, token] = ["keys.json", "new.json", "token"].map(|it| host.files.path(it));
    let rotate = [
        "rotate-keys",
        "--shares=1",
        "--threshold=1",
        "--out",
        &new,
        "--accept=keys-out",
    ];
    assert_ends(&command(&rotate), 0, &["timer has saved a snapshot"]);
    bao("bao token revoke -self");
    machine.shell(&format!("systemctl restart baoctl-backup-{server}"));
    fs::rename(&new, &keys).unwrap();
    fs::remove_dir_all(host.files.path("work")).unwrap();
    host.compose(&["down", "--volumes"]);
    host.compose(&["up", "--detach"]);
    host.shell(
        server,
        "until bao status -format=json | grep -q initialized; do sleep 0.2; done",
    );

    let said = assert_ends(&without_consent(&["check"]), 5, &["is empty"]);
    let printed = said.rsplit_once("baoctl restore ").unwrap().1;
    let file = printed.split_whitespace().next().unwrap();
    assert_ends(
        &command(&["restore", file, "--token-out", &token]),
        0,
        &["0 missing"],
    );
    let mut all: Value = fs::read_to_string(&keys).unwrap().parse().unwrap();
    all["root_token"] = fs::read_to_string(&token).unwrap().into();
    fs::write(&keys, all.to_string()).unwrap();
    bao("bao kv get secret/written; bao kv put secret/later v=1");
    assert_ends(
        &command(&["restore", file, "--overwrite"]),
        0,
        &["entries of secret/: 1 lost"],
    );
    assert_ends(&command(&["rollback", "--lose-writes"]), 0, &[]);
    bao("bao kv get secret/later");
    host.assert_serves(server, "raft");
    host.compose(&["up", "--detach", "--force-recreate"]);
    host.open(server);
    host.assert_serves(server, "raft");
}
