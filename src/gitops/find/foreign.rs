//! Says why a repository has no values to change, and what to do instead.

use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;

use super::chart::{CHART_CONFIG, Chart};
use super::checkout::Checkout;
use super::document::Document;
use super::installer::Installer;
use crate::gitops::text::shell::{compile, matches};
use crate::gitops::text::yaml::indent;
use crate::gitops::{Error, Release};
use crate::platform::RaftSwitch;
use crate::platform::kubernetes::change::{
    CurrentRelease, ReleaseEdit, WantedRelease, change_release,
};

/// Programs that install charts: the endings of their files, and a line that does it.
const PROGRAMS: [(&str, &[&str], &str); 4] = [
    (
        "Terraform",
        &["tf", "tofu", "hcl"],
        r#"^\s*(?:chart|chart_name)\s*=.*openbao|resource "helm_release" ".*openbao"#,
    ),
    (
        "a template of helmfile",
        &["gotmpl"],
        r#"^[\s-]*chart:.*openbao["']?\s*(?:#|$)"#,
    ),
    ("Ansible", &["yml", "yaml"], r"^\s*chart_ref:.*openbao"),
    (
        "a program",
        &["ts", "js", "py", "go", "nix", "jsonnet", "libsonnet", "cue"],
        r#"(?i)\bchart(?:_?name)?\b\s*[:=].*["'/]openbao["']"#,
    ),
];
/// A line with the image of a server.
const IMAGE: &str = r"(?m)^[\s-]*(?:image|repository):.*\bopenbao/openbao\b";
/// The stanza of file storage, for `git grep` too.
const FILE_STORAGE: &str = r#"^ *(storage|backend) +"file""#;
/// A configuration in a variable, in JSON or within a line.
const INLINE_STORAGE: &str = r#"(BAO|VAULT)_LOCAL_CONFIG|(storage|backend)[^a-z]+"file[^a-z]*[{]"#;
/// The files in which such programs fill in values.
const TEMPLATE: &str = r"\.(j2|tpl|tftpl|tmpl|gotmpl|tf|ya?ml)$";
const WORKLOAD: &str = "^kind: *(Deployment|StatefulSet)";
/// The way for a server that baoctl cannot change in place.
const BY_COPY: &str = "Install OpenBao's chart beside it, without data. Stop the server, copy its data directory, and type \
                       `baoctl restore --from-directory COPY`: `baoctl docs rescue` has the steps";
/// The beginning of the advice for values that baoctl cannot change.
const BY_HAND: &str = "Migrate without --repo";

/// Returns the reason of a refusal, without its advice for the move to Raft.
pub(in crate::gitops) fn without_advice(why: &str) -> &str {
    let ends = [BY_HAND, BY_COPY].into_iter().filter_map(|it| why.find(it));
    why[..ends.min().unwrap_or(why.len())].trim_end_matches(['.', ' '])
}

/// Refuses a repository without a trace of the release.
pub fn refuse_empty(checkout: &Checkout, release: &Release) -> Error {
    Error::Refused(format!(
        "{} has no configuration of release {} in namespace {}: no HelmRelease, Application, chart, kustomization, \
         helmfile or call of helm installs it, and no values file has server.standalone.config. Check \
         --release, --namespace and --repo",
        checkout.root().display(),
        release.name,
        release.namespace
    ))
}

/// Refuses an installer whose values baoctl cannot read or write.
pub fn refuse_installer(installer: &Installer<'_>, release: &Release) -> Error {
    let what = match installer.unread.join(", ") {
        none if none.is_empty() => "without a file of values".to_owned(),
        unread => format!(
            "with values that baoctl cannot read, because they are missing, encrypted or a template: {unread}"
        ),
    };
    let why = format!("{} installs the release {what}", installer.place);
    Error::Refused(ask_for_values(&why, release, Some(installer)))
}

/// Finds what makes a server in the repository instead.
pub fn find_reason(
    checkout: &Checkout,
    release: &Release,
    others: &[Installer<'_>],
) -> Option<String> {
    find_program(checkout, release)
        .or_else(|| name_others(release, others))
        .or_else(|| checkout.documents.iter().find_map(describe_object))
        .or_else(|| find_template(checkout, release, "(^|/)templates/", FILE_STORAGE))
        .or_else(|| find_template(checkout, release, "(^|/)templates/", INLINE_STORAGE))
        .or_else(|| find_template(checkout, release, "openbao/templates/", WORKLOAD))
}

/// Finds file storage in a template that has the server's name in its path.
pub fn find_storage_in_template(checkout: &Checkout, release: &Release) -> Option<String> {
    let path = "openbao.*/templates/|(^|/)templates/.*openbao";
    find_template(checkout, release, path, FILE_STORAGE)
}

/// Names the releases of servers that the repository has instead.
fn name_others(release: &Release, others: &[Installer<'_>]) -> Option<String> {
    let flags = |it: &Installer<'_>| {
        let flag = |(flag, value): (_, &Option<_>)| Some(format!("--{flag} {}", value.as_ref()?));
        let flags = [("release", &it.name), ("namespace", &it.namespace)];
        let flags = flags.into_iter().filter_map(flag).join(" ");
        format!("`{flags}` ({})", it.place)
    };
    let others = others.iter().filter(|it| !it.installs(release));
    let found = others.map(flags).take(10).join(", ");
    let (name, namespace) = (&release.name, &release.namespace);
    (!found.is_empty()).then(|| {
        format!("nothing in the repository installs release {name} in namespace {namespace}. It has: {found}")
    })
}

/// Finds the first line that fits, in the files that `git grep` finds. Returns its file and its place.
fn find_line(
    checkout: &Checkout,
    rough: &str,
    is_it: impl Fn(&Path, &str) -> bool,
) -> Option<(PathBuf, String)> {
    checkout.files_matching(rough).into_iter().find_map(|file| {
        let text = checkout.read(&file)?;
        let line = text.lines().position(|it| is_it(&file, it))? + 1;
        let place = format!("{}:{line}", file.display());
        Some((file, place))
    })
}

/// Finds a program that installs the chart, and gives the values to set there.
fn find_program(checkout: &Checkout, release: &Release) -> Option<String> {
    let program = |file: &Path| {
        let ending = file.extension()?.to_str()?;
        PROGRAMS.iter().find(|it| it.1.contains(&ending))
    };
    let installs = |file: &Path, line: &str| program(file).is_some_and(|it| matches(it.2, line));
    let (file, place) = find_line(checkout, "(chart|helm_release).*openbao", installs)?;
    let name = program(&file)?.0;
    let values = find_values_of(checkout, &file);
    let values = values.map_or_else(String::new, |it| format!(". The values are in {it}"));
    let why = format!(
        "{place} installs the chart with {name}, whose files baoctl does not change{values}"
    );
    Some(ask_for_values(&why, release, None))
}

/// Finds the file of values that a program names, or else a template with file storage.
fn find_values_of(checkout: &Checkout, program: &Path) -> Option<String> {
    let text = checkout.read(program)?;
    let paths = compile(r"[\w./-]+\.ya?ml\b")?;
    let named = paths.find_iter(&text).find_map(|it| {
        // Its first directory may be a variable.
        let find = |name| checkout.find_file(name, program);
        let file = find(it.as_str()).or_else(|| find(it.as_str().split_once('/')?.1))?;
        let values = checkout.document(&file)?;
        values.value["server"].is_object().then_some(values)
    });
    let is_storage = |file: &Path, line: &str| {
        matches(TEMPLATE, &file.to_string_lossy()) && matches(FILE_STORAGE, line)
    };
    let named = named.map(|it| it.place_of(&["server".into()]));
    named.or_else(|| Some(find_line(checkout, FILE_STORAGE, is_storage)?.1))
}

/// Adds the values that put the release on Raft to the reason why baoctl does not write them.
pub fn ask_for_values(why: &str, release: &Release, installer: Option<&Installer<'_>>) -> String {
    let name = &release.name;
    let chart = installer.map_or_else(Chart::upstream, |it| it.chart.clone());
    let values = installer.map_or(Value::Null, |it| it.merge(it.overlays.iter()));
    let set = chart.name_objects(name, &values);
    let data = values["server"]["dataStorage"]["mountPath"].as_str();
    let default = format!("/{}/data", chart.name);
    let now = CurrentRelease {
        config: &CHART_CONFIG.replace("/openbao/data", data.unwrap_or(&default)),
        set: &set,
        service: &format!("{set}-internal"),
        port: 8200,
        has_leader_service: true,
        ..CurrentRelease::default()
    };
    let wanted = WantedRelease {
        switch: &RaftSwitch::new(release.replicas, release.max_entry_size),
        members: release.replicas,
        reads: None,
    };
    let values = change_release(&now, &wanted).map_or(Value::Null, ReleaseEdit::overlay);
    let values = indent(&serde_saphyr::to_string(&values).unwrap_or_default(), 2);
    format!(
        "{why}. {BY_HAND}, and then set these values there, before they are applied again. If the release has a \
         configuration of its own, take that of `helm get values {name} -n {}` after the migration:\n{values}",
        release.namespace
    )
}

/// Finds a template of one of the repository's own charts by patterns for its path and for a line.
fn find_template(
    checkout: &Checkout,
    release: &Release,
    path: &str,
    pattern: &str,
) -> Option<String> {
    let is_it =
        |file: &Path, line: &str| matches(path, &file.to_string_lossy()) && matches(pattern, line);
    let (file, place) = find_line(checkout, pattern, is_it)?;
    let why =
        format!("{place} has the server in a template of a chart, which baoctl does not change");
    let text = checkout.read(&file)?;
    if matches(r"(?m)^kind: *(HelmRelease|Application)\b", &text) {
        return Some(ask_for_values(&why, release, None));
    }
    Some(format!(
        "{why}. {BY_COPY}. While it serves, `baoctl migrate-vault --vault NAME --release NEW` does that with a shorter outage"
    ))
}

/// Describes an object that runs a server on file storage without the chart.
fn describe_object(document: &Document) -> Option<String> {
    let (kind, name) = (document.kind(), document.name());
    let runs_server = matches(IMAGE, &document.text) && document.text.contains("server");
    let api = document.api_version();
    let why = match kind {
        "Deployment" if runs_server => format!(
            "the Deployment {name} runs the server, and baoctl changes only releases of the chart. {BY_COPY}. While it serves, `baoctl migrate-vault --vault {name} --release NEW` does that with a shorter outage"
        ),
        "StatefulSet" if runs_server => format!(
            "the StatefulSet {name} runs the server, and baoctl changes only values of the chart in Git. \
             {BY_HAND}, and then copy the changed StatefulSet and ConfigMap from the cluster to the repository"
        ),
        "HelmRelease" | "Application" if runs_server => format!(
            "the {kind} {name} runs the server with another chart than OpenBao's. {BY_COPY}"
        ),
        "Vault" | "OpenBao" | "OpenBaoCluster" | "VaultServer" | "Bao" => format!(
            "an operator makes the server from the {kind} {name} ({api}), and would undo a change of its objects. \
             {BY_COPY}. To keep the operator, restore into a second {kind} that has `storage: {{raft: {{path: …}}}}` in its \
             configuration, and a volume for each member"
        ),
        _ => return None,
    };
    Some(format!("{}: {why}", document.place_of(&["kind".into()])))
}
