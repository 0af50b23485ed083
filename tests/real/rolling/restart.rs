//! `baoctl restart`.

mod start_inputs;

use super::*;

fn list_processes(target: &TestTarget) -> Vec<i32> {
    members(target).iter().map(|it| target.pid(it)).collect()
}

/// Adds a line to the configuration of each server that starts from now on.
fn configure(target: &TestTarget, line: &str) {
    let script = format!(
        r#"[ "$1" != server ] || for it; do
            case $it in -config=*) echo '{line}' >>"${{it#-config=}}" ;; esac
        done"#
    );
    std::fs::write(target.path("before.sh"), script).unwrap();
}

#[test]
fn restart_loads_the_configuration_with_the_leader_last_and_keeps_earlier_rollbacks() {
    let target = cluster("3");
    let (before, leader) = (list_processes(&target), target.leader());

    configure(&target, r#"max_lease_ttl = "48h""#);
    run(&target, &["restart"])
        .expect_code(1)
        .expect_words(&["the trial failed", "cannot have DefaultLeaseTTL larger"]);
    install(&target, "2.7.2");
    run(&target, &["restart"])
        .expect_code(5)
        .expect_words(&["a restart would start 2.7.2", "baoctl upgrade --to 2.7.2"]);
    assert_eq!(list_processes(&target), before);

    configure(&target, r#"default_lease_ttl = "1h""#);
    with_writer(&target, || {
        run(&target, &["restart", "--until=followers"]).expect_code(0);
        assert_eq!(target.leader(), leader);
        run(&target, &["resume"])
            .expect_code(0)
            .expect_words(&[&format!("restarted: {leader}"), "a restart of 3 voters"]);
    });
    let after = list_processes(&target);
    assert!(after.iter().all(|it| !before.contains(it)), "{after:?}");
    let tuned = call(&target, "GET", "sys/mounts/legacy/tune", &Value::Null);
    assert_eq!(tuned["data"]["default_lease_ttl"], 3600);
    assert_each(&target, |_| true);

    run(&target, &["rollback"])
        .expect_code(5)
        .expect_words(&["nothing that could be undone"]);
    run(&target, &["rollback", "migrate-raft", "--lose-writes"]).expect_code(0);
    crate::target::assert_back(&target);
}

#[test]
fn check_names_a_setting_that_is_not_loaded_and_fails_if_no_server_starts_on_it() {
    let target = cluster("1");
    let check = |code, words: &[&str]| {
        target.run(&["check"]).expect_code(code).expect_words(words);
    };
    check(0, &["a restart would load the same configuration"]);

    // The file has what the member has loaded: each start writes it again.
    let file = target.work().join("nodes/openbao-0/config.hcl");
    let loaded = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, loaded.replace("ui = false", "ui = true")).unwrap();
    let (before, changed) = (list_processes(&target), "start of openbao-0: ui");
    check(0, &[changed, "baoctl restart", "opens a copy of the data"]);

    configure(&target, r#"max_lease_ttl = "48h""#);
    check(
        5,
        &["cannot have DefaultLeaseTTL larger", "restart no member"],
    );
    target
        .run(&["check", "--skip-entries"])
        .expect_code(0)
        .expect_words(&[changed]);
    assert_eq!(list_processes(&target), before);
    assert!(!target.work().join("nodes/scratch").exists());
}

#[test]
fn older_program_fails_the_check_and_is_not_started() {
    let target = cluster("1");
    install(&target, "2.7.2");
    run(&target, &["upgrade", "--to=2.7.2"]).expect_code(0);
    install(&target, "2.6.2");
    let words = ["a restart would start 2.6.2", "do not restart it"];
    target.run(&["check"]).expect_code(5).expect_words(&words);
    run(&target, &["restart"])
        .expect_code(5)
        .expect_words(&words);
    assert_each(&target, |it| it.version == "2.7.2");
}
