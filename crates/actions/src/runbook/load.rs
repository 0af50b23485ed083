//! Reads a runbook from text: its version, then its types, then its meaning.

use std::cmp::min_by_key;
use std::path::{Path, PathBuf};

use serde::de::DeserializeOwned;
use serde_saphyr::{DefaultMessageFormatter, Error as YamlError, Location, MessageFormatter};
use sha2::{Digest, Sha256};

use super::embedded::Loaded;
use super::error::{Error, Findings, Result, suggest};
use super::model::VERSION;
use super::raw::{Counted, Named, RawRunbook, Versioned};
use super::type_errors::find_type_errors;
use super::validate::validate;
use baoctl_core::earlier;

/// An ill-typed part of a runbook: its position and what is wrong.
pub(super) type TypeError = (Location, String);

/// Reads a runbook and all findings about it. Only type errors refuse it.
///
/// `origin` is its path or name, for messages. Its programs are looked up beside `file`.
pub(super) fn read(text: &str, origin: &str, file: Option<PathBuf>) -> Result<Loaded> {
    let raw = parse_with_any_names(text).map_err(|errors| refuse(origin, errors))?;
    let mut findings = Findings::new(origin);
    validate(&raw, file.as_deref().and_then(Path::parent), &mut findings);
    Ok(Loaded {
        runbook: (&raw).into(),
        sha256: hex::encode(Sha256::digest(text)),
        text: text.to_owned(),
        file,
        warnings: findings.into_sorted(),
        dropped: Vec::new(),
    })
}

/// Returns the error of a text with these type errors.
pub(super) fn refuse(origin: &str, errors: Vec<TypeError>) -> Error {
    let mut findings = Findings::new(origin);
    for (at, message) in errors {
        findings.error(at, message);
    }
    Error::Invalid(findings.into_sorted())
}

/// Returns the number of voters in a runbook's text.
pub(super) fn read_voters(text: &str) -> Option<u32> {
    Some(parse_yaml::<Counted>(text).ok()?.replicas.value)
}

/// Writes another number of voters into a runbook's text. All else stays as it is.
pub(super) fn write_voters(text: &str, voters: u32) -> String {
    replace_value(
        text,
        |it: Counted| it.replicas.referenced,
        &voters.to_string(),
    )
}

/// Writes another name and title into a runbook's text.
pub(super) fn write_names(text: &str, name: &str, title: &str) -> String {
    let text = replace_value(text, |it: Named| it.name.referenced, name);
    let title = serde_json::Value::from(title).to_string();
    replace_value(&text, |it: Named| it.title.referenced, &title)
}

fn replace_value<T: DeserializeOwned>(text: &str, locate: fn(T) -> Location, new: &str) -> String {
    let place = parse_yaml(text).ok().and_then(|it| {
        let span = locate(it).span();
        let start = usize::try_from(span.byte_offset()?).ok()?;
        Some(start..start + usize::try_from(span.byte_len()?).ok()?)
    });
    let mut text = text.to_owned();
    if let Some(place) = place {
        text.replace_range(place, new);
    }
    text
}

/// Returns the runbook, with today's names or the earlier ones, or all its type errors.
fn parse_with_any_names(text: &str) -> std::result::Result<RawRunbook, Vec<TypeError>> {
    check_version(text)?;
    let overwrite = earlier::translate_overwrite(text);
    let text = overwrite.as_deref().unwrap_or(text);
    parse_yaml(text).or_else(|first| {
        // The search for all errors takes a pass for each part, so it comes last.
        let translated = earlier::translate_runbook(text)
            .map(|text| parse_yaml(&text).map_err(|first| find_type_errors(&text, first)));
        match translated {
            Some(Ok(runbook)) => Ok(runbook),
            // An earlier runbook has fewer errors with today's names.
            Some(Err(others)) => Err(min_by_key(find_type_errors(text, first), others, Vec::len)),
            None => Err(find_type_errors(text, first)),
        }
    })
}

pub(super) fn check_version(text: &str) -> std::result::Result<(), Vec<TypeError>> {
    let versioned: Versioned = parse_yaml(text).map_err(|error| vec![error])?;
    let Some(version) = versioned.version else {
        let message = format!("`version: {VERSION}` is missing");
        return Err(vec![(Location::UNKNOWN, message)]);
    };
    if version.value != VERSION {
        let message = format!(
            "version {} is not supported: baoctl {} reads version {VERSION}",
            version.value,
            env!("CARGO_PKG_VERSION")
        );
        return Err(vec![(version.referenced, message)]);
    }
    Ok(())
}

pub(super) fn parse_yaml<T: DeserializeOwned>(text: &str) -> std::result::Result<T, TypeError> {
    serde_saphyr::from_str_with_options(text, yaml_options()).map_err(|it| describe_error(&it))
}

/// Returns the options of the parser. A number or a boolean may stand in quotes, as templates write it.
pub(super) fn yaml_options() -> serde_saphyr::Options {
    serde_saphyr::options! {
        coerce_quoted_scalars: true,
        reject_tagged_field_names: false,
    }
}

/// Converts an error of the parser to a message with its position.
pub(super) fn describe_error(error: &YamlError) -> TypeError {
    let at = error.location().unwrap_or(Location::UNKNOWN);
    let message = match error.without_snippet() {
        YamlError::SerdeUnknownField {
            field, expected, ..
        } => unknown("field", field, expected),
        YamlError::SerdeUnknownVariant {
            variant, expected, ..
        } => unknown("value", variant, expected),
        YamlError::SerdeMissingField { field, .. } => missing(field),
        YamlError::SerdeInvalidType {
            unexpected,
            expected,
            ..
        } => format!("found {unexpected}, expected {expected}"),
        YamlError::DuplicateMappingKey { key, .. } => {
            let key = key.as_deref().unwrap_or("this key");
            format!("`{key}` appears twice")
        }
        YamlError::InvalidScalar { ty: "u32", .. } => "expected a whole number from 0".to_owned(),
        YamlError::InvalidScalar { ty: "boolean", .. } => "expected `true` or `false`".to_owned(),
        YamlError::Unexpected { expected, .. } => match *expected {
            "mapping start" => "expected a mapping, such as `{}` without parameters".to_owned(),
            "mapping end" => "an action has one key: start a new `- ` line".to_owned(),
            "sequence start" => "expected a list of `- ` lines".to_owned(),
            other => format!("expected {other}"),
        },
        other => DefaultMessageFormatter.format_message(other).into_owned(),
    };
    (at, message)
}

pub(super) fn missing(field: &str) -> String {
    format!("`{field}` is missing")
}

pub(super) fn unknown(what: &str, found: &str, expected: &[&'static str]) -> String {
    let expected = expected
        .iter()
        .copied()
        .filter(|it| ![earlier::PART, "move-namespaces"].contains(it));
    let expected: &[&str] = &expected.collect::<Vec<_>>();
    let hint = suggest(found, expected);
    if !hint.is_empty() {
        format!("unknown {what} `{found}`{hint}")
    } else if expected.is_empty() {
        format!("unknown {what} `{found}`: none is allowed")
    } else {
        let expected = expected.join(", ");
        format!("unknown {what} `{found}`: expected one of {expected}")
    }
}
