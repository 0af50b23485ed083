//! The stanzas of a server that unseals or initialises itself, and the credentials in them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::ops::Range;

use similar::TextDiff;

use super::edits::{TextEdits, edit_json};
use super::hcl::{Block, Object, is_json, is_true};
use super::{find_external, quote};
use crate::Result;

pub(super) const SEAL: [&str; 1] = ["seal"];
pub const INITIALIZE: &str = "initialize";
/// The value that stands for a credential.
const HIDDEN: &str = "\"(hidden)\"";
/// Parts of the name of an option with a credential, also of one that no seal has yet.
const SECRET_PARTS: &str = "bytes cred json key pass private pwd salt secret token";
/// Last words of the names of options that only describe a credential or a key.
const PUBLIC_ENDS: &str = "alg algorithm arn dir endpoint file filename id label length name path \
                           prefix profile ring scopes size spec ttl type url version";
/// Options with a path, a name or a certificate. Source: the wrappers of go-kms-wrapping.
const PUBLIC_NAMES: &str = "ca_cert_bytes client_cert_bytes client_key credentials crypto_key";

/// True if the name of an option, or the form of its value, is that of a credential.
fn is_credential(name: &str, value: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let has = |list: &str, word| list.split(' ').any(|it| it == word);
    let is_public = has(PUBLIC_NAMES, name.trim_start_matches("tls_"))
        || has(PUBLIC_ENDS, name.rsplit('_').next().unwrap_or_default()) && name != "secret_id"
        || ["", "true", "false"].contains(&value);
    let is_secret = name.ends_with("pin") || SECRET_PARTS.split(' ').any(|it| name.contains(it));
    let has_password = reqwest::Url::parse(value).is_ok_and(|it| it.password().is_some());
    value.contains("PRIVATE KEY")
        || (is_secret && !is_public || has_password) && !is_reference(value)
}

/// True for a value that the server, Flux, a chart or a plugin of Argo CD fills in.
pub fn is_reference(value: &str) -> bool {
    let parts = ["env://", "file://", "${", "{{", "<path:"];
    parts.iter().any(|it| value.contains(it)) || value.starts_with('<') && value.ends_with('>')
}

/// True for a seal by which the server unseals itself.
pub(super) fn is_active(seal: &Block<'_>) -> bool {
    seal.kind() != "shamir" && !seal.object.text("disabled").is_some_and(is_true)
}

/// True if a seal has a credential itself as a value.
pub(super) fn has_credentials(body: &Object) -> bool {
    !list_credentials(body).is_empty()
}

/// True if two configurations have the same seals with the same options, however they are written.
pub fn have_same_seals(one: &str, other: &str) -> bool {
    let list = |text| {
        let body = Object::parse(text).ok()?;
        let seals = body.blocks(&SEAL).map(|it| {
            let options = it.object.texts();
            let options = options.map(|(name, value)| (name.to_owned(), value.to_owned()));
            (it.kind().to_owned(), options.collect::<BTreeMap<_, _>>())
        });
        Some(seals.collect::<BTreeSet<_>>())
    };
    list(one).is_some_and(|it| Some(it) == list(other))
}

/// Names the stanzas that bind the data to another system, or that initialise the server.
pub(super) fn list_stanzas(body: &Object) -> Vec<String> {
    let seals = body.blocks(&SEAL).filter(is_active);
    let others = seals.chain(body.blocks(&[INITIALIZE, "ha_storage"]));
    let others = others.map(|it| format!("{} {:?}", it.name.to_ascii_lowercase(), it.kind()));
    let plugins = list_seal_plugins(body).map(|it| {
        let label = it.labels.get(1).map(String::as_str);
        let name = it.object.text("name").or(label);
        format!("plugin \"kms\" {:?}", name.unwrap_or_default())
    });
    let storage = find_external(body).map(|it| format!("storage {:?}", it.kind()));
    others.chain(plugins).chain(storage).collect()
}

fn list_seal_plugins(body: &Object) -> impl Iterator<Item = Block<'_>> {
    body.blocks(&["plugin"]).filter(|it| it.kind() == "kms")
}

/// Removes `initialize`: each empty member would become a cluster of its own by it.
pub fn remove_initialize(text: &str) -> Result<String> {
    let body = Object::parse(text)?;
    if is_json(text) && body.has_item(INITIALIZE) {
        return edit_json(text, |config| {
            config.retain(|name, _| !name.eq_ignore_ascii_case(INITIALIZE));
        });
    }
    let (mut new, mut from) = (String::new(), 0);
    for item in body.items(INITIALIZE) {
        new.push_str(&text[from..item.span.start]);
        from = text.len() - text[item.span.end..].trim_start().len();
        if from == text.len() {
            return Ok(format!("{}\n", new.trim_end()));
        }
    }
    Ok(new + &text[from..])
}

/// Lists the places of those values in seals that are a credential itself.
fn list_credentials(body: &Object) -> Vec<&Range<usize>> {
    let options = body.blocks(&SEAL).flat_map(|it| it.object.placed_texts());
    let found = options.filter(|(name, value, _)| is_credential(name, value));
    found.map(|(_, _, place)| place).collect()
}

/// Replaces the credentials of seals, and the requests of `initialize`, which often have passwords.
pub fn hide_credentials(text: &str) -> String {
    let Ok(body) = Object::parse(text) else {
        return "(a configuration that cannot be parsed)\n".to_owned();
    };
    let mut edits = TextEdits::new(text);
    for place in list_credentials(&body) {
        edits.replace(place, HIDDEN);
    }
    for item in body.items(INITIALIZE) {
        edits.replace(&item.value.span, "{}");
    }
    // A connection string is a credential, also in a comment.
    if let Some(storage) = find_external(&body) {
        edits.replace(storage.body, "{}");
    }
    edits.apply()
}

/// Returns a configuration as a journal may keep it: without credentials and `initialize`.
pub fn to_record(text: &str) -> String {
    remove_initialize(text).map_or_else(|_| text.to_owned(), |it| hide_credentials(&it))
}

/// Returns the configuration of a record, with the credentials that the `live` one has.
pub fn from_record(recorded: &str, live: &str) -> Result<String> {
    if to_record(live) == recorded {
        return Ok(live.to_owned());
    }
    if !recorded.contains(HIDDEN) {
        return Ok(recorded.to_owned());
    }
    let (before, now) = (Object::parse(recorded)?, Object::parse(live)?);
    let mut edits = TextEdits::new(recorded);
    for seal in before.blocks(&SEAL) {
        let same = now.blocks(&SEAL).find(|it| it.kind() == seal.kind());
        for (name, _, place) in seal.object.placed_texts() {
            if recorded[place.clone()] == *HIDDEN {
                // Without it the server takes the credential from its environment, as it does now.
                let value = same.and_then(|it| it.object.attribute(name));
                edits.replace(place, value.map_or("\"\"", |it| &live[it.span.clone()]));
            }
        }
    }
    Ok(edits.apply())
}

/// Returns the difference of two configurations without credentials, with `context` lines around each change.
pub fn diff(old: &str, new: &str, names: [&str; 2], context: usize) -> String {
    let (old, new) = (hide_credentials(old), hide_credentials(new));
    TextDiff::from_lines(&old, &new)
        .unified_diff()
        .context_radius(context)
        .header(names[0], names[1])
        .to_string()
}

/// Returns in HCL what another server needs of a configuration to use the same seal.
pub fn copy_stanzas(text: &str) -> Result<String> {
    let (body, mut copy) = (Object::parse(text)?, String::new());
    let write = |(name, value): (&str, &str)| format!("{name} = {}\n", quote(value));
    // A server exits if its `plugin_directory` does not exist, as on an empty data volume.
    if list_seal_plugins(&body).next().is_some() {
        let options = body.texts().filter(|it| it.0.starts_with("plugin_"));
        copy.extend(options.map(write));
    }
    for block in body.blocks(&SEAL).chain(list_seal_plugins(&body)) {
        if is_json(text) {
            let labels: Vec<String> = block.labels.iter().map(|it| quote(it)).collect();
            let options: String = block.object.texts().map(write).collect();
            let _ = writeln!(copy, "{} {} {{\n{options}}}", block.name, labels.join(" "));
        } else {
            let _ = writeln!(copy, "{}", &text[block.span.clone()]);
        }
    }
    Ok(copy)
}

#[cfg(test)]
mod tests {
    use super::*;

    const HCL: &str = r#"storage "file" { path = "/d" }

initialize "admin" {
  request "user" { data = { password = "canary" } }
}

seal "transit" {
  address = "https://transit:8200"
  token = "s.canary"
  key_name = "unseal"
}
seal "static" {
  disabled = "true"
  current_key = "env://KEY"
}
plugin "kms" "awskms" { command = "aws" }
plugin "secret" "other" {}
plugin_directory = "/plugins"
initialize "last" {}
"#;
    const JSON: &str = r#"{"storage": {"file": {"path": "/d"}}, "plugin_directory": "/plugins",
        "initialize": [{"admin": {"request": [{"user": {"data": {"password": "canary"}}}]}}],
        "seal": {"transit": {"address": "https://transit:8200", "token": "s.canary"}},
        "plugin": {"kms": {"awskms": {"command": "aws"}}}}"#;

    fn stanzas(text: &str) -> Vec<String> {
        list_stanzas(&Object::parse(text).unwrap())
    }

    #[test]
    fn initialize_is_removed_and_the_seal_stays() {
        for text in [HCL, JSON] {
            assert!(stanzas(text).contains(&"initialize \"admin\"".to_owned()));
            let new = remove_initialize(text).unwrap();
            assert_eq!(
                stanzas(&new),
                ["seal \"transit\"", "plugin \"kms\" \"awskms\""]
            );
            assert!(new.contains("s.canary") && !new.contains("password"));
            assert_eq!(remove_initialize(&new).unwrap(), new);
        }
        let new = remove_initialize(HCL).unwrap();
        assert!(
            new.contains("}\n\nseal \"transit\"") && new.ends_with("\"/plugins\"\n"),
            "{new}"
        );
    }

    #[test]
    fn plugin_directory_is_copied_only_for_the_plugin_of_a_seal() {
        assert!(copy_stanzas(HCL).unwrap().contains("plugin_directory"));
        assert_eq!(copy_stanzas("plugin_directory = \"/p\"").unwrap(), "");
    }

    #[test]
    fn no_diff_and_no_record_has_a_credential() {
        for text in [HCL, JSON] {
            let switched = remove_initialize(text)
                .unwrap()
                .replace("\"file\"", "\"raft\"");
            let (shown, recorded) = (diff(text, &switched, ["a", "b"], 99), to_record(text));
            assert!(shown.contains("https://transit:8200") && shown.contains(INITIALIZE));
            assert!(!(shown + &recorded).contains("canary"));
            assert_eq!(from_record(&recorded, text).unwrap(), text);
            let rotated = switched.replace("s.canary", "s.newer");
            assert_eq!(
                from_record(&recorded, &rotated).unwrap(),
                rotated.replace("\"raft\"", "\"file\"")
            );
        }
        assert!(hide_credentials(HCL).contains("env://KEY"));
    }

    #[test]
    fn credential_is_known_by_its_name_or_its_form_also_in_a_new_option() {
        let names = "access_key access_secret api_keys application_key_pair bearer_token cert_bytes \
                     cert_password client_key_bytes client_secret credentials_json current_key key pin \
                     previous_key secret_key session_token tls_client_key_bytes token \
                     TOKEN apiKey passphrase secret_id pkcs12_bytes private_key_pem hsm_pin";
        let by_name = names.split(' ').map(|it| format!("{it} = \"/canary\""));
        let by_form = [
            "tls_client_key = \"-----BEGIN EC PRIVATE KEY-----\\ncanary\"",
            "identity = <<EOT\n-----BEGIN PRIVATE KEY-----\ncanary\nEOT",
            "address = \"https://bao:canary@transit:8200\"",
        ];
        for option in by_name.chain(by_form.map(str::to_owned)) {
            let text = format!("seal \"any\" {{\n  {option}\n}}\n");
            assert!(has_credentials(&Object::parse(&text).unwrap()), "{option}");
            let recorded = to_record(&text);
            assert!(!recorded.contains("canary"), "{option}");
            let live = format!("ui = true\n{text}");
            assert_eq!(from_record(&recorded, &live).unwrap(), text);
        }
    }

    #[test]
    fn names_paths_certificates_and_references_are_no_credentials() {
        let names = "ca_cert_bytes cert_path client_cert_bytes client_id client_key credentials \
                     credentials_scopes credentials_type crypto_key current_key_id key_id key_id_prefix \
                     key_label key_name key_path key_ring kms_key_id shared_creds_filename \
                     shared_creds_profile tls_ca_cert_bytes tls_client_cert_bytes tls_client_key \
                     token_label web_identity_token_file";
        for name in names.split(' ') {
            assert!(!is_credential(name, "some/thing"), "{name}");
        }
        assert!(!is_credential("auth_type_api_key", "true"));
        assert!(!is_credential("credentials_json", "${GCP}"));
        assert!(!is_credential("endpoint", "kmip.example:5696"));
    }

    #[test]
    fn only_a_whole_placeholder_in_angle_brackets_is_a_reference() {
        assert!(is_reference("<token>") && is_reference("s.<path:kv/bao#token>"));
        assert!(!is_reference("pa<ss") && !is_reference("<pass"));
    }

    #[test]
    fn copy_has_the_seal_with_its_plugin_and_nothing_else() {
        for text in [HCL, JSON] {
            let copy = copy_stanzas(text).unwrap();
            assert_eq!(
                stanzas(&copy),
                ["seal \"transit\"", "plugin \"kms\" \"awskms\""]
            );
            assert!(copy.contains("s.canary") && copy.contains("/plugins"));
            assert!(!copy.contains("other") && !copy.contains("storage"));
        }
    }
}
