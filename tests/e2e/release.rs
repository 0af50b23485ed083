//! A release on file storage with data, and the checks after its migration.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use futures_util::{StreamExt, stream};
use reqwest::Method;
use serde_json::{Value, json};

use crate::api::{Api, pods, runtime};
use crate::cluster::{Cluster, cluster, wait_for};
use crate::helm::remove_global_objects;
use crate::operator::CommandOutput;

/// Properties of a release.
#[derive(Clone, Copy)]
pub struct Kind {
    /// Overlays of the values `standalone-file`.
    pub overlays: &'static [&'static str],
    pub name: &'static str,
    /// Name of the StatefulSet.
    pub fullname: &'static str,
    pub unseal_secret: &'static str,
    pub unseal_field: &'static str,
    pub shares: u32,
    pub threshold: u32,
    pub entries: usize,
    pub tls: bool,
    /// Driver of the release. With `manifests` it is made by `kubectl apply` instead of helm.
    pub driver: &'static str,
    /// Installed and migrated with helm 4 instead of helm 3.
    pub helm_4: bool,
}

impl Kind {
    pub fn helm(self) -> &'static Path {
        if self.helm_4 {
            &cluster().helm_4
        } else {
            &cluster().helm
        }
    }
}

pub const PLAIN: Kind = Kind {
    overlays: &[],
    name: "openbao",
    fullname: "openbao",
    unseal_secret: "openbao-unseal",
    unseal_field: "unseal-key",
    shares: 1,
    threshold: 1,
    entries: 300,
    tls: false,
    driver: "helm",
    helm_4: false,
};

pub struct Release {
    pub kind: Kind,
    pub namespace: String,
    pub token: String,
    pub cluster_id: String,
    /// Transit ciphertext of "hello".
    ciphertext: String,
    /// A token that is not root.
    app_token: String,
    /// The `baoctl` that the operator runs.
    pub program: std::ffi::OsString,
    /// Variables for `baoctl`.
    pub variables: Vec<(&'static str, std::ffi::OsString)>,
    /// The operator's directory: a kubeconfig with the least Role, and the files of the run.
    pub directory: tempfile::TempDir,
}

impl Release {
    /// Installs a release on file storage and fills it.
    pub fn install(case: &str, kind: Kind) -> Self {
        let namespace = Self::deploy(case, kind);
        Self::fill(namespace, &format!("{}-0", kind.fullname), kind)
    }

    /// Installs a release whose server is not initialised. Returns its namespace.
    pub fn deploy(case: &str, kind: Kind) -> String {
        let cluster = cluster();
        let namespace = format!("e2e-{case}");
        cluster.try_kubectl(&["delete", "namespace", &namespace, "--ignore-not-found"]);
        remove_global_objects(&namespace);
        cluster.renew_volumes();
        cluster.kubectl(&["create", "namespace", &namespace]);
        let empty = format!("--from-literal={}=", kind.unseal_field);
        cluster.kubectl(&[
            "-n",
            &namespace,
            "create",
            "secret",
            "generic",
            kind.unseal_secret,
            &empty,
        ]);
        if kind.tls {
            certificate(cluster, &namespace, kind);
        }
        crate::auto_unseal::start_seal(&namespace, kind);
        let chart = cluster.chart.display().to_string();
        let no_helm = kind.driver == "manifests";
        let verb = if no_helm { "template" } else { "install" };
        let mut args = vec![verb, kind.name, &chart, "-n", &namespace];
        let files: Vec<String> = std::iter::once("standalone-file")
            .filter(|_| !kind.overlays.contains(&"defaults"))
            .chain(kind.overlays.iter().copied())
            .map(|name| cluster.values(name).display().to_string())
            .collect();
        for file in &files {
            args.extend(["-f", file]);
        }
        let output = cluster.run_helm(kind.helm(), &args);
        if no_helm && kind.overlays.contains(&"ha-raft") {
            cluster.apply(&namespace, &output);
        } else if no_helm {
            cluster.apply(&namespace, &without_addresses(&output));
        }
        namespace
    }

    /// Initialises a server and writes data to it. The release's Secret gets its keys.
    pub fn fill(namespace: String, server: &str, kind: Kind) -> Self {
        wait_for("the source to run", || is_running(&namespace, server));
        let mut api = Api::open(&namespace, server, kind.tls, "");
        wait_for("the source to answer", || {
            api.seal_status()["initialized"].is_boolean()
        });
        let token = if kind.overlays.contains(&"initialize") {
            crate::auto_unseal::log_in(&api)
        } else {
            initialise(&api, &namespace, kind)
        };
        wait_for("the source to be active", || api.get("sys/health").0 == 200);
        api.set_token(&token);
        let (ciphertext, app_token) = seed(&api, kind.entries);
        let cluster_id = api.seal_status()["cluster_id"].as_str().unwrap().to_owned();
        let release = Self {
            kind,
            namespace,
            token,
            cluster_id,
            ciphertext,
            app_token,
            program: crate::operator::program(),
            variables: Vec::new(),
            directory: tempfile::tempdir().unwrap(),
        };
        release.least_role();
        release.write_ca_bundle();
        release
    }

    pub fn member(&self, ordinal: u32) -> String {
        format!("{}-{ordinal}", self.kind.fullname)
    }

    pub fn members(&self) -> [String; 3] {
        [0, 1, 2].map(|ordinal| self.member(ordinal))
    }

    pub fn api(&self, member: &str) -> Api {
        Api::open(&self.namespace, member, self.kind.tls, &self.token)
    }

    /// Returns the health status of a running member.
    pub fn health_status(&self, member: &str) -> Option<u16> {
        is_running(&self.namespace, member).then(|| self.api(member).get("sys/health").0)
    }

    pub fn kubectl(&self, args: &[&str]) -> String {
        let mut all = vec!["-n", &self.namespace];
        all.extend(args);
        cluster().kubectl(&all)
    }

    pub fn kubeconfig(&self) -> PathBuf {
        self.directory.path().join("kubeconfig")
    }

    /// Name of the only context in [`Release::kubeconfig`].
    pub fn context(&self) -> String {
        format!("operator-of-{}", self.namespace)
    }

    /// Writes a kubeconfig of a service account with the permissions of `docs/rbac.yaml`.
    fn least_role(&self) {
        let role = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/docs/rbac.yaml"))
            .unwrap();
        let user =
            "- apiGroup: rbac.authorization.k8s.io\n    kind: User\n    name: openbao-operator";
        let account = format!(
            "- kind: ServiceAccount\n    name: baoctl\n    namespace: {}",
            self.namespace
        );
        let namespace = format!("namespace: {}", self.namespace);
        self.kubectl(&["create", "serviceaccount", "baoctl"]);
        // Cluster-wide objects need their own names: another case may run at the same time.
        let role = role
            .replace(
                "name: baoctl\n",
                &format!("name: baoctl-{}\n", self.namespace),
            )
            .replace("namespace: openbao", &namespace)
            .replace("openbao-agent-injector-cfg", &self.webhook_name())
            .replace(user, &account);
        cluster().apply(&self.namespace, &role);
        crate::guard::apply_policy();
        let token = self.kubectl(&["create", "token", "baoctl", "--duration=1h"]);
        let admin: Value =
            serde_json::from_str(&cluster().kubectl(&["config", "view", "--raw", "-o", "json"]))
                .unwrap();
        let context = self.context();
        let own = json!({
            "apiVersion": "v1", "kind": "Config", "current-context": context,
            "clusters": [{"name": "it", "cluster": admin["clusters"][0]["cluster"]}],
            "users": [{"name": "operator", "user": {"token": token.trim()}}],
            "contexts": [{"name": context, "context": {"cluster": "it", "user": "operator"}}],
        });
        std::fs::write(self.kubeconfig(), own.to_string()).unwrap();
    }

    /// Runs a command with consent, while the operator may list no pods of other namespaces.
    pub fn run_without_right_to_list_clients(&self, args: &[&str]) -> CommandOutput {
        let role = format!("clusterrole/baoctl-{}", self.namespace);
        let rules = cluster().kubectl(&["get", &role, "-ojsonpath={.rules}"]);
        let rules: Vec<Value> = serde_json::from_str(&rules).unwrap();
        let set = |rules: Vec<&Value>| {
            let patch = json!({"rules": rules}).to_string();
            cluster().kubectl(&["patch", &role, "--type=merge", "-p", &patch]);
        };
        set(Vec::from_iter(
            rules.iter().filter(|it| it["resources"][0] != "pods"),
        ));
        let output = self.run(&self.with_consent(args));
        set(rules.iter().collect());
        output
    }

    /// Expects that a server is unsealed on Raft, with the source's data and identity.
    pub fn verify_member(&self, member: &str) {
        let mut api = self.api(member);
        let status = api.seal_status();
        assert_eq!(status["storage_type"], "raft", "{member}");
        assert_eq!(status["sealed"], false, "{member}");
        assert_eq!(status["cluster_id"], self.cluster_id.as_str(), "{member}");
        for entry in [0, self.kind.entries / 2, self.kind.entries - 1] {
            let (code, answer) = api.get(&format!("secret/app/{entry}"));
            assert_eq!((code, &answer["data"]), (200, &value(entry)), "{member}");
        }
        let plain = api.put(
            "transit/decrypt/key",
            &json!({"ciphertext": self.ciphertext}),
        );
        assert_eq!(plain["data"]["plaintext"], "aGVsbG8=", "{member}");
        api.set_token(&self.app_token);
        assert_eq!(api.get("secret/app/1").0, 200, "{member}");
    }

    /// Expects all data on each of three voters, in the same cluster.
    pub fn verify(&self) {
        let mut leaders = 0;
        for member in self.members() {
            self.verify_member(&member);
            leaders += u32::from(self.api(&member).get("sys/health").0 == 200);
        }
        assert_eq!(leaders, 1);
        let peers = self
            .api(&self.member(0))
            .get("sys/storage/raft/configuration")
            .1;
        let servers = peers["data"]["config"]["servers"].as_array().unwrap();
        assert_eq!(
            servers.iter().filter(|it| it["voter"] == true).count(),
            3,
            "{peers}"
        );
        let secret = self.kubectl(&["get", "secrets", "-o", "name"]);
        assert!(
            !secret.contains("stash") && !secret.contains("temporary"),
            "{secret}"
        );
        let pods = self.kubectl(&[
            "get",
            "pods",
            "-l",
            "app.kubernetes.io/managed-by=baoctl",
            "-o",
            "name",
        ]);
        assert_eq!(pods.trim(), "", "the run removes its pods");
    }

    /// Expects that the live objects match the helm release.
    pub fn expect_objects_of_helm(&self) {
        let manifest = cluster().helm(&["get", "manifest", self.kind.name, "-n", &self.namespace]);
        let file = tempfile::NamedTempFile::new().unwrap();
        // The injector changes its webhook.
        let mut objects: Vec<&str> = manifest.split("\n---\n").collect();
        objects.retain(|it| !it.contains("kind: MutatingWebhookConfiguration"));
        std::fs::write(file.path(), objects.join("\n---\n")).unwrap();
        let path = file.path().to_str().unwrap();
        cluster().kubectl(&["diff", "-n", &self.namespace, "-f", path]);
    }

    /// Expects three members as the helm release describes them.
    pub fn expect_helm_agrees(&self) {
        self.expect_objects_of_helm();
        let mut status = Value::Null;
        wait_for("three ready members", || {
            let set = ["get", "statefulset", self.kind.fullname, "-o", "json"];
            status = serde_json::from_str(&self.kubectl(&set)).unwrap();
            status["status"]["readyReplicas"] == 3
        });
        // With OnDelete the controller calls no revision current by itself: each pod's own label tells.
        let path = "jsonpath={.items[*].metadata.labels.controller-revision-hash}";
        let selector = format!(
            "apps.kubernetes.io/pod-index,app.kubernetes.io/instance={}",
            self.kind.name
        );
        let made_from = self.kubectl(&["get", "pods", "-l", &selector, "-o", path]);
        let wanted = status["status"]["updateRevision"].as_str().unwrap();
        assert_eq!(made_from, [wanted; 3].join(" "));
        let service = format!("{}-active", self.kind.fullname);
        let path = "jsonpath={.subsets[*].addresses[*].ip}";
        wait_for("one endpoint of the active Service", || {
            let active = self.kubectl(&["get", "endpoints", &service, "-o", path]);
            active.split_whitespace().count() == 1
        });
    }

    /// Expects that the hook unseals restarted pods, and that a member leads after each.
    pub fn expect_hook_unseals(&self) {
        let health = |member: String| self.health_status(&member);
        for member in self.members() {
            self.kubectl(&["delete", "pod", &member]);
            wait_for(&format!("the hook to unseal {member}"), || {
                // 200 leads, 429 and 473 are standbys. Without a leader those serve nothing.
                let found = self.members().map(health);
                found.contains(&Some(200))
                    && found.iter().all(|it| matches!(it, Some(200 | 429 | 473)))
            });
        }
    }

    /// Returns the storage of the source.
    fn storage(&self) -> &'static str {
        if self.kind.overlays.contains(&"pebbledb") {
            "pebbledb"
        } else {
            "file"
        }
    }

    /// Expects that the source serves from its old storage.
    pub fn expect_unchanged_source(&self) {
        let api = self.api(&self.member(0));
        let status = api.seal_status();
        assert_eq!(
            (&status["storage_type"], &status["sealed"]),
            (&json!(self.storage()), &json!(false))
        );
        assert_eq!(status["cluster_id"], self.cluster_id.as_str());
        for entry in 0..self.kind.entries.min(20) {
            assert_eq!(
                api.get(&format!("secret/app/{entry}")).1["data"],
                value(entry)
            );
        }
    }
}

impl Drop for Release {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let cluster = cluster();
            let mut seen = String::new();
            for args in [
                &["get", "pods", "-o", "wide"][..],
                &["get", "events", "--sort-by=.lastTimestamp"],
            ] {
                let mut all = vec!["-n", &self.namespace];
                all.extend(args);
                let _ = writeln!(seen, "{}", cluster.try_kubectl(&all).unwrap_or_default());
            }
            for member in self.members() {
                let log =
                    cluster.try_kubectl(&["-n", &self.namespace, "logs", &member, "--tail=15"]);
                let _ = writeln!(seen, "{member}:\n{}", log.unwrap_or_default());
            }
            eprintln!("{seen}");
        }
        if std::env::var_os("BAOCTL_E2E_KEEP").is_none() {
            cluster().try_kubectl(&["delete", "namespace", &self.namespace, "--wait=false"]);
            remove_global_objects(&self.namespace);
            let (own, kinds) = (
                format!("baoctl-{}", self.namespace),
                "clusterrole,clusterrolebinding",
            );
            cluster().try_kubectl(&["delete", "--ignore-not-found", kinds, &own, &self.context()]);
        }
    }
}

/// Initialises and unseals a server, and writes its keys into the Secret. Returns the root token.
fn initialise(api: &Api, namespace: &str, kind: Kind) -> String {
    let shape = if api.seal_status()["recovery_seal"] == true {
        json!({"recovery_shares": kind.shares, "recovery_threshold": kind.threshold})
    } else {
        json!({"secret_shares": kind.shares, "secret_threshold": kind.threshold})
    };
    let init = api.put("sys/init", &shape);
    let shares = init["keys_base64"].as_array().into_iter().flatten();
    let shares: Vec<&str> = shares.map(|it| it.as_str().unwrap()).collect();
    let token = init["root_token"].as_str().unwrap().to_owned();
    let data = json!({"stringData": {kind.unseal_field: shares.join("\n"), "root-token": token}})
        .to_string();
    cluster().kubectl(&[
        "-n",
        namespace,
        "patch",
        "secret",
        kind.unseal_secret,
        "-p",
        &data,
    ]);
    for share in shares.iter().take(kind.threshold as usize) {
        api.put("sys/unseal", &json!({"key": share}));
    }
    token
}

/// Removes both addresses: a server on file storage needs none.
fn without_addresses(manifest: &str) -> String {
    let mut lines = manifest.lines();
    let mut kept = String::new();
    while let Some(line) = lines.next() {
        if line.contains("name: BAO_API_ADDR") || line.contains("name: BAO_CLUSTER_ADDR") {
            // Its value.
            lines.next();
        } else {
            kept = kept + line + "\n";
        }
    }
    kept
}

/// True if the pod's server has started and is not stopping.
pub fn is_running(namespace: &str, pod: &str) -> bool {
    let pod = json!(runtime().block_on(pods(namespace).get(pod)).ok());
    pod["status"]["containerStatuses"][0]["state"]["running"].is_object()
        && pod["metadata"]["deletionTimestamp"].is_null()
}

fn value(entry: usize) -> Value {
    json!({"of": entry.to_string(), "text": "x".repeat(40 + entry % 200)})
}

/// Writes entries, a transit key, a policy and a token with that policy.
fn seed(api: &Api, entries: usize) -> (String, String) {
    api.put("sys/mounts/secret", &json!({"type": "kv"}));
    api.put("sys/mounts/transit", &json!({"type": "transit"}));
    api.put("transit/keys/key", &json!({}));
    api.put("sys/policies/acl/app", &json!({"policy": "path \"secret/*\" { capabilities = [\"read\", \"update\", \"create\"] }"}));
    let token = api.put(
        "auth/token/create",
        &json!({"policies": ["app"], "ttl": "12h"}),
    );
    let cipher = api.put("transit/encrypt/key", &json!({"plaintext": "aGVsbG8="}));
    runtime().block_on(async {
        stream::iter(0..entries)
            .for_each_concurrent(16, |entry| async move {
                let (status, answer) = api
                    .send(
                        Method::POST,
                        &format!("secret/app/{entry}"),
                        Some(&value(entry)),
                    )
                    .await;
                assert_eq!(status, 204, "{answer}");
            })
            .await;
    });
    let text = |it: &Value| it.as_str().unwrap().to_owned();
    (
        text(&cipher["data"]["ciphertext"]),
        text(&token["auth"]["client_token"]),
    )
}

/// Creates a certificate for the servers of a release, with its own authority.
fn certificate(cluster: &Cluster, namespace: &str, kind: Kind) {
    let fullname = kind.fullname;
    let directory = tempfile::tempdir().unwrap();
    let script = r#"
        openssl ecparam -genkey -name secp521r1 -noout -out ca.key
        openssl req -x509 -new -key ca.key -subj /CN=ca -days 2 -out ca.crt
        openssl ecparam -genkey -name secp521r1 -noout -out tls.key
        openssl req -new -key tls.key -subj /CN=openbao -out tls.csr
        printf 'subjectAltName=%s\nextendedKeyUsage=serverAuth\n' "$1" > ext
        openssl x509 -req -in tls.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 2 -extfile ext -out tls.crt
    "#;
    // The wildcard that charts tell users to make has two labels behind the star, which not every client accepts.
    let mut names = format!("DNS:*.{fullname}-internal,DNS:localhost,IP:127.0.0.1");
    for ordinal in 0..3 {
        let _ = write!(names, ",DNS:{fullname}-{ordinal}.{fullname}-internal");
    }
    if kind.overlays.contains(&"tls-of-service") {
        names = format!("DNS:{fullname}.{namespace}.svc,IP:127.0.0.1");
    }
    let output = std::process::Command::new("sh")
        .args(["-ec", script, "sh", &names])
        .current_dir(directory.path())
        .output()
        .unwrap();
    crate::cluster::expect_success(&output, "openssl");
    let file = |name: &str| format!("--from-file={}", directory.path().join(name).display());
    cluster.kubectl(&[
        "-n",
        namespace,
        "create",
        "secret",
        "generic",
        "openbao-tls",
        &file("ca.crt"),
        &file("tls.crt"),
        &file("tls.key"),
    ]);
}
