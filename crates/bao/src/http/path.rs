//! Encodes storage keys and API paths in URLs.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};

/// Everything except the unreserved characters of RFC 3986 and the slash between segments.
const SEGMENTS: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~')
    .remove(b'/');

/// Percent-encodes each segment of `path` and keeps the slashes.
pub(super) fn encode(path: &str) -> String {
    utf8_percent_encode(path, SEGMENTS).to_string()
}

#[cfg(test)]
mod tests {
    use super::encode;

    #[test]
    fn path_is_percent_encoded_except_for_slashes() {
        assert_eq!(
            encode("logical/5f-3a/weird name?x#y%z+é"),
            "logical/5f-3a/weird%20name%3Fx%23y%25z%2B%C3%A9"
        );
        assert_eq!(encode("core/raft/tls"), "core/raft/tls");
        assert_eq!(encode("a_b.c~d-e"), "a_b.c~d-e");
    }
}
