//! Configuration that is in no volume: in the image, or put there by `configs` of Compose.

use std::path::{Path, PathBuf};
use std::process::Command;

use super::Container;
use crate::host::names::WAY_BESIDE_DATA;
use crate::host::program::output;
use crate::host::text_files::is_configuration;
use baoctl_core::model::quote;

/// Prints each argument that is a script.
const READ_SCRIPTS: &str = r#"for it; do it=$(command -v "$it" || echo "$it")
    [ "$(head -c 2 "$it")" != '#!' ] || grep -v '^ *#' "$it"; done; :"#;

impl Container {
    /// Returns its command with its script, which may be a part of the image, without comments.
    pub fn read_start_code(&self) -> String {
        let command: Vec<&str> = self.command().map(String::as_str).collect();
        let read = ["exec", self.name(), "sh", "-c", READ_SCRIPTS, "sh"];
        let scripts = command.iter().copied().filter(|it| !it.contains(' '));
        let read: Vec<&str> = read.into_iter().chain(scripts.take(3)).collect();
        command.join(" ") + "\n" + &self.call(&read).unwrap_or_default()
    }

    /// Names the configuration files at a path inside it, and the commands that make them files of
    /// this machine. `None` if there are none.
    pub fn describe_files_inside(&self, path: &Path) -> Option<String> {
        let (engine, name) = (self.engine, self.name());
        let from = format!("{name}:{}", path.display());
        let archive = output(Command::new(engine).args(["cp", &from, "-"])).ok()?;
        let mut archive = tar::Archive::new(archive.stdout.as_slice());
        let members = archive.entries().ok()?.flatten();
        let members = members.filter_map(|it| Some(path.with_file_name(&*it.path().ok()?)));
        let is_read = |it: &PathBuf| it == path || it.parent() == Some(path);
        let mut files: Vec<PathBuf> = members.filter(is_read).collect();
        // A directory is listed too, and a file of `-config` may have any name.
        if files.len() > 1 || path.extension().is_none() {
            files.retain(|it| is_configuration(it) && self.locate(it).is_err());
        }
        let (mut names, mut copies, mut volumes) = (Vec::new(), Vec::new(), Vec::new());
        for file in &files {
            let (own, file) = (file.file_name()?.display(), file.display());
            let (from, to) = (quote(&format!("{name}:{file}")), quote(&format!("./{own}")));
            copies.push(format!("{engine} cp {from} {to}"));
            volumes.push(format!("`- ./{own}:{file}`"));
            names.push(file.to_string());
        }
        (!files.is_empty()).then(|| {
            format!(
                "{} is inside the container {name}, where a change is lost with it. Copy it out: \
                 `{}`. Then mount it: with Compose, add {} to the service's `volumes` and remove it \
                 from `configs`; else use `--volume`. Create the container again, for example with \
                 `docker compose up -d`, unseal it, and repeat this command. Or {WAY_BESIDE_DATA}",
                names.join(", "),
                copies.join(" && "),
                volumes.join(" and ")
            )
        })
    }
}
