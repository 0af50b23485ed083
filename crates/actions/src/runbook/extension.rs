//! A file without steps, which adds its hooks to a built-in runbook.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use serde::Serialize;
use serde::de::IgnoredAny;

use super::embedded::{EMBEDDED, Loaded, is_path, read_file};
use super::error::{Error, Findings, Result, suggest};
use super::hooks::{Hooks, Moment, OUTAGE, RUN};
use super::load::{self, check_version, parse_yaml, write_names};
use super::model::Runbook;
use super::raw::{EXTENSION, RawExtension, RawHooks, RawRunbook};
use super::type_errors::find_extension_errors;
use super::validate::validate;
use crate::action::ActionSpec;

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
            .filter(|it| !known.contains(&&*it.value))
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
        let mut fit =
            |hooks, moment| keep_fitting(hooks, moment, (&steps, base_name), &mut findings);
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
        Ok(Loaded { warnings, ..loaded })
    }
}

/// Leaves out the hooks that are for another command, with a warning. The validation refuses other unknown ones.
fn keep_fitting(
    mut hooks: RawHooks,
    moment: fn(&str) -> Moment,
    (base, name): (&Runbook, &str),
    findings: &mut Findings,
) -> RawHooks {
    hooks.retain(|key, _| {
        let (at, key) = (key.referenced, &key.value);
        if base.locate_hook(moment(key), key).is_some() || !list_hook_keys().contains(key) {
            return true;
        }
        let lacks = if key == OUTAGE {
            key.clone()
        } else {
            format!("step `{key}`")
        };
        findings.warn(at, format!("`{name}` has no {lacks}, so this is left out"));
        false
    });
    hooks
}

/// Lists what `before` and `after` take with any built-in runbook.
pub(super) fn list_hook_keys() -> BTreeSet<String> {
    let all = EMBEDDED
        .iter()
        .filter_map(|it| parse_yaml::<RawRunbook>(it.1).ok());
    let steps = all.flat_map(|it| it.steps.value).map(|it| it.id.value);
    steps.chain([RUN, OUTAGE].map(str::to_owned)).collect()
}
