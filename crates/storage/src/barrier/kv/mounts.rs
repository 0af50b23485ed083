//! The KV mounts of all namespaces in a copy.

use std::collections::BTreeMap;

use jiff::SignedDuration;
use serde_json::Value;

use crate::barrier::Barrier;
use crate::barrier::offline::{CHILDREN, Result, SEAL, decode, list_rows, table_name, text};

/// A server's `default_lease_ttl` in seconds, unless its configuration file has another.
const DEFAULT_TTL: u64 = 768 * 3600;

/// A KV secrets engine.
pub struct KvMount {
    pub is_versioned: bool,
    pub description: String,
    /// The prefix of its entries.
    pub(super) entries: String,
    /// Seconds.
    default_ttl: u64,
}

impl KvMount {
    fn new(prefix: &str, row: &Value) -> Self {
        let is_versioned = row["options"]["version"] == "2";
        let mut entries = format!("{prefix}logical/{}/", text(row, "uuid"));
        if is_versioned {
            entries = format!("{entries}{}/", text(row, "backend_aware_uuid"));
        }
        let nanoseconds = row["config"]["default_lease_ttl"].as_u64();
        let nanoseconds = nanoseconds.filter(|it| *it > 0);
        Self {
            is_versioned,
            description: text(row, "description").to_owned(),
            entries,
            default_ttl: nanoseconds.map_or(DEFAULT_TTL, |it| it / 1_000_000_000),
        }
    }

    /// Returns the seconds after which a client should read an unversioned secret again.
    pub fn find_ttl(&self, fields: &Value) -> u64 {
        let parse = |text: &str| match text.strip_suffix('d') {
            Some(days) => days.parse::<u64>().ok()?.checked_mul(86_400),
            None => text.parse().ok().or_else(|| {
                let duration: SignedDuration = text.parse().ok()?;
                duration.as_secs().try_into().ok()
            }),
        };
        let ttl = fields.get("ttl").or(fields.get("lease"));
        let ttl = ttl.and_then(|it| it.as_u64().or_else(|| parse(it.as_str()?)));
        ttl.unwrap_or(self.default_ttl)
    }
}

/// The mounts of a copy. Paths start with that of their namespace and end with a slash.
#[derive(Default)]
pub struct KvMounts {
    pub by_path: BTreeMap<String, KvMount>,
    /// The types of the other secrets engines by path.
    pub others: BTreeMap<String, String>,
    /// The namespaces with a seal of their own, which the root's keys do not open.
    pub sealed: Vec<String>,
}

impl KvMounts {
    /// Decrypts them from the entries below `core/` of all namespaces.
    pub(super) fn read(core: &BTreeMap<String, Vec<u8>>, barrier: &Barrier) -> Result<Self> {
        let (mut found, mut rows) = (Self::default(), Vec::new());
        // The prefix and the path of each namespace by its id.
        let mut namespaces = BTreeMap::from([("root".to_owned(), (String::new(), String::new()))]);
        let mut ahead = vec![("root".to_owned(), String::new())];
        while let Some((id, prefix)) = ahead.pop() {
            let own = format!("{prefix}core/");
            let entries = core.range(own.clone()..);
            for (key, value) in entries.take_while(|(key, _)| key.starts_with(&own)) {
                let read = || {
                    let plain = barrier.decrypt_entry(key, value);
                    decode(key, &plain.map_err(|_| super::unknown_format(key))?)
                };
                if let Some(uuid) = key[prefix.len()..].strip_prefix(CHILDREN) {
                    let (row, child) = (read()?, format!("namespaces/{uuid}/"));
                    let [id, path] = ["id", "path"].map(|it| text(&row, it).to_owned());
                    if core.contains_key(&format!("{child}{SEAL}")) {
                        found.sealed.push(path);
                    } else if !namespaces.contains_key(&id) {
                        namespaces.insert(id.clone(), (child.clone(), path));
                        ahead.push((id, child));
                    }
                } else if table_name(key) == "mounts" {
                    let table = read()?;
                    rows.extend(list_rows(&table).iter().map(|it| (id.clone(), it.clone())));
                }
            }
        }
        for (stored_in, row) in &rows {
            // A table may have rows of other namespaces.
            let id = Some(text(row, "namespace_id")).filter(|it| !it.is_empty());
            let Some((prefix, namespace)) = namespaces.get(id.unwrap_or(stored_in)) else {
                continue;
            };
            let path = format!("{namespace}{}", text(row, "path"));
            match text(row, "type") {
                "kv" | "generic" => drop(found.by_path.insert(path, KvMount::new(prefix, row))),
                other => drop(found.others.insert(path, other.to_owned())),
            }
        }
        Ok(found)
    }
}
