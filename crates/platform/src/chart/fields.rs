//! Reads the optional fields of objects and values. A list or a text that is absent is empty.

use serde_json::Value;

/// Iterates over a list.
pub fn list(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}

/// Returns a text.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}
