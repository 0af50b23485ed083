//! The change that `helm` makes to a live object between two revisions: a three-way merge.

use serde_json::{Value, json};

/// Fields that identify an item of a list, the most specific first.
const ITEM_KEYS: [&str; 4] = ["mountPath", "containerPort", "port", "name"];

/// Returns the part of a live object that a chart can set.
pub(super) fn settable_part(mut live: Value) -> Value {
    if let Some(metadata) = live["metadata"].as_object_mut() {
        metadata.retain(|key, _| matches!(&**key, "name" | "labels" | "annotations"));
    }
    if let Some(fields) = live.as_object_mut() {
        fields.remove("status");
    }
    live
}

/// Returns the live object after a change of its manifest, as a JSON merge patch.
///
/// What others added stays. The result equals `live` where `helm` sends nothing.
pub(super) fn merge_object(live: &Value, from: &Value, to: &Value) -> Value {
    let [from, mut to] = [from, to].map(|it| settable_part(it.clone()));
    // `helm` has entries of its own in both, so it never removes one as a whole.
    for field in ["labels", "annotations"] {
        if to["metadata"][field].is_null() {
            to["metadata"][field] = json!({});
        }
    }
    merge(live, &from, &to)
}

fn merge(live: &Value, from: &Value, to: &Value) -> Value {
    match (live, to) {
        (Value::Object(fields), Value::Object(wanted)) => {
            let mut merged = fields.clone();
            for (key, value) in &mut merged {
                if !from[key].is_null() {
                    *value = Value::Null;
                }
            }
            for (key, value) in wanted {
                merged.insert(key.clone(), merge(&live[key], &from[key], value));
            }
            Value::Object(merged)
        }
        (Value::Array(items), Value::Array(wanted)) => {
            let identifies = |key: &&str| has_unique(items, key) && has_unique(wanted, key);
            let Some(key) = ITEM_KEYS.into_iter().find(identifies) else {
                return to.clone();
            };
            let merged = wanted
                .iter()
                .map(|it| merge(find_item(live, key, it), find_item(from, key, it), it));
            let is_foreign = |it: &&Value| {
                find_item(from, key, it).is_null() && find_item(to, key, it).is_null()
            };
            merged
                .chain(items.iter().filter(is_foreign).cloned())
                .collect()
        }
        _ => to.clone(),
    }
}

fn has_unique(items: &[Value], key: &str) -> bool {
    let count = |item: &Value| items.iter().filter(|it| it[key] == item[key]).count();
    items.iter().all(|it| !it[key].is_null() && count(it) == 1)
}

/// Returns the item of a list that has the same key, or null.
fn find_item<'a>(list: &'a Value, key: &str, item: &Value) -> &'a Value {
    let mut items = list.as_array().into_iter().flatten();
    items
        .find(|it| it[key] == item[key])
        .unwrap_or(&Value::Null)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_of_the_api_server_are_no_change() {
        let manifest = json!({"ports": [{"port": 8200}]});
        let live = json!({"ports": [{"port": 8200, "nodePort": 30000}], "type": "NodePort"});
        assert_eq!(merge(&live, &manifest, &manifest), live);
    }

    #[test]
    fn fields_of_the_later_revision_go_and_those_of_others_stay() {
        let object = |annotations: Value, names: &[&str]| {
            let env: Value = names.iter().map(|it| json!({"name": it})).collect();
            json!({"metadata": {"annotations": annotations, "labels": {}}, "env": env})
        };
        let raft = object(json!({"raft": "1"}), &["ADDR", "NODE_ID"]);
        let live = object(
            json!({"raft": "1", "own": "1"}),
            &["ADDR", "NODE_ID", "OWN"],
        );
        assert_eq!(
            merge_object(&live, &raft, &object(Value::Null, &["ADDR"])),
            object(json!({"raft": null, "own": "1"}), &["ADDR", "OWN"])
        );
    }

    #[test]
    fn volume_that_is_mounted_twice_keeps_both_mounts() {
        let mounts = json!([{"name": "a", "mountPath": "/1", "subPath": "x"}, {"name": "a", "mountPath": "/2"}]);
        assert_eq!(merge(&mounts, &mounts, &mounts), mounts);
    }
}
