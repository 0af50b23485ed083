//! Output of commands without a run: results on stdout, errors and notes on stderr.

use std::io::{self, IsTerminal, Write};

use console::Term;

use super::line::{Line, UNLIMITED, write_lines};
use super::text::{clean_document, escape_controls};
use super::{Sink, Theme, blocks};

/// Prints a line of a command's result, without control characters.
pub fn print_line(text: &str) {
    Sink::stdout().write_line(&clean_document(text));
}

/// Prints a text of a command's result beside its label, within the terminal's width.
pub(crate) fn print_wrapped(label: &str, text: &str) {
    let (line, width) = (
        Line::for_terminal_only(label, text),
        Term::stdout().size().1,
    );
    write_lines(&[line], &Sink::stdout(), Theme::PLAIN, width.into());
}

/// Prints a line of JSON. Characters that a terminal would act on are escaped.
pub(crate) fn print_json(value: &serde_json::Value) {
    Sink::stdout().write_line(&escape_controls(&value.to_string()));
}

/// Prints a document, as it is unless a terminal shows it. A reader may close the pipe early, but a file must be complete.
pub fn print_text(text: &str) -> io::Result<()> {
    let mut stdout = io::stdout().lock();
    let shown = stdout.is_terminal().then(|| clean_document(text));
    let written = stdout.write_all(shown.as_deref().unwrap_or(text).as_bytes());
    match written.and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error),
        _ => Ok(()),
    }
}

/// True if a terminal shows a command's result.
pub(crate) fn is_result_on_terminal() -> bool {
    io::stdout().is_terminal()
}

/// Prints an error and the commands to type next.
pub fn print_error(message: &str, next: &[&str]) {
    let theme = Theme::detect(Term::stderr().is_term());
    let lines = blocks::format_error(message, "", next);
    write_lines(&lines, &Sink::stderr(), theme, stderr_width());
}

/// Prints a note beside a command's result.
pub fn print_note(text: &str) {
    Sink::stderr().write_line(&clean_document(text));
}

/// Returns the columns of stderr where that is a terminal.
pub(super) fn stderr_width() -> usize {
    let term = Term::stderr();
    let columns = term.is_term().then(|| term.size().1);
    columns.map_or(UNLIMITED, usize::from)
}
