//! Repositories with several clusters, and with tools that baoctl does not edit.

#[path = "owners/addresses.rs"]
mod addresses;
#[path = "owners/app_of_apps.rs"]
mod app_of_apps;
#[path = "owners/charts.rs"]
mod charts;
#[path = "owners/cluster_shape.rs"]
mod cluster_shape;
#[path = "owners/generators.rs"]
mod generators;
#[path = "owners/namespaces.rs"]
mod namespaces;
#[path = "owners/objects.rs"]
mod objects;
#[path = "owners/on_raft.rs"]
mod on_raft;
#[path = "owners/readers.rs"]
mod readers;
#[path = "owners/tools.rs"]
mod tools;
#[path = "owners/unsealers.rs"]
mod unsealers;
#[path = "owners/vault.rs"]
mod vault;

use baoctl_gitops::{Branch, Release, prepare};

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
    assert_words(&text, words);
}

/// Expects words in what a dry run says, which has no hazard.
#[track_caller]
fn assert_advice(files: &[(&str, &str)], words: &[&str]) {
    let said = Repository::of(files).preview(&["--json"], 0, &[]);
    assert_words(&said, &[words, &["!Do not merge"]].concat());
}

#[track_caller]
fn assert_words(text: &str, words: &[&str]) {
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
