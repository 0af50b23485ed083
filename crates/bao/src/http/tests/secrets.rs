//! Tests that no secret appears in errors or debug output.

use serde_json::json;

use super::*;

const CANARY: &str = "s.Canary0123456789abcdefgh";

fn clean(what: &str, shown: &str) {
    assert!(!shown.contains("Canary"), "{what}: {shown}");
}

async fn all_are_clean(node: &HttpNode) {
    for (call, error) in errors_of_all(node, &CANARY.into()).await {
        clean(call, &error.to_string());
        clean(call, &format!("{error:?}"));
    }
}

#[tokio::test]
async fn token_or_share_quoted_by_the_server_is_redacted() {
    for status in [400, 403, 500, 503] {
        let said = json!({"errors": [
            format!("token {CANARY} is not known, {CANARY} again"),
            {"token": CANARY},
        ]});
        let server = MockServer::start().await;
        Mock::given(|request: &Request| quotes(request))
            .respond_with(ResponseTemplate::new(status).set_body_json(said))
            .mount(&server)
            .await;
        // The other requests have no secret that a server could quote.
        Mock::given(any())
            .respond_with(ResponseTemplate::new(status))
            .mount(&server)
            .await;
        all_are_clean(&node(&server.uri(), patient())).await;
    }
}

fn quotes(request: &Request) -> bool {
    request.headers.contains_key("x-vault-token")
        || String::from_utf8_lossy(&request.body).contains(CANARY)
}

#[tokio::test]
async fn redacted_error_keeps_the_rest_of_the_servers_message() {
    let said = json!({"errors": [format!("token {CANARY} is not known"), {"a": CANARY}]});
    let (_server, node) = saying(403, said).await;
    let error = node.seal(&CANARY.into(), &armed()).await.unwrap_err();
    assert_eq!(
        error.to_string(),
        "openbao-0: PUT sys/seal: 403: token [redacted] is not known; an error that is not a text"
    );
    // An empty share is nowhere in particular.
    let (_server, node) = saying(400, json!({"errors": ["'key' must be specified"]})).await;
    let error = node.unseal(&"".into(), LONG, &armed()).await.unwrap_err();
    assert!(
        error.to_string().ends_with("'key' must be specified"),
        "{error}"
    );
}

#[tokio::test]
async fn unparsable_response_is_not_quoted_in_errors() {
    for body in [
        format!(r#"{{"keys_base64":["{CANARY}",5],"root_token":"{CANARY}"}}"#),
        format!(r#"{{"keys_base64":"{CANARY}","data":"{CANARY}","type":5,"is_self":"{CANARY}"}}"#),
        format!(
            r#"{{"data":{{"keys":"{CANARY}","value":5,"config":"{CANARY}","servers":"{CANARY}"}}}}"#
        ),
        format!("{CANARY} <html>"),
    ] {
        let (_server, node) = answering(ResponseTemplate::new(200).set_body_string(body)).await;
        let token = CANARY.into();
        for error in [
            node.seal_status().await.map(drop),
            node.leader().await.map(drop),
            node.init(1, 1, &armed()).await.map(drop),
            node.unseal(&token, LONG, &armed()).await.map(drop),
            node.mounts(&token).await.map(drop),
            node.policies(&token).await.map(drop),
            node.raft_configuration(&token).await.map(drop),
            node.autopilot_state(&token).await.map(drop),
            node.read_raw(&token, "core/x").await.map(drop),
        ] {
            let error = error.unwrap_err();
            clean("parse", &format!("{error} {error:?}"));
        }
    }
    for status in [403, 502] {
        let page = format!("<html>{CANARY}</html>");
        let (_server, node) = answering(ResponseTemplate::new(status).set_body_string(page)).await;
        all_are_clean(&node).await;
    }
}

#[tokio::test]
async fn redirect_address_is_not_quoted_in_errors() {
    let to = ResponseTemplate::new(307).insert_header("location", format!("http://x/?t={CANARY}"));
    let (_server, node) = answering(to).await;
    all_are_clean(&node).await;
}

#[tokio::test]
async fn transport_errors_contain_no_secret() {
    let (address, _) = bare(|mut stream| async move {
        use tokio::io::AsyncWriteExt;
        head(&mut stream).await?;
        stream
            .write_all(format!("{CANARY} is no HTTP\r\n\r\n").as_bytes())
            .await
    })
    .await;
    all_are_clean(&node(&address, patient())).await;
}

#[tokio::test]
async fn token_with_invalid_characters_is_refused_without_quoting_it() {
    let (server, node) = answering(ResponseTemplate::new(204)).await;
    let token = SecretString::from(format!("{CANARY}\nx"));
    for error in [
        node.seal(&token, &armed()).await.unwrap_err(),
        node.mounts(&token).await.unwrap_err(),
    ] {
        assert!(matches!(error, Error::Malformed { .. }), "{error}");
        clean("header", &format!("{error} {error:?}"));
    }
    assert!(server.received_requests().await.unwrap().is_empty());
}

#[tokio::test]
async fn debug_output_of_keys_and_clients_contains_no_secret() {
    let body = json!({"keys_base64": [CANARY], "root_token": CANARY});
    let (_server, node) = saying(200, body).await;
    let keys = node.init(1, 1, &armed()).await.unwrap();
    assert!(format!("{keys:?}").contains("REDACTED"));
    clean("keys", &format!("{keys:?} {keys:#?}"));
    clean("node", &format!("{node:?}"));
    let request = node.get(&CANARY.into(), "a").unwrap();
    clean("request", &format!("{request:?}"));
}
