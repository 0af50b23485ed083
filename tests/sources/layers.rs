//! The direction of imports, read from the sources.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The layers from the top to the bottom. Each imports only layers below it.
const LAYERS: [&str; 24] = [
    "cli",
    "session",
    "attach",
    "report",
    "ui",
    "rollback",
    "plan",
    "operation",
    "runbook",
    "action",
    "engine",
    "contract",
    "check",
    "context",
    "gitops",
    "platform",
    "bao",
    "storage",
    "journal",
    "event",
    "program",
    "files",
    "earlier",
    "model",
];

/// The layers that `ui` may import: events are all that it renders.
const RENDERED: [&str; 3] = ["event", "files", "model"];

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("src")
}

/// Every source by its path under `src`, without line comments.
pub fn sources() -> BTreeMap<PathBuf, String> {
    let mut found = BTreeMap::new();
    let mut directories = vec![root()];
    while let Some(directory) = directories.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let path = entry.unwrap().path();
            if path.is_dir() {
                directories.push(path);
            } else if path.extension().is_some_and(|it| it == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                let code: Vec<&str> = text
                    .lines()
                    .map(|line| line.split("//").next().unwrap())
                    .collect();
                let name = path.strip_prefix(root()).unwrap().to_owned();
                found.insert(name, code.join("\n"));
            }
        }
    }
    assert!(found.len() > 100, "the sources moved");
    found
}

fn layer(file: &Path) -> String {
    let first = file.components().next().unwrap();
    let name = first.as_os_str().to_str().unwrap();
    name.trim_end_matches(".rs").to_owned()
}

fn ident(text: &str) -> &str {
    let end = text
        .find(|character: char| !character.is_alphanumeric() && character != '_')
        .unwrap_or(text.len());
    &text[..end]
}

/// Collects the paths of a `use`, for example `a::b` and `a::self` of `a::{self, b}`.
fn collect_paths(text: &str, before: &str, paths: &mut Vec<String>) {
    let text = text.trim_start();
    let join = |name: &str| match before {
        "" => name.to_owned(),
        before => format!("{before}::{name}"),
    };
    if let Some(group) = text.strip_prefix('{') {
        let mut depth = 0_usize;
        let mut start = 0;
        for (at, character) in group.char_indices() {
            match character {
                '{' => depth += 1,
                '}' if depth > 0 => depth -= 1,
                ',' | '}' if depth == 0 => {
                    if !group[start..at].trim().is_empty() {
                        collect_paths(&group[start..at], before, paths);
                    }
                    start = at + 1;
                    if character == '}' {
                        return;
                    }
                }
                _ => {}
            }
        }
        return;
    }
    if text.starts_with('*') {
        paths.push(join("*"));
        return;
    }
    let name = ident(text);
    match text[name.len()..].strip_prefix("::") {
        Some(rest) if !name.is_empty() => collect_paths(rest, &join(name), paths),
        _ => paths.push(join(name)),
    }
}

/// The paths behind each `crate::`.
fn imports(code: &str) -> Vec<String> {
    paths_below(code, "crate::")
}

/// The paths behind each occurrence of `module`, for example `super::`.
fn paths_below(code: &str, module: &str) -> Vec<String> {
    let mut paths = Vec::new();
    for (at, found) in code.match_indices(module) {
        let standalone = !code[..at].ends_with(|before: char| before.is_alphanumeric());
        if standalone {
            collect_paths(&code[at + found.len()..], "", &mut paths);
        }
    }
    paths
}

#[test]
fn each_layer_imports_only_layers_below_it() {
    let rank = |layer: &str| LAYERS.iter().position(|it| *it == layer);
    let mut wrong = Vec::new();
    for (file, code) in sources() {
        let from = layer(&file);
        if from == "lib" || from == "main" {
            continue;
        }
        for path in imports(&code) {
            let to = path.split("::").next().unwrap();
            let below = rank(to) >= rank(&from) && rank(to).is_some();
            let rendered = from != "ui" || to == "ui" || RENDERED.contains(&to);
            if !below || !rendered {
                wrong.push(format!("{}: crate::{path}", file.display()));
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn every_layer_is_in_the_list() {
    let found: BTreeSet<String> = sources().keys().map(|file| layer(file)).collect();
    let known = LAYERS.into_iter().chain(["lib", "main"]);
    assert_eq!(found, known.map(str::to_owned).collect());
}

/// No module steps out of its layer through its parents.
#[test]
fn nothing_climbs_out_of_its_layer() {
    for (file, code) in sources() {
        let depth = file.components().count() - usize::from(file.ends_with("mod.rs"));
        let code = code.split("mod tests {").next().unwrap();
        let chain = "super::".repeat(depth);
        assert!(!code.contains(&chain), "{}: {chain}", file.display());
    }
}

/// Actions and the engine work on any platform.
#[test]
fn only_the_command_line_and_sessions_name_a_kind_of_platform() {
    for (file, code) in sources() {
        let layer = layer(&file);
        let local = imports(&code)
            .iter()
            .any(|path| path.starts_with("platform::local"));
        assert!(
            !local || ["platform", "session", "cli"].contains(&layer.as_str()),
            "{}",
            file.display()
        );
    }
}

/// Files directly in `src/action` that hold no action.
const NO_ACTIONS: [&str; 5] = ["action", "kinds", "prelude", "spec", "support"];

/// The module of `src/action` that a file belongs to, for example `cleanup` of `cleanup/source_data.rs`.
fn action_module(file: &Path) -> &str {
    let name = file.iter().nth(1).unwrap().to_str().unwrap();
    match name.trim_end_matches(".rs") {
        "mod" => "action",
        name => name,
    }
}

/// Actions share code through `action/support`. So an action can be read, changed and removed
/// alone.
#[test]
fn actions_import_support_and_no_other_action() {
    let mut sources = sources();
    sources.retain(|file, _| layer(file) == "action");
    let mut actions: BTreeSet<&str> = sources.keys().map(|file| action_module(file)).collect();
    actions.retain(|module| !NO_ACTIONS.contains(module));
    assert!(actions.len() > 20, "the actions moved");
    let mut wrong = Vec::new();
    for (file, code) in &sources {
        let own = action_module(file);
        if ["action", "kinds"].contains(&own) {
            continue;
        }
        let parents = "super::".repeat(file.iter().count() - 1);
        for module in ["crate::action::", &parents] {
            for path in paths_below(code, module) {
                let to = path.split("::").next().unwrap();
                if to != own && actions.contains(to) {
                    wrong.push(format!("{}: {module}{path}", file.display()));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

#[test]
fn shared_directories_have_no_import_circle() {
    for directory in [
        "action/support",
        "gitops/text",
        "gitops/find",
        "gitops/edit",
        "gitops/render",
        "gitops/publish",
        "platform/host",
    ] {
        let mut files: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for (file, code) in sources() {
            let Ok(inside) = file.strip_prefix(directory) else {
                continue;
            };
            // A subdirectory counts as one file.
            let name = ident(inside.to_str().unwrap());
            let depth = inside.iter().count() - usize::from(inside.ends_with("mod.rs"));
            let mut paths = paths_below(&code, &"super::".repeat(depth.max(1)));
            if directory == "platform/host" {
                paths.extend(paths_below(&code, "crate::platform::host::"));
            }
            let modules = paths.iter().map(|path| ident(path).to_owned());
            let imports = files.entry(name.to_owned()).or_default();
            imports.extend(modules.filter(|it| it != name));
        }
        assert!(files.len() > 2, "{directory} moved");
        // Files that import none of the remaining ones go, until none is left.
        loop {
            let left: BTreeSet<String> = files.keys().cloned().collect();
            files.retain(|_, imports| !imports.is_disjoint(&left));
            if files.len() == left.len() {
                break;
            }
        }
        assert!(
            files.is_empty(),
            "in {directory} these import each other: {:?}",
            files.keys()
        );
    }
}

#[test]
fn each_directory_of_gitops_imports_only_those_below_it() {
    let order = ["publish", "render", "edit", "find", "text"];
    let rank = |name: &str| order.iter().position(|it| *it == name);
    let mut count = 0;
    for (file, code) in sources().iter().filter(|it| layer(it.0) == "gitops") {
        let from = rank(file.iter().nth(1).unwrap().to_str().unwrap());
        for path in paths_below(code, "crate::gitops::") {
            let to = rank(ident(&path));
            assert!(to.is_none() || to >= from, "{}: {path}", file.display());
            count += usize::from(to.is_some());
        }
    }
    assert!(count > 50, "the directories moved");
}

#[test]
fn only_the_ui_prints() {
    let macros = ["println!", "print!", "eprintln!", "eprint!", "dbg!"];
    let handles = ["stdout()", "stderr()"];
    // Not for people at a terminal: what a package is made of, a socket to the first terminal, and
    // the encrypted pipe to another machine.
    let exceptions = [
        "cli/man.rs",
        "cli/completions.rs",
        "attach/process.rs",
        "cli/hosts/transfer.rs",
    ]
    .map(Path::new);
    for (file, code) in sources() {
        if layer(&file) == "ui" {
            continue;
        }
        for word in macros {
            assert!(!code.contains(word), "{}: {word}", file.display());
        }
        if exceptions.contains(&file.as_path()) {
            continue;
        }
        for word in handles {
            let prints = code
                .match_indices(word)
                .any(|(at, _)| !code[..at].ends_with('_'));
            assert!(!prints, "{}: {word}", file.display());
        }
    }
}

#[test]
fn grouped_use_gives_each_of_its_paths() {
    let code =
        "use crate::a::{self, b::{C, D}, e};\nuse crate::{f::G, h};\ncrate::i::J::k(1); $crate::l";
    assert_eq!(
        imports(code),
        [
            "a::self", "a::b::C", "a::b::D", "a::e", "f::G", "h", "i::J::k", "l"
        ]
    );
}
