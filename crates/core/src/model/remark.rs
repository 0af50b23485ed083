//! A sentence for the operator, with what it asks of them.

use std::fmt;

use itertools::Itertools;
use serde::{Deserialize, Serialize};

use super::invocation::list_commands;

/// The result of an action, or a leftover of a run. Journals and JSON have it as one text: the mark
/// of its kind, then the sentence.
#[derive(Debug, Clone, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(from = "Marked", into = "Marked")]
pub struct Remark {
    pub kind: RemarkKind,
    pub text: String,
}

/// What a remark asks of the operator.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum RemarkKind {
    /// Nothing.
    #[default]
    Plain,
    /// Work that the run cannot do.
    Task,
    /// Nothing: `cleanup` removes the files or objects that it names.
    Kept,
    /// Commands that may follow.
    Advice,
}

/// Stands between the parts of a remark.
const SEPARATOR: &str = "; ";

impl RemarkKind {
    const fn mark(self) -> &'static str {
        match self {
            Self::Plain => "",
            Self::Task => "to do: ",
            Self::Kept => "kept: ",
            Self::Advice => "next, with no cleanup before: ",
        }
    }
}

impl Remark {
    fn new(kind: RemarkKind, text: impl Into<String>) -> Self {
        Self {
            kind,
            text: text.into(),
        }
    }

    /// Creates a task. The first command in backquotes is the one that does it.
    pub fn task(text: impl Into<String>) -> Self {
        Self::new(RemarkKind::Task, text)
    }

    /// Names what stays until the cleanup.
    pub fn kept(text: impl Into<String>) -> Self {
        Self::new(RemarkKind::Kept, text)
    }

    /// Offers commands, each in a part of its own.
    pub fn advice(parts: &[&str]) -> Self {
        Self::new(RemarkKind::Advice, parts.join(SEPARATOR))
    }

    /// Joins remarks to one, tasks first. It is a task if one of them is.
    pub fn join(all: impl IntoIterator<Item = Self>) -> Option<Self> {
        let all = all.into_iter().sorted_by_key(|it| !it.is_task());
        all.reduce(|one, other| Self::new(one.kind, format!("{}{SEPARATOR}{other}", one.text)))
    }

    pub fn is_task(&self) -> bool {
        self.kind == RemarkKind::Task
    }

    /// Returns the command that does a task, if it has one.
    pub fn command(&self) -> Option<&str> {
        let first = list_commands(&self.text).next();
        first.filter(|_| self.is_task()).map(|it| it.1)
    }

    /// Lists the parts of advice.
    pub fn list_advice(&self) -> impl Iterator<Item = &str> {
        let parts = self.text.split(SEPARATOR);
        parts.filter(|_| self.kind == RemarkKind::Advice)
    }
}

impl fmt::Display for Remark {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}{}", self.kind.mark(), self.text)
    }
}

impl<T: AsRef<str>> From<T> for Remark {
    fn from(text: T) -> Self {
        Self::new(RemarkKind::Plain, text.as_ref())
    }
}

/// A remark as it is stored.
#[derive(Serialize, Deserialize)]
struct Marked(String);

impl From<Remark> for Marked {
    fn from(remark: Remark) -> Self {
        Self(remark.to_string())
    }
}

impl From<Marked> for Remark {
    fn from(Marked(text): Marked) -> Self {
        let mut kinds = [RemarkKind::Task, RemarkKind::Kept, RemarkKind::Advice].into_iter();
        let marked = kinds.find_map(|it| Some(Self::new(it, text.strip_prefix(it.mark())?)));
        marked.unwrap_or_else(|| Self::new(RemarkKind::Plain, text))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn each_kind_is_stored_as_one_text() {
        for (remark, stored) in [
            (Remark::from("it serves"), "it serves"),
            (Remark::task("merge it"), "to do: merge it"),
            (Remark::kept("a Lease"), "kept: a Lease"),
            (
                Remark::advice(&["a", "b"]),
                "next, with no cleanup before: a; b",
            ),
        ] {
            assert_eq!(json!(remark), stored);
            assert_eq!(
                serde_json::from_value::<Remark>(json!(stored)).unwrap(),
                remark
            );
        }
    }

    #[test]
    fn only_a_task_has_a_command() {
        let text = "`a.hcl` changed: `git show b`, then `baoctl land`";
        assert_eq!(Remark::task(text).command(), Some("git show b"));
        assert_eq!(Remark::from(text).command(), None);
    }

    #[test]
    fn task_is_not_hidden_behind_a_plain_remark() {
        let joined = Remark::join(["a is saved".into(), Remark::task("save b")]);
        assert_eq!(joined, Some(Remark::task("save b; a is saved")));
    }
}
