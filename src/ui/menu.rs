//! Menus and plain input before a run, by `dialoguer`.

use std::fmt;
use std::io::{self, ErrorKind};

use console::Term;
use dialoguer::{Input, Select};

use super::keys::read_single_keys;
use super::print::stderr_width;
use super::prompt::Prompt;
use super::text::{clean_line, shorten};
use super::theme::{Role, Theme};
use baoctl_core::event::Answer;

/// Columns before the text of a choice.
const INDENT: usize = 4;
/// Follows the label of an input: `dialoguer` ignores Escape there.
const CANCEL: &str = " (Enter alone cancels)";

impl Prompt {
    /// Offers choices, and returns the index of one. Escape declines.
    pub(crate) async fn select(&self, title: &str, choices: &[String]) -> Result<usize, Answer> {
        let width = stderr_width().saturating_sub(INDENT + 1);
        let fit = |text: &str| shorten(&clean_line(text), width, self.theme);
        let (title, choices): (_, Vec<_>) =
            (fit(title), choices.iter().map(|it| fit(it)).collect());
        let chosen = self.run_dialog(move |theme| {
            let menu = Select::with_theme(theme).with_prompt(title);
            menu.items(choices).default(0).interact_opt()
        });
        chosen.await
    }

    /// Asks for a line. An empty one declines.
    pub(crate) async fn input(&self, label: &str) -> Result<String, Answer> {
        let label = clean_line(label) + CANCEL;
        let typed = self.run_dialog(move |theme| {
            let input = Input::<String>::with_theme(theme).with_prompt(label);
            let line = input.allow_empty(true).interact_text()?;
            Ok(Some(line.trim().to_owned()).filter(|it| !it.is_empty()))
        });
        typed.await
    }

    async fn run_dialog<T: Send + 'static>(
        &self,
        dialog: impl FnOnce(&MenuTheme) -> dialoguer::Result<Option<T>> + Send + 'static,
    ) -> Result<T, Answer> {
        let _cursor = Cursor;
        let answer = self.at_terminal(move |prompt, _| {
            // A key that is typed between two reads must not be shown.
            read_single_keys();
            dialog(&MenuTheme(prompt.theme))
        });
        match answer.await.map(|it| it.map_err(io::Error::from)) {
            Some(Ok(Some(answer))) => Ok(answer),
            Some(Err(error)) if error.kind() == ErrorKind::Interrupted => Err(Answer::Interrupted),
            _ => Err(Answer::Declined),
        }
    }
}

/// Shows the cursor when dropped: a signal may end a menu that has hidden it.
struct Cursor;

impl Drop for Cursor {
    fn drop(&mut self) {
        let _ = Term::stderr().show_cursor();
    }
}

/// Gives the dialogs the marks and colours of the other questions.
struct MenuTheme(Theme);

impl MenuTheme {
    fn write_question(&self, out: &mut dyn fmt::Write, question: &str) -> fmt::Result {
        let mark = self.0.paint(Role::Accent, "?");
        write!(out, "{mark} {}", self.0.paint(Role::Strong, question))
    }

    /// Leaves one line of a question that is answered.
    fn write_answer(&self, out: &mut dyn fmt::Write, question: &str, answer: &str) -> fmt::Result {
        // The blanks of a table are of no use in one line.
        let answer = answer.split_whitespace().collect::<Vec<_>>().join(" ");
        let line = shorten(
            &format!("{question} {answer}"),
            stderr_width().saturating_sub(3),
            self.0,
        );
        write!(out, "{} {line}", self.0.paint(Role::Good, self.0.tick()))
    }
}

impl dialoguer::theme::Theme for MenuTheme {
    fn format_select_prompt(&self, out: &mut dyn fmt::Write, prompt: &str) -> fmt::Result {
        self.write_question(out, prompt)?;
        let keys = "  arrows move, Enter chooses, Escape cancels";
        let fits = console::measure_text_width(prompt) + keys.len() + INDENT < stderr_width();
        out.write_str(&self.0.paint(Role::Dim, if fits { keys } else { "" }))
    }

    fn format_select_prompt_item(
        &self,
        out: &mut dyn fmt::Write,
        text: &str,
        is_active: bool,
    ) -> fmt::Result {
        if is_active {
            out.write_str(&self.0.paint(Role::Accent, &format!("  > {text}")))
        } else {
            write!(out, "    {text}")
        }
    }

    fn format_input_prompt(
        &self,
        out: &mut dyn fmt::Write,
        prompt: &str,
        _: Option<&str>,
    ) -> fmt::Result {
        self.write_question(out, prompt)?;
        out.write_str(": ")
    }

    fn format_input_prompt_selection(
        &self,
        out: &mut dyn fmt::Write,
        prompt: &str,
        answer: &str,
    ) -> fmt::Result {
        let label = prompt.strip_suffix(CANCEL);
        let label = label.map_or(prompt.to_owned(), |it| format!("{it}:"));
        self.write_answer(out, &label, &clean_line(answer))
    }
}
