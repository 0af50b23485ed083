//! The store and the files that the next start of a member needs.

use std::fs;

use super::*;
use crate::rolling::mounts::{add_plugin_directory, register_ldap};

const FIRST: &str = "openbao-0";

#[test]
fn member_is_not_restarted_into_a_directory_without_its_store() {
    let target = cluster("1");
    let (data, process) = (
        target.work().join("nodes/openbao-0/data"),
        target.pid(FIRST),
    );
    let own = data.join("pebbledb");
    fs::create_dir(&own).unwrap();
    let move_store = |from: &std::path::Path, to: &std::path::Path| {
        for name in ["vault.db", "raft"] {
            fs::rename(from.join(name), to.join(name)).unwrap();
        }
    };
    move_store(&data, &own);
    let both = format!(
        "runs on the store in {}, and its next start would open {}",
        own.display(),
        data.display()
    );
    target.run(&["check"]).expect_code(5).expect_words(&[&both]);
    for command in ["restart", "repair"] {
        run(&target, &[command])
            .expect_code(5)
            .expect_words(&[&both]);
    }
    install(&target, "2.7.2");
    run(&target, &["upgrade", "--to=2.7.2"])
        .expect_code(5)
        .expect_words(&[&both]);

    // The path changes after the checks.
    move_store(&own, &data);
    run(&target, &["upgrade", "--to=2.7.2", "--until=trial"]).expect_code(0);
    move_store(&data, &own);
    run(&target, &["resume"])
        .expect_code(1)
        .expect_words(&[&both]);
    assert_eq!(target.pid(FIRST), process);
    move_store(&own, &data);
    run(&target, &["resume"]).expect_code(0);

    // The server starts empty beside its store.
    kill(&target, FIRST);
    move_store(&data, &own);
    restart(&target, FIRST).unwrap();
    let left = format!("has a store in {}, and starts without data", own.display());
    target.run(&["status"]).expect_words(&[&left]);
    let checked = target.run(&["check"]);
    checked.expect_code(5).expect_words(&[&left]);
    let said = [&*checked.out, &checked.err].concat();
    assert!(!said.contains("baoctl restore"), "{said}");
    run(&target, &["repair"])
        .expect_code(5)
        .expect_words(&[&left]);
}

#[test]
fn check_fails_for_a_lost_key_of_a_listener_a_changed_plugin_and_a_removed_store() {
    let target = cluster("1");
    add_plugin_directory(&target);
    register_ldap(&target);
    let check = |code, words: &str| {
        target
            .run(&["check", "--json"])
            .expect_code(code)
            .expect_words(&[words]);
    };
    check(0, "openbao-0 has each registered plugin");

    let (plugin, node) = (
        target.path("plugins/broken"),
        target.work().join("nodes").join(FIRST),
    );
    let whole = fs::read(&plugin).unwrap();
    fs::write(&plugin, "another program").unwrap();
    check(5, "lacks the program of the plugin auth/ldap");
    fs::write(&plugin, whole).unwrap();

    let (file, key) = (node.join("config.hcl"), target.path("tls.key"));
    let loaded = fs::read_to_string(&file).unwrap();
    let listener = format!(
        "listener \"tcp\" {{\n  tls_key_file = \"{}\"\n}}\n",
        key.display()
    );
    fs::write(&file, format!("{loaded}{listener}")).unwrap();
    let lost = format!("the next start of openbao-0 cannot read {}", key.display());
    check(5, &lost);
    run(&target, &["restart"])
        .expect_code(5)
        .expect_words(&[&lost]);
    fs::write(&file, loaded).unwrap();

    fs::remove_file(node.join("data/vault.db")).unwrap();
    check(5, "the store of openbao-0 was removed");
    run(&target, &["repair"])
        .expect_code(5)
        .expect_words(&["before it restarts"]);
}
