//! Reads parsed YAML. A value of another type than expected counts as empty.

use serde_json::Value;

use super::yaml::{Key, get};

/// Iterates over the items of a list.
pub fn items_of(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

/// Iterates over the fields of a map.
pub fn fields_of(map: &Value) -> impl Iterator<Item = (&String, &Value)> {
    map.as_object().into_iter().flatten()
}

/// Returns a text, or an empty one.
pub fn str_of(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns a text, unless it is empty.
pub fn filled_text(value: &Value) -> Option<&str> {
    value.as_str().filter(|it| !it.is_empty())
}

/// Returns a text as it is, and any other value as JSON.
pub fn to_text(value: &Value) -> String {
    let text = value.as_str();
    text.map_or_else(|| value.to_string(), str::to_owned)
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
    let fields = fields_of(value).map(|(key, value)| (Key::from(key.as_str()), value));
    let items = (0_usize..).map(Key::from).zip(items_of(value));
    for (key, value) in fields.chain(items) {
        path.push(key);
        walk(value, path, visit);
        path.pop();
    }
}
