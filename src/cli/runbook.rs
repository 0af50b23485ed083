//! `baoctl runbook`.

use std::path::{Path, PathBuf};

use clap::Subcommand;
use serde_json::json;

use super::args::print_document;
use crate::session::{Exit, OrExit, Result};
use crate::ui;
use baoctl_actions::runbook::{self, Loaded};

/// List, print and validate runbooks
#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// List the built-in runbooks
    List,
    /// Print a built-in runbook, to read it or to start your own from it
    ///
    /// Comments at its end list the actions that baoctl adds to a run, to its rollback and to its cleanup.
    Show {
        /// Name of the runbook
        name: String,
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
    /// Print the JSON schema of runbooks, for editors
    Schema,
}

pub(super) fn run(args: Args) -> Result<Exit> {
    match args.command {
        Command::List => {
            for (name, _) in runbook::EMBEDDED {
                let loaded = Loaded::resolve(name)?;
                ui::print_line(&format!("{name:<20} {}", loaded.runbook.title));
            }
        }
        Command::Show { name } => {
            let loaded = Loaded::resolve(&name);
            let loaded = loaded.or_exit(Exit::Usage, &["baoctl runbook list"])?;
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
            ui::print_line(&format!("{file}: `{name}` is valid, {steps} steps"));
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
