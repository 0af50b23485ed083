//! What clients do on the new cluster, and must find after `rollback --keep-writes`.

use serde_json::{Value, json};

/// Reads a path, or writes a body to it, as root. Returns `None` if the server refuses.
pub type Call<'a> = &'a dyn Fn(&str, Option<Value>) -> Option<Value>;

/// The root namespace, and nested ones.
pub const NAMESPACES: [&str; 3] = ["", "late/", "late/inner/"];

pub struct LaterWrites {
    revoked: Value,
    issued: Value,
    ciphertext: Value,
    namespaces: &'static [&'static str],
}

#[track_caller]
fn put(call: Call<'_>, path: &str, body: Value) -> Value {
    call(path, Some(body)).unwrap_or_else(|| panic!("cannot write {path}"))
}

fn issue_token(call: Call<'_>) -> Value {
    let made = put(call, "auth/token/create", json!({"policies": ["default"]}));
    json!({"token": made["auth"]["client_token"]})
}

impl LaterWrites {
    /// Makes a token and a transit key, before the migration.
    pub fn prepare(call: Call<'_>, namespaces: &'static [&'static str]) -> Self {
        put(call, "sys/mounts/cipher", json!({"type": "transit"}));
        put(call, "cipher/keys/orders", json!({"type": "aes256-gcm96"}));
        Self {
            revoked: issue_token(call),
            issued: Value::Null,
            ciphertext: Value::Null,
            namespaces,
        }
    }

    /// Writes, revokes, rotates and mounts.
    pub fn write(&mut self, call: Call<'_>) {
        put(call, "sys/rotate", json!({}));
        put(call, "auth/token/revoke", self.revoked.clone());
        self.issued = issue_token(call);
        put(call, "cipher/keys/orders/rotate", json!({}));
        let made = put(call, "cipher/encrypt/orders", json!({"plaintext": "aGk="}));
        self.ciphertext = json!({"ciphertext": made["data"]["ciphertext"]});
        for pair in self.namespaces.windows(2) {
            let name = pair[1][pair[0].len()..].trim_end_matches('/');
            put(
                call,
                &format!("{}sys/namespaces/{name}", pair[0]),
                json!({}),
            );
        }
        for (at, name) in self.list_mounts() {
            let mount = |kind| json!({"type": kind, "local": name == "near"});
            put(call, &format!("{at}sys/mounts/{name}"), mount("kv"));
            put(call, &format!("{at}{name}/a/b"), json!({"at": at}));
            put(call, &format!("{at}sys/auth/{name}"), mount("approle"));
            put(
                call,
                &format!("{at}auth/{name}/role/app"),
                json!({"token_ttl": 60}),
            );
        }
    }

    fn list_mounts(&self) -> impl Iterator<Item = (&str, &str)> {
        self.namespaces
            .iter()
            .flat_map(|at| [(*at, "near"), (*at, "wide")])
    }

    /// Asserts that a server on this storage has all of that.
    pub fn assert_kept(&self, call: Call<'_>, storage: &str) {
        let get = |path: String| call(&path, None).unwrap_or_else(|| panic!("no {path}"));
        let status = get("sys/seal-status".to_owned());
        assert!(
            status
                .to_string()
                .contains(&format!(r#""storage_type":"{storage}""#)),
            "{status}"
        );
        put(call, "auth/token/lookup", self.issued.clone());
        assert_eq!(call("auth/token/lookup", Some(self.revoked.clone())), None);
        let plain = put(call, "cipher/decrypt/orders", self.ciphertext.clone());
        assert_eq!(plain["data"]["plaintext"], "aGk=");
        for (at, name) in self.list_mounts() {
            assert_eq!(get(format!("{at}{name}/a/b"))["data"]["at"], at);
            assert_eq!(
                get(format!("{at}auth/{name}/role/app"))["data"]["token_ttl"],
                60
            );
        }
    }
}
