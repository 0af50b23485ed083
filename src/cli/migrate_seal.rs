//! `baoctl migrate-seal`.

use std::path::Path;

use secrecy::ExposeSecret;

use super::args::RepositoryArgs;
use super::paths::check_readable;
use super::run::StartArgs;
use crate::session::{Exit, OpenTarget, OrExit, Result};
use baoctl_actions::operation::RunKind;
use baoctl_checks::context::Request;
use baoctl_checks::context::RunInputs;
use baoctl_core::files;
use baoctl_platform::NewSeal;
use baoctl_platform::config::SHAMIR;

/// Give a cluster on Raft another seal: auto-unseal, or back to unseal shares
///
/// A scratch node first migrates a harmless copy, with all that the members have to reach the seal. Then the members restart
/// one at a time, and the unseal hook goes. The unseal shares become recovery keys. They leave the unseal Secret only if the
/// file of --keys-file has them, which shows that you hold them.
#[derive(Debug, clap::Args)]
#[command(after_help = "\
Examples:
  # seal.hcl has a `seal \"transit\"` stanza, and the Secret its token as BAO_TOKEN
  baoctl migrate-seal --seal seal.hcl --seal-secret transit --context prod -n vault --ask-keys

  # Back to unseal shares
  baoctl migrate-seal --seal shamir --context prod -n vault --keys-file recovery.json")]
pub struct Args {
    /// File with the `seal` stanza, or `shamir`. A credential in it must be `env://NAME` or `file://PATH`
    #[arg(long, value_name = "FILE|shamir")]
    seal: String,
    /// On Kubernetes: Secret with the seal's credentials. Each of its fields becomes a variable of the servers
    #[arg(long, value_name = "NAME")]
    seal_secret: Option<String>,
    /// The stanza itself, from the machine that has its file.
    #[arg(long, hide = true)]
    seal_stanza: Option<String>,
    #[command(flatten)]
    pub(super) start: StartArgs,
    #[command(flatten)]
    repository: RepositoryArgs,
}

/// Reads the seal that the flag names. Also returns the flag's value for a later command.
pub(super) fn read_seal(named: &str) -> Result<(NewSeal, String)> {
    if named == SHAMIR {
        return Ok((NewSeal::shamir(), named.to_owned()));
    }
    let path = check_readable("--seal", Path::new(named))?;
    let seal = files::read_saved_text(&path).map_err(|it| it.to_string());
    let seal = seal.and_then(|it| NewSeal::parse(&it).map_err(|it| it.to_string()));
    let seal = seal.map_err(|why| format!("--seal {named}: {why}"));
    let seal = seal.or_exit(Exit::Usage, &["baoctl docs migrate-seal"])?;
    Ok((seal, path.display().to_string()))
}

/// Lists the fields of the Secret with the credentials.
async fn list_variables(target: &OpenTarget, secret: &str) -> Result<Vec<String>> {
    let Some(cluster) = &target.kubernetes else {
        let next = "the same command without it    # put the credentials into the unit's environment file first";
        return Exit::Usage.refuse("--seal-secret is only for Kubernetes", next);
    };
    let values = cluster.read_secret_fields(secret).await?;
    // A text of several lines, such as a certificate, may end with one.
    let has_line_end = |text: &str| {
        text.ends_with('\n') && text.trim_end().lines().count() == 1 && !text.starts_with('{')
    };
    if let Some((name, _)) = values.iter().find(|it| has_line_end(it.1.expose_secret())) {
        let why = format!(
            "--seal-secret {secret}: its field {name} has a line end, which the seal would take for a part of it"
        );
        return Exit::Usage.refuse(why, "baoctl docs migrate-seal");
    }
    let fields: Vec<String> = values.into_keys().collect();
    let is_of_variable = |it: char| it.is_ascii_alphanumeric() || it == '_';
    if fields.is_empty() || !fields.concat().chars().all(is_of_variable) {
        let why = format!(
            "--seal-secret {secret}: the namespace needs this Secret, with names of variables as its fields"
        );
        return Exit::Usage.refuse(why, "baoctl docs migrate-seal");
    }
    Ok(fields)
}

pub(super) async fn run(args: Args) -> Result<Exit> {
    let (mut seal, named) = match &args.seal_stanza {
        Some(text) => (NewSeal::parse(text).or_exit(Exit::Usage, &[])?, args.seal),
        None => read_seal(&args.seal)?,
    };
    let request = async |target: &OpenTarget| {
        if let Some(secret) = args.seal_secret {
            seal.variables = list_variables(target, &secret).await?;
            seal.secret = Some(secret);
        }
        Ok(Request::Seal(seal, named))
    };
    args.start
        .start_request(
            RunKind::MigrateSeal,
            args.repository,
            RunInputs::default(),
            request,
        )
        .await
}
