//! Changes of the repositories in `tests/gitops`, with the real `git`, `kustomize` and `sops`.

use std::process::Command;

use tempfile::TempDir;
use uuid::Uuid;

use super::*;
use crate::program::{git, run};
use crate::{Branch, GitPlan, commit, compare_secret, has_same_file, prepare, try_secret};
use baoctl_platform::{NewSeal, SealStage};

const TOP: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
const RELEASE: &str = "bases/infrastructure/openbao/helm-release.yaml";
const SECRET: &str = "bases/infrastructure/openbao/unseal.yaml";
const PLACE: (&str, &str) = ("openbao-unseal", "key");
const KEY_FILE: &str = "SOPS_AGE_KEY_FILE";
const MARK: &str = "BAOCTL_TEST_HAS_TOOLS";
const STANZA: &str = "seal \"transit\" {\n  address = \"http://transit:8200\"\n}\n";

/// Runs a test in a process of its own, whose environment has the programs and their key.
fn with_tools(name: &str, test: fn()) {
    if std::env::var_os(MARK).is_some() {
        return test();
    }
    let tools = ["sops/3.13.1", "kustomize/5.8.1"].map(|it| format!("{TOP}/.cache/{it}/bin"));
    let are_there = tools.iter().all(|it| Path::new(it).exists());
    assert!(are_there, "run `make sops kustomize` first");
    let path = format!("{}:{}", tools.join(":"), std::env::var("PATH").unwrap());
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.arg(format!("update::tests::{name}"));
    command.env(MARK, "1").env("PATH", path);
    command.env(KEY_FILE, directory.path().join("age.key"));
    for role in ["AUTHOR", "COMMITTER"] {
        command.env(format!("GIT_{role}_NAME"), "test");
        command.env(format!("GIT_{role}_EMAIL"), "test@example.org");
    }
    let printed = String::from_utf8(command.output().unwrap().stdout).unwrap();
    assert!(printed.contains("ok. 1 passed"), "{printed}");
}

struct Repository {
    directory: TempDir,
    release: Release,
}

impl Repository {
    /// Copies a sample, and merges its move to Raft.
    fn on_raft(sample: &str, namespace: &str) -> Self {
        let repository = Self::copy(sample, namespace);
        let change = prepare(repository.root(), &repository.release, false).unwrap();
        repository.merge(
            &change,
            &Branch::new(&repository.release, &change, false, None),
        );
        repository
    }

    fn copy(sample: &str, namespace: &str) -> Self {
        let release = Release {
            name: "openbao".to_owned(),
            namespace: namespace.to_owned(),
            replicas: 3,
            max_entry_size: None,
            version: None,
            cluster: None,
            context: "prod".to_owned(),
        };
        let directory = tempfile::tempdir().unwrap();
        let repository = Self { directory, release };
        repository.shell(&format!(
            "cp -r '{TOP}/tests/gitops/{sample}/.' . && git init -q"
        ));
        repository
    }

    fn root(&self) -> &Path {
        self.directory.path()
    }

    /// Runs a script, and commits what it changes.
    fn shell(&self, script: &str) {
        let script = format!("{script}\ngit add --all; git commit -qm all");
        run("sh", self.root(), &["-ec", &script], &[]).unwrap();
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.root().join(file)).unwrap()
    }

    fn replace(&self, file: &str, from: &str, to: &str) {
        let text = self.read(file);
        assert!(text.contains(from), "{text}");
        std::fs::write(self.root().join(file), text.replacen(from, to, 1)).unwrap();
        self.shell("");
    }

    /// Adds the unseal Secret with this body. `sops` encrypts the fields that match.
    fn add_secret(&self, body: &str, fields: &str) {
        self.shell(&format!(
            "[ -f \"${KEY_FILE}\" ] || age-keygen -o \"${KEY_FILE}\"
             printf 'creation_rules: [{{path_regex: unseal, encrypted_regex: \"{fields}\", age: %s}}]' \
               \"$(age-keygen -y \"${KEY_FILE}\")\" > .sops.yaml
             printf 'kind: Secret\\nmetadata: {{name: openbao-unseal}}\\n{body}\\n' > {SECRET}
             sops encrypt --in-place {SECRET}"
        ));
    }

    fn merge(&self, change: &Change, branch: &Branch) {
        commit(self.root(), change, branch).unwrap();
        git(self.root(), &["merge", "--quiet", &branch.name]).unwrap();
    }

    /// Merges an update, and expects that nothing is left of it. Returns its changed lines.
    fn land(&self, update: &Update) -> String {
        let change = prepare_update(self.root(), &self.release, update).unwrap();
        let branch = Branch::of_update(&self.release, &update.servers, &change, Uuid::new_v4());
        self.merge(&change, &branch);
        let again = prepare_update(self.root(), &self.release, update).unwrap();
        assert!(again.is_empty(), "{}", again.diff);
        let lines = change.diff.split_inclusive('\n');
        lines
            .filter(|it| it.starts_with(['+', '-']) && !it.starts_with("---"))
            .collect()
    }

    fn refusal(&self, update: &Update) -> String {
        let refused = prepare_update(self.root(), &self.release, update);
        refused.unwrap_err().to_string()
    }
}

fn update(version: Option<&str>, seal: Option<NewSeal>) -> Update {
    let servers = ServerChange {
        version: version.map(str::to_owned),
        image: None,
        seal: seal.map(|it| (it, SealStage::Done)),
    };
    Update { servers, key: None }
}

fn upgrade_to_image(image: &str) -> Update {
    let mut update = upgrade();
    update.servers.image = Some(image.to_owned());
    update
}

fn upgrade() -> Update {
    update(Some("2.7.2"), None)
}

fn transit() -> Update {
    let seal = NewSeal {
        secret: Some("transit".to_owned()),
        variables: vec!["BAO_TOKEN".to_owned()],
        ..NewSeal::parse(STANZA).unwrap()
    };
    update(None, Some(seal))
}

fn new_key(value: &str) -> Update {
    let key = UnsealField {
        secret: PLACE.0.to_owned(),
        field: PLACE.1.to_owned(),
        value: value.into(),
    };
    Update {
        key: Some(key),
        ..update(None, None)
    }
}

#[test]
fn upgrade_changes_the_tag_alone() {
    with_tools("upgrade_changes_the_tag_alone", || {
        let repository = Repository::on_raft("platform", "openbao");
        let image = "    server:\n      image:\n        tag: \"v2.6.2-ubi\" # pinned\n";
        repository.replace(RELEASE, "    server:\n", image);
        // An edit of the migration that the operator has reverted.
        repository.shell("git checkout HEAD~2 -- bases/apps");
        assert_eq!(
            repository.land(&upgrade()),
            format!(
                "+++ b/{RELEASE}\n-        tag: \"v2.6.2-ubi\" # pinned\n+        tag: \"v2.7.2-ubi\" # pinned\n"
            )
        );
        let log = git(repository.root(), &["log", "-1", "--format=%s%D"]).unwrap();
        assert!(log.starts_with("Upgrade openbao to OpenBao 2.7.2"), "{log}");
        assert!(log.contains("baoctl/openbao-upgrade-"), "{log}");
    });
}

#[test]
fn named_image_is_written_in_its_three_parts() {
    with_tools("named_image_is_written", || {
        let repository = Repository::on_raft("platform", "openbao");
        let lines = repository.land(&upgrade_to_image("images/team/bao:2.7.2"));
        assert!(lines.ends_with("image:\n+        registry: images\n+        repository: team/bao\n+        tag: 2.7.2\n"), "{lines}");
        let lines = repository.land(&upgrade_to_image("images/ubi:2.7.2"));
        assert!(
            lines.ends_with("team/bao\n+        repository: ubi\n"),
            "{lines}"
        );
    });
}

#[test]
fn each_kind_of_repository_gets_version_and_seal_and_returns_to_shares() {
    with_tools("each_kind_of_repository", || {
        for (sample, namespace) in [
            ("platform", "openbao"),
            ("home", "security"),
            ("argocd", "vault"),
            ("shared", "vault"),
            ("fleet", "secrets"),
        ] {
            let repository = Repository::on_raft(sample, namespace);
            let lines = repository.land(&upgrade());
            assert!(
                lines.contains("tag: 2.7.2\n") && lines.lines().count() <= 3,
                "{lines}"
            );
            let lines = repository.land(&transit());
            for words in ["seal \"transit\" {", "- envName: BAO_TOKEN", "postStart:"] {
                assert!(lines.contains(words), "{lines}");
            }
            // Only there another file has the hook, for every environment.
            assert_eq!(
                lines.contains("postStart: []"),
                sample == "argocd",
                "{lines}"
            );
            assert!(!lines.contains("listener"), "{lines}");
            let lines = repository.land(&update(None, Some(NewSeal::shamir())));
            assert!(
                lines.lines().skip(1).all(|it| it.starts_with('-')),
                "{lines}"
            );
        }
    });
}

#[test]
fn new_seal_keeps_comments_and_variables_and_shows_no_old_credential() {
    with_tools("new_seal_keeps_comments", || {
        let repository = Repository::on_raft("platform", "openbao");
        let old = "ui = ${ui:=true}\n            seal \"static\" { current_key = \"canary\" }";
        repository.replace(RELEASE, "ui = true", old);
        let variables = "      extraSecretEnvironmentVars:\n        # Ours.\n        - {envName: A, secretName: a, secretKey: a}\n";
        repository.replace(
            RELEASE,
            "      volumes:\n",
            &format!("{variables}      volumes:\n"),
        );
        let lines = repository.land(&transit());
        assert!(
            lines.contains("(hidden)") && !lines.contains("canary"),
            "{lines}"
        );
        let text = repository.read(RELEASE);
        let new = "        - envName: BAO_TOKEN\n          secretName: transit\n          secretKey: BAO_TOKEN\n";
        for kept in [
            &format!("{variables}{new}"),
            "ui = ${ui:=true}",
            "# A server refuses requests",
        ] {
            assert!(text.contains(kept), "{text}");
        }
        assert!(
            text.ends_with("optional: true\n") && !text.contains("canary"),
            "{text}"
        );
    });
}

#[test]
fn what_cannot_be_edited_is_refused_with_the_change_to_make() {
    with_tools("what_cannot_be_edited", || {
        let refusal = Repository::copy("platform", "openbao").refusal(&upgrade());
        assert!(
            refusal.contains("does not have the release on Raft"),
            "{refusal}"
        );

        let repository = Repository::on_raft("platform", "openbao");
        let image = "    server:\n      image:\n        tag: ${bao:=2.6.2}\n";
        repository.replace(RELEASE, "    server:\n", image);
        let refusal = repository.refusal(&upgrade());
        assert!(
            refusal.contains("${bao:=2.6.2}") && refusal.ends_with("to 2.7.2 by hand"),
            "{refusal}"
        );
        repository.replace(RELEASE, "2.6.2", "2.7.2");
        let change = prepare_update(repository.root(), &repository.release, &upgrade());
        assert!(change.unwrap().is_empty());

        let patch = "patches:\n  - target: {kind: HelmRelease}\n    patch: '- {op: add, path: /spec/values/server/image/tag, value: 2.6.2}'\n";
        repository.replace(
            "providers/cloud/infrastructure/kustomization.yaml",
            "patches:\n",
            patch,
        );
        let refusal = repository.refusal(&upgrade());
        assert!(refusal.contains("overrides server.image.tag"), "{refusal}");

        repository.shell("git rm -qr .; echo 'resource \"helm_release\" \"openbao\" {}' > main.tf");
        let refusal = repository.refusal(&transit());
        for words in ["main.tf:1", STANZA.trim_end(), "envName: BAO_TOKEN"] {
            assert!(
                refusal.contains(words) && !refusal.contains("Migrate"),
                "{refusal}"
            );
        }
        let change = prepare_update(repository.root(), &repository.release, &new_key("new"));
        assert!(change.unwrap().is_empty());
    });
}

#[test]
fn encrypted_secret_follows_the_cluster_and_is_never_in_plain_text() {
    with_tools("encrypted_secret_follows", || {
        let repository = Repository::on_raft("platform", "openbao");
        let (root, release) = (repository.root(), &repository.release);
        for body in [
            "data: {key: b2xk, other: b2xk}",
            "stringData: {key: old, other: old}",
        ] {
            repository.add_secret(body, "^(data|stringData)$");
            try_secret(root, release, PLACE).unwrap();
            for value in ["canary\nsecond", ""] {
                assert!(compare_secret(root, release, PLACE, &value.into()).is_err());
                let lines = repository.land(&new_key(value));
                assert_eq!(lines.matches("+++ b/").count(), 1, "{lines}");
                let found = compare_secret(root, release, PLACE, &value.into()).unwrap();
                assert_eq!(found.unwrap(), SECRET);
                assert!(
                    has_same_file(root, "HEAD", SECRET) && !has_same_file(root, "HEAD~1", SECRET)
                );
            }
            compare_secret(root, release, (PLACE.0, "other"), &"old".into()).unwrap();
            compare_secret(root, release, (PLACE.0, "missing"), &"".into()).unwrap();
        }
        assert!(!has_same_file(root, &"a".repeat(40), SECRET));
        let history = git(root, &["log", "--all", "--patch", "--", SECRET]).unwrap();
        assert!(!history.contains("canary") && !history.contains("Y2FuYXJ5"));

        repository.add_secret("stringData: {key: old, other: old}", "^other$");
        assert!(try_secret(root, release, PLACE).is_err());
        let refusal = repository.refusal(&new_key("canary"));
        assert!(refusal.contains("in plain text"), "{refusal}");
    });
}

#[test]
fn consistent_reads_reach_git_once_with_the_move_or_after_it() {
    with_tools(
        "consistent_reads_reach_git_once_with_the_move_or_after_it",
        || {
            let services = serde_json::json!({"services": {"probe_period": 2, "has_ui": true}});
            for open in [Repository::copy, Repository::on_raft] {
                let repository = open("platform", "openbao");
                repository.replace(
                    RELEASE,
                    "  values:\n",
                    "  values:\n    ui:\n      enabled: true\n",
                );
                let mut plan =
                    GitPlan::new(repository.root().to_owned(), repository.release.clone());
                plan.reads = serde_json::from_value(services.clone()).unwrap();
                let change = plan.prepare().unwrap();
                let values = &change.helm_release.as_ref().unwrap()["values"];
                let config = values["server"]["ha"]["raft"]["config"].as_str().unwrap();
                assert!(
                    config.contains("\ndisable_standby_reads = true\n"),
                    "{config}"
                );
                assert_eq!(
                    values["server"]["service"]["publishNotReadyAddresses"],
                    false
                );
                assert_eq!(values["server"]["readinessProbe"]["periodSeconds"], 2);
                assert_eq!(values["ui"]["publishNotReadyAddresses"], false);
                repository.merge(&change, &plan.name_branch(&change, Some(Uuid::new_v4())));
                assert!(plan.prepare().unwrap().is_empty());
            }
        },
    );
}

#[test]
fn new_seal_names_what_keeps_a_new_cluster_from_starting() {
    with_tools(
        "new_seal_names_what_keeps_a_new_cluster_from_starting",
        || {
            let repository = Repository::on_raft("platform", "openbao");
            let read = |it| {
                prepare_update(repository.root(), &repository.release, &it)
                    .unwrap()
                    .notes
                    .join("\n")
            };
            let notes = read(transit());
            for words in ["vault-config/job.yaml initialises", "need Secret transit"] {
                assert!(
                    notes.contains(words) && !read(upgrade()).contains(words),
                    "{notes}"
                );
            }
        },
    );
}

#[test]
fn schedule_gets_network_rules_and_a_first_pod_for_its_volume_and_can_be_removed() {
    with_tools(
        "schedule_gets_network_rules_and_a_first_pod_for_its_volume_and_can_be_removed",
        || {
            let repository = Repository::on_raft("platform", "openbao");
            let policy = "bases/infrastructure/openbao/network-policy.yaml";
            repository.replace(policy, "- cluster", "- world");
            let deny = "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: deny, namespace: openbao}\n\
                        spec: {podSelector: {}, policyTypes: [Egress]}\n---\napiVersion:";
            repository.replace(policy, "apiVersion:", deny);
            let metadata =
                serde_json::json!({"name": "backup", "labels": {"baoctl/backup": "openbao"}});
            let pod =
                serde_json::json!({"metadata": metadata, "spec": {"containers": [{"name": "it"}]}});
            let objects = [
                serde_json::json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": metadata}),
                serde_json::json!({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata, "spec": {"jobTemplate": {"spec": {"template": pod}}}}),
            ];
            let prepare =
                |it| Change::of_schedule(repository.root(), &repository.release, it).unwrap();
            for (objects, sign) in [(&objects[..], '+'), (&[], '-')] {
                let (change, branch) = prepare(objects);
                for line in [
                    "  name: backup-ingress",
                    "  name: backup-egress",
                    "kind: Job",
                ] {
                    assert!(
                        change.diff.contains(&format!("\n{sign}{line}\n")),
                        "{}",
                        change.diff
                    );
                }
                repository.merge(&change, &branch);
                repository.shell("kustomize build bases/infrastructure/openbao >built.txt");
                assert_eq!(prepare(objects).0.diff, "");
            }
        },
    );
}
