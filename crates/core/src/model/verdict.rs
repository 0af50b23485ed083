//! Decides whether findings let a command vouch for something.

use std::fmt;

use super::{CheckStatus, Finding, counted, quote};

/// The sum of the findings of a command.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Verdict {
    passed: usize,
    warnings: usize,
    failed: usize,
    unchecked: usize,
    /// The checks that were not made, and that the operator has not accepted.
    open: Vec<String>,
}

impl Verdict {
    /// Sums up findings. `accepted` are the checks that the operator does without.
    pub fn of(findings: &[Finding], accepted: &[String]) -> Self {
        let mut verdict = Self::default();
        for Finding { id, status, .. } in findings {
            match status {
                CheckStatus::Pass | CheckStatus::Skip => verdict.passed += 1,
                CheckStatus::Warn => verdict.warnings += 1,
                CheckStatus::Fail => verdict.failed += 1,
                CheckStatus::Unchecked => {
                    verdict.unchecked += 1;
                    if !accepted.contains(id) && !verdict.open.contains(id) {
                        verdict.open.push(id.clone());
                    }
                }
            }
        }
        verdict
    }

    /// True if no check has failed, and each was made or accepted.
    pub const fn is_passed(&self) -> bool {
        self.failed == 0 && self.open.is_empty()
    }

    pub const fn has_failure(&self) -> bool {
        self.failed > 0
    }

    /// True if each check was made.
    pub const fn is_complete(&self) -> bool {
        self.unchecked == 0
    }

    /// Returns the flag with which it would pass; `None` if it does, or if a check has failed.
    pub fn find_missing_flag(&self) -> Option<String> {
        (!self.is_passed() && !self.has_failure()).then(|| format_accept(&self.open))
    }
}

/// Returns the flag that does without these checks.
pub fn format_accept(checks: &[String]) -> String {
    format!("--accept {}", quote(&checks.join(",")))
}

impl fmt::Display for Verdict {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let all = self.passed + self.warnings + self.failed + self.unchecked;
        if self.has_failure() {
            write!(out, "{} of {all} checks failed", self.failed)?;
        } else if self.passed == all {
            write!(out, "all {all} checks passed")?;
        } else {
            write!(out, "{} passed", counted(self.passed, "check"))?;
            if self.warnings > 0 {
                write!(out, ", {}", counted(self.warnings, "warning"))?;
            }
        }
        if !self.is_complete() {
            write!(out, ", {} not checked", self.unchecked)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn check_that_was_not_made_passes_only_if_it_is_accepted_by_name() {
        let findings = [
            Finding::pass("a-pass", ""),
            Finding::warn("a-warning", "", ""),
            Finding::unchecked("a-first", "no right"),
            Finding::unchecked("a-second", "no shell"),
            Finding::unchecked("a-second", "no shell"),
        ];
        let judge = |accepted: &[&str]| {
            let accepted: Vec<String> = accepted.iter().map(ToString::to_string).collect();
            Verdict::of(&findings, &accepted)
        };
        let flag = |accepted| judge(accepted).find_missing_flag();
        assert_eq!(flag(&[]), Some(format_accept(&["a-first,a-second".into()])));
        assert_eq!(flag(&["a-first"]).unwrap(), "--accept a-second");
        assert!(!judge(&["a-first", "a-warning"]).is_passed());
        let accepted = judge(&["a-first", "a-second"]);
        assert!(accepted.is_passed() && !accepted.is_complete());
        assert_eq!(
            accepted.to_string(),
            "1 check passed, 1 warning, 3 not checked"
        );
    }

    #[test]
    fn failure_cannot_be_accepted() {
        let verdict = Verdict::of(&[Finding::fail("a-bad", "", "")], &["a-bad".into()]);
        assert!(!verdict.is_passed() && verdict.find_missing_flag().is_none());
    }
}
