//! Calls of `helm install` and `helm upgrade` in scripts, pipelines and documentation.

use std::path::{Path, PathBuf};

use super::chart::{CHART_CONFIG, Chart};
use super::checkout::Checkout;
use super::installer::{Installer, Rank};
use super::tool::Tool;
use crate::text::dollar;
use crate::text::shell::{compile, matches, replace_matches};
use crate::text::template::COMPUTED;
use baoctl_platform::chart::change::find_config;

/// Flags of `helm` with a value that says nothing about the release.
const OTHER_FLAGS: [&str; 11] = [
    "--timeout",
    "--kubeconfig",
    "--history-max",
    "--description",
    "--post-renderer",
    "--post-renderer-args",
    "--username",
    "--password",
    "--labels",
    "--output",
    "-o",
];

/// A variable or an array that gets flags. Conditions may decide what it holds at the call.
const FLAGS_VARIABLE: &str = r#"(\w+)\s*[+:?]?=[\s"'(]*--?[a-z]"#;
/// A line that continues a call.
const MORE_FLAGS: &str = r"^\s+--?[a-z]";
/// The argument of `--set`, `--set-string` and their like.
const SET_FLAG: &str = r#"--set[\w-]*[\s="']+([^\s)]+)"#;

/// Finds the calls that install a server.
pub fn find_all(checkout: &Checkout) -> Vec<Installer<'_>> {
    let mut found = Vec::new();
    for file in checkout.files_matching("(helm|HELM).* (install|upgrade) ") {
        let text = checkout.read(&file).unwrap_or_default();
        let (mut lines, mut variables) = ((1..).zip(text.lines()).peekable(), Vec::new());
        let (first, mut loose) = (found.len(), Vec::new());
        while let Some((number, line)) = lines.next() {
            if line.trim_start().starts_with('#') {
                // The flags of a call that is commented out reach no other call.
                if line.trim_end().ends_with('\\')
                    && split_words(&line.replace('#', " ")).any(|it| is_helm(&it))
                {
                    while lines.next_if(|it| matches(MORE_FLAGS, it.1)).is_some() {}
                }
                continue;
            }
            let mut call = line.trim_end().to_owned();
            while call.ends_with(['\\', '^']) || call.ends_with(" `") {
                call.pop();
                call += lines.next().map_or("", |it| it.1.trim_end());
            }
            // YAML folds these lines into one.
            while let Some((_, flags)) = lines.next_if(|it| matches(MORE_FLAGS, it.1)) {
                call += flags;
            }
            let call = replace_matches(
                r"\$?\{\{.*?\}\}|<\(.*?\)|\$\(\w+ .*?\)",
                &call,
                regex::NoExpand(COMPUTED),
            );
            let call = expand(&call, &variables);
            variables.extend(read_assignment(&call));
            let open = capture_all(FLAGS_VARIABLE, &call).into_iter();
            variables.extend(open.map(|it| (it.clone(), format!("${{{it}}}"))));
            for command in call.split([';', '|', '&', '`']) {
                found.extend(read_call(checkout, command, &file, number));
                if !split_words(command).any(|it| is_helm(&it)) {
                    loose.extend(
                        capture_all(SET_FLAG, command)
                            .into_iter()
                            .map(|it| (it, number)),
                    );
                }
            }
        }
        for installer in found[first..]
            .iter_mut()
            .filter(|it| it.rank == Rank::Scripted)
        {
            let known = installer.parameters.len();
            for (text, line) in &loose {
                installer.set_all(checkout, text, None, &format!("{}:{line}", file.display()));
            }
            installer.possible_parameters = installer.parameters.split_off(known);
        }
    }
    found
}

/// Returns the first group of each match, without quotes.
fn capture_all(pattern: &str, text: &str) -> Vec<String> {
    compile(pattern).map_or_else(Vec::new, |pattern| {
        pattern
            .captures_iter(text)
            .map(|it| unquote(&it[1]))
            .collect()
    })
}

fn unquote(word: &str) -> String {
    word.replace(['"', '\''], "")
}

fn split_words(command: &str) -> impl Iterator<Item = String> {
    command.split_whitespace().map(unquote)
}

fn is_helm(word: &str) -> bool {
    let name = word.trim_start_matches('@').rsplit(['/', '.']).next();
    matches!(name, Some("helm" | "helm3" | "${HELM}"))
}

/// Reads `NAME=value` of a shell or of `make`, if the value is one word.
fn read_assignment(line: &str) -> Option<(String, String)> {
    let (name, value) = line.trim().trim_start_matches("export ").split_once('=')?;
    let name = name.trim_end_matches([' ', ':', '?']);
    let value = value.trim().trim_matches(['"', '\'']);
    (matches("^[A-Za-z0-9_]+$", name) && !value.contains([' ', '(']))
        .then(|| (name.to_owned(), value.to_owned()))
}

/// Replaces the variables that are known, or have a default.
fn expand(line: &str, variables: &[(String, String)]) -> String {
    let braced = replace_matches(r"\$(?:\((\w+)\)|(\w+))", line, "$${$1$2}");
    dollar::replace(&braced, "$$", |it| {
        let known = variables.iter().rfind(|known| known.0 == it.name);
        let value = known.map(|it| it.1.as_str()).or(it.default);
        value.unwrap_or(it.written).to_owned()
    })
}

fn read_call<'a>(
    checkout: &'a Checkout,
    command: &str,
    file: &Path,
    line: usize,
) -> Option<Installer<'a>> {
    let mut words = split_words(command).skip_while(|it| !is_helm(it)).skip(1);
    let (mut plain, mut namespace, mut files, mut set) = (Vec::new(), None, Vec::new(), Vec::new());
    let (mut has_repository, mut context, mut version) = (false, None, None);
    while let Some(word) = words.next() {
        let mut parts = word.splitn(2, '=');
        let (flag, own) = (parts.next()?, parts.next());
        let mut value = || own.map(str::to_owned).or_else(|| words.next());
        match flag {
            "-n" | "--namespace" => namespace = value(),
            "-f" | "--values" => files.extend(value()),
            "--repo" => has_repository = value().is_some(),
            "--kube-context" => context = value(),
            "--version" => version = value(),
            "--dry-run" => return None,
            _ if flag.starts_with("--set") => {
                set.extend(value().map(|it| (it, flag == "--set-file")));
            }
            _ if OTHER_FLAGS.contains(&flag) => drop(value()),
            _ if flag.starts_with('-') => {}
            _ => plain.push(word),
        }
    }
    let [verb, name, chart, more @ ..] = &plain[..] else {
        return None;
    };
    let directory: PathBuf = file.parent()?.to_owned();
    // With `--repo` a name is no directory.
    let chart = if has_repository {
        Chart::named(chart)
    } else {
        Chart::find(checkout, chart, &directory)
    };
    let chart = chart.filter(|_| verb == "install" || verb == "upgrade")?;
    let chart = chart.with_version(&version.unwrap_or_default());
    let found = Installer::new(checkout, chart, file, format!("{}:{line}", file.display()));
    let mut found = found.named(Some(name), namespace.as_deref());
    found.rank = match file.extension().and_then(|it| it.to_str()) {
        Some("md" | "rst" | "txt" | "adoc" | "mdx") => Rank::Documented,
        _ => Rank::Scripted,
    };
    (found.tool, found.context) = (Some(Tool::Helm), context);
    let place = found.place.clone();
    for name in files.iter().flat_map(|it| it.split(',')) {
        let count = found.unread.len();
        found.add_file(checkout, name, &directory);
        // The script may write that file, or give it on standard input.
        if count == 0 && !found.unread.is_empty() {
            found.add_embedded(checkout, &checkout.read(file)?);
        }
    }
    for (text, is_file) in set {
        found.set_all(checkout, &text, is_file.then_some(&directory), &place);
    }
    let is_unknown = |word: &String| match word.as_str() {
        // What the operator types is in no file. The running release shows whether it matters.
        "$@" | "$*" | "${@}" | "${*}" => !gives_live_release(checkout, &found),
        word => word.starts_with('$'),
    };
    if more.iter().any(is_unknown) {
        found
            .unread
            .push(format!("the arguments in a variable at {place}"));
    }
    Some(found)
}

/// True if the values that the repository shows give the name and the configuration that run.
fn gives_live_release(checkout: &Checkout, installer: &Installer<'_>) -> bool {
    let (Some(live), Some(name)) = (&checkout.live, &installer.name) else {
        return false;
    };
    let values = installer.merge(std::iter::empty());
    let config = find_config(&values["server"]);
    let differences = live.list_differences(config.as_deref().unwrap_or(CHART_CONFIG));
    differences.is_empty() && installer.chart.name_objects(name, &values) == live.set
}
