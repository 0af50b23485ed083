//! Finds the systemd units that keep a container running.

use std::path::Path;

use super::container::Container;
use super::text_files::{read_short_file, split_commands};
use super::unit::{find_property, list_units, show_units};
use baoctl_platform::Result;

/// A unit that runs the server's container.
pub(super) struct Supervisor {
    pub id: String,
    /// True if the container is gone once the unit has stopped.
    pub removes_container: bool,
}

/// Finds the running units whose command, or its script, starts the container or its project.
pub(super) fn find_supervisors(container: &Container) -> Result<Vec<Supervisor>> {
    if !Path::new("/run/systemd/system").is_dir() {
        return Ok(Vec::new());
    }
    let names = list_units("list-units", &["--state=running,auto-restart"])?;
    let properties = "Id,ExecStart,ExecStop,ExecStopPost,WorkingDirectory";
    let mut found = Vec::new();
    for unit in show_units(properties, &names)? {
        let directory = find_property(&unit, "WorkingDirectory");
        let starts = |words: &Vec<String>| {
            let is_project = |project: &str| {
                let is_file = |it: &String| Path::new(it).parent() == Some(Path::new(project));
                Path::new(directory) == Path::new(project) || words.iter().any(is_file)
            };
            let is_named = |pair: &[String]| pair[0] == "--name" && container.has_name(&pair[1]);
            has_any(words, &["start"]) && words.iter().any(|it| container.has_name(it))
                || has_any(words, &["run"]) && words.windows(2).any(is_named)
                || has_any(words, &["up"]) && container.project_directory().is_some_and(is_project)
        };
        if list_engine_calls(&unit, "ExecStart=").iter().any(starts) {
            let stops = list_engine_calls(&unit, "ExecStop");
            found.push(Supervisor {
                id: find_property(&unit, "Id").to_owned(),
                removes_container: stops.iter().any(|it| has_any(it, &["rm", "down"])),
            });
        }
    }
    Ok(found)
}

fn has_any(words: &[String], wanted: &[&str]) -> bool {
    words.iter().any(|it| wanted.contains(&it.as_str()))
}

/// Returns the words of each call of Podman or Docker in a unit's commands and in their scripts.
fn list_engine_calls(unit: &str, property: &str) -> Vec<Vec<String>> {
    let mut texts = Vec::new();
    for line in unit.lines().filter(|it| it.starts_with(property)) {
        let command = line.split_once("argv[]=").unwrap_or_default().1;
        let scripts = command.split(' ').take(2).filter(|it| it.starts_with('/'));
        texts.extend(scripts.map(|it| read_short_file(Path::new(it))));
        texts.push(command.to_owned());
    }
    let calls = split_commands(&texts.join("\n")).into_iter();
    let calls = calls.filter(|it| it.contains("podman") || it.contains("docker"));
    let split = |call: String| {
        let words = call.split([' ', '\t', '=', '"', '\'']);
        let words = words.filter(|it| !it.is_empty());
        words.map(str::to_owned).collect()
    };
    calls.map(split).collect()
}
