//! Edits the text of a YAML document. Comments and formatting outside of the change stay.

use std::cmp::Reverse;
use std::ops::Range;

use itertools::Itertools;
use serde_json::Value;
use yamlpath::FeatureKind::{BlockMapping, BlockSequence, FlowMapping, FlowSequence};
use yamlpath::{Component, Feature, Route};

use super::style::{self, column_of};

/// The columns by which lines are indented below their key, in a document that has none.
const INDENT: usize = 2;
/// The key of lists and maps on one line while they are changed.
const UNFOLDED: &str = "unfolded";
/// The obstacle of flow style.
const IN_FLOW: &str =
    "has a list or map on one line, which baoctl cannot edit: write one entry per line";

/// A step of a path in a document: a key, or an index from 0.
pub type Key<'a> = Component<'a>;

/// Returns the steps of a path such as `ha.enabled`.
pub fn keys(path: &str) -> Vec<Key<'_>> {
    path.split('.').map(Key::from).collect()
}

/// Continues a path by more [`keys`].
pub fn below<'a>(path: &[Key<'a>], more: &'a str) -> Vec<Key<'a>> {
    [path, &keys(more)].concat()
}

/// Returns the value at a path.
pub fn get<'v>(value: &'v Value, path: &[Key<'_>]) -> &'v Value {
    path.iter().fold(value, |value, key| match key {
        Key::Key(name) => &value[name.as_ref()],
        Key::Index(index) => &value[*index],
    })
}

/// A value to write.
#[derive(Debug, Clone)]
pub enum Node {
    /// A scalar on one line, with its quotes if it needs some.
    Plain(String),
    /// A text in several lines.
    Text(String),
    /// A list of texts.
    List(Vec<String>),
    /// A mapping in the wanted order.
    Map(Vec<(String, Self)>),
    /// A value whose key has comment lines above it, which begin with `#`.
    Commented(Vec<String>, Box<Self>),
}

impl Node {
    /// Makes a mapping of values by paths such as `ha.enabled`. Those of one key follow each other.
    pub fn nest(values: Vec<(&'static str, Self)>) -> Self {
        let (mut members, mut values) = (Vec::new(), values.into_iter().peekable());
        while let Some((path, node)) = values.next() {
            let Some((key, rest)) = path.split_once('.') else {
                members.push((path.to_owned(), node));
                continue;
            };
            let (prefix, mut inner) = (&path[..=key.len()], vec![(rest, node)]);
            while let Some((path, node)) = values.next_if(|it| it.0.starts_with(prefix)) {
                inner.push((&path[prefix.len()..], node));
            }
            members.push((key.to_owned(), Self::nest(inner)));
        }
        Self::Map(members)
    }
}

/// The replacement of a range of bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// The replaced bytes; empty for an insertion.
    pub range: Range<usize>,
    /// The new text.
    pub text: String,
}

impl Change {
    /// Replaces these bytes by a text.
    pub fn new(range: Range<usize>, text: impl Into<String>) -> Self {
        let text = text.into();
        Self { range, text }
    }
}

/// A document that can be edited.
pub struct Yaml(yamlpath::Document);

/// The reason why a place cannot be edited, with its byte.
#[derive(Debug)]
pub struct Obstacle {
    /// The place.
    pub at: usize,
    /// The reason.
    pub why: &'static str,
}

type Result<T> = std::result::Result<T, Obstacle>;

impl Yaml {
    /// Parses one document; `None` if it is no YAML.
    pub fn parse(text: &str) -> Option<Self> {
        yamlpath::Document::new(text).ok().map(Self)
    }

    fn text(&self) -> &str {
        self.0.source()
    }

    /// Returns the columns by which the document indents lines below their key.
    fn step(&self) -> usize {
        let is_member = |it: &&str| !it.trim().is_empty() && !it.trim().starts_with(['#', '-']);
        let mut columns = self.text().lines().filter(is_member).map(column_of);
        let first = columns.find(|it| *it > 0);
        first.unwrap_or(INDENT).clamp(INDENT, 8)
    }

    fn value(&self, path: &[Key<'_>]) -> Option<Feature<'_>> {
        self.0.query_exact(&route(path)).ok().flatten()
    }

    /// Returns the first byte of a value or, if it has none, of its key.
    pub fn position(&self, path: &[Key<'_>]) -> usize {
        let found = self.0.query_pretty(&route(path));
        found.map_or(0, |it| it.location.byte_span.0)
    }

    /// Returns a value as it is written, with its bytes.
    pub fn text_of(&self, path: &[Key<'_>]) -> Option<(Range<usize>, &str)> {
        let (start, end) = self.value(path)?.location.byte_span;
        let text = self.text()[start..end].trim_end();
        Some((start..start + text.len(), text))
    }

    /// Returns the first byte after the last line of a member. Comments that are not indented below
    /// its key belong to the next one.
    pub fn end_of(&self, path: &[Key<'_>]) -> usize {
        if path.is_empty() {
            return self.text().len();
        }
        let found = self.0.query_pretty(&route(path));
        let end = found.map_or(self.text().len(), |it| it.location.byte_span.1);
        let column = self.column(self.position(path));
        let mut text = self.text()[..end].trim_end();
        loop {
            let start = text.rfind('\n').map_or(0, |it| it + 1);
            let line = text[start..].trim_start();
            if !line.starts_with('#') || text.len() - start - line.len() > column {
                break;
            }
            text = text[..start].trim_end();
        }
        self.end_of_line(text.len())
    }

    /// Returns the first byte after the line of a byte.
    fn end_of_line(&self, at: usize) -> usize {
        let rest = &self.text()[at..];
        at + rest.find('\n').map_or(rest.len(), |it| it + 1)
    }

    /// Returns a line with the indentation of a member.
    pub fn line(&self, path: &[Key<'_>], text: &str) -> String {
        indent(text, self.column(self.position(path)))
    }

    /// Replaces an empty list by one with these lines.
    pub fn fill_list(&self, path: &[Key<'_>], lines: &str) -> Change {
        let column = self.column(self.position(path)) + self.step();
        let value = self.value(path).map_or((0, 0), |it| it.location.byte_span);
        let text = format!("\n{}", indent(lines, column).trim_end());
        Change::new(value.0..value.1, text)
    }

    /// Returns the column of a byte.
    fn column(&self, at: usize) -> usize {
        at - self.text()[..at].rfind('\n').map_or(0, |it| it + 1)
    }

    /// Returns the column of the keys of a mapping, or of the dashes of a list, in block style.
    fn column_of_members(&self, path: &[Key<'_>]) -> Result<usize> {
        let at = self.position(path);
        let is_code = |it: &&str| !it.trim().is_empty() && !it.trim_start().starts_with('#');
        let first = self.text().lines().find(is_code).unwrap_or_default();
        match self.value(path) {
            _ if path.is_empty() && !first.trim_start().starts_with('{') => Ok(column_of(first)),
            Some(value) if matches!(value.kind(), BlockMapping | BlockSequence) => {
                Ok(self.column(value.location.byte_span.0))
            }
            _ => Err(Obstacle { at, why: IN_FLOW }),
        }
    }

    /// Sets the values of `node` at this path, and keeps all others.
    ///
    /// New members follow the one before them in `node`, or else the last one. Missing keys of the
    /// path are added.
    pub fn merge(&self, path: &[Key<'_>], node: &Node) -> Result<Vec<Change>> {
        if let Some((Key::Key(key), parent)) = path.split_last()
            && !self.0.query_exists(&route(path))
        {
            return self.merge(parent, &Node::Map(vec![(key.to_string(), node.clone())]));
        }
        let Node::Map(members) = node else {
            return Ok(self.replace(path, node).into_iter().collect());
        };
        let is_empty = |(_, text): (Range<usize>, &str)| ["{}", "null", "~"].contains(&text);
        if !path.is_empty() && !self.is_in_flow(path) && self.text_of(path).is_none_or(is_empty) {
            return Ok(self.fill_map(path, node));
        }
        if let Some(FlowMapping) = self.value(path).map(|it| it.kind()) {
            return self.unfold(path, |it, path| it.merge(path, node));
        }
        let column = self.column_of_members(path)?;
        let (mut changes, mut last) = (Vec::new(), None);
        for (key, node) in members {
            let member = [path, &[Key::from(key.as_str())]].concat();
            if self.0.query_exists(&route(&member)) {
                changes.extend(self.merge(&member, node)?);
                last = Some(member);
                continue;
            }
            let at = self.end_of(last.as_deref().unwrap_or(path));
            changes.push(self.insert_lines(at, &format_member(key, node, column, self.step())));
        }
        Ok(changes)
    }

    /// Gives members to a key that has none. A comment on its line stays there.
    fn fill_map(&self, path: &[Key<'_>], node: &Node) -> Vec<Change> {
        let at = self.position(path);
        let lines = format_value(node, self.column(at), self.step());
        let removal = self.text_of(path).map(|(range, _)| {
            Change::new(self.text()[..range.start].trim_end().len()..range.end, "")
        });
        let lines = self.insert_lines(self.end_of_line(at), &format!("{}\n", &lines[1..]));
        removal.into_iter().chain([lines]).collect()
    }

    /// Replaces a value, and keeps the quotes around a scalar.
    fn replace(&self, path: &[Key<'_>], node: &Node) -> Option<Change> {
        let Some(value) = self.value(path) else {
            // A key without a value.
            let at = self.0.query_pretty(&route(path)).ok()?.location.byte_span.1;
            let text = format_value(node, self.column(self.position(path)), self.step());
            return Some(Change::new(at..at, format!(" {text}")));
        };
        let (start, end) = value.location.byte_span;
        let old = self.text()[start..end].trim_end();
        let text = match (node, old.chars().next()) {
            (Node::Plain(new), Some(quote @ ('"' | '\''))) if !new.starts_with(['"', '\'']) => {
                format!("{quote}{new}{quote}")
            }
            // On one line with its neighbours.
            (Node::Text(new), first)
                if self.is_in_flow(path)
                    || first == Some('"') && !old.contains('\n') && !new.contains('\n') =>
            {
                Value::from(&**new).to_string()
            }
            (Node::Text(new), _) if !old.contains('\n') && is_plain(new) => new.clone(),
            _ => {
                let column = self.column(self.position(path));
                let is_item = matches!(path.last(), Some(Component::Index(_)));
                let step = self.step();
                let column = if is_item { column - INDENT } else { column };
                // A text keeps its indentation.
                let first = old.lines().skip(1).find(|it| !it.trim().is_empty());
                match (node, first.map(column_of)) {
                    (Node::Text(_), Some(own)) if old.starts_with('|') => {
                        format_value(node, own.saturating_sub(step), step)
                    }
                    _ => format_value(node, column, step),
                }
            }
        };
        let range = start..start + old.len();
        (text != old).then_some(Change { range, text })
    }

    /// True for a list or map in brackets.
    fn is_flow(&self, path: &[Key<'_>]) -> bool {
        let kind = self.value(path).map(|it| it.kind());
        matches!(kind, Some(FlowMapping | FlowSequence))
    }

    fn is_in_flow(&self, path: &[Key<'_>]) -> bool {
        path.split_last().is_some_and(|it| self.is_flow(it.1))
    }

    /// Adds lines to a list or mapping. They are written without its indentation.
    pub fn append(&self, path: &[Key<'_>], lines: &str) -> Result<Change> {
        if self.is_flow(path) {
            let changes = self.unfold(path, |it, path| Ok(vec![it.append(path, lines)?]))?;
            return changes.into_iter().next().ok_or(Obstacle {
                at: self.position(path),
                why: "has an empty list or map: remove it first",
            });
        }
        let column = self.column_of_members(path)?;
        let lines = style::like(self.text(), lines);
        Ok(self.insert_lines(self.end_of(path), &indent(&lines, column)))
    }

    /// Changes a list or map on one line, which gets one entry per line.
    fn unfold(
        &self,
        path: &[Key<'_>],
        change: impl FnOnce(&Self, &[Key<'_>]) -> Result<Vec<Change>>,
    ) -> Result<Vec<Change>> {
        let at = self.position(path);
        let obstacle = Obstacle { at, why: IN_FLOW };
        let span = |path: &[Key<'_>]| Some(self.value(path)?.location.byte_span);
        let Some((start, end)) = span(path).filter(|_| !self.is_in_flow(path)) else {
            return Err(obstacle);
        };
        let content: Value = serde_saphyr::from_str(&self.text()[start..end]).unwrap_or_default();
        let member = |key: Key<'_>, mark: String| {
            let path = [path, &[key]].concat();
            let value = span(&path).map_or("", |it| &self.text()[it.0..it.1]);
            (self.position(&path), format!("{mark} {value}\n"))
        };
        let fields = content.as_object().into_iter().flatten();
        let fields = fields.map(|(key, _)| member(key.as_str().into(), format!("{key}:")));
        let items = 0..content.as_array().map_or(0, Vec::len);
        let items = items.map(|it| member(it.into(), "-".to_owned()));
        let members: String = fields.chain(items).sorted().map(|it| it.1).collect();
        let text = format!("{UNFOLDED}:\n{}", indent(&members, self.step()));
        let Some(unfolded) = Self::parse(&text).filter(|_| !members.is_empty()) else {
            return Err(obstacle);
        };
        let changed = apply(&text, change(&unfolded, &[Key::from(UNFOLDED)])?);
        let lines = indent(&changed, self.column(at));
        let text = lines.split_once(':').map_or("", |it| it.1).trim_end();
        // No space stays behind the key.
        let start = self.text()[..start].trim_end_matches(' ').len();
        Ok(vec![Change::new(start..end, text)])
    }

    fn insert_lines(&self, at: usize, lines: &str) -> Change {
        let is_open = at > 0 && !self.text()[..at].ends_with('\n');
        let text = format!("{}{lines}", if is_open { "\n" } else { "" });
        Change::new(at..at, text)
    }

    /// Removes a member with its lines.
    pub fn remove(&self, path: &[Key<'_>]) -> Option<Change> {
        Some(Change::new(self.0.removal_span(&route(path)).ok()?, ""))
    }

    /// Returns the comment lines right above a key, and the first byte of its lines with them.
    pub fn comments_above(&self, path: &[Key<'_>]) -> (Vec<String>, usize) {
        let at = self.position(path);
        let column = self.column(at);
        let (mut comments, mut start) = (Vec::new(), at - column);
        for line in self.text()[..start].lines().rev() {
            let comment = line.trim_start();
            if !comment.starts_with('#') || line.len() - comment.len() != column {
                break;
            }
            comments.insert(0, comment.to_owned());
            start -= line.len() + 1;
        }
        (comments, start)
    }
}

/// True for a text that is the same without quotes.
pub(crate) fn is_plain(text: &str) -> bool {
    serde_saphyr::from_str(text).is_ok_and(|it: Value| it == text) && !text.contains('\n')
}

fn route<'a>(path: &[Key<'a>]) -> Route<'a> {
    path.to_vec().into()
}

/// Indents each line that is not empty.
pub fn indent(lines: &str, column: usize) -> String {
    let pad = " ".repeat(column);
    let lines = lines.lines().map(|line| match line {
        "" => "\n".to_owned(),
        line => format!("{pad}{line}\n"),
    });
    lines.collect()
}

fn format_member(key: &str, node: &Node, column: usize, step: usize) -> String {
    let pad = " ".repeat(column);
    match node {
        Node::Commented(comments, node) => {
            let comments: String = comments.iter().flat_map(|it| [&*pad, it, "\n"]).collect();
            comments + &format_member(key, node, column, step)
        }
        Node::Map(members) => format!("{pad}{key}:\n{}", format_members(members, column, step)),
        Node::List(_) => format!("{pad}{key}:{}\n", format_value(node, column, step)),
        node => format!("{pad}{key}: {}\n", format_value(node, column, step)),
    }
}

/// Writes the members of a map whose key is at this column.
fn format_members(members: &[(String, Node)], column: usize, step: usize) -> String {
    let format = |(key, node): &(String, Node)| format_member(key, node, column + step, step);
    members.iter().map(format).collect()
}

/// Writes a value whose key is at this column.
fn format_value(node: &Node, column: usize, step: usize) -> String {
    match node {
        Node::Commented(_, node) => format_value(node, column, step),
        Node::Plain(text) => text.clone(),
        Node::List(items) => {
            let format = |it: &String| {
                let is_block = it.contains('\n') && !it.starts_with(char::is_whitespace);
                let item = if is_block {
                    Node::Text(it.clone())
                } else {
                    Node::Plain(Value::from(&**it).to_string())
                };
                format!(
                    "\n{}- {}",
                    " ".repeat(column + step),
                    format_value(&item, column + step, step)
                )
            };
            items.iter().map(format).join("")
        }
        Node::Text(text) => {
            // The indicator says whether the last line ends.
            let kind = if text.ends_with('\n') { "|" } else { "|-" };
            let lines = indent(text, column + step);
            format!("{kind}\n{}", lines.trim_end_matches('\n'))
        }
        Node::Map(members) => {
            let lines = format!("\n{}", format_members(members, column, step));
            lines.trim_end().to_owned()
        }
    }
}

/// Makes the changes, which must not overlap. Of insertions at one place, those that are
/// indented further come first: they belong to the member that ends there.
pub fn apply(text: &str, mut changes: Vec<Change>) -> String {
    changes.sort_by_key(|it| {
        let line = it.text.trim_start_matches('\n');
        let column = line.len() - line.trim_start_matches(' ').len();
        let are_lines = it.range.is_empty() && line.ends_with('\n');
        (it.range.start, Reverse(if are_lines { column } else { 0 }))
    });
    let (mut new, mut at) = (String::with_capacity(text.len()), 0);
    for change in changes {
        new.push_str(text.get(at..change.range.start).unwrap_or_default());
        new.push_str(&change.text);
        at = at.max(change.range.end);
    }
    new.push_str(&text[at..]);
    new
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "\
server: # the release
  standalone:
    enabled: true # one node
    config: |
      ui = true

      # kept
  # about the hook
  postStart: [a]
replicas: \"1\" # of all
list:
  - a # first
  - b
empty:
";

    fn key(path: &str) -> Vec<Key<'_>> {
        path.split('.').map(Key::from).collect()
    }

    fn yaml() -> Yaml {
        Yaml::parse(TEXT).unwrap()
    }

    #[test]
    fn merge_keeps_comments_and_places_new_members_after_their_neighbour() {
        let plain = |text: &str| Node::Plain(text.to_owned());
        let node = Node::Map(vec![
            (
                "standalone".into(),
                Node::Map(vec![("enabled".into(), plain("false"))]),
            ),
            (
                "ha".into(),
                Node::Map(vec![
                    ("enabled".into(), plain("true")),
                    ("config".into(), Node::Text("a\n\nb\n".to_owned())),
                ]),
            ),
        ]);
        let yaml = yaml();
        let mut changes = yaml.merge(&key("server"), &node).unwrap();
        changes.extend(yaml.merge(&key("replicas"), &plain("3")).unwrap());
        let expected = TEXT
            .replace("enabled: true", "enabled: false")
            .replace("\"1\"", "\"3\"")
            .replace(
                "# kept\n",
                "# kept\n  ha:\n    enabled: true\n    config: |\n      a\n\n      b\n",
            );
        assert_eq!(apply(TEXT, changes), expected);
    }

    #[test]
    fn members_are_added_and_removed_with_their_lines() {
        let yaml = yaml();
        let added = yaml.append(&key("list"), "- c: 1\n  d: 2").unwrap();
        let removed = yaml.remove(&[Key::from("list"), Key::from(0)]).unwrap();
        let text = apply(TEXT, vec![added, removed]);
        assert!(
            text.contains("list:\n  - b\n  - c: 1\n    d: 2\nempty:"),
            "{text}"
        );
    }

    #[test]
    fn members_on_one_line_get_lines_of_their_own() {
        let text = "a:\n    ha: { enabled: false, keep: \"${x:=1}\" }\n    list: [{ b: 1 }]\n";
        let yaml = Yaml::parse(text).unwrap();
        let node = Node::Map(vec![("enabled".into(), Node::Plain("true".to_owned()))]);
        let mut changes = yaml.merge(&key("a.ha"), &node).unwrap();
        changes.push(yaml.append(&key("a.list"), "- c: 2").unwrap());
        assert_eq!(
            apply(text, changes),
            "a:\n    ha:\n        enabled: true\n        keep: \"${x:=1}\"\n    list:\n        - { b: 1 }\n        - c: 2\n"
        );
    }

    #[test]
    fn flow_style_is_refused_with_its_place() {
        let node = Node::Map(vec![("a".into(), Node::Plain("1".to_owned()))]);
        let obstacle = yaml().merge(&key("server.postStart"), &node).unwrap_err();
        assert!(TEXT[obstacle.at..].starts_with("postStart"), "{obstacle:?}");
    }
}
