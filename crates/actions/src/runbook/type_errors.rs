//! Finds every ill-typed part of a runbook. A parser stops at its first error, so this reads each part alone.

use std::collections::HashMap;
use std::fmt;
use std::marker::PhantomData;

use serde::de::{
    Deserialize, DeserializeOwned, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess,
    Visitor,
};
use serde_saphyr::{Spanned, with_deserializer_from_str_with_options};

use super::load::yaml_options;
use super::load::{TypeError, describe_error, missing, unknown};
use super::raw::{EXTENSION, RUNBOOK, RawAction, RawHooks, STEP};
use baoctl_checks::contract::{ManualStep, RunKind};

/// The errors that are listed.
const MAX_ERRORS: usize = 20;
/// The largest text whose parts are read: each part takes a pass over the whole.
const MAX_BYTES: usize = 32 << 10;

/// Returns all type errors with their positions, or `first` when no part alone shows one.
pub(super) fn find_type_errors(text: &str, first: TypeError) -> Vec<TypeError> {
    find_errors(text, first, Parts::check_runbook)
}

/// Returns the type errors of a file with only hooks.
pub(super) fn find_extension_errors(text: &str, first: TypeError) -> Vec<TypeError> {
    find_errors(text, first, |parts| {
        parts.check_fields(&[], &EXTENSION, 2);
        parts.check_hooks();
    })
}

fn find_errors<'a>(text: &'a str, first: TypeError, check: fn(&mut Parts<'a>)) -> Vec<TypeError> {
    let mut parts = Parts {
        text,
        found: Vec::new(),
    };
    if text.len() <= MAX_BYTES {
        check(&mut parts);
    }
    if parts.found.is_empty() {
        parts.found.push(first);
    }
    let is_cut = text.len() > MAX_BYTES || parts.found.len() >= MAX_ERRORS;
    if let Some((_, last)) = parts.found.last_mut().filter(|_| is_cut) {
        *last = format!(
            "{last} (more errors may follow: the limit is {MAX_ERRORS}, and one in a runbook of over {} KiB)",
            MAX_BYTES >> 10
        );
    }
    parts.found
}

struct Parts<'a> {
    text: &'a str,
    found: Vec<TypeError>,
}

impl Parts<'_> {
    fn check_runbook(&mut self) {
        self.check_fields(&[], &RUNBOOK, 5);
        for text in ["name", "title"] {
            self.read::<String>(&[At::Key(text)]);
        }
        self.read::<Option<RunKind>>(&[At::Key("operation")]);
        self.read::<u32>(&[At::Key("replicas")]);
        for step in 0..self.count_items(&[At::Key("steps")]) {
            let within = |field| [At::Key("steps"), At::Item(step), At::Key(field)];
            self.check_fields(&within("")[..2], &STEP, 4);
            for text in ["id", "title", "rollback"] {
                self.read::<String>(&within(text));
            }
            self.read::<Vec<ManualStep>>(&within("manual"));
            let [steps, step, actions] = within("actions");
            for action in 0..self.count_items(&[steps, step, actions]) {
                self.read::<RawAction>(&[steps, step, actions, At::Item(action)]);
            }
        }
        self.check_hooks();
    }

    fn check_hooks(&mut self) {
        for side in ["before", "after"] {
            self.read::<RawHooks>(&[At::Key(side)]);
        }
        self.read::<Vec<RawAction>>(&[At::Key("on-failure")]);
    }

    /// Reads the part at a path. `None` if it is missing or ill-typed.
    fn read<T: DeserializeOwned>(&mut self, path: &[At]) -> Option<T> {
        if self.found.len() >= MAX_ERRORS {
            return None;
        }
        let part = Only::new(path);
        let read = with_deserializer_from_str_with_options(self.text, yaml_options(), |yaml| {
            part.deserialize(yaml)
        });
        read.unwrap_or_else(|error| {
            self.found.push(describe_error(&error));
            None
        })
    }

    fn count_items(&mut self, path: &[At]) -> usize {
        self.read::<Vec<IgnoredAny>>(path)
            .map_or(0, |items| items.len())
    }

    /// Checks the field names of a mapping, of which the first are `needed`.
    ///
    /// A misspelt field is reported alone, as it also makes one missing.
    #[expect(clippy::zero_sized_map_values, reason = "the values are skipped")]
    fn check_fields(&mut self, path: &[At], known: &[&'static str], needed: usize) {
        let fields = self.read::<Spanned<HashMap<Spanned<String>, IgnoredAny>>>(path);
        let Some(fields) = fields else {
            return;
        };
        let names = fields.value.keys();
        let mut errors: Vec<TypeError> = names
            .filter(|name| !known.contains(&name.value.as_str()))
            .map(|name| (name.referenced, unknown("field", &name.value, known)))
            .collect();
        if errors.is_empty() {
            let has = |field| fields.value.keys().any(|name| name.value == field);
            let absent = known[..needed].iter().filter(|it| !has(**it));
            errors.extend(absent.map(|field| (fields.referenced, missing(field))));
        }
        self.found.extend(errors);
    }
}

/// One step of a path into the YAML.
#[derive(Clone, Copy)]
enum At {
    Key(&'static str),
    Item(usize),
}

/// Reads the part at the end of a path and skips all others.
struct Only<'a, T> {
    path: &'a [At],
    part: PhantomData<T>,
}

impl<'a, T> Only<'a, T> {
    const fn new(path: &'a [At]) -> Self {
        let part = PhantomData;
        Self { path, part }
    }
}

impl<'de, T: Deserialize<'de>> DeserializeSeed<'de> for Only<'_, T> {
    type Value = Option<T>;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<Option<T>, D::Error> {
        match self.path.first() {
            None => T::deserialize(deserializer).map(Some),
            Some(At::Key(_)) => deserializer.deserialize_map(self),
            Some(At::Item(_)) => deserializer.deserialize_seq(self),
        }
    }
}

impl<'de, T: Deserialize<'de>> Visitor<'de> for Only<'_, T> {
    type Value = Option<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a mapping or a list")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Option<T>, A::Error> {
        let mut found = None;
        while let Some(key) = map.next_key::<String>()? {
            if matches!(self.path[0], At::Key(name) if name == key) {
                found = map.next_value_seed(Self::new(&self.path[1..]))?;
            } else {
                map.next_value::<IgnoredAny>()?;
            }
        }
        Ok(found)
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Option<T>, A::Error> {
        let mut found = None;
        for index in 0.. {
            if matches!(self.path[0], At::Item(item) if item == index) {
                found = seq.next_element_seed(Self::new(&self.path[1..]))?.flatten();
            } else if seq.next_element::<IgnoredAny>()?.is_none() {
                break;
            }
        }
        Ok(found)
    }
}
