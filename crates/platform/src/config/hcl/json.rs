//! Makes strict JSON of the JSON that a server takes, which may have trailing commas and repeated names.

use itertools::Itertools;
use serde_json::{Map, Value as Json};

use super::{Item, Kind, Object, Value};
use crate::Result;

/// Parses a configuration in JSON. Blocks of one name become a list, so that none is lost.
pub fn parse_json(text: &str) -> Result<Map<String, Json>> {
    Ok(convert_items(&Object::parse_as_written(text)?.0, text))
}

fn convert_items(items: &[Item], text: &str) -> Map<String, Json> {
    let list_blocks = |value: Json| match value {
        Json::Array(list) => list,
        block => vec![block],
    };
    let is_block = |value: &Json| value.is_object() || value[0].is_object();
    let mut fields = Map::new();
    for item in items {
        let new = convert(&item.value, text);
        let field = fields.entry(&item.keys[0]).or_insert(Json::Null);
        *field = if is_block(field) && is_block(&new) {
            [field.take(), new]
                .into_iter()
                .flat_map(list_blocks)
                .collect()
        } else {
            new
        };
    }
    fields
}

fn convert(value: &Value, text: &str) -> Json {
    // A server finds no labels in `{"tcp": [a, b]}`, but in `[{"tcp": a}, {"tcp": b}]`.
    let repeats_label = |items: &[Item]| {
        let is_object = |it: &Item| matches!(it.value.kind, Kind::Object(_));
        items.iter().all(is_object) && !items.iter().map(|it| &it.keys).all_unique()
    };
    match &value.kind {
        Kind::Text(word) => {
            serde_json::from_str(&text[value.span.clone()]).unwrap_or_else(|_| word.as_str().into())
        }
        Kind::List(list) => list.iter().map(|it| convert(it, text)).collect(),
        Kind::Object(Object(items)) if repeats_label(items) => {
            items.chunks(1).map(|it| convert_items(it, text)).collect()
        }
        Kind::Object(Object(items)) => convert_items(items, text).into(),
    }
}
