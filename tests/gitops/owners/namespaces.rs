//! The namespace of a release is the one that kustomize gives it last.

use std::process::Command;

use super::{RELEASE, Repository, assert_files, assert_result};

const EDITED: [&str; 2] = ["+++ b/base/r.yaml", "!refused"];

fn release_in(namespace: &str) -> String {
    RELEASE.replace(
        "{name: openbao}",
        &format!("{{name: openbao, namespace: {namespace}}}"),
    )
}

fn flux(path: &str, namespace: &str) -> String {
    format!(
        "kind: Kustomization\nmetadata: {{name: {path}}}\nspec: {{path: ./{path}, targetNamespace: {namespace}}}\n"
    )
}

fn overlay(namespace: &str) -> String {
    format!("namespace: {namespace}\nresources: [../base]\n")
}

#[test]
fn namespace_of_flux_or_argo_cd_replaces_that_of_the_object() {
    let argo = "kind: Application\nspec: {source: {path: base, kustomize: {namespace: vault}}}\n";
    for applier in [&flux("base", "vault"), argo] {
        let repository = Repository::of(&[
            ("base/r.yaml", &release_in("written")),
            (
                "base/kustomization.yaml",
                "namespace: inner\nresources: [r.yaml]\n",
            ),
            ("archive/r.yaml", &release_in("other")),
            ("root.yaml", applier),
        ]);
        assert_result(&repository, None, &EDITED);
    }
    let files = [
        ("base/r.yaml", &*release_in("written")),
        ("root.yaml", &flux("base", "vault")),
    ];
    assert_files(&files, &EDITED);
}

#[test]
fn refusal_names_the_namespace_in_which_the_release_runs() {
    let files = [
        ("base/r.yaml", &*release_in("vault")),
        ("root.yaml", &flux("base", "safe")),
    ];
    assert_files(&files, &["refused", "--namespace safe"]);
}

#[test]
fn outer_kustomization_decides_as_in_the_real_kustomize() {
    let repository = Repository::of(&[
        (
            "base/r.yaml",
            &format!(
                "apiVersion: helm.toolkit.fluxcd.io/v2\n{}",
                release_in("written")
            ),
        ),
        (
            "base/kustomization.yaml",
            "namespace: inner\nresources: [r.yaml]\n",
        ),
        ("east/kustomization.yaml", &overlay("vault")),
    ]);
    let mut kustomize = Command::new(format!("{}/kustomize", crate::KUSTOMIZE));
    let built = kustomize
        .arg("build")
        .arg(repository.root().join("east"))
        .output()
        .unwrap();
    assert!(String::from_utf8_lossy(&built.stdout).contains("namespace: vault"));
    assert_result(&repository, None, &EDITED);
    // The release may be in each namespace to which its file goes.
    for (east, west) in [("z", "vault"), ("vault", "a")] {
        repository.add("east/kustomization.yaml", &overlay(east));
        repository.add("west/kustomization.yaml", &overlay(west));
        assert_result(&repository, None, &[EDITED[0], "is for east, west"]);
    }
}

#[test]
fn overlay_that_nothing_applies_does_not_hide_its_base() {
    let repository = Repository::of(&[
        ("base/r.yaml", &release_in("vault")),
        ("base/kustomization.yaml", "resources: [r.yaml]\n"),
        ("east/kustomization.yaml", &overlay("trial")),
    ]);
    assert_result(&repository, None, &EDITED);
}

#[test]
fn namespace_of_a_parent_does_not_reach_what_its_children_apply() {
    let child = "kind: Kustomization\nmetadata: {name: child}\nspec: {path: ./base}\n";
    assert_files(
        &[
            ("base/r.yaml", &release_in("vault")),
            ("apps/child.yaml", child),
            ("root.yaml", &flux("apps", "flux-system")),
        ],
        &EDITED,
    );
}
