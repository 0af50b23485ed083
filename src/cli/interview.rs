//! Asks the operator at a terminal for what a command line lacks: target and keys.
//!
//! Each answer is a flag. The last question is followed by the whole command, for the next time.

mod earlier_runs;
mod keys;
mod release;
mod target;

pub(super) use self::keys::{KeysNeed, ask_keys};
pub(super) use self::target::{ask_target, find_flag, lacks_target};
use super::command_line::format_arguments;
use crate::session::{CommandError, Exit, Result};
use crate::ui::Prompt;
use baoctl_core::event::Answer;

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
