//! Tests what a server's next start needs and no trial has: its audit devices and its own files.
//!
//! Source: `handleAuditLogSetup` in `vault/audit.go` of OpenBao. A server does not lead with a
//! stanza that differs from its device, or whose device it cannot enable.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::config::hcl::{Object, is_true};
use super::config::parse_audit_stanza;
use baoctl_bao::{Keys, Node};
use baoctl_core::model::Finding;

const ID: &str = "server-audit";
/// The fields in which a device must equal its stanza.
const FIELDS: [&str; 4] = ["type", "description", "local", "options"];

/// Prints each argument that is a file to which a server cannot log. It changes nothing.
///
/// The server sets the mode of a log, which only its owner may. It creates a missing directory with
/// that mode too, and only root can enter such a one.
pub const FIND_UNWRITABLE: &str = r#"is_root() { [ "$(id -u)" = 0 ]; }
for file; do
    above=$(dirname "$file")
    while is_root && [ ! -e "$above" ]; do above=$(dirname "$above"); done
    if [ -f "$file" ]; then (: >>"$file") 2>/dev/null && { [ -O "$file" ] || is_root; }
    elif [ -e "$file" ]; then [ ! -d "$file" ]
    else [ -d "$above" ] && [ -w "$above" ] && [ -x "$above" ]
    fi || echo "$file"
done"#;

/// Reads the devices that a server has loaded, by path.
pub async fn read_audit(node: &dyn Node, keys: &Keys) -> super::Result<Value> {
    let answer = node.read(&keys.token, "sys/audit").await?;
    Ok(answer.unwrap_or_default()["data"].clone())
}

/// Returns the audit stanzas, each as a row of `sys/audit`.
fn list_stanzas(body: &Object) -> Vec<(String, Value)> {
    let rows = body.blocks(&["audit"]).filter_map(|block| {
        let (path, device) = parse_audit_stanza(&block)?;
        let text = |name| block.object.text(name).unwrap_or_default();
        let row = json!({
            "path": path, "type": device.kind, "options": device.options,
            "description": text("description"), "local": is_true(text("local")),
        });
        Some((path, row))
    });
    rows.collect()
}

/// True for a device that starts whenever the server can write its file.
fn is_plain_file(row: &Value) -> bool {
    let is_plain = |(name, value): (&String, &Value)| match name.as_str() {
        "file_path" => true,
        "format" => value == "json",
        "log_raw" | "hmac_accessor" | "elide_list_responses" => value == "true" || value == "false",
        _ => false,
    };
    let mut options = row["options"].as_object().into_iter().flatten();
    row["type"] == "file" && row["options"]["file_path"].is_string() && options.all(is_plain)
}

/// Lists the files that a server writes from its start on. `loaded` is its `sys/audit`.
pub fn list_written(body: &Object, loaded: &Value) -> Vec<String> {
    let stanzas = list_stanzas(body);
    let rows = loaded.as_object().into_iter().flat_map(|it| it.values());
    let rows = rows.chain(stanzas.iter().map(|it| &it.1));
    let logs = rows.filter_map(|it| it["options"]["file_path"].as_str());
    let own = ["log_file", "pid_file"].map(|name| body.text(name));
    keep_files(logs.chain(own.into_iter().flatten()))
}

/// Returns the files among the places of logs, each once.
pub fn keep_files<'a>(places: impl Iterator<Item = &'a str>) -> Vec<String> {
    let is_file = |it: &&str| !["", "stdout", "discard"].contains(&&*it.to_ascii_lowercase());
    // `log_file` may be a directory.
    let name = |it: &str| it.to_owned() + if it.ends_with('/') { "bao.log" } else { "" };
    Vec::from_iter(places.filter(is_file).map(name).collect::<BTreeSet<_>>())
}

/// Judges the stanzas, and what [`FIND_UNWRITABLE`] has printed or why it did not run.
///
/// `load` says how the running server gets a new stanza.
pub fn check_audit(
    body: &Object,
    loaded: &Value,
    unwritable: &super::Result<String>,
    load: &str,
) -> Finding {
    let stanzas = list_stanzas(body);
    for (at, (path, row)) in stanzas.iter().enumerate() {
        let devices = loaded.as_object().into_iter().flat_map(|it| it.keys());
        let others = devices.filter(|it| *it != path);
        let mut others = others.chain(stanzas[..at].iter().map(|it| &it.0));
        // The server writes no options as null.
        let of = |it: &Value, field| Some(it[field].clone()).filter(|it| *it != json!({}));
        let differs = |it: &&'static str| {
            of(&loaded[path], *it).unwrap_or_default() != of(row, *it).unwrap_or_default()
        };
        let (why, hint) = if others.any(|it| it.starts_with(path) || path.starts_with(it)) {
            ("has a path that is in use".into(), "remove the stanza")
        } else if loaded[path].is_null() {
            if is_plain_file(row) && unwritable.is_ok() {
                continue;
            }
            ("was never loaded, and the next start needs it".into(), load)
        } else if let Some(field) = FIELDS.into_iter().find(differs) {
            let hint = "a server never changes a device, and does not lead with such a stanza: undo \
                        the edit. `bao audit list -detailed` shows the device";
            (format!("differs from its device in `{field}`"), hint)
        } else {
            continue;
        };
        return Finding::fail(ID, format!("the audit stanza {path} {why}"), hint);
    }
    judge_logs(unwritable)
}

/// Judges what [`FIND_UNWRITABLE`] has printed, or why it did not run.
pub fn judge_logs(unwritable: &super::Result<String>) -> Finding {
    match unwritable.as_deref().map(str::trim) {
        Ok("") => Finding::pass(ID, "the next start can open its audit devices and logs"),
        Ok(files) => Finding::fail(
            ID,
            format!("the next start cannot write {}", files.replace('\n', ", ")),
            "do not restart or seal the server: it would lack that log, and may not lead again. Create \
             the directory, and give it and the file to the server's user. A sandbox must allow the \
             write too. Or take a new stanza out",
        ),
        Err(error) => Finding::unchecked(
            ID,
            format!("whether the next start can write its logs: {error}"),
        )
        .with_hint("check that yourself: a server that cannot open its audit log does not lead"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Error;
    use baoctl_core::model::CheckStatus;

    const FILE: &str = r#"audit "file" "a" { options = { file_path = "/log/a" } }"#;

    fn loaded() -> Value {
        json!({"a/": {"path": "a/", "type": "file", "description": "", "local": false,
            "options": {"file_path": "/log/a"}}})
    }

    fn check(text: &str, unwritable: &crate::Result<String>) -> Finding {
        check_audit(&Object::parse(text).unwrap(), &loaded(), unwritable, "load")
    }

    #[test]
    fn audit_stanza_that_would_keep_the_server_from_leading_is_refused() {
        let new = |from, to| FILE.replace("\"a\"", "\"b\"").replace(from, to);
        for (text, why) in [
            (FILE.replace("/log/a", "/log/b"), "in `options`"),
            (
                FILE.replace("{ op", "{ description = \"x\" op"),
                "in `description`",
            ),
            (FILE.replace("{ op", "{ local = true op"), "in `local`"),
            (format!("{FILE}\n{FILE}"), "in use"),
            (FILE.replace("\"a\"", "\"a/b\""), "in use"),
            (new("\"file\"", "\"socket\""), "never loaded"),
            (new("{ file", "{ format = \"jsonx\", file"), "never loaded"),
            (new("{ file", "{ prefix = \"x\", file"), "never loaded"),
            (new("file_path", "filepath"), "never loaded"),
        ] {
            let found = check(&text, &Ok(String::new()));
            assert_eq!(found.status, CheckStatus::Fail, "{text}");
            assert!(found.message.contains(why), "{text}: {}", found.message);
        }
    }

    #[test]
    fn new_audit_file_passes_only_if_the_server_is_seen_to_be_able_to_write_it() {
        let new = FILE.replace("\"a\"", "\"b\"").replace("/log/a", "/log/b");
        let unknown = || Err(Error::Refused("no shell".into()));
        assert_eq!(check(&new, &Ok(String::new())).status, CheckStatus::Pass);
        assert_eq!(
            check(&new, &Ok("/log/b\n".into())).status,
            CheckStatus::Fail
        );
        assert_eq!(check(&new, &unknown()).status, CheckStatus::Fail);
        assert_eq!(check(FILE, &unknown()).status, CheckStatus::Unchecked);
        let text = format!(
            "{new}\nlog_file = \"/log/\"\n{}",
            FILE.replace("/log/a", "stdout")
        );
        let written = list_written(&Object::parse(&text).unwrap(), &loaded());
        assert_eq!(written, ["/log/a", "/log/b", "/log/bao.log"]);
    }
}
