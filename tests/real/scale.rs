//! One voter becomes three, and three become one again, while clients are served.

use baoctl_bao::{Health, Node};
use baoctl_platform::Servers;
use serde_json::{Value, json};

use crate::behaviour::armed;
use crate::target::{MIGRATE, RESUME, ROLLBACK, TestTarget, WORD, assert_compared, soon, wait};

const SCALE: [&str; 4] = ["scale", "--yes", "--confirm-outage", WORD];

/// Returns the voters, as the leader lists them.
fn voters(target: &TestTarget) -> Vec<String> {
    let path = "sys/storage/raft/configuration";
    let (_, answer) = target.ask("GET", &target.leader(), path, &target.token(), &Value::Null);
    let servers = answer["data"]["config"]["servers"].as_array().unwrap();
    assert!(servers.iter().all(|it| it["voter"] == true), "{servers:?}");
    let ids = servers.iter().map(|it| it["node_id"].as_str().unwrap());
    ids.map(str::to_owned).collect()
}

#[test]
fn single_voter_gets_two_members_and_loses_them_in_a_rollback() {
    let target = TestTarget::with_source(&["--entries", "300"]);
    let mut migrate = MIGRATE.to_vec();
    migrate.extend(["--voters", "1", "--json"]);
    let output = target.run(&migrate);
    output.expect_code(0);
    assert_eq!(output.summary()["compared"], json!(["openbao-0"]));
    assert_eq!(voters(&target), ["openbao-0"]);

    let refused = target.run(&["scale", "--voters", "1"]);
    refused
        .expect_code(5)
        .expect_words(&["there is nothing to do"]);
    assert!(!refused.out.contains("no leader"), "{}", refused.out);
    let mut scale = SCALE.to_vec();
    scale.push("--json");
    let output = target.run(&scale);
    output.expect_code(0);
    assert_compared(&output.summary());
    assert_eq!(output.summary()["outage_seconds"], Value::Null);
    assert_eq!(voters(&target).len(), 3);
    for member in ["openbao-0", "openbao-1", "openbao-2"] {
        target.assert_data(member);
    }
    target
        .run(&SCALE)
        .expect_code(5)
        .expect_words(&["there is nothing to do"]);

    // A new member leads when the others have to go.
    while target.leader() == "openbao-0" {
        let path = "sys/step-down";
        target.send("PUT", "openbao-0", path, &target.token(), &json!({}));
        std::thread::sleep(std::time::Duration::from_secs(2));
    }
    target
        .run(&[&ROLLBACK[..], &["scale"]].concat())
        .expect_code(0);
    assert_eq!(
        wait(target.node("openbao-0").health()).unwrap(),
        Health::Active
    );
    assert_eq!(voters(&target), ["openbao-0"]);
    target.assert_data("openbao-0");

    let migration = [&ROLLBACK[..], &["migrate-raft", "--lose-writes"]].concat();
    target.run(&migration).expect_code(0);
    crate::target::assert_back(&target);
}

#[test]
fn autopilot_watches_new_members_for_a_second_and_gets_its_time_back() {
    const PATH: &str = "sys/storage/raft/autopilot/configuration";
    let target = TestTarget::with_source(&["--entries=20"]);
    target
        .run(&[&MIGRATE[..], &["--voters=1"]].concat())
        .expect_code(0);
    let token = target.token();
    let read = || {
        let (_, found) = target.ask("GET", &target.leader(), PATH, &token, &Value::Null);
        found["data"]["server_stabilization_time"].clone()
    };
    let has_shortened = || {
        let journal = std::fs::read_to_string(target.journal()).unwrap();
        journal.contains("stabilization-shortened")
    };
    // A younger leader promotes at once.
    std::thread::sleep(std::time::Duration::from_secs(10));
    target.run(&SCALE).expect_code(0);
    assert!(has_shortened());
    assert_eq!((read(), voters(&target).len()), (json!("10s"), 3));

    // As after a kill while the time was short.
    let text = std::fs::read_to_string(target.journal()).unwrap();
    let end = text[..text.find("stabilization-restored").unwrap()].rfind('\n');
    let set = |time: &str| {
        let body = json!({"server_stabilization_time": time});
        assert_eq!(
            target.send("PUT", &target.leader(), PATH, &token, &body),
            204
        );
    };
    for command in [RESUME, ROLLBACK] {
        std::fs::write(target.journal(), &text[..=end.unwrap()]).unwrap();
        set("1s");
        target.run(&command).expect_code(0);
        assert_eq!(read(), "10s", "{command:?}");
    }

    set("4s");
    target.run(&SCALE).expect_code(0);
    assert_eq!((has_shortened(), read()), (false, json!("4s")));
}

#[test]
fn each_of_five_voters_has_every_entry() {
    let target = TestTarget::with_source(&["--entries", "50", "--voters", "5"]);
    let output = target.run(&[&MIGRATE[..], &["--voters", "5", "--json"]].concat());
    let summary = output.expect_code(0).summary();
    let voters = voters(&target);
    assert_eq!(voters.len(), 5);
    assert_eq!(summary["compared"].as_array().unwrap().len(), 5);
    assert_eq!(summary["parity"]["missing"], 0);
    for member in &voters {
        target.assert_data(member);
    }
}

#[test]
fn rollback_of_scale_starts_the_stopped_voters_that_a_majority_needs() {
    let target = TestTarget::with_source(&["--entries", "30"]);
    target
        .run(&[&MIGRATE[..], &["--voters", "1"]].concat())
        .expect_code(0);
    target.run(&SCALE).expect_code(0);
    let new = ["openbao-1", "openbao-2"];
    for member in new {
        wait(target.platform().stop_server(member, &armed())).unwrap();
    }
    soon("loss of the quorum", || {
        !matches!(wait(target.node("openbao-0").health()), Ok(Health::Active))
    });

    target.run(&ROLLBACK).expect_code(0);
    assert_eq!(voters(&target), ["openbao-0"]);
    target.assert_data("openbao-0");
    for member in new {
        assert!(wait(target.platform().instance(member)).unwrap().is_none());
    }
}
