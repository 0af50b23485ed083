//! Runs the lines of the guide for containers, as a user at a terminal would.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use baoctl_testkit::package::Packages;
use portable_pty::CommandBuilder;

use crate::machine::{BAOCTL, attempt};
use crate::pty::Session;

/// A user's shell in the directory of a project.
pub struct Shell {
    /// The words that run a command as that user, with that user's engine.
    pub words: Vec<String>,
    pub directory: String,
}

impl Shell {
    fn command(&self, script: &str) -> Vec<String> {
        let script = format!("PATH=$PATH:/usr/bin; cd {}\n{script}", self.directory);
        let shell = ["/bin/sh", "-ec", &script].map(str::to_owned);
        [&self.words[..], &shell].concat()
    }

    /// Runs a script, which must succeed, and returns its standard output.
    #[track_caller]
    pub fn run(&self, script: &str) -> String {
        let words = self.command(script);
        let (code, output, errors) = attempt(&Vec::from_iter(words.iter().map(|it| &**it)), "");
        assert_eq!(code, 0, "{script}\n{output}{errors}");
        output
    }

    /// Gets the program from the image of `make dist`, by this line of the guide.
    pub fn get_program(&self, engine: &str, line: &str) {
        let packages = Packages::build(BAOCTL);
        let (archive, image) = packages.image();
        fs::set_permissions(packages.directory(), PermissionsExt::from_mode(0o755)).unwrap();
        self.run(&format!("{engine} load --input {}", archive.display()));
        self.run(&line.replace(baoctl_testkit::guide::IMAGE, &image));
    }

    /// Runs the lines at a terminal, and types the share. Returns what the terminal has shown.
    #[track_caller]
    pub fn migrate(&self, lines: &str, share: &str, code: u32) -> String {
        let words = self.command(lines).into_iter().map(Into::into);
        let mut session = Session::spawn(CommandBuilder::from_argv(words.collect()));
        session.answer_offline_migration(share);
        assert_eq!(session.end(), code, "{}", session.transcript());
        session.transcript()
    }
}
