//! Ends the isolation of a server, which a recorded run may have left: see [`crate::RaftSwitch::isolated`].
//!
//! Such a server listens on the loopback of its pod, and has the raw endpoint. Each changed value has
//! the old one in a comment.

const INSTEAD: &str = " /* until the child namespaces are moved, instead of ";
const END: &str = " */";
/// Stands for a value that was not set.
const NOTHING: &str = "nothing";

/// True for a configuration that keeps clients out.
pub fn is_isolated(text: &str) -> bool {
    text.contains(INSTEAD)
}

/// Returns the configuration as it was before its isolation; any other is unchanged.
pub fn end_isolation(text: &str) -> String {
    let mut text = text.to_owned();
    while let Some((before, rest)) = text.split_once(INSTEAD) {
        let (was, after) = rest.split_once(END).unwrap_or((rest, ""));
        text = if was == NOTHING {
            let line = before.rfind('\n').map_or(0, |at| at + 1);
            format!(
                "{}{}",
                &before[..line],
                after.strip_prefix('\n').unwrap_or(after)
            )
        } else {
            let value = before.rfind('=').map_or(0, |at| at + 1);
            format!("{} {was}{after}", &before[..value])
        };
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn isolated_configuration_is_restored() {
        let listener =
            |address: &str| format!("listener \"tcp\" {{ address = {address} }} # for all\n");
        let isolated = listener(
            r#""127.0.0.1:8200" /* until the child namespaces are moved, instead of "[::]:8200" */"#,
        ) + "raw_storage_endpoint = true /* until the child namespaces are moved, instead of nothing */\n";
        let before = listener(r#""[::]:8200""#);
        assert!(is_isolated(&isolated) && !is_isolated(&before));
        assert_eq!(end_isolation(&isolated), before);
        assert_eq!(end_isolation(&before), before);
    }
}
