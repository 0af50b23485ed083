//! Parses a server's configuration as the server does: HCL 1, or JSON.
//!
//! Source: the grammar of `github.com/hashicorp/hcl` v1. HCL 2 is another language: it needs a line
//! per attribute, and has expressions.

mod json;

use std::ops::Range;

pub use self::json::parse_json;
use crate::{Result, refused};

/// Levels of blocks and lists within each other.
const MAX_DEPTH: usize = 64;

/// The items between two braces, or of a whole text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Object(Vec<Item>);

/// `key "label" { … }` or `key = value`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Item {
    keys: Vec<String>,
    pub value: Value,
    /// Its place in the text.
    pub span: Range<usize>,
}

/// A value with its place in the text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Value {
    kind: Kind,
    pub span: Range<usize>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Kind {
    /// A string, a number or a boolean, as text.
    Text(String),
    List(Vec<Value>),
    Object(Object),
}

impl Object {
    /// Parses a text. An error names line and column, never the text itself.
    pub fn parse(text: &str) -> Result<Self> {
        let Self(items) = Self::parse_as_written(text)?;
        if is_json(text) {
            return Ok(Self(items.into_iter().flat_map(flatten).collect()));
        }
        Ok(Self(items))
    }

    /// Parses a text, and leaves the objects of JSON nested.
    fn parse_as_written(text: &str) -> Result<Self> {
        let mut parser = Parser {
            text,
            at: 0,
            depth: 0,
        };
        let parsed = if is_json(text) {
            parser.json()
        } else {
            parser.items(None)
        };
        parsed.ok_or_else(|| {
            let before = &text[..parser.at.min(text.len())];
            let line = before.matches('\n').count() + 1;
            let column = before.chars().rev().take_while(|it| *it != '\n').count() + 1;
            let why = if parser.depth > MAX_DEPTH {
                format!(": it is nested deeper than the limit of {MAX_DEPTH} levels")
            } else {
                String::new()
            };
            refused!("cannot parse the server's configuration at line {line} column {column}{why}")
        })
    }

    /// Adds the items of another file, which the server reads together with this one.
    pub fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }

    /// Returns the blocks with one of these names, in order.
    pub fn blocks<'a>(&'a self, names: &'a [&str]) -> impl Iterator<Item = Block<'a>> {
        self.0.iter().filter_map(|item| {
            let (name, labels) = item.keys.split_first()?;
            let object = item.value.as_object()?;
            let is_named = names.iter().any(|it| it.eq_ignore_ascii_case(name));
            is_named.then_some(Block {
                name,
                labels,
                object,
                span: &item.span,
                body: &item.value.span,
            })
        })
    }

    /// Returns the attributes and blocks with this name, in order.
    pub fn items<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Item> {
        self.0
            .iter()
            .filter(|it| it.keys[0].eq_ignore_ascii_case(name))
    }

    /// Returns the attributes and blocks with none of these names.
    pub fn items_except<'a>(&'a self, names: &'a [&str]) -> impl Iterator<Item = &'a Item> {
        let is_named = |item: &Item| names.iter().any(|it| item.keys[0].eq_ignore_ascii_case(it));
        self.0.iter().filter(move |it| !is_named(it))
    }

    /// True if it has an attribute or a block with this name.
    pub fn has_item(&self, name: &str) -> bool {
        self.items(name).next().is_some()
    }

    /// Returns the last value of an attribute, which is the one that counts.
    pub fn attribute(&self, name: &str) -> Option<&Value> {
        let is_named =
            |item: &&Item| matches!(&item.keys[..], [key] if key.eq_ignore_ascii_case(name));
        self.0.iter().rfind(is_named).map(|item| &item.value)
    }

    /// Returns the text of an attribute.
    pub fn text(&self, name: &str) -> Option<&str> {
        match &self.attribute(name)?.kind {
            Kind::Text(text) => Some(text),
            Kind::List(_) | Kind::Object(_) => None,
        }
    }

    /// Returns the attributes that are texts.
    pub fn texts(&self) -> impl Iterator<Item = (&str, &str)> {
        self.placed_texts().map(|(name, text, _)| (name, text))
    }

    /// Returns each text with its path, such as `listener.tcp.address`, in order.
    ///
    /// An empty block or list has an empty text.
    pub fn list_settings(&self) -> Vec<(String, &str)> {
        let items = self.0.iter().flat_map(|item| {
            let name = item.keys.join(".");
            let settings = item.value.list_settings().into_iter();
            settings.map(move |(path, text)| (format!("{name}{path}"), text))
        });
        items.collect()
    }

    /// Returns the attributes that are texts, each with the place of its value.
    pub fn placed_texts(&self) -> impl Iterator<Item = (&str, &str, &Range<usize>)> {
        self.0
            .iter()
            .filter_map(|item| match (&item.keys[..], &item.value.kind) {
                ([key], Kind::Text(text)) => Some((key.as_str(), text.as_str(), &item.value.span)),
                _ => None,
            })
    }
}

/// An item whose value is an object.
#[derive(Debug, Clone, Copy)]
pub struct Block<'a> {
    pub name: &'a str,
    pub labels: &'a [String],
    pub object: &'a Object,
    pub span: &'a Range<usize>,
    /// The place of its object, with both braces.
    pub body: &'a Range<usize>,
}

impl Block<'_> {
    /// Returns its type: the field, else the first label.
    pub fn kind(&self) -> &str {
        let label = self.labels.first().map(String::as_str);
        self.object
            .text("type")
            .filter(|it| !it.is_empty())
            .or(label)
            .unwrap_or_default()
    }
}

impl Value {
    /// Returns its texts, each with the rest of its path.
    fn list_settings(&self) -> Vec<(String, &str)> {
        let mut found: Vec<_> = match &self.kind {
            Kind::Text(text) => vec![(String::new(), text.as_str())],
            Kind::List(list) => list.iter().flat_map(Self::list_settings).collect(),
            Kind::Object(object) => {
                let settings = object.list_settings().into_iter();
                settings
                    .map(|(path, it)| (format!(".{path}"), it))
                    .collect()
            }
        };
        if found.is_empty() {
            found.push((String::new(), ""));
        }
        found
    }

    fn as_object(&self) -> Option<&Object> {
        match &self.kind {
            Kind::Object(object) => Some(object),
            // A block is also written as a list with one object.
            Kind::List(list) => match &list[..] {
                [only] => only.as_object(),
                _ => None,
            },
            Kind::Text(_) => None,
        }
    }
}

/// True for JSON.
pub fn is_json(text: &str) -> bool {
    text.trim_start().starts_with('{')
}

/// True for a value that the server reads as true: a word of Go's `strconv.ParseBool`, or a number but 0.
pub fn is_true(text: &str) -> bool {
    let is_number = match text.strip_prefix("0x") {
        Some(digits) => u64::from_str_radix(digits, 16).is_ok_and(|it| it != 0),
        None => text.parse().is_ok_and(f64::is_normal),
    };
    is_number || matches!(text, "t" | "T" | "true" | "TRUE" | "True")
}

struct Parser<'a> {
    text: &'a str,
    at: usize,
    /// The values that are open at that place.
    depth: usize,
}

/// Each method returns `None` for an error, whose place is `at`.
impl Parser<'_> {
    fn rest(&self) -> &str {
        &self.text[self.at..]
    }

    /// Skips blanks and comments.
    fn skip(&mut self) -> Option<()> {
        loop {
            let rest = self.rest();
            self.at += rest.len() - rest.trim_start().len();
            let rest = self.rest();
            let end = if rest.starts_with('#') || rest.starts_with("//") {
                rest.find('\n').unwrap_or(rest.len())
            } else if rest.starts_with("/*") {
                rest.find("*/")? + 2
            } else {
                return Some(());
            };
            self.at += end;
        }
    }

    /// Skips this character if it is next.
    fn accept(&mut self, next: char) -> Option<bool> {
        self.skip()?;
        let is_next = self.rest().starts_with(next);
        if is_next {
            self.at += next.len_utf8();
        }
        Some(is_next)
    }

    fn json(&mut self) -> Option<Object> {
        self.accept('{')?;
        let object = self.items(Some('}'))?;
        self.skip()?;
        self.rest().is_empty().then_some(object)
    }

    /// Parses items up to this character, or up to the end of the text.
    fn items(&mut self, end: Option<char>) -> Option<Object> {
        let mut items = Vec::new();
        loop {
            self.skip()?;
            if end.map_or(Some(self.rest().is_empty()), |it| self.accept(it))? {
                return Some(Object(items));
            }
            items.push(self.item()?);
            self.accept(',')?;
        }
    }

    fn item(&mut self) -> Option<Item> {
        let start = self.at;
        let mut keys = vec![self.word()?];
        loop {
            self.skip()?;
            if self.rest().starts_with('{') || self.accept('=')? || self.accept(':')? {
                break;
            }
            keys.push(self.word()?);
        }
        let value = self.value()?;
        Some(Item {
            keys,
            span: start..value.span.end,
            value,
        })
    }

    fn value(&mut self) -> Option<Value> {
        self.skip()?;
        let start = self.at;
        self.depth += 1;
        let kind = if self.depth > MAX_DEPTH {
            return None;
        } else if self.accept('{')? {
            Kind::Object(self.items(Some('}'))?)
        } else if self.accept('[')? {
            let mut list = Vec::new();
            while !self.accept(']')? {
                list.push(self.value()?);
                self.accept(',')?;
            }
            Kind::List(list)
        } else if self.rest().starts_with("<<") {
            Kind::Text(self.heredoc()?)
        } else {
            Kind::Text(self.word()?)
        };
        self.depth -= 1;
        Some(Value {
            kind,
            span: start..self.at,
        })
    }

    /// Parses a string, a name, a number or a boolean.
    fn word(&mut self) -> Option<String> {
        self.skip()?;
        if self.rest().starts_with('"') {
            return self.string();
        }
        let is_part = |it: char| it.is_alphanumeric() || "_-.+".contains(it);
        let rest = self.rest();
        let word = rest[..rest.find(|it| !is_part(it)).unwrap_or(rest.len())].to_owned();
        self.at += word.len();
        (!word.is_empty()).then_some(word)
    }

    /// Parses a string. Quotes within `${…}`, and within a chart's `{{…}}`, do not end it.
    fn string(&mut self) -> Option<String> {
        let (mut depth, mut is_escaped, mut last) = (0_usize, false, '"');
        let end = self.rest()[1..].find(|it: char| {
            let before = std::mem::replace(&mut last, it);
            if std::mem::take(&mut is_escaped) {
                return false;
            }
            match it {
                '\\' => is_escaped = true,
                '{' if "${".contains(before) || depth > 0 => depth += 1,
                '}' => depth = depth.saturating_sub(1),
                _ => {}
            }
            depth == 0 && matches!(it, '"' | '\n')
        })?;
        let quoted = &self.rest()[..end + 2];
        if !quoted.ends_with('"') {
            return None;
        }
        // HCL has the escapes of JSON. Within `${…}` there may be quotes that are not escaped.
        let text = serde_json::from_str(quoted).unwrap_or_else(|_| quoted[1..=end].to_owned());
        self.at += end + 2;
        Some(text)
    }

    /// Parses `<<END` with its lines. With `<<-END` they lose their common indentation.
    fn heredoc(&mut self) -> Option<String> {
        let (first, body) = self.rest()[2..].split_once('\n')?;
        let (is_indented, end) = first
            .strip_prefix('-')
            .map_or((false, first), |end| (true, end));
        let mut length = 2 + first.len() + 1;
        let mut lines = Vec::new();
        for line in body.split_inclusive('\n') {
            if line.trim() == end.trim() {
                length += line.trim_end().len();
                let margin = lines
                    .iter()
                    .map(|line: &&str| line.len() - line.trim_start().len());
                let margin = margin.min().filter(|_| is_indented).unwrap_or(0);
                let text = lines
                    .iter()
                    .map(|line| line.get(margin..).unwrap_or(line))
                    .collect();
                self.at += length;
                return Some(text);
            }
            length += line.len();
            lines.push(line);
        }
        None
    }
}

/// Turns the nested objects of JSON into blocks with labels, as the server does.
///
/// An object is one level of labels if it holds nothing but objects. A list of objects is several blocks.
fn flatten(item: Item) -> Vec<Item> {
    let is_object = |value: &Value| matches!(value.kind, Kind::Object(_));
    let below: Vec<_> = match item.value.kind {
        Kind::Object(Object(items))
            if !items.is_empty() && items.iter().all(|it| is_object(&it.value)) =>
        {
            items.into_iter().map(|it| (it.keys, it.value)).collect()
        }
        Kind::List(list) if !list.is_empty() && list.iter().all(is_object) => {
            list.into_iter().map(|it| (Vec::new(), it)).collect()
        }
        _ => return vec![item],
    };
    let join = |(more, value)| Item {
        keys: [item.keys.clone(), more].concat(),
        value,
        span: item.span.clone(),
    };
    below.into_iter().map(join).flat_map(flatten).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn nesting_beyond_the_limit_is_refused() {
        let nested = |depth| format!("x = {}{}", "[".repeat(depth), "]".repeat(depth));
        assert!(Object::parse(&nested(MAX_DEPTH)).is_ok());
        for text in [
            nested(100_000),
            "a {".repeat(100_000),
            "{\"a\":".repeat(100_000),
        ] {
            let error = Object::parse(&text).unwrap_err().to_string();
            assert!(error.contains("the limit of 64 levels"), "{error}");
        }
    }

    /// As OpenBao 2.6.2 reads `tls_disable`.
    #[test]
    fn each_number_but_zero_is_true() {
        assert!(
            ["1", "1.0", "2", "-1", "0.5", "1e0", "0x1", "T"]
                .into_iter()
                .all(is_true)
        );
        assert!(
            !["0", "0.0", "0x0", "", "null", "false", "inf"]
                .into_iter()
                .any(is_true)
        );
    }

    proptest! {
        #[test]
        fn any_configuration_is_parsed_within_its_text_or_refused(
            parts in prop::collection::vec(
                prop_oneof![r#"[\]\[{}"=:,#$\\ \n]"#, "a|\"b\"|a = |a \\{|/\\*|\\*/|<<-?E\n|\nE\n| é|\u{a0}", "\\PC"],
                0..16,
            )
        ) {
            let text = parts.concat();
            for item in Object::parse(&text).unwrap_or_default().0 {
                prop_assert!(text.get(item.span).is_some() && text.get(item.value.span).is_some());
            }
        }
    }
}
