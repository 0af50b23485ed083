//! Compares what Flux makes of a repository before and after a change, and with the cluster.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;

use super::flux::{Kustomization, Tree, is_yaml, split_all};
use super::substitution::UNKNOWN;
use crate::edit::clients::differ_in_service;
use crate::edit::jobs;
use crate::find::checkout::Checkout;
use crate::find::choice::find_in;
use crate::find::document::{Document, split};
use crate::find::readers::{Readers, open_whole};
use crate::find::unapplied::doubt_installer;
use crate::find::values::Values;
use crate::program::git;
use crate::text::shell::{find_match, replace_matches};
use crate::text::value::{fields_of, str_of};
use crate::text::yaml::{get, keys};
use crate::{Change, Error, Part, Release, Result, ensure};
use baoctl_platform::ReleaseMaker;

/// The end of the names of generated objects, which changes with their contents.
const HASH: &str = r"-[2456789bcdfghkmt]{10}\b";
/// The path of a field in a message of kustomize.
const FIELD: &str = r"/?spec[/.][\w/.~-]*\w";
/// The fields of a `HelmRelease` or an Application that say what it installs.
const INSTALLED: [&str; 8] = [
    "/chart/spec/chart",
    "/chart/spec/version",
    "/chartRef/name",
    "/releaseName",
    "/targetNamespace",
    "/values",
    "/source",
    "/sources",
];
/// The most fields that a message names.
const NAMED: usize = 3;

/// What a comparison finds out.
#[derive(Default)]
pub struct Comparison {
    /// What makes the release before the change.
    pub maker: Option<Document>,
    /// See [`Change::helm_release`].
    pub helm_release: Option<Value>,
    /// True if what Flux makes after the change has the release on Raft.
    pub shows_raft: bool,
    /// What could not be compared.
    pub notes: Vec<String>,
    /// The other clusters, each with the files that it uses, if that is known.
    others: Vec<(String, Option<BTreeSet<PathBuf>>)>,
}

impl Comparison {
    /// Returns the hazards of these parts for other clusters and environments.
    pub(crate) fn name_effects(&self, found: &Values<'_>, parts: &[Part]) -> Result<Vec<String>> {
        let mut effects: BTreeMap<&PathBuf, String> = BTreeMap::new();
        for part in parts.iter().filter(|it| !it.is_harmless) {
            for file in part.edits.iter().map(|it| &it.file) {
                let own = part
                    .for_others
                    .iter()
                    .find(|it| it.0 == *file)
                    .map(|it| it.1.clone());
                let effect =
                    own.unwrap_or_else(|| format!("would get this change too: {}", part.title));
                effects.entry(file).or_insert(effect);
            }
        }
        if effects.is_empty() {
            return Ok(Vec::new());
        }
        let whole = open_whole(found)?;
        let whole = whole.as_ref().unwrap_or(found.checkout);
        let readers = Readers::new(found, whole);
        let by_file = readers.name_others(effects.keys().copied());
        let (own, clusters) = (&found.location.document.file, &found.checkout.clusters);
        let mut notes: BTreeMap<_, Vec<_>> = BTreeMap::new();
        for (&file, effect) in &effects {
            let others = |is_it: &dyn Fn(&Option<BTreeSet<PathBuf>>) -> bool| {
                let names = self
                    .others
                    .iter()
                    .filter(|it| is_it(&it.1))
                    .map(|it| &it.0)
                    .join(", ");
                (!names.is_empty() && !clusters.is_own(file)).then_some(names)
            };
            // Only rendering follows a path that a patch sets.
            let rendered = others(&|it| it.as_ref().is_some_and(|files| files.contains(file)));
            let users = match (by_file.get(file), rendered) {
                (Some((names, true)), Some(less))
                    if less.split(", ").all(|it| names.split(", ").contains(&it)) =>
                {
                    format!("is for {names} too, which")
                }
                (_, Some(names)) => format!("is for {names} too, which"),
                (Some((names, true)), _) => format!("is for {names} too, which"),
                (Some((names, false)), _) => format!("is for {names}. Each but the migrated one"),
                _ if let Some(names) = others(&Option::is_none)
                    .or_else(|| readers.name_possible(file))
                    .or_else(|| readers.name_neighbours(file)) =>
                {
                    format!("may be for {names} too, which")
                }
                _ => continue,
            };
            let shown = if file == own && found.is_set_by_hand() {
                &found.installer.file
            } else {
                file
            };
            notes
                .entry((file != own, users, effect))
                .or_default()
                .push(shown.display());
        }
        let describe = |((_, users, effect), files): (_, Vec<_>)| {
            let each = if files.len() > 1 { "each of " } else { "" };
            format!("{each}{} {users} {effect}", files.iter().join(", "))
        };
        let mut notes: Vec<String> = notes.into_iter().map(describe).collect();
        notes.extend(readers.doubt_choice().filter(|_| effects.contains_key(own)));
        let maker = self.maker.as_ref();
        let is_rendered = self.shows_raft || maker.is_some_and(|it| it.kind() == "HelmRelease");
        if effects.contains_key(own) {
            notes.extend(doubt_installer(found, &readers, whole, is_rendered));
        }
        Ok(notes)
    }
}

/// An object's kind, namespace and name.
type Id = (String, Option<String>, String);

/// Refuses a change after which Flux makes something else than is meant. With `on_raft` it has to put
/// the release on Raft.
pub fn compare(
    found: &Values<'_>,
    files: &BTreeMap<PathBuf, String>,
    on_raft: bool,
) -> Result<Comparison> {
    let (checkout, release) = (found.checkout, found.release);
    let source = checkout.documents.iter().find(|it| found.is_in(it));
    let mut compared = Comparison {
        maker: source.filter(|it| it.kind() == "Application").cloned(),
        ..Comparison::default()
    };
    let notes = &mut compared.notes;
    let others = checkout.clusters.others.iter();
    let has_flux = |it: &Document| it.api_version().contains(".fluxcd.io/");
    let has_flux = checkout.documents.iter().any(has_flux);
    let tree = has_flux.then(|| Tree::create(checkout)).transpose()?;
    let Some(tree) = tree.flatten() else {
        let note = "install `kustomize` or `kubectl` and repeat the command: without them baoctl cannot render the \
                    repository as Flux does, and does not see what else the change alters";
        notes.extend(has_flux.then(|| note.to_owned()));
        compared.others = others.map(|it| (it.display().to_string(), None)).collect();
        return Ok(compared);
    };
    let concerned = find_concerned(found, files);
    let read_old = |it: &PathBuf| (it.clone(), checkout.read_as_is(it).unwrap_or_default());
    let all_before = tree.render(checkout, &files.keys().map(read_old).collect(), &concerned)?;
    let mut all_after = tree.render(checkout, files, &concerned)?;
    let new = split_all(files);
    let is_changed = |it: &&Document| files.contains_key(&it.file);
    let old = checkout.documents.iter().filter(is_changed);
    let changed: Vec<&Document> = old.chain(&new).collect();
    // Generators make `ConfigMap`s and Secrets of scripts too.
    let has_script = !files.keys().all(|it| is_yaml(it));
    let mut is_rendered = false;
    for (name, (kustomization, before)) in all_before {
        let Some((_, after)) = all_after.remove(&name) else {
            continue;
        };
        let directory = tree.name_of(&kustomization.directory);
        let Ok(before) = before else {
            notes.push(format!(
                "check what the change does to {directory}: baoctl cannot, because `kustomize build {directory}` fails \
                 without the change too"
            ));
            continue;
        };
        let after = after.map_err(|error| broken_build(&tree, &kustomization, &error))?;
        is_rendered |= !before.is_empty();
        for ((kind, _, name), [old, new]) in find_altered(&before, &after) {
            let is_generated = has_script && matches!(&*kind, "ConfigMap" | "Secret");
            if is_generated || changed.iter().any(|it| is_made_of(&kind, &name, it)) {
                continue;
            }
            let declared = checkout.named(&kind, &name).next();
            let place = declared.map_or(directory.clone(), |it| it.place(0));
            let takes_number = declared.is_some_and(|it| takes_replicas(found, it));
            let note = judge(&old, &new, takes_number, found);
            let note = note.map_err(|why| Error::Refused(format!("{place}: {why}")))?;
            notes.extend(note.map(|it| format!("{place}: {it}")));
        }
        if compared.maker.is_none() {
            compared.maker = parse(&before, "kind: HelmRelease").find(|it| it.makes(release));
        }
        for it in parse(&after, "storage").filter(|_| on_raft) {
            if source.is_some_and(|source| is_made_of(it.kind(), it.name(), source)) {
                compared.shows_raft |= check_release(found, &it, &directory)?;
                if it.makes(release) && !it.text.contains(UNKNOWN) {
                    let spec = it.value["spec"].clone();
                    compared.helm_release.get_or_insert(spec);
                }
            }
        }
    }
    if !is_rendered && notes.is_empty() && found.installer.tool.is_none() {
        notes.push(format!(
            "render the repository with your own tools before and after the change, and compare: baoctl \
             found no Flux Kustomization that includes {}. If each cluster has its own, name the directory of \
             this cluster with --cluster-dir",
            found.location.place()
        ));
    }
    let others = others.map(|it| {
        let files = find_files(&tree, found, it).filter(|_| is_rendered);
        (it.display().to_string(), files)
    });
    compared.others = others.collect();
    Ok(compared)
}

/// True for an object with the variable that has the number of replicas.
fn takes_replicas(found: &Values<'_>, document: &Document) -> bool {
    let variable = found.replicas_variable();
    let variable = variable.and_then(|it| it.split([':', '}', '-', '=']).next());
    variable.is_some_and(|it| document.text.contains(it))
}

/// Returns the files whose objects the change may alter.
fn find_concerned(found: &Values<'_>, files: &BTreeMap<PathBuf, String>) -> BTreeSet<PathBuf> {
    let is_concerned = |it: &&Document| {
        found.is_in(it) || takes_replicas(found, it) || it.kind() == "Job" && it.text.contains("${")
    };
    let concerned = found.checkout.documents.iter().filter(is_concerned);
    let concerned = concerned.map(|it| &it.file);
    concerned.chain(files.keys()).cloned().collect()
}

/// Judges an object that the change alters without being about it: by a variable or patch.
///
/// Returns what the operator has to do about it. The error says why the change is refused.
fn judge(
    old: &Value,
    new: &Value,
    takes_number: bool,
    found: &Values<'_>,
) -> std::result::Result<Option<String>, String> {
    let mut paths = Vec::new();
    find_differences("", old, new, &mut paths);
    let paths = paths.iter().map(|it| it.trim_start_matches('.'));
    let (release, fields) = (&found.release.name, paths.take(NAMED).join(", "));
    let (kind, name) = (str_of(&new["kind"]), str_of(&new["metadata"]["name"]));
    let object = format!("{kind} {name}");
    if differ_in_service(old, new, &found.fullname) {
        return Ok(jobs::is_fixed(new).then(|| {
            let (force, _) = jobs::FLUX;
            format!(
                "annotate {object} with `{force}: enabled`. Its address comes from a variable, and Kubernetes refuses \
                 another pod in an existing Job. It then runs again"
            )
        }));
    }
    if takes_number {
        return Ok(Some(format!(
            "check {object}, which takes {fields} from the number of replicas of {release}"
        )));
    }
    Err(format!(
        "the change would also alter {fields} of {object}, which shares a variable or patch with {release}. Give \
         {release} one of its own first"
    ))
}

/// Returns the files that another cluster uses; `None` if its directory cannot be read.
fn find_files(tree: &Tree, found: &Values<'_>, cluster: &Path) -> Option<BTreeSet<PathBuf>> {
    let release = Release {
        cluster: Some(cluster.to_owned()),
        ..found.release.clone()
    };
    let other = Checkout::open(found.checkout.root(), &release).ok()?;
    let rendered = tree.render(&other, &BTreeMap::new(), &BTreeSet::new());
    let rendered = rendered.ok()?.into_values();
    let files = rendered.flat_map(|it| tree.files_of(&it.0.directory));
    Some(files.map(|it| tree.name_of(&it).into()).collect())
}

/// Parses the objects with this text.
fn parse<'a>(objects: &'a [String], with: &'a str) -> impl Iterator<Item = Document> + 'a {
    let objects = objects.iter().filter(move |it| it.contains(with));
    objects.flat_map(|it| split(Path::new(""), it))
}

/// Returns each object that differs, as it was and as it is.
fn find_altered(before: &[String], after: &[String]) -> BTreeMap<Id, [Value; 2]> {
    let without_hash = |text: &String| replace_matches(HASH, text, "");
    let [before, after] = [before, after].map(|it| it.iter().map(without_hash).collect());
    let (before, after): (BTreeSet<String>, BTreeSet<String>) = (before, after);
    let mut altered: BTreeMap<Id, [Value; 2]> = BTreeMap::new();
    for (index, texts) in (0..).zip([&before - &after, &after - &before]) {
        for it in texts.iter().flat_map(|it| split(Path::new(""), it)) {
            let id = (it.kind().into(), it.namespace.clone(), it.name().into());
            altered.entry(id).or_default()[index] = it.value;
        }
    }
    altered
}

/// True if an object comes from this document, or has it as a patch.
fn is_made_of(kind: &str, name: &str, document: &Document) -> bool {
    match document.kind() {
        // Generators make one of any file.
        "" => matches!(kind, "ConfigMap" | "Secret"),
        "Kustomization" => document.text.contains(name),
        // Kustomizations may add to names.
        own => own == kind && name.contains(document.name()),
    }
}

/// Refuses a rendered release that is not on Raft, or has too few members. False if the object has
/// no configuration of a server.
fn check_release(before: &Values<'_>, rendered: &Document, directory: &str) -> Result<bool> {
    let release = before.release;
    let found = match find_in(before.checkout, rendered, release) {
        // Its text may have what only the cluster knows.
        Err(_) if rendered.text.contains(UNKNOWN) => return Ok(false),
        found => found?,
    };
    for values in &found {
        let paths = ["ha.replicas", "standalone.config", "image.tag"];
        let [members, standalone, tag] = paths.map(|it| text_of(get(values.server(), &keys(it))));
        let what = if !values.is_on_raft() {
            format!("storage {:?} and not Raft", values.config.storage)
        } else if members.parse().is_ok_and(|it: u32| it < release.replicas) {
            format!("{members} members and not {}", release.replicas)
        } else if let Some(version) = release.version.as_ref().filter(|it| **it != tag) {
            format!("the image tag {tag} and not {version}")
        } else if !before.is_on_raft() && !standalone.is_empty() {
            "server.standalone.config, which is not read on Raft".to_owned()
        } else {
            continue;
        };
        return Err(Error::Refused(format!(
            "after the change, Flux would still give {} {} {what}: a patch or a variable for {directory} \
             overrides the change. Remove that first",
            rendered.kind(),
            rendered.name()
        )));
    }
    Ok(!found.is_empty())
}

/// Explains a build that fails only after the change. The message of kustomize may quote secrets, so
/// only the path of a field is taken from it.
fn broken_build(tree: &Tree, kustomization: &Kustomization, error: &Error) -> Error {
    let directory = tree.name_of(&kustomization.directory);
    let error = error.to_string();
    let Some(field) = find_match(FIELD, &error) else {
        return Error::Refused(format!(
            "`kustomize build {directory}` would fail after the change. Look for patches and replacements of \
             server.standalone, and remove them"
        ));
    };
    let line = |file: PathBuf| {
        let text = std::fs::read_to_string(&file).ok()?;
        let line = text.lines().position(|it| it.contains(field))? + 1;
        Some(format!("{}:{line}", tree.name_of(&file)))
    };
    let mut files = tree.files_of(&kustomization.directory).into_iter();
    let place = files.find_map(line).unwrap_or_else(|| directory.clone());
    Error::Refused(format!(
        "{place} needs {field} as it is: after the change, `kustomize build {directory}` would fail. Remove that patch or replacement first"
    ))
}

/// Refuses a checkout that does not have what Flux or Argo CD has applied, or nothing to compare.
pub fn compare_maker(root: &Path, change: &Change, live: &ReleaseMaker) -> Result<()> {
    let name = format!("{} {}", live.kind, live.name);
    if let Some(commit) = &live.commit {
        ensure!(
            git(root, &["merge-base", "--is-ancestor", commit, "HEAD"]).is_ok(),
            "the cluster has {name} from commit {}, which is not in the current branch of {}. Switch to the branch that the \
             cluster follows and run `git pull`, or name the right repository with --repo",
            commit.get(..12).unwrap_or(commit),
            root.display()
        );
    }
    let Some(own) = change.maker.as_ref().filter(|it| it.kind() == live.kind) else {
        // An Application may be declared elsewhere than the values that it installs.
        ensure!(
            !change.needs_maker || live.kind == "Application" && live.commit.is_some(),
            "the cluster has {name}, and baoctl finds none in {} to compare it with. Install `kustomize` or `kubectl`, which \
             render the repository, and name the directory of this cluster with --cluster-dir",
            root.display()
        );
        return Ok(());
    };
    let mut found = Vec::new();
    for pointer in INSTALLED {
        let [own, live] = [&own.value["spec"], &live.spec].map(|it| it.pointer(pointer));
        let path = format!("spec{}", pointer.replace('/', "."));
        let [own, live] = [own, live].map(|it| it.unwrap_or(&Value::Null));
        find_differences(&path, own, live, &mut found);
    }
    let applied = live.commit.as_ref().map_or_else(String::new, |commit| {
        format!(", or use the applied one: `git switch --detach {commit}`")
    });
    ensure!(
        found.is_empty(),
        "{name} is not the same in the repository and in the cluster: {} differ. If the repository is for several \
         clusters, name the directory of this one with --cluster-dir. If its last commit is not applied yet, wait for \
         that{applied}",
        found.iter().take(NAMED).join(", ")
    );
    Ok(())
}

/// Finds the paths at which two values differ. What is empty counts as missing.
fn find_differences(path: &str, one: &Value, other: &Value, found: &mut Vec<String>) {
    match (one, other) {
        (Value::Array(one), Value::Array(other)) if one.len() == other.len() => {
            for (index, (one, other)) in one.iter().zip(other).enumerate() {
                find_differences(&format!("{path}[{index}]"), one, other, found);
            }
        }
        (Value::Object(_), Value::Object(_) | Value::Null) | (Value::Null, Value::Object(_)) => {
            let keys = fields_of(one).chain(fields_of(other)).map(|it| it.0);
            for key in keys.collect::<BTreeSet<_>>() {
                find_differences(&format!("{path}.{key}"), &one[key], &other[key], found);
            }
        }
        _ => {
            let (one, other) = (text_of(one), text_of(other));
            if one != other && !one.contains(UNKNOWN) && !other.contains(UNKNOWN) {
                found.push(path.to_owned());
            }
        }
    }
}

/// Returns a value as text, in which `3.0` and `"3"` are the same.
fn text_of(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Null => String::new(),
        Value::Array(items) if items.is_empty() => String::new(),
        value if let Some(number) = value.as_f64() => number.to_string(),
        value => value.to_string(),
    }
}
