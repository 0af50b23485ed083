//! Files of any other tool that name the chart. baoctl can only guess their values.

use std::path::Path;

use itertools::Itertools;

use super::app_list::AppList;
use super::chart::{Chart, is_values_of_chart};
use super::checkout::Checkout;
use super::document::{INSTALLER, find_syntax_error};
use super::helmfile::name_environments;
use super::installer::{Installer, Rank};
use super::terraform::find_hcl_error;
use super::tool::{Tool, is_included};
use crate::text::shell::{compile, matches};

/// The files of programs.
const PROGRAM: &str = r"\.(tf|tofu|hcl|gotmpl|[cm]?[tj]s|py|go|rb|rs|cs|java|kts?|nix|jsonnet|libsonnet|cue|star|bzl)$|Tiltfile$";
/// Files that install nothing.
const PASSIVE: &str = r"(?i)\.(mdx?|rst|txt|adoc|html|lock|sum|tfstate)$|renovate|(^|/)Chart\.yaml$|[_.]test\.(go|[tj]s)$|(^|/)test_";
/// A line that gives the chart to a tool.
const INSTALLS: &str = concat!(
    r#"(?i)chart(?:_?name|_ref)?["']?\s*[:=].*\bopenbao(?:["']|\s*(?:#|$))"#,
    r#"|helm.*["'](?:\w+|oci://\S+)/openbao["']|"helm_release" "openbao""#
);
/// Tells an installer from a list of versions, which names charts too.
const MORE_THAN_A_LIST: &str =
    r"(?im)namespace|values|\.ya?ml|install|upgrade|helm_release|^\s*chart\s*=";
/// A line with the chart's repository, or with its usual name.
const MENTIONS: &str =
    r#"openbao-helm|charts/openbao\b|["' ]openbao/openbao(?:["' ]|$)|(?i:helm).*\bopenbao\b"#;

/// Finds the programs that install the chart.
pub fn find_all(checkout: &Checkout) -> Vec<Installer<'_>> {
    let mut files = checkout.files_matching("openbao");
    files.retain(|it| matches(PROGRAM, &it.to_string_lossy()));
    files.retain(|it| {
        checkout
            .read(it)
            .is_some_and(|it| matches(MORE_THAN_A_LIST, &it))
    });
    let read = |file: &Path| read_program(checkout, file, INSTALLS);
    files.iter().filter_map(|it| read(it)).collect()
}

/// Finds the file that names the chart most clearly, whatever reads it.
pub fn find_mention(checkout: &Checkout) -> Option<Installer<'_>> {
    let files = checkout.files_matching("openbao");
    let find = |pattern| {
        files
            .iter()
            .find_map(|it| read_program(checkout, it, pattern))
    };
    find(INSTALLS).or_else(|| find(MENTIONS))
}

/// True if a program names the chart, in this line, within an object for Flux or Argo CD.
fn is_in_object(text: &str, line: usize) -> bool {
    const OBJECT: &str = r#"(?i:\bkind)["']?\s*[:=]\s*["']?(?:HelmRelease|Application(?:Set)?)\b|^resource "argocd_application"#;
    const DIRECT: &str = r#"^(?:resource|module) "|^releases:|(?:Release|Chart|Helm)\("#;
    let starts = text
        .lines()
        .take(line)
        .filter(|it| matches(OBJECT, it) || matches(DIRECT, it));
    starts.last().is_some_and(|it| matches(OBJECT, it))
}

fn read_program<'a>(checkout: &'a Checkout, file: &Path, pattern: &str) -> Option<Installer<'a>> {
    let name = file.to_string_lossy();
    let text = checkout
        .read(file)
        .filter(|it| !matches(PASSIVE, &name) && matches("(?i)helm|chart", it))?;
    let is_it =
        |line| matches(pattern, line) && !matches(r"^\s*(?:#|//|\*)|(?i:image|docker)", line);
    let line = text.lines().position(is_it)? + 1;
    let place = format!("{name}:{line}");
    let mut found = Installer::new(checkout, Chart::upstream(), file, place);
    found.rank = Rank::Programmed;
    found.tool = match file.extension().and_then(|it| it.to_str()) {
        _ if matches(PROGRAM, &name) && is_in_object(&text, line) => None,
        Some("tf" | "tofu" | "hcl") => Some(Tool::Terraform),
        _ if name.contains("helmfile") => Some(Tool::Helmfile),
        _ if text.contains("chart_ref") => Some(Tool::Ansible),
        // A file of values among objects would be applied as one.
        _ if matches("(?m)^kind: ", &text) && !matches(PROGRAM, &name) => None,
        // The program, or the templates of that chart, make such an object.
        _ if matches(INSTALLER, &text) || is_values_of_chart(checkout, file) => None,
        _ if AppList::find_all(checkout)
            .iter()
            .flat_map(AppList::files)
            .any(|it| it.file == file) =>
        {
            None
        }
        _ => Some(Tool::Other),
    };
    found.unread.push(match find_hcl_error(file, &text) {
        Some(line) => format!("{name}:{line}, which is no valid HCL"),
        None => format!("those of {name}"),
    });
    if found.tool == Some(Tool::Ansible) && matches(r"\.ya?ml$", &name) {
        found.invalid = find_syntax_error(&text).map(|line| format!("{name}:{line}"));
    }
    // A helmfile may name the values of all its releases by one pattern.
    let is_own = |it: &&Path| {
        matches(
            r"(?:^|/)openbao(?:[/-]values)?\.ya?ml(?:\.gotmpl)?$",
            &it.to_string_lossy(),
        ) && *it != file
    };
    if found.tool == Some(Tool::Helmfile)
        && let Ok(own) = checkout.tracked().filter(is_own).exactly_one()
    {
        found.add_file(checkout, &own.to_string_lossy(), Path::new(""));
    }
    if found.tool == Some(Tool::Helmfile) {
        found.environments = name_environments(checkout, file);
    }
    found.add_embedded(checkout, &text);
    for it in compile(r"[\w./-]+\.ya?ml\b")?.find_iter(&text) {
        // Its first directory may be a variable.
        let find = |name| checkout.find_file(name, file);
        let named = find(it.as_str()).or_else(|| find(it.as_str().split_once('/')?.1));
        // It may install other charts too.
        let values = named.and_then(|it| checkout.document(&it)).filter(|it| {
            let server = &it.value["server"];
            is_included(&it.file)
                || server["standalone"].is_object()
                || server["dataStorage"].is_object()
        });
        if let Some(values) = values {
            found.add(values, Vec::new());
        }
    }
    Some(found)
}
