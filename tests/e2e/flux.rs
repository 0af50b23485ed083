//! A release that Flux runs from a Git repository, with Flux's own controllers.

use std::cell::Cell;
use std::path::PathBuf;
use std::process::Command;

use serde_json::{Value, json};

use crate::addresses::{PAYMENTS, expect_only_serving_endpoints, find_service_in};
use crate::client::{Client, IMAGE};
use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::guard::{OTHER_STORAGE, list_pods};
use crate::migration::{MIGRATE, verify_migration};
use crate::reading_client::ReadingClient;
use crate::release::{Kind, PLAIN, Release};
use crate::rollback::expect_rolled_back;

/// Objects beside the release, of the kinds that a platform has. `NAMESPACE` is the release's.
const OBJECTS: &str = include_str!("flux.yaml");
const KUSTOMIZATION: &str = "\
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - openbao/helm-release.yaml
  - openbao/objects.yaml
  - openbao/unseal.yaml
  - secrets/store.yaml
  - secrets/app.yaml
  - secrets/generator.yaml
  - secrets/credentials.yaml
patches:
  - path: patches/helm-release.yaml
    target: {kind: HelmRelease}
";

/// How Flux corrects the release, and what it patches in the objects of the chart.
const PATCH: &str = "  driftDetection: {mode: enabled}
  upgrade:
    remediation: {retries: 3, remediateLastFailure: true}
  commonMetadata: {labels: {tier: base}, annotations: {owner: security}}
  postRenderers:
    - kustomize:
        patches:
          - target: {kind: StatefulSet}
            patch: |
              apiVersion: apps/v1
              kind: StatefulSet
              metadata:
                name: openbao
                annotations:
                  team: platform
";

/// A policy that three members do not fulfil.
const POLICY: &str = "
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: e2e-replicas
spec:
  matchConstraints:
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets]}
  validations:
    - {expression: object.spec.replicas >= 5, message: five replicas at least}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: e2e-replicas
spec:
  policyName: e2e-replicas
  validationActions: [Deny]
  matchResources:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: e2e-flux}}
";

/// A repository whose Kustomization makes the `HelmRelease`.
pub struct Platform {
    pub release: Release,
    /// The namespace of the `HelmRelease`, where Flux also keeps helm's record.
    flux: String,
    /// True if External Secrets is among the clients.
    has_external_secrets: bool,
}

impl Platform {
    /// Installs a release and lets Flux take it over, by a `HelmRelease` in this namespace.
    fn install(case: &str, flux: Option<&str>, kind: Kind) -> Self {
        let release = Release::install(case, kind);
        cluster().fault(&["controllers", "start"]);
        Self::take_over(release, flux, true)
    }

    /// Installs such a release without External Secrets.
    pub fn install_flux_only(case: &str) -> Self {
        let release = Release::install(case, PLAIN);
        cluster().fault(&["controllers", "flux"]);
        Self::take_over(release, None, false)
    }

    fn take_over(release: Release, flux: Option<&str>, has_external_secrets: bool) -> Self {
        let flux = flux.unwrap_or(&release.namespace).to_owned();
        let mut platform = Self {
            release,
            flux,
            has_external_secrets,
        };
        let key = platform.release.directory.path().join("age.key");
        let path = std::env::join_paths(
            [&cluster().sops, &cluster().kubectl]
                .map(|it| it.parent().unwrap().to_owned())
                .into_iter()
                .chain(std::env::split_paths(&std::env::var_os("PATH").unwrap())),
        );
        platform.release.variables = vec![
            ("SOPS_AGE_KEY_FILE", key.into()),
            ("PATH", path.unwrap()),
            ("GIT_AUTHOR_NAME", "test".into()),
            ("GIT_AUTHOR_EMAIL", "test@example.org".into()),
            ("GIT_COMMITTER_NAME", "test".into()),
            ("GIT_COMMITTER_EMAIL", "test@example.org".into()),
        ];
        platform.write_repository();
        if platform.flux != platform.release.namespace {
            platform.move_record();
        }
        platform.create_sources();
        platform.await_ready();
        platform
    }

    /// Lets Flux install the release with its record elsewhere, where baoctl may do the least.
    fn move_record(&self) {
        let Self { release, flux, .. } = self;
        release.kubectl(&["delete", "secret", "-l", "owner=helm"]);
        cluster().try_kubectl(&["delete", "namespace", flux, "--ignore-not-found"]);
        cluster().kubectl(&["create", "namespace", flux]);
        let account = format!("--serviceaccount={}:baoctl", release.namespace);
        for (role, verbs, resource) in [
            ("baoctl-record", "get,list,create,update,delete", "secrets"),
            (
                "baoctl-flux",
                "get,patch",
                "helmreleases.helm.toolkit.fluxcd.io",
            ),
        ] {
            let verbs = format!("--verb={verbs}");
            let resource = format!("--resource={resource}");
            let bound = format!("--role={role}");
            cluster().kubectl(&["-n", flux, "create", "role", role, &verbs, &resource]);
            cluster().kubectl(&["-n", flux, "create", "rolebinding", role, &bound, &account]);
        }
    }

    pub fn root(&self) -> PathBuf {
        self.release.directory.path().join("repository")
    }

    pub fn git(&self, arguments: &[&str]) -> String {
        let mut command = Command::new("git");
        let variables = self.release.variables.iter();
        command
            .current_dir(self.root())
            .args(arguments)
            .envs(variables.map(|(name, value)| (name, value)));
        let what = format!("git {}", arguments.join(" "));
        expect_success(&command.output().unwrap(), &what)
    }

    /// Runs a program with the variables of `baoctl`.
    pub fn shell(&self, script: &str) -> String {
        let mut command = cluster().shell(script);
        let variables = self
            .release
            .variables
            .iter()
            .map(|(name, value)| (name, value));
        command.current_dir(self.root()).envs(variables);
        expect_success(&command.output().unwrap(), script)
    }

    /// Writes the unseal Secret of the release, encrypted as in a real repository.
    fn write_secret(&self) {
        let namespace = &self.release.namespace;
        let key =
            self.release
                .kubectl(&["get", "secret", "openbao-unseal", "-o", "jsonpath={.data}"]);
        let secret = json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "openbao-unseal", "namespace": namespace},
            "data": serde_json::from_str::<Value>(&key).unwrap()});
        std::fs::write(self.root().join("secret.json"), secret.to_string()).unwrap();
        self.shell(
            "age-keygen -o \"$SOPS_AGE_KEY_FILE\" 2>public
             recipient=$(grep -o 'age1.*' public)
             sops encrypt --age \"$recipient\" --encrypted-regex '^data$' --output-type yaml secret.json \
               > infrastructure/openbao/unseal.yaml
             rm secret.json public",
        );
        let key = format!(
            "--from-file=age.agekey={}",
            self.release.directory.path().join("age.key").display()
        );
        self.release
            .kubectl(&["create", "secret", "generic", "sops-age", &key]);
    }

    fn write_repository(&self) {
        let namespace = &self.release.namespace;
        let values = cluster().helm(&["get", "values", "openbao", "-n", namespace, "-o", "yaml"]);
        let values: String = values
            .lines()
            .flat_map(|line| ["    ", line, "\n"])
            .collect();
        let values = values.replacen(
            "    server:\n",
            "    server:\n      ha:\n        replicas: ${openbao_replicas:=1}\n",
            1,
        );
        let flux = &self.flux;
        let target = if flux == namespace {
            String::new()
        } else {
            format!("  releaseName: openbao\n  targetNamespace: {namespace}\n")
        };
        let release = format!(
            "apiVersion: helm.toolkit.fluxcd.io/v2\nkind: HelmRelease\nmetadata:\n  name: openbao\n  namespace: {flux}\nspec:\n  \
             interval: 1m\n{target}  chartRef:\n    kind: HelmChart\n    name: openbao\n    namespace: {namespace}\n{PATCH}  \
             values:\n{values}"
        );
        let variables = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: variables\n  namespace: {namespace}\ndata:\n  openbao_replicas: \"1\"\n"
        );
        let server = format!("http://openbao.{namespace}.svc.cluster.local:8200");
        let auth = json!({"tokenSecretRef": {"name": "openbao-unseal", "key": "root-token"}});
        let store = json!({"apiVersion": "external-secrets.io/v1beta1", "kind": "SecretStore",
            "metadata": {"name": "openbao", "namespace": namespace},
            "spec": {"provider": {"vault": {"server": server, "path": "secret", "version": "v1", "auth": auth}}}});
        let synced = json!({"apiVersion": "external-secrets.io/v1beta1", "kind": "ExternalSecret",
            "metadata": {"name": "app", "namespace": namespace}, "spec": {
                "refreshInterval": "1h", "secretStoreRef": {"name": "openbao"}, "target": {"name": "app"},
                "data": [{"secretKey": "text", "remoteRef": {"key": "app/1", "property": "text"}}]}});
        let generator = "generators.external-secrets.io/v1alpha1";
        let credentials = json!({"apiVersion": generator, "kind": "VaultDynamicSecret",
            "metadata": {"name": "credentials", "namespace": namespace},
            "spec": {"path": "secret/app/1", "provider": {"server": server, "auth": auth}}});
        let reference =
            json!({"apiVersion": generator, "kind": "VaultDynamicSecret", "name": "credentials"});
        let generated = json!({"apiVersion": "external-secrets.io/v1beta1", "kind": "ExternalSecret",
            "metadata": {"name": "credentials", "namespace": namespace}, "spec": {
                "refreshInterval": "1h", "target": {"name": "credentials"},
                "dataFrom": [{"sourceRef": {"generatorRef": reference}}]}});
        let has_defaults = self.release.kind.overlays.contains(&"defaults");
        let objects = if has_defaults { PAYMENTS } else { OBJECTS };
        let kustomizations = Self::kustomizations()
            .map(|it| it.to_string())
            .join("\n---\n");
        for (file, text) in [
            ("flux/kustomizations.yaml", kustomizations),
            ("clusters/test/variables.yaml", variables),
            ("infrastructure/openbao/helm-release.yaml", release),
            (
                "infrastructure/openbao/objects.yaml",
                objects.replace("NAMESPACE", namespace),
            ),
            (
                "infrastructure/patches/helm-release.yaml",
                "- op: add\n  path: /spec/values/server/logLevel\n  value: info\n".to_owned(),
            ),
            (
                "infrastructure/kustomization.yaml",
                KUSTOMIZATION.to_owned(),
            ),
            ("infrastructure/secrets/store.yaml", store.to_string()),
            ("infrastructure/secrets/app.yaml", synced.to_string()),
            (
                "infrastructure/secrets/generator.yaml",
                credentials.to_string(),
            ),
            (
                "infrastructure/secrets/credentials.yaml",
                generated.to_string(),
            ),
        ] {
            let path = self.root().join(file);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        if !self.has_external_secrets {
            self.shell("rm -r infrastructure/secrets; sed -i '/- secrets/d' infrastructure/kustomization.yaml");
        }
        self.write_secret();
        self.git(&["init", "--quiet", "--initial-branch=main"]);
        self.git(&["add", "--all"]);
        self.git(&["commit", "--quiet", "--message=all"]);
    }

    /// Returns the Kustomizations, which the repository has as well.
    fn kustomizations() -> [Value; 2] {
        let source = json!({"kind": "GitRepository", "name": "platform"});
        let kustomization = |name: &str, path: &str, more: Value| {
            let mut spec = json!({"interval": "1m", "retryInterval": "5s", "prune": true, "path": path, "sourceRef": source,
                "suspend": false});
            spec.as_object_mut()
                .unwrap()
                .extend(more.as_object().unwrap().clone());
            json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": name}, "spec": spec})
        };
        let variables = json!({"substituteFrom": [{"kind": "ConfigMap", "name": "variables"}]});
        [
            kustomization("variables", "./clusters/test", json!({})),
            kustomization(
                "infrastructure",
                "./infrastructure",
                json!({"dependsOn": [{"name": "variables"}], "wait": true,
                "timeout": "3m", "postBuild": variables,
                "decryption": {"provider": "sops", "secretRef": {"name": "sops-age"}}}),
            ),
        ]
    }

    fn create_sources(&self) {
        let source = json!({"kind": "GitRepository", "name": "platform"});
        let namespace = &self.release.namespace;
        // The parent of the Kustomizations writes them again each few seconds.
        let root = json!({"apiVersion": "kustomize.toolkit.fluxcd.io/v1", "kind": "Kustomization", "metadata": {"name": "root"},
            "spec": {"interval": "5s", "prune": false, "path": "./flux", "sourceRef": source, "targetNamespace": namespace}});
        let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
            {"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "GitRepository", "metadata": {"name": "platform"},
                "spec": {"interval": "1m", "url": "https://example.org/platform"}},
            {"apiVersion": "source.toolkit.fluxcd.io/v1", "kind": "HelmChart", "metadata": {"name": "openbao"},
                "spec": {"interval": "1m", "chart": "openbao", "sourceRef": source}},
            root,
        ]});
        cluster().apply(namespace, &objects.to_string());
        let directory = self.release.directory.path();
        let packed = cluster().helm(&[
            "package",
            cluster().chart.to_str().unwrap(),
            "-d",
            directory.to_str().unwrap(),
        ]);
        let chart = packed.trim().rsplit(' ').next().unwrap();
        cluster().fault(&["publish", "helmchart", namespace, "openbao", chart]);
        self.publish();
    }

    /// Makes the current commit what Flux sees.
    pub fn publish(&self) {
        let root = self.root();
        cluster().fault(&[
            "publish",
            "gitrepository",
            &self.release.namespace,
            "platform",
            root.to_str().unwrap(),
        ]);
    }

    pub fn get(&self, object: &str) -> Value {
        let is_of_flux = object.starts_with("helmrelease/");
        let namespace = if is_of_flux {
            &self.flux
        } else {
            &self.release.namespace
        };
        let found = cluster().try_kubectl(&["-n", namespace, "get", object, "-o", "json"]);
        found.map_or(Value::Null, |it| serde_json::from_str(&it).unwrap())
    }

    pub fn await_ready(&self) {
        let flux = ["kustomization/infrastructure", "helmrelease/openbao"];
        let synced = ["externalsecret/app", "externalsecret/credentials"];
        let synced = synced.into_iter().filter(|_| self.has_external_secrets);
        for object in flux.into_iter().chain(synced) {
            wait_for(&format!("{object} to be ready"), || {
                let object = self.get(object);
                let conditions = object["status"]["conditions"]
                    .as_array()
                    .cloned()
                    .unwrap_or_default();
                let is_ready = conditions
                    .iter()
                    .any(|it| it["type"] == "Ready" && it["status"] == "True");
                // External Secrets does not count generations.
                let seen = &object["status"]["observedGeneration"];
                is_ready && (seen.is_null() || *seen == object["metadata"]["generation"])
            });
        }
    }

    /// Starts a Deployment whose pod ends when the server cannot be used.
    fn start_workload(&self) {
        let server = format!(
            "http://openbao.{}.svc.cluster.local:8200",
            self.release.namespace
        );
        let script =
            "until bao status; do sleep 1; done; while bao status; do sleep 1; done; exit 1";
        let container = json!({"name": "api", "image": IMAGE, "command": ["/bin/sh", "-c", script],
            "envFrom": [{"configMapRef": {"name": "api"}}]});
        let labels = json!({"app": "api"});
        let pod = json!({"metadata": {"labels": labels},
            "spec": {"terminationGracePeriodSeconds": 0, "containers": [container]}});
        let objects = json!({"apiVersion": "v1", "kind": "List", "items": [
            {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "api"}, "data": {"BAO_ADDR": server}},
            {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": "api"},
                "spec": {"selector": {"matchLabels": labels}, "template": pod}}]});
        cluster().apply(&self.release.namespace, &objects.to_string());
        self.release
            .kubectl(&["rollout", "status", "deployment/api", "--timeout=60s"]);
    }

    pub fn are_suspended(&self) -> [bool; 2] {
        ["kustomization/infrastructure", "helmrelease/openbao"]
            .map(|it| self.get(it)["spec"]["suspend"] == true)
    }

    /// Returns the release to Flux before Flux has the merge, and changes the release afterwards.
    fn land_with_drift(&self, land: &[&str]) {
        let (is_published, is_changed) = (Cell::new(false), Cell::new(false));
        let hear = |event: &Value| {
            let what = event["what"].as_str().unwrap_or_default();
            if what.starts_with("Git to have what runs") && !is_published.replace(true) {
                assert!(what.contains("HelmRelease openbao"), "{what}");
                assert_eq!(self.are_suspended(), [false, true]);
                self.publish();
            }
            if what.starts_with("changes of the release") && !is_changed.replace(true) {
                let data = self.get("configmap/openbao-config")["data"].to_string();
                let data = data.replace("storage \\\"raft\\\"", "storage \\\"file\\\"");
                let patch = format!("{{\"data\":{data}}}");
                let patch = ["--type=merge", "-p", &patch];
                let object = ["patch", "configmap", "openbao-config"];
                crate::guard::lift(&self.release);
                self.release.kubectl(&[object, patch].concat());
            }
        };
        let changed = self.release.run_with_listener(land, hear).expect(1);
        let why = "Flux or Argo CD changed the release. baoctl suspended them";
        assert!(changed.text.contains(why), "{}", changed.text);
        assert_eq!(self.are_suspended(), [true, true]);
        let map = self.get("configmap/openbao-config").to_string();
        assert!(map.contains("storage \\\"raft\\\""), "{map}");
    }

    fn pods(&self) -> String {
        self.release
            .kubectl(&["get", "pods", "-o", "jsonpath={.items[*].metadata.uid}"])
    }
}

/// Flux runs the release before and after: the change is merged, and no pod restarts. The repository
/// of another cluster is refused before anything changes. What Flux changes later is changed back, and
/// the release can still be rolled back.
pub fn full_flux_takes_the_release_back_after_the_merge() -> Figures {
    let platform = Platform::install("flux", None, PLAIN);
    platform.start_workload();
    let release = &platform.release;
    let root = platform.root();
    let repository = ["--repo", root.to_str().unwrap()];
    let migrate = [&MIGRATE[..], &repository].concat();
    let variables = root.join("clusters/test/variables.yaml");
    let other = std::fs::read_to_string(&variables).unwrap();
    std::fs::write(&variables, other.replace("\"1\"", "\"5\"")).unwrap();
    platform.shell(
        r#"sops set infrastructure/openbao/unseal.yaml '["data"]["unseal-key"]' '"b3RoZXI="'"#,
    );
    platform.git(&["commit", "--quiet", "--all", "--message=other"]);
    let refused = release.run(&release.with_consent(&migrate)).expect(5);
    for words in [
        "spec.values.server.ha.replicas",
        "5 replicas instead of 3",
        "unseal.yaml has another unseal-key than the cluster",
    ] {
        assert!(refused.text.contains(words), "{}", refused.text);
    }
    assert_eq!(platform.are_suspended(), [false, false]);
    platform.git(&["reset", "--quiet", "--hard", "HEAD~1"]);

    let forbid = |event: &Value| {
        if event["event"] == "action-started" && event["action"] == "sync-clients" {
            cluster().apply(&release.namespace, POLICY);
        }
    };
    let output = release.run_with_listener(&release.with_consent(&migrate), forbid);
    let output = output.expect(0);
    let policies = "validatingadmissionpolicy,validatingadmissionpolicybinding";
    cluster().kubectl(&["delete", policies, "e2e-replicas"]);
    for words in [
        "the cluster refuses every change of the StatefulSet",
        "five replicas at least",
        "has the key of the cluster",
        "the chart renders the release on Raft",
        "3 of 3 clients use the Service openbao",
    ] {
        assert!(output.text.contains(words), "{}", output.text);
    }
    let clients = output.finished("sync-clients");
    assert!(
        clients.starts_with("all 3 clients are healthy"),
        "{clients}"
    );
    let failed = "Deployment e2e-flux/api failed at least";
    assert!(clients.contains(failed), "{clients}");
    let figures = verify_migration(release, &output);
    // The parent of the Kustomization has `suspend: false`.
    let resumed = "was resumed during the run";
    assert!(!output.text.contains(resumed), "{}", output.text);
    assert_eq!(platform.are_suspended(), [true, true]);
    let team = || platform.get("statefulset/openbao")["metadata"]["annotations"]["team"].clone();
    assert_eq!(team(), "platform", "the patch of the HelmRelease stays");

    let land = [&["land", "--watch", "20s"], &repository[..]].concat();
    let land = release.with_consent(&land);
    let early = release.run(&land).expect(1);
    assert!(early.text.contains("exists already"), "{}", early.text);
    let branch = platform.git(&["branch", "--list", "--format=%(refname:short)", "baoctl/*"]);
    platform.git(&["merge", "--quiet", branch.trim()]);
    platform.land_with_drift(&land);
    let pods = platform.pods();
    let landed = release.run(&land).expect(0);
    let returned = landed.finished("return-to-source");
    assert!(returned.starts_with("resumed: "), "{returned}");
    let end = "; no server restarted";
    assert!(returned.ends_with(end), "{returned}");
    assert_eq!(platform.are_suspended(), [false, false]);
    platform.await_ready();
    assert_eq!(platform.pods(), pods, "no pod restarts");
    release.verify();
    assert_eq!(team(), "platform");
    let job = platform.get("job/vault-config")["spec"]["template"].to_string();
    let first = "http://openbao-0.openbao-internal.e2e-flux.";
    assert!(job.contains(first), "{job}");
    let policy = platform.get("networkpolicy/baoctl-openbao");
    assert!(policy.is_object(), "an old commit would close the ports");

    let back = ["rollback", "--lose-writes"];
    release.run(&release.with_consent(&back)).expect(0);
    let early = release.run(&land).expect(5);
    assert!(early.text.contains("git revert"), "{}", early.text);
    assert_eq!(platform.are_suspended(), [true, true]);
    expect_rolled_back(release);
    platform.git(&["revert", "--no-edit", "HEAD"]);
    platform.publish();
    release.run(&land).expect(0);
    assert_eq!(platform.are_suspended(), [false, false]);
    assert_eq!(
        release.api(&release.member(0)).seal_status()["storage_type"],
        "file"
    );
    figures
}

/// A rollback returns the release to Flux as it was, also if Flux keeps its record in another
/// namespace, and if something resumes Flux during the run.
pub fn full_flux_keeps_the_release_after_a_rollback() -> Figures {
    let kind = Kind {
        helm_4: true,
        ..PLAIN
    };
    let platform = Platform::install("flux-back", Some("e2e-flux-system"), kind);
    let release = &platform.release;
    let until = [&MIGRATE[..], &["--until", "join"]].concat();
    let resume = |event: &Value| {
        if event["event"] == "action-started" && event["action"] == "copy-sealed-data" {
            let patch = json!({"spec": {"suspend": false}}).to_string();
            let patch = [
                "patch",
                "helmrelease",
                "openbao",
                "--type=merge",
                "-p",
                &patch,
            ];
            cluster().kubectl(&[&["-n", &platform.flux], &patch[..]].concat());
        }
    };
    let output = release.run_with_listener(&release.with_consent(&until), resume);
    let output = output.expect(9);
    let resumed = "was resumed during the run; suspending it again";
    assert!(output.text.contains(resumed), "{}", output.text);
    assert_eq!(platform.are_suspended(), [true, true]);
    let set = platform.get("statefulset/openbao");
    assert_eq!(set["metadata"]["annotations"]["team"], "platform");
    assert_eq!(set["metadata"]["annotations"]["owner"], "security");
    assert_eq!(set["metadata"]["labels"]["tier"], "base");
    assert!(set["spec"]["template"]["metadata"]["annotations"]["owner"].is_null());
    // A run keeps its driver: another one would be refused.
    let rollback = ["rollback", "--driver", "flux"];
    release.run(&release.with_consent(&rollback)).expect(0);
    assert_eq!(platform.are_suspended(), [false, false]);
    let marks = platform.get("helmrelease/openbao")["metadata"]["annotations"].to_string();
    assert!(!marks.contains("disabled"), "{marks}");
    platform.await_ready();
    expect_rolled_back(release);
    cluster().kubectl(&["delete", "namespace", &platform.flux, "--wait=false"]);
    Figures::default()
}

/// With the chart's defaults, a client at the address in Git is served after the merge and after `land`.
pub fn full_flux_serves_the_address_in_git() -> Figures {
    let kind = Kind {
        overlays: &["defaults", "ingress"],
        entries: 20,
        ..PLAIN
    };
    let release = Release::install("flux-clients", kind);
    cluster().fault(&["controllers", "flux"]);
    let platform = Platform::take_over(release, None, false);
    let (release, repository) = (
        &platform.release,
        format!("--repo={}", platform.root().display()),
    );
    let run = |command| {
        release
            .run(&release.with_consent(&[command, &repository]))
            .expect(0)
    };
    let outage = run("migrate-raft").expect_parity();
    platform.merge();
    platform.publish();
    let service = find_service_in(&platform.shell("cat infrastructure/openbao/objects.yaml"));
    let mut client = ReadingClient::start(release, service);
    client.expect_served();
    run("land");
    platform.await_ready();
    let gap = client.expect_served();
    client.end();
    expect_only_serving_endpoints(release);
    Figures {
        outage: Some(outage),
        client: Some(gap),
    }
}

/// A policy for all pods, beside which `land` writes one for the members.
const DENY_EGRESS: &str = "---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: deny-egress
  namespace: e2e-flux-guard
spec:
  podSelector: {}
  policyTypes: [Egress]
";

/// After the landing, Flux gets the commit from before the move. Nothing enforces its policies here.
pub fn full_flux_cannot_deploy_the_old_values() -> Figures {
    let platform = Platform::install_flux_only("flux-guard");
    let release = &platform.release;
    let objects = platform.root().join("infrastructure/openbao/objects.yaml");
    let text = std::fs::read_to_string(&objects).unwrap();
    std::fs::write(objects, text + DENY_EGRESS).unwrap();
    platform.git(&["commit", "--quiet", "--all", "--message=deny"]);
    platform.publish();
    wait_for("the policy", || {
        platform.get("networkpolicy/deny-egress").is_object()
    });
    let repository = format!("--repo={}", platform.root().display());
    let migrate = ["migrate-raft", "--runbook=migrate-raft", &repository];
    crate::rolling::run(release, &migrate);
    platform.merge();
    platform.publish();
    crate::rolling::run(release, &["land", "--watch=5s", &repository]);
    platform.await_ready();

    let (pods, client) = (list_pods(release), Client::start(release));
    platform.git(&["revert", "--no-edit", "HEAD"]);
    platform.publish();
    wait_for("the refusal", || {
        let status = platform.get("helmrelease/openbao")["status"].to_string();
        status.contains(OTHER_STORAGE) && status.contains("UpgradeFailed")
    });
    let (fails, closed) = ("HelmRelease openbao fails", "between the members, ");
    let said = release.expect_words(&["check"], 5, &[fails, "give Flux the commit"]);
    assert!(!said.contains(closed), "{said}");
    // The old commit has taken the rule for ingress out of its own policy, and pruned nothing.
    release.kubectl(&["get", "networkpolicy", "openbao-members-egress"]);
    release.kubectl(&["delete", "networkpolicy", "baoctl-openbao"]);
    release.expect_words(&["check"], 5, &[closed, "8201"]);

    platform.git(&["revert", "--no-edit", "HEAD"]);
    platform.publish();
    platform.await_ready();
    release.run(&["check"]).expect(0);
    assert_eq!(list_pods(release), pods);
    let gap = client.end_without_errors();
    release.verify();
    Figures {
        client: Some(gap),
        ..Figures::default()
    }
}
