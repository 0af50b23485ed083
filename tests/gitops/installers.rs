//! Repositories as people have them: the change follows what installs the release.

use std::os::unix::fs::PermissionsExt;
use std::process::Command;

use super::Repository;

pub const CHART: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/cluster/chart/openbao");
const EXPORT: &str = "helm get values openbao -n vault";
const UNKNOWN_INSTALLER: &str = "it cannot tell what installs these values";

impl Repository {
    pub fn case(name: &str) -> Self {
        Self::copy(&format!("installers/{name}"), "vault")
    }

    /// A repository of these files alone.
    pub fn of(files: &[(&str, &str)]) -> Self {
        let repository = Self {
            directory: tempfile::tempdir().unwrap(),
            namespace: "vault",
        };
        repository.git(&["init", "--quiet"]);
        for (name, text) in files {
            let path = repository.root().join(name);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, text).unwrap();
        }
        repository.commit();
        repository
    }

    #[track_caller]
    pub fn preview(&self, more: &[&str], code: i32, words: &[&str]) -> String {
        let mut arguments = [&["--dry-run"], more].concat();
        if self.root().join("clusters/prod").exists() {
            arguments.push("--cluster-dir=clusters/prod");
        }
        self.expect(&arguments, code, words)
    }

    /// Changes exactly these files, so that the real helm renders Raft and nothing is left to do.
    #[track_caller]
    fn assert_moves(&self, files: &[&str], words: &[&str]) -> String {
        let diff = self.preview(&[], 0, words);
        let changed = diff.lines().filter_map(|it| it.strip_prefix("+++ b/"));
        assert_eq!(changed.collect::<Vec<_>>(), files, "{diff}");
        self.apply(&diff);
        let verdict = if words.contains(&UNKNOWN_INSTALLER) {
            "found nothing to change in the values of the release; not verified"
        } else {
            "Git already has the release on Raft"
        };
        self.preview(&["--render-chart", CHART], 0, &[verdict]);
        diff
    }
}

#[test]
fn values_that_the_installer_reads_are_changed_and_no_others() {
    let (application, store) = ("argocd/openbao.yaml", "clients/store.yaml");
    let below_key = "+  server:\n+    standalone:\n+      enabled: false\n";
    for (case, files, words) in [
        (
            "umbrella-unused-values",
            &[store, "secrets/values.yaml"][..],
            below_key,
        ),
        (
            "umbrella-chart",
            &[store, "secrets/values.yaml"],
            "+      server: http://openbao-active.vault",
        ),
        (
            "unused-values-file",
            &[application, store],
            "+          ha:\n",
        ),
        (
            "application-with-defaults",
            &[application],
            "path = \"/openbao/data\"",
        ),
        (
            "no-server-values",
            &["openbao/values.yaml"],
            "+server:\n+  standalone:\n",
        ),
        (
            "values-file-with-defaults",
            &["openbao/values.yaml"],
            "+  ha:\n",
        ),
        (
            "kustomize-helm-charts",
            &["vault/kustomization.yaml"],
            "+        ha:\n",
        ),
    ] {
        Repository::case(case).assert_moves(files, &[words, "not verified"]);
    }
}

#[test]
fn unrendered_release_is_never_said_to_be_on_raft() {
    let repository = Repository::case("application-with-defaults");
    repository.apply(&repository.preview(&[], 0, &[]));
    let output = repository.land(&["--dry-run"]);
    let said = String::from_utf8(output.stderr).unwrap();
    assert!(
        said.contains("not verified") && !said.contains("already"),
        "{said}"
    );
}

#[test]
fn chart_that_ignores_the_change_is_refused() {
    let repository = Repository::case("umbrella-chart");
    std::fs::create_dir_all(repository.root().join("secrets/charts/openbao")).unwrap();
    repository.add(
        "secrets/charts/openbao/Chart.yaml",
        "apiVersion: v2\nname: openbao\nversion: 0.29.2\n",
    );
    repository.preview(&[], 2, &["still makes no 3 members on Raft"]);
}

#[test]
fn each_kind_of_installer_is_followed() {
    let file = "server:\n  standalone:\n    config: |\n      listener \"tcp\" { tls_disable = 1 }\n      storage \"file\" { path = \"/own\" }\n";
    let application = "kind: Application\nmetadata: {name: openbao}\nspec:\n  destination: {namespace: vault}\n  source:\n    chart: openbao\n";
    let release =
        "kind: HelmRelease\nmetadata: {name: openbao}\nspec:\n  chart: {spec: {chart: openbao}}\n";
    let helmfile = "releases:\n  - name: openbao\n    namespace: vault\n    chart: bao/openbao\n    values: [base.yaml, prod.yaml]\n";
    let k3s = "kind: HelmChart\nmetadata: {name: openbao}\nspec:\n  chart: openbao\n  targetNamespace: vault\n  valuesContent: |\n    ui: {enabled: true}\n";
    let script = "NS=vault\n\t$(HELM) upgrade --install \\\n  --version 1 openbao bao/openbao --namespace $(NS) \\\n  --values=$ROOT/a/own.yaml\n";
    let alias = "name: platform\ndependencies:\n  - {name: openbao, alias: bao}\n";
    let empty = format!("{release}  values: {{}} # none\n");
    for (files, changed, words) in [
        (
            &[("app.yaml", application)][..],
            "app.yaml",
            "+    helm:\n+      valuesObject:\n",
        ),
        (
            &[("release.yaml", release)],
            "release.yaml",
            "+  values:\n+    server:\n",
        ),
        (
            &[("release.yaml", &empty)],
            "release.yaml",
            "+  values: # none\n+    server:\n",
        ),
        (&[("k3s.yaml", k3s)], "k3s.yaml", "+    server:\n"),
        (
            &[("k3s.yaml", k3s)],
            "k3s.yaml",
            "+  failurePolicy: abort\n",
        ),
        (
            &[
                ("Makefile", script),
                ("a/own.yaml", "server:\n"),
                ("b.yaml", file),
            ],
            "a/own.yaml",
            "+  ha:\n",
        ),
        (
            &[
                ("helmfile.yaml", helmfile),
                ("base.yaml", file),
                ("prod.yaml", "server:\n  ha:\n    enabled: false\n"),
            ],
            "prod.yaml",
            "\"/own\"",
        ),
    ] {
        Repository::of(files).assert_moves(&[changed], &[words]);
    }
    let aliased = Repository::of(&[("c/Chart.yaml", alias), ("c/values.yaml", "other: 1\n")]);
    aliased.preview(
        &["--release=prod"],
        0,
        &["+bao:\n", "prod-bao-0.prod-bao-internal"],
    );
}

#[test]
fn release_that_cannot_be_changed_is_refused_with_its_line_and_a_way() {
    for (case, words) in [
        (
            "existing-claim",
            ["vault/release.yaml:20", "the PVC secrets", "--voters 1"],
        ),
        (
            "two-source-names",
            ["vault/config.yaml:2", "would fail", "Remove that patch"],
        ),
        (
            "release-name-of-flux",
            [
                "vault/release.yaml:2",
                "--release vault-openbao",
                "--namespace vault",
            ],
        ),
        (
            "operator",
            [
                "vault/server.yaml:2",
                "an operator makes the server",
                "restore --from-directory",
            ],
        ),
        (
            "deployment",
            [
                "vault/server.yaml:2",
                "the Deployment openbao",
                "restore --from-directory",
            ],
        ),
    ] {
        Repository::case(case).preview(&[], 2, &words);
    }
    Repository::case("existing-claim").preview(&["--voters=1"], 0, &["+        replicas: 1\n"]);
    Repository::case("release-name-of-flux").preview(
        &["--release=vault-openbao"],
        0,
        &["vault-openbao-0."],
    );

    let secret = "kind: HelmRelease\nmetadata: {name: openbao}\nspec:\n  chart: {spec: {chart: openbao}}\n  valuesFrom: [{kind: Secret, name: all}]\n";
    Repository::of(&[("release.yaml", secret)]).preview(&[], 2, &["Secret all", EXPORT]);
}

#[test]
fn configuration_in_a_template_is_named_with_its_line_and_a_way() {
    let stanza =
        "  config: |\n    storage \"file\" {\n      path = \"{{ .Values.path }}\"\n    }\n";
    for (kind, way) in [
        ("Deployment", "migrate-vault --vault"),
        ("HelmRelease", EXPORT),
    ] {
        let text = format!("{{{{- if .Values.on }}}}\nkind: {kind}\n{stanza}{{{{- end }}}}\n");
        Repository::of(&[("own/templates/all.yaml", &text)]).preview(
            &[],
            2,
            &["own/templates/all.yaml:4", way],
        );
    }
    let values = "global: {}\nserver:\n  standalone:\n    config: |\n      {{- if .Values.ui }}\n      ui = true\n      {{- end }}\n";
    let files = [
        ("values.yaml", values),
        ("test/acceptance/values.yaml", values),
        (
            "test/acceptance/run.sh",
            "helm install openbao bao/openbao -f values.yaml\n",
        ),
    ];
    Repository::of(&files).preview(&[], 2, &[" values.yaml:4", "is a template", EXPORT]);
}

#[test]
fn values_that_only_their_path_connects_with_the_chart_are_changed_unverified() {
    let values = "server:\n  dataStorage: {size: 1Gi}\n  affinity: |\n    nodeAffinity:\n      requiredDuringSchedulingIgnoredDuringExecution:\n        \
                  nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [a]}]}]\n";
    let files = [
        ("openbao/values.yaml", values),
        ("other/values.yaml", values),
    ];
    Repository::of(&files).assert_moves(
        &[files[0].0],
        &[UNKNOWN_INSTALLER, "values.yaml:3: server.affinity"],
    );
    let terraform = ("main.tf", "chart = \"openbao\"\n");
    Repository::of(&[files[0], terraform]).preview(&[], 2, &["with Terraform"]);
}

#[test]
fn values_without_storage_are_known_by_the_keys_of_the_chart() {
    let values = (
        "values/openbao.yaml",
        "server: {ingress: {enabled: false}}\nui: {enabled: true}\n",
    );
    let client = (
        "values/openbao-backup.yaml",
        "server: {port: 1}\nschedule: daily\n",
    );
    Repository::of(&[values, client]).assert_moves(&[values.0], &[UNKNOWN_INSTALLER]);
    let stale = (
        "README.md",
        "helm install openbao bao/openbao -f gone.yaml\n",
    );
    Repository::of(&[values, stale]).assert_moves(&[values.0], &[UNKNOWN_INSTALLER]);
    let bare = ("up.sh", "helm install openbao bao/openbao\n");
    Repository::of(&[values, bare]).preview(
        &[],
        0,
        &[
            "up.sh:1 installs the chart with helm",
            "+++ b/openbao-raft.values.yaml",
        ],
    );
}

#[test]
fn application_in_a_template_is_followed_to_its_files_and_never_edited() {
    let application = |helm: &str| {
        format!(
            "{{{{- if .Values.on }}}}\nkind: Application\nmetadata:\n  name: openbao\n  labels:\n    {{{{- include \"labels\" . | nindent 4 }}}}\n\
             spec:\n  sources:\n    - chart: openbao\n      targetRevision: {{{{ .Values.version }}}}\n      helm:\n        {helm}\n{{{{- end }}}}\n"
        )
    };
    let file = "server:\n  standalone:\n    config: |\n      listener \"tcp\" { tls_disable = 1 }\n      storage \"file\" { path = \"/own\" }\n";
    let with = |helm: &str| {
        Repository::of(&[
            ("apps/templates/bao.yaml", &application(helm)),
            ("used.yaml", file),
            ("unused.yaml", file),
        ])
    };
    with("valueFiles: [$own/used.yaml]\n        valuesObject: {server: {logLevel: info}}")
        .assert_moves(&["used.yaml"], &[]);
    with("valuesObject: {server: {standalone: {enabled: true}}}").preview(
        &[],
        2,
        &["bao.yaml:12", "in a template", "replicas: 3"],
    );
    with("values: {{ .Values.bao | toYaml | quote }}").preview(
        &[],
        2,
        &["bao.yaml:", "cannot read", EXPORT],
    );
}

#[test]
fn defaults_of_a_vendored_subchart_stay_as_they_are() {
    let defaults =
        "server:\n  standalone:\n    config: |\n      storage \"file\" { path = \"/data\" }\n";
    let files = [
        ("all/Chart.yaml", "name: all\n"),
        ("all/values.yaml", "openbao: {injector: {enabled: false}}\n"),
        ("all/charts/openbao/Chart.yaml", "name: openbao\n"),
        ("all/charts/openbao/values.yaml", defaults),
    ];
    Repository::of(&files).assert_moves(&["all/values.yaml"], &[UNKNOWN_INSTALLER]);
    let release = "kind: HelmRelease\n{{ include \"rest\" . }}\n  storage \"file\" {}\n";
    let files = [
        &files[..],
        &[("apps/openbao/templates/release.yaml", release)],
    ]
    .concat();
    Repository::of(&files).preview(&[], 2, &["templates/release.yaml:3", EXPORT]);
}

#[test]
fn values_are_found_beside_the_program_that_reads_them() {
    let values = "server:\n  standalone:\n    config: storage \"file\" { path = \"/own\" }\n";
    for name in ["$config/apps/bao.yaml", "${path.module}/../apps/bao.yaml"] {
        let terraform = format!("chart = \"openbao\"\nfiles = [\"{name}\"]\n");
        let files = [("infra/main.tf", &*terraform), ("apps/bao.yaml", values)];
        Repository::of(&files).preview(&[], 0, &["main.tf:1", "apps/bao.yaml:3", "\"/own\""]);
    }
}

#[test]
fn separate_servers_on_file_storage_are_refused() {
    let values = "server:\n  ha:\n    enabled: true\n    config: |\n      storage \"file\" { path = \"/data\" }\n";
    let files = [
        ("values.yaml", values),
        ("up.sh", "helm install openbao bao/openbao -f values.yaml\n"),
    ];
    Repository::of(&files).preview(&[], 2, &["values.yaml:2: server.ha with file storage"]);
}

#[test]
fn script_that_unseals_the_first_member_alone_is_named() {
    let repository = Repository::of(&[
        (
            "openbao/values.yaml",
            "server:\n  dataStorage: {size: 1Gi}\n",
        ),
        ("one.sh", "kubectl exec openbao-0 -- bao operator unseal\n"),
        (
            "all.sh",
            "for it in openbao-0 openbao-1; do kubectl exec $it -- bao operator unseal; done\n",
        ),
    ]);
    let said = |more: &[&str]| {
        String::from_utf8(repository.land(&[&["--dry-run"], more].concat()).stderr).unwrap()
    };
    let three = said(&[]);
    assert!(
        three.contains("one.sh unseals openbao-0 alone") && !three.contains("all.sh"),
        "{three}"
    );
    assert!(!said(&["--voters=1"]).contains("one.sh"));
}

#[test]
fn job_among_the_values_that_initialises_is_named() {
    let values = "server:\n  dataStorage: {size: 1Gi}\nextraObjects:\n  - kind: Job\n    command: bao operator init -address=http://openbao:8200\n";
    let repository = Repository::of(&[("openbao/values.yaml", values)]);
    repository.preview(
        &[],
        0,
        &["values.yaml:3: an object of extraObjects initialises"],
    );
}

#[test]
fn one_of_two_files_for_a_release_can_be_named() {
    let text =
        "kind: Application\nmetadata: {name: openbao}\nspec:\n  source:\n    chart: openbao\n";
    let repository = Repository::of(&[("apps/old.yaml", text), ("apps/new.yaml", text)]);
    repository.preview(&[], 2, &["the one file that counts"]);
    let diff = repository.preview(
        &["--cluster-dir=apps/new.yaml"],
        0,
        &["+++ b/apps/new.yaml"],
    );
    assert!(!diff.contains("+++ b/apps/old.yaml"), "{diff}");
}

#[test]
fn seal_stays_and_initialize_goes() {
    let repository = Repository::case("static-seal");
    let file = repository.root().join("vault/release.yaml");
    let initialize = "          initialize \"admin\" {\n            request \"user\" { path = \"auth/userpass/users/admin\" }\n          }\n";
    std::fs::write(&file, std::fs::read_to_string(&file).unwrap() + initialize).unwrap();
    repository.commit();
    repository.assert_moves(&["vault/release.yaml"], &["`initialize` is removed"]);
    let new = std::fs::read_to_string(file).unwrap();
    assert!(
        new.contains("env://SEAL_KEY") && !new.contains("initialize"),
        "{new}"
    );
}

#[test]
fn credential_of_a_seal_is_in_no_diff_and_no_commit() {
    let values = |variables: &str, option: &str| {
        format!(
            "server:\n{variables}  standalone:\n    config: |\n      storage \"file\" {{ path = \"/data\" }}\n      \
             seal \"transit\" {{ {option} }}\n"
        )
    };
    let inline = values("", "token = \"s.canary\"");
    let said = Repository::of(&[("values.yaml", &inline)]).preview(
        &[],
        2,
        &["values.yaml:5: `token` of the seal"],
    );
    assert!(!said.contains("canary"));
    let commented = values("", "\n      # previous_key = \"canary\"\n      ");
    Repository::of(&[("values.yaml", &commented)]).preview(&[], 2, &["`previous_key` of the seal"]);
    for reference in ["${TOKEN}", "<path:kv/data/bao#token>", "env://TOKEN"] {
        let text = values("", &format!("token = \"{reference}\""))
            + "      initialize \"user\" { data = { password = \"canary\" } }\n";
        let diff = Repository::of(&[("values.yaml", &text)]).preview(&[], 0, &[reference]);
        assert!(!diff.contains("canary"), "{diff}");
    }
    for variables in [
        "  extraEnvironmentVars:\n    BAO_TOKEN: s.canary\n",
        "  extraEnvironmentVars: {VAULT_TOKEN: \"s.canary\"}\n",
    ] {
        let beside = values(variables, "key_name = \"bao\"");
        let diff =
            Repository::of(&[("values.yaml", &beside)]).preview(&[], 0, &["(hidden)", "key_name"]);
        assert!(!diff.contains("canary"), "{diff}");
    }
}

#[test]
fn own_chart_with_the_name_of_the_real_one_gets_no_values() {
    for (directory, repository) in [("all/charts/openbao", ""), ("openbao", "file://../openbao")] {
        let umbrella =
            format!("name: all\ndependencies: [{{name: openbao, repository: '{repository}'}}]\n");
        let [chart, template] =
            ["Chart.yaml", "templates/server.yaml"].map(|it| format!("{directory}/{it}"));
        let files = [
            ("all/Chart.yaml", &*umbrella),
            ("all/values.yaml", "openbao: {enabled: true}\n"),
            (&chart, "name: openbao\n"),
            (&template, "kind: Deployment\n"),
        ];
        Repository::of(&files).preview(&[], 2, &[&format!("{template}:1"), "migrate-vault"]);
    }
}

#[test]
fn chart_of_a_named_repository_is_not_the_directory_of_that_name() {
    let call = "helm install -n vault openbao --repo https://example.org openbao -f own.yaml\n";
    let files = [
        ("README.md", call),
        ("openbao/Chart.yaml", "name: extras\n"),
    ];
    Repository::of(&files).preview(&[], 2, &["README.md:1", "cannot read", "own.yaml"]);
}

#[test]
fn signal_stops_the_search_of_a_repository_and_leaves_no_values() {
    let repository = Repository::case("umbrella-chart");
    let directory = tempfile::tempdir().unwrap();
    let helm = directory.path().join("helm");
    std::fs::write(&helm, "#!/bin/sh\nkill $PPID\nwhile kill -0 $PPID 2>/dev/null && [ $((n += 1)) -lt 300 ]; do sleep 0.1; done\n").unwrap();
    std::fs::set_permissions(&helm, PermissionsExt::from_mode(0o755)).unwrap();
    let output = Command::new(env!("CARGO_BIN_EXE_baoctl"))
        .args([
            "land",
            "--dry-run",
            "-n",
            "vault",
            "--render-chart=any",
            "--repo",
        ])
        .arg(repository.root())
        .env("BAOCTL_HELM", helm)
        .env("TMPDIR", directory.path())
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(143), "{output:?}");
    assert_eq!(std::fs::read_dir(directory.path()).unwrap().count(), 1);
}

#[test]
fn values_for_a_single_server_are_named_with_their_line() {
    for (case, words) in [
        (
            "load-balancer-address",
            [
                "argocd/openbao.yaml:19",
                "server.service.active.annotations",
            ],
        ),
        ("node-port", ["argocd/openbao.yaml:20", "activeNodePort"]),
        (
            "one-node",
            ["argocd/openbao.yaml:18", "server.nodeSelector"],
        ),
    ] {
        Repository::case(case).preview(&[], 0, &words);
    }
    let single = Repository::case("one-node").land(&["--dry-run", "--voters=1"]);
    assert!(
        !String::from_utf8(single.stderr)
            .unwrap()
            .contains("nodeSelector")
    );
}

#[test]
fn policy_of_another_cluster_opens_no_port() {
    let files = ["vault/policy.yaml", "vault/release.yaml"];
    Repository::case("allowed-in-another-cluster").assert_moves(&files, &["port: \"8201\""]);
}

#[test]
fn only_the_container_that_initialises_addresses_the_first_member() {
    let repository = Repository::case("job-initialises-and-configures");
    let files = ["vault/job.yaml", "vault/release.yaml"];
    repository.assert_moves(
        &files,
        &[
            "vault/job.yaml:2: Job setup",
            "may overwrite the stored keys",
        ],
    );
    let job = std::fs::read_to_string(repository.root().join(files[0])).unwrap();
    let (initialise, policies) = job.split_once("name: policies").unwrap();
    assert!(
        initialise.contains("//openbao-0.openbao-internal.")
            && policies.contains("//openbao-active."),
        "{job}"
    );
}

#[test]
fn changed_job_gets_the_value_by_which_flux_replaces_it() {
    let files = ["vault/job.yaml", "vault/release.yaml"];
    Repository::case("job-force-true").assert_moves(&files, &["/force: \"enabled\""]);
}

#[test]
fn comments_on_other_values_stay_and_are_no_task() {
    let repository = Repository::case("comments");
    let said = repository.land(&super::PROD).stderr;
    assert!(!String::from_utf8(said).unwrap().contains("by hand"));
    let diff = repository.assert_moves(&["vault/release.yaml"], &[]);
    assert!(!diff.contains("-      #"), "{diff}");
}

#[test]
fn script_of_another_cluster_keeps_its_address() {
    let repository = Repository::case("allowed-in-another-cluster");
    // Clusters are told from other directories by files of the same name.
    repository.add("clusters/lab/vault.yaml", "");
    for file in ["clusters/lab/read.sh", "clusters/prod/prüfe.sh"] {
        repository.add(file, "curl http://openbao.vault.svc:8200/v1/kv/a\n");
    }
    let diff = repository.preview(&[], 0, &["+curl http://openbao-active.vault.svc"]);
    assert!(!diff.contains("clusters/lab"), "{diff}");
}

#[test]
fn variable_of_flux_is_a_number_for_the_schema_of_the_chart() {
    let repository = Repository::case("allowed-in-another-cluster");
    repository.change(
        "vault/release.yaml",
        "    server:\n",
        "    count: ${count:=2}\n    server:\n",
    );
    let directory = tempfile::tempdir().unwrap();
    let chart = directory.path().join("chart").display().to_string();
    assert!(
        Command::new("cp")
            .args(["-r", CHART, &chart])
            .status()
            .unwrap()
            .success()
    );
    let schema = r#"{"properties": {"count": {"type": "integer"}}}"#;
    std::fs::write(format!("{chart}/values.schema.json"), schema).unwrap();
    let said = repository.preview(&["--json", "--render-chart", &chart], 0, &[]);
    assert!(!said.contains("not verified"), "{said}");
}
