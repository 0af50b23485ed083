//! Releases that Argo CD installs from a Git repository, with its own controllers.
//!
//! The cases share one Argo CD, which runs while one of them does. It acts only on the Applications
//! of its own namespace, so any other case can run beside them.

use std::cell::Cell;
use std::fs::File;
use std::path::PathBuf;
use std::time::Instant;

use serde_json::{Value, json};

use crate::addresses::{PAYMENTS, expect_only_serving_endpoints, find_service_in, list_endpoints};
use crate::client::Client;
use crate::cluster::{cluster, expect_success, wait_for};
use crate::figures::Figures;
use crate::guard::{OTHER_STORAGE, list_pods};
use crate::helm::remove_global_objects;
use crate::operator::CommandOutput;
use crate::reading_client::ReadingClient;
use crate::release::{Kind, PLAIN, Release};
use crate::rollback::expect_rolled_back;
use crate::round_trip::{LATER_VALUES, expect_later_values};

const ARGO_CD: &str = "argocd";
const VERSION: &str = "argoproj.io/v1alpha1";
const REFRESH: &str = "argocd.argoproj.io/refresh";
const KIND: Kind = Kind {
    driver: "manifests",
    entries: 20,
    ..PLAIN
};
const AUTHOR: [(&str, &str); 4] = [
    ("GIT_AUTHOR_NAME", "test"),
    ("GIT_AUTHOR_EMAIL", "test@example.org"),
    ("GIT_COMMITTER_NAME", "test"),
    ("GIT_COMMITTER_EMAIL", "test@example.org"),
];

/// Each case that uses Argo CD, in whichever process, holds a shared lock on this file.
const USERS: &str = "/run/baoctl-cluster-argo-cd.lock";

/// A repository with the chart and its values, and an Argo CD that can read it.
struct Platform {
    /// The namespace of the release. The names of the case's objects in Argo CD start with it.
    namespace: String,
    /// Holds the checkout and its bare remote.
    directory: tempfile::TempDir,
    users: File,
}

impl Platform {
    /// Starts Argo CD, and prepares the repository and the namespace of the release.
    fn create(case: &str) -> Self {
        let users = File::create(USERS).unwrap();
        users.lock_shared().unwrap();
        let platform = Self {
            users,
            namespace: format!("e2e-{case}"),
            directory: tempfile::tempdir().unwrap(),
        };
        cluster().fault(&["argo-cd", "start"]);
        let namespace = &platform.namespace;
        platform.remove_objects();
        cluster().try_kubectl(&["delete", "namespace", namespace, "--ignore-not-found"]);
        remove_global_objects(namespace);
        cluster().renew_volumes();
        std::fs::create_dir(platform.root()).unwrap();
        let (chart, values) = (&cluster().chart, cluster().values("standalone-file"));
        // The Role is the one that `docs/rbac.yaml` asks for in the namespace of Argo CD.
        platform.shell(&format!(
            "kubectl create namespace {namespace}
             kubectl -n {namespace} create secret generic openbao-unseal --from-literal=unseal-key=
             kubectl -n {ARGO_CD} create role {namespace} --verb=patch --resource=applications.argoproj.io
             kubectl -n {ARGO_CD} create rolebinding {namespace} --role={namespace} --serviceaccount={namespace}:baoctl
             git init --quiet --initial-branch=main --bare ../remote.git
             git init --quiet --initial-branch=main
             git remote add origin ../remote.git
             mkdir apps charts values
             cp -r '{}' charts/openbao
             cp '{}' values/openbao.yaml",
            chart.display(),
            values.display()
        ));
        platform
    }

    fn root(&self) -> PathBuf {
        self.directory.path().join("checkout")
    }

    fn url(&self) -> String {
        format!("file://{}/remote.git", self.directory.path().display())
    }

    /// Runs a script in the checkout.
    #[track_caller]
    fn shell(&self, script: &str) -> String {
        let mut command = cluster().shell(script);
        command.current_dir(self.root()).envs(AUTHOR);
        expect_success(&command.output().unwrap(), script)
    }

    /// Commits all files, if only as an empty commit, and pushes that.
    fn push_commit(&self) {
        self.shell(
            "git add --all
             git commit --quiet --allow-empty --message=change
             git push --quiet --set-upstream origin HEAD",
        );
    }

    /// Merges the only branch of `baoctl`, without a push. Returns the files that it changes.
    fn merge(&self) -> String {
        self.shell(
            "branch=$(git branch --list --format='%(refname:short)' 'baoctl/*')
             git merge --quiet \"$branch\"
             git branch --quiet --delete \"$branch\"
             git show --name-only --format=",
        )
    }

    /// Returns the specification of an Application that installs the release and heals itself.
    fn release_spec(&self, destination: &str, branch: &str) -> Value {
        let url = self.url();
        let helm = json!({"releaseName": "openbao", "valueFiles": ["$values/values/openbao.yaml"]});
        json!({
            "project": "default",
            "destination": {"name": destination, "namespace": self.namespace},
            "sources": [
                {"repoURL": url, "targetRevision": branch, "path": "charts/openbao", "helm": helm},
                {"repoURL": url, "targetRevision": branch, "ref": "values"},
            ],
            // The injector writes it.
            "ignoreDifferences": [{"group": "admissionregistration.k8s.io",
                "kind": "MutatingWebhookConfiguration", "jsonPointers": ["/webhooks/0/clientConfig/caBundle"]}],
            "syncPolicy": {"automated": self_heal(), "syncOptions": ["CreateNamespace=true"]},
        })
    }

    /// Returns an object of Argo CD that belongs to this case.
    fn object(&self, kind: &str, name: &str, spec: &Value) -> Value {
        let metadata =
            json!({"name": name, "namespace": ARGO_CD, "labels": {"case": self.namespace}});
        json!({"apiVersion": VERSION, "kind": kind, "metadata": metadata, "spec": spec})
    }

    /// Commits an Application, and creates the parent that applies it and heals it.
    fn create_parent(&self, name: &str, child: &str) {
        std::fs::write(self.root().join("apps/openbao.yaml"), child).unwrap();
        self.push_commit();
        let spec = json!({
            "project": "default",
            "destination": {"server": "https://kubernetes.default.svc", "namespace": ARGO_CD},
            "source": {"repoURL": self.url(), "targetRevision": "main", "path": "apps"},
            "syncPolicy": {"automated": self_heal()},
        });
        let parent = self.object("Application", name, &spec);
        cluster().apply(ARGO_CD, &parent.to_string());
    }

    /// Installs the chart with its defaults and an Ingress, below a parent that also applies a client.
    fn install_defaults(&self) -> Release {
        let (child, [defaults, ingress]) = (
            &*self.namespace,
            ["defaults", "ingress"].map(|it| cluster().values(it)),
        );
        let (defaults, ingress) = (defaults.display(), ingress.display());
        self.shell(&format!(
            "cat '{defaults}' '{ingress}' >values/openbao.yaml"
        ));
        let client = PAYMENTS.replace("NAMESPACE", child);
        std::fs::write(self.root().join("apps/payments.yaml"), client).unwrap();
        let spec = self.release_spec("in-cluster", "main");
        let application = self.object("Application", child, &spec);
        self.create_parent(&format!("{child}-parent"), &application.to_string());
        self.await_release(child)
    }

    /// Merges the commit of a run, and starts a client at the address in Git. It must be served.
    fn merge_with_client<'a>(&self, release: &'a Release) -> ReadingClient<'a> {
        self.merge();
        let service = find_service_in(&self.shell("cat apps/payments.yaml"));
        let mut client = ReadingClient::start(release, service);
        client.expect_served();
        client
    }

    /// Runs `land`, and pushes the merge and syncs when it waits for that.
    fn land_with_sync(&self, release: &Release) {
        self.land(release, || {
            self.shell("git push --quiet");
            sync(&self.namespace);
        });
    }

    /// Takes a resource out of the operator's Role.
    fn withdraw_permission(&self, resource: &str) {
        let namespace = &self.namespace;
        self.shell(&format!(
            r#"kubectl -n {namespace} get role baoctl-{namespace} -o json |
               sed 's/^ *"{resource}"/"others"/' | kubectl replace -f -"#
        ));
    }

    /// Commits and applies a set with an Application `NAMESPACE-NAME` for each name, cluster and branch.
    fn create_set(&self, applications: &[[&str; 3]], mut spec: Value) {
        let namespace = &self.namespace;
        let elements = applications.iter().map(
            |[name, cluster, branch]| json!({"name": name, "cluster": cluster, "branch": branch}),
        );
        spec["generators"] = json!([{"list": {"elements": elements.collect::<Vec<_>>()}}]);
        spec["template"] = json!({
            "metadata": {"name": namespace.clone() + "-{{name}}", "labels": {"case": namespace}},
            "spec": self.release_spec("{{cluster}}", "{{branch}}"),
        });
        let set = self.object("ApplicationSet", namespace, &spec);
        std::fs::write(self.root().join("apps/openbao.yaml"), set.to_string()).unwrap();
        self.push_commit();
        self.shell("kubectl apply --filename=apps");
    }

    /// Waits until this Application has installed the release, and fills the server.
    fn await_release(&self, application: &str) -> Release {
        self.await_status(application, "Synced");
        let mut release = Release::fill(self.namespace.clone(), "openbao-0", KIND);
        release.variables = AUTHOR.map(|(name, value)| (name, value.into())).into();
        release
    }

    /// Waits until an Application has this status at the checkout's commit, and nothing to do.
    #[track_caller]
    fn await_status(&self, application: &str, status: &str) {
        let commit = self.shell("git rev-parse HEAD");
        wait_for(&format!("{application} to be {status}"), || {
            let it = get_application(application);
            let sync = &it["status"]["sync"];
            let revision = sync["revisions"].get(0).unwrap_or(&sync["revision"]);
            sync["status"] == status
                && revision == commit.trim()
                && it["operation"].is_null()
                && it["metadata"]["annotations"][REFRESH].is_null()
        });
    }

    /// Returns the words of a command with the checkout as its `--repo`.
    fn with_repository(&self, words: &[&str]) -> Vec<String> {
        let repository = format!("--repo={}", self.root().display());
        let words = words.iter().map(|it| (*it).to_owned());
        words.chain([repository]).collect()
    }

    /// Runs a command with `--repo`, which must succeed, and passes each event to `hear`.
    #[track_caller]
    fn run(&self, release: &Release, words: &[&str], hear: impl Fn(&Value)) -> CommandOutput {
        let words = self.with_repository(words);
        let words: Vec<&str> = words.iter().map(String::as_str).collect();
        let began = Instant::now();
        let output = release.run_with_listener(&release.with_consent(&words), hear);
        println!("    {}: {:.0?}", words[0], began.elapsed());
        output.expect(0)
    }

    /// Runs `land`. When that waits for Git, calls `bring_merge`. No server may restart.
    #[track_caller]
    fn land(&self, release: &Release, bring_merge: impl Fn()) -> String {
        let has_waited = Cell::new(false);
        let hear = |event: &Value| {
            let what = event["what"].as_str().unwrap_or_default();
            if what.contains("argocd app sync") && !has_waited.replace(true) {
                bring_merge();
            }
        };
        let landed = self.run(release, &["land"], hear);
        assert!(has_waited.get(), "{}", landed.text);
        let returned = landed.finished("return-to-source");
        assert!(returned.ends_with("no server restarted"), "{returned}");
        returned.to_owned()
    }

    /// Removes the case's objects from Argo CD. What they have applied goes with the namespace.
    fn remove_objects(&self) {
        let namespace = &self.namespace;
        // A parent that is deleted first cannot create its child again. No finalizer must wait for a
        // cluster without controllers.
        let script = format!(
            "k='kubectl -n {ARGO_CD}'
             $k delete applicationsets -l case={namespace}
             for it in $($k get applications -l case={namespace} -o name | sort -r); do
                 $k patch $it --type=merge -p '{{\"metadata\":{{\"finalizers\":null}}}}' || true
                 $k delete $it --ignore-not-found
             done
             $k delete role,rolebinding {namespace} --ignore-not-found"
        );
        let _ = cluster().shell(&script).output();
    }
}

impl Drop for Platform {
    fn drop(&mut self) {
        if std::thread::panicking() {
            let own = format!("-l=case={}", self.namespace);
            let fields = "-o=custom-columns=NAME:.metadata.name,SYNC:.status.sync.status,\
                          POLICY:.spec.syncPolicy.automated,LAST:.status.operationState.message,\
                          CONDITIONS:.status.conditions[*].message";
            let seen = cluster().try_kubectl(&["-n", ARGO_CD, "get", "applications", &own, fields]);
            eprintln!("{}", seen.unwrap_or_default());
        }
        if std::env::var_os("BAOCTL_E2E_KEEP").is_some() {
            return;
        }
        self.remove_objects();
        // Argo CD may have healed them since the release removed them.
        remove_global_objects(&self.namespace);
        if self.users.unlock().is_ok() && self.users.try_lock().is_ok() {
            // A second panic would abort all cases.
            let _ = std::panic::catch_unwind(|| cluster().fault(&["argo-cd", "stop"]));
        }
    }
}

fn self_heal() -> Value {
    json!({"prune": true, "selfHeal": true})
}

/// Returns an Application; null if it does not exist.
fn get_application(name: &str) -> Value {
    let found = cluster().try_kubectl(&["-n", ARGO_CD, "get", "application", name, "-o", "json"]);
    found.map_or(Value::Null, |it| serde_json::from_str(&it).unwrap())
}

fn patch_application(name: &str, patch: &Value) {
    let patch = format!("--patch={patch}");
    cluster().kubectl(&[
        "-n",
        ARGO_CD,
        "patch",
        "application",
        name,
        "--type=merge",
        &patch,
    ]);
}

fn automated_sync(application: &str) -> Value {
    get_application(application)["spec"]["syncPolicy"]["automated"].take()
}

/// Lets Argo CD fetch the source now, as the webhook of a Git server does.
fn refresh(application: &str) {
    let patch = json!({"metadata": {"annotations": {REFRESH: "normal"}}});
    patch_application(application, &patch);
}

/// Starts a sync as `argocd app sync` does, which needs Argo CD's API server.
fn sync(application: &str) {
    refresh(application);
    wait_for("the refresh", || {
        get_application(application)["metadata"]["annotations"][REFRESH].is_null()
    });
    let operation = json!({"initiatedBy": {"username": "admin"}, "sync": {"prune": true}});
    patch_application(application, &json!({"operation": operation}));
}

/// Returns the last command of a message, for the administrator's kubeconfig.
fn find_command(release: &Release, message: &str) -> Option<String> {
    let (_, command) = message.split_once(": kubectl ")?;
    let context = format!("--context {} ", release.context());
    Some(format!("kubectl {command}").replace(&context, ""))
}

fn replicas(release: &Release) -> String {
    release.kubectl(&["get", "statefulset/openbao", "-o=jsonpath={.spec.replicas}"])
}

/// Changes a label of the configuration by hand, and waits until Argo CD has changed it back.
fn expect_healing(release: &Release, trigger: impl Fn()) {
    let (map, label) = ("configmap/openbao-config", "app.kubernetes.io/instance");
    release.kubectl(&["label", "--overwrite", map, &format!("{label}=drift")]);
    trigger();
    wait_for("Argo CD to undo a change", || {
        let labels = release.kubectl(&["get", map, "-o=jsonpath={.metadata.labels}"]);
        !labels.contains("drift")
    });
}

#[track_caller]
fn expect_version(release: &Release, version: &str) {
    release.verify();
    for member in release.members() {
        let status = release.api(&member).seal_status();
        assert_eq!(status["version"], version, "{member}");
    }
}

/// An Application below a parent, both with self-heal, from file storage to Raft and a newer version.
/// No acknowledged write is lost. Then the upgrade is rolled back, in the cluster and in Git.
pub fn argo_cd_follows_a_migration_an_upgrade_and_a_rollback() -> Figures {
    let platform = Platform::create("argo-cd");
    let child = &*platform.namespace;
    let parent = &*format!("{child}-parent");
    let policies = || [parent, child].map(automated_sync);
    let (on, off) = ([self_heal(), self_heal()], [Value::Null, Value::Null]);
    let spec = platform.release_spec("in-cluster", "main");
    let application = platform.object("Application", child, &spec);
    platform.create_parent(parent, &application.to_string());
    let release = &platform.await_release(child);
    let client = Client::start(release);

    let migrated = platform.run(release, &["migrate-raft"], |_| {});
    let outage = migrated.expect_parity();
    let left = migrated.summary()["leftovers"].to_string();
    assert!(
        left.contains("in Git: branch") && !left.contains("save the new values"),
        "{left}"
    );
    let root = platform.root().display().to_string();
    let tasks = [
        format!("`git -C {root} show baoctl/"),
        format!("resume it: `baoctl land --repo {root} --context"),
    ];
    let [review, land] = tasks.map(|it| left.find(&it).unwrap_or_else(|| panic!("{left}")));
    assert!(review < land, "{left}");
    let resumed = "was resumed during the run";
    assert!(!migrated.text.contains(resumed), "{}", migrated.text);
    assert_eq!(policies(), off);
    assert_eq!(platform.merge(), "values/openbao.yaml\n");
    // Argo CD still has file storage. A parent that runs would let its child apply that.
    platform.land(release, || {
        assert_eq!(policies(), off, "the merge is not pushed");
        platform.shell("git push --quiet");
        sync(child);
    });
    assert_eq!(policies(), on);
    expect_healing(release, || {});
    let report = release.run(&["report"]).expect(0).text;
    assert!(
        !report.contains("stays suspended") && !report.contains("save the new values"),
        "{report}"
    );

    platform.run(release, &["upgrade", "--to=2.7.2"], |_| {});
    let said = release.run(&["scale", "--voters=5"]).expect(5).text;
    assert!(
        said.contains("still has to reach Git") && said.contains("baoctl land"),
        "{said}"
    );
    assert_eq!(policies(), off);
    assert_eq!(platform.merge(), "values/openbao.yaml\n");
    // Git then has exactly what runs, so no sync by hand is needed.
    let repository = format!("--repo={}", platform.root().display());
    release.terminate_at(&["land", &repository], "Git to have what runs");
    assert_eq!(policies(), off);
    platform.shell("git push --quiet");
    let said = release.terminate_at(
        &["land", "--watch=15m", &repository],
        "changes of the release",
    );
    assert!(!said.contains("argocd app sync"), "none is needed: {said}");
    assert_eq!(policies(), on);
    platform.await_status(child, "Synced");
    let gap = client.end();
    expect_version(release, "2.7.2");

    let rollback = release.with_consent(&["rollback", "upgrade", "--lose-writes"]);
    let rolled_back = release.run(&rollback).expect(0);
    assert_eq!(policies(), off, "Git has the newer version");
    let is_reminder = |it: &Value| it["leftovers"].to_string().contains("stays suspended");
    assert!(
        rolled_back.events.iter().any(is_reminder),
        "{}",
        rolled_back.text
    );
    let committed = rolled_back.finished("return-repository");
    assert!(committed.contains("undoes the change"), "{committed}");
    let early = release.run(&["land", &repository]).expect(5).text;
    assert!(early.contains("git revert"), "{early}");
    assert_eq!(platform.merge(), "values/openbao.yaml\n");
    release.terminate_at(&["land", &repository], "Git to have what runs");
    assert_eq!(policies(), off, "the revert is not pushed");
    platform.land(release, || {
        platform.shell("git push --quiet");
        refresh(child);
    });
    assert_eq!(policies(), on, "{}", rolled_back.text);
    expect_healing(release, || {});
    expect_version(release, "2.6.2");
    let maps = release.kubectl(&["get", "configmaps", "-o=name"]);
    assert!(!maps.contains("-resume-"), "{maps}");
    Figures {
        outage: Some(outage),
        client: Some(gap),
    }
}

/// The commit sends a client to the leader's Service, which serves before the merge and after the sync.
///
/// Then the members lose their labels, as those have none that started without `service_registration`.
pub fn full_argo_cd_serves_the_address_in_git_and_repair_cures_an_empty_service() -> Figures {
    let platform = Platform::create("argo-cd-clients");
    let release = &platform.install_defaults();
    let outage = platform
        .run(release, &["migrate-raft"], |_| {})
        .expect_parity();
    let mut client = platform.merge_with_client(release);
    assert_eq!(client.service, "openbao-active");
    platform.land_with_sync(release);
    let gap = client.expect_served();

    release.kubectl(&["label", "pods", "-l=component=server", "openbao-active-"]);
    let repository = format!("--repo={}", platform.root().display());
    for (command, code) in [(&["check"][..], 5), (&["land", &repository], 1)] {
        let said = release.run(command).expect(code).text;
        let names = ["Ingress openbao", "client-openbao-active", "baoctl repair"];
        assert!(names.iter().all(|it| said.contains(it)), "{said}");
    }
    release.run(&release.with_consent(&["repair"])).expect(0);
    client.expect_served();
    client.end();
    expect_only_serving_endpoints(release);
    Figures {
        outage: Some(outage),
        client: Some(gap),
    }
}

/// A rollback and its cleanup remove the leader's Service. The second run may not add it, so Git keeps
/// the client and the Ingress where they are.
pub fn full_argo_cd_keeps_the_address_in_git_if_the_run_cannot_add_a_service() -> Figures {
    let platform = Platform::create("argo-cd-address");
    let release = &platform.install_defaults();
    let migrate = ["migrate-raft"];
    platform.run(release, &migrate, |_| {});
    assert_eq!(list_endpoints(release, "openbao-active").len(), 1);
    platform.run(release, &["rollback", "--lose-writes"], |_| {});
    release
        .run(&release.with_consent(&["cleanup", "--grace=0s"]))
        .expect(0);
    let objects = release.kubectl(&["get", "services,roles,rolebindings", "-o=name"]);
    assert!(
        !objects.contains("-active") && !objects.contains("-discovery"),
        "{objects}"
    );
    let publishes = "-o=jsonpath={.spec.publishNotReadyAddresses}";
    assert_eq!(
        release.kubectl(&["get", "service/openbao", publishes]),
        "true"
    );

    platform.withdraw_permission("rolebindings");
    let outage = platform.run(release, &migrate, |_| {}).expect_parity();
    let mut client = platform.merge_with_client(release);
    assert_eq!(client.service, "openbao");
    platform.land_with_sync(release);
    let gap = client.expect_served();
    client.end();
    expect_only_serving_endpoints(release);
    platform.withdraw_permission("services");
    let said = release.run(&["status"]).text;
    assert!(
        said.contains("could not check whether clients reach"),
        "{said}"
    );
    assert!(!said.contains("clients are served"), "{said}");
    Figures {
        outage: Some(outage),
        client: Some(gap),
    }
}

/// The Service of the leader serves after the rollback, until Argo CD prunes it.
pub fn full_argo_cd_returns_to_file_storage_with_later_values_and_each_address() -> Figures {
    let platform = Platform::create("argo-cd-back");
    let child = &*platform.namespace;
    let application = platform.object(
        "Application",
        child,
        &platform.release_spec("in-cluster", "main"),
    );
    platform.create_parent(&format!("{child}-parent"), &application.to_string());
    let release = &platform.await_release(child);
    let land = || platform.land_with_sync(release);
    platform.run(release, &["migrate-raft"], |_| {});
    platform.merge();
    land();
    for script in LATER_VALUES {
        platform.shell(&format!("sed -i '{script}' values/openbao.yaml"));
        platform.push_commit();
    }
    refresh(child);
    platform.await_status(child, "Synced");
    let [mut plain, mut active] =
        ["openbao", "openbao-active"].map(|it| ReadingClient::start(release, it));

    platform.run(release, &["rollback", "--keep-writes"], |_| {});
    expect_rolled_back(release);
    expect_later_values(release, "900Mi");
    active.expect_served();
    active.end();
    platform.run(release, &["land", "--push"], |_| {});
    assert_eq!(platform.merge(), "values/openbao.yaml\n");
    land();
    platform.await_status(child, "Synced");
    assert_eq!(automated_sync(child), self_heal());
    let services = release.kubectl(&["get", "services", "-o=name"]);
    assert!(!services.contains("-active"), "{services}");
    let gap = plain.expect_served();
    plain.end();
    Figures {
        outage: None,
        client: Some(gap),
    }
}

/// The values are in the Application. Its parent stays suspended while Argo CD has those of file storage,
/// and a sync of the parent by hand brings the new ones.
pub fn full_argo_cd_parent_brings_the_values_of_its_application() -> Figures {
    let platform = Platform::create("argo-cd-values");
    let child = &*platform.namespace;
    let parent = &*format!("{child}-parent");
    let policies = || [parent, child].map(automated_sync);
    let values = platform.shell("sed 's/^./        &/' values/openbao.yaml && rm -r values");
    let spec = platform.release_spec("in-cluster", "main");
    let application = format!(
        "apiVersion: {VERSION}
kind: Application
metadata: {{name: {child}, namespace: {ARGO_CD}, labels: {{case: {child}}}}}
spec:
  project: default
  destination: {}
  ignoreDifferences: {}
  syncPolicy: {}
  source:
    repoURL: {}
    path: charts/openbao
    helm:
      releaseName: openbao
      values: |
{values}",
        spec["destination"],
        spec["ignoreDifferences"],
        spec["syncPolicy"],
        platform.url()
    );
    platform.create_parent(parent, &application);
    let release = &platform.await_release(child);

    let migrated = platform.run(release, &["migrate-raft"], |_| {});
    let outage = migrated.expect_parity();
    assert_eq!(platform.merge(), "apps/openbao.yaml\n");
    platform.land(release, || {
        assert_eq!(policies(), [Value::Null, Value::Null]);
        platform.shell("git push --quiet");
        sync(parent);
    });
    assert_eq!(policies(), [self_heal(), self_heal()]);
    platform.await_status(parent, "Synced");
    release.verify();

    release
        .run(&release.with_consent(&["rollback", "--lose-writes"]))
        .expect(0);
    let repository = format!("--repo={}", platform.root().display());
    let early = release.run(&["land", &repository]).expect(5).text;
    assert!(early.contains("git revert"), "{early}");
    platform.shell("git revert --no-edit HEAD && git push --quiet");
    platform.land(release, || sync(parent));
    assert_eq!(policies(), [self_heal(), self_heal()]);
    assert_eq!(
        release.api(&release.member(0)).seal_status()["storage_type"],
        "file"
    );
    release.run(&["report"]).expect(0);
    Figures {
        outage: Some(outage),
        client: None,
    }
}

/// A set with `RollingSync` turns the automated sync off, and syncs by itself. The run is refused until
/// the named command is typed. After that, a commit during the run changes nothing.
pub fn full_argo_cd_rolling_sync_is_refused_until_it_is_paused() -> Figures {
    let platform = Platform::create("argo-cd-rolling");
    let namespace = &platform.namespace;
    let application = &*format!("{namespace}-own");
    let step =
        json!({"matchExpressions": [{"key": "case", "operator": "In", "values": [namespace]}]});
    let strategy = json!({"type": "RollingSync", "rollingSync": {"steps": [step]}});
    let applications = [["own", "in-cluster", "main"]];
    platform.create_set(&applications, json!({"strategy": strategy}));
    let release = &platform.await_release(application);
    assert_eq!(automated_sync(application)["enabled"], false);
    let commit = || {
        platform.push_commit();
        refresh(application);
    };
    expect_healing(release, commit);

    let refused = release.run(&release.with_consent(&["migrate-raft"]));
    let refused = refused.expect(5);
    let mut hints = refused.events.iter().filter_map(|it| it["hint"].as_str());
    let hint = hints.find(|it| it.contains("RollingSync"));
    let hint = hint.unwrap_or_else(|| panic!("{}", refused.text));
    release.expect_unchanged_source();
    platform.shell(&find_command(release, hint).unwrap());

    let has_committed = Cell::new(false);
    let migrated = platform.run(release, &["migrate-raft"], |event| {
        if event["event"] == "step-started" && event["step"] == "join" {
            has_committed.set(true);
            // A colleague's commit: the checkout does not learn of it.
            platform.shell(
                "git push --quiet ../remote.git $(git commit-tree -p HEAD -m other 'HEAD^{tree}'):main",
            );
            refresh(application);
        }
    });
    assert!(has_committed.get(), "{}", migrated.text);
    let outage = migrated.expect_parity();
    platform.shell("git pull --quiet --ff-only");
    platform.await_status(application, "OutOfSync");
    assert_eq!(replicas(release), "3");

    // After the merge, the set rolls out again.
    platform.merge();
    platform.shell("git push --quiet");
    refresh(application);
    platform.await_status(application, "OutOfSync");
    let patch = format!("--patch={}", json!({"spec": {"strategy": strategy}}));
    cluster().kubectl(&[
        "-n",
        ARGO_CD,
        "patch",
        "applicationset",
        namespace,
        "--type=merge",
        &patch,
    ]);
    platform.await_status(application, "Synced");
    release.verify();
    Figures {
        outage: Some(outage),
        client: None,
    }
}

/// One set gives the same release to two clusters. The other one follows a branch of its own, and stays
/// on file storage. Its Application is not compared, suspended or waited for.
pub fn full_argo_cd_application_of_another_cluster_is_left_alone() -> Figures {
    let platform = Platform::create("argo-cd-clusters");
    cluster().fault(&["argo-cd", "second-cluster"]);
    let [own, other] = ["own", "second"].map(|it| format!("{}-{it}", platform.namespace));
    let applications = [
        ["own", "in-cluster", "main"],
        ["second", "second", "second"],
    ];
    let ignored = json!([{"jsonPointers": ["/spec/syncPolicy"]}]);
    platform.create_set(
        &applications,
        json!({"ignoreApplicationDifferences": ignored}),
    );
    platform.shell("git switch --quiet --create second");
    platform.push_commit();
    platform.await_status(&other, "Synced");
    platform.shell("git switch --quiet main");
    let release = &platform.await_release(&own);
    let listed = get_application(&other)["status"]["resources"].take();
    let mut listed = listed.as_array().unwrap().iter();
    assert!(listed.any(|it| it["kind"] == "StatefulSet" && it["namespace"] == *release.namespace));

    let migrated = platform.run(release, &["migrate-raft"], |_| {});
    let outage = migrated.expect_parity();
    // Only the notes on the repository name it, as a reader of the same values.
    let reader = format!("apps/openbao.yaml:1 ({other})");
    let is_left_alone = |text: &str| !text.replace(&reader, "").contains(&other);
    let hazard = format!("{reader}. Each but the migrated one would start an empty server");
    assert!(migrated.text.contains(&hazard), "{}", migrated.text);
    assert!(is_left_alone(&migrated.text), "{}", migrated.text);
    assert_eq!(automated_sync(&own), Value::Null);
    assert_eq!(automated_sync(&other), self_heal());

    // The other Application is out of sync, and stays so.
    let patch = json!({"spec": {"syncPolicy": {"automated": null}}});
    patch_application(&other, &patch);
    platform.merge();
    platform.shell("git push --quiet origin main && git push --quiet --force origin main:second");
    refresh(&other);
    platform.await_status(&other, "OutOfSync");
    let returned = platform.land(release, || sync(&own));
    assert!(is_left_alone(&returned), "{returned}");
    assert_eq!(automated_sync(&own), self_heal());
    assert_eq!(
        get_application(&other)["status"]["sync"]["status"],
        "OutOfSync"
    );
    release.verify();
    Figures {
        outage: Some(outage),
        client: None,
    }
}

/// The Application is synced by hand, and Git still has the values from before the move.
pub fn full_argo_cd_cannot_sync_the_old_values() -> Figures {
    let platform = Platform::create("argo-cd-guard");
    let release = &platform.install_defaults();
    crate::rolling::run(release, &["migrate-raft"]);
    let (pods, client) = (list_pods(release), Client::start(release));
    sync(&platform.namespace);
    wait_for("the refusal", || {
        let state = &get_application(&platform.namespace)["status"]["operationState"];
        state["phase"] == "Failed" && state.to_string().contains(OTHER_STORAGE)
    });
    assert_eq!(list_pods(release), pods);
    let gap = client.end_without_errors();
    release.verify();
    Figures {
        client: Some(gap),
        ..Figures::default()
    }
}
