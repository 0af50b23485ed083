//! The service of Compose that has made a container, and its image in the project's files.

use std::path::{Path, PathBuf};
use std::process::Command;

use itertools::Itertools;
use regex::Regex;
use serde_json::Value;
use yamlpath::{Component, Document, Route};

use super::{COMPOSE_SERVICE, Container};
use crate::host::program::{output, run_command};
use baoctl_core::files::{self, file_error};
use baoctl_core::model::quote;
use baoctl_platform::image::split_image;
use baoctl_platform::{Result, refused};

/// A service, as the labels of its container name it.
pub(in crate::host) struct ComposeService {
    name: String,
    /// The command for its project.
    words: Vec<String>,
    files: Vec<PathBuf>,
    variable_files: Vec<PathBuf>,
}

impl ComposeService {
    /// Returns the service of a container, if Compose has made that.
    pub fn find(container: &Container) -> Option<Self> {
        let directory = container.project_directory()?;
        let label = |end: &str| container.label(&format!("com.docker.compose.project{end}"));
        let locate = |name: &str| Path::new(directory).join(name);
        let list = |names: &str| names.split(',').map(locate).collect::<Vec<_>>();
        let (files, named) = (list(label(".config_files")?), label(".environment_file"));
        let variable_files = list(named.unwrap_or(".env"));
        let mut words = vec![container.engine, "compose", "-p", label("")?];
        for file in &files {
            words.extend(["-f", file.to_str()?]);
        }
        for file in variable_files.iter().filter(|_| named.is_some()) {
            words.extend(["--env-file", file.to_str()?]);
        }
        if files[0].parent() != Some(Path::new(directory)) {
            words.extend(["--project-directory", directory]);
        }
        Some(Self {
            name: container.label(COMPOSE_SERVICE)?.to_owned(),
            words: words.into_iter().map(str::to_owned).collect(),
            files,
            variable_files,
        })
    }

    fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.words[0]);
        command.args(&self.words[1..]);
        command.args(arguments).arg(&self.name);
        command
    }

    /// Says how to give it an image by hand.
    pub fn describe_change(&self, image: &str) -> String {
        let (name, words) = (&self.name, self.words.iter().map(|it| quote(it)).join(" "));
        format!(
            "# set the image of the service {name} to {image}; then, with the variables that you usually give it:\n{words} up -d"
        )
    }

    /// True if the files alone make the container that exists. A shell may have added variables.
    pub fn is_current(&self) -> bool {
        let tried = output(&mut self.command(&["--dry-run", "up", "--detach", "--no-deps"]));
        tried.is_ok_and(|it| {
            let said = String::from_utf8_lossy(&[it.stdout, it.stderr].concat()).into_owned();
            let has = |word| said.contains(word);
            it.status.success() && has("Container") && !has("Recreate") && !has("Creat")
        })
    }

    /// Returns the image that the files name; `None` if Compose builds it, or cannot read them.
    pub fn read_image(&self) -> Option<String> {
        let text = run_command(&mut self.command(&["config", "--format=json"]), "").ok()?;
        let service = &serde_json::from_str::<Value>(&text).ok()?["services"][&self.name];
        let image = service["image"].as_str()?;
        service["build"].is_null().then(|| image.to_owned())
    }

    /// Returns the file that decides on the image, and its text for another one.
    pub fn edit(&self, new: &str) -> Option<(PathBuf, String)> {
        let old = self.read_image()?;
        let read = |file: &PathBuf| Some((file.clone(), files::read_text(file).ok()?));
        let keys = ["services", &self.name, "image"].map(Component::from);
        let route = Route::from(keys.to_vec());
        let mut texts = self.files.iter().filter_map(read).rev();
        let (file, mut text, (start, end)) = texts.find_map(|(file, text)| {
            let document = Document::new(&text).ok()?;
            let span = document.query_exact(&route).ok()??.location.byte_span;
            Some((file, text, span))
        })?;
        let written = text[start..end].to_owned();
        let variables = self.variable_files.iter().rev().filter_map(read);
        let mut variables =
            variables.filter_map(|(file, text)| Some((file, set_variable(&text, &written, new)?)));
        variables.next().or_else(|| {
            text.replace_range(start..end, &replace_image(&written, &old, new));
            Some((file, text))
        })
    }

    /// Writes the image to the files, unless they have it.
    pub fn set_image(&self, image: &str) -> Result<()> {
        let has_it = || self.read_image().as_deref() == Some(image);
        if !has_it()
            && let Some((file, text)) = self.edit(image)
        {
            let old = files::read_text(&file).map_err(file_error("read", &file))?;
            files::replace_content(&file, text.as_bytes())?;
            if !has_it() {
                files::replace_content(&file, old.as_bytes())?;
            }
        }
        has_it().then_some(()).ok_or_else(|| refused!(
            "cannot give the service {} in {} the image {image}: write that yourself, create no container, and repeat the command",
            self.name, self.files[0].display()
        ))
    }

    /// Creates the container again, and does not start it.
    pub fn create(&self) -> Result<()> {
        let mut create = self.command(&["up", "--no-start", "--no-deps", "--pull=never"]);
        run_command(&mut create, "compose up --no-start").map(drop)
    }
}

/// Sets the only variable of an image in a `.env` that has it.
fn set_variable(text: &str, written: &str, image: &str) -> Option<String> {
    let variable = Regex::new(r"^([^$]*)\$(?:\{(\w+)[^}]*\}|(\w+))([^$]*)$").ok()?;
    let parts = variable.captures(written.trim_matches(['"', '\'']))?;
    let (_, [before, name, after]) = parts.extract();
    let value = image.strip_prefix(before)?.strip_suffix(after)?;
    let line = Regex::new(&format!(r#"(?m)^(?:export +)?{name} *= *["']?([^\s"']+)"#)).ok()?;
    let old = line.captures_iter(text).last()?.get(1)?;
    Some([&text[..old.start()], value, &text[old.end()..]].concat())
}

/// Changes an image as it is written. A variable stays if its default can change.
fn replace_image(written: &str, old: &str, new: &str) -> String {
    let ((name, tag), (new_name, new_tag)) = (split_image(old), split_image(new));
    let keeps_name = name == new_name && !tag.is_empty();
    match written.rsplit_once(tag).filter(|_| keeps_name) {
        Some((before, after)) => [before, new_tag, after].concat(),
        None if written.contains(old) => written.replace(old, new),
        None => new.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn image_keeps_its_quotes_and_variables() {
        for (written, old, expected) in [
            ("'r/bao:2.6.2'", "r/bao:2.6.2", "'r/bao:2.7.2'"),
            (
                "${R}/bao:${TAG:-2.6.2}",
                "r/bao:2.6.2",
                "${R}/bao:${TAG:-2.7.2}",
            ),
            (
                "${IMAGE:-r/hsm:2.6.2}",
                "r/hsm:2.6.2",
                "${IMAGE:-r/bao:2.7.2}",
            ),
            (
                "r/bao:2.6.2@sha256:ab",
                "r/bao:2.6.2@sha256:ab",
                "r/bao:2.7.2",
            ),
            ("r/bao", "r/bao", "r/bao:2.7.2"),
        ] {
            assert_eq!(replace_image(written, old, "r/bao:2.7.2"), expected);
        }
    }

    #[test]
    fn only_the_variable_of_the_image_changes() {
        let text = "DB_TAG=2.6.2\r\nexport TAG=\"2.6.2\" # kept\r\n";
        for written in ["bao:${TAG}-ubi", "\"bao:$TAG-ubi\"", "bao:${TAG:-1}-ubi"] {
            let changed = set_variable(text, written, "bao:2.7.2-ubi");
            assert_eq!(changed, Some(text.replace("\"2.6.2", "\"2.7.2")));
        }
        assert_eq!(set_variable(text, "bao:${OTHER:-1}", "bao:2.7.2"), None);
        assert_eq!(set_variable(text, "hsm:${TAG}", "bao:2.7.2"), None);
    }
}
