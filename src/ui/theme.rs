//! Colours, symbols and the words for statuses.

use console::Style;

use baoctl_core::model::{ActionStatus, CheckStatus, Impact, Mode, StepStatus};

/// Colours and characters that one stream can show.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Theme {
    /// Escape codes for colours are written.
    pub color: bool,
    /// Characters outside ASCII are written.
    pub unicode: bool,
}

/// Meaning of a piece of text, which decides its colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Role {
    Good,
    Warn,
    Bad,
    Alarm,
    Accent,
    Strong,
    Dim,
    None,
}

impl Theme {
    /// Neither colours nor characters outside ASCII.
    pub const PLAIN: Self = Self {
        color: false,
        unicode: false,
    };

    /// Decides for a stream by the environment of the process.
    #[must_use]
    pub fn detect(is_terminal: bool) -> Self {
        Self::from_env(is_terminal, |name| std::env::var(name).ok())
    }

    /// Decides for a stream by the environment that `var` reads.
    pub fn from_env(is_terminal: bool, var: impl Fn(&str) -> Option<String>) -> Self {
        let set = |name: &str| var(name).filter(|value| !value.is_empty());
        let is_forced = set("CLICOLOR_FORCE").is_some_and(|value| value != "0");
        let is_able = is_terminal
            && set("CLICOLOR").is_none_or(|value| value != "0")
            && set("TERM").is_some_and(|value| value != "dumb");
        let color = set("NO_COLOR").is_none() && (is_forced || is_able);
        let locale = ["LC_ALL", "LC_CTYPE", "LANG"].into_iter().find_map(set);
        let locale = locale.unwrap_or_default().to_ascii_lowercase();
        let unicode = locale.contains("utf-8") || locale.contains("utf8");
        Self { color, unicode }
    }

    pub(super) fn paint(self, role: Role, text: &str) -> String {
        let style = match role {
            Role::Good => Style::new().green(),
            Role::Warn => Style::new().yellow(),
            Role::Bad => Style::new().red(),
            Role::Alarm => Style::new().red().bold(),
            Role::Accent => Style::new().cyan(),
            Role::Strong => Style::new().bold(),
            Role::Dim => Style::new().dim(),
            Role::None => return text.to_owned(),
        };
        style.force_styling(self.color).apply_to(text).to_string()
    }

    /// Returns the symbol that the stream can show.
    pub(super) fn symbol(self, unicode: &'static str, ascii: &'static str) -> &'static str {
        if self.unicode { unicode } else { ascii }
    }

    pub(super) fn tick(self) -> &'static str {
        self.symbol("✓", "+")
    }

    pub(super) fn cross(self) -> &'static str {
        self.symbol("✗", "x")
    }

    pub(super) fn dash(self) -> &'static str {
        self.symbol("–", "-")
    }

    /// A dot between two parts of a line, with its blanks.
    pub(super) fn separator(self) -> &'static str {
        self.symbol(" · ", " - ")
    }
}

/// Word and colour of an impact.
pub(crate) fn describe_impact(impact: Impact) -> (&'static str, Role) {
    match impact {
        Impact::Read => ("read", Role::Good),
        Impact::Change => ("change", Role::Warn),
        Impact::Outage => ("outage", Role::Bad),
        Impact::Once => ("once", Role::Alarm),
    }
}

/// Words and colour of a kind of run.
pub(crate) fn describe_mode(mode: Mode) -> (&'static str, Role) {
    match mode {
        Mode::Live => ("live", Role::Alarm),
        Mode::DryRun => ("dry run, nothing is changed", Role::Good),
        Mode::Rehearsal => ("rehearsal on local test servers", Role::Accent),
    }
}

/// Word for the status of a step.
pub(crate) const fn describe_step(status: StepStatus) -> &'static str {
    match status {
        StepStatus::Pending => "pending",
        StepStatus::Running => "started",
        StepStatus::Done => "done",
        StepStatus::Skipped => "skipped",
        StepStatus::Planned => "planned",
    }
}

/// Words for the end of an action of this kind.
pub(crate) fn describe_action(kind: &str, status: ActionStatus) -> &'static str {
    match status {
        ActionStatus::Done => "done",
        ActionStatus::AlreadyDone => "already done",
        // The program was skipped, is optional and has failed, or was only shown in a rehearsal.
        ActionStatus::NotApplicable if kind == "command" => "not completed",
        ActionStatus::NotApplicable => "not needed",
        ActionStatus::WouldRun => "would run",
    }
}

/// Word for the result of a check.
pub(crate) const fn describe_check(status: CheckStatus) -> &'static str {
    match status {
        CheckStatus::Pass => "pass",
        CheckStatus::Warn => "warn",
        CheckStatus::Fail => "fail",
        CheckStatus::Unchecked => "unchecked",
        CheckStatus::Skip => "skip",
    }
}

#[cfg(test)]
mod tests {
    use super::Theme;

    fn theme(terminal: bool, env: &[(&str, &str)]) -> Theme {
        Theme::from_env(terminal, |name| {
            env.iter()
                .find(|(key, _)| *key == name)
                .map(|(_, value)| (*value).to_owned())
        })
    }

    #[test]
    fn no_color_beats_clicolor_force_which_beats_clicolor_and_dumb_terminals() {
        let xterm = ("TERM", "xterm-256color");
        assert!(theme(true, &[xterm]).color);
        assert!(!theme(false, &[xterm]).color);
        assert!(!theme(true, &[("TERM", "dumb")]).color);
        assert!(!theme(true, &[xterm, ("NO_COLOR", "1")]).color);
        assert!(theme(true, &[xterm, ("NO_COLOR", "")]).color);
        assert!(theme(false, &[("CLICOLOR_FORCE", "1")]).color);
        assert!(!theme(false, &[("CLICOLOR_FORCE", "0")]).color);
        assert!(!theme(true, &[xterm, ("CLICOLOR", "0")]).color);
        assert!(!theme(true, &[xterm, ("CLICOLOR_FORCE", "1"), ("NO_COLOR", "1")]).color);
    }

    #[test]
    fn first_locale_variable_that_is_set_decides_about_unicode() {
        assert!(theme(true, &[("LANG", "en_GB.UTF-8")]).unicode);
        assert!(theme(true, &[("LANG", "C"), ("LC_ALL", "C.utf8")]).unicode);
        assert!(!theme(true, &[("LANG", "en_GB.UTF-8"), ("LC_ALL", "C")]).unicode);
        assert!(!theme(true, &[]).unicode);
    }
}
