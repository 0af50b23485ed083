//! Flags for the unseal keys: a file, a pipe, a command, a file descriptor, or questions.

use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use clap::Args;
use secrecy::{ExposeSecret, SecretString};

use super::paths::absolute;
use super::paths::is_stream;
use crate::session::{CommandError, Exit, OpenTarget, Result, RunOptions};
use crate::ui::{self, Prompt};
use baoctl_bao::{CliToken, SealStatus};
use baoctl_checks::context::Keys;
use baoctl_checks::context::RunInputs;
use baoctl_platform::Platform;

/// Sources of the unseal shares and a token. Without a flag they come from the release's Secret.
#[derive(Debug, Clone, Default, Args)]
#[group(id = "keys", multiple = false)]
pub struct KeysArgs {
    /// File or pipe with the unseal keys, or - for standard input: the output of `bao operator init` in any format, the web
    /// UI's download, NAME=VALUE lines, or one share on each line. Without a token in it: `$BAO_TOKEN`, `$VAULT_TOKEN`, or
    /// that of `bao login`. `baoctl docs policy` prints the rights that it needs
    #[arg(long, value_name = "FILE", help_heading = "Keys")]
    keys_file: Option<PathBuf>,
    /// Shell command that prints such a file, for example `sops -d keys.json`
    #[arg(long, value_name = "COMMAND", help_heading = "Keys")]
    keys_command: Option<String>,
    /// File descriptor to read such a file from, for example 3 with `3< <(pass show bao)`
    #[arg(long, value_name = "N", help_heading = "Keys")]
    keys_fd: Option<u32>,
    /// Ask for the unseal keys and the token at the terminal, with hidden input
    #[arg(long, help_heading = "Keys")]
    ask_keys: bool,
}

impl KeysArgs {
    /// Returns what `--keys-file` gives.
    pub(super) fn of_file(file: PathBuf) -> Self {
        Self {
            keys_file: Some(file),
            ..Self::default()
        }
    }

    /// Returns what `--ask-keys` gives.
    pub(super) fn of_questions() -> Self {
        Self {
            ask_keys: true,
            ..Self::default()
        }
    }

    /// True if a flag names keys.
    pub(super) fn are_given(&self) -> bool {
        self.keys_file.is_some() || self.flag_to_repeat().is_some()
    }

    /// Returns the file of the keys, if a later process can read it again.
    pub(super) fn lasting_file(&self) -> Option<&Path> {
        let streams = ["/dev/fd", "/dev/stdin", "/proc"];
        let file = self.keys_file.as_deref()?;
        (!is_stream(file) && !streams.iter().any(|it| file.starts_with(it))).then_some(file)
    }

    /// Returns the flag that a later command must repeat, if the keys are not stored.
    pub(super) fn flag_to_repeat(&self) -> Option<&'static str> {
        if self.keys_command.is_some() {
            Some("--keys-command COMMAND")
        } else if self.keys_fd.is_some() {
            Some("--keys-fd N")
        } else if self.ask_keys {
            Some("--ask-keys")
        } else {
            let is_stream = self.keys_file.is_some() && self.lasting_file().is_none();
            is_stream.then_some("--keys-file FILE")
        }
    }

    /// Reads the keys, and adds them to a run's options. A file is only checked: the run reads it
    /// again when it needs the keys.
    pub(super) async fn add_to(
        &self,
        mut own: RunOptions,
        target: &OpenTarget,
    ) -> Result<RunOptions> {
        // Such a run may need recovery keys, or new shares: the server does not say how many.
        let recorded = || RunInputs::of_run(&target.state()?).request;
        let status = if self.are_given() && own.inputs.request.is_none() && recorded().is_none() {
            observe_status(target.source.as_ref().unwrap_or(&target.platform).as_ref()).await
        } else {
            None
        };
        let keys = if self.ask_keys && target.platform.is_offline() {
            // No server is asked.
            Some(Keys::of_shares(ask_shares(None).await?))
        } else {
            self.read(status).await?
        };
        own.keys = keys.filter(|_| self.lasting_file().is_none());
        own.cli_token = CliToken::find();
        self.name_in(own)
    }

    /// Lets the commands that are printed before the keys are read name the same ones.
    pub(super) fn show_in_commands(&self) -> Result<()> {
        self.name_in(RunOptions::default()).map(drop)
    }

    fn name_in(&self, mut own: RunOptions) -> Result<RunOptions> {
        own.inputs.keys_flag = self.flag_to_repeat().map(str::to_owned);
        own.inputs.keys_file = absolute("--keys-file", self.lasting_file())?;
        own.show_in_commands();
        Ok(own)
    }

    /// Reads the keys. `status` is that of the server, if it is known.
    pub(super) async fn read(&self, status: Option<SealStatus>) -> Result<Option<Keys>> {
        if self.ask_keys {
            return ask_holders(status.filter(|it| it.initialized))
                .await
                .map(Some);
        }
        let needs_share = status.is_some_and(|it| !it.recovery_seal);
        // It may block, and signals must still stop the command.
        let flags = self.clone();
        baoctl_core::model::spawn_blocking(move || flags.read_text(needs_share)).await?
    }

    /// Reads the keys for a command that needs only their token, and asks for no share.
    pub(super) async fn read_token(&self) -> Result<Option<Keys>> {
        let mut keys = if self.ask_keys {
            let token = Prompt::new().read_secret("token").await;
            token.map(|token| Keys {
                shares: Vec::new(),
                token,
            })
        } else {
            self.read(None).await?
        };
        if let Some((keys, token)) = keys.as_mut().zip(CliToken::find()) {
            token.complete(keys);
        }
        Ok(keys.filter(Keys::has_token))
    }

    /// Reads the shares of a seal that needs `threshold` of them. Asks for no token.
    pub(super) async fn read_shares(&self, threshold: u32) -> Result<Option<Keys>> {
        if !self.ask_keys {
            let flags = self.clone();
            return baoctl_core::model::spawn_blocking(move || flags.read_text(true)).await?;
        }
        let (prompt, mut shares) = (Prompt::new(), Vec::new());
        for number in 1..=threshold {
            let label = format!("unseal share {number} of {threshold}");
            shares.push(prompt.secret(&label).await.ok_or_else(unanswered)?);
        }
        Ok(Some(Keys::of_shares(shares)))
    }

    fn read_text(&self, needs_share: bool) -> Result<Option<Keys>> {
        let open = |path: &Path, flag: String| match File::open(path) {
            Ok(file) => read_stream(file, &flag, needs_share),
            Err(error) => Err(unusable(&flag, error)),
        };
        let keys = match (&self.keys_command, self.keys_fd, self.keys_file.as_deref()) {
            (Some(command), ..) => read_command(command, needs_share),
            (_, Some(number), _) => {
                let path = format!("/dev/fd/{number}");
                open(Path::new(&path), format!("--keys-fd {number}"))
            }
            (.., Some(file)) if file == Path::new("-") => {
                read_stream(std::io::stdin(), "the keys on standard input", needs_share)
            }
            (.., Some(file)) => open(file, format!("the keys file {}", file.display())),
            (None, None, None) => return Ok(None),
        };
        keys.map(Some)
    }
}

fn unusable(flag: &str, why: impl std::fmt::Display) -> CommandError {
    CommandError::new(Exit::Usage, format!("{flag}: {why}"))
        .hint("the same command with --keys-file FILE, or with another --keys-command")
}

fn unanswered() -> CommandError {
    CommandError::new(Exit::Declined, "no keys were typed; nothing was changed")
        .hint("the same command with --keys-file FILE or --keys-command COMMAND")
}

fn read_stream(from: impl Read, flag: &str, needs_share: bool) -> Result<Keys> {
    Keys::read_with(from, needs_share).map_err(|why| unusable(flag, why))
}

fn read_command(command: &str, needs_share: bool) -> Result<Keys> {
    let flag = "--keys-command";
    let mut child = Command::new("sh")
        .args(["-c", command])
        .stdin(Stdio::inherit())
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|error| unusable(flag, error))?;
    let output = child.stdout.take();
    let output = output.ok_or_else(|| unusable(flag, "the command has no output"))?;
    let keys = read_stream(output, flag, needs_share);
    let status = child.wait().map_err(|error| unusable(flag, error))?;
    // A command that prints too much ends by a signal, and the limit is the better reason.
    if !status.success() && (keys.is_ok() || status.code().is_some_and(|code| code < 128)) {
        return Err(unusable(flag, format!("the command ended with {status}")));
    }
    keys
}

/// Asks the first member for its status.
pub(super) async fn observe_status(platform: &dyn Platform) -> Option<SealStatus> {
    let members = platform.members();
    platform.instance(members.first()?).await.ok()??;
    let node = platform.node(members.first()?).ok()?;
    let status = tokio::time::timeout(std::time::Duration::from_secs(5), node.seal_status());
    status.await.ok()?.ok()
}

fn count_needed(status: &SealStatus) -> u32 {
    if status.recovery_seal {
        0
    } else {
        status.t.max(1)
    }
}

/// Asks for as many shares as the server needs. One that is down does not say how many.
async fn ask_shares(status: Option<&SealStatus>) -> Result<Vec<SecretString>> {
    let needed = status.map(count_needed);
    let prompt = Prompt::new();
    let mut shares: Vec<SecretString> = Vec::new();
    while needed.is_none_or(|needed| shares.len() < needed as usize) {
        let number = shares.len() + 1;
        let label = match status {
            Some(status) => format!("unseal share {number} of {} ({} exist)", status.t, status.n),
            None => format!("unseal share {number}, or Enter after the last one"),
        };
        let share = prompt.read_secret(&label).await.ok_or_else(unanswered)?;
        if share.expose_secret().is_empty() {
            if needed.is_none() && !shares.is_empty() {
                break;
            }
            return Err(unanswered());
        }
        shares.push(share);
        // The other holders need not type theirs again.
        let typed = Keys::of_shares(shares.clone());
        let repeated = || {
            (typed.count_distinct_shares() < number)
                .then(|| "that share was typed before".to_owned())
        };
        let threshold = needed.unwrap_or_default();
        if let Some(why) = typed.find_bad_share(threshold).or_else(repeated) {
            shares.pop();
            ui::print_note(&format!("  {why}. Type it again; Escape cancels"));
        }
    }
    Ok(shares)
}

/// Asks for the shares, and for a token. A server that is down has no token to check.
async fn ask_holders(status: Option<SealStatus>) -> Result<Keys> {
    let (shares, needed) = (
        ask_shares(status.as_ref()).await?,
        status.as_ref().map(count_needed),
    );
    let other = CliToken::find().map(|it| format!("token, or Enter for that of {}", it.origin));
    let token = Prompt::new()
        .read_secret(other.as_deref().unwrap_or("token"))
        .await;
    let may_be_empty = needed.is_none_or(|it| it == 0) || other.is_some();
    let token = token.filter(|it| may_be_empty || !it.expose_secret().is_empty());
    let token = token.ok_or_else(unanswered)?;
    Ok(Keys { shares, token })
}
