//! Asks for the unseal keys where the command line names none, and the target has none.

use std::path::PathBuf;

use super::{input, select};
use crate::cli::command_line::add_answer;
use crate::cli::keys::{KeysArgs, observe_status};
use crate::session::{Exit, OpenTarget, Result, RunOptions};
use crate::ui;
use baoctl_checks::context::Keys;
use baoctl_core::model::RemoteCaller;
use baoctl_platform::find_auto_seal;

const FLAGS: &str = "--keys-file FILE";
/// Files that may be named before the question ends.
const ATTEMPTS: usize = 3;

/// The keys that a command needs.
#[derive(Clone, Copy)]
pub(in crate::cli) enum KeysNeed {
    /// Those of the server, for a new run.
    OfServer,
    /// Those that an earlier process of the run had.
    OfRun,
    None,
}

enum KeysChoice {
    File,
    Typed,
    None,
}

/// Returns the keys that the operator names; `None` if the command needs or gets none.
pub(in crate::cli) async fn ask_keys(
    target: &OpenTarget,
    need: KeysNeed,
) -> Result<Option<KeysArgs>> {
    let why = match need {
        KeysNeed::OfServer => describe_missing_keys(target).await,
        KeysNeed::OfRun if target.needs_keys_again() => Some("This run stores no keys.".to_owned()),
        KeysNeed::OfRun | KeysNeed::None => None,
    };
    let Some(why) = why else { return Ok(None) };
    if RemoteCaller::find().is_some() {
        // `sudo` may record what is typed here. With the flag, the operator's machine asks.
        let next = "the same command with --keys-file FILE, or with --ask-keys";
        return Exit::Usage.refuse(why, next);
    }
    let choices = [
        (
            KeysChoice::File,
            "in a file, as `bao operator init` printed them",
        ),
        (
            KeysChoice::Typed,
            "type them now: the input is hidden, and not stored",
        ),
        (KeysChoice::None, "continue without keys"),
    ];
    let choices = choices.map(|(choice, text)| (choice, text.to_owned()));
    let title = format!("{why} Where are the keys?");
    Ok(match select(&title, choices.into(), FLAGS).await? {
        KeysChoice::File => {
            let file = ask_file().await?;
            add_answer(["--keys-file".into(), file.clone()]);
            Some(KeysArgs::of_file(file))
        }
        KeysChoice::Typed => {
            add_answer(["--ask-keys"]);
            Some(KeysArgs::of_questions())
        }
        KeysChoice::None => None,
    })
}

/// Says what a new run needs, if the target's own Secret and the shell's token are not enough.
async fn describe_missing_keys(target: &OpenTarget) -> Option<String> {
    let source = target.source.as_ref().unwrap_or(&target.platform);
    if find_auto_seal(source.as_ref()).await.is_some() {
        return None;
    }
    let status = observe_status(source.as_ref())
        .await
        .filter(|it| it.initialized);
    let options = RunOptions {
        cli_token: baoctl_bao::CliToken::find(),
        ..RunOptions::default()
    };
    let keys = target.observe(&options).find_source_keys().await.ok();
    let shares = keys.as_ref().map_or(0, Keys::count_distinct_shares);
    let Some(status) = status else {
        return (shares == 0).then(|| "baoctl needs the unseal shares.".to_owned());
    };
    let lacks_token = !status.sealed && !keys.is_some_and(|it| it.has_token());
    let needed = match (status.t, status.n) {
        (_, 1) => "the unseal key".to_owned(),
        (needed, all) => format!("{needed} of {all} unseal shares"),
    };
    (shares < status.t as usize || lacks_token)
        .then(|| format!("baoctl needs {needed} and a token."))
}

/// Asks for the path of a file that exists.
async fn ask_file() -> Result<PathBuf> {
    for _ in 0..ATTEMPTS {
        let typed = input("File with the keys", FLAGS).await?;
        let in_home = typed
            .strip_prefix("~/")
            .zip(baoctl_bao::lookup::find_home());
        let file = in_home.map_or_else(|| PathBuf::from(&typed), |(rest, home)| home.join(rest));
        match file.metadata() {
            Ok(found) if found.is_dir() => ui::print_note("  that is a directory"),
            Ok(_) => return Ok(file),
            Err(error) => ui::print_note(&format!("  cannot open that file: {error}")),
        }
    }
    Err(super::unanswered(
        baoctl_core::event::Answer::Declined,
        FLAGS,
    ))
}
