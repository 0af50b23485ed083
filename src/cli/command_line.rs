//! The command line of this process, with the flags that the operator's answers have added.

use std::ffi::OsString;
use std::sync::Mutex;

use crate::attach::is_run_process;
use crate::ui::{self, lock};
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

pub(super) fn replace_arguments(arguments: Vec<OsString>) {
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
