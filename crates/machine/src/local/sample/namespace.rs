//! Engines, policies, logins, tokens and secrets of a namespace: the root, or a child.

use std::time::Duration;

use serde_json::{Value, json};

use super::data::Sample;
use super::server::Server;
use baoctl_bao::Error as NodeError;
use baoctl_platform::{Error, Result, bail};

/// Child namespaces with their parents.
const CHILDREN: [(&str, &str); 4] = [
    ("", "sales"),
    ("sales/", "emea"),
    ("sales/emea/", "north"),
    ("", "research"),
];
const POLICIES: [(&str, &str); 2] = [
    (
        "sample-reader",
        "path \"secret/data/*\" {\n  capabilities = [\"read\"]\n}\n",
    ),
    (
        "sample-writer",
        "path \"legacy/*\" {\n  capabilities = [\"create\", \"read\", \"update\"]\n}\n",
    ),
];
/// The lifetime of tokens, longer than any rehearsal.
const TTL: &str = "720h";

/// Creates the child namespaces with their contents, and returns their paths.
pub(super) async fn create_children(server: &mut Server) -> Result<Vec<String>> {
    let mut paths = Vec::new();
    for (parent, name) in CHILDREN {
        let create = format!("{parent}sys/namespaces/{name}");
        server.put(&create, json!({})).await?;
        let path = format!("{parent}{name}/");
        fill_namespace(server, &path).await?;
        paths.push(path);
    }
    Ok(paths)
}

/// Fills a namespace, for example `sales/`; the root is empty.
pub(super) async fn fill_namespace(server: &mut Server, namespace: &str) -> Result<()> {
    let is_root = namespace.is_empty();
    let api = |path: &str| format!("{namespace}{path}");
    for (engine, body) in [
        ("secret", json!({"type": "kv", "options": {"version": "2"}})),
        // The server lists local mounts in tables of their own.
        ("legacy", json!({"type": "kv", "local": !is_root})),
        ("transit", json!({"type": "transit"})),
    ] {
        server.put(api("sys/mounts/") + engine, body).await?;
    }
    let policies = &POLICIES[..if is_root { 2 } else { 1 }];
    for (name, text) in policies {
        let path = api(&format!("sys/policies/acl/{name}"));
        server.put(&path, json!({"policy": text})).await?;
        server.sample(Sample::read(path, "/data/policy")).await?;
    }
    await_engine(server, &api("secret/data/first")).await?;
    for number in 0..4 {
        for engine in ["secret/data", "legacy"] {
            let value = json!({"password": format!("{namespace}{number}")});
            let path = api(&format!("{engine}/app-{number}"));
            server.samples.push(server.write_secret(path, value).await?);
        }
    }
    encrypt(server, &api("transit")).await?;

    let mut tokens = Vec::new();
    for method in &["approle", "near"][..if is_root { 1 } else { 2 }] {
        let body = json!({"type": "approle", "local": *method == "near"});
        server.put(api("sys/auth/") + method, body).await?;
        tokens.push(log_in(server, &api(&format!("auth/{method}"))).await?);
    }
    let names: Vec<&str> = policies.iter().map(|(name, _)| *name).collect();
    for body in [
        json!({"policies": names, "period": TTL}),
        json!({"policies": ["sample-reader"], "ttl": TTL}),
        json!({"policies": ["sample-reader"], "period": TTL, "no_parent": true}),
    ] {
        let create = Sample::write(api("auth/token/create"), body, "/auth/client_token");
        tokens.push(server.text(create).await?);
    }
    for token in tokens {
        for (path, pointer) in [
            ("auth/token/lookup-self", "/data/policies"),
            ("secret/data/app-0", "/data/data"),
        ] {
            let mut request = Sample::read(api(path), pointer);
            request.token = Some(token.clone());
            server.sample(request).await?;
        }
    }
    for table in ["sys/mounts", "sys/auth"] {
        let listed = server.record(Sample::read(api(table), "/data")).await?;
        let mounts = listed.value.iter().filter_map(Value::as_object);
        for name in mounts.flat_map(|it| it.keys()) {
            let pointer = format!("/data/{}/type", name.replace('/', "~1"));
            server.sample(Sample::read(api(table), &pointer)).await?;
        }
    }
    Ok(())
}

/// Waits until a new engine with versions takes a secret.
async fn await_engine(server: &Server, path: &str) -> Result<()> {
    // It answers 400 for a moment while it sets itself up.
    for _ in 0..2400 {
        match server.put(path, json!({"data": {}})).await {
            Err(Error::Node(NodeError::Status { status: 400, .. })) => {
                tokio::time::sleep(Duration::from_millis(50)).await;
            }
            other => return other,
        }
    }
    bail!("{path}: the engine still refuses secrets after 2 min")
}

/// Encrypts texts with several versions of two keys.
async fn encrypt(server: &mut Server, engine: &str) -> Result<()> {
    for (key, kind) in [("orders", "aes256-gcm96"), ("sealed", "chacha20-poly1305")] {
        let path = format!("{engine}/keys/{key}");
        server.put(&path, json!({"type": kind})).await?;
        for round in 0..3 {
            let plaintext = base64_simd::STANDARD.encode_to_string(format!("{key} {round}"));
            let body = json!({"plaintext": plaintext});
            let request =
                Sample::write(format!("{engine}/encrypt/{key}"), body, "/data/ciphertext");
            let body = json!({"ciphertext": server.text(request).await?});
            let request = Sample::write(format!("{engine}/decrypt/{key}"), body, "/data/plaintext");
            server.sample(request).await?;
            // Older ciphertexts then need the key's older versions.
            server.put(&format!("{path}/rotate"), json!({})).await?;
        }
    }
    Ok(())
}

/// Creates a role of an `AppRole` method, logs in and returns the token.
async fn log_in(server: &mut Server, method: &str) -> Result<String> {
    let role = format!("{method}/role/sample");
    let body = json!({"token_policies": ["sample-reader"], "token_ttl": TTL, "token_max_ttl": TTL});
    server.put(&role, body).await?;
    let role_id = Sample::read(format!("{role}/role-id"), "/data/role_id");
    let secret_id = Sample::write(format!("{role}/secret-id"), json!({}), "/data/secret_id");
    let body = json!({
        "role_id": server.text(role_id).await?,
        "secret_id": server.text(secret_id).await?,
    });
    let login = |pointer| Sample::write(format!("{method}/login"), body.clone(), pointer);
    server.sample(login("/auth/policies")).await?;
    server.text(login("/auth/client_token")).await
}

/// Creates an identity entity with an alias.
pub(super) async fn create_entity(server: &mut Server) -> Result<()> {
    let role_id = Sample::read("auth/approle/role/sample/role-id", "/data/role_id");
    let accessor = Sample::read("sys/auth", "/data/approle~1/accessor");
    let body = json!({"name": "sample-entity", "metadata": {"team": "sample"}});
    let create = Sample::write("identity/entity", body, "/data/id");
    let entity = server.text(create).await?;
    let alias = json!({
        // The login has created an entity for the role id itself.
        "name": format!("{}-second", server.text(role_id).await?),
        "canonical_id": entity,
        "mount_accessor": server.text(accessor).await?,
    });
    server.put("identity/entity-alias", alias).await?;
    let request = Sample::read("identity/entity/name/sample-entity", "/data/id");
    server.sample(request).await
}
