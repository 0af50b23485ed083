//! The addresses of clients, and of Jobs that initialise.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;

use super::identities::is_identity;
use super::members::gets_peers;
use super::routes::{change_routes, name_other_servers};
use crate::find::checkout::Checkout;
use crate::find::document::{Document, Edit};
use crate::find::values::Values;
use crate::text::shell::{compile, matches};
use crate::text::value::fields_of;
use crate::text::yaml::Change;
use crate::{Part, Result};
use baoctl_platform::chart::change::find_config;
use baoctl_platform::chart::usage::Use;
use baoctl_platform::chart::usage::mentions_unseal;

/// A line with the chart, the image or the command of an unsealer.
const UNSEALER: &str = r#"(?m)^[\s-]*(?:(?:chart|image|repository): *\S*(?:unseal|(?:vault|bao)-init\b)|(?:args: *\[)?"?unseal"?(?:$|[,\]]))"#;
/// What follows the user in a URL, as in `postgres://openbao:1234@db`.
const PASSWORD: &str = r#"^:[^/\s"',]*@"#;
/// What stands before an address that a PKI engine writes into certificates.
const IN_CERTIFICATES: &str =
    r#"(?:issuing_certificates|crl_distribution_points|ocsp_servers)[\\"':= ]+https?://$"#;
/// What stands before the address of a store that a script applies.
const IN_STORE: &str = r#"\n\s*server[\\"':= ]+https?://$"#;
/// Words of a text that makes or checks certificates. There a name without scheme and port is no address.
const CERTIFIES: &str = r#"(?i)(?:common|alt|dns|server)[-_]?name|allowed[-_]?domains|\b(?:DNS\.\d|CN"? ?[=:]|(?:sans?|sni|cfssl|mkcert)\b)"#;
/// The rest of a name, and its port.
const PORT: &str = r"^[^\s,:]*:[\d${]";
/// The name of a database's script. Migration tools refuse one that has changed since it ran.
const OF_DATABASE: &str = r"\.[sc]ql$";
/// The note on an unsealer that addresses a Service.
const UNSEALS_ONE: &str =
    "unseals one member, whichever the Service leads to: repeat its command for each member";
/// Kinds that name a Service for another reason than to reach it.
const NO_CLIENTS: [&str; 3] = ["Certificate", "NetworkPolicy", "ServiceMonitor"];

/// Turns the release's name into the host that clients address.
type Host = fn(&str) -> String;

/// Returns the Service of the leader.
pub fn leader(name: &str) -> String {
    format!("{name}-active")
}

/// True if two objects differ only in the Service by which they reach the server.
pub fn differ_in_service(one: &Value, other: &Value, name: &str) -> bool {
    let with_same = |it: &Value| {
        let text = it.to_string().replace(&leader(name), name);
        text.replace(&format!("{name}-ui"), name)
    };
    with_same(one) == with_same(other)
}

/// True unless the running members would leave the leader's Service without an endpoint.
///
/// No member restarts for a commit, so a `service_registration` in Git would not help.
pub fn can_find_leader(found: &Values<'_>) -> bool {
    let live = found.checkout.live.as_ref();
    live.is_none_or(|it| !it.hides_leader())
}

/// Sends clients to the leader: the other Services reach sealed members as well.
pub fn use_leader(found: &Values<'_>) -> Result<Part> {
    let checkout = found.checkout;
    let to = leader(&found.fullname);
    let mut part = Part::new(format!("send clients to {to}"), Vec::new());
    // Such servers do not label their leader, so its Service leads nowhere.
    let config = find_config(found.server()).filter(|_| !gets_peers(found));
    if !can_find_leader(found) || config.is_some_and(|it| !it.contains("service_registration")) {
        return Ok(part);
    }
    let has_followers = found.release.replicas > 1;
    let unseals = |place: String| format!("{place} {UNSEALS_ONE}");
    for document in clients(found) {
        let all = change_hosts(document, found, leader).into_iter();
        let (passed_on, mut edits): (Vec<Edit>, Vec<Edit>) =
            all.partition(|it| is_passed_on(checkout, document, it));
        part.edits.extend(passed_on);
        edits.extend(change_routes(document, found, &to)?);
        match use_of(checkout, document) {
            Use::Reads => part.edits.extend(edits),
            Use::Unseals if has_followers && !edits.is_empty() => {
                part.notes.push(unseals(document.place(0)));
            }
            _ => {}
        }
    }
    for (file, usage, edits) in change_scripts(found, leader) {
        match usage {
            Use::Reads => part.edits.extend(edits),
            Use::Unseals if has_followers => part.notes.push(unseals(file.display().to_string())),
            _ => {}
        }
    }
    part.notes.extend(describe_extra_objects(found));
    part.notes.extend(describe_installer(found));
    if !part.edits.is_empty() {
        part.notes.extend(name_other_servers(found, &to));
    }
    let effect = format!(
        "would send its clients to {to}, which exists only on Raft. Migrate that cluster first, or take this out of the commit"
    );
    part.for_others = part
        .edits
        .iter()
        .map(|it| (it.file.clone(), effect.clone()))
        .collect();
    Ok(part)
}

/// Sends the leader's clients to the release's own Service, and names those that it cannot change.
///
/// `texts` has the new texts of scripts.
pub fn leave_leader(found: &Values<'_>, texts: &BTreeMap<PathBuf, String>) -> Part {
    let (name, from) = (&found.fullname, leader(&found.fullname));
    let mut part = Part::new(format!("send clients of {from} to {name}"), Vec::new());
    let mut places = Vec::new();
    // The server's own chart makes that Service only where it has one.
    let chart = found.installer.chart.directory.as_ref();
    let chart = chart.filter(|_| found.installer.chart.key.is_none());
    let is_of_chart = |file: &Path| chart.is_some_and(|it| file.starts_with(it));
    for document in clients(found).filter(|it| !is_of_chart(&it.file)) {
        let text = &document.text;
        let mut changes = replace_hosts(
            text,
            found.is_near(document),
            found,
            "-active",
            str::to_owned,
        );
        changes.retain(|it| it.range.len() > it.text.len());
        let mut left = text.match_indices(&from).map(|it| it.0);
        let left = left.find(|at| !changes.iter().any(|it| it.range.contains(at)));
        places.extend(left.map(|at| document.place(at)));
        part.edits.extend(document.edit_all(changes));
    }
    let mut scripts = found.checkout.other_files_with(&from);
    scripts.retain(|it| !is_of_chart(it) && texts.get(it).is_none_or(|text| text.contains(&from)));
    places.extend(scripts.iter().map(|it| it.display().to_string()));
    let describe =
        |place| format!("{place} names {from}, which a server without Raft lacks: use {name}");
    part.with_notes(places.into_iter().map(describe).collect())
}

/// Names an address in the program that has the release's values, which may have clients too.
fn describe_installer(found: &Values<'_>) -> Option<String> {
    let file = &found.installer.file;
    (found.is_overridden(file) && !found.is_on_raft()).then_some(())?;
    let changes = find_hosts(&found.checkout.read(file)?, false, found, leader).into_iter();
    let places: Vec<String> = changes
        .map(|it| found.checkout.place_of(&Edit::new(file, it)))
        .collect();
    (!places.is_empty()).then(|| {
        format!(
            "{}: this Service reaches sealed members too. If a client has that address, use {}",
            places.join(", "),
            leader(&found.fullname)
        )
    })
}

/// Names the address for clients among the release's own objects. Helm cannot change a Job that exists.
fn describe_extra_objects(found: &Values<'_>) -> Option<String> {
    let text = serde_saphyr::to_string(&found.merged["extraObjects"]).ok()?;
    find_hosts(&text, true, found, leader).first()?;
    let (name, leader) = (&found.fullname, leader(&found.fullname));
    let advice = match Use::of(&text) {
        Use::Initialises => format!(
            "initialises a server that is empty. At a new member that makes a second cluster: remove this step after the migration, \
             or address {name}-0.{name}-internal"
        ),
        Use::Unseals => UNSEALS_ONE.to_owned(),
        Use::Reads => format!("addresses a Service that reaches sealed members too: use {leader}"),
    };
    let place = found.place_of(&["extraObjects".into()]);
    (found.release.replicas > 1).then(|| format!("{place}: an object of extraObjects {advice}"))
}

/// Replaces the Service in files without objects, such as scripts. Returns each with its use.
pub fn change_scripts(found: &Values<'_>, to: Host) -> Vec<(PathBuf, Use, Vec<Edit>)> {
    let host = format!("{}.{}", found.fullname, found.release.namespace);
    let change = |file: PathBuf| {
        let text = found.checkout.read(&file)?;
        let changes = find_hosts(&text, false, found, to);
        let is_given = |it: &Edit| is_for_clients(&text, it, true);
        let edits = changes.into_iter().map(|it| Edit::new(&file, it));
        let (for_clients, own): (Vec<Edit>, Vec<Edit>) = edits.partition(is_given);
        Some([
            (file.clone(), Use::Reads, for_clients),
            (file, Use::of(&text), own),
        ])
    };
    let files = found.checkout.other_files_with(&host).into_iter();
    files
        .filter(|it| !found.is_overridden(it) && !matches(OF_DATABASE, &it.to_string_lossy()))
        .filter_map(change)
        .flatten()
        .filter(|it| !it.2.is_empty())
        .collect()
}

/// True if an object gives the changed address to clients, whatever it does itself.
pub fn is_passed_on(checkout: &Checkout, document: &Document, edit: &Edit) -> bool {
    // Without a store, `server` may be the object's own setting.
    let has_store = matches(
        r"kind: *(?:Cluster)?(?:SecretStore|Issuer)\b",
        &document.text,
    );
    let text = checkout.read(&edit.file);
    text.is_some_and(|it| is_for_clients(&it, edit, has_store))
}

fn is_for_clients(text: &str, edit: &Edit, may_have_store: bool) -> bool {
    let before = text.get(..edit.change.range.start).unwrap_or_default();
    matches(IN_CERTIFICATES, before) || may_have_store && matches(IN_STORE, before)
}

/// True if an object has a name as a word.
pub fn names(document: &Document, name: &str) -> bool {
    let is_end = |it: char| it.is_whitespace() || "\"',{}[]".contains(it);
    document.text.split(is_end).any(|it| it == name)
}

pub fn clients<'a>(found: &Values<'a>) -> impl Iterator<Item = &'a Document> {
    let all = found.checkout.documents.iter();
    all.filter(|it| {
        !found.is_in(it) && !found.is_overridden(&it.file) && !NO_CLIENTS.contains(&it.kind())
    })
}

/// Finds out what an object does, also by a script from a `ConfigMap`.
pub fn use_of(checkout: &Checkout, document: &Document) -> Use {
    // A chart or an image has its script elsewhere.
    let name = match document.kind() {
        "" => document.file.to_str().unwrap_or_default(),
        "SecretStore" | "ClusterSecretStore" => "",
        _ => document.name(),
    };
    let unseals_by_it = |it: &Document| {
        let is_user = it.kind() != "ConfigMap" && it.text.contains("configMap") && names(it, name);
        is_user && use_of(checkout, it) == Use::Unseals
    };
    let is_unsealer = || mentions_unseal(name) || matches(UNSEALER, &document.text);
    let is_script =
        || document.kind() == "ConfigMap" && checkout.documents.iter().any(unseals_by_it);
    match use_of_part(checkout, document, &document.text) {
        Use::Reads if is_unsealer() || is_script() => Use::Unseals,
        found => found,
    }
}

/// Finds out what a part of an object does, such as a container.
pub fn use_of_part(checkout: &Checkout, document: &Document, part: &str) -> Use {
    let mut text = part.to_owned();
    let has_files = part.len() == document.text.len() || part.contains("volumeMounts");
    if has_files && matches!(document.kind(), "Job" | "CronJob") {
        let mounts = |name: &str| names(document, name);
        for map in checkout.objects("ConfigMap").filter(|it| mounts(it.name())) {
            let data = fields_of(&map.value["data"]);
            let scripts = data.filter_map(|(key, it)| Some((key.clone(), it.as_str()?.to_owned())));
            text.push_str(&join_scripts(part, scripts.collect()));
        }
        let generated = checkout.generated_files().filter(|it| mounts(it.map));
        for (_, files) in &generated.chunk_by(|it| it.map) {
            let scripts = files.filter_map(|it| Some((it.key, checkout.read(&it.file)?)));
            text.push_str(&join_scripts(part, scripts.collect()));
        }
    }
    Use::of(&text)
}

/// Joins the scripts of a `ConfigMap` that a command names, with those that they name; or else all.
fn join_scripts(command: &str, all: Vec<(String, String)>) -> String {
    let (mut named, mut others): (Vec<_>, Vec<_>) =
        all.into_iter().partition(|it| command.contains(&it.0));
    if named.is_empty() {
        named.append(&mut others);
    }
    let mut text = String::new();
    while let Some((_, script)) = named.pop() {
        let code = script
            .lines()
            .filter(|it| !it.trim_start().starts_with('#'));
        named.extend(others.extract_if(.., |it| code.clone().any(|line| line.contains(&it.0))));
        text.extend(["\n", &script]);
    }
    text
}

/// Replaces the Service in each address: `openbao.vault.svc:8200`, or `http://openbao:8200` in the
/// same namespace. `to` makes the new name of the release's.
pub fn change_hosts(document: &Document, found: &Values<'_>, to: Host) -> Vec<Edit> {
    let is_near = found.is_near(document);
    document.edit_all(find_hosts(&document.text, is_near, found, to))
}

/// Returns the changes of the addresses in a text. One of the release's namespace may leave that out.
pub fn find_hosts(text: &str, is_near: bool, found: &Values<'_>, to: Host) -> Vec<Change> {
    replace_hosts(text, is_near, found, "-ui", to)
}

/// Does that for the release's own Service, and for the one whose name continues with `suffix`.
fn replace_hosts(
    text: &str,
    is_near: bool,
    found: &Values<'_>,
    suffix: &str,
    to: Host,
) -> Vec<Change> {
    let variables = &found.checkout.variables;
    let name = variables.pattern_of(&found.fullname);
    let namespace = variables.pattern_of(&found.release.namespace);
    // A public name may begin alike: openbao.vault.example.org.
    let mut pattern = format!(
        r#"(?:^|[\s"'/=@\[,])(?<long>{name})(?:{suffix})?\.{namespace}(?:\.svc\b|[:/\s"'}}\],]|$)"#
    );
    if is_near {
        pattern = format!(r"{pattern}|://(?<short>{name})(?:{suffix})?:[\d$]");
    }
    let Some(pattern) = compile(&pattern) else {
        return Vec::new();
    };
    // One comma may end a name and begin the next.
    let find_from = |at| {
        let found = pattern.captures_at(text, at)?;
        found.name("long").or_else(|| found.name("short"))
    };
    let hosts = std::iter::successors(find_from(0), |it| find_from(it.end()));
    let hosts = hosts.filter(|it| {
        let (before, after) = (&text[..it.start()], &text[it.end()..]);
        !matches(PASSWORD, after)
            && !is_identity(before, after)
            && (before.ends_with("://") || matches(PORT, after) || !matches(CERTIFIES, text))
    });
    let change = |it: regex::Match<'_>| {
        let has_suffix = text[it.end()..].starts_with(suffix);
        let end = it.end() + if has_suffix { suffix.len() } else { 0 };
        Change::new(it.start()..end, to(it.as_str()))
    };
    hosts.map(change).collect()
}
