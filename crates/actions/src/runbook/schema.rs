//! The JSON schema, for editors: `docs/runbook.schema.json`.

use serde_json::{Value, json};

use super::embedded::EMBEDDED;
use super::extension::list_hook_keys;
use super::model::{Runbook, VERSION};
use super::raw::EXTENSION;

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
    allow_hooks_alone(&mut schema);
    schema
}

/// Adds the form of a file that extends a built-in runbook, and limits hooks to programs and pauses.
fn allow_hooks_alone(schema: &mut Value) {
    let forms = schema["$defs"]["ActionSpec"]["oneOf"]
        .as_array()
        .into_iter()
        .flatten();
    let is_hook = |it: &&Value| it["required"][0] == "command" || it["required"][0] == "pause";
    let hooks: Vec<Value> = forms.filter(is_hook).cloned().collect();
    schema["$defs"]["Hooks"] = json!({"type": "array", "items": {"oneOf": hooks}});
    let (list, fields) = (json!({"$ref": "#/$defs/Hooks"}), &mut schema["properties"]);
    for side in ["before", "after"] {
        let keys = list_hook_keys().into_iter().map(|it| (it, list.clone()));
        fields[side]["properties"] = keys.collect();
        fields[side]["additionalProperties"] = list.clone();
    }
    fields["on-failure"]["items"] = json!({"$ref": "#/$defs/Hooks/items/oneOf/0"});
    fields["extends"] = json!({
        "description": "The built-in runbook to follow, in place of `steps`. Without it: that of the command.",
        "enum": EMBEDDED.map(|it| it.0),
    });
    let lacks = |field: &str| json!({"not": {"required": [field]}});
    schema["if"] = json!({"required": ["steps"]});
    schema["then"] = json!({"required": ["title", "replicas"], "allOf": [lacks("extends")]});
    schema["else"] = json!({
        "allOf": [lacks("replicas"), lacks("operation")],
        "anyOf": Vec::from_iter(EXTENSION[3..].iter().map(|it| json!({"required": [it]}))),
    });
    schema["required"] = json!(["version", "name"]);
}

/// The kind of an action, if it needs no parameters.
fn plain(form: &Value) -> Option<Value> {
    let (kind, parameters) = form.get("properties")?.as_object()?.iter().next()?;
    let is_plain = parameters.get("required").is_none();
    is_plain.then(|| kind.clone().into())
}
