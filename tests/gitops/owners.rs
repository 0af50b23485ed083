//! Repositories with several clusters, and with tools that baoctl does not edit.

use baoctl::gitops::{Branch, Release, prepare};

use super::Repository;
use super::installers::CHART;

const FILE: &str = "openbao-raft.values.yaml";
const CONFIG: &str = "listener \"tcp\" { tls_disable = 1 }\nstorage \"file\" { path = \"/own\" }\n";
const VALUES: &str = "server:\n  standalone:\n    config: |\n      listener \"tcp\" { tls_disable = 1 }\n      storage \"file\" { path = \"/own\" }\n";
const RELEASE: &str =
    "kind: HelmRelease\nmetadata: {name: openbao}\nspec:\n  chart: {spec: {chart: openbao}}\n";
const HELMFILE: &str = "releases:\n  - name: openbao\n    chart: bao/openbao\n";
const STORE: &str = "kind: SecretStore\nserver: http://openbao.vault.svc:8200\n";
const PUBLISHED: (&str, &str) = ("add.sh", "URL=https://charts.example/openbao-helm\n");
const MOVED: &str = "path = \"/own\"\n";
const UNREAD: [&str; 2] = ["helm get values openbao -n vault", "!storage \""];

fn copy(name: &str) -> Repository {
    Repository::copy(&format!("owners/{name}"), "vault")
}

/// Expects words in the difference and the hazards, or in the refusal. `!` negates one.
#[track_caller]
fn assert_result(repository: &Repository, cluster: Option<&str>, words: &[&str]) {
    let release = Release {
        namespace: "vault".to_owned(),
        cluster: cluster.map(Into::into),
        ..super::release_in("")
    };
    let text = match prepare(&repository.root(), &release, false) {
        Ok(change) => Branch::new(&release, &change, false, None).message + &change.diff,
        Err(why) => format!("refused: {why}"),
    };
    for word in words {
        let is_there = text.contains(word.trim_start_matches('!'));
        assert_ne!(is_there, word.starts_with('!'), "{word:?}: {text}");
    }
}

#[track_caller]
fn assert_files(files: &[(&str, &str)], words: &[&str]) {
    assert_result(&Repository::of(files), None, words);
}

fn terraform(arguments: &str) -> String {
    format!(
        "resource \"helm_release\" \"a\" {{\n  name = \"openbao\"\n  chart = \"openbao\"\n  {arguments}\n}}\n"
    )
}

fn application(cluster: &str, source: &str) -> String {
    format!(
        "kind: Application\nmetadata: {{name: openbao}}\nspec:\n  destination: {{name: {cluster}}}\n  source: {source}\n"
    )
}

#[test]
fn clusters_that_share_a_base_are_named_also_if_ours_is_unknown() {
    let repository = copy("two-clusters");
    let both = "vault/release.yaml is for clusters/prod, clusters/staging. Each but the migrated one would start an empty";
    repository.expect(&["--dry-run"], 0, &[both, "1 open hazard"]);
    assert_result(
        &repository,
        Some("clusters/prod"),
        &["is for clusters/staging too"],
    );
    repository.git(&[
        "mv",
        "clusters/staging/vault.yaml",
        "clusters/staging/other.yaml",
    ]);
    assert_result(
        &repository,
        Some("clusters/prod"),
        &["is for clusters/staging too"],
    );
    repository.add("clusters/staging/other.yaml", STORE);
    assert_result(
        &repository,
        None,
        &["other.yaml is for clusters/staging", "!empty server"],
    );
}

#[test]
fn only_the_applied_profile_changes_or_the_other_is_named() {
    let repository = copy("values-of-each-environment");
    assert_result(
        &repository,
        None,
        &["b/profiles/office/", "!b/vault/", "!factory"],
    );
    repository.git(&["rm", "--quiet", "flux/profile.yaml"]);
    assert_result(
        &repository,
        None,
        &["vault/release.yaml is for", "profiles/factory"],
    );
}

#[test]
fn environments_of_each_tool_are_named() {
    let base = [
        ("base/r.yaml", RELEASE),
        ("base/kustomization.yaml", "resources: [r.yaml]\n"),
    ];
    let overlay = "resources: [../base]\n";
    assert_files(
        &[
            base[0],
            base[1],
            ("east/kustomization.yaml", overlay),
            ("west/kustomization.yaml", overlay),
        ],
        &["is for east, west"],
    );
    let values = ("m/v.yaml", VALUES);
    let chart = "{chart: openbao, helm: {valueFiles: [$r/m/v.yaml]}}";
    for source in [chart, "{path: base}"] {
        let [east, west] = ["east", "west"].map(|it| application(it, source));
        let own = if source == chart { values } else { base[0] };
        assert_files(
            &[own, ("apps/east.yaml", &east), ("apps/west.yaml", &west)],
            &["apps/east.yaml:", "apps/west.yaml:", "empty server"],
        );
    }
    let set = format!(
        "kind: ApplicationSet\nspec:\n  generators: [{{clusters: {{}}}}]\n  template:\n    spec:\n      destination: {{server: '{{{{server}}}}'}}\n      source: {chart}\n"
    );
    assert_files(
        &[values, ("set.yaml", &set)],
        &["the ApplicationSet in set.yaml:3"],
    );
    let helmfile =
        format!("environments:\n  east:\n  west:\n---\n{HELMFILE}    values: [m/v.yaml]\n");
    assert_files(
        &[values, ("helmfile.yaml", &helmfile)],
        &["east, west of helmfile"],
    );
    let (module, call) = (
        terraform("values = [file(\"v.yaml\")]"),
        "module \"a\" {\n  source = \"../m\"\n}\n",
    );
    assert_files(
        &[
            values,
            ("m/a.tf", &module),
            ("east/a.tf", call),
            ("west/a.tf", call),
        ],
        &["east/a.tf:2, west/a.tf:2"],
    );
    let script = ["east", "west"]
        .map(|it| format!("helm upgrade openbao bao/openbao -f m/v.yaml --kube-context {it}\n"));
    assert_files(
        &[values, ("up.sh", &script.concat())],
        &["up.sh:1", "up.sh:2", "empty server"],
    );
    assert_files(
        &[values, ("a/up.sh", &script[0]), ("b/up.sh", &script[0])],
        &[MOVED, "!hazards"],
    );
}

#[test]
fn values_of_one_environment_are_a_hazard_until_the_operator_names_them() {
    let helmfile = format!("{HELMFILE}    values:\n      - env-{{{{ .Environment.Name }}}}.yaml\n");
    let repository = Repository::of(&[
        ("helmfile.yaml", &helmfile),
        ("env-a.yaml", VALUES),
        ("env-b.yaml", "server:\n  logLevel: info\n"),
    ]);
    assert_result(
        &repository,
        None,
        &["env-a.yaml is for one of several", "--cluster-dir"],
    );
    assert_result(
        &repository,
        Some("env-b.yaml"),
        &["b/env-b.yaml", "!env-a", "!hazards"],
    );
    repository.add("env-a.yaml", "server:\n  ha: {enabled: false}\n");
    repository.add("all.yaml", VALUES);
    repository.change("helmfile.yaml", "values:", "values:\n      - all.yaml");
    assert_result(
        &repository,
        None,
        &["refused", "env-a.yaml:2", "--cluster-dir"],
    );
}

#[test]
fn terraform_is_named_with_its_next_apply() {
    let words = [
        "+++ b/infra/values.yaml",
        "infra/secrets.tf:5",
        "the next `terraform apply`",
        "nothing was changed\n",
    ];
    copy("next-apply").preview(&[], 0, &words);
}

#[test]
fn installer_counts_more_than_a_guess_and_a_guess_is_a_hazard() {
    let repository = copy("guess-before-installer");
    assert_result(
        &repository,
        None,
        &[
            "refused",
            "--release openbao-main",
            "argocd/secrets.yaml:11",
        ],
    );
    repository.git(&["rm", "--quiet", "-r", "argocd"]);
    assert_result(
        &repository,
        None,
        &["cannot tell what installs these values"],
    );
    repository.add("a.tf", &terraform(""));
    assert_result(&repository, None, &["a.tf:3", FILE, "!notes/values.yaml"]);
}

#[test]
fn file_to_include_is_open_until_it_is_included_and_nothing_overrides_it() {
    let (repository, file) = (copy("terraform-sets-the-mode"), "infra/secrets.tf");
    let (call, set) = (
        format!("file(\"${{path.module}}/{FILE}\")"),
        "infra/secrets.tf:8 sets server.ha.enabled",
    );
    let diff = repository.preview(&[], 0, &[&call, set, "3 open hazards"]);
    assert!(!diff.contains("b/infra/values.yaml"), "{diff}");
    repository.apply(&diff);
    repository.preview(&[], 0, &[&call, "does not get them yet"]);
    repository.change(file, "\")]", &format!("\"), {call}]"));
    assert_result(&repository, None, &[set, "!last item", "!+++"]);
    repository.change(file, "{ name", "# { name");
    repository.preview(
        &["--render-chart", CHART],
        0,
        &["Git already has the release on Raft"],
    );
}

#[test]
fn configuration_from_a_file_moves_with_each_installer() {
    assert_result(
        &copy("config-in-its-own-file"),
        None,
        &["b/secrets/values.yaml", "+          seal \"awskms\""],
    );
    let name = "server.standalone.config";
    let map = "configMapGenerator: [{name: c, files: [c.hcl]}]\n";
    for (file, text) in [
        (
            "up.sh",
            format!("helm install openbao bao/openbao --set-file {name}=c.hcl\n"),
        ),
        (
            "helmfile.yaml",
            format!("{HELMFILE}    set: [{{name: {name}, file: c.hcl}}]\n"),
        ),
        (
            "a.tf",
            terraform(&format!(
                "set {{\n name = \"{name}\"\n value = file(\"c.hcl\")\n }}"
            )),
        ),
        (
            "r.yaml",
            format!(
                "{RELEASE}  valuesFrom: [{{kind: ConfigMap, name: c, valuesKey: c.hcl, targetPath: {name}}}]\n"
            ),
        ),
    ] {
        let repository = Repository::of(&[
            (file, &text),
            ("c.hcl", CONFIG),
            ("kustomization.yaml", map),
        ]);
        assert_result(&repository, None, &[MOVED, "!refused"]);
        repository.git(&["rm", "--quiet", "c.hcl"]);
        assert_result(&repository, None, &UNREAD);
    }
    let mounted =
        format!("{RELEASE}  values:\n    server:\n      extraArgs: -config=/more/c.hcl\n");
    assert_files(&[("r.yaml", &mounted)], &["r.yaml:7: server.extraArgs"]);
}

#[test]
fn values_for_terraform_have_the_seal_the_path_and_the_names_of_the_release() {
    let repository = copy("printed-values");
    let call =
        format!("templatefile(\"${{path.module}}/{FILE}\", {{ var = {{ key = var.key }} }})");
    repository.apply(&repository.preview(
        &[],
        0,
        &[
            &call,
            "kms_key_id = \"${var.key}\"",
            "/data/store",
            "//keys-0.keys-internal",
        ],
    ));
    repository.change("infra/secrets.tf", "\n  ]", &format!("\n  , {call}]"));
    assert_result(&repository, None, &["!hazards", "!+++", "!refused"]);

    let encoded = terraform("values = [yamlencode(local.all)]");
    let local = format!(
        "locals {{\n all = {{ server = {{ standalone = {{ config = <<-A\n{CONFIG}A  \n}} }} }}\n}}\n"
    );
    assert_files(&[("a.tf", &encoded), ("b.tf", &local)], &[MOVED]);
    let template = VALUES.replace("/own", "${path}");
    let filled = |value| {
        terraform(&format!(
            "values = [templatefile(\"v.tftpl\", {{ path = {value} }})]"
        ))
    };
    assert_files(
        &[("a.tf", &filled("\"/own\"")), ("v.tftpl", &template)],
        &[MOVED],
    );
    assert_files(
        &[("a.tf", &filled("lower(var.a)")), ("v.tftpl", &template)],
        &UNREAD,
    );
    for arguments in [
        "values = var.all",
        "values = [yamlencode({ fullnameOverride = var.a })]",
        "values = [",
    ] {
        assert_files(&[("a.tf", &terraform(arguments))], &UNREAD);
    }
}

#[test]
fn task_of_ansible_gets_a_file_unless_a_condition_decides_its_configuration() {
    let (repository, task) = (copy("ansible-template"), "roles/openbao/tasks/main.yml");
    let more = format!("| combine(lookup('file', '{FILE}') | from_yaml, recursive=true)");
    let diff = repository.preview(
        &[],
        0,
        &["tasks/main.yml:5 installs the chart with Ansible", &more],
    );
    let seal = "{% if kms %}\n      seal \"awskms\" {}\n{% endif %}\n  dataStorage";
    repository.change(
        "roles/openbao/templates/values.yaml.j2",
        "  dataStorage",
        seal,
    );
    assert_result(&repository, None, &UNREAD);
    repository.apply(&diff);
    repository.change(task, "from_yaml", &format!("from_yaml {more}"));
    assert_result(&repository, None, &["!hazards", "!+++", "!refused"]);
}

#[test]
fn values_for_helmfile_and_a_refusal_both_come_with_hazards_and_clients() {
    let repository = copy("refusal-without-hazards");
    let sidecar = "server.yaml.gotmpl:5: server.extraContainers initialises";
    assert_result(
        &repository,
        None,
        &[
            sidecar,
            "`- openbao-raft.values.yaml`",
            "+      server: http://openbao-active.",
        ],
    );
    repository.change(
        "helmfile.yaml",
        "    values:",
        "    secrets: [hidden.yaml]\n    values:",
    );
    assert_result(
        &repository,
        None,
        &[
            sidecar,
            "openbao-active: apps/store.yaml:8",
            UNREAD[0],
            UNREAD[1],
        ],
    );
}

#[test]
fn hook_in_a_template_retries_in_the_file_to_include_and_keeps_its_address() {
    let values = "server:\n  logLevel: {{ .Values.a }}\n  extraEnvironmentVars: {A: 'http://openbao.vault.svc:8200'}\n  postStart:\n    - sh\n    - -c\n    - bao operator unseal $(cat /key)\n";
    let helmfile = format!("{HELMFILE}    values: [v.yaml.gotmpl]\n");
    assert_files(
        &[("helmfile.yaml", &helmfile), ("v.yaml.gotmpl", values)],
        &["+  postStart:\n+    - \"sh\"", "!v.yaml.gotmpl"],
    );
}

#[test]
fn service_of_an_own_stateful_set_is_named_with_what_it_needs() {
    let repository = copy("own-stateful-set");
    assert_result(
        &repository,
        None,
        &[
            "vault/service.yaml:2",
            "`clusterIP` cannot be changed in place",
        ],
    );
    repository.change(
        "vault/service.yaml",
        "spec:",
        "spec:\n  clusterIP: None\n  publishNotReadyAddresses: true",
    );
    assert_result(&repository, None, &["Migrate without --repo", "!Service"]);
}

#[test]
fn file_that_names_the_chart_is_named_whatever_the_tool() {
    assert_result(&copy("program-not-found"), None, &["deploy.py:17", FILE]);
    for (file, text) in [
        (
            "index.ts",
            "new Release('a', { chart: 'openbao', values })\n",
        ),
        ("bundle.toml", "chart = \"openbao\"\n"),
        (
            "helmfile.test.yaml.gotmpl",
            "- chart: bao/openbao\n{{ template \"rest\" }}\n",
        ),
    ] {
        assert_files(
            &[(file, text)],
            &[&format!("{file}:1"), UNREAD[0], UNREAD[1]],
        );
    }
    let call = ("up.sh", "helm install openbao bao/openbao -f gone.yaml\n");
    assert_files(
        &[call, ("list.ts", "values = [{ chart: 'openbao' }]\n")],
        &["up.sh:1", "!list.ts"],
    );
    let injector = terraform("values = [yamlencode({ global = { externalBaoAddr = \"a\" } })]");
    assert_files(
        &[("a.tf", &injector)],
        &["a.tf:3 installs the chart without a server"],
    );
    assert_files(
        &[("a.tf", &injector.replace("global", "injector"))],
        &[FILE, "!refused"],
    );
}

#[test]
fn file_of_the_release_that_is_no_yaml_is_named_with_its_line() {
    assert_result(
        &copy("invalid-yaml"),
        None,
        &["vault/release.yaml:7 is no valid YAML"],
    );
    let helmfile = format!("{HELMFILE}    values: [v.yaml]\n");
    assert_files(
        &[
            ("helmfile.yaml", &helmfile),
            ("v.yaml", "server:\n\tcanary: 1\n"),
        ],
        &["v.yaml:2 is no valid YAML", "!canary"],
    );
    let inner = application("a", "{chart: openbao, helm: {values: 'server: [a'}}");
    assert_files(&[("a.yaml", &inner)], &["a.yaml:5 is no valid YAML"]);
}

#[test]
fn flags_that_a_script_collects_before_its_call_are_hazards() {
    let call = "helm upgrade --install openbao bao/openbao -f v.yaml";
    let off = "server.ha.enabled=false";
    let assert_script = |script: String, words: &[&str]| {
        assert_files(&[("up.sh", &script), ("v.yaml", VALUES)], words);
    };
    for script in [
        format!("A=(--set {off})\n{call} \"${{A[@]}}\"\n"),
        format!("A=(\n  # one server\n  --set-string \"{off}\"\n)\n{call} \"${{A[@]}}\"\n"),
        format!("A=(\n  {call}\n)\nA+=(\"--set\" \"a=b,{off}\")\n\"${{A[@]}}\"\n"),
        format!("A=\"\"\n[ -n \"$1\" ] && A=\"$A --set={off}\"\n{call} $A\n"),
        format!("up() {{\n  {call} \"$@\"\n}}\nup --set {off}\n"),
    ] {
        assert_script(script, &[MOVED, "sets server.ha.enabled, which overrides"]);
    }
    assert_script(
        format!("A=\"\"\nA+=\" -f $1\"\n{call} $A\n"),
        &["the arguments in a variable at up.sh:3"],
    );
    assert_script(
        format!(
            "# {call} \\\n  --set {off}\n# --set {off}\nhelm install a other/chart --set {off}\n{call}\n"
        ),
        &["b/v.yaml", "!which overrides"],
    );
}

#[test]
fn client_that_profiles_may_share_is_a_hazard() {
    let repository = copy("values-of-each-environment");
    repository.add("profiles/office/store.yaml", STORE);
    assert_result(
        &repository,
        None,
        &["b/profiles/office/store.yaml", "!factory"],
    );
    repository.add("vault/store.yaml", STORE);
    for cluster in [None, Some("profiles/office")] {
        assert_result(
            &repository,
            cluster,
            &[
                "vault/store.yaml may be for",
                "profiles/factory",
                "exists only on Raft",
            ],
        );
    }
    let helmfile = format!("{HELMFILE}    values:\n      - ./{{{{ .Environment.Name }}}}/v.yaml\n");
    let repository = Repository::of(&[
        ("helmfile.yaml", &helmfile),
        ("east/v.yaml", VALUES),
        ("east/own.yaml", STORE),
        ("west/v.yaml", VALUES),
        ("store.yaml", STORE),
    ]);
    assert_result(
        &repository,
        Some("east/v.yaml"),
        &[
            "store.yaml may be for the environments of west/v.yaml",
            "!each of",
        ],
    );
}

#[test]
fn environments_of_helmfile_are_found_in_parents_and_bases() {
    let both = "environments: {east: {}, west: {}}\n";
    let named = ["the environments east, west of helmfile", "empty server"];
    for (file, rest) in [
        ("helmfile.yaml", "helmfiles: [parts/a.yaml]\n"),
        (
            "helmfile.yaml.gotmpl",
            "helmfiles:\n- path: parts/*\n  values:\n  - {{ toYaml .Values | nindent 4 }}\n",
        ),
        (
            "top/helmfile.yaml",
            "helmfiles: [{path: ../parts/*.yaml}]\n",
        ),
    ] {
        assert_files(
            &[
                ("parts/a.yaml", HELMFILE),
                (file, &format!("{both}---\n{rest}")),
            ],
            &named,
        );
    }
    for base in ["./e/{{ .Environment.Name }}.yaml", "all.yaml"] {
        assert_files(
            &[
                (
                    "helmfile.yaml.gotmpl",
                    &format!("bases:\n- {base}\n---\n{HELMFILE}"),
                ),
                ("all.yaml", "bases: [e/east.yaml, e/west.yaml]\n"),
                ("e/east.yaml", "environments: {east: {}}\n"),
                ("e/west.yaml", "environments: {west: {}}\n"),
            ],
            &named,
        );
    }
    let unrelated = format!("{both}helmfiles: [b.yaml]\n");
    assert_files(
        &[
            ("parts/a.yaml", HELMFILE),
            ("top/helmfile.yaml", &unrelated),
        ],
        &["+++", "!east"],
    );
}

#[test]
fn defaults_of_a_chart_in_another_repository_are_unknown() {
    let why = "the defaults of the chart charts/openbao, which is in another repository";
    let argo_cd: fn(&str, &str) -> String = |url, values| {
        application(
            "a",
            &format!(
                "\n    repoURL: {url}\n    path: charts/openbao\n    helm:\n      values: |\n{}",
                textwrap::indent(values, "        ")
            ),
        )
    };
    let flux: fn(&str, &str) -> String = |url, values| {
        let release = RELEASE.replace(
            "chart: openbao",
            "chart: charts/openbao, sourceRef: {kind: GitRepository, name: a}",
        );
        format!(
            "kind: GitRepository\nmetadata: {{name: a}}\nspec:\n  url: {url}\n---\n{release}  values:\n{}",
            textwrap::indent(values, "    ")
        )
    };
    let (other, plain) = ("https://git.example/charts", "server:\n  logLevel: info\n");
    let wrapped = format!("openbao:\n{}", textwrap::indent(VALUES, "  "));
    for write in [argo_cd, flux] {
        assert_files(
            &[("a.yaml", &write(other, plain))],
            &["refused", why, UNREAD[1]],
        );
        for values in [VALUES, &wrapped] {
            assert_files(
                &[("a.yaml", &write(other, values))],
                &["!refused", why, MOVED],
            );
        }
        let upstream = write("https://git.example/openbao-helm.git", plain);
        assert_files(&[("a.yaml", &upstream)], &["+++", "!another repository"]);
    }
}

#[test]
fn bundle_of_fleet_is_read_and_named_with_its_pause() {
    let bundle = "defaultNamespace: vault\nhelm:\n  repo: https://charts.example\n  chart: openbao\n  values:\n    server:\n      standalone:\n        enabled: true\n";
    Repository::of(&[("a/fleet.yaml", bundle)]).preview(
        &["--render-chart", CHART],
        0,
        &["+++ b/a/fleet.yaml", "with Fleet", "`spec.paused: true`"],
    );
    for (rest, words) in [
        ("", &["b/a/v.yaml", MOVED, "!hazards"][..]),
        (
            "  valuesFrom: [{configMapKeyRef: {name: a}}]\n",
            &["`valuesFrom` at a/fleet.yaml:10", "`helm.valuesFiles`"],
        ),
        (
            "targetCustomizations: [{helm: {values: {a: 1}}}]\n",
            &["the target at a/fleet.yaml:10", "empty server"],
        ),
    ] {
        let bundle = format!("{bundle}  valuesFiles: [v.yaml]\n{rest}");
        assert_files(&[("a/fleet.yaml", &bundle), ("a/v.yaml", VALUES)], words);
    }
}

#[test]
fn values_in_the_text_of_a_program_show_their_hazards() {
    let values =
        format!("{VALUES}  extraContainers:\n    - command: [sh, -c, bao operator init]\n");
    for (file, open, close) in [
        (
            "a.go",
            "func values() string {\n\treturn fmt.Sprintf(`# A note.\n",
            "\t`)\n}",
        ),
        (
            "a.py",
            "def values():\n    return \"\"\"",
            "    \"\"\"\n    pass",
        ),
        ("a.ts", "function values() {\n  return `", "  `;\n}"),
    ] {
        let text = format!("chart = \"openbao\"\n{open}\n{values}{close}\nstore = `\n{STORE}`\n");
        assert_files(
            &[(file, &text)],
            &[
                MOVED,
                FILE,
                "server.extraContainers initialises",
                "!let Jobs",
            ],
        );
    }
}

#[test]
fn address_for_clients_in_a_script_that_initialises_gets_the_leader() {
    let script = format!(
        "bao operator init -address http://openbao.vault.svc:8200\nkubectl apply -f - <<A\n{STORE}A\nbao write pki/config/urls ocsp_servers=http://openbao.vault:8200/a\n"
    );
    assert_files(
        &[("r.yaml", RELEASE), ("up.sh", &script)],
        &[
            "+bao operator init -address http://openbao-0.",
            "+server: http://openbao-active.",
            "ocsp_servers=http://openbao-active.",
        ],
    );
}

#[test]
fn chart_before_0_4_has_the_data_directory_of_vault() {
    for (version, words) in [
        ("0.1.0", "installs HashiCorp Vault"),
        ("0.3.0", "path = \"/vault/data\""),
        ("0.30.0", "path = \"/openbao/data\""),
    ] {
        for (file, text) in [
            (
                "a.yaml",
                application(
                    "a",
                    &format!("\n    chart: openbao\n    targetRevision: {version}"),
                ),
            ),
            (
                "a.yaml",
                RELEASE.replace(
                    "chart: openbao",
                    &format!("chart: openbao, version: {version}"),
                ),
            ),
            (
                "helmfile.yaml",
                format!("{HELMFILE}    version: {version}\n"),
            ),
            ("a.tf", terraform(&format!("version = \"{version}\""))),
            (
                "up.sh",
                format!("helm install openbao bao/openbao --version {version}\n"),
            ),
            (
                "Chart.yaml",
                format!(
                    "name: a\nversion: 0.1.0\ndependencies: [{{name: openbao, version: {version}, repository: 'https://charts.example/openbao-helm'}}]\n"
                ),
            ),
        ] {
            assert_files(&[(file, &text), PUBLISHED], &[words]);
        }
    }
}

#[test]
fn early_version_of_a_copy_of_the_chart_says_nothing() {
    let words = ["path = \"/openbao/data\""];
    assert_files(
        &[("helmfile.yaml", &format!("{HELMFILE}    version: 0.1.0\n"))],
        &words,
    );
    let wrapper =
        "name: a\ndependencies: [{name: openbao, version: 0.1.0, repository: 'file://../copy'}]\n";
    assert_files(&[("Chart.yaml", wrapper), PUBLISHED], &words);
}

#[test]
fn chart_that_mounts_no_volume_at_the_assumed_directory_is_refused() {
    let helmfile = format!("{HELMFILE}    version: 0.3.0\n");
    let repository = Repository::of(&[("helmfile.yaml", &helmfile), PUBLISHED]);
    repository.preview(
        &["--render-chart", CHART],
        2,
        &["mounts no volume at /vault/data"],
    );
    repository.change("helmfile.yaml", "0.3.0", "0.29.0");
    repository.preview(&["--render-chart", CHART], 0, &["/openbao/data"]);
}

#[test]
fn values_of_a_chart_in_the_repository_are_named_as_what_they_are() {
    let chart = ("a/Chart.yaml", "name: openbao\n");
    assert_files(
        &[chart, ("a/values.yaml", VALUES)],
        &["a/values.yaml has the defaults of a chart", "empty server"],
    );
    assert_files(
        &[chart, ("a/values.yaml", "apps:\n  - chart: openbao\n")],
        &[
            "a/values.yaml:2",
            "set there the values",
            "Under Argo CD",
            "!program",
        ],
    );
}
