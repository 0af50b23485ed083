//! Jobs that initialise the server: each addresses the first member. At another, it would create a second
//! cluster.

use std::ops::Range;

use super::clients::{
    change_hosts, change_scripts, clients, find_hosts, is_passed_on, leader, names, use_of,
    use_of_part,
};
use crate::find::checkout::Checkout;
use crate::find::document::{Document, Edit};
use crate::find::values::Values;
use crate::text::dollar;
use crate::text::shell::matches;
use crate::text::value::{fields_of, items_of, list_paths, texts_of};
use crate::text::yaml::{Change, Key, apply, below, get, indent, keys};
use crate::{Part, Result};
use baoctl_platform::chart::usage::Use;

/// Returns the host of the first member.
pub fn first_member(name: &str) -> String {
    format!("{name}-0.{name}-internal")
}

/// An address that a `ConfigMap` gives to several clients.
struct SharedAddress<'a> {
    map: &'a str,
    variable: &'a str,
    value: &'a str,
    document: &'a Document,
}

/// Sends Jobs that initialise to the first member. At any other, they would create a second cluster.
pub fn use_first_member(found: &Values<'_>) -> Result<Part> {
    let checkout = found.checkout;
    let name = &found.fullname;
    let jobs = clients(found).filter(|it| use_of(checkout, it) == Use::Initialises);
    let change = |job: &Document| {
        let readers = find_readers(checkout, job);
        let is_read = |edit: &Edit| readers.iter().any(|it| edit.starts_in(it));
        let mut edits = change_hosts(job, found, first_member);
        // A variable is for other clients too.
        for variable in dollar::find(&job.text) {
            let value = checkout.variables.resolve(variable.written);
            let changes = find_hosts(&value, found.is_near(job), found, first_member);
            if changes.is_empty() {
                continue;
            }
            let edit = job.edit(Change::new(variable.range, apply(&value, changes)));
            // Its default may be changed already, which is enough if nothing overrides it.
            let is_within = |it: &Edit| it.starts_in(&edit.change.range);
            if checkout.variables.has_value(variable.name) || !edits.iter().any(is_within) {
                edits.retain(|it| !is_within(it));
                edits.push(edit);
            }
        }
        edits.retain(|it| !is_read(it) && !is_passed_on(checkout, job, it));
        let to_leader = change_hosts(job, found, leader);
        edits.extend(to_leader.into_iter().filter(is_read));
        edits
    };
    let warn = |job: &&Document| {
        format!(
            "{}: {} {} initialises a server that is empty. If {name}-0 ever comes up without its data, that makes a second \
             cluster and may overwrite the stored keys: remove this step after the migration",
            job.place_of(&["kind".into()]),
            job.kind(),
            job.name()
        )
    };
    let jobs: Vec<&Document> = jobs.collect();
    let is_workload = |job: &Document| matches!(job.kind(), "Job" | "CronJob" | "Deployment");
    let needs_note = |job: &&&Document| is_workload(job) && !found.is_on_raft();
    let notes = jobs.iter().filter(needs_note).map(warn).collect();
    let scripts = change_scripts(found, first_member).into_iter();
    let scripts = scripts.filter(|it| it.1 == Use::Initialises);
    let mut edits: Vec<Edit> = jobs.iter().copied().flat_map(change).collect();
    edits.extend(scripts.flat_map(|it| it.2));
    let title = format!("let Jobs initialise {name}-0 alone");
    let mut part = Part::new(title, edits).with_notes(notes);
    set_addresses(found, jobs, &mut part)?;
    Ok(part)
}

/// Iterates over the paths of the containers of a Job or a `CronJob`.
fn containers(job: &Document) -> impl Iterator<Item = Vec<Key<'static>>> {
    let pod = keys(match job.kind() {
        "CronJob" => "spec.jobTemplate.spec.template.spec",
        _ => "spec.template.spec",
    });
    let lists = ["initContainers", "containers"].into_iter();
    lists.flat_map(move |list| list_paths(&job.value, &below(&pod, list)))
}

/// Returns the bytes of the file with containers that only use the server, beside one that initialises it.
fn find_readers(checkout: &Checkout, job: &Document) -> Vec<Range<usize>> {
    // With an alias, containers share their lines.
    let has_alias = matches(r"[:-] +\*\w", &job.text);
    let Some(yaml) = job.yaml().ok().filter(|_| !has_alias) else {
        return Vec::new();
    };
    let texts = containers(job).filter_map(|it| yaml.text_of(&it));
    let uses: Vec<(Range<usize>, Use)> = texts
        .map(|(range, text)| (range, use_of_part(checkout, job, text)))
        .collect();
    let is_known = uses.iter().any(|it| it.1 == Use::Initialises);
    let readers = uses.into_iter().filter(|it| is_known && it.1 == Use::Reads);
    readers.map(|(range, _)| job.locate(&range)).collect()
}

/// Gives Jobs that initialise an address of their own, if theirs is in a `ConfigMap` for others too.
fn set_addresses(found: &Values<'_>, mut jobs: Vec<&Document>, part: &mut Part) -> Result<()> {
    let address = |value: &str| {
        let changes = find_hosts(value, true, found, first_member);
        (!changes.is_empty()).then(|| apply(value, changes))
    };
    let documents = found.checkout.documents.iter();
    let mut shared: Vec<SharedAddress<'_>> = documents.flat_map(addresses_in).collect();
    shared.retain(|it| address(it.value).is_some());
    jobs.retain(|it| matches!(it.kind(), "Job" | "CronJob"));
    for job in jobs {
        let has_own = !change_hosts(job, found, first_member).is_empty();
        let Some(by) = shared.iter().find(|it| !has_own && names(job, it.map)) else {
            continue;
        };
        let value = address(by.value).unwrap_or_default();
        let edits = set_variable(job, by, &value)?;
        if edits.is_empty() {
            part.notes.push(format!(
                "{} initialises the server at the address in {}: set {} in the Job itself, to {value}",
                job.place(0),
                by.document.place(0),
                by.variable
            ));
        }
        part.edits.extend(edits);
    }
    Ok(())
}

/// Returns the variables of a `ConfigMap`, or of those that kustomize makes.
fn addresses_in(document: &Document) -> Vec<SharedAddress<'_>> {
    let address = |map, variable, value| SharedAddress {
        map,
        variable,
        value,
        document,
    };
    let is_map = document.kind() == "ConfigMap";
    let data = fields_of(&document.value["data"]).filter(|_| is_map);
    let data = data
        .filter_map(|(key, value)| Some(address(document.name(), key.as_str(), value.as_str()?)));
    let literals = items_of(&document.value["configMapGenerator"]).flat_map(|it| {
        texts_of(&it["literals"]).filter_map(|literal| {
            let (key, value) = literal.split_once('=')?;
            Some(address(it["name"].as_str()?, key, value))
        })
    });
    data.chain(literals).collect()
}

/// Sets a variable in the containers that take it from a `ConfigMap` as a whole.
fn set_variable(job: &Document, by: &SharedAddress<'_>, value: &str) -> Result<Vec<Edit>> {
    let mut edits = Vec::new();
    for path in containers(job) {
        let container = get(&job.value, &path);
        if !items_of(&container["envFrom"]).any(|it| it["configMapRef"]["name"] == by.map) {
            continue;
        }
        let entry = format!("- name: {}\n  value: {value}\n", by.variable);
        edits.push(if container["env"].is_null() {
            job.append(&path, &format!("env:\n{}", indent(&entry, 2)))?
        } else {
            job.append(&[&path[..], &[Key::from("env")]].concat(), &entry)?
        });
    }
    Ok(edits)
}
