//! Releases whose Application a template makes of an entry in a list.

use super::{MOVED, Repository, UNREAD, VALUES, assert_files, assert_result};

const TEMPLATE: (&str, &str) = (
    "root/templates/all.yaml",
    "{{- range .Values.apps }}\n---\nkind: Application\nspec:\n  source:\n    path: charts/{{ .path }}\n{{- end }}\n",
);
const WRAPPER: (&str, &str) = (
    "bao/Chart.yaml",
    "name: a\ndependencies: [{name: openbao}]\n",
);
const SINGLE: &str = "server:\n  ha: {enabled: false}\n";
const PLAIN: &str = "openbao:\n  server:\n    logLevel: info\n";

fn nest(head: &str, values: &str) -> String {
    format!("{head}\n{}", textwrap::indent(values, "        "))
}

#[test]
fn entry_that_sets_the_mode_counts_more_than_the_values_of_its_chart() {
    let wrapped = nest("openbao:", VALUES);
    for head in [
        "apps:\n  openbao:\n    valuesObject:",
        "apps:\n  - name: openbao\n    values: |",
        "apps:\n  - path: openbao/1\n    helm:\n      values:",
    ] {
        for (chart, defaults, single) in [
            (("bao/Chart.yaml", "name: openbao\n"), VALUES, SINGLE),
            (WRAPPER, &wrapped, &nest("openbao:", SINGLE)),
        ] {
            let repository = Repository::of(&[
                TEMPLATE,
                chart,
                ("bao/values.yaml", defaults),
                ("root/values.yaml", &nest(head, single)),
            ]);
            assert_result(
                &repository,
                None,
                &["refused: root/values.yaml:", UNREAD[0], UNREAD[1]],
            );
            repository.add("root/values.yaml", &nest(head, defaults));
            assert_result(
                &repository,
                None,
                &[
                    "+++ b/root/values.yaml",
                    "!b/bao/",
                    MOVED,
                    "a template adds",
                ],
            );
        }
    }
    let other = nest("apps:\n  other:\n    valuesObject:", SINGLE) + "  openbao: {}\n";
    assert_files(
        &[
            TEMPLATE,
            WRAPPER,
            ("bao/values.yaml", &wrapped),
            ("root/values.yaml", &other),
        ],
        &["+++ b/bao/values.yaml"],
    );
}

#[test]
fn entry_of_one_cluster_is_changed_once_it_is_named() {
    let head = "apps:\n  openbao:\n    valuesObject:";
    let [base, single] = [VALUES, SINGLE].map(|it| nest(head, it));
    let repository = Repository::of(&[
        ("root/values.yaml", &base),
        ("root/east.yaml", &single),
        ("root/west.yaml", &single),
    ]);
    assert_result(&repository, None, &["refused", "--cluster-dir"]);
    assert_result(
        &repository,
        Some("root/west.yaml"),
        &["+++ b/root/west.yaml", MOVED, "!b/root/values"],
    );
    repository.add("root/values.yaml", &single);
    assert_result(&repository, None, &["root/east.yaml:3 or root/west.yaml:3"]);
    assert_result(
        &repository,
        Some("root/west.yaml"),
        &["refused: root/west.yaml:3", "!east", "!root/values"],
    );
}

#[test]
fn file_below_those_of_the_environments_gives_each_its_configuration() {
    let lists = "east:\n  valueFiles: [values-all.yaml, values-east.yaml]\nwest:\n  valueFiles: [values-all.yaml, values-west.yaml]\n";
    for (base, lists) in [
        ("bao/values-all.yaml", lists),
        ("bao/values-common.yaml", "a: 1\n"),
    ] {
        let repository = Repository::of(&[
            WRAPPER,
            (base, &nest("openbao:", VALUES)),
            ("bao/values-east.yaml", PLAIN),
            ("bao/values-west.yaml", PLAIN),
            ("root/values.yaml", lists),
        ]);
        for cluster in [None, Some(base)] {
            assert_result(
                &repository,
                cluster,
                &[&format!("{base} is for the environments"), "empty server"],
            );
        }
        assert_result(
            &repository,
            Some("bao/values-east.yaml"),
            &["+++ b/bao/values-east.yaml", MOVED, "!empty server"],
        );
    }
}

#[test]
fn files_that_may_be_given_together_are_a_hazard() {
    let repository = Repository::of(&[
        WRAPPER,
        ("bao/values-a.yaml", &nest("openbao:", VALUES)),
        ("bao/values-b.yaml", PLAIN),
    ]);
    assert_result(
        &repository,
        Some("bao/values-b.yaml"),
        &["If the release gets bao/values-a.yaml too"],
    );
    assert_result(
        &repository,
        Some("bao/values-a.yaml"),
        &["bao/values-a.yaml may be for the environments of bao/values-b.yaml"],
    );
}
