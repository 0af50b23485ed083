//! `baoctl land` on the repository of a platform, as an operator runs it.
//!
//! Each directory in `tests/gitops` has such a repository. The differences are kept as snapshots.
#![allow(clippy::unwrap_used)]

#[path = "gitops/hazards.rs"]
mod hazards;
#[path = "gitops/installers.rs"]
mod installers;
#[path = "gitops/monitoring.rs"]
mod monitoring;
#[path = "gitops/owners.rs"]
mod owners;

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use baoctl_gitops::{
    Branch, Release, check_branch, commit, compare_maker, current_branch, prepare, remove_branch,
};
use baoctl_platform::ReleaseMaker;
use serde_json::json;
use tempfile::TempDir;

/// The directory of the real `kustomize`, from `make kustomize`.
const KUSTOMIZE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/kustomize/5.8.1/bin");
/// The real `helm`, from `make helm`.
const HELM: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/.cache/helm/3.19.0/bin/helm");
const PROVIDER: &str = "providers/cloud/infrastructure";

/// The committer, for machines without one.
const IDENTITY: [(&str, &str); 4] = [
    ("GIT_AUTHOR_NAME", "test"),
    ("GIT_AUTHOR_EMAIL", "test@example.org"),
    ("GIT_COMMITTER_NAME", "test"),
    ("GIT_COMMITTER_EMAIL", "test@example.org"),
];

struct Repository {
    directory: TempDir,
    namespace: &'static str,
}

impl Repository {
    /// Commits a difference.
    fn apply(&self, diff: &str) {
        let patch = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&patch, diff).unwrap();
        self.git(&["apply", patch.path().to_str().unwrap()]);
        self.commit();
    }

    fn new() -> Self {
        Self::copy("platform", "openbao")
    }

    fn copy(sample: &str, namespace: &'static str) -> Self {
        let repository = Self {
            directory: tempfile::tempdir().unwrap(),
            namespace,
        };
        let tests = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/gitops");
        let from = tests.join(sample).join(".");
        let copied = Command::new("cp")
            .arg("-r")
            .arg(from)
            .arg(repository.root())
            .status();
        assert!(copied.unwrap().success());
        repository.git(&["init", "--quiet", "--initial-branch=main"]);
        repository.commit();
        repository
    }

    fn add_origin(&self) -> TempDir {
        let origin = tempfile::tempdir().unwrap();
        let path = origin.path().to_str().unwrap();
        self.git(&["init", "--quiet", "--bare", path]);
        self.git(&["remote", "add", "origin", path]);
        origin
    }

    fn root(&self) -> PathBuf {
        self.directory.path().to_owned()
    }

    fn git(&self, arguments: &[&str]) -> String {
        let mut command = Command::new("git");
        command.current_dir(self.root()).args(arguments);
        let output = command.envs(IDENTITY).output().unwrap();
        assert!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&output.stderr)
        );
        String::from_utf8(output.stdout).unwrap()
    }

    fn commit(&self) {
        self.git(&["add", "--all"]);
        self.git(&["commit", "--quiet", "--message=all"]);
    }

    fn change(&self, file: &str, from: &str, to: &str) {
        let path = self.root().join(file);
        let text = std::fs::read_to_string(&path).unwrap();
        assert!(text.contains(from), "{file}");
        std::fs::write(path, text.replace(from, to)).unwrap();
        self.commit();
    }

    fn add(&self, file: &str, text: &str) {
        std::fs::create_dir_all(self.root().join(file).parent().unwrap()).unwrap();
        std::fs::write(self.root().join(file), text).unwrap();
        self.commit();
    }

    fn land(&self, arguments: &[&str]) -> Output {
        assert!(Path::new(KUSTOMIZE).exists(), "run `make kustomize` first");
        let path = std::env::var_os("PATH").unwrap();
        let path = std::env::split_paths(&path);
        let path = std::env::join_paths([KUSTOMIZE.into()].into_iter().chain(path)).unwrap();
        self.land_with_path(arguments, &path)
    }

    fn land_with_path(&self, arguments: &[&str], path: &OsStr) -> Output {
        let mut command = Command::new(env!("CARGO_BIN_EXE_baoctl"));
        command.env("PATH", path).env("BAOCTL_HELM", HELM);
        command
            .args(["land", "--namespace", self.namespace, "--repo"])
            .arg(self.root());
        command.args(arguments).envs(IDENTITY).output().unwrap()
    }

    #[track_caller]
    fn expect(&self, arguments: &[&str], code: i32, words: &[&str]) -> String {
        Self::expect_output(&self.land(arguments), code, words)
    }

    #[track_caller]
    fn expect_output(output: &Output, code: i32, words: &[&str]) -> String {
        let text = [&output.stdout[..], &output.stderr].concat();
        let text = String::from_utf8(text).unwrap();
        assert_eq!(output.status.code(), Some(code), "{text}");
        for word in words {
            assert!(text.contains(word), "{word:?} is not in {text}");
        }
        String::from_utf8(output.stdout.clone()).unwrap()
    }
}

#[test]
fn whole_platform_is_changed_at_once() {
    let repository = Repository::new();
    let diff = repository.expect(&["--dry-run"], 0, &["dry run: nothing was changed"]);
    insta::assert_snapshot!(diff);
    assert_eq!(repository.git(&["status", "--porcelain"]), "");

    // The change fits, and leaves nothing more to do.
    let patch = repository.root().join("change.patch");
    std::fs::write(&patch, diff).unwrap();
    repository.git(&["apply", "change.patch"]);
    std::fs::remove_file(patch).unwrap();
    repository.commit();
    repository.expect(&["--dry-run"], 0, &["Git already has the release on Raft"]);
}

#[test]
fn repositories_of_other_teams_are_changed_as_whole() {
    for (sample, namespace) in [
        ("home", "security"),
        ("argocd", "vault"),
        ("shared", "vault"),
        ("fleet", "secrets"),
    ] {
        let repository = Repository::copy(sample, namespace);
        let diff = repository.expect(&["--dry-run"], 0, &["dry run: nothing was changed"]);
        insta::assert_snapshot!(sample, diff);
    }
}

#[test]
fn outdated_comments_are_named_with_file_and_line() {
    let mut notes = Vec::new();
    for (sample, namespace) in [
        ("platform", "openbao"),
        ("home", "security"),
        ("argocd", "vault"),
        ("shared", "vault"),
        ("fleet", "secrets"),
    ] {
        let repository = Repository::copy(sample, namespace);
        let found = repository.expect(&["--dry-run", "--json"], 0, &[]);
        let found: serde_json::Value = serde_json::from_str(&found).unwrap();
        let all = found["repository"]["by_hand"].as_array().unwrap().iter();
        let all = all.map(|it| it.as_str().unwrap());
        for note in all.filter(|it| it.contains("correct this comment")) {
            let (file, rest) = note.split_once(':').unwrap();
            let (line, rest) = rest.split_once(" `").unwrap();
            let text = std::fs::read_to_string(repository.root().join(file)).unwrap();
            let line = text
                .lines()
                .nth(line.parse::<usize>().unwrap() - 1)
                .unwrap();
            assert!(line.contains(rest.rsplit_once('`').unwrap().0), "{note}");
            notes.push(format!("{sample}/{note}"));
        }
    }
    insta::assert_snapshot!(notes.join("\n"));
}

#[test]
fn release_with_the_configuration_of_the_chart_gets_it_on_raft() {
    let repository = Repository::copy("shared", "vault");
    let file = "openbao/release.yml";
    let text = std::fs::read_to_string(repository.root().join(file)).unwrap();
    let (before, after) = text.split_once("      standalone:").unwrap();
    let (_, after) = after.split_once("      postStart").unwrap();
    repository.add(file, &format!("{before}      postStart{after}"));
    let diff = repository.expect(&PROD, 0, &[]);
    for line in [
        "+      standalone:\n+        enabled: false\n",
        "+            storage \"raft\" {\n+              path = \"/openbao/data\"\n",
    ] {
        assert!(diff.contains(line), "{diff}");
    }
}

#[test]
fn job_that_initialises_leaves_the_address_that_it_shares_by_a_variable() {
    let repository = Repository::new();
    let address = "http://openbao.openbao.svc.cluster.local:8200";
    let variables = "clusters/prod/variables-cluster-config-map.yaml";
    repository.change(variables, "data:", &format!("data:\n  address: {address}"));
    let job = "apiVersion: batch/v1\nkind: Job\nmetadata:\n  name: first\n  namespace: openbao\nspec:\n  \
               command: [bao, operator init, '-address=${address}']\n";
    repository.add("bases/infrastructure/first.yaml", job);
    let diff = repository.expect(&PROD, 0, &[]);
    let first = "'-address=http://openbao-0.openbao-internal.openbao.svc.cluster.local:8200'";
    assert!(diff.contains(first), "{diff}");
    let others = "+  address: http://openbao-active.openbao.svc.cluster.local:8200";
    assert!(diff.contains(others), "{diff}");
}

#[test]
fn windows_line_ends_are_kept() {
    let repository = Repository::copy("argocd", "vault");
    let diff = repository.expect(&["--dry-run"], 0, &[]);
    for file in ["envs/prod/openbao.yaml", "envs/common/openbao.yaml"] {
        repository.change(file, "\n", "\r\n");
    }
    let windows = repository.expect(&["--dry-run"], 0, &[]);
    assert!(windows.contains("+  ha:\r\n"), "{windows}");
    assert_eq!(windows.replace('\r', ""), diff);
}

#[test]
fn difference_is_left_out_by_quiet_and_an_object_in_json() {
    let repository = Repository::copy("argocd", "vault");
    let by_hand = "the servers' certificate needs the names openbao-active.vault";
    let quiet = repository.expect(&["--dry-run", "--quiet"], 0, &[by_hand]);
    assert_eq!(quiet, "");
    let json = repository.expect(&["--dry-run", "--json"], 0, &[]);
    let json: serde_json::Value = serde_json::from_str(&json).unwrap();
    let found = &json["repository"];
    assert_eq!(found["changes"][0], "run openbao on Raft");
    assert!(found["by_hand"].to_string().contains(by_hand));
    assert!(found["diff"].as_str().unwrap().starts_with("--- a/"));
}

#[test]
fn network_is_committed_to_a_branch_before_the_migration() {
    let repository = Repository::new();
    repository.expect(&[], 5, &["start an empty server", "--network-only"]);
    repository.expect(
        &["--network-only"],
        0,
        &["committed to branch baoctl/openbao-network"],
    );
    assert_eq!(repository.git(&["branch", "--show-current"]), "main\n");
    assert_eq!(repository.git(&["status", "--porcelain"]), "");
    let changed = repository.git(&["diff", "--name-only", "main", "baoctl/openbao-network"]);
    let expected = "bases/infrastructure/openbao/network-policy.yaml\n\
                    talos/control-planes/ingress-firewall.yaml\ntalos/workers/ingress-firewall.yaml\n";
    assert_eq!(changed, expected);
    repository.expect(&["--network-only"], 1, &["exists already", "git branch -D"]);
}

#[test]
fn repository_that_cannot_be_changed_safely_is_refused_with_file_and_line() {
    let repository = Repository::new();
    let release = "bases/infrastructure/openbao/helm-release.yaml";
    let patch = "providers/cloud/infrastructure/openbao/helm-release-patch.yaml";
    repository.change(
        patch,
        "      dataStorage:",
        "      ha:\n        enabled: false\n      dataStorage:",
    );
    let both = [
        "server.ha is set in two places",
        &format!("{release}:17"),
        &format!("{patch}:9"),
    ];
    repository.expect(&["--dry-run"], 2, &both);
    let named = ["--dry-run", "--cluster-dir", "providers/cloud"];
    repository.expect(&named, 2, &["one of them, and repeat the command"]);

    let repository = Repository::new();
    std::fs::write(repository.root().join(release), "half: done").unwrap();
    repository.expect(
        &["--network-only"],
        2,
        &["has uncommitted changes", release],
    );

    let repository = Repository::new();
    let local = "clusters/local/variables-cluster-config-map.yaml";
    repository.change(local, "data:", "data:\n  openbao_replicas: \"1\"");
    let several = [
        "openbao_replicas is set in several places",
        local,
        "--cluster-dir",
    ];
    repository.expect(&["--dry-run"], 2, &several);
    repository.expect(
        &["--dry-run", "--cluster-dir", "clusters/prod"],
        0,
        &["+  openbao_replicas: \"3\""],
    );
}

#[test]
fn other_clusters_are_named_that_use_a_changed_file() {
    let repository = Repository::copy("shared", "vault");
    let flux = "clusters/edge/flux.yml";
    let note = "openbao/release.yml is for clusters/edge too, which would start an empty server";
    let output = repository.land(&PROD);
    let text = String::from_utf8(output.stderr).unwrap();
    let clients = "clients/all.yml is for clusters/edge too, which would send its clients";
    assert!(text.contains(clients) && !text.contains(note), "{text}");
    repository.change(flux, "./clients", "./openbao");
    repository.expect(&PROD, 0, &[note]);
}

const PROD: [&str; 3] = ["--dry-run", "--cluster-dir", "clusters/prod"];

#[test]
fn change_that_breaks_a_patch_of_the_repository_is_refused_with_its_line() {
    let repository = Repository::new();
    repository.change(
        &format!("{PROVIDER}/kustomization.yaml"),
        "patches:",
        "patches:\n  - path: config.yaml\n    target:\n      kind: HelmRelease",
    );
    let file = format!("{PROVIDER}/config.yaml");
    let field = "/spec/values/server/standalone/config";
    repository.add(&file, &format!("- op: remove\n  path: {field}\n"));
    let expected = format!("{file}:2 needs {field} as it is");
    repository.expect(&PROD, 2, &[&expected]);

    // This one does not fail, and has no effect any more.
    let replace = format!("- op: replace\n  path: {field}\n  value: storage \"file\" {{}}\n");
    repository.add(&file, &replace);
    let expected = "would still give HelmRelease openbao server.standalone.config";
    repository.expect(&PROD, 2, &[expected]);
}

/// Adds an object that takes its number of replicas from a variable.
fn add_exporter(repository: &Repository, variable: &str) -> &'static str {
    let file = "bases/infrastructure/openbao/exporter.yaml";
    let exporter =
        "apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: exporter\nspec:\n  replicas: ";
    repository.add(file, &format!("{exporter}{variable}\n"));
    let list = "bases/infrastructure/openbao/kustomization.yaml";
    repository.change(list, "resources:", "resources:\n  - exporter.yaml");
    file
}

#[test]
fn release_gets_a_variable_of_its_own_if_others_share_that_of_its_replicas() {
    let repository = Repository::new();
    add_exporter(&repository, "${openbao_replicas}");
    let note = "check Deployment exporter, which takes spec.replicas from the number of replicas";
    let diff = repository.expect(&PROD, 0, &[note]);
    assert!(diff.contains("+  openbao_replicas: \"3\""), "{diff}");

    let repository = Repository::new();
    add_exporter(&repository, "${replicas:=1}");
    let release = "bases/infrastructure/openbao/helm-release.yaml";
    repository.change(release, "${openbao_replicas:=1}", "${replicas:=1}");
    let variables = "clusters/prod/variables-cluster-config-map.yaml";
    repository.change(variables, "openbao_replicas: \"1\"", "replicas: \"1\"");
    let diff = repository.expect(&PROD, 0, &[]);
    assert!(
        diff.contains("+        replicas: ${openbao_replicas:=1}"),
        "{diff}"
    );
    assert!(diff.contains("+  openbao_replicas: \"3\""), "{diff}");
    assert!(!diff.contains("-  replicas"), "{diff}");
}

#[test]
fn change_that_alters_another_object_is_refused_with_its_fields() {
    let repository = Repository::new();
    let file = add_exporter(&repository, "1");
    let copy = "replacements:
  - source: {kind: HelmRelease, name: openbao, fieldPath: spec.values.server.standalone.enabled}
    targets:
      - select: {kind: Deployment, name: exporter}
        fieldPaths: [spec.paused]
        options: {create: true}
patches:";
    repository.change(&format!("{PROVIDER}/kustomization.yaml"), "patches:", copy);
    let words = [file, "would also alter spec.paused of Deployment exporter"];
    repository.expect(&PROD, 2, &words);
}

#[test]
fn change_that_a_later_patch_overrides_is_refused() {
    let repository = Repository::new();
    let patch = "patches:
    - patch: |
        apiVersion: helm.toolkit.fluxcd.io/v2
        kind: HelmRelease
        metadata: {name: openbao, namespace: openbao}
        spec: {values: {server: {ha: {replicas: 1}}}}";
    let flux = "clusters/base/infrastructure-flux-kustomization.yaml";
    repository.change(flux, "  prune: true", &format!("  prune: true\n  {patch}"));
    let words = [
        "would still give HelmRelease openbao 1 members and not 3",
        PROVIDER,
    ];
    repository.expect(&PROD, 2, &words);
}

#[test]
fn change_is_shown_without_a_comparison_if_no_program_can_render() {
    let repository = Repository::new();
    let directory = tempfile::tempdir().unwrap();
    let git = Command::new("which").arg("git").output().unwrap().stdout;
    let git = String::from_utf8(git).unwrap();
    std::os::unix::fs::symlink(git.trim(), directory.path().join("git")).unwrap();
    let output = repository.land_with_path(&PROD, directory.path().as_os_str());
    Repository::expect_output(&output, 0, &["install `kustomize` or `kubectl`", "dry run"]);
}

/// The release of `--voters 1`, and later of `baoctl scale`.
#[test]
fn single_member_needs_no_ports_and_gets_others_later() {
    for (sample, namespace) in [("argocd", "vault"), ("home", "security")] {
        let repository = Repository::copy(sample, namespace);
        let prepare = |replicas: u32| {
            let release = Release {
                name: "openbao".to_owned(),
                namespace: namespace.to_owned(),
                replicas,
                max_entry_size: None,
                version: None,
                cluster: None,
                context: String::new(),
            };
            prepare(&repository.root(), &release, false).unwrap()
        };
        let single = prepare(1);
        assert_eq!(single.titles[0], "run openbao on Raft");
        assert!(!single.diff.contains("8201\n+"), "{}", single.diff);
        assert!(
            single.diff.contains("+      disruptionBudget")
                || single.diff.contains("disruptionBudget:")
        );
        repository.apply(&single.diff);
        assert!(prepare(1).is_empty());

        let three = prepare(3);
        assert_eq!(three.titles[0], "give openbao 3 members", "{}", three.diff);
        assert!(three.diff.contains("enabled: true"), "{}", three.diff);
        assert!(three.diff.contains('3'), "{}", three.diff);
    }
}

#[test]
fn change_keeps_to_the_branch_of_the_run_and_its_removal_tells_of_a_push() {
    let repository = Repository::new();
    let root = repository.root();
    let release = release_in("clusters/prod");
    let change = prepare(&root, &release, true).unwrap();
    let local = Branch::new(&release, &change, true, None);
    repository.git(&["config", "user.name", "test"]);
    repository.git(&["config", "user.email", "test@example.org"]);
    commit(&root, &change, &local).unwrap();
    assert!(!remove_branch(&root, &local.name).unwrap());

    let _origin = repository.add_origin();
    let pushed = Branch {
        push: true,
        ..local
    };
    commit(&root, &change, &pushed).unwrap();
    assert!(remove_branch(&root, &pushed.name).unwrap());

    let before = current_branch(&root);
    assert_eq!(before.as_deref(), Some("main"));
    check_branch(&root, before.as_deref()).unwrap();
    repository.git(&["switch", "--quiet", "--create", "other"]);
    let error = check_branch(&root, before.as_deref()).unwrap_err();
    assert!(error.to_string().contains("git switch main"), "{error}");
}

#[test]
fn version_that_a_rescue_has_set_is_written_once() {
    let repository = Repository::new();
    // The values have no image at first, and then one of another version.
    for version in ["2.7.2", "2.6.2"] {
        let release = Release {
            version: Some(version.to_owned()),
            ..release_in("clusters/prod")
        };
        let prepare = || prepare(&repository.root(), &release, false).unwrap();
        repository.apply(&prepare().diff);
        let again = prepare();
        assert!(again.is_empty(), "{}", again.diff);
        let server = &again.maker().unwrap()["values"]["server"];
        assert_eq!(server["image"]["tag"], version);
        assert_eq!(server["ha"]["raft"]["enabled"], true);
    }
}

#[test]
fn pull_request_is_opened_only_from_a_current_checkout() {
    let repository = Repository::new();
    let _origin = repository.add_origin();
    repository.add("news.txt", "");
    repository.git(&["push", "--quiet", "--set-upstream", "origin", "main"]);
    repository.git(&["reset", "--quiet", "--hard", "HEAD~1"]);
    let land = [
        "--network-only",
        "--pull-request",
        "--cluster-dir=clusters/prod",
    ];
    repository.expect(&land, 2, &["behind its upstream", "git pull"]);

    repository.git(&["pull", "--quiet", "--ff-only"]);
    // The real one needs GitHub.
    let programs = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink("/bin/echo", programs.path().join("gh")).unwrap();
    let path = format!(
        "{}:{}",
        programs.path().display(),
        std::env::var("PATH").unwrap()
    );
    let output = repository.land_with_path(&land, path.as_ref());
    Repository::expect_output(&output, 0, &["opened pr create --head baoctl/"]);
    assert!(repository.git(&["ls-remote", "origin"]).contains("baoctl/"));
}

#[test]
fn commit_with_a_hazard_fails_the_command_and_its_request_is_a_draft() {
    let repository = Repository::new();
    let _origin = repository.add_origin();
    let rules =
        "    server:\n      networkPolicy: {enabled: true, ingress: [{ports: [{port: 8200}]}]}\n";
    let release = "bases/infrastructure/openbao/helm-release.yaml";
    repository.change(release, "    server:\n", rules);
    let land = ["--network-only", "--cluster-dir=clusters/prod"];
    repository.expect(&land, 5, &["committed to branch", "Do not merge yet"]);
    // The real one needs GitHub.
    let programs = tempfile::tempdir().unwrap();
    std::os::unix::fs::symlink("/bin/echo", programs.path().join("gh")).unwrap();
    let path = std::env::var("PATH").unwrap();
    let path = format!("{}:{path}", programs.path().display());
    let output =
        repository.land_with_path(&[&land[..], &["--pull-request"]].concat(), path.as_ref());
    Repository::expect_output(&output, 5, &["opened pr create --draft --head baoctl/"]);
}

#[test]
fn request_goes_to_the_host_of_origin_and_the_followed_branch() {
    let repository = Repository::new();
    let origin = repository.add_origin();
    repository.git(&["push", "--quiet", "--set-upstream", "origin", "main:prod"]);
    // Only the name of the host is read. Pushes stay on this machine.
    repository.git(&[
        "config",
        "remote.origin.pushurl",
        origin.path().to_str().unwrap(),
    ]);
    let land = [
        "--network-only",
        "--pull-request",
        "--cluster-dir=clusters/prod",
    ];
    let gitlab = ["opened mr create", "--target-branch prod"];
    for (remote, gh, words) in [
        ("git@gitlab.test:github/apps", "/bin/echo", gitlab),
        ("https://git.test/apps", "/bin/false", gitlab),
        (
            "https://github.test/gitlab",
            "/bin/echo",
            ["opened pr create", "--base prod"],
        ),
    ] {
        repository.git(&["config", "remote.origin.url", remote]);
        let programs = tempfile::tempdir().unwrap();
        for (name, program) in [("gh", gh), ("glab", "/bin/echo")] {
            std::os::unix::fs::symlink(program, programs.path().join(name)).unwrap();
        }
        let path = format!(
            "{}:{}",
            programs.path().display(),
            std::env::var("PATH").unwrap()
        );
        Repository::expect_output(&repository.land_with_path(&land, path.as_ref()), 0, &words);
    }
}

#[test]
fn only_addresses_and_commands_count_in_the_script_of_a_job() {
    let repository = Repository::new();
    let job = "bases/infrastructure/vault-config/job.yaml";
    let script = "echo 'run bao operator init'; psql postgres://openbao:1234@db";
    repository.change(job, "bao operator init -key-shares=1", script);
    let land = ["--dry-run", "--cluster-dir=clusters/prod"];
    let text = repository.expect(&land, 0, &[job]);
    assert!(!text.contains("let Jobs initialise"), "{text}");
    assert!(!text.contains("postgres://openbao-"), "{text}");
}

#[test]
fn job_that_initialises_leaves_a_variable_that_leads_to_the_leader() {
    let repository = Repository::new();
    let address = "http://openbao.openbao.svc.cluster.local:8200";
    let job = "bases/infrastructure/vault-config/job.yaml";
    repository.change(job, address, &format!("${{address:={address}}}"));
    let variables = "clusters/prod/variables-cluster-config-map.yaml";
    repository.change(
        variables,
        "\ndata:",
        &format!("\ndata:\n  address: {address}"),
    );
    let words = [
        "value: http://openbao-0.openbao-internal.",
        "address: http://openbao-active.",
    ];
    repository.expect(&["--dry-run", "--cluster-dir=clusters/prod"], 0, &words);
}

#[test]
fn members_get_a_policy_of_their_own_if_a_patch_replaces_the_rules() {
    let repository = Repository::new();
    let patch = json!({"apiVersion": "cilium.io/v2", "kind": "CiliumNetworkPolicy",
        "metadata": {"name": "openbao", "namespace": "openbao"}, "spec": {"egress": [{"toEntities": ["world"]}]}});
    repository.add(&format!("{PROVIDER}/egress.yaml"), &patch.to_string());
    let list = format!("{PROVIDER}/kustomization.yaml");
    repository.change(&list, "patches:", "patches:\n  - path: egress.yaml");
    let policy = "bases/infrastructure/openbao/network-policy.yaml";
    repository.change(policy, "kube-apiserver", "world");
    let words = [
        "+  name: openbao-members-egress",
        "reach the Kubernetes API",
    ];
    repository.expect(&["--dry-run", "--cluster-dir=clusters/prod"], 0, &words);
}

fn release_in(cluster: &str) -> Release {
    Release {
        name: "openbao".to_owned(),
        namespace: "openbao".to_owned(),
        replicas: 3,
        max_entry_size: None,
        version: None,
        cluster: Some(cluster.into()),
        context: String::new(),
    }
}

#[test]
fn repository_of_another_cluster_is_refused_with_the_differing_fields() {
    let repository = Repository::new();
    let root = repository.root();
    let commit = repository.git(&["rev-parse", "HEAD"]).trim().to_owned();
    let prod = prepare(&root, &release_in("clusters/prod"), false).unwrap();
    let mut live = ReleaseMaker {
        kind: "HelmRelease".to_owned(),
        name: "openbao".to_owned(),
        spec: prod.maker().unwrap().clone(),
        commit: Some(commit),
    };
    assert_eq!(
        live.spec["values"]["server"]["dataStorage"],
        json!({"size": "10Gi", "storageClass": "cloud-ssd"})
    );
    compare_maker(&root, &prod, &live).unwrap();
    let local = prepare(&root, &release_in("clusters/local"), false).unwrap();
    let error = compare_maker(&root, &local, &live).unwrap_err().to_string();
    assert!(
        error.contains("spec.values.server.dataStorage.size differ"),
        "{error}"
    );
    assert!(!error.contains("10Gi"), "{error}");

    // A repository that does not render the release cannot be compared.
    repository.git(&["rm", "--quiet", "-r", "clusters"]);
    repository.commit();
    let unnamed = Release {
        cluster: None,
        ..release_in("clusters/prod")
    };
    let nothing = prepare(&root, &unnamed, false).unwrap();
    let error = compare_maker(&root, &nothing, &live)
        .unwrap_err()
        .to_string();
    assert!(error.contains("finds none"), "{error}");

    live.commit = Some("0123456789".repeat(4));
    let error = compare_maker(&root, &prod, &live).unwrap_err().to_string();
    assert!(
        error.contains("commit 012345678901, which is not in"),
        "{error}"
    );
}
