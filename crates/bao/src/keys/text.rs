//! Reads unseal shares and a token from the texts that `bao`, `vault`, the web UI and people write.
//!
//! JSON and lines both become labelled values. The label says what a value is, or else its shape.

use secrecy::SecretString;
use serde_json::Value;
use zeroize::Zeroizing;

use super::{Keys, decode_share};

const NO_SHARE: &str = "found no unseal share. baoctl reads the output of `bao operator init` in any format, the \
                                   download of the web UI, `NAME=VALUE` lines, or one share on each line";

/// Words of a label of shares, besides numbers. One of the first four is in it.
const SHARE_WORDS: [&str; 14] = [
    "key", "keys", "share", "shares", "unseal", "recovery", "master", "b", "base", "hex", "bao",
    "openbao", "vault", "export",
];
/// Words of a label that has something else than the token itself.
const NO_TOKEN_WORDS: [&str; 6] = ["accessor", "ttl", "file", "path", "duration", "policies"];
/// The beginnings of service tokens and batch tokens.
const TOKEN_PREFIXES: [&str; 4] = ["s.", "b.", "hvs.", "hvb."];
/// Characters of a share, from one in base64 that is cut off to one in hex that is too long.
const SHARE_LENGTH: std::ops::RangeInclusive<usize> = 40..=70;
/// Least characters of a share that is encrypted with PGP.
const ENCRYPTED_LENGTH: usize = 200;

/// A value with the words of its label, in lower case and without numbers.
struct Labelled {
    label: Vec<String>,
    value: Zeroizing<String>,
}

/// Decodes UTF-8, UTF-16 and single-byte encodings. Drops colours and invisible characters.
pub(super) fn decode(bytes: &[u8]) -> Zeroizing<String> {
    let text = Zeroizing::new(encoding_rs::UTF_8.decode(bytes).0.into_owned());
    // Without its zeros, UTF-16 that lacks a byte order mark reads as ASCII.
    let visible = text.chars().filter_map(|it| match it {
        '\u{feff}' | '\u{200b}'..='\u{200f}' | '\u{2060}' | '\0' => None,
        '\u{a0}' | '\u{fffd}' => Some(' '),
        it => Some(it),
    });
    let visible: Zeroizing<String> = Zeroizing::new(visible.collect());
    Zeroizing::new(console::strip_ansi_codes(&visible).into_owned())
}

/// Reads the keys of a text. The error never quotes it.
pub(super) fn parse(text: &str, needs_share: bool) -> Result<Keys, String> {
    if text.contains("ENC[AES256_GCM") {
        return Err("it is encrypted with SOPS: use --keys-command 'sops -d FILE'".to_owned());
    }
    let locks = [
        "BEGIN PGP MESSAGE",
        "AGE ENCRYPTED",
        "age-encryption.org",
        "$ANSIBLE_VAULT",
    ];
    if locks.iter().any(|it| text.contains(it)) {
        return Err("it is encrypted: name a command that decrypts it with --keys-command".into());
    }
    let mut values = Vec::new();
    match find_json(text) {
        Some(start) => read_json(text, start, &mut values)?,
        None => read_lines(text, &mut values),
    }
    let shares = choose_shares(&values);
    let token = choose_token(&values);
    // The checks say how many a server needs.
    if shares.is_empty() && (needs_share || token.is_empty()) && !text.contains("unseal_keys_b64") {
        return Err(NO_SHARE.to_owned());
    }
    let token = token.into();
    Ok(Keys { shares, token })
}

/// Returns the first byte of JSON. Messages of `kubectl exec` or `ssh` may stand before it.
fn find_json(text: &str) -> Option<usize> {
    let mut start = 0;
    for line in text.split_inclusive('\n') {
        let packed = || text[start..].chars().filter(|it| !it.is_whitespace());
        let is_first = text[..start].trim().is_empty();
        if line.starts_with('{') || is_first && line.trim_start().starts_with(['{', '[']) {
            // `[prod]` is the section of an INI file.
            return (packed().nth(1) == Some('"') || packed().next() == Some('{')).then_some(start);
        }
        start += line.len();
    }
    None
}

fn read_json(text: &str, start: usize, values: &mut Vec<Labelled>) -> Result<(), String> {
    let mut documents = serde_json::Deserializer::from_str(&text[start..]).into_iter();
    let document = documents.next().transpose().map_err(|error| {
        let line = text[..start].matches('\n').count() + error.line();
        let error = error.to_string();
        let problem = error.split(" at line ").next().unwrap_or_default();
        format!(
            "line {line} is no valid JSON, as `bao operator init -format=json` prints it: {problem}"
        )
    })?;
    flatten(document.unwrap_or_default(), &[], values);
    Ok(())
}

fn flatten(value: Value, label: &[String], values: &mut Vec<Labelled>) {
    match value {
        Value::String(text) => {
            for line in Zeroizing::new(text).lines() {
                add(label, line, values);
            }
        }
        Value::Array(items) => items.into_iter().for_each(|it| flatten(it, label, values)),
        Value::Object(fields) => {
            for (name, value) in fields {
                flatten(value, &split_label(&name), values);
            }
        }
        _ => {}
    }
}

/// Reads `label: value`, `label=value`, and lines without a label.
fn read_lines(text: &str, values: &mut Vec<Labelled>) {
    let mut heading = Vec::new();
    for line in text.split(['\n', '\r']).map(str::trim) {
        let line = line.split(" #").next().unwrap_or_default();
        if line.starts_with('#') || line.starts_with("//") && line.contains(' ') {
            continue;
        }
        // Base64 ends with `=`, which then separates nothing.
        let pair = line.split_once([':', '=']);
        match pair.filter(|(label, _)| !split_words(label).any(is_share_shaped)) {
            Some((label, value)) => {
                let label = split_label(label);
                add(&label, value, values);
                let is_heading = split_words(value).next().is_none();
                heading = if is_heading { label } else { Vec::new() };
            }
            None if line.starts_with("- ") || split_words(line).count() == 1 => {
                add(&heading, line, values);
            }
            None => add(&[], line, values),
        }
    }
}

/// Adds the shares and tokens of a value. A short one stays whole: it may be a damaged share.
fn add(label: &[String], value: &str, values: &mut Vec<Labelled>) {
    let words: Vec<&str> = split_words(value).collect();
    let is_secret = |it: &&str| is_share_shaped(it) || is_token_shaped(it);
    let mut found: Vec<&str> = words.iter().copied().filter(is_secret).collect();
    if found.is_empty() {
        match words[..] {
            [word] if word.parse::<u8>().is_err() && word != "null" => found.push(word),
            [_, _] if SHARE_LENGTH.contains(&value.trim().len()) => found.push(value.trim()),
            _ => {}
        }
    }
    values.extend(found.into_iter().map(|it| Labelled {
        label: label.to_vec(),
        value: Zeroizing::new(it.to_owned()),
    }));
}

/// Splits a text at blanks, quotes and the marks of lists and tables.
fn split_words(text: &str) -> impl Iterator<Item = &str> {
    let is_gap = |it: char| it.is_whitespace() || ",;\"'`“”„‘’[]()<>|*".contains(it);
    let words = text.split(is_gap).map(|it| it.trim_end_matches('.'));
    words.filter(|it| it.chars().any(char::is_alphanumeric))
}

/// Splits a label such as `unsealKeysB64` or `Unseal Key 1` into words.
fn split_label(label: &str) -> Vec<String> {
    let (mut spaced, mut last) = (String::new(), ' ');
    for it in label.chars() {
        if it.is_uppercase() && last.is_lowercase() || !it.is_alphabetic() {
            spaced.push(' ');
        }
        spaced.extend(it.to_lowercase().filter(|it| it.is_alphabetic()));
        last = it;
    }
    spaced.split_whitespace().map(str::to_owned).collect()
}

/// True for a word that is as long as a share, with at most one character that no share has.
fn is_share_shaped(word: &str) -> bool {
    let is_odd = |it: &char| !it.is_ascii_alphanumeric() && !"+/=".contains(*it);
    (SHARE_LENGTH.contains(&word.len()) || word.len() >= ENCRYPTED_LENGTH)
        && word.chars().filter(is_odd).count() <= 1
        && word.contains(|it: char| it.is_ascii_digit() || it.is_ascii_uppercase())
        && !word.trim_end_matches('=').contains('=')
        && !is_token_shaped(word)
}

fn is_token_shaped(word: &str) -> bool {
    word.len() > 20 && TOKEN_PREFIXES.iter().any(|it| word.starts_with(it))
}

impl Labelled {
    fn has(&self, words: &[&str]) -> bool {
        self.label.iter().any(|it| words.contains(&it.as_str()))
    }

    /// True if its label names shares and nothing else.
    fn is_named_share(&self) -> bool {
        let is_known = |it: &String| SHARE_WORDS.contains(&it.as_str());
        self.has(&SHARE_WORDS[..4]) && self.label.iter().all(is_known)
    }

    /// True for the bytes of one share of several: other secrets hardly have that length.
    fn is_one_of_several(&self) -> bool {
        decode_share(&self.value.as_str().into()).is_some_and(|it| it.len() == 33)
    }
}

fn choose_shares(values: &[Labelled]) -> Vec<SecretString> {
    let has_named = values.iter().any(Labelled::is_named_share);
    let is_share = |it: &&Labelled| {
        let is_shaped = !it.has(&["token"]) && is_share_shaped(&it.value);
        it.is_named_share() && !is_token_shaped(&it.value)
            || is_shaped && (!has_named || it.is_one_of_several())
    };
    let mut shares: Vec<&Labelled> = values.iter().filter(is_share).collect();
    // Recovery keys become the unseal keys when a seal is migrated to Shamir. Servers print each
    // share in base64 and in hex.
    let preferred: [fn(&&Labelled) -> bool; 2] = [
        |it| !it.has(&["recovery"]),
        |it| it.is_named_share() && it.has(&["b", "base"]),
    ];
    for is_preferred in preferred {
        if shares.iter().any(is_preferred) {
            shares.retain(is_preferred);
        }
    }
    shares.iter().map(|it| it.value.as_str().into()).collect()
}

/// Returns the root token, or else another one; empty without any.
fn choose_token(values: &[Labelled]) -> &str {
    let rank = |it: &Labelled| {
        let is_ours = |word: &String| {
            ["initial", "root", "token"].contains(&word.as_str())
                || SHARE_WORDS[10..].contains(&word.as_str())
        };
        let is_named = it.has(&["token"]) && it.label.iter().all(is_ours);
        let is_shaped = is_token_shaped(&it.value) && !it.has(&NO_TOKEN_WORDS);
        (is_named || is_shaped).then(|| (!it.has(&["root"]), !is_named))
    };
    let tokens = values.iter().filter_map(|it| Some((rank(it)?, it)));
    let first = tokens.min_by_key(|it| it.0);
    first.map_or("", |it| it.1.value.as_str())
}
