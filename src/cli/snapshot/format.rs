//! Formats secrets as `bao kv` does, without characters that a terminal would act on.

use clap::ValueEnum;
use serde_json::{Value, json};

use super::open::read_variable;
use crate::session::{CommandError, Exit, Result};
use crate::ui::text::escape_controls;

/// Space between the columns of a table.
const GAP: usize = 4;

/// The form of the output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    Table,
    Json,
    #[value(alias = "yml")]
    Yaml,
}

/// Flags for the form of the output.
#[derive(Debug, Clone, clap::Args)]
pub(super) struct FormatArgs {
    /// The form of the output [default: `$BAO_FORMAT`, then table]
    #[arg(long, ignore_case = true)]
    format: Option<Format>,
    /// The same as --format json
    #[arg(long, conflicts_with = "format")]
    json: bool,
}

impl FormatArgs {
    pub fn choose(&self) -> Result<Format> {
        let given = self.json.then_some(Format::Json).or(self.format);
        let Some(name) = read_variable("FORMAT").filter(|_| given.is_none()) else {
            return Ok(given.unwrap_or(Format::Table));
        };
        Format::from_str(&name, true).or_else(|_| {
            let why = format!("BAO_FORMAT or VAULT_FORMAT is {name}, not table, json or yaml");
            Exit::Usage.refuse(why, "the same command with --format table")
        })
    }
}

impl Format {
    /// Returns the value as JSON or YAML, or else the result of `table`.
    pub fn render(self, value: &Value, table: impl FnOnce(&Value) -> String) -> Result<String> {
        let text = match self {
            Self::Table => return Ok(table(value)),
            Self::Json => serde_json::to_string_pretty(value).ok(),
            Self::Yaml => serde_saphyr::to_string(value).ok(),
        };
        // The encoder's own error could quote a secret.
        let text = text.ok_or_else(|| {
            CommandError::new(Exit::Failed, "cannot encode the secret in this format")
                .hint("the same command with --format table")
        })?;
        Ok(match self {
            Self::Json => text.lines().map(|it| escape_controls(it) + "\n").collect(),
            _ => text,
        })
    }
}

/// Returns the answer of a server with this data.
pub(super) fn wrap_answer(data: &Value, lease_seconds: u64) -> Value {
    json!({
        "request_id": "",
        "lease_id": "",
        "lease_duration": lease_seconds,
        "renewable": false,
        "data": data,
        "warnings": null,
    })
}

/// Returns a text as it is, and any other value as JSON.
pub(super) fn format_field(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Returns the names of a list, one on each line.
pub(super) fn format_names(names: &Value) -> String {
    let names = names.as_array().into_iter().flatten();
    let lines = names.map(|it| escape_controls(&format_field(it)) + "\n");
    lines.fold("Keys\n----\n".to_owned(), |all, line| all + &line)
}

/// Returns a path below its title.
pub(super) fn format_path(title: &str, path: &str) -> String {
    let path = escape_controls(path);
    format!("{}{path}\n\n", format_title(title, path.len()))
}

/// Returns the fields of an object below their title; nothing for another value.
pub(super) fn format_section(title: &str, fields: &Value) -> String {
    let Some(fields) = fields.as_object() else {
        return String::new();
    };
    let longest = fields.keys().map(String::len).max().unwrap_or_default();
    let rows = fields.iter().map(|(key, value)| match value {
        Value::Null => (key.as_str(), "<nil>".to_owned()),
        _ if value == "" => (key.as_str(), "n/a".to_owned()),
        _ => (key.as_str(), format_field(value)),
    });
    format_title(title, longest + GAP + "Value".len()) + &format_table(["Key", "Value"], rows)
}

/// Returns two columns. Further lines of a value stay in its column.
pub(super) fn format_table<'a>(
    heads: [&str; 2],
    rows: impl Iterator<Item = (&'a str, String)>,
) -> String {
    let [left, right] = heads.map(str::to_owned);
    let rule = ("-".repeat(left.len()), "-".repeat(right.len()));
    let rows = rows.map(|(key, value)| (escape_controls(key), value));
    let rows: Vec<_> = [(left, right), rule].into_iter().chain(rows).collect();
    let widths = rows.iter().map(|(key, _)| key.chars().count());
    let (width, mut table) = (widths.max().unwrap_or_default() + GAP, String::new());
    for (key, value) in &rows {
        let keys = std::iter::once(key.as_str()).chain(std::iter::repeat(""));
        for (key, line) in keys.zip(value.split_terminator('\n')) {
            let space = " ".repeat(width - key.chars().count());
            table.extend([key, &space, &escape_controls(line), "\n"]);
        }
    }
    table
}

fn format_title(title: &str, width: usize) -> String {
    let bar = "=".repeat(width.saturating_sub(title.len() + 2).max(4).div_ceil(2));
    format!("{bar} {title} {bar}\n")
}
