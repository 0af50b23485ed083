//! The volume changes between two starts: the disks decide, whatever a journal says.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::Command;

use baoctl_bao::Node;
use baoctl_platform::SecretName;
use secrecy::ExposeSecret;
use serde_json::json;

use super::{MIGRATE, NEW, NOTHING, OLD, SERVER, Volume};
use crate::target::{CommandOutput, soon, wait};

pub(super) const LATER: &str = "legacy/later";
pub(super) const CLEAN_UP: [&str; 3] = ["cleanup", "--yes", "--grace=0s"];
const ASKS: &str = "--lose-writes-of raft";

impl Volume {
    pub(super) fn moved() -> Self {
        let volume = Self::stopped(&[]);
        volume.migrate(&[]).expect_code(0);
        volume
    }

    pub(super) fn migrate(&self, flags: &[&str]) -> CommandOutput {
        self.run(&[&MIGRATE[..], flags].concat())
    }

    fn send(&self, method: &str, path: &str) -> u16 {
        let (token, body) = (self.target.token(), json!({"a": "b"}));
        self.target.send(method, SERVER, path, &token, &body)
    }

    /// Starts a server, makes one request, and kills the server.
    #[track_caller]
    pub(super) fn ask(&self, storage: &str, method: &str, path: &str) -> u16 {
        let _server = self.serve(if storage == "file" { OLD } else { NEW }, storage);
        self.send(method, path)
    }

    /// Runs a shell's commands in the data directory.
    #[track_caller]
    pub(super) fn change(&self, script: &str) {
        let mut shell = Command::new("sh");
        let output = shell
            .args(["-ec", script])
            .current_dir(self.data())
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    pub(super) fn write_config(&self, text: &str) {
        fs::write(self.config(), text).unwrap();
    }

    fn move_back(&self) {
        self.change(
            "for it in file-aside/*; do rm \"${it#*/}\"; mv \"$it\" .; done; rm core/_migration",
        );
    }

    fn start_empty(&self) {
        let _server = self.start(NEW);
        soon("an answer", || {
            wait(self.target.node(SERVER).seal_status()).is_ok()
        });
    }

    /// Copies the files by `bao operator migrate`.
    fn copy_by_hand(&self, storage: &str, to: &Path) {
        let (data, file) = (self.data(), self.target.path("migrate.hcl"));
        let (from, id) = (self.target.path("old"), "node_id = \"mine\"");
        self.change(&format!("cp -a . '{}'", from.display()));
        let id = if to == data { id } else { "" };
        let text = format!(
            "storage_source \"file\" {{ path = {from:?} }}\nstorage_destination \"{storage}\" {{\npath = {to:?}\n{id}\n}}\n\
             cluster_addr = \"https://127.0.0.1:8201\"\n"
        );
        fs::write(&file, text).unwrap();
        let mut bao = Command::new(NEW);
        bao.args(["operator", "migrate", "-config"]).arg(file);
        let output = bao.env("BAO_ADDR", "http://127.0.0.1:1").output().unwrap();
        assert!(output.status.success(), "{output:?}");
    }

    /// Returns one that has served from a copy on Raft, and its old configuration.
    fn moved_by_hand() -> (Self, String) {
        let volume = Self::stopped(&[]);
        let old = volume.read_config();
        volume.copy_by_hand("raft", &volume.data());
        volume.switch_by_hand(&volume.data());
        assert_eq!(volume.ask("raft", "PUT", "legacy/on-raft"), 204);
        (volume, old)
    }
}

#[test]
fn store_that_the_server_has_left_for_its_files_is_compared() {
    let (volume, old) = Volume::moved_by_hand();
    let on_raft = volume.read_config();
    volume.write_config(&old);
    assert_eq!(volume.ask("file", "PUT", LATER), 204);
    for config in [&old, &on_raft] {
        volume.write_config(config);
        volume.run(&["check"]).expect_code(5);
        volume
            .migrate(&[])
            .expect_code(5)
            .expect_words(&["is a copy of that data directory", ASKS]);
    }
    volume.migrate(&["--lose-writes-of=raft"]).expect_code(0);
    assert_eq!(volume.ask("raft", "GET", LATER), 200);
}

#[test]
fn store_that_was_moved_by_hand_counts_also_after_clients_have_changed_it() {
    let (volume, old) = Volume::moved_by_hand();
    let on_raft = volume.read_config();
    volume.run(&["check", "--skip-entries"]).expect_code(0);
    volume.migrate(&[]).expect_code(0).expect_words(&[NOTHING]);
    volume.write_config(&old);
    volume.assert_no_start(OLD);
    volume.write_config(&on_raft);
    assert_eq!(volume.ask("raft", "DELETE", "sys/mounts/legacy"), 204);
    volume.migrate(&[]).expect_code(0).expect_words(&[NOTHING]);
}

#[test]
fn files_whose_writes_are_given_up_are_locked_before_the_configuration_changes() {
    let (volume, old) = Volume::moved_by_hand();
    let on_raft = volume.read_config();
    volume.write_config(&old);
    volume.migrate(&["--lose-writes-of=file"]).expect_code(11);
    volume.assert_no_start(OLD);
    volume.write_config(&on_raft);
    volume.migrate(&[]).expect_code(0).expect_words(&[NOTHING]);
    assert_eq!(volume.ask("raft", "GET", "legacy/on-raft"), 200);
}

#[test]
fn lock_that_a_cleanup_has_left_behind_the_fence_is_no_entry() {
    let volume = Volume::stopped(&[]);
    volume.change("tar -cf ../before.tar .");
    volume.migrate(&[]).expect_code(0);
    assert_eq!(volume.ask("raft", "PUT", LATER), 204);
    volume.run(&CLEAN_UP).expect_code(0);
    volume.change("rm -f audit auth core logical sys; tar -xf ../before.tar");
    volume.migrate(&[]).expect_code(0).expect_words(&[NOTHING]);
    assert_eq!(volume.ask("raft", "GET", LATER), 200);
}

#[test]
fn deletion_in_files_that_were_moved_back_is_not_taken_for_a_write_on_raft() {
    let volume = Volume::running(&[]);
    assert_eq!(volume.send("PUT", LATER), 204);
    volume.stop();
    let old = volume.read_config();
    volume.migrate(&[]).expect_code(0);
    let on_raft = volume.read_config();
    drop(volume.serve(NEW, "raft"));
    volume.move_back();
    volume.write_config(&old);
    assert_eq!(volume.ask("file", "DELETE", LATER), 204);
    volume.write_config(&on_raft);
    volume.migrate(&[]).expect_code(5).expect_words(&[ASKS]);
    volume
        .run(&CLEAN_UP)
        .expect_code(5)
        .expect_words(&["its fence is gone"]);
    volume.migrate(&["--lose-writes-of=raft"]).expect_code(0);
    assert_eq!(volume.ask("raft", "GET", LATER), 404);
}

#[test]
fn open_run_whose_fence_is_gone_is_not_resumed() {
    let volume = Volume::stopped(&[]);
    let old = volume.read_config();
    volume.migrate(&["--until=init"]).expect_code(0);
    volume.move_back();
    volume.write_config(&old);
    assert_eq!(volume.ask("file", "PUT", LATER), 204);
    volume.run(&["resume", "--yes"]).expect_code(5);
    volume.migrate(&[]).expect_code(5).expect_words(&[ASKS]);
    volume.migrate(&["--lose-writes-of=raft"]).expect_code(0);
    assert_eq!(volume.ask("raft", "GET", LATER), 200);
}

#[test]
fn new_run_takes_the_data_from_behind_the_fence_of_a_lost_journal() {
    let volume = Volume::stopped(&[]);
    let (old, before) = (volume.read_config(), volume.read_own());
    volume.migrate(&["--until=apply"]);
    assert_eq!(volume.read_config(), old);
    volume.assert_no_start(OLD);
    volume.switch_by_hand(&volume.data());
    volume.assert_no_start(NEW);
    // The fence is unfinished, too.
    volume.change("rm -r .baoctl sys file-aside/core/_migration; mv file-aside/sys .");
    volume
        .run(&["check"])
        .expect_code(5)
        .expect_words(&["file-aside"]);
    volume.migrate(&[]).expect_code(0);
    drop(volume.serve(NEW, "raft"));
    volume
        .run(&["rollback", "--yes", "--lose-writes"])
        .expect_code(11);
    volume.write_config(&old);
    let after = volume.read_own();
    assert!(
        before
            .iter()
            .all(|(path, file)| after.get(path) == Some(file))
    );
}

#[test]
fn rollback_of_a_refused_run_does_not_pass_over_the_fence_of_another() {
    let (volume, other) = (Volume::stopped(&[]), Volume::stopped(&[]));
    volume.migrate(&["--until=apply"]);
    volume.change("rm -r .baoctl");
    volume
        .migrate(&["--keys-file", &other.keys_file()])
        .expect_code(5);
    let output = volume.run(&["rollback", "--yes"]);
    output.expect_code(1).expect_words(&["file-aside"]);
    volume.migrate(&[]).expect_code(0);
}

#[test]
fn lost_store_is_named_and_only_a_flag_moves_the_old_files_again() {
    let volume = Volume::moved();
    assert_eq!(volume.ask("raft", "PUT", LATER), 204);
    volume.change("rm vault.db");
    let again = format!("--keys-file {}", volume.keys_file());
    volume
        .migrate_with_keys()
        .expect_code(5)
        .expect_words(&["is gone", "snapshot", ASKS, &again]);
    volume.run(&["rollback", "--yes"]).expect_code(5);
    volume.run(&CLEAN_UP).expect_code(5);
    volume.change("rm -r raft .baoctl");
    volume.start_empty();
    for command in [&MIGRATE[..], &["check"]] {
        volume
            .run(command)
            .expect_code(5)
            .expect_words(&["is empty", "file-aside", ASKS]);
    }
    volume.migrate(&["--lose-writes-of=raft"]).expect_code(0);
    assert_eq!(volume.ask("raft", "GET", LATER), 404);
}

#[test]
fn cleanup_needs_no_copies_and_a_store_that_is_lost_after_it_is_named() {
    let volume = Volume::moved();
    drop(volume.serve(NEW, "raft"));
    volume.change("rm .baoctl/run/backup.* .baoctl/run/final.*");
    let refused = volume.run(&["rollback", "--yes"]);
    refused
        .expect_code(5)
        .expect_words(&["was unsealed on its Raft store"]);
    let keys = ["--keys-file", &volume.keys_file()];
    volume.run(&[&CLEAN_UP[..], &keys].concat()).expect_code(0);
    assert!(!volume.data().join("file-aside/logical").exists());
    volume.change("rm -r vault.db raft");
    volume
        .migrate(&[])
        .expect_code(5)
        .expect_words(&["is gone", "latest.snap"]);
}

#[test]
fn journal_on_the_volume_follows_it_to_another_path() {
    for command in [&CLEAN_UP[..], &["rollback", "--yes", "--lose-writes"]] {
        let volume = Volume::moved();
        let (data, other) = (volume.data(), volume.data().with_file_name("other"));
        fs::rename(&data, &other).unwrap();
        let [data, other] = [data, other].map(|it| format!("{it:?}"));
        volume.write_config(&volume.read_config().replace(&data, &other));
        drop(volume.serve(NEW, "raft"));
        volume.run(command).expect_code(0);
        let storage = if command == CLEAN_UP { "raft" } else { "file" };
        volume.serve(if storage == "file" { OLD } else { NEW }, storage);
    }
}

#[test]
fn archive_from_before_the_move_is_moved_again() {
    let volume = Volume::stopped(&[]);
    let old = volume.read_config();
    volume.change("tar -cf ../before.tar .");
    volume.migrate(&[]).expect_code(0);
    volume.change("rm -r ./*; tar -xf ../before.tar");
    volume.write_config(&old);
    assert_eq!(volume.ask("file", "PUT", LATER), 204);
    volume.migrate(&[]).expect_code(0);
    assert_eq!(volume.ask("raft", "GET", LATER), 200);
}

#[test]
fn old_archive_beside_the_fenced_files_moves_only_with_a_flag() {
    let volume = Volume::stopped(&[]);
    volume.change("tar -cf ../before.tar .");
    assert_eq!(volume.ask("file", "PUT", LATER), 204);
    volume.migrate(&[]).expect_code(0);
    volume.change("rm -f audit auth core logical sys; tar -xf ../before.tar");
    // The later secret is no write on Raft.
    for flags in [&[][..], &["--lose-writes-of=raft"]] {
        let refused = volume.migrate(flags);
        refused
            .expect_code(5)
            .expect_words(&["--lose-writes-of file-aside"]);
    }
    let flag = "--lose-writes-of=file-aside";
    volume.migrate(&[flag, "--dry-run"]);
    volume.change("test -d file-aside");
    let words = [".baoctl-file-aside-", ASKS];
    volume.migrate(&[flag]).expect_code(5).expect_words(&words);
    volume.change("test -f .baoctl-file-aside-*/logical/*/_later");
    volume.migrate(&["--lose-writes-of=raft"]).expect_code(0);
    assert_eq!(volume.ask("raft", "GET", LATER), 404);
}

#[test]
fn files_beside_a_later_pebbledb_store_move_only_with_a_flag() {
    let volume = Volume::stopped(&[]);
    let (old, store) = (volume.read_config(), volume.data().join("pebbledb"));
    volume.copy_by_hand("pebbledb", &store);
    let [data, path] = [volume.data(), store].map(|it| format!("{it:?}"));
    volume.write_config(
        &old.replace("storage \"file\"", "storage \"pebbledb\"")
            .replace(&data, &path),
    );
    assert_eq!(volume.ask("pebbledb", "PUT", LATER), 204);
    volume.write_config(&old);
    let words = [
        "is a copy of that data directory",
        "--lose-writes-of pebbledb",
    ];
    volume.run(&["check"]).expect_code(5).expect_words(&words);
    assert!(!volume.data().join(".baoctl").exists());
    volume.migrate(&[]).expect_code(5).expect_words(&words);
    let mut on_2_6 = volume.command(&MIGRATE);
    on_2_6.env("PATH", Path::new(OLD).parent().unwrap());
    let refused = CommandOutput::from(on_2_6.output().unwrap());
    refused
        .expect_code(5)
        .expect_words(&["cannot be compared", words[1]]);
    volume
        .migrate(&["--lose-writes-of=pebbledb"])
        .expect_code(0);
}

#[test]
fn configuration_with_another_node_id_is_refused() {
    let volume = Volume::moved();
    let config = volume.read_config();
    let lines = config.lines().filter(|it| !it.contains("node_id"));
    for text in [
        Vec::from_iter(lines).join("\n"),
        config.replace("\"openbao\"", "\"other\""),
    ] {
        volume.write_config(&text);
        for command in [&MIGRATE[..], &["check"]] {
            volume
                .run(command)
                .expect_code(5)
                .expect_words(&["node_id = \"openbao\""]);
        }
    }
}

#[test]
fn old_configuration_that_returns_is_switched_again_or_named() {
    let volume = Volume::stopped(&[]);
    let old = volume.read_config();
    volume.migrate(&[]).expect_code(0);
    let on_raft = volume.read_config();
    volume.write_config(&old);
    volume.run(&["check"]).expect_code(5);
    volume.migrate(&[]).expect_code(0).expect_words(&[NOTHING]);
    assert_eq!(volume.read_config(), on_raft);
    volume.write_config(&old);
    volume.change("rm -r .baoctl");
    volume
        .migrate(&[])
        .expect_code(11)
        .expect_words(&["make this change"]);
}

#[test]
fn store_that_appears_in_an_open_run_does_not_get_behind_the_fence() {
    let volume = Volume::stopped(&[]);
    volume.migrate(&["--until=record-keys"]).expect_code(0);
    volume.copy_by_hand("raft", &volume.data());
    let resumed = volume.run(&["resume", "--yes"]);
    resumed.expect_words(&["has got a Raft store since the checks"]);
    assert!(volume.data().join("core").is_dir());
}

#[test]
fn empty_store_beside_a_server_on_files_moves_aside() {
    let volume = Volume::stopped(&[]);
    let old = volume.read_config();
    volume.switch_by_hand(&volume.data());
    volume.start_empty();
    volume.write_config(&old);
    volume.migrate(&[]).expect_code(0);
    let on_raft = volume.read_config();
    volume.run(&["rollback", "--yes"]).expect_code(0);
    volume.write_config(&on_raft);
    volume.assert_no_start(NEW);
    volume.run(&["check"]).expect_code(5);
    volume
        .run(&["status"])
        .expect_words(&["write `storage \"file\"`"]);
    volume.write_config(&old);
    volume.serve(OLD, "file");
}

#[test]
fn moved_volume_needs_no_access_to_the_runs_of_another_user() {
    let volume = Volume::moved();
    let runs = volume.data().join(".baoctl");
    fs::set_permissions(&runs, fs::Permissions::from_mode(0o000)).unwrap();
    let mut command = volume.command(&MIGRATE);
    if rustix::process::geteuid().is_root() {
        let mut limited = Command::new("/usr/bin/setpriv");
        limited.arg("--bounding-set=-dac_override,-dac_read_search");
        limited.arg(command.get_program()).args(command.get_args());
        limited.env("BAOCTL_BAO", NEW);
        command = limited;
    }
    let output = CommandOutput::from(command.output().unwrap());
    fs::set_permissions(&runs, fs::Permissions::from_mode(0o700)).unwrap();
    output.expect_code(0).expect_words(&[NOTHING]);
    volume.change("chmod 400 vault.db");
    let output = CommandOutput::from(command.output().unwrap());
    output.expect_code(5).expect_words(&["vault.db", "chown"]);
}

/// Returns the stanza of an audit device that writes this file.
pub(super) fn declare_log(file: &Path) -> String {
    format!("audit \"file\" \"requests\" {{\n  options {{\n    file_path = {file:?}\n  }}\n}}\n")
}

#[test]
fn log_among_the_entries_keeps_working_or_is_refused_before_any_change() {
    let volume = Volume::stopped(&[]);
    let (old, log) = (volume.read_config(), volume.data().join("audit/audit.log"));
    volume.write_config(&(old.clone() + &declare_log(&volume.data().join("sys/audit.log"))));
    volume
        .migrate(&[])
        .expect_code(5)
        .expect_words(&["sys/audit.log is no entry"]);
    volume.write_config(&(old + &declare_log(&log)));
    drop(volume.serve(OLD, "file"));
    volume.migrate_with_keys().expect_code(0);
    let size = log.metadata().unwrap().len();
    drop(volume.serve(NEW, "raft"));
    assert!(log.metadata().unwrap().len() > size);
}

#[test]
fn cleanup_does_not_take_an_election_for_service() {
    let volume = Volume::moved();
    volume
        .write_config(&(volume.read_config() + &declare_log(&volume.data().join("sys/audit.log"))));
    let server = volume.start(NEW);
    soon("an answer", || {
        wait(volume.target.node(SERVER).seal_status()).is_ok()
    });
    let keys = volume.target.keys(SecretName::Unseal).unwrap();
    let share = json!({"key": keys.shares[0].expose_secret()});
    volume.target.send("PUT", SERVER, "sys/unseal", "", &share);
    let log = || fs::read_to_string(volume.target.log(SERVER)).unwrap();
    soon("three tries", || {
        log().matches("post-unseal setup failed").count() > 2
    });
    drop(server);
    volume
        .run(&CLEAN_UP)
        .expect_code(5)
        .expect_words(&["without becoming active"]);
}

#[test]
fn mount_that_2_7_may_lack_needs_the_keys_or_a_flag() {
    let volume = Volume::running(&[]);
    let (target, token) = (&volume.target, volume.target.token());
    assert_eq!(
        target.send(
            "PUT",
            SERVER,
            "sys/auth/ldap",
            &token,
            &json!({"type": "ldap"})
        ),
        204
    );
    assert_eq!(volume.send("PUT", "auth/ldap/groups/admins") / 100, 2);
    volume.stop();
    let (before, flag) = (volume.read_own(), "--accept data-unread-mounts");
    volume
        .migrate(&[])
        .expect_code(5)
        .expect_words(&["--keys-file", flag]);
    assert!(volume.read_own() == before);
    let mut on_2_6 = volume.command(&["check"]);
    on_2_6.env("PATH", Path::new(OLD).parent().unwrap());
    let checked = CommandOutput::from(on_2_6.output().unwrap());
    assert!(
        !checked.out.contains("data-unread-mounts"),
        "{}",
        checked.out
    );
    let keys = ["--keys-file", &volume.keys_file()];
    CommandOutput::from(on_2_6.args(keys).output().unwrap())
        .expect_code(0)
        .expect_words(&["not built into OpenBao 2.7: auth method ldap/"]);
    volume
        .migrate(&["--accept=data-unread-mounts"])
        .expect_code(0);
    let checked = volume.run(&["check", "--keys-file", &volume.keys_file()]);
    checked.expect_code(5).expect_words(&["ldap"]);
}

#[test]
fn room_that_the_check_asks_for_grows_with_the_number_of_entries() {
    const ENTRIES: u32 = 4096;
    let volume = Volume::running(&[]);
    assert_eq!(volume.send("PUT", LATER), 204);
    volume.stop();
    let read_mebibytes = || {
        let events = volume.run(&["check", "--json"]).events();
        let found = events.iter().find(|it| it["id"] == "space-run-directory");
        let message = found.unwrap()["message"].as_str().unwrap();
        message.rsplit(' ').nth(3).unwrap().parse::<f64>().unwrap()
    };
    let before = read_mebibytes();
    let file = volume
        .read_all()
        .into_keys()
        .find(|it| it.ends_with("_later"))
        .unwrap();
    for number in 0..ENTRIES {
        fs::copy(&file, file.with_file_name(format!("_{number}"))).unwrap();
    }
    // Each takes 1 KiB in each of two archives.
    assert!(read_mebibytes() - before > f64::from(2 * ENTRIES) / 1024.0);
}
