//! The keys, the answers and the output of a run.

use clap::Args;

use crate::attach;
use crate::cli::args::OutputArgs;
use crate::cli::interview::{KeysNeed, ask_keys};
use crate::cli::keys::KeysArgs;
use crate::session::{Exit, OpenTarget, Result, RunOptions};

/// Flags of every command that acts on a run.
#[derive(Debug, Clone, Args)]
pub struct RunArgs {
    #[command(flatten)]
    pub(super) keys: KeysArgs,
    /// Answer yes to questions, but not to those that ask you to type a name
    #[arg(short, long)]
    yes: bool,
    /// Answer the questions that ask you to type a name, before an outage or a loss of data: the namespace, the unit or
    /// container of a host, or `local`
    #[arg(long, value_name = "NAME")]
    confirm_outage: Option<String>,
    #[command(flatten)]
    pub(super) output: OutputArgs,
}

impl RunArgs {
    /// True if the operator may be offered a choice.
    fn may_offer(&self) -> bool {
        !self.yes && !self.output.json && attach::can_ask()
    }

    /// Reads the keys and adds these flags to the options of the command itself.
    ///
    /// A wrong name for the outage is refused before key holders type their shares.
    pub(super) async fn options(
        &self,
        target: &OpenTarget,
        own: RunOptions,
        need: KeysNeed,
    ) -> Result<RunOptions> {
        let name = target.platform.target().namespace;
        let what = if target.kubernetes.is_some() {
            "the namespace"
        } else {
            "the name to confirm"
        };
        if let Some(given) = self.confirm_outage.as_ref().filter(|it| **it != name) {
            let why = format!("--confirm-outage names {given:?}, but {what} is {name:?}");
            let next = format!("the same command with --confirm-outage {name}");
            return Exit::Usage.refuse(why, next);
        }
        let own = RunOptions {
            yes: self.yes,
            confirm_outage: self.confirm_outage.clone(),
            ..own
        };
        let mut asked = None;
        if self.may_offer() && !self.keys.are_given() {
            asked = ask_keys(target, need).await?;
        }
        asked
            .as_ref()
            .unwrap_or(&self.keys)
            .add_to(own, target)
            .await
    }
}
