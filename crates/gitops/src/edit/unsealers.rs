//! Names the operator's own scripts and objects that unseal one member of several.
//!
//! After a loss of power such a script opens one voter, which is no majority.

use std::path::{Path, PathBuf};

use itertools::Itertools;

use super::clients::{clients, use_of};
use crate::Part;
use crate::find::checkout::Checkout;
use crate::find::values::Values;
use crate::text::flow::{Position, Scripts, Source, WORD};
use crate::text::shell::{compile, find_match, matches};
use baoctl_platform::chart::usage::{UNSEALS, Use, calls_unseal, strip_to_code};

/// Files for people to read.
const PROSE: &str =
    r"(?i)\.(?:mdx?|txt|rst|adoc|org|html)$|(?:^|/)(?:readme|changelog|outputs?\.tf)$";
/// A line that reads another file in.
const READS_IN: &str = r"(?m)(?:^|[;&|(] ?|then )(?:\.|source|-?include|cat) .*";
/// The part of a command that says in which pod it runs, or to which it connects.
const INTO_POD: &str = r#"(?m)(?:kubectl|\boc|\bk|\$[({]?\w+[)}]?"?) (?:[^|;&\n]*? )??(?:exec|rsh|port-forward) .*?(?: -- | operator |$)"#;
/// The part of a command that has the server's address.
const ADDRESS: &str = r"\S*/v1/|-address[= ]\S+|_ADDR=\S+";
/// Parts of those that choose no pod.
const NO_POD: &str =
    r"\s(?:-n|-c|--namespace|--container|--context|--kubeconfig)[= ]\S+|awk '[^']*'";
/// A client of Kubernetes.
const KUBECTL: &str = r"(?m)kubectl|(?:^|[ =])(?:oc|k) |\$\W?(?i:kube|k\b)";
/// A command that asks for a pod, or lets a Service or a StatefulSet choose it.
const FINDS_POD: &str = r"\bget |\b(?:svc|service|sts|statefulset)(?:\.apps)?/";
/// A list that is cut down to one pod, or has only one.
const PICKS_ONE: &str = concat!(
    r"(?m)get (?:po|pods?|endpoints|ep)\b.*(?:items\[-?\d\]|(?:head|tail) -(?:n ?)?1\b|NR ?== ?[12]\b|\b1[pq]\b|-m ?1\b|-active=true)",
    r"|\$\{\w+\[0\]\}|\bin 0$|^(?i:\w*(?:replicas|members|nodes|count))=\W*(?:\w+:-)?1\b"
);
/// The first pod of a list, in a program or in a task of Ansible.
const FIRST_OF_PODS: &str = r"(?i)pod.*\b(?:items|resources|pods)\W{0,2}\[0\]";

/// The members that a script unseals. That of several calls is the greatest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    /// Those of another server.
    Foreign,
    /// Its calls do not show them. It may run in each member's pod.
    Unknown,
    /// The one that its caller names.
    Given,
    One,
    First,
    Each,
}

/// Returns the hazards, and advice. It leaves out what the notes of `earlier` parts name already.
pub fn name_unsealers(found: &Values<'_>, earlier: &[Part]) -> [Part; 2] {
    let checkout = found.checkout;
    let objects = clients(found).filter(|it| use_of(checkout, it) == Use::Unseals);
    let objects = objects.map(|it| {
        let (name, code) = (String::new(), strip_to_code(&it.text));
        (it.place(0), vec![Source { name, code }])
    });
    let mut files = checkout.other_files_with("unseal");
    files.retain(|it| is_code(it) && checkout.read(it).is_some_and(|it| calls_unseal(&it)));
    let scripts = files
        .iter()
        .map(|it| (it.display().to_string(), read_related(checkout, it)));
    let (mut hazards, mut advice) = (Part::default(), Part::default().into_advice());
    for (place, sources) in objects.chain(scripts) {
        let named = format!(r"^{}(?::\d+)? unseals ", regex::escape(&place));
        if earlier
            .iter()
            .flat_map(|it| &it.notes)
            .any(|it| matches(&named, it))
        {
            continue;
        }
        match judge(found, &Scripts { sources, ignored: NO_POD }) {
            Reach::First => hazards.notes.push(format!(
                "{place} unseals {}-0 alone: repeat its command for each member",
                found.fullname
            )),
            Reach::One => hazards.notes.push(format!(
                "{place} unseals one pod, which is no majority of {}: repeat its command for each member",
                found.release.replicas
            )),
            Reach::Given => advice.notes.push(format!(
                "{place} unseals the pod that it is given: run it for each member"
            )),
            Reach::Foreign | Reach::Unknown | Reach::Each => {}
        }
    }
    [hazards, advice]
}

fn is_code(file: &Path) -> bool {
    !matches(PROSE, &file.to_string_lossy())
}

/// Reads a script, then those that name it, and the files that any of them reads in.
fn read_related(checkout: &Checkout, script: &Path) -> Vec<Source> {
    let name_of = |file: &Path| {
        file.file_name()
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    };
    let naming = checkout.other_files_with(&name_of(script));
    let mut files: Vec<PathBuf> = [script.to_owned()]
        .into_iter()
        .chain(naming)
        .unique()
        .collect();
    files.retain(|it| is_code(it));
    let (mut sources, reads_in) = (Vec::new(), compile(READS_IN));
    while let Some(file) = files.get(sources.len()).cloned() {
        let code = strip_to_code(&checkout.read(&file).unwrap_or_default());
        let lines = reads_in.iter().flat_map(|it| it.find_iter(&code));
        let is_end = |it: char| !it.is_alphanumeric() && !"_./-".contains(it);
        for word in lines.flat_map(|it| it.as_str().split(is_end)) {
            let other = checkout.find_file(word, &file.with_file_name(""));
            files.extend(other.filter(|it| is_code(it) && !files.contains(it)));
        }
        let name = name_of(&file);
        sources.push(Source { name, code });
    }
    sources
}

/// Finds out which members the first of these scripts unseals.
fn judge(found: &Values<'_>, scripts: &Scripts) -> Reach {
    let code = &scripts.sources[0].code;
    let calls = UNSEALS.iter().flat_map(|it| code.match_indices(it));
    let reach = calls.map(|(at, _)| judge_call(found, scripts, at)).max();
    match reach.unwrap_or(Reach::Unknown) {
        // An image or a module makes the call, and the pod stands elsewhere.
        Reach::Unknown if names_member(found, code, r"0\b") => {
            let other = r"(?:1\b|\$\{?(?:i|n|idx|index|ordinal)\b)";
            if names_member(found, code, other) {
                Reach::Each
            } else {
                Reach::First
            }
        }
        Reach::Unknown | Reach::Given if matches(FIRST_OF_PODS, code) => Reach::One,
        reach => reach,
    }
}

fn judge_call(found: &Values<'_>, scripts: &Scripts, at: usize) -> Reach {
    let code = &scripts.sources[0].code;
    let start = code[..at].rfind('\n').map_or(0, |it| it + 1);
    let line = code[start..].lines().next().unwrap_or_default();
    let origin = scripts.trace(
        &find_target(scripts, line, start..at),
        Position { source: 0, at },
    );
    let text = &origin.text;
    let (has_first, has_second) = (
        names_member(found, text, r"0\b"),
        names_member(found, text, r"1\b"),
    );
    // A loop over a list that has only the first member repeats nothing.
    let is_numbered = matches(r"-[\x22']?(?:\$|\{)", text);
    let is_repeated = origin.is_repeated && (!has_first || is_numbered);
    let by_xargs = matches(r"get (?:po|pods?)\b.*\| ?xargs", line) && !has_first;
    if is_foreign(found, scripts, text) {
        Reach::Foreign
    } else if matches(PICKS_ONE, if by_xargs { line } else { text }) {
        Reach::One
    } else if is_repeated || has_second || by_xargs {
        Reach::Each
    } else if has_first {
        Reach::First
    } else if has_public_host(found, text) {
        Reach::One
    } else if !matches(KUBECTL, text) {
        Reach::Unknown
    } else if matches(FINDS_POD, text) || !origin.is_open && text.contains('$') {
        Reach::One
    } else {
        Reach::Given
    }
}

/// Returns the parts of a call that decide which server gets it. `before` is its line up to the call.
fn find_target(scripts: &Scripts, line: &str, before: std::ops::Range<usize>) -> String {
    let find = |pattern: &str, text: &str| {
        let pattern = compile(pattern);
        let all = pattern.iter().flat_map(|it| it.find_iter(text));
        all.map(|it| format!("{}\n", it.as_str())).join("")
    };
    let code = &scripts.sources[0].code;
    let mut target = find(INTO_POD, line);
    if target.is_empty() {
        // A variable or a function may stand for the first words of the command.
        let command = find_match(r"[^|;&]*$", &code[before.clone()]).unwrap_or_default();
        let words = find(WORD, command);
        for word in words
            .lines()
            .take_while(|it| !it.starts_with('-') && *it != "curl")
        {
            let body = scripts.find_function(word).unwrap_or_default();
            target.extend([word, "\n", &find(INTO_POD, body), &find(ADDRESS, body)]);
        }
    }
    let address = find(ADDRESS, line);
    if !matches(
        INTO_POD,
        &scripts
            .trace(
                &target,
                Position {
                    source: 0,
                    at: before.end,
                },
            )
            .text,
    ) {
        target += if address.is_empty() {
            "$BAO_ADDR $VAULT_ADDR\n"
        } else {
            ""
        };
        // It may be in a script of several lines for a pod, or use a forwarded port.
        let earlier = find(INTO_POD, &code[..before.start]);
        target.extend(earlier.lines().last().map(|it| format!("{it}\n")));
    }
    target + &address
}

/// True if a text has the pod with this number. A script may have the release's name in a variable.
fn names_member(found: &Values<'_>, text: &str, ordinal: &str) -> bool {
    let name = regex::escape(&found.fullname);
    let name = format!(r"(?:(?:^|[^\w-]|:-){name}|\$[({{]?\w+[}})]?|\}}\}})");
    matches(&format!("{name}-{ordinal}"), text)
}

/// True for a call into a container, another namespace, or the pods of another release.
fn is_foreign(found: &Values<'_>, scripts: &Scripts, target: &str) -> bool {
    const PLAIN: &str = "^[a-z][a-z0-9-]*$";
    let flag = find_match(r"\s(?:-n|--namespace)[= ]\S+", target).unwrap_or_default();
    let written = flag.rsplit([' ', '=']).next().unwrap_or_default();
    let namespaces = match find_match(r#"^"?\$\{?\w+\}?"?$"#, written) {
        Some(variable) => scripts.list_values(variable.trim_matches(['"', '$', '{', '}'])),
        None => vec![written],
    };
    let is_other = |it: &&str| {
        let name = it.trim_matches(['"', '\'']);
        matches(PLAIN, name) && name != found.release.namespace
    };
    let own = [&found.fullname, &found.release.name]
        .map(|it| regex::escape(it))
        .join("|");
    let names_own = matches(
        &format!(
            r"(?m)(?:^|[^\w-]|:-)(?:{own}|{})\b",
            regex::escape(found.label())
        ),
        target,
    );
    let names_any = matches(
        r#"[ /="'][a-z][a-z-]*-0\b|kubernetes\.io/(?:name|instance)=[a-z]"#,
        target,
    );
    !namespaces.is_empty() && namespaces.iter().all(is_other)
        || names_any && !names_own
        || matches(r"docker|podman|(?i:compose)", target) && !target.contains("kubectl")
}

/// True for an address at which an Ingress or a route leads to the release, and so to one member.
fn has_public_host(found: &Values<'_>, target: &str) -> bool {
    let Some(url) = find_match(r"://[a-z][\w-]*(?:\.[\w-]+)+", target) else {
        return false;
    };
    let host = &url["://".len()..];
    let routes = clients(found).filter(|it| matches("(?:Ingress|Route)$", it.kind()));
    let mut routes = routes.filter(|it| it.text.contains(&found.fullname) && found.is_near(it));
    let own = ["ingress", "route", "gateway"].map(|it| found.server()[it].to_string());
    own.iter().any(|it| it.contains(host)) || routes.any(|it| it.text.contains(host))
}
