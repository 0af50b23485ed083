//! The behaviour that every platform promises: scripted, local and Kubernetes.
//!
//! Each check works on a fresh release on file storage whose first member runs, and leaves it so.

use std::collections::BTreeMap;

use baoctl_core::journal::{Armed, Journal};
use baoctl_core::model::{SilentMeter, StorageKind};
use baoctl_platform::{Error, Platform, RaftSwitch, SecretData, SecretName};
use baoctl_storage::{DataSource, DigestList, ReadOptions, SourceState, create_manifest};
use secrecy::ExposeSecret;
use uuid::Uuid;

const LOCK: &str = "core/migration";
const LABEL: &str = "behaviour";

/// Allows changes, by a journal of its own.
pub fn armed() -> Armed {
    let directory = tempfile::tempdir().unwrap();
    let path = directory.path().join("journal.jsonl");
    let mut journal = Journal::create(&path, crate::journal::header()).unwrap();
    let none = std::collections::BTreeMap::new();
    journal
        .intend("test", 0, "test", Vec::new(), none, false)
        .unwrap()
}

/// Makes all checks, one after another.
pub async fn check_platform(platform: &dyn Platform) {
    let armed = armed();
    check_servers(platform, &armed).await;
    check_volumes(platform, &armed).await;
    check_secrets(platform, &armed).await;
    check_scratch_server(platform, &armed).await;
    check_network(platform, &armed).await;
    check_automation(platform, &armed).await;
    check_release(platform, &armed).await;
}

fn first(platform: &dyn Platform) -> String {
    platform.members().remove(0)
}

async fn check_servers(platform: &dyn Platform, armed: &Armed) {
    let first = first(platform);
    let before = platform.instance(&first).await.unwrap().unwrap();
    for _ in 0..2 {
        platform.stop_server(&first, armed).await.unwrap();
        assert_eq!(platform.instance(&first).await.unwrap(), None);
    }
    platform.restart_server(&first, armed).await.unwrap();
    let after = platform.instance(&first).await.unwrap().unwrap();
    assert_ne!(before, after, "a restart is another instance");
    let status = platform.node(&first).unwrap().seal_status().await.unwrap();
    assert!(status.initialized && status.sealed, "{status:?}");
}

async fn check_volumes(platform: &dyn Platform, armed: &Armed) {
    let first = first(platform);
    let volume = platform.volume(&first).await.unwrap();
    assert!(volume.exists && volume.file_data && !volume.raft_files);
    assert!(volume.free_bytes > 0);

    platform.stop_server(&first, armed).await.unwrap();
    let manifest = || platform.data_manifest(&first, SourceState::Sealed, &SilentMeter);
    let before = manifest().await.unwrap();
    assert!(!before.is_empty());
    let file = br#"{"Value":"bWFyaw=="}"#;
    for _ in 0..2 {
        platform
            .write_entry(&first, LOCK, file, armed)
            .await
            .unwrap();
        let read = platform.read_entry(&first, LOCK).await.unwrap();
        assert_eq!(read.as_deref(), Some(&file[..]));
    }
    assert_eq!(
        manifest().await.unwrap(),
        before,
        "the lock is not in a manifest"
    );
    check_copy(platform, &before, file).await;
    for _ in 0..2 {
        platform.remove_entry(&first, LOCK, armed).await.unwrap();
        assert_eq!(platform.read_entry(&first, LOCK).await.unwrap(), None);
        platform
            .move_raft_aside(&first, LABEL, armed)
            .await
            .unwrap();
        platform.discard_migration(&first, armed).await.unwrap();
    }
    let after = platform.volume(&first).await.unwrap();
    assert_eq!(
        after.raft_aside, volume.raft_aside,
        "no Raft files to move aside"
    );
    platform.restart_server(&first, armed).await.unwrap();
}

/// A copy has the files of the manifest, with and without an earlier archive.
async fn check_copy(platform: &dyn Platform, manifest: &DigestList, lock: &[u8]) {
    let (first, work) = (first(platform), tempfile::tempdir().unwrap());
    let (phase, to) = (SourceState::Sealed, work.path().join("copy.tar"));
    let options = ReadOptions {
        phase,
        migration_lock: Some(lock.to_vec()),
    };
    for base in [None, Some(to.as_path())] {
        let copied = platform.copy_data(&first, phase, base, &to, &SilentMeter);
        assert_eq!(*copied.await.unwrap(), *manifest);
        let tar = DataSource::Tar(Box::new(std::fs::File::open(&to).unwrap()));
        let (archived, _) = create_manifest(tar, &options, &SilentMeter).unwrap();
        assert_eq!(archived, *manifest);
    }
}

async fn check_secrets(platform: &dyn Platform, armed: &Armed) {
    let data = SecretData::from([("unseal-key".to_owned(), "one\ntwo".into())]);
    for name in [SecretName::Stash, SecretName::Temporary] {
        assert!(platform.secret(name).await.unwrap().is_none());
        for _ in 0..2 {
            platform.write_secret(name, &data, armed).await.unwrap();
            let read = platform.secret(name).await.unwrap().unwrap();
            assert_eq!(read["unseal-key"].expose_secret(), "one\ntwo");
        }
        for _ in 0..2 {
            platform.remove_secret(name, armed).await.unwrap();
            assert!(platform.secret(name).await.unwrap().is_none());
        }
    }
    let removed = platform.remove_secret(SecretName::Unseal, armed).await;
    assert!(matches!(removed, Err(Error::Refused(_))), "{removed:?}");
}

async fn check_scratch_server(platform: &dyn Platform, armed: &Armed) {
    for _ in 0..2 {
        let node = platform
            .start_scratch(baoctl_platform::ScratchOptions::default(), armed)
            .await
            .unwrap()
            .node;
        assert!(!node.seal_status().await.unwrap().initialized);
        assert!(!platform.leftovers().await.unwrap().is_empty());
    }
    for _ in 0..2 {
        platform.discard_scratch(armed).await.unwrap();
    }
    for _ in 0..2 {
        platform.remove_leftovers(armed).await.unwrap();
        assert!(platform.leftovers().await.unwrap().is_empty());
    }
}

async fn check_network(platform: &dyn Platform, armed: &Armed) {
    let run = Uuid::now_v7();
    let before = platform.closed_ports().await.unwrap();
    for _ in 0..2 {
        platform.open_ports(run, armed).await.unwrap();
        assert_eq!(platform.closed_ports().await.unwrap(), [""; 0]);
        let nodes = platform.test_connections(&BTreeMap::new(), armed).await;
        assert_eq!(nodes.unwrap().is_empty(), !platform.has_network());
    }
    for _ in 0..2 {
        platform.close_ports(run, armed).await.unwrap();
        assert_eq!(platform.closed_ports().await.unwrap(), before);
    }
}

async fn check_automation(platform: &dyn Platform, armed: &Armed) {
    let found = platform.find_automation().await.unwrap();
    assert!(found.is_empty() || platform.has_automation());
    for automation in found.iter().filter(|it| it.suspended.is_none()) {
        let read = async || {
            let now = platform.find_automation().await.unwrap();
            let mut now = now.into_iter();
            now.find(|it| it.name == automation.name).unwrap()
        };
        for suspend in [true, false] {
            let before = read().await;
            for _ in 0..2 {
                platform.toggle(&before, armed).await.unwrap();
                assert_eq!(read().await.suspended.is_some(), suspend);
            }
        }
    }
}

async fn check_release(platform: &dyn Platform, armed: &Armed) {
    let before = platform.release().await.unwrap();
    assert_eq!((before.storage, before.replicas), (StorageKind::File, 1));
    let previous = platform.previous_release().await.unwrap();
    let first = platform.instance(&first(platform)).await.unwrap();
    let switch = RaftSwitch::new(3, None);
    platform.preview_switch(&switch).await.unwrap();
    assert!(!platform.is_switched(&switch, &previous).await.unwrap());
    for _ in 0..2 {
        let switched = platform.switch_to_raft(&switch, &previous, &SilentMeter, armed);
        switched.await.unwrap();
        assert!(platform.is_switched(&switch, &previous).await.unwrap());
        let release = platform.release().await.unwrap();
        assert_eq!((release.storage, release.replicas), (StorageKind::Raft, 3));
    }
    for _ in 0..2 {
        let switched = platform.switch_back(&previous, &SilentMeter, armed);
        switched.await.unwrap();
        assert!(!platform.is_switched(&switch, &previous).await.unwrap());
        let release = platform.release().await.unwrap();
        assert_eq!((release.storage, release.replicas), (StorageKind::File, 1));
    }
    let members = platform.members();
    let now = platform.instance(&members[0]).await.unwrap();
    assert_eq!(now, first, "the first member runs on as it is");
    for follower in &members[1..] {
        assert_eq!(platform.instance(follower).await.unwrap(), None);
    }
}
