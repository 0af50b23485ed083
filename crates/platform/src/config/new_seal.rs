//! The `seal` stanzas of a configuration on the way to another seal.

use std::fmt::Write;

use serde_json::Value;

use super::edits::{TextEdits, edit_json};
use super::hcl::{Block, Object, is_json, is_true};
use super::quote;
use super::seal::{SEAL, has_credentials, is_active};
use crate::{Error, NewSeal, Result, SealStage, ServerChange, TransitAccess};

/// The type of the seal that takes unseal shares.
pub const SHAMIR: &str = "shamir";
const RAW: &str = "raw_storage_endpoint";
/// The line that opens `sys/raw` while the data migrates to shares: only that repairs `core/shamir-kek`.
const RAW_LINE: &str = "raw_storage_endpoint = true # until baoctl has migrated the seal\n";

impl NewSeal {
    /// Returns the seal that takes unseal shares.
    pub fn shamir() -> Self {
        Self {
            kind: SHAMIR.to_owned(),
            stanza: String::new(),
            secret: None,
            variables: Vec::new(),
        }
    }

    /// Returns the seal in force of a configuration. Its stanza may hold a credential.
    pub fn in_force(text: &str) -> Result<Self> {
        let kind = list_seals(text)?.into_iter().find(|it| it.1);
        Ok(Self {
            kind: kind.map_or_else(|| SHAMIR.to_owned(), |it| it.0),
            stanza: write_stanzas(text, false)?,
            ..Self::shamir()
        })
    }

    /// Reads the only stanza of a text, in HCL or JSON. An error never quotes the text.
    pub fn parse(text: &str) -> Result<Self> {
        let text = text.replace("\r\n", "\n");
        let text = &text.replace('\r', "\n");
        let refuse = |why: &str| Err(Error::Refused(why.to_owned()));
        let body = Object::parse(text)?;
        let seals: Vec<Block<'_>> = body.blocks(&SEAL).filter(is_active).collect();
        let [seal] = &seals[..] else {
            return refuse("it needs exactly one `seal` stanza that is not disabled");
        };
        if body.blocks(&["plugin"]).next().is_some() {
            return refuse(
                "it has a `plugin` stanza: put that into the server's configuration first, with its program",
            );
        }
        if has_credentials(&body) {
            return refuse(
                "its seal has a credential as a value, which would reach the journal and Git. Write `env://NAME` or \
                 `file://PATH` in its place, or for a key or a certificate use the option that takes a path: see `baoctl docs migrate-seal`",
            );
        }
        Ok(Self {
            kind: seal.kind().to_owned(),
            stanza: write_stanza(text, seal, false),
            ..Self::shamir()
        })
    }

    /// Returns how a `transit` seal reaches its server; `None` for other seals.
    pub fn find_transit(&self) -> Option<TransitAccess> {
        let body = Object::parse(&self.stanza).ok()?;
        let seal = body.blocks(&SEAL).find(|it| it.kind() == "transit")?;
        let text = |name: &str| seal.object.text(name).unwrap_or_default().to_owned();
        Some(TransitAccess {
            address: text("address"),
            token: text("token"),
            ca_file: text("tls_ca_cert"),
            namespace: text("namespace"),
        })
    }
}

/// Returns a seal in HCL. One that was written so keeps its text.
fn write_stanza(text: &str, seal: &Block<'_>, is_disabled: bool) -> String {
    if !is_json(text) && !is_disabled {
        return format!("{}\n", &text[seal.span.clone()]);
    }
    let mut stanza = format!("seal {} {{\n", quote(seal.kind()));
    let options = seal.object.texts().filter(|it| it.0 != "disabled");
    for (name, value) in options.chain(is_disabled.then_some(("disabled", "true"))) {
        let _ = writeln!(stanza, "  {name} = {}", quote(value));
    }
    stanza + "}\n"
}

/// Returns the seals in force of a configuration, in HCL.
fn write_stanzas(text: &str, is_disabled: bool) -> Result<String> {
    let body = Object::parse(text)?;
    let seals = body.blocks(&SEAL).filter(is_active);
    Ok(seals
        .map(|it| write_stanza(text, &it, is_disabled))
        .collect())
}

/// Lists the types of the seals of a configuration, each with true if it is in force.
pub fn list_seals(text: &str) -> Result<Vec<(String, bool)>> {
    let body = Object::parse(text)?;
    let mut seals: Vec<_> = body
        .blocks(&SEAL)
        .map(|it| (it.kind().to_owned(), is_active(&it)))
        .collect();
    seals.sort();
    Ok(seals)
}

/// Returns the configuration `now` with the seals that a change makes of those in `before`.
///
/// Edits outside the seals stay. Without any, a rollback leads to `before`, byte for byte.
pub fn change_seals(now: &str, before: &str, change: &ServerChange) -> Result<String> {
    let closed = close_raw(now, before)?;
    let then = choose_seals(&closed, before, change)?;
    let seals = list_seals(&then)?;
    let leads_to_shares = change.is_migrating() && seals.iter().all(|it| !it.1);
    // Servers that have these seals without it need not restart for it.
    if !leads_to_shares || closed == now && list_seals(now)? == seals {
        return Ok(then);
    }
    if is_json(&then) {
        return edit_json(&then, |config| drop(config.insert(RAW.into(), true.into())));
    }
    Ok(then + RAW_LINE)
}

/// True if a configuration opens `sys/raw`, for a migration or for good.
pub fn has_raw_endpoint(text: &str) -> Result<bool> {
    Ok(text.contains(RAW_LINE) || Object::parse(text)?.text(RAW).is_some_and(is_true))
}

/// Returns a configuration that has `sys/raw` as it had `before`.
fn close_raw(now: &str, before: &str) -> Result<String> {
    if !is_json(now) {
        return Ok(now.replace(RAW_LINE, ""));
    }
    if !has_raw_endpoint(now)? || has_raw_endpoint(before)? {
        return Ok(now.to_owned());
    }
    let former = super::hcl::parse_json(before).unwrap_or_default();
    edit_json(now, |config| match former.get(RAW) {
        Some(value) => drop(config.insert(RAW.into(), value.clone())),
        None => drop(config.remove(RAW)),
    })
}

fn choose_seals(now: &str, before: &str, change: &ServerChange) -> Result<String> {
    let is_unedited = replace_seals(now, "")? == replace_seals(before, "")?;
    let stanzas = match &change.seal {
        None if is_unedited => return Ok(before.to_owned()),
        None if list_seals(now)? == list_seals(before)? => return Ok(now.to_owned()),
        None => write_stanzas(before, false)?,
        Some((new, SealStage::Forward)) => write_stanzas(before, true)? + &new.stanza,
        Some((new, SealStage::Done)) => new.stanza.clone(),
        Some((new, SealStage::Backward)) => {
            write_stanzas(&new.stanza, true)? + &write_stanzas(before, false)?
        }
    };
    replace_seals(now, &stanzas)
}

/// Replaces the seals of a configuration by these stanzas in HCL, at its end.
fn replace_seals(text: &str, stanzas: &str) -> Result<String> {
    let body = Object::parse(text)?;
    if is_json(text) {
        let new = Object::parse(stanzas)?;
        return edit_json(text, |config| {
            config.retain(|name, _| !name.eq_ignore_ascii_case(SEAL[0]));
            for seal in new.blocks(&SEAL) {
                let options = seal.object.texts();
                config.entry(SEAL[0]).or_insert(Value::Null)[seal.kind()] = options.collect();
            }
        });
    }
    let mut edits = TextEdits::new(text);
    for seal in body.blocks(&SEAL) {
        edits.remove(seal.span);
    }
    let new = format!("{}\n\n{stanzas}", edits.apply().trim_end());
    Ok(format!("{}\n", new.trim_end()))
}

#[cfg(test)]
mod tests {
    use super::*;

    const HCL: &str =
        "ui = true\nseal \"static\" { current_key = \"canary\" } # ours\nstorage \"raft\" {}\n";
    const JSON: &str =
        r#"{"seal": {"static": {"current_key": "canary"}}, "storage": {"raft": {}}}"#;

    fn change(stage: SealStage) -> ServerChange {
        let seal = NewSeal::parse("seal \"transit\" {\r\n  token = \"env://T\"\r}\r\n").unwrap();
        ServerChange {
            seal: Some((seal, stage)),
            ..ServerChange::default()
        }
    }

    #[test]
    fn old_seal_stays_disabled_until_the_data_has_the_new_one_and_returns_byte_for_byte() {
        for before in [HCL, JSON] {
            let mut now = before.to_owned();
            for (stage, expected) in [
                (
                    SealStage::Forward,
                    vec![("static", false), ("transit", true)],
                ),
                (SealStage::Done, vec![("transit", true)]),
                (
                    SealStage::Backward,
                    vec![("static", true), ("transit", false)],
                ),
            ] {
                now = change_seals(&now, before, &change(stage)).unwrap();
                let seals = list_seals(&now).unwrap();
                let seals: Vec<_> = seals.iter().map(|it| (&*it.0, it.1)).collect();
                assert_eq!(seals, expected, "{now}");
                assert_eq!(now.contains("canary"), stage != SealStage::Done);
                assert_eq!(change_seals(&now, before, &change(stage)).unwrap(), now);
            }
            assert_eq!(
                change_seals(&now, before, &ServerChange::default()).unwrap(),
                before
            );
        }
    }

    #[test]
    fn raw_endpoint_is_open_only_while_the_data_migrates_to_shares() {
        let to_shares = |stage| ServerChange {
            seal: Some((NewSeal::shamir(), stage)),
            ..ServerChange::default()
        };
        let closed = JSON.replacen('{', r#"{"raw_storage_endpoint": false, "#, 1);
        for before in [HCL, JSON, &closed] {
            let at = |now: &str, change| change_seals(now, before, &change).unwrap();
            let is_open = |text: &str| has_raw_endpoint(text).unwrap();
            let forward = at(before, to_shares(SealStage::Forward));
            assert!(is_open(&forward), "{forward}");
            assert_eq!(at(&forward, to_shares(SealStage::Forward)), forward);
            assert!(!is_open(&at(&forward, to_shares(SealStage::Done))));
            assert!(!is_open(&at(&forward, to_shares(SealStage::Backward))));
            assert!(!is_open(&at(before, change(SealStage::Forward))));
            assert_eq!(at(&forward, ServerChange::default()), before);
            // A run that has changed the seals without it continues.
            let without = close_raw(&forward, before).unwrap();
            assert_eq!(at(&without, to_shares(SealStage::Forward)), without);
        }
        let shares = "storage \"raft\" {}\n";
        let done = change_seals(shares, shares, &change(SealStage::Done)).unwrap();
        let back = change_seals(&done, shares, &change(SealStage::Backward)).unwrap();
        assert!(has_raw_endpoint(&back).unwrap());
    }

    #[test]
    fn edit_beside_the_seal_survives_a_rollback() {
        let done = change_seals(HCL, HCL, &change(SealStage::Done)).unwrap();
        let back = change_seals(
            &done.replace("true", "false"),
            HCL,
            &ServerChange::default(),
        )
        .unwrap();
        assert!(
            back.starts_with("ui = false") && back.contains("canary") && !back.contains("transit")
        );
    }

    #[test]
    fn file_with_a_credential_or_without_one_seal_is_refused_unquoted() {
        for text in [
            HCL,
            JSON,
            "ui = true",
            "seal \"a\" {}\nseal \"b\" {}",
            "seal \"canary",
        ] {
            assert!(
                !NewSeal::parse(text)
                    .unwrap_err()
                    .to_string()
                    .contains("canary")
            );
        }
    }
}
