//! Encodes and decodes the contents of one file: `{"Value":"<base64>"}`.
//!
//! Source: `physical/file/file.go` of OpenBao (`fileEntry`), written and read with Go's
//! `encoding/json`.

use std::borrow::Cow;
use std::fmt;

use base64_simd::STANDARD;
use serde::de::{Deserializer, IgnoredAny, MapAccess, Visitor};

use crate::error::DataFileProblem;

const HEAD: &[u8] = b"{\"Value\":\"";
const TAIL: &[u8] = b"\"}\n";

/// Encodes a value as file storage writes it.
pub fn encode(value: &[u8]) -> Vec<u8> {
    let mut file = HEAD.to_vec();
    STANDARD.encode_append(value, &mut file);
    file.extend_from_slice(TAIL);
    file
}

/// Appends the value in `file` to `into`.
///
/// Accepts exactly what the server's decoder accepts: unknown fields, any letter case, the last of
/// several values, null, and anything after the object.
pub fn decode(file: &[u8], into: &mut Vec<u8>) -> Result<(), DataFileProblem> {
    let start = into.len();
    let text = file.strip_prefix(HEAD);
    if let Some(text) = text.and_then(|rest| rest.strip_suffix(TAIL)) {
        if STANDARD.decode_append(text, into).is_ok() {
            return Ok(());
        }
        into.truncate(start);
    }
    let mut parser = serde_json::Deserializer::from_slice(file);
    let value = parser.deserialize_map(GoEntry);
    let value = value.map_err(|error| DataFileProblem::NotAnEntry {
        offset: offset_of(file, error.line(), error.column()),
        reason: error.to_string(),
    })?;
    let mut text = value.into_bytes();
    text.retain(|byte| !matches!(byte, b'\r' | b'\n'));
    let is_odd = |byte: &u8| !byte.is_ascii_alphanumeric() && !b"+/=".contains(byte);
    let odd = text.iter().position(is_odd);
    let decoded = match odd {
        None if text.len().is_multiple_of(4) => base64_simd::forgiving_decode_to_vec(&text).ok(),
        _ => None,
    };
    let Some(decoded) = decoded else {
        return Err(DataFileProblem::NotAnEntry {
            offset: if file.starts_with(HEAD) {
                HEAD.len() + odd.unwrap_or(text.len())
            } else {
                0
            },
            reason: "the value is not base64".to_owned(),
        });
    };
    into.extend_from_slice(&decoded);
    Ok(())
}

/// True for the file of a migration lock that `bao operator migrate` wrote. That of a run names it.
pub fn is_foreign_lock(file: &[u8]) -> bool {
    let mut value = Vec::new();
    let lock = decode(file, &mut value).ok();
    let lock = lock.and_then(|()| serde_json::from_slice::<serde_json::Value>(&value).ok());
    lock.is_some_and(|it| it.get("start").is_some() && it.get("run").is_none())
}

fn offset_of(file: &[u8], line: usize, column: usize) -> usize {
    let lines = file.split_inclusive(|byte| *byte == b'\n');
    let before: usize = lines.take(line.saturating_sub(1)).map(<[u8]>::len).sum();
    (before + column.saturating_sub(1)).min(file.len())
}

/// Reads the text of the field `Value`, as Go does.
struct GoEntry;

impl<'de> Visitor<'de> for GoEntry {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with a base64 `Value`")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut value = None;
        while let Some(field) = map.next_key::<Cow<'de, str>>()? {
            if field.eq_ignore_ascii_case("Value") {
                value = Some(map.next_value::<Option<String>>()?.unwrap_or_default());
            } else {
                map.next_value::<IgnoredAny>()?;
            }
        }
        value.ok_or_else(|| serde::de::Error::missing_field("Value"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn value(file: &str) -> Result<Vec<u8>, DataFileProblem> {
        let mut value = Vec::new();
        decode(file.as_bytes(), &mut value).map(|()| value)
    }

    #[test]
    fn data_files_are_decoded_like_the_server_does() {
        assert_eq!(value("{\"Value\":\"aGk=\"}\n").unwrap(), b"hi");
        assert_eq!(value("{\"Key\":\"k\",\"Value\":\"aGk=\"}").unwrap(), b"hi");
        assert_eq!(value("{\"value\":\"aGk=\"}").unwrap(), b"hi");
        assert_eq!(value("{\"Value\":\"\",\"Value\":\"aGk=\"}").unwrap(), b"hi");
        assert_eq!(value("{\"Value\":\"aG\\nk=\"}").unwrap(), b"hi");
        assert_eq!(
            value("{\"Value\":\"aGl=\"}").unwrap(),
            b"hi",
            "Go ignores trailing bits"
        );
        assert_eq!(value("{\"Value\":\"aGk=\"}\ntrailing").unwrap(), b"hi");
        assert_eq!(value("{\"Value\":null}").unwrap(), b"");
        assert_eq!(value("{\"Value\":\"\"}\n").unwrap(), b"");
    }

    #[test]
    fn invalid_data_files_are_refused_with_the_offset() {
        let torn = value("{\"Value\":\"aGk").unwrap_err();
        assert!(torn.to_string().contains("byte 12 of the file"), "{torn}");
        let odd = value("{\"Value\":\"aG!=\"}\n").unwrap_err();
        assert!(
            odd.to_string()
                .contains("byte 12 of the file: the value is not base64"),
            "{odd}"
        );
        for file in [
            "{}",
            "[]",
            "x",
            "{\"Value\":\"aGk\"}",
            "{\"Value\":\" aGk=\"}",
            "{\"Value\":7}",
        ] {
            assert!(value(file).is_err(), "{file}");
        }
    }

    proptest::proptest! {
        #[test]
        fn any_data_file_has_its_value_or_is_refused(bytes: Vec<u8>, at: proptest::sample::Index, byte: u8) {
            let (mut file, mut value) = (encode(&bytes), Vec::new());
            decode(&file, &mut value).unwrap();
            assert_eq!(value, bytes);
            let at = at.index(file.len());
            file[at] = byte;
            if let Err(DataFileProblem::NotAnEntry { offset, .. }) = decode(&file, &mut value) {
                assert!(offset <= file.len());
            }
        }
    }

    #[test]
    fn data_files_are_encoded_like_the_server_does() {
        assert_eq!(encode(b"hi"), b"{\"Value\":\"aGk=\"}\n");
    }
}
