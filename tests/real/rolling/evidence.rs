//! `repair` replaces a store only if that is bad, and `check` says what it could not see.

use std::fs;
use std::os::unix::fs::MetadataExt;

use super::accidents::{assert_verdict, has, put};
use super::repair::{assert_healthy, data};
use super::*;

/// Lets each later start of a member run `sed` on its configuration first.
fn edit_configuration(target: &TestTarget, version: &str, edit: &str) {
    install(target, version);
    let file = target.path("before.sh");
    let script = format!(
        "{}\ncase \"$2\" in */openbao-?/*) sed -i '{edit}' \"${{2#*=}}\";; esac\n",
        fs::read_to_string(&file).unwrap()
    );
    fs::write(file, script).unwrap();
}

/// Returns the inode of each store. One that moves aside or is replaced has none, or another.
fn list_stores(target: &TestTarget) -> Vec<u64> {
    let read = |it: String| data(target, &it).join("vault.db").metadata().unwrap().ino();
    members(target).into_iter().map(read).collect()
}

#[test]
fn full_servers_that_end_on_their_configuration_keep_their_stores_and_a_zeroed_page_does_not() {
    let target = cluster("3");
    put(&target, "victim");
    let (member, stores) = (follower(&target), list_stores(&target));
    let wrong = r#"1i service_registration "none" {}"#;
    edit_configuration(&target, "2.6.2", wrong);
    for ended in [vec![member.clone()], members(&target)] {
        for it in &ended {
            kill(&target, it);
        }
        run(&target, &["repair"])
            .expect_code(5)
            .expect_words(&["service_registration", "keeps its store and its vote"]);
        assert_eq!(list_stores(&target), stores);
    }
    install(&target, "2.6.2");
    run(&target, &["repair"])
        .expect_code(0)
        .expect_words(&["0 joined again"]);

    let member = follower(&target);
    kill(&target, &member);
    let store = data(&target, &member).join("vault.db");
    let mut bytes = fs::read(&store).unwrap();
    for page in bytes.chunks_mut(4096) {
        if page.windows(7).any(|it| it == b"/victim") {
            page.fill(0);
        }
    }
    fs::write(store, bytes).unwrap();
    run(&target, &["repair"])
        .expect_code(0)
        .expect_words(&["1 joined again"]);
    assert!(has(&target, "victim"));
    assert_healthy(&target);
}

#[test]
fn full_one_disk_from_before_a_recovery_is_replaced_for_its_certificate() {
    let target = cluster("3");
    let old = target.path("old");
    for member in ["openbao-1", "openbao-2"] {
        kill(&target, member);
        let _ = fs::remove_dir_all(&old);
        fs::rename(data(&target, member), &old).unwrap();
        fs::create_dir(data(&target, member)).unwrap();
    }
    kill(&target, "openbao-0");
    run(&target, &["repair"]).expect_code(0);
    kill(&target, "openbao-2");
    fs::remove_dir_all(data(&target, "openbao-2")).unwrap();
    fs::rename(old, data(&target, "openbao-2")).unwrap();
    run(&target, &["repair"])
        .expect_code(0)
        .expect_words(&["a Raft certificate that the cluster no longer accepts"]);
    assert_healthy(&target);
}

#[test]
fn full_listeners_that_forward_and_a_line_end_after_the_token_hide_no_leader() {
    let target = cluster("3");
    let forward =
        "/^disable_standby_reads/d; /^listener/a consistency_missing_header_forward = true";
    edit_configuration(&target, "2.7.2", forward);
    for member in members(&target) {
        restart(&target, &member).unwrap();
    }
    let file = target.work().join("secrets/openbao-unseal.json");
    let mut secret: Value = fs::read_to_string(&file).unwrap().parse().unwrap();
    secret["root-token"] = json!(target.token() + "\n");
    fs::write(&file, secret.to_string()).unwrap();
    run(&target, &["repair"]).expect_code(0);
    let check = assert_verdict(&target, 0, "clients are served");
    check.expect_words(&["clients read their own writes"]);
    assert_eq!(check.out.matches(" follows, OpenBao 2.7.2").count(), 2);

    secret["root-token"] = json!("s.two\nlines");
    fs::write(&file, secret.to_string()).unwrap();
    assert_verdict(&target, 5, "no request could be tried").expect_words(&["could not check"]);
}
