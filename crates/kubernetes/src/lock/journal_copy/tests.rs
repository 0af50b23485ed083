//! Journal copies in an API server that has just Secrets and Leases.

use std::collections::HashMap;
use std::sync::Mutex;

use kube::{Client, Config};
use serde_json::{Value, json};
use wiremock::matchers::any;
use wiremock::{Mock, MockServer, Request, Respond, ResponseTemplate};

use super::*;
use crate::LockOwner;

/// Objects by path, each with its version, and the paths that were read.
#[derive(Default)]
struct Objects {
    by_path: HashMap<String, (u64, Value)>,
    version: u64,
    reads: Vec<String>,
}

struct ApiServer(Arc<Mutex<Objects>>);

fn failure(code: u16, reason: &str) -> ResponseTemplate {
    ResponseTemplate::new(code).set_body_json(json!({
        "kind": "Status", "apiVersion": "v1", "status": "Failure", "message": reason, "reason": reason, "code": code
    }))
}

impl Respond for ApiServer {
    fn respond(&self, request: &Request) -> ResponseTemplate {
        let mut objects = self.0.lock().unwrap();
        let mut path = request.url.path().to_owned();
        let method = request.method.as_str();
        if method == "GET" {
            objects.reads.push(path.clone());
        }
        if matches!(method, "GET" | "DELETE") {
            let found = match method {
                "GET" => objects.by_path.get(&path).cloned(),
                _ => objects.by_path.remove(&path),
            };
            return found.map_or_else(
                || failure(404, "NotFound"),
                |(_, object)| ResponseTemplate::new(200).set_body_json(object),
            );
        }
        let mut object: Value = request.body_json().unwrap();
        if method == "POST" {
            path = format!("{path}/{}", object["metadata"]["name"].as_str().unwrap());
        }
        let known = objects.by_path.get(&path);
        let known = known.map(|(version, _)| json!(version.to_string()));
        let expected = object["metadata"].get("resourceVersion").cloned();
        if known != expected {
            return failure(409, "Conflict");
        }
        objects.version += 1;
        let version = objects.version;
        object["metadata"]["resourceVersion"] = json!(version.to_string());
        objects.by_path.insert(path, (version, object.clone()));
        ResponseTemplate::new(200).set_body_json(object)
    }
}

async fn api_server() -> (MockServer, Cluster, Arc<Mutex<Objects>>) {
    baoctl_bao::install_crypto();
    let (server, objects) = (MockServer::start().await, Arc::default());
    let answers = ApiServer(Arc::clone(&objects));
    Mock::given(any())
        .respond_with(answers)
        .mount(&server)
        .await;
    let client = Client::try_from(Config::new(server.uri().parse().unwrap())).unwrap();
    (server, Cluster::new(client, "test", "vault"), objects)
}

async fn lock(cluster: &Cluster, owner: &str) -> Arc<ReleaseLock> {
    let lock = ReleaseLock::acquire(cluster, "openbao", LockOwner::named(owner)).await;
    Arc::new(lock.unwrap())
}

/// Counts the reads of the whole copy, which begin with its first Secret.
fn count_reads(objects: &Mutex<Objects>) -> usize {
    let reads = &objects.lock().unwrap().reads;
    let first = |path: &&String| path.ends_with("-journal-1");
    reads.iter().filter(first).count()
}

async fn open(
    cluster: &Cluster,
    lock: &Arc<ReleaseLock>,
    run: Uuid,
) -> CopyResult<ClusterJournalCopy> {
    let copy = ClusterJournalCopy::read(cluster, "openbao", lock.clone()).await?;
    copy.assign(run, Earlier::Keep).await
}

#[tokio::test]
async fn journal_copy_is_read_twice_before_the_first_step() {
    let (_server, cluster, objects) = api_server().await;
    let runs = [Uuid::new_v4(), Uuid::new_v4()];
    // A first run, a new one that replaces it, and the same one resumed.
    for (run, earlier, before, journal) in [
        (runs[0], Earlier::Replace, &b""[..], &b"one\n"[..]),
        (runs[1], Earlier::Replace, b"one\n", b"two\n"),
        (runs[1], Earlier::Keep, b"two\n", b"two\nthree\n"),
    ] {
        objects.lock().unwrap().reads.clear();
        let opened = read_copy(&cluster, "openbao").await.unwrap();
        let lock = lock(&cluster, "me").await;
        let copy = ClusterJournalCopy::read(&cluster, "openbao", lock.clone()).await;
        let copy = copy.unwrap();
        assert_eq!(opened.map_or_else(Vec::new, |copied| copied.bytes), before);
        assert_eq!(copy.read_back().await.unwrap(), before);
        let copy = copy.assign(run, earlier).await.unwrap();
        copy.push(0, journal).await.unwrap();
        assert_eq!(count_reads(&objects), 2);
        let copied = read_copy(&cluster, "openbao").await.unwrap().unwrap();
        assert_eq!(
            (copied.run, copied.bytes),
            (run.to_string(), journal.to_vec())
        );
        lock.release().await.unwrap();
    }
}

#[tokio::test]
async fn earlier_holder_of_the_lock_cannot_add_to_the_copy() {
    let (_server, cluster, _) = api_server().await;
    let run = Uuid::new_v4();
    let first = lock(&cluster, "first").await;
    let early = open(&cluster, &first, run).await.unwrap();
    early.push(0, b"one\n").await.unwrap();
    first.release().await.unwrap();
    let second = lock(&cluster, "second").await;
    let late = ClusterJournalCopy::read(&cluster, "openbao", second).await;
    let late = late.unwrap();
    // Between the read and the assignment the first one may still write: that is not lost.
    early.push(4, b"two\n").await.unwrap();
    let late = late.assign(run, Earlier::Keep).await.unwrap();
    assert_eq!(late.read_back().await.unwrap(), b"one\ntwo\n");
    let refused = early.push(8, b"three\n").await;
    assert!(matches!(refused, Err(JournalCopyError::TakenOver { .. })));
    late.push(8, b"four\n").await.unwrap();
    let other = Uuid::new_v4();
    let third = open(&cluster, &late.lock, other).await;
    assert!(matches!(third, Err(JournalCopyError::Diverged { .. })));
}
