//! A file without steps, which adds its hooks to a built-in runbook.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde::Serialize;
use serde::de::IgnoredAny;
use serde_saphyr::Spanned;

use super::embedded::{EMBEDDED, Loaded, is_path, read_file};
use super::error::{Error, Findings, Result, suggest};
use super::hooks::{Hooks, Moment, OUTAGE, RUN};
use super::late_hooks::check_late_hooks;
use super::load::{self, check_version, parse_yaml, write_names};
use super::model::Runbook;
use super::raw::{EXTENSION, RawAction, RawExtension, RawHooks, RawRunbook};
use super::type_errors::find_extension_errors;
use super::validate::validate;
use crate::action::ActionSpec;
use baoctl_checks::contract::RunKind;
use baoctl_core::earlier;

/// Separates the built-in text from the hooks, in the runbook that results. The name follows.
const SEAM: &str = "\n# The steps above are those of ";

/// The hooks of a file, before they have a runbook.
#[derive(Debug, Clone)]
pub struct Extension {
    raw: RawExtension,
    origin: String,
    file: Option<PathBuf>,
}

/// The hooks as they are written behind the built-in text.
#[derive(Serialize)]
#[serde(rename_all = "kebab-case")]
struct Appendix<'a> {
    before: &'a Hooks,
    after: &'a Hooks,
    on_failure: &'a [ActionSpec],
}

impl Extension {
    /// Loads the file that `--runbook` names; `None` for a whole runbook.
    pub fn find(name_or_file: &str) -> Result<Option<Self>> {
        if !is_path(name_or_file) {
            return Ok(None);
        }
        let (text, file) = read_file(Path::new(name_or_file))?;
        Self::parse(&text, name_or_file, Some(file))
    }

    /// Reads a text; `None` for a whole runbook, and for a text that is neither.
    pub(super) fn parse(text: &str, origin: &str, file: Option<PathBuf>) -> Result<Option<Self>> {
        #[expect(clippy::zero_sized_map_values, reason = "the values are skipped")]
        let fields = parse_yaml::<BTreeMap<String, IgnoredAny>>(text).unwrap_or_default();
        let has = |field: &&str| fields.contains_key(*field);
        if has(&"steps") || !EXTENSION[3..].iter().any(has) {
            return Ok(None);
        }
        let read = || parse_yaml(text).map_err(|first| find_extension_errors(text, first));
        let raw: RawExtension = check_version(text)
            .and_then(|()| read())
            .map_err(|errors| load::refuse(origin, errors))?;
        let known = EMBEDDED.map(|it| it.0);
        if let Some(base) = raw
            .extends
            .as_ref()
            .filter(|it| !known.contains(&earlier::translate_runbook_name(&it.value)))
        {
            let why = format!(
                "`extends` takes a name that `baoctl runbook list` prints, not `{}`{}",
                base.value,
                suggest(&base.value, &known)
            );
            return Err(load::refuse(origin, vec![(base.referenced, why)]));
        }
        let origin = origin.to_owned();
        Ok(Some(Self { raw, origin, file }))
    }

    /// Returns the built-in runbook that `extends` names.
    pub fn base(&self) -> Option<&str> {
        Some(&self.raw.extends.as_ref()?.value)
    }

    /// Takes the runbook that `--extends` names in place of that of the file.
    pub fn set_base(&mut self, name: &str) {
        let mut base = self.raw.name.clone();
        name.clone_into(&mut base.value);
        self.raw.extends = Some(base);
    }

    /// Returns the whole runbook that results with a built-in one. Findings name the lines of the file.
    pub fn apply(&self, base: &Loaded) -> Result<Loaded> {
        let loaded = self.apply_to_text(&base.text, &base.runbook.name)?;
        Error::check(&loaded.warnings)?;
        Ok(loaded)
    }

    /// Returns what results with the steps of an earlier result; `None` if that text is no such result.
    ///
    /// Findings do not refuse it.
    pub(super) fn apply_again(&self, earlier: &str) -> Option<Result<Loaded>> {
        let (base, appendix) = earlier.split_once(SEAM)?;
        Some(self.apply_to_text(base, appendix.split_once('.')?.0))
    }

    fn apply_to_text(&self, base: &str, base_name: &str) -> Result<Loaded> {
        let (own, mut findings) = (self.raw.clone(), Findings::new(&self.origin));
        let mut raw: RawRunbook =
            parse_yaml(base).map_err(|error| load::refuse(base_name, vec![error]))?;
        let steps = Runbook::from(&raw);
        let mut dropped = Findings::new(&self.origin);
        check_late_hooks(&own, &steps, &mut findings);
        let mut fit = |hooks, moment| {
            keep_fitting(
                rename_steps(hooks, &steps),
                moment,
                (&steps, base_name),
                &mut findings,
                &mut dropped,
            )
        };
        (raw.before, raw.after) = (
            fit(own.before, Moment::before),
            fit(own.after, Moment::after),
        );
        (raw.name, raw.on_failure) = (own.name, own.on_failure);
        raw.title = own.title.unwrap_or(raw.title);
        validate(
            &raw,
            self.file.as_deref().and_then(Path::parent),
            &mut findings,
        );
        let warnings = findings.into_sorted();
        let whole = Runbook::from(&raw);
        let appendix = serde_saphyr::to_string(&Appendix {
            before: &whole.before,
            after: &whole.after,
            on_failure: &whole.on_failure,
        })?;
        let base = write_names(base, &whole.name, &whole.title);
        let text = format!("{base}{SEAM}{base_name}.\n{appendix}");
        let loaded = load::read(&text, &self.origin, self.file.clone())?;
        Ok(Loaded {
            warnings,
            dropped: dropped.into_sorted(),
            ..loaded
        })
    }
}

impl Loaded {
    /// Returns the built-in runbook that has got the hooks of a file; `None` for any other runbook.
    pub fn base(&self) -> Option<&str> {
        Some(self.text.split_once(SEAM)?.1.split_once('.')?.0)
    }

    /// Returns why no run may start with it: the run would do without one of the operator's hooks.
    pub fn list_dropped_hooks(&self, is_offline: bool) -> Vec<String> {
        let mut all = Vec::from_iter(self.dropped.iter().map(ToString::to_string));
        let hooks = [&self.runbook.before, &self.runbook.after];
        if is_offline && hooks.iter().any(|it| it.contains_key(OUTAGE)) {
            all.push(format!(
                "`{}` has hooks of `{OUTAGE}`, and a run with --config has none: it neither stops \
                 nor starts the server. Move them to `{RUN}`",
                self.runbook.name
            ));
        }
        all
    }
}

/// True if the runbook gives a target other data. Each such one is a route for the same decision.
fn replaces_data(operation: Option<RunKind>) -> bool {
    use RunKind::{Migrate, Overwrite, Reseed, Restore, Vault};
    matches!(
        operation,
        Some(Migrate | Vault | Restore | Reseed | Overwrite)
    )
}

/// Gives each hook the id that its step has in this runbook. Those under two names of one step follow each other.
fn rename_steps(hooks: RawHooks, base: &Runbook) -> RawHooks {
    let mut renamed: BTreeMap<String, (Spanned<String>, Vec<_>)> = BTreeMap::new();
    for (mut key, actions) in hooks.into_iter().sorted_by_key(|it| it.0.referenced.line()) {
        if let Some(id) = base.find_step_id(&key.value) {
            id.clone_into(&mut key.value);
        }
        let entry = renamed.entry(key.value.clone());
        entry.or_insert((key, Vec::new())).1.extend(actions);
    }
    renamed.into_values().collect()
}

/// Leaves out the hooks for steps of other runbooks, with a warning. The validation refuses other unknown ones.
///
/// A run that replaces data may only do without the programs of a command that does not: `dropped` gets the others.
fn keep_fitting(
    mut hooks: RawHooks,
    moment: fn(&str) -> Moment,
    (base, name): (&Runbook, &str),
    findings: &mut Findings,
    dropped: &mut Findings,
) -> RawHooks {
    hooks.retain(|key, actions| {
        let (at, key) = (key.referenced, &key.value);
        if base.locate_hook(moment(key), key).is_some() || !list_hook_keys().contains(key) {
            return true;
        }
        let lacks = if key == OUTAGE {
            format!("`{name}` has no {key}")
        } else {
            format!("`{name}` has no step `{key}`")
        };
        let asks = |it: &Spanned<RawAction>| matches!(it.value.0, ActionSpec::Pause { .. });
        let is_route = |it: &RawRunbook| {
            replaces_data(it.operation.as_ref().map(|it| it.value))
                && Runbook::from(it).find_step_id(key).is_some()
        };
        if replaces_data(base.operation)
            && (actions.iter().any(asks) || list_built_in().any(|it| is_route(&it)))
        {
            let steps = base.steps.iter().map(|it| &it.id).join(", ");
            dropped.error(at, format!("{lacks}: it has {steps}"));
            findings.warn(at, format!("{lacks}, so no run starts on that route"));
        } else {
            findings.warn(at, format!("{lacks}, so this is left out"));
        }
        false
    });
    hooks
}

fn list_built_in() -> impl Iterator<Item = RawRunbook> {
    EMBEDDED.iter().filter_map(|it| parse_yaml(it.1).ok())
}

/// Lists what `before` and `after` take with any built-in runbook.
pub(super) fn list_hook_keys() -> BTreeSet<String> {
    let steps = list_built_in().flat_map(|it| it.steps.value);
    let steps = steps.map(|it| it.id.value);
    let others = earlier::list_step_names().chain([RUN, OUTAGE]);
    steps.chain(others.map(str::to_owned)).collect()
}
