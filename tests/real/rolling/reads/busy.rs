//! Standbys are read while clients write without a pause.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use async_trait::async_trait;
use baoctl_core::model::{Meter, SilentMeter};
use baoctl_platform::live_store::{LiveStore, LocalStore, save_entries};
use baoctl_storage::SnapshotReader;
use baoctl_storage::live_store::Route;
use itertools::Itertools;

use super::*;

const FOLLOW_ROUTES: &str =
    include_str!("../../../../crates/kubernetes/src/volume/scripts/follow_routes.sh");

fn locate_store(target: &TestTarget, member: &str) -> PathBuf {
    target.work().join(format!("nodes/{member}/data/vault.db"))
}

/// Writes secrets of 600 kB, so that no copy of the store fits between two writes.
fn add_large_secrets(target: &TestTarget, count: u32) {
    let large = json!({"v": "x".repeat(600_000)});
    for at in 0..count {
        call(target, "POST", &format!("legacy/large/{at}"), &large);
    }
}

#[test]
fn full_busy_cluster_is_compared_and_passes_ten_checks_and_its_damaged_follower_is_repaired() {
    let target = TestTarget::with_source(&["--entries=20"]);
    let single = ["migrate-raft", "--voters=1"];
    run(&target, &single).expect_code(0);
    add_large_secrets(&target, 50);
    call(&target, "POST", "legacy/victim", &json!({"v": 1}));
    let pause = Duration::from_millis(5);
    write_during(&target, pause, || {
        let scaled = run(&target, &["scale", "--voters=3", "--json"]);
        crate::target::assert_compared(&scaled.expect_code(0).summary());
        let read = [0, 1, 2].map(|it| format!("no entry of openbao-{it} is damaged"));
        for _ in 0..10 {
            let checked = target.run(&["check", "--json"]);
            let words = read.each_ref().map(String::as_str);
            checked.expect_code(0).expect_words(&words);
        }
    });

    let member = follower(&target);
    kill(&target, &member);
    let store = locate_store(&target, &member);
    let mut bytes = std::fs::read(&store).unwrap();
    let name = regex::bytes::Regex::new("/victim\0\0\0").unwrap();
    for at in name.find_iter(&bytes).map(|it| it.start()).collect_vec() {
        bytes[at + 30] ^= 1;
    }
    std::fs::write(&store, bytes).unwrap();
    run(&target, &["repair", "--until=diagnose"]).expect_code(0);
    run(&target, &["rollback"]).expect_code(0);
    write_during(&target, pause, || {
        let damage = [&format!("{member} serves, but"), "/victim\" is damaged"];
        target.run(&["check"]).expect_code(5).expect_words(&damage);
        run(&target, &["repair"]).expect_code(0);
        target.run(&["check"]).expect_code(0);
    });
}

/// A store whose routes the script of the pods follows. Clients write before each of its reads.
struct ScriptedStore<'a> {
    file: LocalStore,
    write: &'a (dyn Fn() + Sync),
}

impl ScriptedStore<'_> {
    fn write(&self) {
        std::thread::scope(|it| it.spawn(self.write).join().unwrap());
    }
}

#[async_trait]
impl LiveStore for ScriptedStore<'_> {
    /// Each piece is of another transaction.
    async fn copy(&self, to: &Path, _: &dyn Meter) -> baoctl_platform::Result<()> {
        let mut copy = Vec::new();
        for end in [1 << 16, 1 << 18, 1 << 20, usize::MAX] {
            let now = std::fs::read(&self.file.0).unwrap();
            copy.extend(&now[copy.len()..end.min(now.len())]);
            self.write();
        }
        std::fs::write(to, copy).unwrap();
        Ok(())
    }

    async fn follow(&self, size: u64, routes: &[Route]) -> baoctl_platform::Result<Vec<u8>> {
        self.write();
        let input: String = routes.iter().map(Route::to_line).collect();
        let (lines, directory) = (self.file.0.with_extension("routes"), self.file.0.parent());
        std::fs::write(&lines, &input).unwrap();
        let mut shell = std::process::Command::new("sh");
        shell
            .args(["-c", FOLLOW_ROUTES, "sh"])
            .arg(directory.unwrap());
        shell.args([size.to_string(), input.len().to_string()]);
        let output = shell
            .stdin(std::fs::File::open(lines).unwrap())
            .output()
            .unwrap();
        assert!(
            output.status.success() && output.stderr.is_empty(),
            "{:?}",
            output.stderr
        );
        Ok(output.stdout)
    }
}

#[test]
fn store_that_changes_between_all_reads_gives_each_entry_that_stayed_and_none_that_was_gone() {
    let target = cluster("1");
    add_large_secrets(&target, 2);
    let path = |it: u32| format!("legacy/busy/{:03}-{it}", it * 37 % 100);
    let secret = json!({"v": "x".repeat(700)});
    for at in 0..200 {
        call(&target, "POST", &path(at), &secret);
    }
    for at in 100..200 {
        call(&target, "DELETE", &path(at), &Value::Null);
    }
    let list = |file: &Path| {
        let mut entries = BTreeSet::new();
        let add = |key: &str, value: &[u8]| {
            entries.insert((key.to_owned(), value.to_vec()));
            Ok(())
        };
        SnapshotReader::open(file).unwrap().for_each(add).unwrap();
        entries
    };
    let (store, file) = (locate_store(&target, "openbao-0"), target.path("read.snap"));
    let read_at_rest = || {
        baoctl_storage::raft_store::save_running_store(&store, &file).unwrap();
        list(&file)
    };
    let (before, next) = (read_at_rest(), std::sync::atomic::AtomicU32::new(200));
    let write = || {
        for _ in 0..4 {
            call(
                &target,
                "POST",
                &path(next.fetch_add(1, Ordering::Relaxed)),
                &secret,
            );
        }
    };
    let scripted = ScriptedStore {
        file: LocalStore(store.clone()),
        write: &write,
    };
    wait(save_entries(&scripted, &file, &SilentMeter)).unwrap();
    let (read, after) = (list(&file), read_at_rest());
    assert!(after.len() > before.len() + 40);
    assert!((&before & &after).is_subset(&read));
    assert!(read.is_subset(&(&before | &after)));
}
