//! Edits of a host's configuration beside its storage stanza, and their undo.

use baoctl_platform::Result;
use baoctl_platform::config::edits::TextEdits;
use baoctl_platform::config::hcl::{Object, is_json, is_true};
use baoctl_platform::config::{DISABLE_STANDBY_READS, STORAGE, quote};

const CLUSTER_ADDR: &str = "cluster_addr";
const DISABLE_CLUSTERING: &str = "disable_clustering";

/// Replaces settings that file storage ignores and Raft refuses. `host` is the server's name.
pub(super) fn repair_for_raft(text: &str, host: &str) -> Result<String> {
    let (body, mut edits) = (Object::parse(text)?, TextEdits::new(text));
    for object in body.blocks(&STORAGE).map(|it| it.object).chain([&body]) {
        let find = |name| object.attribute(name).zip(object.text(name));
        if let Some((value, _)) = find(DISABLE_CLUSTERING).filter(|(_, it)| is_true(it)) {
            edits.replace(&value.span, "\"false\"");
        }
        if let Some((value, address)) = find(CLUSTER_ADDR) {
            let any = ["//0.0.0.0", "//[::]"].into_iter();
            for any in any.filter(|any| address.contains(any)) {
                let usable = address.replace(any, &format!("//{host}"));
                edits.replace(&value.span, quote(&usable));
            }
        }
    }
    Ok(edits.apply())
}

/// Undoes in `now` the switch that made `switched` of `old`, and keeps what was edited since.
pub(super) fn undo_switch(old: &str, switched: &str, now: &str) -> Result<String> {
    if now == switched || is_json(old) != is_json(now) {
        return Ok(old.to_owned());
    }
    let [before, written, body] = [old, switched, now].map(Object::parse);
    let (before, written, body) = (before?, written?, body?);
    let mut edits = TextEdits::new(now);
    for (raft, file) in body.blocks(&STORAGE).zip(before.blocks(&STORAGE)) {
        edits.replace(raft.span, &old[file.span.clone()]);
    }
    for name in [
        "api_addr",
        CLUSTER_ADDR,
        DISABLE_CLUSTERING,
        DISABLE_STANDBY_READS,
    ] {
        let item = body.items(name).last();
        let Some(item) = item.filter(|_| body.text(name) == written.text(name)) else {
            continue;
        };
        match before.attribute(name) {
            Some(value) => edits.replace(&item.value.span, &old[value.span.clone()]),
            // File storage accepts the added addresses, and the commas stay right.
            None if is_json(now) => {}
            None => edits.remove(&item.span),
        }
    }
    Ok(edits.apply())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn settings_that_raft_refuses_are_repaired_in_json_too() {
        let text = r#"{"cluster_addr": "https://[::]:9", "storage": {"file": {"disable_clustering": "1"}}}"#;
        let repaired = text.replace("[::]", "bao").replace("\"1\"", "\"false\"");
        assert_eq!(repair_for_raft(text, "bao").unwrap(), repaired);
        assert_eq!(repair_for_raft(&repaired, "other").unwrap(), repaired);
    }

    #[test]
    fn undone_switch_keeps_an_address_that_was_edited_since() {
        let old = "storage \"file\" {}\ndisable_clustering = true\n";
        let switched = "api_addr = \"a\"\ncluster_addr = \"c\"\nstorage \"raft\" {}\n\
                        disable_clustering = \"false\"\n";
        let now = switched.replace("\"a\"", "\"mine\"");
        let undone = undo_switch(old, switched, &now).unwrap();
        assert_eq!(undone, format!("api_addr = \"mine\"\n{old}"));
    }
}
