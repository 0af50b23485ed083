//! Releases that an `ApplicationSet` makes.

use super::{Repository, VALUES, assert_files, assert_result};

const WRAPPER: &str = "name: safe\ndependencies: [{name: openbao}]\n";
const ASSUMED: &str = "assumes openbao in the members' addresses";

fn set(generator: &str, name: &str, source: &str) -> String {
    format!(
        "kind: ApplicationSet\nspec:\n  generators: [{generator}]\n  template:\n    metadata: {{name: '{name}'}}\n    \
         spec:\n      destination: {{name: '{{{{cluster}}}}', namespace: vault}}\n      source: {source}\n"
    )
}

fn with_chart(set: &str) -> Repository {
    Repository::of(&[
        ("set.yaml", set),
        ("apps/safe/Chart.yaml", WRAPPER),
        (
            "apps/safe/values.yaml",
            "openbao:\n  server:\n    logLevel: info\n",
        ),
        ("apps/mail/Chart.yaml", "name: mail\n"),
    ])
}

#[test]
fn generated_name_of_the_release_reaches_the_addresses_of_the_members() {
    let list = "{list: {elements: [{env: own, app: mail}, {env: own, app: safe}]}}";
    let git = "{git: {directories: [{path: apps/*}]}}";
    let matrix = format!(
        "{{matrix: {{generators: [{{list: {{elements: [{{at: {{env: own}}}}]}}}}, {git}]}}}}"
    );
    for (generator, name, path) in [
        (list, "{{env}}-{{app}}", "apps/{{app}}"),
        (list, "{{ .env }}-{{ .app }}", "apps/{{ .app }}"),
        (git, "own-{{path.basename}}", "{{path}}"),
        (git, "own-{{path[1]}}", "{{path}}"),
        (git, "own-{{ index .path.segments 1 }}", "{{.path.path}}"),
        (
            &matrix,
            "{{.at.env}}-{{.path.basenameNormalized}}",
            "{{.path.path}}",
        ),
    ] {
        let repository = with_chart(&set(generator, name, &format!("{{path: '{path}'}}")));
        repository.preview(
            &[],
            2,
            &["`--release own-safe --namespace vault` (set.yaml:8)"],
        );
        let peer = "http://own-safe-openbao-2.own-safe-openbao-internal:8200";
        let output = repository.land(&["--dry-run", "--release=own-safe"]);
        Repository::expect_output(&output, 0, &[peer]);
        assert!(
            !String::from_utf8_lossy(&output.stderr).contains("hazard"),
            "{output:?}"
        );
    }
}

#[test]
fn name_that_baoctl_cannot_generate_is_said_to_be_assumed() {
    let git = "{git: {directories: [{path: apps/*}]}}";
    let excluded = "{git: {directories: [{path: apps/*}, {path: apps/safe, exclude: true}]}}";
    let selected = "{git: {directories: [{path: apps/*}]}, selector: {}}";
    let of = |generator, name| set(generator, name, "{path: '{{path}}'}");
    for set in [
        of("{git: {files: [{path: apps/*/app.json}]}}", "{{name}}"),
        of(git, "{{ .path.basename | lower }}"),
        of(excluded, "{{path.basename}}"),
        of(selected, "{{path.basename}}"),
        of(git, "{{path.basename}}") + "  templatePatch: 'spec: {}'\n",
    ] {
        with_chart(&set).preview(&[], 0, &[ASSUMED]);
    }
}

#[test]
fn generated_applications_that_share_values_are_named() {
    let list = "{list: {elements: [{cluster: east}, {cluster: west}]}}";
    let source = "{chart: openbao, helm: {releaseName: openbao, valueFiles: [$r/v.yaml]}}";
    for (name, named) in [
        (
            "bao-{{cluster}}",
            "set.yaml:8 (bao-east), set.yaml:8 (bao-west)",
        ),
        (
            "{{ .cluster | lower }}",
            "set.yaml:8 (Application 1), set.yaml:8 (Application 2)",
        ),
    ] {
        let files = [("v.yaml", VALUES), ("set.yaml", &set(list, name, source))];
        assert_files(&files, &[named, "empty server"]);
    }
}

#[test]
fn each_generated_application_has_its_own_values() {
    let list =
        "{list: {elements: [{cluster: east, release: openbao}, {cluster: west, release: other}]}}";
    let source = "{chart: openbao, helm: {valueFiles: ['$r/v/{{cluster}}.yaml']}}";
    let repository = Repository::of(&[
        ("v/east.yaml", VALUES),
        ("v/west.yaml", VALUES),
        ("set.yaml", &set(list, "{{release}}", source)),
    ]);
    assert_result(&repository, None, &["+++ b/v/east.yaml", "!west"]);
    repository.add("store.yaml", super::STORE);
    assert_result(
        &repository,
        None,
        &["store.yaml", "the environments of v/west.yaml"],
    );
}
