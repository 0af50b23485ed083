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

const ENTRY: &str = "apps:\n  openbao:\n    valuesObject:";
const OTHER: &str = "apps:\n  other: {enabled: true}\n";
const BARE: &str = "apps:\n  openbao: {path: bao}\n";
/// The file of east, that of west, and the name of west for `--cluster-dir`.
const LAYOUTS: [[&str; 3]; 3] = [
    ["root/east.yaml", "root/west.yaml", "root/west.yaml"],
    [
        "root/envs/east.yaml",
        "root/envs/west.yaml",
        "root/envs/west.yaml",
    ],
    [
        "clusters/east/values.yaml",
        "clusters/west/values.yaml",
        "clusters/west",
    ],
];

#[test]
fn environments_that_inherit_the_entry_are_named() {
    for [east, west, own] in LAYOUTS {
        for (list, changed) in [
            (&*nest(ENTRY, VALUES), "+++ b/root/values.yaml"),
            (BARE, "+++ b/bao/values.yaml"),
        ] {
            let repository = Repository::of(&[
                TEMPLATE,
                WRAPPER,
                ("bao/values.yaml", &nest("openbao:", VALUES)),
                ("root/values.yaml", list),
                (east, OTHER),
                (west, OTHER),
            ]);
            for cluster in [None, Some(own)] {
                assert_result(&repository, cluster, &[changed, "/east", "empty server"]);
            }
        }
    }
}

#[test]
fn own_entry_takes_the_change_also_if_it_sets_no_mode() {
    let [base, single, plain] =
        [VALUES, SINGLE, "server:\n  logLevel: info\n"].map(|it| nest(ENTRY, it));
    for [east, west, own] in LAYOUTS {
        for other in [&base, &single, &plain, OTHER] {
            let repository = Repository::of(&[
                TEMPLATE,
                ("root/values.yaml", &base),
                (east, other),
                (west, &plain),
            ]);
            assert_result(
                &repository,
                Some(own),
                &[
                    &format!("+++ b/{west}"),
                    MOVED,
                    "!b/root/values",
                    "!empty server",
                ],
            );
        }
    }
}

#[test]
fn entry_of_another_environment_is_not_taken_for_the_own() {
    let entry = nest(ENTRY, VALUES);
    for [east, west, own] in LAYOUTS {
        let repository = Repository::of(&[
            TEMPLATE,
            ("root/values.yaml", &entry),
            (east, &entry),
            (west, OTHER),
        ]);
        assert_result(&repository, None, &["--cluster-dir"]);
        assert_result(
            &repository,
            Some(own),
            &["+++ b/root/values.yaml", &format!("!b/{east}")],
        );
        repository.add("root/values.yaml", BARE);
        assert_result(
            &repository,
            Some(own),
            &["refused: root/values.yaml:2 names OpenBao"],
        );
    }
}

#[test]
fn client_of_all_environments_is_a_hazard_beside_the_own_entry() {
    let store = "kind: ClusterSecretStore\nmetadata: {name: a}\nspec:\n  provider:\n    vault:\n      server: http://openbao.vault.svc:8200\n";
    for [east, west, own] in LAYOUTS {
        let repository = Repository::of(&[
            TEMPLATE,
            ("root/values.yaml", BARE),
            (east, OTHER),
            (west, &nest(ENTRY, VALUES)),
            ("store.yaml", store),
        ]);
        assert_result(&repository, Some(own), &["store.yaml may be for", "/east"]);
    }
}

#[test]
fn other_files_of_the_chart_are_no_environments() {
    let entry = nest(ENTRY, VALUES);
    for other in [
        "root/ci/a.yaml",
        "root/.lint.yaml",
        "root/inner/values.yaml",
        "docs/a.yaml",
    ] {
        assert_files(
            &[
                TEMPLATE,
                ("root/values.yaml", &entry),
                ("root/prod.yaml", OTHER),
                ("root/inner/Chart.yaml", "name: b\n"),
                (other, OTHER),
            ],
            &["+++ b/root/values.yaml", "!empty server"],
        );
    }
}

/// A list in a chart, which the Applications of two clusters install with their own values.
fn with_roots(base: &str, east: &str, west: &str) -> Repository {
    let repository = Repository::of(&[
        TEMPLATE,
        WRAPPER,
        ("bao/values.yaml", &nest("openbao:", VALUES)),
        ("root/Chart.yaml", "name: root\n"),
        ("root/values.yaml", base),
        ("root/east.yaml", east),
        ("root/west.yaml", west),
    ]);
    for it in ["east", "west"] {
        let root = super::application(
            it,
            &format!("{{path: root, helm: {{valueFiles: [{it}.yaml]}}}}"),
        );
        repository.add(
            &format!("clusters/{it}/root.yaml"),
            &root.replace("openbao", "root"),
        );
    }
    repository
}

#[test]
fn application_of_the_cluster_chooses_the_file_of_the_list() {
    let entry = nest(ENTRY, VALUES);
    let repository = with_roots(&entry, &entry, OTHER);
    assert_result(
        &repository,
        Some("clusters/east"),
        &["+++ b/root/east.yaml", "!is for"],
    );
    for own in ["clusters/west", "root/values.yaml"] {
        assert_result(
            &repository,
            Some(own),
            &["+++ b/root/values.yaml", "!b/root/east", "empty server"],
        );
    }
}

#[test]
fn files_that_an_entry_names_override_its_chart() {
    let entry = |file| {
        format!(
            "apps:\n- name: openbao\n  path: bao\n  helm: {{valueFiles: [../config/{file}.yaml]}}\n"
        )
    };
    for (east, shared) in [("a", "!is for"), ("b", "config/b.yaml is for")] {
        let repository = with_roots(OTHER, &entry(east), &entry("b"));
        for file in ["config/a.yaml", "config/b.yaml"] {
            repository.add(file, &nest("openbao:", VALUES));
        }
        for own in ["clusters/west", "root/west.yaml"] {
            assert_result(
                &repository,
                Some(own),
                &["+++ b/config/b.yaml", "!b/bao/", shared],
            );
        }
    }
}

#[test]
fn file_of_an_entry_that_cannot_be_read_is_named() {
    let entry = "apps:\n  openbao:\n    path: bao\n    valueFiles: [../config/hidden.yaml]\n";
    let encrypted = "openbao: ENC[AES256_GCM,data:a]\nsops: {mac: a, version: 3.13.1}\n";
    let inline = nest(ENTRY, &nest("openbao:", VALUES)) + "    path: bao\n";
    for (base, changed) in [
        (BARE, "+++ b/bao/values.yaml"),
        (&inline, "+++ b/root/values.yaml"),
    ] {
        let repository = with_roots(base, OTHER, entry);
        for text in [None, Some(encrypted)] {
            if let Some(text) = text {
                repository.add("config/hidden.yaml", text);
            }
            for cluster in [None, Some("clusters/west")] {
                assert_result(
                    &repository,
                    cluster,
                    &[changed, "cannot read", "config/hidden.yaml"],
                );
            }
            assert_result(&repository, Some("clusters/east"), &[changed, "!hidden"]);
        }
        repository.add("config/hidden.yaml", "other: {a: 1}\n");
        assert_result(&repository, Some("clusters/west"), &[changed, "!hidden"]);
    }
}

#[test]
fn parameter_of_an_entry_that_would_undo_the_change_is_refused() {
    let entry = "apps:\n  openbao:\n    path: bao\n    parameters: [{name: openbao.server.ha.enabled, value: \"false\"}]\n";
    let repository = with_roots(BARE, entry, OTHER);
    assert_result(
        &repository,
        Some("clusters/east"),
        &["refused", "root/east.yaml:4"],
    );
    assert_result(
        &repository,
        Some("clusters/west"),
        &["+++ b/bao/values.yaml"],
    );
}

#[test]
fn entry_that_is_replaced_or_switched_off_is_not_changed() {
    let listed = nest("apps:\n  - name: openbao\n    values:", VALUES);
    let off = listed.replace("    values:", "    enabled: false\n    values:");
    let bare = "apps:\n  - {name: openbao, path: bao}\n";
    let words = ["+++ b/bao/values.yaml", "!b/root/"];
    assert_result(
        &with_roots(&listed, OTHER, bare),
        Some("clusters/west"),
        &words,
    );
    assert_result(&with_roots(OTHER, &off, bare), None, &words);
}

#[test]
fn namespace_chooses_between_two_entries_of_one_file() {
    let entry = |to: &str| {
        nest(
            &format!("  - chart: openbao\n    namespace: {to}\n    values:"),
            VALUES,
        )
    };
    let other = entry("test").replace("path = \"", "path = \"/test");
    assert_ne!(other, entry("test"));
    for (first, words) in [
        ("vault", [MOVED, "!/test"]),
        ("prod", ["refused", "several places"]),
    ] {
        assert_files(
            &[
                TEMPLATE,
                (
                    "root/values.yaml",
                    &format!("apps:\n{}{other}", entry(first)),
                ),
            ],
            &words,
        );
    }
}

#[test]
fn template_that_repeats_each_entry_is_a_hazard() {
    let template = [
        "{{- range $to := .Values.clusters }}\n",
        TEMPLATE.1,
        "{{- end }}\n",
    ]
    .concat();
    for list in [&nest(ENTRY, VALUES), BARE] {
        assert_files(
            &[
                (TEMPLATE.0, &template),
                WRAPPER,
                ("bao/values.yaml", &nest("openbao:", VALUES)),
                ("root/values.yaml", list),
            ],
            &[
                "each destination of the template root/templates/all.yaml",
                "empty server",
            ],
        );
    }
}

#[test]
fn refusal_names_the_directories_that_were_taken_for_other_clusters() {
    assert_result(
        &with_roots(BARE, OTHER, OTHER),
        Some("root"),
        &["refused", "other clusters (bao)"],
    );
}

#[test]
fn list_below_its_chart_is_not_taken_for_a_program() {
    let list = "apps:\n  - name: openbao\n    chart_name: openbao\n    values: {}\n";
    assert_files(
        &[TEMPLATE, ("root/team/stage/values.yaml", list)],
        &[
            "refused: root/team/stage/values.yaml:3",
            "Under Argo CD",
            "!with a program",
        ],
    );
}
