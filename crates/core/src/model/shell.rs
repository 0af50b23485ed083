//! Commands that people copy into a shell.

use std::borrow::Cow;

/// Quotes a value if a shell would not take it as one word.
pub fn quote(value: &str) -> String {
    shlex::try_quote(value).map_or_else(|_| value.to_owned(), Cow::into_owned)
}

/// Returns `sudo ` if this process was started with it: the files of its runs belong to root.
pub(super) fn sudo() -> &'static str {
    std::env::var_os("SUDO_USER").map_or("", |_| "sudo ")
}

/// Returns the start of a `kubectl` command on a namespace.
pub fn kubectl(context: &str, namespace: &str) -> String {
    format!("kubectl --context {} -n {namespace}", quote(context))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_value_is_one_shell_word() {
        assert_eq!(quote("prod-1"), "prod-1");
        assert_eq!(
            quote("arn:aws:eks:eu:1:cluster/x"),
            "arn:aws:eks:eu:1:cluster/x"
        );
        assert_eq!(quote("my dir"), "'my dir'");
        assert_eq!(quote("it's"), "\"it's\"");
    }
}
