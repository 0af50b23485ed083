//! Lines for people, which a terminal and a log show in their own ways.

use textwrap::core::{Word, display_width};
use textwrap::{Options, WordSeparator, WordSplitter};

use super::output::Verbosity;
use super::sink::Sink;
use super::text;
use super::theme::{Role, Theme};

/// Longest line at a terminal, however wide that is.
const MAX_WIDTH: usize = 110;
/// Width of a stream that is no terminal.
pub(super) const UNLIMITED: usize = usize::MAX;
/// A text with fewer columns than this beside its lead starts below it.
const MIN_TEXT_WIDTH: usize = 24;

/// Text in parts, each with its colour.
#[derive(Debug, Clone, Default)]
pub(super) struct Text(Vec<(Role, String)>);

impl Text {
    pub(super) fn new(role: Role, text: impl Into<String>) -> Self {
        Self::default().and(role, text)
    }

    pub(super) fn and(mut self, role: Role, text: impl Into<String>) -> Self {
        self.0.push((role, text.into()));
        self
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Paints the parts. `clean` keeps control characters of servers away from the terminal.
    fn paint(&self, theme: Theme, clean: fn(&str) -> String) -> String {
        let paint = |(role, text): &(Role, String)| theme.paint(*role, &clean(text));
        self.0.iter().map(paint).collect()
    }
}

impl<T: Into<String>> From<T> for Text {
    fn from(text: T) -> Self {
        Self::new(Role::None, text)
    }
}

/// A line that both a terminal and a log can show.
#[derive(Debug, Clone)]
pub(super) struct Line {
    /// Stands before the text in a log, to be found with `grep`.
    topic: Option<Text>,
    /// Stands before the text at a terminal: indentation, mark and time.
    lead: Option<Text>,
    text: Text,
    /// Least verbosity that shows it.
    pub(super) verbosity: Verbosity,
    is_wrapped: bool,
    has_gap: bool,
}

impl Line {
    pub(super) fn new(
        topic: impl Into<Text>,
        lead: impl Into<Text>,
        text: impl Into<Text>,
    ) -> Self {
        Self {
            topic: Some(topic.into()),
            lead: Some(lead.into()),
            text: text.into(),
            verbosity: Verbosity::Normal,
            is_wrapped: true,
            has_gap: false,
        }
    }

    /// A line for a log only: a terminal shows the same in its moving lines.
    pub(super) fn for_log_only(topic: impl Into<Text>, text: impl Into<Text>) -> Self {
        let line = Self::new(topic, "", text);
        Self { lead: None, ..line }
    }

    /// A line for a terminal only: each line of a log says the same.
    pub(super) fn for_terminal_only(lead: impl Into<Text>, text: impl Into<Text>) -> Self {
        let mut line = Self::new("", lead, text);
        line.topic = None;
        line
    }

    /// Sets the least verbosity that shows it.
    pub(super) fn at_verbosity(self, verbosity: Verbosity) -> Self {
        Self { verbosity, ..self }
    }

    /// Never breaks it, so that a command or a path can be copied.
    pub(super) fn unwrapped(mut self) -> Self {
        self.is_wrapped = false;
        self
    }

    /// Leaves a blank line before it at a terminal.
    pub(super) fn after_gap(mut self) -> Self {
        self.has_gap = true;
        self
    }

    /// True if a terminal shows it without `-v`.
    pub(super) fn is_usual_at_terminal(&self) -> bool {
        self.lead.is_some() && self.verbosity < Verbosity::Verbose
    }

    /// Formats it for a log, without the time.
    pub(super) fn format_for_log(&self, theme: Theme) -> Option<String> {
        let topic = self.topic.as_ref()?.paint(theme, text::clean_line);
        let text = self.text.paint(theme, text::clean_line);
        Some(format!("{topic}: {text}"))
    }

    /// Formats it for a terminal of this width; further lines start below the text.
    pub(super) fn format_for_terminal(&self, theme: Theme, width: usize) -> Option<String> {
        let lead = self.lead.as_ref()?.paint(theme, text::clean_line);
        let text = self.text.paint(theme, text::clean_text);
        let gap = if self.has_gap { "\n" } else { "" };
        if !self.is_wrapped {
            return Some(format!("{gap}{lead}{text}"));
        }
        let width = match width {
            UNLIMITED => width,
            width => width.min(MAX_WIDTH),
        };
        let column = display_width(&lead);
        let (lead, indent) = match lead.trim_end() {
            _ if column <= 6 || column + MIN_TEXT_WIDTH <= width => (lead, column),
            "" => (" ".repeat(6), 6),
            lead => (format!("{lead}\n      "), 6),
        };
        // Neither a path nor `openbao-0` is broken.
        let options = Options::new(width.saturating_sub(indent))
            .break_words(false)
            .word_separator(WordSeparator::Custom(split_words))
            .word_splitter(WordSplitter::NoHyphenation);
        let next = format!("\n{}", " ".repeat(indent));
        let lines = textwrap::wrap(&text, options).join(&next);
        Some(format!("{gap}{lead}{lines}"))
    }
}

/// Splits a line after its blanks. A command in backticks is one word, so that it can be copied.
fn split_words(line: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    let (mut words, mut start, mut is_quoted) = (Vec::new(), 0, false);
    for (at, character) in line.char_indices() {
        if !is_quoted && character != ' ' && line[..at].ends_with(' ') {
            words.push(Word::from(&line[start..at]));
            start = at;
        }
        if character == '`' {
            is_quoted = !is_quoted && line[at + 1..].contains('`');
        }
    }
    words.push(Word::from(&line[start..]));
    Box::new(words.into_iter())
}

/// Writes lines beside the run: a failure, an error or a question.
pub(super) fn write_lines(lines: &[Line], out: &Sink, theme: Theme, width: usize) {
    let format = |line: &Line| line.format_for_terminal(theme, width);
    for line in lines.iter().filter_map(format) {
        out.write_line(&line);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn format(line: &Line, width: usize) -> String {
        line.format_for_terminal(Theme::PLAIN, width).unwrap()
    }

    #[test]
    fn wrapped_text_starts_below_itself_or_below_its_lead_on_a_narrow_terminal() {
        let line = Line::new(
            "step",
            "  + 1.2 s  ",
            "Copy the data of openbao-0 and compare it",
        );
        assert_eq!(
            format(&line, 40),
            "  + 1.2 s  Copy the data of openbao-0\n           and compare it"
        );
        assert_eq!(
            format(&line, 30),
            "  + 1.2 s\n      Copy the data of\n      openbao-0 and compare it"
        );
        assert_eq!(
            format(&line.unwrapped(), 30),
            "  + 1.2 s  Copy the data of openbao-0 and compare it"
        );
    }

    #[test]
    fn command_in_backticks_stays_on_one_line() {
        let wrap = |text| format(&Line::for_terminal_only("", text), 14);
        assert_eq!(
            wrap("run `kubectl patch pv a`, é `b c`"),
            "run\n`kubectl patch pv a`,\né `b c`"
        );
        assert_eq!(
            wrap("a single ` is no command"),
            "a single ` is\nno command"
        );
    }

    #[test]
    fn control_characters_of_a_server_reach_neither_terminal_nor_log() {
        let line = Line::new("warn\u{1b}", "! \u{9b}", "a\u{1b}[2Jb\nc\u{202e}");
        assert_eq!(format(&line, 80), "! \u{fffd}a\u{fffd}[2Jb\n   c\u{fffd}");
        assert_eq!(
            line.format_for_log(Theme::PLAIN).unwrap(),
            "warn\u{fffd}: a\u{fffd}[2Jb | c\u{fffd}"
        );
    }
}
