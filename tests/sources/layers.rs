//! The direction of imports within a crate, read from the sources. Between crates the compiler holds it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

/// The layers of the crates that have several, from the top. Each imports only those after it.
const LAYERS: [&[&str]; 4] = [
    &[
        "cli", "session", "attach", "report", "ui", "rollback", "plan",
    ],
    &["operation", "runbook", "action"],
    &["contract", "check", "context"],
    &["journal", "event", "program", "files", "earlier", "model"],
];

/// The crates whose sources are below a directory for each layer.
const LAYERED: [&str; 4] = ["actions", "checks", "core", "machine"];

/// Every source without its line comments, by its layer or crate and the path below that.
pub fn sources() -> BTreeMap<PathBuf, String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut directories = vec![(root.join("src"), PathBuf::new())];
    for entry in fs::read_dir(root.join("crates")).unwrap() {
        let entry = entry.unwrap();
        let name = Some(entry.file_name()).filter(|it| !LAYERED.iter().any(|name| it == name));
        directories.push((entry.path().join("src"), name.unwrap_or_default().into()));
    }
    let mut found = BTreeMap::new();
    while let Some((directory, name)) = directories.pop() {
        for entry in fs::read_dir(directory).unwrap() {
            let entry = entry.unwrap();
            let (path, name) = (entry.path(), name.join(entry.file_name()));
            if path.is_dir() {
                directories.push((path, name));
            } else if path.extension().is_some_and(|it| it == "rs") {
                let text = fs::read_to_string(&path).unwrap();
                let code = text.lines().map(|line| line.split("//").next().unwrap());
                let known: &mut String = found.entry(name).or_default();
                known.extend(code.flat_map(|line| [line, "\n"]));
            }
        }
    }
    assert!(found.len() > 700, "the sources moved");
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
    let mut wrong = Vec::new();
    for (file, code) in sources() {
        let from = layer(&file);
        let Some(layers) = LAYERS.iter().find(|it| it.contains(&from.as_str())) else {
            let is_crate = Path::new(env!("CARGO_MANIFEST_DIR"))
                .join("crates")
                .join(&from)
                .is_dir();
            let is_root = ["lib", "main", "host", "local"].contains(&from.as_str());
            assert!(is_crate || is_root, "{from} is in no list of layers");
            continue;
        };
        let allowed: Vec<_> = layers.iter().skip_while(|it| **it != from).collect();
        let paths = imports(&code).into_iter().filter(|it| it != "VERSION");
        let above = paths.filter(|path| !allowed.contains(&&ident(path)));
        wrong.extend(above.map(|path| format!("{}: crate::{path}", file.display())));
        let depth = file.components().count() - usize::from(file.ends_with("mod.rs"));
        let code = code.split("mod tests {").next().unwrap();
        if code.contains(&"super::".repeat(depth)) {
            wrong.push(format!("{}: leaves its layer by super", file.display()));
        }
    }
    assert!(wrong.is_empty(), "{wrong:#?}");
}

/// Events are all that it renders.
#[test]
fn the_ui_imports_only_plain_data() {
    for (file, code) in sources().iter().filter(|it| layer(it.0) == "ui") {
        let mut paths = itertools::chain(imports(code), paths_below(code, "baoctl_"));
        let plain = ["ui", "core::event", "core::files", "core::model"];
        let other = paths.find(|path| !plain.iter().any(|it| path.starts_with(it)));
        assert_eq!(other, None, "{}", file.display());
    }
}

/// Reports, plans and rollbacks work on any platform.
#[test]
fn only_the_command_line_and_sessions_name_a_platform() {
    let others = &LAYERS[0][2..];
    for (file, code) in sources()
        .iter()
        .filter(|it| others.contains(&&*layer(it.0)))
    {
        for platform in ["baoctl_machine", "baoctl_kubernetes"] {
            assert!(!code.contains(platform), "{}: {platform}", file.display());
        }
    }
}

/// Files directly in `action` that hold no action.
const NO_ACTIONS: [&str; 5] = ["action", "kinds", "prelude", "spec", "support"];

/// The module of `action` that a file belongs to, for example `cleanup` of `cleanup/source_data.rs`.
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
        "cli",
        "action/support",
        "gitops/text",
        "gitops/find",
        "gitops/edit",
        "gitops/render",
        "gitops/publish",
        "host",
    ] {
        let mut files: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        for (file, code) in sources() {
            let Ok(inside) = file.strip_prefix(directory) else {
                continue;
            };
            // Tests may parse whole commands.
            if directory == "cli" && file.ends_with("tests.rs") {
                continue;
            }
            let code = code.split("mod tests {").next().unwrap();
            // A subdirectory counts as one file.
            let name = ident(inside.to_str().unwrap());
            let depth = inside.iter().count() - usize::from(inside.ends_with("mod.rs"));
            let mut paths = paths_below(code, &"super::".repeat(depth.max(1)));
            paths.extend(paths_below(code, &format!("crate::{directory}::")));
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
        for path in imports(code) {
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
