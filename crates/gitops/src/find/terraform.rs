//! Reads the resources `helm_release` of Terraform and `OpenTofu`. It edits nothing.

mod objects;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use hcl_edit::Span;
use hcl_edit::expr::{Expression, FuncCall, Object, ObjectKey};
use hcl_edit::structure::{Block, Body};
use hcl_edit::template::Element;
use itertools::Itertools;
use serde_json::Value;

use super::chart::Chart;
use super::checkout::Checkout;
use super::document::{Document, normalize};
use super::installer::{Installer, Rank};
use super::tool::Tool;
use crate::text::dollar;
use crate::text::shell::{matches, replace_matches};
use crate::text::template::COMPUTED;
use crate::text::value::{str_of, to_text};

/// An expression that only names a value, such as `var.key`.
pub const REFERENCE: &str = r"^[A-Za-z][\w-]*(?:\.[A-Za-z_][\w-]*)+$";
/// The arguments and blocks with single values.
const SETTERS: [&str; 5] = ["set", "set_list", "set_sensitive", "set_string", "set_wo"];
/// The longest chain of locals that is followed. They may form a circle.
const DEPTH: u8 = 6;

/// A parsed file.
struct SourceFile {
    file: PathBuf,
    text: String,
    body: Body,
}

/// A file among those of its module.
#[derive(Clone, Copy)]
struct Scope<'a, 'm> {
    checkout: &'a Checkout,
    module: &'m [SourceFile],
    source: &'m SourceFile,
    depth: u8,
}

/// Finds the resources that install a server.
pub fn find_all(checkout: &Checkout) -> Vec<Installer<'_>> {
    let mut found = Vec::new();
    if !checkout.tracked().any(is_terraform) {
        return found;
    }
    let files = checkout.files_matching(&format!("helm_release|{}", objects::RESOURCES));
    let files = files.iter().filter(|it| is_terraform(it));
    for directory in files.map(|it| it.parent()).unique() {
        let own = checkout
            .tracked()
            .filter(|it| is_terraform(it) && it.parent() == directory);
        let module: &[SourceFile] = &own.filter_map(|it| parse(checkout, it)).collect_vec();
        for source in module {
            let scope = Scope {
                checkout,
                module,
                source,
                depth: 0,
            };
            for resource in source.body.get_blocks("resource") {
                if resource.has_labels(&["helm_release"]) {
                    found.extend(scope.read_release(resource));
                } else {
                    found.extend(scope.read_object(resource));
                }
            }
        }
    }
    found
}

fn is_terraform(file: &Path) -> bool {
    file.extension()
        .is_some_and(|it| it == "tf" || it == "tofu")
}

fn parse(checkout: &Checkout, file: &Path) -> Option<SourceFile> {
    let text = trim_lines(&checkout.read(file)?);
    let (file, body) = (file.to_owned(), text.parse().ok()?);
    Some(SourceFile { file, text, body })
}

/// Removes spaces after a line such as the marker of a heredoc.
fn trim_lines(text: &str) -> String {
    let lines = text.lines();
    lines.flat_map(|it| [it.trim_end(), "\n"]).collect()
}

/// Returns the line at which a file of Terraform stops being HCL.
pub fn find_hcl_error(file: &Path, text: &str) -> Option<usize> {
    let error = is_terraform(file)
        .then(|| trim_lines(text).parse::<Body>())?
        .err()?;
    Some(error.location().line())
}

fn get_argument<'m>(block: &'m Block, name: &str) -> Option<&'m Expression> {
    block.body.get_attribute(name).map(|it| &it.value)
}

impl<'a, 'm> Scope<'a, 'm> {
    fn directory(self) -> &'m Path {
        self.source.file.parent().unwrap_or(Path::new(""))
    }

    fn line_of(self, part: &impl Span) -> usize {
        let before = self
            .source
            .text
            .get(..part.span().unwrap_or_default().start);
        before.unwrap_or_default().matches('\n').count() + 1
    }

    fn place_of(self, part: &impl Span) -> String {
        format!("{}:{}", self.source.file.display(), self.line_of(part))
    }

    fn text_of(self, part: &impl Span) -> &'m str {
        let text = self.source.text.get(part.span().unwrap_or_default());
        text.unwrap_or_default().trim()
    }

    fn read_release(self, block: &'m Block) -> Option<Installer<'a>> {
        let read = |name| get_argument(block, name).map_or(Value::Null, |it| self.evaluate(it));
        let (name, namespace) = (read("name"), read("namespace"));
        let reference = self.with_defaults(str_of(&read("chart")));
        let chart = match read("repository") {
            Value::Null => Chart::find(self.checkout, &reference, self.directory()),
            _ => Chart::named(&reference),
        };
        let is_named = reference.contains("${") && block.has_labels(&["helm_release", "openbao"]);
        let chart = chart.or_else(|| is_named.then(Chart::upstream))?;
        let chart = chart.with_version(str_of(&read("version")));
        let place = self.place_of(get_argument(block, "chart")?);
        let found = Installer::new(self.checkout, chart, &self.source.file, place);
        let mut found = found.named(name.as_str(), namespace.as_str());
        (found.rank, found.tool) = (Rank::Managed, Some(Tool::Terraform));
        let values = get_argument(block, "values").map(|it| self.list_items(it));
        for (scope, item) in values.into_iter().flatten() {
            scope.add_values(&mut found, item);
        }
        self.add_parameters(&mut found, block);
        found.environments = self.name_environments(block);
        Some(found)
    }

    /// Gives variables their defaults. That is enough to recognise a chart, and for nothing else.
    fn with_defaults(self, text: &str) -> String {
        dollar::replace(text, "$$", |it| {
            let name = it
                .written
                .trim_start_matches("${var.")
                .trim_end_matches('}');
            let mut all = self
                .module
                .iter()
                .flat_map(|it| it.body.get_blocks("variable"));
            let variable = all.find(|it| it.has_labels(&[name]));
            let default = variable.and_then(|it| get_argument(it, "default")?.as_str());
            default.unwrap_or(it.written).to_owned()
        })
    }

    fn find_local(self, reference: &str) -> Option<(Self, &'m Expression)> {
        let name = reference
            .strip_prefix("local.")
            .filter(|_| self.depth < DEPTH)?;
        self.module.iter().find_map(|source| {
            let value = source
                .body
                .get_blocks("locals")
                .find_map(|it| get_argument(it, name))?;
            Some((
                Self {
                    source,
                    depth: self.depth + 1,
                    ..self
                },
                value,
            ))
        })
    }

    /// Returns the items of a list. A list that cannot be read counts as one item.
    fn list_items(self, list: &'m Expression) -> Vec<(Self, &'m Expression)> {
        match list {
            Expression::Array(items) => items.iter().flat_map(|it| self.list_items(it)).collect(),
            Expression::FuncCall(call)
                if matches!(call.name.name.as_str(), "concat" | "compact" | "flatten") =>
            {
                call.args
                    .iter()
                    .flat_map(|it| self.list_items(it))
                    .collect()
            }
            Expression::Parenthesis(it) => self.list_items(it.inner()),
            Expression::StringTemplate(text)
                if let Ok(Element::Interpolation(it)) = text.iter().exactly_one() =>
            {
                self.list_items(&it.expr)
            }
            _ if let Some((scope, local)) = self.find_local(self.text_of(list)) => {
                scope.list_items(local)
            }
            _ => vec![(self, list)],
        }
    }

    /// Adds an item of `values`.
    fn add_values(self, found: &mut Installer<'a>, item: &'m Expression) {
        let (checkout, file, line) = (self.checkout, &self.source.file, self.line_of(item));
        let document = if let Expression::FuncCall(call) = item {
            match (call.name.name.as_str(), self.evaluate_argument(call, 0)) {
                ("file", Value::String(name)) => {
                    return found.add_file(checkout, &name, self.directory());
                }
                ("templatefile", _) if let Some((file, text)) = self.read_file(call) => {
                    return found.add_template(checkout, &file, &text);
                }
                ("yamlencode" | "jsonencode", value) => Document::of_value(file, line, value),
                _ => None,
            }
        } else {
            let line = line + usize::from(item.is_heredoc_template());
            Document::of_template(file, line, str_of(&self.evaluate(item)))
        };
        found.add_masked(checkout, document, self.place_of(item));
    }

    /// Adds `set` and its relatives: blocks up to version 2 of the provider, and lists since.
    fn add_parameters(self, found: &mut Installer<'a>, release: &'m Block) {
        let mut add = |name: &Value, value: &Value, place: String| match name.as_str() {
            Some(name) if !name.starts_with("${") => found.set(name, &to_text(value), &place),
            _ => found.unread.push(place),
        };
        for setter in SETTERS {
            let list = get_argument(release, setter).map(|it| self.list_items(it));
            for (scope, item) in list.into_iter().flatten() {
                let read = scope.evaluate(item);
                add(&read["name"], &read["value"], scope.place_of(item));
            }
            for block in release.body.blocks() {
                let read = |block, name| {
                    get_argument(block, name).map_or(Value::Null, |it| self.evaluate(it))
                };
                if block.has_ident(setter) {
                    add(
                        &read(block, "name"),
                        &read(block, "value"),
                        self.place_of(block),
                    );
                }
                // A `dynamic` block may set nothing.
                for content in block.body.blocks().filter(|_| block.has_labels(&[setter])) {
                    add(
                        &read(content, "name"),
                        &COMPUTED.into(),
                        self.place_of(block),
                    );
                }
            }
        }
    }

    /// Returns the value of an expression. A [`REFERENCE`] stays, and any other unknown is masked.
    fn evaluate(self, expression: &'m Expression) -> Value {
        let written = self.text_of(expression);
        match expression {
            Expression::Null(_) | Expression::Bool(_) | Expression::Number(_) => {
                written.parse().unwrap_or_default()
            }
            Expression::String(text) => text.replace("${", "$${").into(),
            Expression::Array(items) => items.iter().map(|it| self.evaluate(it)).collect(),
            Expression::Object(fields) => self.evaluate_object(fields),
            Expression::Parenthesis(it) => self.evaluate(it.inner()),
            Expression::StringTemplate(text) => {
                let parts = text.iter().map(|it| match it {
                    Element::Literal(text) => text.replace("${", "$${"),
                    Element::Interpolation(it) => to_text(&self.evaluate(&it.expr)),
                    Element::Directive(_) => COMPUTED.to_owned(),
                });
                parts.collect::<String>().into()
            }
            Expression::HeredocTemplate(_) => {
                let mut lines = written.split_inclusive('\n');
                lines.next_back();
                let text = textwrap::dedent(&lines.skip(1).collect::<String>());
                interpolate(&text, |it| self.evaluate_reference(it)).into()
            }
            Expression::FuncCall(call) => self
                .read_file(call)
                .map_or(COMPUTED.into(), |it| it.1.into()),
            _ => self.evaluate_reference(written),
        }
    }

    fn evaluate_object(self, fields: &'m Object) -> Value {
        let fields = fields.iter().map(|(key, value)| {
            let key = match key {
                ObjectKey::Ident(name) => name.as_str(),
                ObjectKey::Expression(name) => name.as_str().unwrap_or(COMPUTED),
            };
            (key, self.evaluate(value.expr()))
        });
        fields.collect()
    }

    fn evaluate_reference(self, written: &str) -> Value {
        match self
            .find_local(written)
            .map(|(scope, it)| scope.evaluate(it))
        {
            Some(value) if value != COMPUTED => value,
            _ if written.starts_with("path.") => ".".into(),
            _ if matches(REFERENCE, written) => format!("${{{written}}}").into(),
            _ => COMPUTED.into(),
        }
    }

    fn evaluate_argument(self, call: &'m FuncCall, index: usize) -> Value {
        call.args
            .get(index)
            .map_or(Value::Null, |it| self.evaluate(it))
    }

    /// Returns the file that `file` or `templatefile` reads, and its text.
    fn read_file(self, call: &'m FuncCall) -> Option<(PathBuf, String)> {
        let name = self.evaluate_argument(call, 0);
        let file = self.checkout.find_file(name.as_str()?, self.directory())?;
        let (text, variables) = (self.checkout.read(&file)?, self.evaluate_argument(call, 1));
        let find = |name: &str| name.split('.').fold(&variables, |it, key| &it[key]).clone();
        match call.name.name.as_str() {
            "file" => Some((file, text.replace("${", "$${"))),
            "templatefile" => Some((file, interpolate(&text, find))),
            _ => None,
        }
    }

    /// Names the environments for which the resource is applied, if the repository shows several.
    fn name_environments(self, release: &'m Block) -> Option<String> {
        if let Some(each) = get_argument(release, "for_each") {
            return Some(format!(
                "each item of `for_each` in {}",
                self.place_of(each)
            ));
        }
        let (calls, mut module) = (list_module_calls(self.checkout), self.directory());
        for _ in 0..DEPTH {
            match calls.get(module).map(Vec::as_slice) {
                Some([(only, _)]) => module = only,
                Some(all) => {
                    return Some(format!(
                        "the calls of its module in {}",
                        all.iter().map(|it| &it.1).join(", ")
                    ));
                }
                None => break,
            }
        }
        let below = self.checkout.tracked().filter(|it| it.starts_with(module));
        let files = below.map(|it| it.to_string_lossy()).filter(|it| {
            matches(r"\.tfvars(\.json)?$", it) && !matches(r"\.auto\.|example|sample|secret", it)
        });
        let files: Vec<_> = files.collect();
        (files.len() > 1).then(|| format!("the environments of {}", files.join(", ")))
    }
}

/// Fills in each `${…}` whose value fits into its line, and masks the others.
fn interpolate(text: &str, evaluate: impl Fn(&str) -> Value) -> String {
    dollar::replace(text, "$$", |it| {
        match evaluate(it.written[2..it.written.len() - 1].trim()) {
            Value::String(text) if !text.contains('\n') => text,
            plain @ (Value::Bool(_) | Value::Number(_)) => plain.to_string(),
            _ => COMPUTED.to_owned(),
        }
    })
}

/// Lists the directory and the place of each call of a module, also by Terragrunt, by that module.
fn list_module_calls(checkout: &Checkout) -> BTreeMap<PathBuf, Vec<(PathBuf, String)>> {
    const SOURCE: &str = r#"^[^#]*\bsource\s*=\s*"(?:\$\{.*\}/+)?([^"]+)".*"#;
    let mut calls: BTreeMap<PathBuf, Vec<_>> = BTreeMap::new();
    let is_caller = |it: &&Path| is_terraform(it) || it.ends_with("terragrunt.hcl");
    for file in checkout.tracked().filter(is_caller) {
        let (text, own) = (
            checkout.read(file).unwrap_or_default(),
            file.parent().unwrap_or(file),
        );
        for (number, line) in (1..).zip(text.lines()).filter(|it| matches(SOURCE, it.1)) {
            let path = replace_matches(SOURCE, line, "$1");
            let module = if path.starts_with('.') {
                normalize(&own.join(path))
            } else {
                path.into()
            };
            let call = (own.to_owned(), format!("{}:{number}", file.display()));
            calls.entry(module).or_default().push(call);
        }
    }
    calls
}
