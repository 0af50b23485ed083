//! Takes a server out of clients' reach by its configuration, see
//! [`crate::RaftSwitch::isolated`].
//!
//! The server listens on the loopback of its pod, which a port-forward reaches, and has the raw
//! endpoint. Each changed value has the old one in a comment, so that any process on any machine
//! can restore the text.

use std::fmt::Write;
use std::ops::Range;

use crate::config::hcl::{Object, Value, is_json};
use crate::{Result, bail};

const INSTEAD: &str = " /* until the child namespaces are moved, instead of ";
const END: &str = " */";
/// Stands for a value that was not set.
const NOTHING: &str = "nothing";
const RAW: &str = "raw_storage_endpoint";

/// True for a configuration that [`isolate`] made.
pub fn is_isolated(text: &str) -> bool {
    text.contains(INSTEAD)
}

/// Returns the configuration with its server out of clients' reach.
pub(crate) fn isolate(text: &str) -> Result<String> {
    if is_json(text) {
        bail!(
            "a configuration in JSON has no comments to keep the old values in: write it as HCL to move child namespaces"
        );
    }
    let body = Object::parse(text)?;
    let mut changes: Vec<(Range<usize>, String)> = Vec::new();
    let mut change = |value: &Value, to: &str| {
        let was = &text[value.span.clone()];
        changes.push((value.span.clone(), format!("{to}{INSTEAD}{was}{END}")));
    };
    for listener in body
        .blocks(&["listener"])
        .filter(|it| it.kind().eq_ignore_ascii_case("tcp"))
    {
        // Without an address it listens on the loopback already.
        if let (Some(value), Some(address)) = (
            listener.object.attribute("address"),
            listener.object.text("address"),
        ) {
            let port = address.rsplit_once(':').map_or("8200", |(_, port)| port);
            change(value, &format!("\"127.0.0.1:{port}\""));
        }
    }
    let raw = body.attribute(RAW);
    if let Some(raw) = raw {
        change(raw, "true");
    }
    let mut new = text.to_owned();
    changes.sort_by_key(|(span, _)| std::cmp::Reverse(span.start));
    for (span, to) in changes {
        new.replace_range(span, &to);
    }
    if raw.is_none() {
        if !new.ends_with('\n') {
            new.push('\n');
        }
        let _ = writeln!(new, "{RAW} = true{INSTEAD}{NOTHING}{END}");
    }
    Ok(new)
}

/// Returns the configuration as it was before [`isolate`]; any other is unchanged.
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

    const TEXT: &str = r#"ui = true
listener "tcp" {
  address = "[::]:8200" # for all
  cluster_address = "[::]:8201"
}
listener "unix" {
  address = "/run/bao.sock"
}
storage "raft" {
  path = "/data"
}"#;

    #[test]
    fn isolated_server_listens_on_loopback_and_has_raw_endpoint() {
        let new = isolate(TEXT).unwrap();
        assert!(is_isolated(&new) && !is_isolated(TEXT));
        let body = Object::parse(&new).unwrap();
        assert_eq!(body.text(RAW), Some("true"));
        let listeners = body.blocks(&["listener"]);
        let addresses: Vec<&str> = listeners
            .map(|it| it.object.text("address").unwrap())
            .collect();
        assert_eq!(addresses, ["127.0.0.1:8200", "/run/bao.sock"]);
        assert!(new.contains("[::]:8201"), "{new}");
    }

    #[test]
    fn isolated_configuration_can_be_restored() {
        for text in [
            format!("{TEXT}\n"),
            format!("{TEXT}\n{RAW} = false\n"),
            TEXT.replace(
                "  address = \"[::]:8200\" # for all",
                "\taddress = \"{{ GetPrivateIP }}:8300\"",
            ),
            format!(
                "{RAW} = false listener \"tcp\" {{ tls_disable = 1 address = \"[::]:8200\" }}\n"
            ),
        ] {
            let isolated = isolate(&text).unwrap();
            assert_ne!(isolated, text);
            let back = end_isolation(&isolated);
            assert_eq!(back.trim_end(), text.trim_end());
            assert_eq!(end_isolation(&text), text);
        }
    }
}
