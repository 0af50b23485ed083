//! The records of a versioned KV mount. Source: `builtin/logical/kv/types.proto` of OpenBao.

use std::collections::BTreeMap;

use jiff::Timestamp;
use prost::Message;
use serde_json::{Value, json};

/// An entry below `metadata/`.
#[derive(Message)]
pub struct SecretMetadata {
    #[prost(string, tag = "1")]
    pub path: String,
    #[prost(btree_map = "uint64, message", tag = "2")]
    pub versions: BTreeMap<u64, VersionMetadata>,
    #[prost(uint64, tag = "3")]
    pub current_version: u64,
    #[prost(uint64, tag = "4")]
    oldest_version: u64,
    #[prost(message, tag = "5")]
    created: Option<StoredTime>,
    #[prost(message, tag = "6")]
    updated: Option<StoredTime>,
    #[prost(uint32, tag = "7")]
    max_versions: u32,
    #[prost(bool, tag = "8")]
    cas_required: bool,
    #[prost(message, tag = "9")]
    delete_version_after: Option<StoredTime>,
    #[prost(btree_map = "string, string", tag = "10")]
    custom: BTreeMap<String, String>,
    #[prost(bool, tag = "400")]
    metadata_cas_required: bool,
    #[prost(uint64, tag = "401")]
    current_metadata_version: u64,
}

/// The state of one version.
#[derive(PartialEq, Message)]
pub struct VersionMetadata {
    #[prost(message, tag = "1")]
    created: Option<StoredTime>,
    #[prost(message, tag = "2")]
    deletion: Option<StoredTime>,
    #[prost(bool, tag = "3")]
    pub is_destroyed: bool,
}

/// An entry below `versions/`.
#[derive(Message)]
#[prost(skip_debug)]
pub(super) struct VersionData {
    #[prost(bytes, tag = "1")]
    pub json: Vec<u8>,
}

/// A point in time or a duration.
#[derive(Clone, Copy, PartialEq, Message)]
struct StoredTime {
    #[prost(int64, tag = "1")]
    seconds: i64,
    #[prost(int32, tag = "2")]
    nanoseconds: i32,
}

impl SecretMetadata {
    /// Returns it as the API's `metadata/PATH` does.
    pub fn describe(&self) -> Value {
        let versions = self.versions.iter();
        let versions: BTreeMap<_, _> = versions.map(|(key, it)| (key, it.describe())).collect();
        json!({
            "cas_required": self.cas_required,
            "created_time": format_time(self.created),
            "current_metadata_version": self.current_metadata_version,
            "current_version": self.current_version,
            "custom_metadata": self.find_custom(),
            "delete_version_after": format_duration(self.delete_version_after),
            "max_versions": self.max_versions,
            "metadata_cas_required": self.metadata_cas_required,
            "oldest_version": self.oldest_version,
            "updated_time": format_time(self.updated),
            "versions": versions,
        })
    }

    /// Returns the metadata that the API's `data/PATH` has for a version.
    pub fn describe_version(&self, number: u64, version: &VersionMetadata) -> Value {
        let mut described = version.describe();
        described["custom_metadata"] = json!(self.find_custom());
        described["version"] = json!(number);
        described
    }

    fn find_custom(&self) -> Option<&BTreeMap<String, String>> {
        Some(&self.custom).filter(|it| !it.is_empty())
    }
}

impl VersionMetadata {
    /// True if it is deleted at this time. With `delete_version_after`, its deletion may lie ahead.
    pub fn is_deleted(&self, now: Timestamp) -> bool {
        to_timestamp(self.deletion).is_some_and(|it| it < now)
    }

    fn describe(&self) -> Value {
        json!({
            "created_time": format_time(self.created),
            "deletion_time": format_time(self.deletion),
            "destroyed": self.is_destroyed,
        })
    }
}

fn to_timestamp(time: Option<StoredTime>) -> Option<Timestamp> {
    time.and_then(|it| Timestamp::new(it.seconds, it.nanoseconds).ok())
}

fn format_time(time: Option<StoredTime>) -> String {
    to_timestamp(time).map_or_else(String::new, |it| it.to_string())
}

/// Formats whole seconds as Go does, for example `1h0m5s`.
fn format_duration(duration: Option<StoredTime>) -> String {
    let all = duration.map_or(0, |it| it.seconds);
    match (all / 3600, all / 60 % 60, all % 60) {
        (0, 0, seconds) => format!("{seconds}s"),
        (0, minutes, seconds) => format!("{minutes}m{seconds}s"),
        (hours, minutes, seconds) => format!("{hours}h{minutes}m{seconds}s"),
    }
}
