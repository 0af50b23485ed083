//! `baoctl man`.

use std::io;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Command;
use clap_mangen::Man;

use super::reference::render_pages;
use crate::session::{Exit, OrExit, Result};
use crate::ui;

/// Print the manual page, or write one page per command
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Write the pages to this directory
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Write the reference of the commands and the exit codes to this directory, as Markdown
    #[arg(long, value_name = "DIR", conflicts_with = "out", hide = true)]
    markdown: Option<PathBuf>,
}

pub(super) fn run(args: &Args, command: Command) -> Result<Exit> {
    // The pages are committed, so they name no commit.
    let command = command.version(env!("CARGO_PKG_VERSION"));
    let mut command = command.disable_help_subcommand(true);
    command.build();
    let written = match (&args.out, &args.markdown) {
        (_, Some(directory)) => {
            let mut pages = render_pages(&command).into_iter();
            pages.try_for_each(|(name, text)| std::fs::write(directory.join(name), text))
        }
        (Some(directory), None) => {
            std::fs::create_dir_all(directory).and_then(|()| write_pages(&command, directory))
        }
        (None, None) => render(Man::new(command)).and_then(|page| ui::print_text(&page)),
    };
    let written = written.context("write the manual");
    written.or_exit(Exit::Failed, &["baoctl man --out DIR"])?;
    Ok(Exit::Done)
}

/// Writes the page of a command and those of its subcommands.
fn write_pages(command: &Command, directory: &Path) -> io::Result<()> {
    for command in command.get_subcommands() {
        write_pages(command, directory)?;
    }
    let page = Man::new(command.clone());
    std::fs::write(directory.join(page.get_filename()), render(page)?)
}

/// Renders a page. Its examples stay as they are, so that they can be copied.
fn render(page: Man) -> io::Result<String> {
    let mut rendered = Vec::new();
    let source = concat!("baoctl ", env!("CARGO_PKG_VERSION"));
    page.source(source).render(&mut rendered)?;
    let rendered = String::from_utf8(rendered).map_err(io::Error::other)?;
    Ok(rendered.replace(".SH EXTRA\n", ".SH NOTES\n.nf\n"))
}
