//! A number with its noun.

use std::fmt::Display;

/// Returns `1 share` or `2 shares`. The noun is a singular whose plural is regular.
pub fn counted(number: impl Display, noun: &str) -> String {
    let number = number.to_string();
    let is_after_consonant = |stem: &&str| !stem.ends_with(['a', 'e', 'o']);
    match noun.strip_suffix('y').filter(is_after_consonant) {
        _ if number == "1" => format!("1 {noun}"),
        Some(stem) => format!("{number} {stem}ies"),
        None => format!("{number} {noun}s"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn noun_follows_its_number() {
        assert_eq!(counted(1, "auth method"), "1 auth method");
        assert_eq!(counted(0, "share"), "0 shares");
        assert_eq!(counted(2, "policy"), "2 policies");
        assert_eq!(counted(2, "public key"), "2 public keys");
    }
}
