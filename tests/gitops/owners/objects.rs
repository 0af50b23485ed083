//! Applications and `HelmRelease`s that Terraform or a chart makes, for this cluster or another one.

use super::{
    CONFIG, MOVED, Repository, STORE, VALUES, application, assert_advice, assert_files,
    assert_result, terraform,
};

fn argocd_application(helm: &str) -> String {
    format!(
        "resource \"argocd_application\" \"a\" {{\n  metadata {{ name = \"openbao\" }}\n  spec {{\n    destination {{ namespace = \"vault\" }}\n    \
         source {{\n      repo_url = \"https://charts.example\"\n      chart = \"openbao\"\n      helm {{\n        {helm}\n      }}\n    }}\n    \
         source {{ ref = \"own\" }}\n  }}\n}}\n"
    )
}

#[test]
fn file_of_an_application_in_terraform_is_changed() {
    let files = "[\"$own/settings/v.yaml\"]";
    let manifest = format!(
        "resource \"kubernetes_manifest\" \"a\" {{\n  manifest = {{\n    kind = \"Application\"\n    metadata = {{ name = \"openbao\" }}\n    \
         spec = {{ sources = [{{ chart = \"openbao\", helm = {{ valueFiles = {files} }} }}] }}\n  }}\n}}\n"
    );
    let object = application(
        "a",
        &format!("{{chart: openbao, helm: {{valueFiles: {files}}}}}"),
    );
    for (resource, word) in [
        (
            argocd_application(&format!("value_files = {files}")),
            "!terraform apply",
        ),
        (
            argocd_application("values = file(\"${path.module}/../settings/v.yaml\")"),
            "terraform apply",
        ),
        (manifest, "!terraform apply"),
        (
            format!(
                "resource \"kubectl_manifest\" \"a\" {{\n  yaml_body = <<END\n{object}END\n}}\n"
            ),
            "!terraform apply",
        ),
    ] {
        let files = [
            ("tf/a.tf", &*resource),
            ("settings/v.yaml", "ui: {enabled: true}\n"),
        ];
        assert_advice(&files, &["+++ b/settings/v.yaml", word]);
    }
}

#[test]
fn application_in_terraform_that_overrides_its_file_is_refused() {
    let config = serde_json::json!(CONFIG);
    for (more, words) in [
        (
            "parameter {\n name = \"server.ha.enabled\"\n value = \"false\"\n}".to_owned(),
            ["refused", "sets server.ha.enabled"],
        ),
        (
            format!(
                "values = yamlencode({{ server = {{ standalone = {{ config = {config} }} }} }})"
            ),
            ["refused", MOVED],
        ),
    ] {
        let resource = argocd_application(&format!("value_files = [\"$own/v.yaml\"]\n{more}"));
        assert_files(
            &[("a.tf", &resource), ("v.yaml", "ui: {enabled: true}\n")],
            &words,
        );
    }
}

#[test]
fn client_that_the_cluster_of_another_server_applies_is_a_hazard() {
    let own = application("a", "{chart: openbao}");
    let applies = |path: &str| {
        format!(
            "kind: Application\nmetadata: {{name: stores}}\nspec:\n  source: {{path: {path}}}\n"
        )
    };
    let program = "resource \"helm_release\" \"a\" {\n  chart = \"argocd-apps\"\n  values = [yamlencode({\n    chart = \"openbao\"\n  })]\n}\n";
    let on_raft = terraform("values = [yamlencode({ server = { ha = { enabled = true } } })]");
    let call = "helm install openbao bao/openbao -n";
    let named = "stores/a.yaml may be for the server of second/server.";
    for (file, text, path, word) in [
        ("second/server.tf", program, "stores", named),
        ("second/server.tf", &terraform(""), "stores", named),
        (
            "second/server.sh",
            &format!("{call} vault\nkubectl apply -f ../stores/\n"),
            "other",
            named,
        ),
        ("second/server.tf", program, "other", "!stores/a.yaml may"),
        ("second/server.tf", &on_raft, "stores", "!stores/a.yaml may"),
        (
            "second/server.sh",
            &format!("{call} other\n"),
            "stores",
            "!stores/a.yaml may",
        ),
    ] {
        let repository = Repository::of(&[
            ("apps/openbao.yaml", &own),
            ("stores/a.yaml", STORE),
            ("second/apps/stores.yaml", &applies(path)),
            (file, text),
        ]);
        for cluster in [None, Some("apps")] {
            assert_result(&repository, cluster, &["+++ b/stores/a.yaml", word]);
        }
    }
}

#[test]
fn refusal_of_a_template_names_its_other_releases_and_its_own_switch() {
    let head = "{{- if .Values.enabled }}\nkind: HelmRelease\nmetadata:\n  name: {{ .Release.Name }}\nspec:\n  chart: {spec: {chart: openbao}}\n";
    let secret = "  valuesFrom: [{kind: Secret, name: site}]\n";
    let switch = "  values:\n    server:\n      {{- if .Values.clustered }}\n      ha: {enabled: true, raft: {enabled: true}}\n      \
                  {{- else }}\n      standalone: {enabled: true}\n      {{- end }}\n";
    for (rest, words) in [
        (
            format!("{secret}{switch}"),
            ["condition at c/templates/r.yaml:10 ", "!Secret site"],
        ),
        (
            switch.to_owned(),
            ["condition at c/templates/r.yaml:9 ", "!set there"],
        ),
        (
            format!("  values:\n{}", textwrap::indent(VALUES, "    ")),
            ["under a condition", MOVED],
        ),
    ] {
        let template = format!("{head}{rest}{{{{- end }}}}\n");
        assert_files(
            &[
                ("c/Chart.yaml", "name: safe\n"),
                ("c/templates/r.yaml", &template),
            ],
            &[&["refused", "Each release of this chart gets"][..], &words].concat(),
        );
    }
}
