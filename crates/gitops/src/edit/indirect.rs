//! Addresses that a task or a script builds from a variable, which no edit reaches.

use std::path::Path;

use itertools::Itertools;

use super::clients::{clients, find_hosts, leader};
use super::first_member::first_member;
use crate::Part;
use crate::find::document::Edit;
use crate::find::values::Values;
use crate::text::shell::{compile, matches};
use crate::text::yaml::Change;

/// A variable that gets a host without scheme or port, in YAML or in a script.
const ASSIGNMENT: &str =
    r#"(?m)^[ \t]*(?:export +)?(\w+)[:=] *["']?([\w.-]+)["']?[ \t]*(?:#.*)?\r?$"#;
/// The start of a line that is no comment, up to the API at an address from a template.
const API_CALL: &str = r"(?m)^[^#\n]*\}\}(?::\d+)?/v1/sys/";
/// Fields of a request that initialises. A request without them only asks.
const SHARES: &str = r"(?:secret|recovery)_shares";

/// Names the tasks and the variables by which a request may reach any member.
pub fn name_addresses(found: &Values<'_>) -> Part {
    let tasks = found.checkout.other_files_with("/v1/sys/").into_iter();
    let mut notes: Vec<String> = tasks.flat_map(|it| name_calls(found, &it)).collect();
    let host = format!("{}.{}", found.fullname, found.release.namespace);
    let files = clients(found)
        .filter(|it| it.text.contains(&host))
        .map(|it| it.file.clone())
        .chain(found.checkout.other_files_with(&host));
    for file in files.unique() {
        notes.extend(name_kept_hosts(found, &file).unwrap_or_default());
    }
    Part::default().with_notes(notes)
}

/// Names the calls in a file of tasks that initialise or unseal.
fn name_calls(found: &Values<'_>, file: &Path) -> Vec<String> {
    let text = found.checkout.read(file).unwrap_or_default();
    let find = |path: &str| {
        let call = compile(&format!(r"{API_CALL}{path}\b"))?;
        Some(place_of(found, file, call.find_iter(&text).last()?))
    };
    let init = find("init").filter(|_| matches(SHARES, &text));
    let init = init.map(|place| {
        format!(
            "{place} initialises an empty server at an address in a variable. At a new member that makes a second cluster: \
             remove this step after the migration, or address {}",
            first_member(&found.fullname)
        )
    });
    let unseal = find("unseal").map(|place| {
        format!("{place} unseals the server at an address in a variable: see that it reaches each member")
    });
    init.into_iter().chain(unseal).collect()
}

/// Names the variables of a file that keep the Service's name, although an address is made of them.
fn name_kept_hosts(found: &Values<'_>, file: &Path) -> Option<Vec<String>> {
    let checkout = found.checkout;
    let text = checkout.read(file)?;
    let changed = find_hosts(&text, false, found, leader);
    let describe = |assignment: regex::Captures<'_>| {
        let (name, host) = (&assignment[1], assignment.get(2)?);
        find_hosts(host.as_str(), false, found, leader).first()?;
        let is_kept = changed.iter().all(|it| it.range.start != host.start());
        let address = format!(r"://([{{][{{] *|[$][{{]?){name}([^A-Za-z0-9_]|$)");
        (is_kept && !checkout.files_matching(&address).is_empty()).then(|| {
            format!(
                "{}: {name} stays, because a certificate may need this name. Clients that take it as their host reach sealed \
                 members too: give them {}",
                place_of(found, file, host),
                leader(&found.fullname)
            )
        })
    };
    let assignments = compile(ASSIGNMENT)?;
    Some(
        assignments
            .captures_iter(&text)
            .filter_map(describe)
            .collect(),
    )
}

/// Returns file and line of a match.
fn place_of(found: &Values<'_>, file: &Path, at: regex::Match<'_>) -> String {
    let edit = Edit::new(file, Change::new(at.range(), at.as_str()));
    found.checkout.place_of(&edit)
}
