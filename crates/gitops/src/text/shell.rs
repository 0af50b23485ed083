//! The loops, blocks and commands of a script, as `tree-sitter-bash` reads them.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::rc::Rc;
use std::vec::IntoIter;

use regex::{Captures, Regex, Replacer};
use tree_sitter::{Node, Parser, Tree};

const LOOPS: [&str; 3] = ["for_statement", "c_style_for_statement", "while_statement"];
const GROUPS: [&str; 2] = ["subshell", "compound_statement"];
const BRANCHES: [&str; 3] = ["else_clause", "elif_clause", "case_item"];
/// Statements without others in them, apart from those of `$(…)`.
const SIMPLE: [&str; 4] = [
    "command",
    "variable_assignment",
    "declaration_command",
    "test_command",
];

/// Compiles a pattern once: callers ask for each document, or each line, of a repository.
pub fn compile(pattern: &str) -> Option<Rc<Regex>> {
    thread_local! {
        static COMPILED: RefCell<BTreeMap<String, Option<Rc<Regex>>>> = RefCell::default();
    }
    let create = || Regex::new(pattern).ok().map(Rc::new);
    COMPILED.with_borrow_mut(|all| all.entry(pattern.to_owned()).or_insert_with(create).clone())
}

/// True if a text has the pattern.
pub fn matches(pattern: &str, text: &str) -> bool {
    compile(pattern).is_some_and(|it| it.is_match(text))
}

/// Returns the first match of a pattern.
pub fn find_match<'a>(pattern: &str, text: &'a str) -> Option<&'a str> {
    Some(compile(pattern)?.find(text)?.as_str())
}

/// Replaces each match of a pattern.
pub fn replace_matches(pattern: &str, text: &str, by: impl Replacer) -> String {
    compile(pattern).map_or_else(|| text.to_owned(), |it| it.replace_all(text, by).into())
}

/// A parsed script.
pub struct Script<'a> {
    text: &'a str,
    tree: Option<Tree>,
}

impl<'a> Script<'a> {
    /// Parses a script. The templates of helm and the `$$` of Flux count as words.
    pub fn parse(text: &'a str) -> Self {
        let mask = |it: &Captures<'_>| "_".repeat(it[0].len());
        let masked = replace_matches(r"\{\{.*?\}\}", text, mask);
        let masked = masked.replace("$${", "_${").replace("$$(", "_$(") + "\n";
        let mut parser = Parser::new();
        let language = parser.set_language(&tree_sitter_bash::LANGUAGE.into());
        let tree = language.ok().and_then(|()| parser.parse(masked, None));
        Self { text, tree }
    }

    /// True if it has no error of syntax: each block that it opens is closed.
    pub fn is_whole(&self) -> bool {
        matches!(&self.tree, Some(tree) if !tree.root_node().has_error())
    }

    /// Returns the nodes that `wanted` accepts, and descends only into those. Parents come first.
    fn walk(&self, wanted: impl Fn(&Node<'_>) -> bool) -> IntoIter<Node<'_>> {
        let mut found = Vec::new();
        let mut open = Vec::from_iter(self.tree.as_ref().map(Tree::root_node));
        while let Some(node) = open.pop() {
            found.push(node);
            let length = open.len();
            open.extend(node.children(&mut node.walk()).filter(&wanted));
            open[length..].reverse();
        }
        found.into_iter()
    }

    /// Returns the nodes with a byte, the outermost first.
    fn around(&self, at: usize) -> IntoIter<Node<'_>> {
        self.walk(|it| it.byte_range().contains(&at))
    }

    fn range(&self, node: &Node<'_>) -> Range<usize> {
        let end = node.end_byte().min(self.text.len());
        node.start_byte()..self.text[..end].trim_end().len()
    }

    fn ranges_around(&self, at: usize, kinds: &[&str]) -> Vec<Range<usize>> {
        let around = self.around(at);
        let around = around.filter(|it| kinds.contains(&it.kind()) && it.start_byte() < at);
        around.map(|it| self.range(&it)).collect()
    }

    /// Returns the loops around a byte, the outermost first.
    pub fn loops_around(&self, at: usize) -> Vec<Range<usize>> {
        self.ranges_around(at, &LOOPS)
    }

    /// Returns the groups `( … )` and `{ …; }` around a byte, the outermost first.
    pub fn groups_around(&self, at: usize) -> Vec<Range<usize>> {
        self.ranges_around(at, &GROUPS)
    }

    /// True for a byte of a comment.
    pub fn is_comment(&self, at: usize) -> bool {
        self.around(at).any(|it| it.kind() == "comment")
    }

    /// Returns the lines between `<<END` and `END` that a byte is in.
    pub fn heredoc_around(&self, at: usize) -> Option<Range<usize>> {
        let body = self.around(at).find(|it| it.kind() == "heredoc_body")?;
        let line = |at: usize| self.text[..at].rfind('\n').map_or(0, |it| it + 1);
        Some(line(body.start_byte())..line(body.next_sibling()?.start_byte().min(self.text.len())))
    }

    /// Returns the first byte of the first loop's `do`, and the statements after it.
    pub fn body(&self) -> Option<(usize, Vec<Range<usize>>)> {
        let body = self.walk(|_| true).find(|it| it.kind() == "do_group")?;
        let mut cursor = body.walk();
        let statements = body.named_children(&mut cursor).map(|it| self.range(&it));
        Some((body.start_byte(), statements.collect()))
    }

    /// Returns the pipeline, with its redirections, of the command with a byte or the loop that begins there.
    pub fn command_at(&self, at: usize) -> Range<usize> {
        let mut around: Vec<Node<'_>> = self.around(at).collect();
        let is_it = |it: &Node<'_>| {
            SIMPLE.contains(&it.kind()) || LOOPS.contains(&it.kind()) && it.start_byte() == at
        };
        if let Some(outermost) = around.iter().position(is_it) {
            around.truncate(outermost + 1);
        }
        let is_inner = |it: &&Node<'_>| !is_it(it) && it.kind() != "redirected_statement";
        let mut outwards = around.iter().rev().skip_while(is_inner);
        let (mut range, mut is_in_list) =
            (outwards.next().map_or(at..at, |it| self.range(it)), false);
        for outer in outwards {
            let whole = self.range(outer);
            match outer.kind() {
                // The grammar gives the pipe and the redirection of its last command to a whole list.
                "list" | "negated_command" if whole.end == range.end => is_in_list = true,
                "pipeline" | "redirected_statement" if is_in_list => range.end = whole.end,
                "pipeline" | "redirected_statement" => range = whole,
                _ => break,
            }
        }
        range
    }

    /// Returns the end of the last statement in the block or group that a byte is in.
    pub fn end_of_block(&self, at: usize) -> usize {
        let is_block = |it: &Node<'_>| {
            let kind = it.kind();
            let is_block = ["do_group", "if_statement"].contains(&kind) || GROUPS.contains(&kind);
            (is_block || BRANCHES.contains(&kind)) && it.start_byte() < at
        };
        let end = self.around(at).rfind(is_block).map(|block| {
            let is_end = |it: &Node<'_>| {
                ["done", "fi", "}", ")", ";;"].contains(&it.kind()) || BRANCHES.contains(&it.kind())
            };
            let end = block
                .children(&mut block.walk())
                .find(|it| it.start_byte() >= at && is_end(it));
            end.map_or(block.end_byte(), |it| it.start_byte())
        });
        let end = end.unwrap_or(usize::MAX).min(self.text.len());
        at + self.text[at..end].trim_end().trim_end_matches(';').len()
    }

    /// Returns the simple statements that may run from a byte on: those of other branches do not.
    pub fn commands_from(&self, at: usize) -> Vec<&'a str> {
        let is_other = |it: &Node<'_>| {
            let is_later = BRANCHES.contains(&it.kind()) && it.start_byte() >= at;
            is_later && it.parent().is_some_and(|it| it.start_byte() < at)
        };
        let all = self.walk(|it| it.end_byte() > at && !is_other(it));
        let all = all.filter(|it| SIMPLE.contains(&it.kind()) && it.start_byte() >= at);
        all.filter_map(|it| self.text.get(self.range(&it)))
            .collect()
    }

    /// True if it has a command whose name fits this pattern.
    pub fn runs(&self, names: &str) -> bool {
        let pattern = format!(r"^(?:{names})(?:\s|$)");
        self.commands_from(0).iter().any(|it| matches(&pattern, it))
    }

    /// True if it may fail from a byte on, for which the kubelet kills the container.
    pub fn fails_after(&self, at: usize) -> bool {
        let mut commands = self.commands_from(at).into_iter();
        commands.any(|it| matches(r"^(?:exit\s+[^0]|false$)", it))
    }
}

/// Writes a part of a script as commands of a shell of their own.
pub fn format_group(script: &str, range: &Range<usize>) -> String {
    let part = script[range.clone()].trim_end();
    if !script.contains('\n') {
        return format!("({part})");
    }
    let pad = pad_of(script, range.start);
    format!("(\n{pad}  {}\n{pad})", nest(part, "  "))
}

/// Indents the lines after the first one.
pub fn nest(part: &str, by: &str) -> String {
    let lines = part.split('\n').map(|line| match line {
        "" => String::new(),
        line => format!("{by}{line}"),
    });
    let all = lines.collect::<Vec<_>>().join("\n");
    all[by.len()..].to_owned()
}

/// Returns the spaces before a command that begins its line.
pub fn pad_of(script: &str, at: usize) -> &str {
    let before = script[..at].rsplit('\n').next().unwrap_or_default();
    if before.trim().is_empty() { before } else { "" }
}
