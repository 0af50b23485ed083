//! The lock on a release and the journal copy, on a real cluster.
#![allow(clippy::unwrap_used)]

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use baoctl_core::journal::{JournalCopy, JournalCopyError};
use baoctl_kubernetes::{
    Cluster, ClusterJournalCopy, Earlier, LockOwner, ReleaseLock, ReleaseLockError, holder,
    read_copy,
};
use baoctl_testkit::released as fixtures;
use futures_util::future::join_all;
use k8s_openapi::api::coordination::v1::Lease;
use k8s_openapi::api::core::v1::{Namespace, Secret};
use kube::api::{DeleteParams, ObjectMeta, PostParams};
use uuid::Uuid;

/// Creates a namespace for one test; returns the cluster with it.
async fn cluster() -> (Cluster, String) {
    let own = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/.cache/cluster/run/admin.kubeconfig"
    );
    let kubeconfig = std::env::var("BAOCTL_E2E_KUBECONFIG").unwrap_or_else(|_| own.to_owned());
    let name = format!("locks-{}", &Uuid::new_v4().to_string()[..8]);
    let cluster = Cluster::connect(Some(Path::new(&kubeconfig)), None, &name)
        .await
        .unwrap();
    let namespace = Namespace {
        metadata: ObjectMeta {
            name: Some(name.clone()),
            ..ObjectMeta::default()
        },
        ..Namespace::default()
    };
    let namespaces = cluster.all::<Namespace>();
    namespaces
        .create(&PostParams::default(), &namespace)
        .await
        .unwrap();
    (cluster, name)
}

async fn delete_namespace(cluster: &Cluster, name: &str) {
    let namespaces = cluster.all::<Namespace>();
    namespaces
        .delete(name, &DeleteParams::background())
        .await
        .unwrap();
}

async fn lock(cluster: &Cluster, owner: &str) -> Result<ReleaseLock, ReleaseLockError> {
    ReleaseLock::acquire(cluster, "openbao", LockOwner::named(owner)).await
}

async fn take_over(cluster: &Cluster, owner: &str) -> Arc<ReleaseLock> {
    let lock = ReleaseLock::take_over(cluster, "openbao", LockOwner::named(owner));
    Arc::new(lock.await.unwrap())
}

async fn open_copy(
    cluster: &Cluster,
    lock: &Arc<ReleaseLock>,
    run: Uuid,
    earlier: Earlier,
) -> Result<ClusterJournalCopy, JournalCopyError> {
    let copy = ClusterJournalCopy::read(cluster, "openbao", lock.clone()).await?;
    copy.assign(run, earlier).await
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_locks_have_one_winner() {
    let (cluster, name) = cluster().await;
    for round in 0..3 {
        let names: Vec<String> = (0..20).map(|number| format!("{round}-{number}")).collect();
        let tried = join_all(names.iter().map(|owner| lock(&cluster, owner))).await;
        let mut won = Vec::new();
        for locked in tried {
            match locked {
                Ok(lock) => won.push(lock),
                Err(ReleaseLockError::Held(held)) => {
                    assert!(held.to_string().contains("--from-cluster"));
                }
                Err(error) => panic!("{error}"),
            }
        }
        assert_eq!(won.len(), 1);
        let winner = won.pop().unwrap();
        let held = holder(&cluster, "openbao").await.unwrap().unwrap();
        assert_eq!(held.identity, winner.owner().to_string());
        assert_eq!(winner.epoch(), round + 1);
        winner.check().await.unwrap();
        winner.release().await.unwrap();
        assert_eq!(holder(&cluster, "openbao").await.unwrap(), None);
    }
    delete_namespace(&cluster, &name).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn takeover_ends_first_lock_and_its_journal_copy() {
    let (cluster, name) = cluster().await;
    let run = Uuid::new_v4();
    let first = Arc::new(lock(&cluster, "first").await.unwrap());
    let copy = open_copy(&cluster, &first, run, Earlier::Keep);
    let copy = copy.await.unwrap();
    copy.push(0, b"one\n").await.unwrap();
    copy.push(4, b"two\n").await.unwrap();

    let second = take_over(&cluster, "second");
    let (second, lost) = tokio::join!(second, async {
        tokio::time::timeout(Duration::from_mins(1), first.lost()).await
    });
    assert_eq!(lost.unwrap(), "second", "it did not notice by itself");
    assert!(second.epoch() > first.epoch());
    assert!(
        matches!(first.check().await, Err(ReleaseLockError::Lost { holder }) if holder == "second")
    );
    let other = open_copy(&cluster, &second, run, Earlier::Keep);
    let other = other.await.unwrap();
    assert_eq!(other.read_back().await.unwrap(), b"one\ntwo\n");
    // The API server refuses it, because the Secret has another version.
    let late = copy.push(8, b"late\n").await;
    assert!(
        matches!(late, Err(JournalCopyError::TakenOver { .. })),
        "{late:?}"
    );
    other.push(8, b"three\n").await.unwrap();
    assert_eq!(other.read_back().await.unwrap(), b"one\ntwo\nthree\n");
    // An older journal file is refused.
    let stale = other.push(0, b"one\n").await;
    assert!(matches!(stale, Err(JournalCopyError::Diverged { .. })));
    let copied = read_copy(&cluster, "openbao").await.unwrap().unwrap();
    assert_eq!(copied.run, run.to_string());

    // Another run replaces it only with `Replace`.
    let next = Uuid::new_v4();
    let kept = open_copy(&cluster, &second, next, Earlier::Keep).await;
    assert!(matches!(kept, Err(JournalCopyError::Diverged { .. })));
    let copy = open_copy(&cluster, &second, next, Earlier::Replace);
    let copy = copy.await.unwrap();
    copy.push(0, b"new\n").await.unwrap();
    assert_eq!(copy.read_back().await.unwrap(), b"new\n");

    // A new Lease starts with epoch 1; the Secrets have a larger one.
    let leases = cluster.api::<Lease>();
    leases
        .delete("baoctl-openbao", &DeleteParams::default())
        .await
        .unwrap();
    assert!(matches!(
        second.check().await,
        Err(ReleaseLockError::Lost { .. })
    ));
    let third = Arc::new(lock(&cluster, "third").await.unwrap());
    let copy = open_copy(&cluster, &third, next, Earlier::Keep);
    let copy = copy.await.unwrap();
    assert!(third.epoch() > second.epoch());
    copy.push(4, b"newer\n").await.unwrap();
    delete_namespace(&cluster, &name).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn journal_copy_of_several_secrets_is_read_back_unchanged() {
    let (cluster, name) = cluster().await;
    let run = Uuid::new_v4();
    let first = Arc::new(lock(&cluster, "first").await.unwrap());
    let copy = open_copy(&cluster, &first, run, Earlier::Keep);
    let copy = copy.await.unwrap();
    let mut journal = Vec::new();
    // The second one fills the first Secret to the byte.
    for length in [1000, 512 * 1024 - 1000] {
        let at = journal.len() as u64;
        let mut line: Vec<u8> = (0..length - 1)
            .map(|number: usize| b'a' + u8::try_from(number % 23).unwrap())
            .collect();
        line.push(b'\n');
        copy.push(at, &line).await.unwrap();
        // As when its answer had been lost.
        copy.push(at, &line).await.unwrap();
        journal.extend(line);
        assert!(copy.read_back().await.unwrap() == journal);
        if journal.len() == 512 * 1024 {
            // A takeover when a Secret is exactly full.
            let lock = take_over(&cluster, "next").await;
            let next = open_copy(&cluster, &lock, run, Earlier::Keep);
            let next = next.await.unwrap();
            let late = copy.push(journal.len() as u64, b"late\n").await;
            assert!(
                matches!(late, Err(JournalCopyError::TakenOver { .. })),
                "{late:?}"
            );
            next.push(journal.len() as u64, b"in time\n").await.unwrap();
            journal.extend(b"in time\n");
            assert!(next.read_back().await.unwrap() == journal);
            break;
        }
    }
    let last = take_over(&cluster, "last").await;
    let copy = open_copy(&cluster, &last, run, Earlier::Keep);
    let copy = copy.await.unwrap();
    let long = [vec![b'x'; 1_200_000], b"\n".to_vec()].concat();
    copy.push(journal.len() as u64, &long).await.unwrap();
    journal.extend(long);
    assert!(copy.read_back().await.unwrap() == journal);
    let secrets = cluster.api::<Secret>();
    let sizes: BTreeMap<String, usize> = secrets
        .list(&kube::api::ListParams::default().labels("app.kubernetes.io/managed-by=baoctl"))
        .await
        .unwrap()
        .into_iter()
        .map(|secret| {
            let data = secret.data.unwrap();
            (secret.metadata.name.unwrap(), data["journal"].0.len())
        })
        .collect();
    assert_eq!(sizes.len(), 4);
    assert!(sizes.values().all(|size| *size <= 512 * 1024), "{sizes:?}");
    delete_namespace(&cluster, &name).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn released_journal_copy_is_taken_over_and_continued() {
    continue_copy("7e6908ac/kubernetes.midway", "had not ended").await;
    continue_copy("62831938/kubernetes.midway", "had not ended").await;
    continue_copy("62831938/kubernetes.finished", "**Done.**").await;
}

async fn continue_copy(run: &str, outcome: &str) {
    let (cluster, name) = cluster().await;
    let recorded = tempfile::tempdir().unwrap();
    let files = fixtures::read(run);
    let mut files = tar::Archive::new(files.as_slice());
    files.unpack(recorded.path()).unwrap();
    let read = |file: &str| std::fs::read(recorded.path().join(file)).unwrap();
    let mut objects: serde_json::Value = serde_json::from_slice(&read("objects.json")).unwrap();
    for mut object in objects["items"].as_array_mut().unwrap().drain(..) {
        let metadata = object["metadata"].as_object_mut().unwrap();
        metadata.retain(|key, _| ["name", "labels", "annotations"].contains(&key.as_str()));
        let create = PostParams::default();
        if object["kind"] == "Lease" {
            let lease = serde_json::from_value(object).unwrap();
            cluster
                .api::<Lease>()
                .create(&create, &lease)
                .await
                .unwrap();
        } else {
            let secret = serde_json::from_value(object).unwrap();
            cluster
                .api::<Secret>()
                .create(&create, &secret)
                .await
                .unwrap();
        }
    }

    let copied = read_copy(&cluster, "openbao").await.unwrap().unwrap();
    let journal = read("run/journal.jsonl");
    assert!(journal.starts_with(&copied.bytes));
    let path = recorded.path().join("copy.jsonl");
    std::fs::write(&path, &copied.bytes).unwrap();
    let report = baoctl::report::format_report(&path).unwrap();
    assert!(report.contains(outcome), "{report}");

    let lock = take_over(&cluster, "next").await;
    let copy = open_copy(&cluster, &lock, copied.run.parse().unwrap(), Earlier::Keep);
    let (copy, whole) = (copy.await.unwrap(), [&journal[..], b"next\n"].concat());
    copy.push(0, &whole).await.unwrap();
    assert!(copy.read_back().await.unwrap() == whole);
    delete_namespace(&cluster, &name).await;
}
