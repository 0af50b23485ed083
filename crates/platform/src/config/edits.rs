//! Edits of a configuration's text, in HCL or JSON.

use std::ops::Range;

use serde_json::{Map, Value};

use super::hcl::{Block, Object, is_json, parse_json};
use super::quote;
use crate::Result;

/// Changes a configuration in JSON, and formats all of it again.
pub(super) fn edit_json(text: &str, edit: impl FnOnce(&mut Map<String, Value>)) -> Result<String> {
    let mut config = parse_json(text)?;
    edit(&mut config);
    Ok(format!("{:#}\n", Value::Object(config)))
}

/// Replacements in a text, at places that do not overlap. All else stays byte for byte.
pub struct TextEdits<'a> {
    text: &'a str,
    list: Vec<(Range<usize>, String)>,
}

impl<'a> TextEdits<'a> {
    pub fn new(text: &'a str) -> Self {
        let list = Vec::new();
        Self { text, list }
    }

    pub fn replace(&mut self, place: &Range<usize>, new: impl Into<String>) {
        self.list.push((place.clone(), new.into()));
    }

    pub fn insert(&mut self, at: usize, new: impl Into<String>) {
        self.replace(&(at..at), new);
    }

    /// Removes an item of HCL, with the blanks after it.
    pub fn remove(&mut self, item: &Range<usize>) {
        let end = self.text.len() - self.text[item.end..].trim_start().len();
        self.replace(&(item.start..end), "");
    }

    /// Sets an attribute of a block to a string.
    pub fn set(&mut self, block: &Block<'_>, name: &str, value: &str) {
        let value = quote(value);
        if let Some(old) = block.object.attribute(name) {
            return self.replace(&old.span, value);
        }
        let brace = self.text[block.body.clone()].find('{').unwrap_or_default();
        let at = block.body.start + brace + 1;
        let sign = if is_json(self.text) { ":" } else { " =" };
        self.insert(at, format!("\"{name}\"{sign} {value}, "));
    }

    /// Gives the items of this name another one, which the server ignores.
    pub fn disable(&mut self, object: &Object, name: &str) {
        for item in object.items(name) {
            self.disable_at(&item.span);
        }
    }

    /// Does that to the item at this place.
    pub fn disable_at(&mut self, item: &Range<usize>) {
        let at = item.start + usize::from(self.text[item.start..].starts_with('"'));
        self.insert(at, "disabled_");
    }

    pub fn apply(mut self) -> String {
        self.list.sort_by_key(|(place, _)| place.start);
        // In JSON several blocks share one name.
        self.list.dedup();
        let mut text = self.text.to_owned();
        for (place, new) in self.list.into_iter().rev() {
            text.replace_range(place, &new);
        }
        text
    }
}
