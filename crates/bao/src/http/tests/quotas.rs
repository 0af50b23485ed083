//! Calls that a rate limit refuses.

use std::time::Instant;

use serde_json::json;

use super::*;
use crate::Health;

fn over_quota() -> ResponseTemplate {
    let errors = json!({"errors": ["request path \"sys/any\": rate limit quota exceeded"]});
    ResponseTemplate::new(429).set_body_json(errors)
}

/// Starts a server that gives `refusal` once, and then `answer`.
async fn refusing_once(
    refusal: ResponseTemplate,
    answer: ResponseTemplate,
) -> (MockServer, HttpNode) {
    let (server, node) = answering(answer).await;
    let first = Mock::given(any()).respond_with(refusal).up_to_n_times(1);
    first.with_priority(1).mount(&server).await;
    (server, node)
}

#[tokio::test]
async fn write_that_a_quota_refused_is_repeated_whole_after_retry_after() {
    let refusal = over_quota().insert_header("Retry-After", "1");
    let (server, node) = refusing_once(refusal, ResponseTemplate::new(204)).await;
    let started = Instant::now();
    node.remove_peer(&token(), "b", &armed()).await.unwrap();
    assert!(started.elapsed() >= Duration::from_secs(2));
    let came = server.received_requests().await.unwrap();
    assert_eq!(came.len(), 2);
    assert_eq!(
        (&came[0].body, &came[0].headers),
        (&came[1].body, &came[1].headers)
    );
}

#[tokio::test]
async fn quota_that_blocks_for_long_ends_the_call_at_once_with_a_hint() {
    let (server, node) = answering(over_quota().insert_header("Retry-After", "600")).await;
    let error = node.health().await.unwrap_err().to_string();
    assert!(
        error.contains("429") && error.contains("raise the quota"),
        "{error}"
    );
    only(&server).await;
}

#[tokio::test]
async fn quota_on_the_health_of_a_leader_does_not_make_it_a_standby() {
    let (_server, node) = refusing_once(over_quota(), ResponseTemplate::new(200)).await;
    assert_eq!(node.health().await.unwrap(), Health::Active);
}

#[tokio::test]
async fn after_the_429_of_a_proxy_only_a_read_is_repeated() {
    let (refusal, answer) = (ResponseTemplate::new(429), ResponseTemplate::new(200));
    let (server, node) = refusing_once(refusal.clone(), answer.clone()).await;
    let error = node.step_down(&token(), &armed()).await.unwrap_err();
    assert_eq!(error.status(), Some(429));
    only(&server).await;

    let (_server, node) = refusing_once(refusal, answer.set_body_string("snapshot")).await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("a.snap");
    assert_eq!(
        node.save_snapshot(&token(), &file, &SilentMeter)
            .await
            .unwrap(),
        8
    );
}
