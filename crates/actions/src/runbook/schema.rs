//! The JSON schema, for editors: `docs/runbook.schema.json`.

use serde_json::{Value, json};

use super::model::{Runbook, VERSION};

const ID: &str = "urn:baoctl:runbook:1";

/// The JSON schema of a runbook file. It covers the types; [`Loaded::parse`](super::Loaded::parse) also checks the order.
pub fn schema() -> Value {
    let mut schema = schemars::schema_for!(Runbook);
    schema.insert("$id".to_owned(), ID.into());
    let title = format!("baoctl runbook, version {VERSION}");
    schema.insert("title".to_owned(), title.into());
    let mut schema = schema.to_value();
    if let Some(Value::Array(forms)) = schema.pointer_mut("/$defs/ActionSpec/oneOf") {
        let plain: Vec<Value> = forms.iter().filter_map(plain).collect();
        forms.push(json!({
            "description": "An action without parameters.",
            "type": "string",
            "enum": plain,
        }));
    }
    schema
}

/// The kind of an action, if it needs no parameters.
fn plain(form: &Value) -> Option<Value> {
    let (kind, parameters) = form.get("properties")?.as_object()?.iter().next()?;
    let is_plain = parameters.get("required").is_none();
    is_plain.then(|| kind.clone().into())
}
