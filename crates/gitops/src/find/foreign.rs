//! Says why a repository has no values to change, and what to do instead.

use std::path::Path;

use itertools::Itertools;

use super::app_list::AppList;
use super::checkout::Checkout;
use super::document::{Document, find_syntax_error};
use super::installer::Installer;
use crate::text::shell::matches;
use crate::text::template::ACTION;
use crate::text::value::str_of;
use crate::{Error, Release};
use baoctl_core::model::quote;

/// A line with the image of a server.
const IMAGE: &str = r"(?m)^[\s-]*(?:image|repository):.*\bopenbao/openbao\b";
/// The stanza of file storage, for `git grep` too.
const FILE_STORAGE: &str = r#"^ *(storage|backend) +"file""#;
/// A configuration in a variable, in JSON or within a line.
const INLINE_STORAGE: &str = r#"(BAO|VAULT)_LOCAL_CONFIG|(storage|backend)[^a-z]+"file[^a-z]*[{]"#;
const WORKLOAD: &str = "^kind: *(Deployment|StatefulSet)";
/// The way for a server that baoctl cannot change in place.
const BY_COPY: &str = "Install OpenBao's chart beside it, without data. Stop the server, copy its data directory, and type \
                       `baoctl restore --from-directory COPY`: `baoctl docs rescue` has the steps";
/// The beginning of the advice for values that baoctl cannot change.
pub const BY_HAND: &str = "Migrate without --repo";

/// Refuses a repository without values of the release.
pub fn refuse_empty(checkout: &Checkout, release: &Release) -> Error {
    let skipped = match checkout
        .clusters
        .others
        .iter()
        .map(|it| it.display())
        .join(", ")
    {
        names if names.is_empty() => names,
        names => format!(
            " It did not read what it takes for other clusters ({names}): check --cluster-dir."
        ),
    };
    if let Some(place) = AppList::find_all(checkout).iter().find_map(AppList::place) {
        return Error::NotMovable {
            why: format!(
                "{place} names OpenBao in a list of applications, but baoctl finds no configuration of its server for this \
                 cluster.{skipped} If another repository has the values, name that one with --repo"
            ),
            way: format!(
                "{BY_HAND} otherwise, and set the new values in that entry before it is applied again: `baoctl docs gitops` lists them"
            ),
        };
    }
    Error::Refused(format!(
        "{} has no configuration of release {} in namespace {}: no HelmRelease, Application, chart, kustomization, \
         helmfile or call of helm installs it, no tracked file names the chart, and no values file has \
         server.standalone.config. Check --repo and its branch",
        checkout.root().display(),
        release.name,
        release.namespace
    ))
}

/// Refuses a repository whose only release of the chart has no server.
pub fn refuse_serverless(place: &str) -> Error {
    Error::Refused(format!(
        "{place} installs the chart without a server: its values switch that off, or have the address of an external one \
         (`global.externalBaoAddr`). Name the repository that installs the server with --repo"
    ))
}

/// Finds the places at which files that seem to be the release's are no YAML.
pub fn find_invalid(checkout: &Checkout, release: &Release) -> Vec<String> {
    const INSTALLS: &str = r"(?m)^\s*(?:kind: *(?:Helm(?:Release|Chart)|Application|ConfigMap)|(?:releases|helmCharts|dependencies|chart_ref|server):)";
    let names = format!(
        r#"(?m)(?:chart|chart_ref|[nN]ame): *["']?(?:\S*/)?(?:openbao|{})["']?\s*(?:[,}}#]|$)|^\s*standalone:"#,
        regex::escape(&release.name)
    );
    let find = |(file, text): (&Path, &str)| {
        let name = file.to_string_lossy();
        let is_near =
            (matches(&names, text) || name.contains("openbao")) && matches(INSTALLS, text);
        let line = is_near.then(|| find_syntax_error(text))??;
        let is_template = matches(ACTION, text)
            && (name.contains("templ") || name.ends_with("tmpl") || !text.contains('\t'));
        (!is_template && !matches(r"(?m)^\s*\$\{", text)).then(|| format!("{name}:{line}"))
    };
    checkout.texts().filter_map(find).collect()
}

/// Refuses a file of the release that is no YAML.
pub fn refuse_invalid(place: &str) -> Error {
    Error::Refused(format!(
        "{place} is no valid YAML, so baoctl cannot read the release. Look there for a tab, a wrong indentation or a \
         repeated key, commit the correction, and repeat the command"
    ))
}

/// Finds what makes a server in the repository instead.
pub fn find_reason(
    checkout: &Checkout,
    release: &Release,
    others: &[Installer<'_>],
) -> Option<Error> {
    name_others(release, others)
        .map(Error::Refused)
        .or_else(|| {
            checkout
                .documents
                .iter()
                .find_map(|it| describe_object(checkout, release, it))
        })
        .or_else(|| find_template(checkout, release, "(^|/)templates/", FILE_STORAGE))
        .or_else(|| find_template(checkout, release, "(^|/)templates/", INLINE_STORAGE))
        .or_else(|| find_template(checkout, release, "openbao/templates/", WORKLOAD))
}

/// Finds file storage in a template that has the server's name in its path.
pub fn find_storage_in_template(checkout: &Checkout, release: &Release) -> Option<Error> {
    let path = "openbao.*/templates/|(^|/)templates/.*openbao";
    find_template(checkout, release, path, FILE_STORAGE)
}

/// Names the releases of servers that the repository has instead.
fn name_others(release: &Release, others: &[Installer<'_>]) -> Option<String> {
    let flags = |it: &Installer<'_>| {
        let flag = |(flag, value): (_, &Option<String>)| {
            Some(format!("--{flag} {}", quote(value.as_ref()?)))
        };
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

/// Finds a template of one of the repository's own charts by patterns for its path and for a line.
fn find_template(
    checkout: &Checkout,
    release: &Release,
    path: &str,
    pattern: &str,
) -> Option<Error> {
    checkout.files_matching(pattern).into_iter().find_map(|file| {
        let name = file.to_string_lossy();
        // Other tools have a directory `templates` too, and it may hold values of the chart.
        (matches(path, &name) && matches(r"\.(ya?ml|tpl)$", &name)).then_some(())?;
        let text = checkout.read(&file).filter(|it| !matches(r"(?m)^\s*standalone:|^kind: *(HelmRelease|Application)", it))?;
        let line = text.lines().position(|it| matches(pattern, it))? + 1;
        Some(Error::NotMovable {
            why: format!("{name}:{line} has the server in a template of a chart, which baoctl does not change"),
            way: describe_copy(release, "OLD"),
        })
    })
}

fn describe_copy(release: &Release, source: &str) -> String {
    let command = release.format_move(source);
    format!("{BY_COPY}. While it serves, `{command}` does that with a shorter outage")
}

/// Says what the Service of a StatefulSet lacks for members to find each other, as a sentence.
fn describe_service(checkout: &Checkout, set: &Document) -> String {
    const NEEDS: &str = "`clusterIP: None` and `publishNotReadyAddresses: true`";
    let name = str_of(&set.value["spec"]["serviceName"]);
    let mut all: Vec<&Document> = checkout.named("Service", name).collect();
    super::prefer(&mut all, |it| it.namespace == set.namespace);
    let lack = match all
        .first()
        .map(|it| (it.place_of(&["kind".into()]), &it.value["spec"]))
    {
        _ if name.is_empty() => format!(
            "it needs a `serviceName`, of a Service with {NEEDS}. That field cannot be changed in place: delete the StatefulSet with `--cascade=orphan`, and apply it again"
        ),
        None => {
            format!("it needs the Service {name} with {NEEDS}, which the repository does not have")
        }
        Some((place, spec)) if spec["clusterIP"] != "None" => format!(
            "the Service {name} ({place}) needs {NEEDS}. `clusterIP` cannot be changed in place: delete the Service, and apply it \
             again. Clients that need its IP, node port or load balancer need a second Service"
        ),
        Some((place, spec)) if spec["publishNotReadyAddresses"] != true => {
            format!("the Service {name} ({place}) needs `publishNotReadyAddresses: true`")
        }
        Some(_) => return String::new(),
    };
    format!("Before the migration, so that sealed members find each other, {lack}. ")
}

/// Describes an object that runs a server on file storage without the chart.
fn describe_object(checkout: &Checkout, release: &Release, document: &Document) -> Option<Error> {
    let (kind, name) = (document.kind(), document.name());
    let runs_server = matches(IMAGE, &document.text) && document.text.contains("server");
    let api = document.api_version();
    let (why, way) = match kind {
        "Deployment" if runs_server => (
            format!(
                "the Deployment {name} runs the server, and baoctl changes only releases of the chart"
            ),
            describe_copy(release, name),
        ),
        "StatefulSet" if runs_server => (
            format!(
                "the StatefulSet {name} runs the server, and baoctl changes only values of the chart in Git"
            ),
            format!(
                "{}{BY_HAND}, and then copy the changed StatefulSet and ConfigMap from the cluster to the repository",
                describe_service(checkout, document)
            ),
        ),
        "HelmRelease" | "Application" if runs_server => (
            format!("the {kind} {name} runs the server with another chart than OpenBao's"),
            BY_COPY.to_owned(),
        ),
        "Vault" | "OpenBao" | "OpenBaoCluster" | "VaultServer" | "Bao" => (
            format!(
                "an operator makes the server from the {kind} {name} ({api}), and would undo a change of its objects"
            ),
            format!(
                "{BY_COPY}. To keep the operator, restore into a second {kind} that has `storage: {{raft: {{path: …}}}}` in its \
                 configuration, and a volume for each member"
            ),
        ),
        _ => return None,
    };
    let why = format!("{}: {why}", document.place_of(&["kind".into()]));
    Some(Error::NotMovable { why, way })
}
