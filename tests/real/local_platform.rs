//! The local platform with real `bao` processes.

use std::fs;
use std::net::TcpListener;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, Command, Stdio};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use crate::behaviour::armed;
use crate::work::{Work, bao, pid_of};
use baoctl_bao::{Health, Node};
use baoctl_core::model::{SilentMeter, StorageKind};
use baoctl_machine::local::{
    CreateOptions, LocalPlatform, SampleOptions, find_bao, make_source, verify,
};
use baoctl_platform::prelude::*;
use baoctl_platform::{Error, RaftSwitch, SecretData, SecretName};
use baoctl_storage::SourceState;
use rustix::process::{Pid, Signal, kill_process, kill_process_group};
use secrecy::ExposeSecret;

const FIRST: &str = "openbao-0";
const FEW: SampleOptions = SampleOptions {
    entries: 50,
    shares: 3,
    threshold: 2,
    large: false,
    namespaces: false,
};

async fn secret(work: &Work, name: SecretName) -> Option<SecretData> {
    work.platform.secret(name).await.unwrap()
}

#[tokio::test]
async fn local_source_starts_serves_and_stops() {
    let work = Work::new();
    let options = SampleOptions {
        namespaces: true,
        ..FEW
    };
    let data = make_source(&work.platform, options, &SilentMeter)
        .await
        .unwrap();
    assert!(data.entries >= 50);
    let keys = secret(&work, SecretName::Unseal).await.unwrap();
    assert_eq!(keys["unseal-key"].expose_secret().lines().count(), 3);
    let node = work.platform.http_node(FIRST).unwrap();
    let checked = verify(&data, &node, &keys["root-token"], true)
        .await
        .unwrap();
    assert!(checked > 20, "{checked}");

    let volume = work.platform.volume(FIRST).await.unwrap();
    assert!(volume.file_data && !volume.raft_files);
    let release = work.platform.release().await.unwrap();
    assert_eq!((release.storage, release.replicas), (StorageKind::File, 1));
    assert!(
        release
            .version
            .starts_with(|first: char| first.is_ascii_digit())
    );
    let log = work.platform.log_tail(FIRST, 3).await.unwrap();
    assert_eq!(log.len(), 3, "{log:?}");

    // A second source does not overwrite the first.
    let again = make_source(&work.platform, FEW, &SilentMeter)
        .await
        .unwrap_err();
    assert!(
        again.to_string().contains("name a new work directory"),
        "{again}"
    );

    let pid = pid_of(&work.platform, FIRST).await.unwrap();
    work.platform.stop_server(FIRST, &armed()).await.unwrap();
    assert_eq!(work.platform.instance(FIRST).await.unwrap(), None);
    assert!(!crate::processes::lives(pid));
    assert!(node.seal_status().await.is_err());
    work.platform.stop_server(FIRST, &armed()).await.unwrap();
}

#[tokio::test]
#[cfg_attr(not(target_os = "linux"), ignore = "needs Linux")]
async fn server_process_and_files_expose_no_secret() {
    let work = Work::new();
    let data = make_source(&work.platform, FEW, &SilentMeter)
        .await
        .unwrap();
    let keys = secret(&work, SecretName::Unseal).await.unwrap();
    let mut secrets: Vec<String> = keys["unseal-key"]
        .expose_secret()
        .lines()
        .map(str::to_owned)
        .collect();
    secrets.push(keys["root-token"].expose_secret().to_owned());
    secrets.extend(
        data.samples
            .iter()
            .filter_map(|sample| sample.token.clone()),
    );
    let logins = data
        .samples
        .iter()
        .filter_map(|sample| sample.body.as_ref());
    let secret_ids = logins.filter_map(|body| body["secret_id"].as_str());
    secrets.extend(secret_ids.map(str::to_owned));

    let pid = pid_of(&work.platform, FIRST).await.unwrap();
    for of in ["cmdline", "environ"] {
        let shown = fs::read(format!("/proc/{pid}/{of}")).unwrap();
        let shown = String::from_utf8_lossy(&shown);
        for secret in &secrets {
            assert!(!shown.contains(secret), "{of} of {pid}");
        }
        if of == "environ" {
            // The server does not inherit our environment.
            let names = shown
                .split_terminator('\0')
                .map(|set| set.split('=').next());
            assert!(names.flatten().all(|name| name == "PATH" || name == "HOME"));
        }
    }
    let log = fs::read_to_string(work.node(FIRST).join("server.log")).unwrap();
    assert!(secrets.iter().all(|secret| !log.contains(secret)));
    crate::work::assert_private(work.platform.work_dir());
}

#[tokio::test]
async fn local_platform_behaves_like_every_platform() {
    let work = Work::new();
    make_source(&work.platform, FEW, &SilentMeter)
        .await
        .unwrap();
    crate::behaviour::check_platform(&work.platform).await;
}

/// Starts a server for the next test, which then kills this process.
#[tokio::test]
#[ignore = "is run by `server_survives_the_process_that_started_it`"]
async fn starter() {
    let Some(directory) = std::env::var_os("BAOCTL_TEST_WORK") else {
        return;
    };
    let platform = LocalPlatform::open(Path::new(&directory)).unwrap();
    platform.restart_server(FIRST, &armed()).await.unwrap();
    tokio::time::sleep(Duration::from_mins(2)).await;
}

#[tokio::test]
async fn server_survives_the_process_that_started_it() {
    let work = Work::new();
    let mut starter = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "local_platform::starter", "--ignored"])
        .env("BAOCTL_TEST_WORK", work.platform.work_dir())
        .stdout(Stdio::null())
        .process_group(0)
        .spawn()
        .unwrap();
    let node = work.platform.http_node(FIRST).unwrap();
    let deadline = Instant::now() + Duration::from_mins(1);
    while node.seal_status().await.is_err() {
        assert!(Instant::now() < deadline && starter.try_wait().unwrap().is_none());
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    // Ctrl-C reaches the whole process group; the starter itself is killed.
    let group = Pid::from_child(&starter);
    kill_process_group(group, Signal::INT).unwrap();
    let _ = kill_process(group, Signal::KILL);
    starter.wait().unwrap();

    let opened = LocalPlatform::open(work.platform.work_dir()).unwrap();
    let found = opened.instance(FIRST).await.unwrap().unwrap();
    assert_eq!(opened.status().unwrap()[0].instance.as_ref(), Some(&found));
    assert!(!node.seal_status().await.unwrap().initialized);

    // The starter may also be killed before it has recorded the server.
    let record = work.node(FIRST).join("process.json");
    fs::write(&record, r#"{"state":"starting"}"#).unwrap();
    assert_eq!(opened.instance(FIRST).await.unwrap(), Some(found));
    assert!(fs::read_to_string(&record).unwrap().contains("running"));

    let pid = pid_of(&opened, FIRST).await.unwrap();
    opened.stop_server(FIRST, &armed()).await.unwrap();
    assert!(!crate::processes::lives(pid));
    fs::write(&record, r#"{"state":"starting"}"#).unwrap();
    assert_eq!(opened.instance(FIRST).await.unwrap(), None);
}

/// An unrelated process, killed when dropped.
struct Stranger(Child);

impl Stranger {
    fn new() -> Self {
        Self(Command::new("sleep").arg("120").spawn().unwrap())
    }
}

impl Drop for Stranger {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

#[tokio::test]
async fn reused_process_id_is_never_killed() {
    let work = Work::new();
    let mut stranger = Stranger::new();
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_secs();
    fs::create_dir_all(work.node(FIRST)).unwrap();
    // With a wrong start time, and with the right one: the command line still differs.
    for start_time in [1, now] {
        let record = format!(
            r#"{{"state":"running","pid":{},"start_time":{start_time}}}"#,
            stranger.0.id()
        );
        let path = work.node(FIRST).join("process.json");
        let forge = || fs::write(&path, &record).unwrap();
        forge();
        assert_eq!(work.platform.instance(FIRST).await.unwrap(), None);
        work.platform.stop_server(FIRST, &armed()).await.unwrap();
        forge();
        work.platform.kill_now(FIRST).await.unwrap();
        forge();
        work.platform.kill_all().await.unwrap();
        assert_eq!(stranger.0.try_wait().unwrap(), None, "it was killed");
    }
}

#[tokio::test]
async fn process_with_another_start_time_is_not_the_recorded_server() {
    let work = Work::new();
    work.platform.restart_server(FIRST, &armed()).await.unwrap();
    let path = work.node(FIRST).join("process.json");
    let record = fs::read_to_string(&path).unwrap();
    let pid = pid_of(&work.platform, FIRST).await.unwrap();
    let forged = format!(r#"{{"state":"running","pid":{pid},"start_time":1}}"#);
    fs::write(&path, forged).unwrap();
    assert_eq!(work.platform.instance(FIRST).await.unwrap(), None);
    work.platform.stop_server(FIRST, &armed()).await.unwrap();
    assert!(crate::processes::lives(pid));
    fs::write(&path, record).unwrap();
    assert!(work.platform.instance(FIRST).await.unwrap().is_some());
}

/// The record survives a change of the clock, and is invalid after a reboot.
#[cfg(target_os = "linux")]
#[tokio::test]
async fn server_is_identified_by_start_ticks_and_boot_id() {
    let work = Work::new();
    work.platform.restart_server(FIRST, &armed()).await.unwrap();
    let path = work.node(FIRST).join("process.json");
    let record = fs::read_to_string(&path).unwrap();
    let seen: serde_json::Value = serde_json::from_str(&record).unwrap();
    let stat = fs::read_to_string(format!("/proc/{}/stat", seen["pid"])).unwrap();
    let ticks = stat.rsplit(' ').count() - 22;
    assert_eq!(
        stat.rsplit(' ').nth(ticks),
        Some(seen["start_time"].to_string().as_str())
    );
    let boot = fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap();
    assert_eq!(seen["boot"].as_str(), Some(boot.trim()));
    let other = uuid::Uuid::nil().to_string();
    fs::write(&path, record.replace(boot.trim(), &other)).unwrap();
    assert_eq!(work.platform.instance(FIRST).await.unwrap(), None);
    fs::write(&path, record).unwrap();
    assert!(work.platform.instance(FIRST).await.unwrap().is_some());
}

#[tokio::test]
async fn killed_server_is_detected_and_can_be_restarted() {
    let work = Work::new();
    work.platform.restart_server(FIRST, &armed()).await.unwrap();
    let before = work.platform.instance(FIRST).await.unwrap().unwrap();
    let pid = pid_of(&work.platform, FIRST).await.unwrap();
    kill_process(crate::work::pid(pid), Signal::KILL).unwrap();
    let deadline = Instant::now() + Duration::from_secs(10);
    while work.platform.instance(FIRST).await.unwrap().is_some() {
        assert!(Instant::now() < deadline, "not noticed");
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    work.platform.restart_server(FIRST, &armed()).await.unwrap();
    let after = work.platform.instance(FIRST).await.unwrap().unwrap();
    assert_ne!(before, after);
    work.platform.kill_now(FIRST).await.unwrap();
    assert_eq!(work.platform.instance(FIRST).await.unwrap(), None);
    work.platform.kill_now(FIRST).await.unwrap();
}

#[test]
fn directory_that_a_configuration_cannot_name_is_refused() {
    use std::os::unix::ffi::OsStrExt;
    let parent = tempfile::tempdir().unwrap();
    let directory = parent.path().join(std::ffi::OsStr::from_bytes(b"\xff"));
    let error = LocalPlatform::create(&directory, &bao(), CreateOptions::default());
    let error = error.unwrap_err().to_string();
    assert!(error.contains("is not UTF-8 text"), "{error}");
}

#[tokio::test]
async fn port_in_use_error_names_the_member_and_the_port() {
    let work = Work::new();
    let switch = RaftSwitch::new(3, None);
    for (ordinal, kind) in [(0, "api_port"), (0, "cluster_port"), (1, "api_port")] {
        let port = work.port(ordinal, kind);
        let _held = TcpListener::bind(("127.0.0.1", port)).unwrap();
        let error = if ordinal == 0 {
            work.platform
                .restart_server(FIRST, &armed())
                .await
                .unwrap_err()
        } else {
            work.platform.preview_switch(&switch).await.unwrap_err()
        };
        let name = format!("openbao-{ordinal}");
        assert!(
            matches!(&error, Error::PortTaken { member, port: taken } if *member == name && *taken == port),
            "{error:?}"
        );
        let text = error.to_string();
        assert!(
            text.contains(&name) && text.contains(&port.to_string()),
            "{text}"
        );
    }
    assert_eq!(work.platform.instance(FIRST).await.unwrap(), None);
}

#[tokio::test]
async fn missing_program_error_says_how_to_get_it() {
    let directory = tempfile::tempdir().unwrap();
    let program = directory.path().join("bao");
    let work = directory.path().join("work");
    let cured = |error: Error| {
        assert!(matches!(error, Error::MissingProgram { .. }), "{error:?}");
        let text = error.to_string();
        assert!(
            text.contains("install OpenBao") && text.contains("--bao PATH"),
            "{text}"
        );
        assert!(text.contains(&program.display().to_string()), "{text}");
    };
    cured(find_bao(Some(&program), StorageKind::File).unwrap_err());
    cured(LocalPlatform::create(&work, &program, CreateOptions::default()).unwrap_err());

    // Removed after the work directory was created.
    fs::copy(bao(), &program).unwrap();
    let platform = LocalPlatform::create(&work, &program, CreateOptions::default()).unwrap();
    fs::remove_file(&program).unwrap();
    cured(platform.release().await.unwrap_err());
    cured(platform.restart_server(FIRST, &armed()).await.unwrap_err());
    assert_eq!(platform.instance(FIRST).await.unwrap(), None);
}

/// The migration lock, as `bao operator migrate` writes it.
const LOCK: &[u8] = br#"{"Value":"eyJzdGFydCI6IjIwMjYtMDEtMDFUMDA6MDA6MDBaIn0="}"#;

#[tokio::test]
async fn file_server_refuses_to_start_over_a_migration_lock() {
    let work = Work::new();
    make_source(&work.platform, FEW, &SilentMeter)
        .await
        .unwrap();
    work.platform.stop_server(FIRST, &armed()).await.unwrap();
    let manifest = || {
        work.platform
            .data_manifest(FIRST, SourceState::Sealed, &SilentMeter)
    };
    let before = manifest().await.unwrap();
    for _ in 0..2 {
        work.platform
            .write_entry(FIRST, "core/migration", LOCK, &armed())
            .await
            .unwrap();
    }
    assert_eq!(
        work.platform
            .read_entry(FIRST, "core/migration")
            .await
            .unwrap()
            .as_deref(),
        Some(LOCK)
    );
    assert_eq!(manifest().await.unwrap(), before);

    let error = work
        .platform
        .restart_server(FIRST, &armed())
        .await
        .unwrap_err();
    let Error::DidNotStart { member, log, .. } = &error else {
        panic!("{error:?}");
    };
    assert_eq!(member, FIRST);
    assert!(!log.is_empty() && log.len() <= 15, "{log:?}");
    let text = error.to_string();
    assert!(text.contains("migration in progress"), "{text}");
    assert!(text.ends_with(log.last().unwrap()), "{text}");
    assert_eq!(work.platform.instance(FIRST).await.unwrap(), None);

    for _ in 0..2 {
        work.platform
            .remove_entry(FIRST, "core/migration", &armed())
            .await
            .unwrap();
    }
    work.platform.restart_server(FIRST, &armed()).await.unwrap();
    let node = work.platform.http_node(FIRST).unwrap();
    let status = node.seal_status().await.unwrap();
    assert!(status.initialized && status.sealed);
}

#[tokio::test]
async fn raft_files_are_set_aside_only_while_the_server_is_stopped() {
    let work = Work::new();
    work.platform.restart_server(FIRST, &armed()).await.unwrap();
    let aside = || async { work.platform.move_raft_aside(FIRST, "run1", &armed()).await };
    let refused = aside().await.unwrap_err();
    assert!(
        matches!(&refused, Error::Refused(why) if why.contains(FIRST) && why.contains("stopped")),
        "{refused:?}"
    );
    work.platform.stop_server(FIRST, &armed()).await.unwrap();
    let data = work.node(FIRST).join("data");
    fs::write(data.join("vault.db"), "db").unwrap();
    for _ in 0..2 {
        aside().await.unwrap();
        let volume = work.platform.volume(FIRST).await.unwrap();
        assert!(!volume.raft_files);
        assert_eq!(volume.raft_aside, ["raft-aside-run1"]);
    }
    assert!(data.join("raft-aside-run1/vault.db").exists());
}

#[tokio::test]
async fn operator_migrate_gives_a_raft_server_with_all_data() {
    let work = Work::new();
    let data = make_source(&work.platform, FEW, &SilentMeter)
        .await
        .unwrap();
    let source = work.platform.previous_release().await.unwrap();
    let switch = RaftSwitch::new(1, Some(4 << 20));
    work.platform
        .switch_to_raft(&switch, &source, &SilentMeter, &armed())
        .await
        .unwrap();
    work.platform
        .run_operator_migrate(FIRST, "run1", &SilentMeter, &armed())
        .await
        .unwrap();
    work.platform.restart_server(FIRST, &armed()).await.unwrap();
    let node = work.platform.http_node(FIRST).unwrap();
    let keys = secret(&work, SecretName::Unseal).await.unwrap();
    for share in keys["unseal-key"].expose_secret().lines().take(2) {
        let limit = Duration::from_mins(1);
        node.unseal(&share.into(), limit, &armed()).await.unwrap();
    }
    let deadline = Instant::now() + Duration::from_mins(1);
    while !matches!(node.health().await, Ok(Health::Active)) {
        assert!(Instant::now() < deadline, "not active");
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    assert_eq!(node.seal_status().await.unwrap().storage_type, "raft");
    verify(&data, &node, &keys["root-token"], true)
        .await
        .unwrap();
}

#[tokio::test]
async fn unseal_secret_of_the_release_is_never_deleted() {
    let work = Work::new();
    let data = SecretData::from([
        ("unseal-key".to_owned(), "one\ntwo\"\\ä".into()),
        ("empty".to_owned(), String::new().into()),
    ]);
    for name in [SecretName::Unseal, SecretName::Stash, SecretName::Temporary] {
        assert!(secret(&work, name).await.is_none());
        for _ in 0..2 {
            work.platform
                .write_secret(name, &data, &armed())
                .await
                .unwrap();
            let read = secret(&work, name).await.unwrap();
            assert_eq!(read.len(), 2);
            assert!(
                read.iter()
                    .all(|(field, value)| value.expose_secret() == data[field].expose_secret())
            );
        }
    }
    crate::work::assert_private(work.platform.work_dir());

    let refused = work
        .platform
        .remove_secret(SecretName::Unseal, &armed())
        .await;
    assert!(matches!(refused, Err(Error::Refused(_))), "{refused:?}");
    assert!(secret(&work, SecretName::Unseal).await.is_some());
    for _ in 0..2 {
        work.platform
            .remove_secret(SecretName::Stash, &armed())
            .await
            .unwrap();
        assert!(secret(&work, SecretName::Stash).await.is_none());
    }
    assert!(secret(&work, SecretName::Temporary).await.is_some());
}

#[tokio::test]
async fn switch_to_raft_starts_followers_once_and_keeps_the_first_member() {
    let work = Work::new();
    work.platform.restart_server(FIRST, &armed()).await.unwrap();
    let instances = || async {
        let status = work.platform.status().unwrap();
        let found: Vec<_> = status.into_iter().map(|member| member.instance).collect();
        <[_; 4]>::try_from(found).unwrap()
    };
    let switch = RaftSwitch::new(3, Some(4 << 20));
    let topology = work.platform.work_dir().join("local.json");
    let before = (fs::read(&topology).unwrap(), instances().await);
    let source = work.platform.previous_release().await.unwrap();
    let plan = work.platform.preview_switch(&switch).await.unwrap();
    assert!(plan.diff.contains("+storage \"raft\""), "{}", plan.diff);
    assert!(
        plan.diff.contains("max_entry_size = \"4194304\""),
        "{}",
        plan.diff
    );
    assert!(
        plan.calls
            .iter()
            .any(|call| call.contains("leave openbao-0"))
    );
    assert_eq!((fs::read(&topology).unwrap(), instances().await), before);

    work.platform
        .switch_to_raft(&switch, &source, &SilentMeter, &armed())
        .await
        .unwrap();
    let switched = instances().await;
    assert_eq!(switched[0], before.1[0]);
    assert!(switched[1].is_some() && switched[2].is_some() && switched[3].is_none());
    let first = work.platform.http_node(FIRST).unwrap();
    assert_eq!(first.seal_status().await.unwrap().storage_type, "file");
    for member in ["openbao-1", "openbao-2"] {
        let status = work.platform.http_node(member).unwrap().seal_status().await;
        assert_eq!(status.unwrap().storage_type, "raft");
    }
    let release = work.platform.release().await.unwrap();
    assert_eq!((release.storage, release.replicas), (StorageKind::Raft, 3));

    work.platform
        .switch_to_raft(&switch, &source, &SilentMeter, &armed())
        .await
        .unwrap();
    assert_eq!(instances().await, switched);
    assert_eq!(work.platform.release().await.unwrap(), release);

    // A second switch starts only the missing follower.
    work.platform.kill_now("openbao-2").await.unwrap();
    work.platform
        .switch_to_raft(&switch, &source, &SilentMeter, &armed())
        .await
        .unwrap();
    let again = instances().await;
    assert_eq!(again[..2], switched[..2]);
    assert!(again[2].is_some() && again[2] != switched[2]);

    for _ in 0..2 {
        work.platform
            .switch_back(&source, &SilentMeter, &armed())
            .await
            .unwrap();
        let back = instances().await;
        assert_eq!(back[0], before.1[0]);
        assert!(back[1..].iter().all(Option::is_none));
    }
    let release = work.platform.release().await.unwrap();
    assert_eq!((release.storage, release.replicas), (StorageKind::File, 1));
}

#[tokio::test]
async fn scratch_node_starts_empty_and_is_removed_completely() {
    let work = Work::new();
    let node = work
        .platform
        .start_scratch(baoctl_platform::ScratchOptions::default(), &armed())
        .await
        .unwrap()
        .node;
    let status = node.seal_status().await.unwrap();
    assert!(!status.initialized);
    assert_eq!(status.storage_type, "raft");
    node.init(1, 1, &armed()).await.unwrap();
    let first = work.platform.instance("scratch").await.unwrap().unwrap();
    assert!(!work.platform.members().contains(&"scratch".to_owned()));

    // As after a crash, which leaves the first node.
    let opened = LocalPlatform::open(work.platform.work_dir()).unwrap();
    let node = opened
        .start_scratch(baoctl_platform::ScratchOptions::default(), &armed())
        .await
        .unwrap()
        .node;
    assert!(!node.seal_status().await.unwrap().initialized);
    assert_ne!(opened.instance("scratch").await.unwrap().unwrap(), first);
    for _ in 0..2 {
        opened.discard_scratch(&armed()).await.unwrap();
        assert_eq!(opened.instance("scratch").await.unwrap(), None);
        assert!(!work.node("scratch").exists());
    }
}

#[tokio::test]
async fn foreign_directory_and_unknown_member_are_refused() {
    let work = Work::new();
    let taken = LocalPlatform::create(work.platform.work_dir(), &bao(), CreateOptions::default());
    assert!(taken.unwrap_err().to_string().contains("is not empty"));
    let other = tempfile::tempdir().unwrap();
    let error = LocalPlatform::open(other.path()).unwrap_err().to_string();
    assert!(error.contains("baoctl rehearse --source-only"), "{error}");
    for error in [
        work.platform.instance("openbao-7").await.unwrap_err(),
        work.platform
            .stop_server("../x", &armed())
            .await
            .unwrap_err(),
        work.platform.volume("").await.unwrap_err(),
    ] {
        assert!(
            error.to_string().starts_with("there is no member"),
            "{error}"
        );
    }
}
