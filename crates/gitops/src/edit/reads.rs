//! The values for consistent reads that the switch to Raft does not write by itself.

use super::members::gets_peers;
use crate::Result;
use crate::find::values::Values;
use crate::text::yaml::{Change, Node, get, keys};
use baoctl_platform::chart::change::{CONFIG, ReleaseEdit, UI_NOT_READY, list_service_values};
use baoctl_platform::standbys::ConsistentReads;

/// True unless Git has got these changes. The operator may have edited them since.
pub fn is_missing(found: &Values<'_>, reads: &ConsistentReads) -> bool {
    !found.is_on_raft()
        || !found.config.forwards_reads
        || found.lacks_members() && !reads.is_inherited
}

/// Lists the values that a release on Raft lacks, by their path below `server`.
pub fn list_missing(
    found: &Values<'_>,
    reads: &ConsistentReads,
    edit: &ReleaseEdit,
) -> Vec<(&'static str, Node)> {
    let lacks_config = !found.config.forwards_reads && !gets_peers(found);
    let config = lacks_config.then(|| (CONFIG, Node::Text(edit.config.clone())));
    let values = reads.services.iter().flat_map(list_service_values);
    let values = values.filter(|(path, value)| get(found.server(), &keys(path)) != value);
    let values = values.map(|(path, value)| (path, Node::Plain(value.to_string())));
    config.into_iter().chain(values).collect()
}

/// Changes the Service of the UI. Notes the values that are in another place.
pub fn change_services(
    found: &Values<'_>,
    reads: &ConsistentReads,
    notes: &mut Vec<String>,
) -> Result<Vec<Change>> {
    let Some(services) = &reads.services else {
        return Ok(Vec::new());
    };
    let later = found.installer.locations().rev();
    for location in later.take_while(|it| !it.is(&found.location)) {
        for (path, value) in list_service_values(services) {
            let own = get(&location.content["server"], &keys(path));
            if !own.is_null() && *own != value {
                notes.push(format!(
                    "{}: set server.{path} to {value} there too",
                    location.place()
                ));
            }
        }
    }
    if !services.has_ui || *get(&found.merged, &keys(UI_NOT_READY)) == false {
        return Ok(Vec::new());
    }
    if !found.location.content["ui"].is_object() {
        notes.push(format!("set {UI_NOT_READY} to false, beside ui.enabled"));
        return Ok(Vec::new());
    }
    let (document, mut path) = found.location.server();
    path.pop();
    let value = Node::Plain("false".to_owned());
    document.merge(&path, &Node::nest(vec![(UI_NOT_READY, value)]))
}
