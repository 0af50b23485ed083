//! Reads unseal shares and a token from the texts that `bao`, `vault`, the web UI and people write.
//!
//! JSON and lines both become labelled values. The label says what a value is, or else its shape.

mod choice;

use std::ops::RangeInclusive;

use serde_json::Value;
use zeroize::Zeroizing;

use self::choice::{choose_shares, choose_token};
use super::Keys;
use super::manifest::{Field, read_fields};

const NO_SHARE: &str = "found no unseal share. baoctl reads the output of `bao operator init` in any format, the \
                                   download of the web UI, a Secret as `kubectl` prints it, `NAME=VALUE` lines, or one share on each line";

/// The beginnings of service tokens and batch tokens.
const TOKEN_PREFIXES: [&str; 4] = ["s.", "b.", "hvs.", "hvb."];
/// Characters of a share, from one in base64 that is cut off to one in hex that is too long.
const SHARE_LENGTH: RangeInclusive<usize> = 40..=70;
/// Least characters of a share that is encrypted with PGP.
const ENCRYPTED_LENGTH: usize = 200;

/// A value with the words of its label, in lower case and without numbers.
struct Labelled {
    label: Vec<String>,
    value: Zeroizing<String>,
    /// The numbers of its line, or of the first and the last line of its JSON.
    lines: RangeInclusive<usize>,
    /// True for the first of a list, as in `Key 1`.
    is_first: bool,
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
        "encryptedData",
    ];
    if locks.iter().any(|it| text.contains(it)) {
        return Err("it is encrypted: name a command that decrypts it with --keys-command".into());
    }
    let values = match read_fields(text) {
        Some(fields) => read_secret(fields),
        None => read_text(text, &[])?,
    };
    let shares = choose_shares(&values)?;
    let token = choose_token(&values);
    // The checks say how many a server needs.
    if shares.is_empty() && (needs_share || token.is_empty()) && !text.contains("unseal_keys_b64") {
        return Err(NO_SHARE.to_owned());
    }
    let token = token.into();
    Ok(Keys { shares, token })
}

/// Reads the fields of a Secret, whatever they are called. Its other fields may look like shares.
fn read_secret(fields: Vec<Field>) -> Vec<Labelled> {
    let read = |(name, text): Field| read_text(&text, &split_label(&name)).unwrap_or_default();
    let fields = fields.into_iter().filter(|it| !it.1.contains("-----BEGIN"));
    let mut values: Vec<Labelled> = fields.flat_map(read).collect();
    let length = if values.iter().any(Labelled::is_one_of_several) {
        33
    } else {
        32
    };
    values.retain_mut(|it| {
        // Its lines are not those of the file.
        it.is_first = false;
        let has_length = it.decode().is_some_and(|it| it.len() == length);
        has_length || it.is_named_share() || it.has(&["token"]) || is_token_shaped(&it.value)
    });
    values
}

/// Reads JSON or lines. `label` is that of values without one of their own.
fn read_text(text: &str, label: &[String]) -> Result<Vec<Labelled>, String> {
    let mut values = Vec::new();
    let Some(start) = find_json(text) else {
        read_lines(text, 1, label, &mut values);
        return Ok(values);
    };
    // Around JSON stand messages, or the shares of another rotation.
    let read_named = |part: &str, line: usize| {
        let mut found = Vec::new();
        read_lines(part, line, &[], &mut found);
        found.into_iter().filter(Labelled::is_named_share)
    };
    values.extend(read_named(&text[..start], 1));
    let mut end = read_json(text, start, label, &mut values)?;
    while let Some(next) = find_json(&text[end..])
        && let Ok(after) = read_json(text, end + next, label, &mut values)
    {
        end = after;
    }
    values.extend(read_named(&text[end..], line_at(text, end)));
    Ok(values)
}

fn line_at(text: &str, at: usize) -> usize {
    text[..at].matches('\n').count() + 1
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

/// Reads the document of JSON at `start`, and returns its end.
fn read_json(
    text: &str,
    start: usize,
    label: &[String],
    values: &mut Vec<Labelled>,
) -> Result<usize, String> {
    let mut documents = serde_json::Deserializer::from_str(&text[start..]).into_iter();
    let document = documents.next().transpose().map_err(|error| {
        let line = text[..start].matches('\n').count() + error.line();
        let error = error.to_string();
        let problem = error.split(" at line ").next().unwrap_or_default();
        format!(
            "line {line} is no valid JSON, as `bao operator init -format=json` prints it: {problem}"
        )
    })?;
    let (known, end) = (values.len(), start + documents.byte_offset());
    flatten(document.unwrap_or_default(), label, values);
    let begin = text.len() - text[start..].trim_start().len();
    let lines = line_at(text, begin)..=line_at(text, end);
    for value in &mut values[known..] {
        value.lines = lines.clone();
    }
    Ok(end)
}

fn flatten(value: Value, label: &[String], values: &mut Vec<Labelled>) {
    match value {
        Value::String(text) => {
            for line in Zeroizing::new(text).lines() {
                add(label, line, values);
            }
        }
        Value::Array(items) => {
            let known = values.len();
            for item in items {
                flatten(item, label, values);
            }
            values
                .iter_mut()
                .skip(known)
                .take(1)
                .for_each(|it| it.is_first = true);
        }
        Value::Object(fields) => {
            for (name, value) in fields {
                flatten(value, &split_label(&name), values);
            }
        }
        _ => {}
    }
}

/// Reads `label: value`, `label=value`, and lines without a label. `first` is the first one's number.
fn read_lines(text: &str, first: usize, heading: &[String], values: &mut Vec<Labelled>) {
    let mut heading = heading.to_vec();
    let lines = text.split('\n').zip(first..);
    for (line, number) in
        lines.flat_map(|(line, number)| line.split('\r').map(move |it| (it, number)))
    {
        let (known, mut is_first) = (values.len(), false);
        let line = line.trim().split(" #").next().unwrap_or_default();
        if line.starts_with('#') || line.starts_with("//") && line.contains(' ') {
            continue;
        }
        // Base64 ends with `=`, which then separates nothing.
        let pair = line.split_once([':', '=']);
        match pair.filter(|(label, _)| !split_words(label).any(is_share_shaped)) {
            Some((label, value)) => {
                is_first = label
                    .split(|it: char| !it.is_ascii_digit())
                    .any(|it| it == "1");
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
        for value in &mut values[known..] {
            (value.lines, value.is_first) = (number..=number, std::mem::take(&mut is_first));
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
        lines: 0..=0,
        is_first: false,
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
