//! Collects the findings of checks.

use std::fmt::Display;
use std::sync::Arc;

use super::{Event, Observer};
use crate::model::{CheckStatus, Finding, Remedy};

/// The findings of several checks, in order. By default it shows none of them.
#[derive(Default)]
pub struct Findings {
    observer: Option<Arc<dyn Observer>>,
    pub list: Vec<Finding>,
    /// The cure that a check has named.
    pub remedy: Option<Remedy>,
    /// The checks whose warning is a failure, because `--accept` does not name them.
    pub open_risks: Vec<&'static str>,
}

impl Findings {
    /// Shows each finding as soon as it is added.
    pub fn new(observer: Arc<dyn Observer>) -> Self {
        Self {
            observer: Some(observer),
            ..Self::default()
        }
    }

    /// Returns the named cure, or that which follows from the group of a failed check.
    pub fn choose_remedy(&self) -> Remedy {
        let is_of_keys = |it: &Finding| it.status == CheckStatus::Fail && it.group == "keys";
        let keys = self
            .list
            .iter()
            .any(is_of_keys)
            .then_some(Remedy::OtherKeys);
        self.remedy.clone().or(keys).unwrap_or(Remedy::ByHand)
    }

    pub fn add(&mut self, mut finding: Finding) {
        let Finding { id, hint, .. } = &finding;
        if finding.status.is_warning() && self.open_risks.contains(&id.as_str()) {
            let hint = format!("{hint}. To continue all the same, add --accept {id}");
            finding = Finding::fail(id, &finding.message, hint);
        }
        if let Some(observer) = &self.observer {
            observer.observe(&Event::Check(finding.clone()));
        }
        self.list.push(finding);
    }

    pub fn extend(&mut self, findings: Vec<Finding>) {
        for finding in findings {
            self.add(finding);
        }
    }

    /// Adds a finding, if there is one, under this identifier.
    pub fn add_as(&mut self, id: &str, finding: impl Into<Option<Finding>>) {
        if let Some(finding) = finding.into() {
            self.add(finding.with_id(id));
        }
    }

    /// Adds the finding of a check under this identifier, or says that it was not made.
    pub fn add_result(&mut self, id: &str, found: Result<Finding, impl Display>) {
        self.add_all(id, found.map(|it| vec![it]));
    }

    /// Adds each finding of a check under this identifier, or says that it was not made.
    pub fn add_all(&mut self, id: &str, found: Result<Vec<Finding>, impl Display>) {
        for finding in self.or_unknown(id, found).unwrap_or_default() {
            self.add_as(id, finding);
        }
    }

    pub fn pass(&mut self, id: &str, message: impl Into<String>) {
        self.add(Finding::pass(id, message));
    }

    pub fn warn(&mut self, id: &str, message: impl Into<String>, hint: impl Into<String>) {
        self.add(Finding::warn(id, message, hint));
    }

    pub fn fail(&mut self, id: &str, message: impl Into<String>, hint: impl Into<String>) {
        self.add(Finding::fail(id, message, hint));
    }

    /// Passes or fails with the same message.
    pub fn require(&mut self, id: &str, holds: bool, message: String, hint: &str) {
        if holds {
            self.pass(id, message);
        } else {
            self.fail(id, message, hint);
        }
    }

    /// Returns the value of a result, or fails with its error.
    pub fn accept<T>(
        &mut self,
        id: &str,
        result: Result<T, impl Display>,
        hint: &str,
    ) -> Option<T> {
        result
            .map_err(|it| self.fail(id, it.to_string(), hint))
            .ok()
    }

    /// Returns the value of a result, or says that the check was not made.
    pub fn or_unknown<T>(&mut self, id: &str, result: Result<T, impl Display>) -> Option<T> {
        result
            .map_err(|it| self.add(Finding::unchecked(id, it)))
            .ok()
    }
}
