//! Undoes one change of values or of an object, and keeps those that came later.

use std::collections::BTreeSet;

use serde_json::{Map, Value};

/// Fields that identify an item of a list, the most specific first.
const ITEM_KEYS: [&str; 5] = ["mountPath", "name", "alert", "host", "path"];

/// Returns `now` without the change from `before` to `after`. What has changed again stays.
pub fn undo_change(before: &Value, after: &Value, now: &Value) -> Value {
    undo([before, after, now].map(Some)).unwrap_or_default()
}

/// Tells a missing value from a null, which removes a default of the chart.
fn undo(all: [Option<&Value>; 3]) -> Option<Value> {
    let [before, after, now] = all;
    if now == after {
        return before.cloned();
    }
    Some(match now? {
        now if before == after => now.clone(),
        Value::Object(_) => {
            let undo_field = |key: &String| Some((key.clone(), undo(all.map(|it| it?.get(key)))?));
            let keys = list_keys(all.into_iter().flatten());
            let fields: Map<_, _> = keys.into_iter().filter_map(undo_field).collect();
            (before.is_some() || !fields.is_empty()).then_some(Value::Object(fields))?
        }
        Value::Array(items) if items.iter().all(Value::is_object) => {
            let earlier = before.and_then(Value::as_array).into_iter().flatten();
            let is_removed = |it: &&Value| find_item(after, it).or(find_item(now, it)).is_none();
            let undo_item = |it| undo([find_item(before, it), find_item(after, it), Some(it)]);
            let kept = items.iter().filter_map(undo_item);
            kept.chain(earlier.filter(is_removed).cloned()).collect()
        }
        now => now.clone(),
    })
}

fn list_keys<'a>(values: impl IntoIterator<Item = &'a Value>) -> BTreeSet<&'a String> {
    let maps = values.into_iter().filter_map(Value::as_object);
    maps.flat_map(Map::keys).collect()
}

fn find_item<'a>(list: Option<&'a Value>, item: &Value) -> Option<&'a Value> {
    let items = list?.as_array()?;
    items.iter().find(|it| *it == item).or_else(|| {
        let key = ITEM_KEYS.into_iter().find(|key| !item[key].is_null())?;
        items.iter().find(|it| it[key] == item[key])
    })
}

/// Lists the paths at which two sets of values differ, such as `server.resources.limits.memory`.
pub fn list_differences(one: &Value, other: &Value) -> Vec<String> {
    let mut found = Vec::new();
    for key in list_keys([one, other]) {
        let [one, other] = [&one[key], &other[key]];
        if [one, other].iter().all(|it| it.is_object() || it.is_null()) {
            let inner = list_differences(one, other).into_iter();
            found.extend(inner.map(|it| format!("{key}.{it}")));
        } else if one != other {
            found.push(key.clone());
        }
    }
    found
}

/// Returns the values that make `after` of `before` when helm gets them last. A null removes a value.
pub fn extract_change(before: &Value, after: &Value) -> Value {
    if !before.is_object() || !after.is_object() {
        return after.clone();
    }
    let keys = list_keys([before, after]).into_iter();
    let changed = keys.filter(|it| before.get(it) != after.get(it));
    Value::Object(
        changed
            .map(|it| (it.clone(), extract_change(&before[it], &after[it])))
            .collect(),
    )
}

/// Gives `to` the value that `from` has at a path, or none. It leaves no empty map behind.
pub fn copy_value(from: &Value, to: &mut Value, path: &str) {
    let (key, rest) = path.split_once('.').unwrap_or((path, ""));
    let mut value = from.get(key).cloned();
    if !rest.is_empty() {
        let mut inner = to[key].take();
        copy_value(&from[key], &mut inner, rest);
        let is_filled = inner.as_object().is_some_and(|it| !it.is_empty());
        value = (is_filled || value.as_ref() == Some(&inner)).then_some(inner);
    }
    match (value, to.as_object_mut()) {
        (Some(value), _) => to[key] = value,
        (None, Some(fields)) => drop(fields.remove(key)),
        (None, None) => {}
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn change_has_only_what_differs() {
        let before = json!({"a": {"same": 1, "list": [1], "gone": 1}, "secret": "x"});
        let after = json!({"a": {"same": 1, "list": [1, 2], "new": {"b": 1}}, "secret": "x"});
        let change = json!({"a": {"list": [1, 2], "gone": null, "new": {"b": 1}}});
        assert_eq!(extract_change(&before, &after), change);
        assert_eq!(extract_change(&after, &after), json!({}));
    }

    #[test]
    fn change_is_undone_and_later_ones_stay() {
        let before = json!({"probe": "/a", "strategy": "Rolling", "affinity": null, "old": 1});
        let after = json!({"probe": "/b", "strategy": "OnDelete", "affinity": null, "old": 1,
            "alerts": {"enabled": true, "rules": [{"alert": "Sealed"}]}});
        assert_eq!(undo_change(&before, &after, &after), before);
        let now = json!({"probe": "/mine", "strategy": "OnDelete", "affinity": null, "memory": "2Gi",
            "alerts": {"enabled": true, "rules": [{"alert": "Sealed"}, {"alert": "Mine"}]}});
        let back = undo_change(&before, &after, &now);
        let wanted = json!({"probe": "/mine", "strategy": "Rolling", "affinity": null, "memory": "2Gi",
            "alerts": {"rules": [{"alert": "Mine"}]}});
        assert_eq!(back, wanted);
        assert_eq!(undo_change(&before, &after, &back), back);
        assert_eq!(
            list_differences(&before, &back),
            ["alerts.rules", "memory", "old", "probe"]
        );
    }

    #[test]
    fn container_loses_the_variable_of_the_run_and_keeps_a_later_one() {
        let pod = |names: &[&str]| {
            let variables: Value = names.iter().map(|it| json!({"name": it})).collect();
            json!([{"name": "openbao", "env": variables}])
        };
        let back = undo_change(&pod(&["A"]), &pod(&["A", "ID"]), &pod(&["A", "ID", "B"]));
        assert_eq!(back, pod(&["A", "B"]));
    }

    #[test]
    fn missing_value_is_copied_without_empty_maps() {
        let mut values = json!({"server": {"image": {"tag": "2.7.2"}, "logLevel": "info"}});
        copy_value(&json!({}), &mut values, "server.image.tag");
        copy_value(&json!({}), &mut values, "server.probe.path");
        copy_value(&json!({"ui": {"a": 1, "b": 2}}), &mut values, "ui.a");
        assert_eq!(
            values,
            json!({"server": {"logLevel": "info"}, "ui": {"a": 1}})
        );
    }
}
