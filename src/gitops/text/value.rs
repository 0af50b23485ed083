//! Reads parsed YAML. A value of another type than expected counts as empty.

use serde_json::Value;

use super::yaml::{Key, get};

/// Iterates over the items of a list.
pub fn items_of(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Iterates over the texts in a list.
pub fn texts_of(list: &Value) -> impl Iterator<Item = &str> {
    items_of(list).filter_map(Value::as_str)
}

/// Returns the path of each item of the list at a path.
pub fn list_paths<'k>(root: &Value, list: &[Key<'k>]) -> Vec<Vec<Key<'k>>> {
    let indexes = 0..items_of(get(root, list)).count();
    indexes.map(|it| [list, &[it.into()]].concat()).collect()
}

/// Visits a value, which is at `path`, and then all values within it.
pub fn walk<'a>(
    value: &'a Value,
    path: &mut Vec<Key<'a>>,
    visit: &mut impl FnMut(&[Key<'a>], &'a Value),
) {
    visit(path, value);
    let fields = value.as_object().into_iter().flatten();
    let fields = fields.map(|(key, value)| (Key::from(key.as_str()), value));
    let items = (0_usize..).map(Key::from).zip(items_of(value));
    for (key, value) in fields.chain(items) {
        path.push(key);
        walk(value, path, visit);
        path.pop();
    }
}
