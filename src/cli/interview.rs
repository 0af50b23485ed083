//! Asks the operator at a terminal for what a command line lacks: target, keys, route and reads.
//!
//! Each answer is a flag. The last question is followed by the whole command, for the next time.

mod earlier_runs;
mod keys;
mod release;
mod route;
mod target;

use std::ffi::OsString;
use std::sync::Mutex;

pub(super) use self::keys::{KeysNeed, ask_keys};
pub(super) use self::route::ask_route;
pub(super) use self::target::{ask_target, find_flag, lacks_target};
use crate::attach::is_run_process;
use crate::session::{CommandError, Exit, Result};
use crate::ui::{self, Prompt, lock};
use baoctl_core::event::Answer;
use baoctl_core::model::quote;

/// The command line of this process with the answers so far, without the program.
static COMPLETED: Mutex<Option<Vec<OsString>>> = Mutex::new(None);

/// Returns the arguments as they were typed, and the answers.
pub(super) fn list_arguments() -> Vec<OsString> {
    let completed = lock(&COMPLETED).clone();
    completed.unwrap_or_else(|| std::env::args_os().skip(1).collect())
}

/// Adds the flags of an answer to the command line.
pub(super) fn add_answer<T: Into<OsString>>(flags: impl IntoIterator<Item = T>) {
    let mut arguments = list_arguments();
    arguments.extend(flags.into_iter().map(Into::into));
    replace_arguments(arguments);
}

fn replace_arguments(arguments: Vec<OsString>) {
    *lock(&COMPLETED) = Some(arguments);
}

/// Returns the arguments with the answers, as a shell takes them.
pub(super) fn format_arguments() -> String {
    let quoted = |word: &OsString| quote(&word.to_string_lossy());
    let words: Vec<String> = list_arguments().iter().map(quoted).collect();
    words.join(" ")
}

/// Returns the program as it was called.
pub(super) fn format_program() -> String {
    // The process of a run has a name of its own.
    let program = std::env::args_os().next().filter(|_| !is_run_process());
    quote(&program.unwrap_or_else(|| "baoctl".into()).to_string_lossy())
}

/// Prints the whole command, if an answer has added to it.
pub(super) fn print_command() {
    if lock(&COMPLETED).is_some() {
        let command = crate::session::TargetFlags::default().command(&format_arguments());
        ui::print_note(&format!("Next time:  {command}\n"));
    }
}

/// Offers choices, each with its text. `flags` answer the question without a terminal.
pub(super) async fn select<T>(title: &str, choices: Vec<(T, String)>, flags: &str) -> Result<T> {
    let (mut values, texts): (Vec<T>, Vec<String>) = choices.into_iter().unzip();
    let index = Prompt::new().select(title, &texts).await;
    Ok(values.swap_remove(index.map_err(|it| unanswered(it, flags))?))
}

/// Asks for a line.
async fn input(label: &str, flags: &str) -> Result<String> {
    let line = Prompt::new().input(label).await;
    line.map_err(|it| unanswered(it, flags))
}

fn unanswered(answer: Answer, flags: &str) -> CommandError {
    let exit = match answer {
        Answer::Interrupted => Exit::Signal(2),
        _ => Exit::Declined,
    };
    let command = crate::session::TargetFlags::default().command(&format_arguments());
    CommandError::new(exit, "you gave no answer; nothing was changed")
        .hint(format!("{command} {flags}"))
}
