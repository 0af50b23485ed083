//! Tests of the requests of each call, and of successful responses.

use std::collections::BTreeMap;

use secrecy::ExposeSecret;
use serde_json::json;

use super::*;
use crate::Health;

/// Formats a request as one line: method, path with query, token, body.
fn shown(request: &Request) -> String {
    let token = request
        .headers
        .get("x-vault-token")
        .map_or("no token", |token| token.to_str().unwrap());
    let query = request
        .url
        .query()
        .map_or_default(|query| format!("?{query}"));
    format!(
        "{} {}{query} [{token}] {}",
        request.method,
        request.url.path(),
        String::from_utf8_lossy(&request.body)
    )
}

async fn sent(server: &MockServer) -> String {
    shown(&only(server).await)
}

fn seal_status() -> Value {
    json!({
        "type": "shamir", "initialized": true, "sealed": true, "t": 3, "n": 5, "progress": 2,
        "nonce": "5f3a", "version": "2.6.2", "build_date": "2026-01-01T00:00:00Z",
        "migration": false, "recovery_seal": false, "storage_type": "file"
    })
}

#[tokio::test]
async fn version_of_the_hsm_build_is_that_of_its_image() {
    for (said, read) in [("2.6.2+hsm", "2.6.2"), ("1.15.2+ent.hsm", "1.15.2+ent.hsm")] {
        let mut status = seal_status();
        status["version"] = json!(said);
        let (_server, node) = saying(200, status).await;
        assert_eq!(node.seal_status().await.unwrap().version, read);
    }
}

#[tokio::test]
async fn seal_status_needs_no_token_and_ignores_unknown_fields() {
    let (server, node) = saying(200, seal_status()).await;
    let status = node.seal_status().await.unwrap();
    assert_eq!(sent(&server).await, "GET /v1/sys/seal-status [no token] ");
    assert!(status.sealed && status.initialized && !status.migration);
    assert_eq!((status.t, status.n, status.progress), (3, 5, 2));
    assert_eq!(
        (status.kind.as_str(), status.storage_type.as_str()),
        ("shamir", "file")
    );
    assert_eq!(status.cluster_id, None);
}

#[tokio::test]
async fn health_accepts_every_status_code() {
    for (status, health) in [
        (200, Health::Active),
        (429, Health::Standby),
        (501, Health::Uninitialized),
        (503, Health::Sealed),
        (472, Health::Other(472)),
        (473, Health::Other(473)),
        (500, Health::Other(500)),
    ] {
        let (server, node) = answering(ResponseTemplate::new(status)).await;
        assert_eq!(node.health().await.unwrap(), health);
        assert_eq!(sent(&server).await, "GET /v1/sys/health [no token] ");
    }
}

#[tokio::test]
async fn standby_names_the_address_of_its_leader() {
    let body = json!({"ha_enabled": true, "leader_address": "http://10.0.0.2:8200",
        "raft_applied_index": 42});
    let (server, node) = saying(200, body).await;
    let leader = node.leader().await.unwrap();
    assert_eq!(sent(&server).await, "GET /v1/sys/leader [no token] ");
    assert!(!leader.is_self);
    assert_eq!(leader.leader_address, "http://10.0.0.2:8200");
    assert_eq!(leader.raft_applied_index, 42);
}

#[tokio::test]
async fn init_returns_the_unseal_shares_and_the_root_token() {
    let body = json!({"keys": ["6f6e65"], "keys_base64": ["b25l", "dHdv"], "root_token": "s.root"});
    let (server, node) = saying(200, body).await;
    let keys = node.init(5, 3, &armed()).await.unwrap();
    assert_eq!(
        sent(&server).await,
        r#"PUT /v1/sys/init [no token] {"secret_shares":5,"secret_threshold":3}"#
    );
    let shares: Vec<&str> = keys
        .shares
        .iter()
        .map(ExposeSecret::expose_secret)
        .collect();
    assert_eq!(shares, ["b25l", "dHdv"]);
    assert_eq!(keys.token.expose_secret(), "s.root");
}

#[tokio::test]
async fn unseal_sends_the_share_in_the_body_and_reset_sends_none() {
    let (server, node) = saying(200, seal_status()).await;
    let status = node.unseal(&"b25l".into(), LONG, &armed()).await.unwrap();
    // A 200 may still say that the node is sealed.
    assert!(status.sealed);
    let request = only(&server).await;
    assert_eq!(
        shown(&request),
        r#"PUT /v1/sys/unseal [no token] {"key":"b25l"}"#
    );
    assert_eq!(request.headers["content-type"], "application/json");

    let (server, node) = saying(200, seal_status()).await;
    node.reset_unseal(&armed()).await.unwrap();
    assert_eq!(
        sent(&server).await,
        r#"PUT /v1/sys/unseal [no token] {"reset":true}"#
    );
}

#[tokio::test]
async fn seal_sends_the_token_and_accepts_an_empty_response() {
    let (server, node) = answering(ResponseTemplate::new(204)).await;
    node.seal(&token(), &armed()).await.unwrap();
    assert_eq!(
        sent(&server).await,
        "PUT /v1/sys/seal [s.token-of-the-run] {}"
    );
}

#[tokio::test]
async fn mount_tables_are_read_from_the_data_field() {
    let row = json!({"type": "kv", "uuid": "5f", "accessor": "kv_1", "local": true,
        "options": {"version": "2"}, "config": {"max_lease_ttl": 0}});
    let body = json!({"request_id": "r", "secret/": row, "data": {"secret/": row}});
    let (server, node) = saying(200, body.clone()).await;
    let mounts = node.mounts(&token()).await.unwrap();
    assert_eq!(
        sent(&server).await,
        "GET /v1/sys/mounts [s.token-of-the-run] "
    );
    assert_eq!(mounts.len(), 1);
    let mount = &mounts["secret/"];
    assert_eq!(
        (mount.kind.as_str(), mount.uuid.as_str(), mount.local),
        ("kv", "5f", true)
    );
    assert_eq!(mount.options.as_ref().unwrap()["version"], "2");

    let (server, node) = saying(200, body).await;
    assert_eq!(node.auth_methods(&token()).await.unwrap(), mounts);
    assert_eq!(
        sent(&server).await,
        "GET /v1/sys/auth [s.token-of-the-run] "
    );

    let device = json!({"type": "file", "path": "file/", "options": {"file_path": "stdout"}});
    let (server, node) = saying(200, json!({"data": {"file/": device}})).await;
    let devices = node.audit_devices(&token()).await.unwrap();
    assert_eq!(
        sent(&server).await,
        "GET /v1/sys/audit [s.token-of-the-run] "
    );
    assert_eq!(devices["file/"].kind, "file");
    assert_eq!(devices["file/"].options["file_path"], "stdout");
}

#[tokio::test]
async fn policies_are_returned_in_sorted_order() {
    let (server, node) = saying(200, json!({"data": {"keys": ["root", "app", "default"]}})).await;
    assert_eq!(
        node.policies(&token()).await.unwrap(),
        ["app", "default", "root"]
    );
    assert_eq!(
        sent(&server).await,
        "GET /v1/sys/policies/acl?list=true [s.token-of-the-run] "
    );
}

#[tokio::test]
async fn lookup_self_returns_the_remaining_lifetime_without_the_token() {
    let body = json!({"data": {"id": "s.token-of-the-run", "type": "service", "policies": ["baoctl"], "ttl": 3599,
        "expire_time": "2026-01-01T01:00:00Z", "renewable": true, "num_uses": 0, "orphan": true}});
    let (server, node) = saying(200, body).await;
    let own = node.lookup_self(&token()).await.unwrap();
    assert_eq!(
        sent(&server).await,
        "GET /v1/auth/token/lookup-self [s.token-of-the-run] "
    );
    assert_eq!(own.time_left(), Some(Duration::from_secs(3599)));
    assert_eq!((own.kind.as_str(), own.num_uses), ("service", 0));
    assert!(own.renewable && own.orphan);
    assert!(!format!("{own:?}").contains("token-of-the-run"));

    // As a root token has it.
    let body = json!({"data": {"type": "service", "policies": ["root"], "ttl": 0, "expire_time": null,
        "num_uses": 0, "orphan": true}});
    let (_server, node) = saying(200, body).await;
    assert_eq!(node.lookup_self(&token()).await.unwrap().time_left(), None);
}

#[tokio::test]
async fn capabilities_of_all_paths_are_read_in_one_request() {
    let found = json!({"sys/seal": ["sudo", "update"], "sys/audit": ["deny"]});
    let body = json!({"sys/seal": ["sudo", "update"], "request_id": "r", "data": found});
    let (server, node) = saying(200, body).await;
    let paths = ["sys/seal", "sys/audit"];
    let has = node.capabilities(&token(), &paths).await.unwrap();
    assert_eq!(
        sent(&server).await,
        r#"PUT /v1/sys/capabilities-self [s.token-of-the-run] {"paths":["sys/seal","sys/audit"]}"#
    );
    assert_eq!(has["sys/seal"], ["sudo", "update"]);
    assert_eq!(has["sys/audit"], ["deny"]);
}

#[tokio::test]
async fn root_token_is_generated_with_only_the_required_shares() {
    let server = MockServer::start().await;
    let started = json!({"nonce": "53b6", "started": true, "otp": "JYRL6R", "complete": false, "encoded_token": ""});
    let partial =
        json!({"nonce": "53b6", "progress": 1, "complete": false, "encoded_token": "", "otp": ""});
    // `s.root`, each of its bytes XORed with one of the pad.
    let done =
        json!({"nonce": "53b6", "progress": 2, "complete": true, "encoded_token": "OXcgI1km"});
    for (path, key, answer) in [
        ("/v1/sys/generate-root/attempt", "", started),
        ("/v1/sys/generate-root/update", "b25l", partial),
        ("/v1/sys/generate-root/update", "dHdv", done),
    ] {
        Mock::given(wiremock::matchers::path(path))
            .and(wiremock::matchers::body_string_contains(key))
            .respond_with(ResponseTemplate::new(200).set_body_json(answer))
            .mount(&server)
            .await;
    }
    let node = node(&server.uri(), patient());
    let shares = ["b25l", "dHdv", "unused"].map(SecretString::from);
    let root = node.generate_root(&shares, &armed()).await.unwrap();
    assert_eq!(root.expose_secret(), "s.root");
    let came = server.received_requests().await.unwrap();
    let came: Vec<String> = came.iter().map(shown).collect();
    assert_eq!(
        came,
        [
            r"PUT /v1/sys/generate-root/attempt [no token] {}",
            r#"PUT /v1/sys/generate-root/update [no token] {"key":"b25l","nonce":"53b6"}"#,
            r#"PUT /v1/sys/generate-root/update [no token] {"key":"dHdv","nonce":"53b6"}"#,
        ]
    );
    let few = node.generate_root(&shares[..1], &armed()).await;
    let error = few.unwrap_err().to_string();
    assert!(error.contains("needs more shares"), "{error}");
}

#[tokio::test]
async fn raft_configuration_and_autopilot_state_are_parsed() {
    let peer = json!({"node_id": "openbao-0", "address": "127.0.0.1:8201", "leader": true,
        "protocol_version": "3", "voter": true});
    let (server, node) = saying(
        200,
        json!({"data": {"config": {"index": 0, "servers": [peer]}}}),
    )
    .await;
    let peers = node.raft_configuration(&token()).await.unwrap().servers;
    assert_eq!(
        sent(&server).await,
        "GET /v1/sys/storage/raft/configuration [s.token-of-the-run] "
    );
    assert_eq!(peers.len(), 1);
    assert!(peers[0].leader && peers[0].voter);

    let state = json!({"id": "openbao-1", "healthy": true, "status": "non-voter", "last_index": 9});
    let (server, node) = saying(200, json!({"data": {"servers": {"openbao-1": state}}})).await;
    let states = node.autopilot_state(&token()).await.unwrap();
    assert_eq!(
        sent(&server).await,
        "GET /v1/sys/storage/raft/autopilot/state [s.token-of-the-run] "
    );
    assert_eq!(states["openbao-1"].status, "non-voter");
    assert_eq!(states["openbao-1"].last_index, 9);

    // Autopilot names no server before its first run.
    let (_server, node) = saying(200, json!({"data": {"healthy": false}})).await;
    assert_eq!(
        node.autopilot_state(&token()).await.unwrap(),
        BTreeMap::new()
    );
}

#[tokio::test]
async fn read_sends_its_query_and_returns_none_for_an_absent_path() {
    let body = json!({"data": {"data": {"a": 1}}});
    let (server, node) = saying(200, body.clone()).await;
    let answer = node.read(&token(), "secret/data/app").await.unwrap();
    assert_eq!(answer, Some(body.clone()));
    assert_eq!(
        sent(&server).await,
        "GET /v1/secret/data/app [s.token-of-the-run] "
    );
    let (server, node) = saying(200, body).await;
    node.read_with(&token(), "secret/data/app", &[("version", "2")])
        .await
        .unwrap();
    assert_eq!(
        sent(&server).await,
        "GET /v1/secret/data/app?version=2 [s.token-of-the-run] "
    );
    let (_server, node) = saying(404, json!({"errors": []})).await;
    assert_eq!(node.read(&token(), "secret/data/app").await.unwrap(), None);
    assert!(
        node.list(&token(), "secret/metadata")
            .await
            .unwrap()
            .is_empty()
    );
}

#[tokio::test]
async fn write_sends_json_and_accepts_an_empty_response() {
    let (server, node) = answering(ResponseTemplate::new(204)).await;
    let body = json!({"data": {"a": "ä"}});
    let answer = node
        .write(&token(), "secret/data/app", &body, &armed())
        .await
        .unwrap();
    assert_eq!(answer, None);
    assert_eq!(
        sent(&server).await,
        r#"POST /v1/secret/data/app [s.token-of-the-run] {"data":{"a":"ä"}}"#
    );
}

#[tokio::test]
async fn raw_entry_is_read_as_decrypted_and_its_key_is_escaped() {
    for (value, length) in [("", 0), ("YQ==", 1), ("YWJj", 3)] {
        let (server, node) = saying(200, json!({"data": {"value": value}})).await;
        let key = "logical/5f-3a/weird name?x#y%z+é";
        let read = node.read_raw(&token(), key).await.unwrap();
        assert_eq!(read.unwrap().len(), length);
        assert_eq!(
            sent(&server).await,
            "GET /v1/sys/raw/logical/5f-3a/weird%20name%3Fx%23y%25z%2B%C3%A9?encoding=base64&compressed=false \
             [s.token-of-the-run] "
        );
    }
    let (_server, node) = saying(404, json!({"errors": []})).await;
    assert_eq!(node.read_raw(&token(), "core/x").await.unwrap(), None);
}

#[tokio::test]
async fn special_characters_in_paths_are_escaped_in_every_call() {
    let path = "secret/data/a b?c#d";
    let expected = "/v1/secret/data/a%20b%3Fc%23d";
    let (server, node) = saying(200, json!({"data": {"keys": []}})).await;
    node.read(&token(), path).await.unwrap();
    node.list(&token(), path).await.unwrap();
    node.write(&token(), path, &json!({}), &armed())
        .await
        .unwrap();
    let came = server.received_requests().await.unwrap();
    assert_eq!(came.len(), 3);
    assert!(came.iter().all(|request| request.url.path() == expected));
}

/// Trap 49.
#[tokio::test]
async fn rotation_never_calls_the_path_that_lost_the_shares() {
    use crate::RotationCall::{Authorize, Cancel, RestartVerification, Start, Verify};
    let (server, node) = answering(ResponseTemplate::new(204)).await;
    let (share, nonce, shares, threshold) = (&"share".into(), "nonce", 5, 3);
    for call in [
        Start { shares, threshold },
        Authorize { share, nonce },
        RestartVerification,
        Verify { share, nonce },
        Cancel,
    ] {
        node.rotate_keys(&token(), false, call, &armed())
            .await
            .unwrap();
    }
    let requests = server.received_requests().await.unwrap();
    let paths = requests
        .iter()
        .map(|it| it.url.path().strip_prefix("/v1/sys/rotate/root/"));
    assert_eq!(
        paths.collect::<Vec<_>>(),
        ["init", "update", "verify", "verify", "init"].map(Some)
    );
    assert_eq!(
        requests[0].body_json::<Value>().unwrap()["require_verification"],
        true
    );
}
