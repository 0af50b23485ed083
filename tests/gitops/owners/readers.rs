//! Files that several clusters or environments read.

use super::{
    HELMFILE, MOVED, RELEASE, Repository, STORE, VALUES, application, assert_files, assert_result,
    copy, terraform,
};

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
fn namespaces_of_a_set_share_its_chart_whatever_its_files_are_called() {
    let set = "kind: ApplicationSet\nspec:\n  generators: [{scmProvider: {}}]\n  template:\n    spec:\n      \
               destination: {namespace: '{{branch}}'}\n      \
               source: {chart: openbao, helm: {valueFiles: [$r/path/v.yaml]}}\n";
    assert_files(
        &[("path/v.yaml", VALUES), ("set.yaml", set)],
        &["the destinations of the ApplicationSet in set.yaml:3"],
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
fn application_reads_only_the_files_that_its_patterns_select() {
    let declare = |name, source: &str| application(name, source).replace("openbao", name);
    let own = declare("a", "{path: apps/shop}");
    for (patterns, word) in [
        ("include: '{**/app.yaml}'", "!is for"),
        ("exclude: '{a.yaml,*st?re.yaml}'", "!is for"),
        ("include: '{a.yaml,*.yaml}'", "is for"),
        ("exclude: store.yaml", "is for"),
        ("exclude: 'a,*'", "is for"),
        ("include: '[s]*'", "is for"),
    ] {
        let source = format!("{{path: apps, directory: {{recurse: true, {patterns}}}}}");
        assert_files(
            &[
                ("r.yaml", RELEASE),
                ("apps/shop/store.yaml", STORE),
                ("argo/a.yaml", &own),
                ("argo/b.yaml", &declare("b", &source)),
            ],
            &["//openbao-active.", word],
        );
    }
}

#[test]
fn parent_without_recurse_does_not_read_the_directory_of_its_child() {
    let declare = |name, source: &str| application(name, source).replace("openbao", name);
    for (options, word) in [("", "!is for"), ("directory: {recurse: true}", "is for")] {
        assert_files(
            &[
                ("r.yaml", RELEASE),
                ("apps/shop/store.yaml", STORE),
                ("apps/a.yaml", &declare("a", "{path: apps/shop}")),
                (
                    "b.yaml",
                    &declare("b", &format!("{{path: apps, {options}}}")),
                ),
            ],
            &["//openbao-active.", word],
        );
    }
}

#[test]
fn second_object_for_the_same_destination_is_a_hazard_if_a_file_was_chosen() {
    let source =
        "\n    chart: openbao\n    helm:\n      valuesObject:\n        ui: {enabled: true}";
    let own = application("in-cluster", source);
    let by_address = own.replace(
        "name: in-cluster",
        "server: 'https://kubernetes.default.svc'",
    );
    let remote = format!("{RELEASE}  kubeConfig: {{secretRef: {{name: east}}}}\n");
    let (named, silent) = ("installs the chart too", "!installs the chart too");
    for (first, (file, second), word) in [
        (&*own, ("apps/b.yaml", &*own), named),
        (&own, ("apps/b.yaml", &by_address), named),
        (RELEASE, ("apps/b.yaml", RELEASE), named),
        (&own, ("apps/b.yaml", &application("east", source)), silent),
        (RELEASE, ("apps/b.yaml", &remote), silent),
        (&own, ("east/b.yaml", &own), silent),
    ] {
        let repository = Repository::of(&[("apps/a.yaml", first), (file, second)]);
        assert_result(&repository, None, &["in several places"]);
        assert_result(
            &repository,
            Some("apps/a.yaml"),
            &[word, "+++ b/apps/a.yaml"],
        );
    }
}
