//! Returns a configuration to its old storage, and keeps what was edited on Raft.

use super::edits::{TextEdits, edit_json};
use super::hcl::{Object, is_json};
use super::seal::INITIALIZE;
use super::{DISABLE_STANDBY_READS, STORAGE};
use crate::{Result, ensure};

/// The items that come and go with the storage, each with all its names.
const OF_STORAGE: [&[&str]; 4] = [
    &STORAGE,
    &["service_registration"],
    &[DISABLE_STANDBY_READS],
    &[INITIALIZE],
];

/// Returns `now` with the storage of `old`. Without later edits that is `old`, byte for byte.
pub fn restore_storage(old: &str, now: &str) -> Result<String> {
    ensure!(
        is_json(old) == is_json(now),
        "the server's configuration has changed between HCL and JSON"
    );
    let empty = if is_json(old) { "{}" } else { "" };
    let [old_rest, rest] = [old, now].map(|it| copy_items(empty, it));
    if old_rest?.split_whitespace().eq(rest?.split_whitespace()) {
        return Ok(old.to_owned());
    }
    copy_items(old, now)
}

/// Replaces the items of the storage in `to` by those of `from`.
fn copy_items(from: &str, to: &str) -> Result<String> {
    if is_json(to) {
        let is_copied = |name: &String| OF_STORAGE.concat().contains(&&*name.to_lowercase());
        let mut items = serde_json::Map::new();
        edit_json(from, |it| items = std::mem::take(it))?;
        return edit_json(to, |config| {
            config.retain(|name, _| !is_copied(name));
            config.extend(items.into_iter().filter(|it| is_copied(&it.0)));
        });
    }
    let (source, body) = (Object::parse(from)?, Object::parse(to)?);
    let (mut edits, mut added) = (TextEdits::new(to), String::new());
    for names in OF_STORAGE {
        let items = names.iter().flat_map(|it| source.items(it));
        let mut texts = items.map(|it| &from[it.span.clone()]);
        for item in names.iter().flat_map(|it| body.items(it)) {
            match texts.next() {
                Some(text) => edits.replace(&item.span, text),
                None => edits.remove(&item.span),
            }
        }
        added.extend(texts.flat_map(|it| [it, "\n"]));
    }
    Ok(format!("{}\n{added}", edits.apply().trim_end()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const OLD: &str = "ui = true\n\nstorage \"file\" {\n  path = \"/d\"\n}\ninitialize \"a\" {}\n";
    const RAFT: &str = "ui = true\n\ndisable_standby_reads = true\nstorage \"raft\" {\n  path = \"/d\"\n  retry_join {}\n}\n\nservice_registration \"kubernetes\" {}\n";

    #[test]
    fn old_storage_returns_and_later_edits_stay() {
        assert_eq!(restore_storage(OLD, RAFT).unwrap(), OLD);
        let edited = format!("{RAFT}log_level = \"debug\"\n").replace("ui = true", "ui = false");
        let back = restore_storage(OLD, &edited).unwrap();
        assert_eq!(
            back,
            "ui = false\n\nstorage \"file\" {\n  path = \"/d\"\n}\n\nlog_level = \"debug\"\ninitialize \"a\" {}\n"
        );
        assert_eq!(restore_storage(OLD, &back).unwrap(), back);
    }

    #[test]
    fn old_storage_returns_in_json() {
        let old = r#"{"storage": {"file": {"path": "/d"}}}"#;
        let now = r#"{"ui": true, "storage": {"raft": {}}, "service_registration": {}}"#;
        let back: serde_json::Value =
            serde_json::from_str(&restore_storage(old, now).unwrap()).unwrap();
        let wanted = serde_json::json!({"ui": true, "storage": {"file": {"path": "/d"}}});
        assert_eq!(back, wanted);
        assert!(restore_storage(old, RAFT).is_err());
    }
}
