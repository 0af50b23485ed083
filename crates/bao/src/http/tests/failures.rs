//! Tests of error responses, redirects, deadlines and broken connections.

use serde_json::json;
use tokio::io::AsyncWriteExt;

use super::*;

#[tokio::test]
async fn error_status_reports_the_servers_message_and_a_known_outcome() {
    for status in [400, 403, 500, 503] {
        let said = json!({"errors": [" permission denied\n", "one more"]});
        let (server, node) = saying(status, said).await;
        for (call, error) in errors_of_all(&node, &token()).await {
            assert_eq!(error.status(), Some(status), "{call}: {error}");
            assert!(!error.is_outcome_unknown(), "{call}");
            let text = error.to_string();
            assert!(
                text.starts_with("openbao-0: ")
                    && text.ends_with(&format!(": {status}: permission denied; one more")),
                "{text}"
            );
        }
        assert_eq!(server.received_requests().await.unwrap().len(), ALL);
    }
}

#[tokio::test]
async fn error_without_a_message_describes_the_body() {
    for (body, said) in [
        (r#"{"errors":[]}"#, "503: no reason given"),
        ("", "503: empty body"),
        ("<html>", "503: a body of 6 bytes that is not an error list"),
    ] {
        let (_server, node) = answering(ResponseTemplate::new(503).set_body_string(body)).await;
        let text = node.leader().await.unwrap_err().to_string();
        assert_eq!(text, format!("openbao-0: GET sys/leader: {said}"));
    }
}

#[tokio::test]
async fn absent_mount_table_is_an_error() {
    let (_server, node) = saying(404, json!({"errors": []})).await;
    let error = node.mounts(&token()).await.unwrap_err();
    assert_eq!(error.status(), Some(404));
}

#[tokio::test]
async fn redirects_are_never_followed() {
    let leader = MockServer::start().await;
    Mock::given(any())
        .respond_with(ResponseTemplate::new(204))
        .mount(&leader)
        .await;
    for status in [301, 307, 308] {
        let location = format!("{}/v1/elsewhere", leader.uri());
        let to_leader = ResponseTemplate::new(status).insert_header("location", location);
        let (server, node) = answering(to_leader).await;
        let mut errors = errors_of_all(&node, &token()).await;
        errors.push(("health", node.health().await.unwrap_err()));
        for (call, error) in errors {
            assert!(matches!(error, Error::Redirected { .. }), "{call}: {error}");
            assert!(!error.is_outcome_unknown(), "{call}");
            assert!(error.to_string().contains("sys/leader"), "{error}");
        }
        assert_eq!(server.received_requests().await.unwrap().len(), ALL + 1);
    }
    assert!(leader.received_requests().await.unwrap().is_empty());
}

#[tokio::test]
async fn malformed_response_is_an_error_and_is_not_retried() {
    for body in ["", "<html>", r#"{"data":"#, "[1]"] {
        let (server, node) = answering(ResponseTemplate::new(200).set_body_string(body)).await;
        for error in [
            node.seal_status().await.unwrap_err(),
            node.init(1, 1, &armed()).await.unwrap_err(),
            node.mounts(&token()).await.unwrap_err(),
            node.read_raw(&token(), "core/x").await.unwrap_err(),
        ] {
            assert!(matches!(error, Error::Malformed { .. }), "{error}");
        }
        assert_eq!(server.received_requests().await.unwrap().len(), 4);
    }
    let (_server, node) = saying(200, json!({"data": {"value": "no base64!"}})).await;
    let error = node.read_raw(&token(), "core/x").await.unwrap_err();
    assert!(
        error.to_string().ends_with("the value is not base64"),
        "{error}"
    );
}

/// The deadline in the error shows which one applied.
#[tokio::test]
async fn each_call_times_out_after_its_own_deadline() {
    let late = ResponseTemplate::new(200).set_delay(LONG);
    let (server, _) = answering(late).await;
    let [call, init, seal, own] = [100, 130, 160, 190].map(Duration::from_millis);
    let node = node(
        &server.uri(),
        Deadlines {
            call,
            init,
            seal,
            ..patient()
        },
    );
    let body = json!({});
    for (deadline, error) in [
        (call, node.seal_status().await.unwrap_err()),
        (call, node.health().await.unwrap_err()),
        (call, node.mounts(&token()).await.unwrap_err()),
        (call, node.read(&token(), "a/b").await.unwrap_err()),
        (call, node.read_raw(&token(), "a/b").await.unwrap_err()),
        (
            call,
            node.write(&token(), "a", &body, &armed())
                .await
                .unwrap_err(),
        ),
        (call, node.reset_unseal(&armed()).await.unwrap_err()),
        (init, node.init(1, 1, &armed()).await.unwrap_err()),
        (seal, node.seal(&token(), &armed()).await.unwrap_err()),
        (own, node.unseal(&token(), own, &armed()).await.unwrap_err()),
    ] {
        assert!(error.is_outcome_unknown());
        assert!(
            matches!(error, Error::Timeout { after, .. } if after == deadline),
            "{error:?}"
        );
    }
    // None is repeated. On a busy machine a call may end before the server has read it.
    assert!(server.received_requests().await.unwrap().len() <= 10);
}

#[tokio::test]
async fn stalled_response_times_out() {
    let (address, came) = bare(|mut stream| async move {
        head(&mut stream).await?;
        stream
            .write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 100\r\n\r\n{\"type\":")
            .await?;
        stall(stream).await
    })
    .await;
    let node = node(&address, patient());
    let error = node.seal_status().await.unwrap_err();
    assert!(matches!(error, Error::Timeout { .. }), "{error:?}");
    assert_eq!(came.load(Ordering::SeqCst), 1);
}

#[tokio::test]
async fn closed_port_is_unreachable_with_a_known_outcome() {
    let free = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = format!("http://{}", free.local_addr().unwrap());
    drop(free);
    for (call, error) in errors_of_all(&node(&address, patient()), &token()).await {
        assert!(
            matches!(error, Error::Unreachable { .. }),
            "{call}: {error:?}"
        );
        assert!(!error.is_outcome_unknown(), "{call}");
        assert_eq!(error.status(), None);
    }
}

#[tokio::test]
async fn failed_handshake_says_nothing_of_the_server() {
    // The alert of a listener that wants a client certificate, and the answer of one without TLS.
    let alert = b"\x15\x03\x03\x00\x02\x02\x2a".as_slice();
    for (answer, cure) in [(alert, "BAO_CLIENT_CERT"), (b"HTTP/1.1 400 Bad", "no TLS")] {
        let (address, _) = bare(move |mut stream| async move {
            stream.write_all(answer).await?;
            stall(stream).await
        })
        .await;
        let node = node(&address.replace("http:", "https:"), patient());
        let error = node.seal_status().await.unwrap_err();
        assert!(!error.is_failure_of_server(), "{error:?}");
        assert!(error.describe_cure().contains(cure), "{error:?}");
    }
}

#[tokio::test]
async fn connection_reset_has_an_unknown_outcome_and_is_not_retried() {
    let (address, came) = bare(|mut stream| async move {
        head(&mut stream).await?;
        // Closing with a reset instead of an orderly end.
        stream.set_zero_linger()
    })
    .await;
    for (call, error) in errors_of_all(&node(&address, patient()), &token()).await {
        assert!(matches!(error, Error::Broken { .. }), "{call}: {error:?}");
        assert!(error.is_outcome_unknown(), "{call}");
    }
    assert_eq!(came.load(Ordering::SeqCst), ALL);
}

#[tokio::test]
async fn connection_closed_without_a_response_has_an_unknown_outcome() {
    let (address, came) = bare(|mut stream| async move {
        head(&mut stream).await?;
        stream.shutdown().await
    })
    .await;
    let node = node(&address, patient());
    let error = node.seal(&token(), &armed()).await.unwrap_err();
    assert!(error.is_outcome_unknown(), "{error:?}");
    let error = node.seal_status().await.unwrap_err();
    assert!(error.is_outcome_unknown(), "{error:?}");
    assert_eq!(came.load(Ordering::SeqCst), 2);
}

/// A transport that retries a request after a lost connection would write twice.
#[tokio::test]
async fn write_over_a_reused_connection_is_not_retried() {
    let heads = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&heads);
    let (address, came) = bare(move |mut stream| {
        let counter = Arc::clone(&counter);
        async move {
            head(&mut stream).await?;
            counter.fetch_add(1, Ordering::SeqCst);
            let mut body = [0; 2];
            stream.read_exact(&mut body).await?;
            stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await?;
            head(&mut stream).await?;
            counter.fetch_add(1, Ordering::SeqCst);
            stream.set_zero_linger()
        }
    })
    .await;
    let node = node(&address, patient());
    let body = json!({});
    node.write(&token(), "a", &body, &armed()).await.unwrap();
    let error = node
        .write(&token(), "a", &body, &armed())
        .await
        .unwrap_err();
    assert!(matches!(error, Error::Broken { .. }), "{error:?}");
    assert_eq!(heads.load(Ordering::SeqCst), 2);
    assert_eq!(came.load(Ordering::SeqCst), 1);
}

/// A reused connection may have died with its server.
#[tokio::test]
async fn each_change_uses_a_new_connection() {
    let (address, came) = bare(|mut stream| async move {
        loop {
            head(&mut stream).await?;
            let mut body = [0; 2];
            stream.read_exact(&mut body).await?;
            stream.write_all(b"HTTP/1.1 204 No Content\r\n\r\n").await?;
        }
    })
    .await;
    let node = node(&address, patient());
    for _ in 0..3 {
        node.seal(&token(), &armed()).await.unwrap();
    }
    assert_eq!(came.load(Ordering::SeqCst), 3);
}
