//! `baoctl runbook`.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use serde_json::json;

use super::args::print_document;
use super::run::PlainArgs;
use crate::session::{Exit, OrExit, Result};
use crate::ui;
use baoctl_actions::runbook::{self, Extension, Loaded};
use baoctl_core::model::counted;

/// List, print, validate and run runbooks
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    pub(super) command: Command,
}

#[derive(Debug, Subcommand)]
pub(super) enum Command {
    /// List the built-in runbooks
    List,
    /// Print a built-in runbook, or the whole runbook that results from your file
    ///
    /// Comments at its end list the actions that baoctl adds to a run, to its rollback and to its cleanup.
    Show {
        /// Name or file of the runbook
        #[arg(value_name = "NAME|FILE")]
        name: String,
        /// Add the hooks of the file to this built-in runbook [default: the one that it extends, or migrate-raft]
        #[arg(long, value_name = "NAME")]
        extends: Option<String>,
    },
    /// Validate a runbook file
    ///
    /// Each finding has its line and column. Errors end with exit code 2, warnings with 0.
    Validate {
        /// The file
        file: PathBuf,
        /// Print one JSON object instead of text
        #[arg(long)]
        json: bool,
    },
    Run(Box<PlainArgs>),
    /// Print the JSON schema of runbooks, for editors
    Schema,
}

/// Runs the command. `wait_for` gives a runtime to the one that needs it.
pub(super) fn run(args: Args, wait_for: impl FnOnce(PlainArgs) -> Result<Exit>) -> Result<Exit> {
    match args.command {
        Command::List => {
            for (name, _) in runbook::EMBEDDED {
                let loaded = Loaded::resolve(name)?;
                ui::print_line(&format!("{name:<20} {}", loaded.runbook.title));
            }
        }
        Command::Run(args) => return wait_for(*args),
        Command::Show { name, extends } => {
            let loaded = match (Extension::find(&name), extends) {
                (Ok(Some(hooks)), Some(base)) => {
                    Loaded::named(&base).and_then(|it| hooks.apply(&it))
                }
                (Ok(None), Some(_)) => {
                    let why = format!("--extends: `{name}` has steps of its own");
                    return Exit::Usage.refuse(why, "the same command without --extends");
                }
                _ => Loaded::resolve(&name),
            };
            let loaded = loaded.or_exit(Exit::Usage, &["baoctl runbook list"])?;
            for warning in &loaded.warnings {
                ui::print_note(&warning.to_string());
            }
            let added = crate::plan::describe_added_actions(&loaded.runbook);
            return print_document(&(loaded.text + &added));
        }
        Command::Validate { file, json: true } => return validate_as_json(&file),
        Command::Validate { file, json: false } => {
            let next = ["baoctl runbook schema", "baoctl runbook show migrate-raft"];
            let loaded = Loaded::file(&file).or_exit(Exit::Usage, &next)?;
            for warning in &loaded.warnings {
                ui::print_line(&warning.to_string());
            }
            let (name, steps) = (&loaded.runbook.name, loaded.runbook.steps.len());
            let file = file.display();
            let base = loaded
                .base()
                .map_or_default(|it| format!(" with those of `{it}`"));
            ui::print_line(&format!(
                "{file}: `{name}` is valid, {}{base}",
                counted(steps, "step")
            ));
        }
        Command::Schema => return print_document(&format!("{:#}\n", runbook::schema())),
    }
    Ok(Exit::Done)
}

fn validate_as_json(file: &Path) -> Result<Exit> {
    let (valid, findings) = match Loaded::file(file) {
        Ok(loaded) => (true, loaded.warnings),
        Err(runbook::Error::Invalid(findings)) => (false, findings),
        Err(error) => return Err(error).or_exit(Exit::Usage, &["baoctl runbook schema"]),
    };
    ui::print_json(&json!({"version": 1, "valid": valid, "findings": findings}));
    Ok(if valid { Exit::Done } else { Exit::Usage })
}
