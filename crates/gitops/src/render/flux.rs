//! Renders a repository as Flux does: its Kustomizations, `kustomize`, and the variables.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::{Map, Value, json};
use tempfile::TempDir;

use super::substitution::Substitution;
use crate::Result;
use crate::find::applied::find_directories;
use crate::find::checkout::Checkout;
use crate::find::document::{Document, split};
use crate::program::{git, run};
use crate::text::value::{items_of, str_of, walk};
use baoctl_core::files::file_error;
use baoctl_core::program::find_program;

/// The programs that render, and their subcommands.
const PROGRAMS: [(&str, &str); 2] = [("kustomize", "build"), ("kubectl", "kustomize")];
/// The names of kustomize's own file.
const FILES: [&str; 3] = ["kustomization.yaml", "kustomization.yml", "Kustomization"];
/// The API group of Flux's Kustomizations.
const FLUX: &str = "kustomize.toolkit.fluxcd.io/";
/// Its mark for objects whose variables stay.
const NO_VARIABLES: &str = "kustomize.toolkit.fluxcd.io/substitute: disabled";
/// The marks of a resource that kustomize downloads.
const REMOTE: [&str; 3] = ["://", "github.com/", "git@"];

/// A Kustomization of Flux, or the directory that its cluster starts from.
pub struct Kustomization {
    name: String,
    /// Its directory in the [`Tree`].
    pub directory: PathBuf,
    spec: Value,
    /// True if it was rendered itself, so that it has its patches.
    is_rendered: bool,
}

/// Each Kustomization by name, with the texts of its objects; of none if the change does not concern it.
pub type Rendered = BTreeMap<String, (Kustomization, Result<Vec<String>>)>;

/// A copy of a repository, outside of its working tree.
pub struct Tree {
    /// Removed at the end.
    _directory: Arc<TempDir>,
    /// The whole repository, and the part that was checked out.
    top: PathBuf,
    root: PathBuf,
    program: (&'static str, &'static str),
}

/// What is rendered.
struct Source<'a> {
    tree: &'a Tree,
    checkout: &'a Checkout,
    documents: Vec<&'a Document>,
    /// The names that Flux has for the repository: other Kustomizations lead to other ones.
    names: Vec<&'a Value>,
    /// Files that the change concerns, and those with Kustomizations of Flux.
    concerned: BTreeSet<PathBuf>,
}

impl Tree {
    /// Copies what Git has of a repository; `None` if no program can render it.
    pub fn create(checkout: &Checkout) -> Result<Option<Self>> {
        let is_installed = |it: &(&str, _)| find_program(checkout.root(), it.0).is_some();
        let Some(program) = PROGRAMS.into_iter().find(is_installed) else {
            return Ok(None);
        };
        let directory = baoctl_core::files::create_scratch()?;
        let top = directory.path().canonicalize();
        let top = top.map_err(file_error("read", directory.path()))?;
        let whole = git(checkout.root(), &["rev-parse", "--show-toplevel"])?;
        let to = format!("--prefix={}/", top.display());
        let without_large_files = [("GIT_LFS_SKIP_SMUDGE", Path::new("1"))];
        let arguments = ["checkout-index", "--all", &to];
        let whole = Path::new(whole.trim_end());
        run("git", whole, &arguments, &without_large_files)?;
        let part = git(checkout.root(), &["rev-parse", "--show-prefix"])?;
        Ok(Some(Self {
            _directory: directory,
            root: top.join(part.trim_end()),
            top,
            program,
        }))
    }

    /// Renders the checkout with these texts in place of its own. `concerned` are the files that
    /// matter: without one of them, a Kustomization is not rendered.
    pub fn render(
        &self,
        checkout: &Checkout,
        texts: &BTreeMap<PathBuf, String>,
        concerned: &BTreeSet<PathBuf>,
    ) -> Result<Rendered> {
        for (file, text) in texts {
            let file = self.root.join(file);
            let directory = file.parent().unwrap_or(&self.root);
            std::fs::create_dir_all(directory).map_err(file_error("create", directory))?;
            std::fs::write(&file, text).map_err(file_error("write", &file))?;
        }
        let changed = split_all(texts);
        let mut documents: Vec<&Document> = checkout.documents.iter().collect();
        documents.retain(|it| !texts.contains_key(&it.file));
        documents.extend(&changed);
        let declaring = || documents.iter().copied().filter(|it| is_flux(&it.value));
        // A source is this repository if one of its paths is here. The top is in every repository.
        let own = declaring().filter(|it| !find_directories(checkout, it).is_empty());
        let mut names: Vec<&Value> = own.map(source_of).collect();
        if names.is_empty() {
            let count = |own: &&Value| declaring().filter(|it| source_of(it) == *own).count();
            names.extend(declaring().map(source_of).max_by_key(count));
        }
        let concerned = concerned.iter().chain(declaring().map(|it| &it.file));
        let source = Source {
            tree: self,
            checkout,
            concerned: concerned.map(|it| self.root.join(it)).collect(),
            names,
            documents,
        };
        source.leave_out_remote()?;
        Ok(source.render())
    }

    /// Returns a path in the copy as it is in the repository.
    pub fn name_of(&self, path: &Path) -> String {
        let [in_root, in_top] = [&self.root, &self.top].map(|it| path.strip_prefix(it));
        let name = in_root.or(in_top).unwrap_or(Path::new("."));
        name.display().to_string()
    }

    /// Returns the files and directories that a build of a directory reads.
    pub fn files_of(&self, directory: &Path) -> BTreeSet<PathBuf> {
        let mut found = BTreeSet::from([directory.to_owned()]);
        self.collect_files(directory, &mut found);
        found
    }

    fn collect_files(&self, directory: &Path, found: &mut BTreeSet<PathBuf>) {
        let (file, named) = read_directory(directory);
        found.extend(file);
        let mut texts = Vec::new();
        walk(&named, &mut Vec::new(), &mut |_, it| {
            texts.extend(it.as_str());
        });
        for text in texts {
            // Generators have `name=file`.
            let path = text.rsplit('=').next().unwrap_or_default();
            let Ok(path) = directory.join(path).canonicalize() else {
                continue;
            };
            if path.starts_with(&self.top) && found.insert(path.clone()) && path.is_dir() {
                self.collect_files(&path, found);
            }
        }
    }
}

impl Source<'_> {
    /// True if the build of a directory reads a file that matters.
    fn concerns(&self, directory: &Path) -> bool {
        !self.concerned.is_disjoint(&self.tree.files_of(directory))
    }

    /// Leaves out what kustomize would download. The change does not alter it.
    fn leave_out_remote(&self) -> Result<()> {
        let is_file = |it: &&&Document| FILES.iter().any(|name| it.file.ends_with(name));
        for document in self.documents.iter().filter(is_file) {
            let is_remote = |it: &Value| REMOTE.iter().any(|mark| str_of(it).contains(mark));
            let resources = document.value["resources"].as_array();
            let Some(resources) = resources.filter(|it| it.iter().any(is_remote)) else {
                continue;
            };
            let file = self.tree.root.join(&document.file);
            let mut value = json!({});
            if self.concerns(file.parent().unwrap_or(&file)) {
                value.clone_from(&document.value);
                let local = resources.iter().filter(|it| !is_remote(it));
                value["resources"] = local.cloned().collect();
            }
            write_file(&file, value, &Value::Null)?;
        }
        Ok(())
    }

    fn render(&self) -> Rendered {
        let read = |it: &&Document| self.kustomization(&it.value, &self.tree.root.join(&it.file));
        let declared: Vec<Kustomization> = self.documents.iter().filter_map(read).collect();
        let mut rendered = Rendered::new();
        // What installed Flux may have declared the first one outside of the repository.
        let start = self.checkout.clusters.own.as_ref().map(|it| Kustomization {
            name: it.display().to_string(),
            directory: self.tree.root.join(it),
            spec: Value::Null,
            is_rendered: false,
        });
        let start = start.filter(|it| declared.iter().all(|other| other.directory != it.directory));
        for it in start.into_iter().chain(declared) {
            if !rendered.contains_key(&it.name) {
                self.add(it, &mut rendered);
            }
        }
        rendered
    }

    /// Renders a Kustomization, and those that it makes.
    fn add(&self, it: Kustomization, rendered: &mut Rendered) {
        let known = rendered.get(&it.name);
        if known.is_some_and(|(known, _)| known.is_rendered || known.spec == it.spec) {
            return;
        }
        let objects = if self.concerns(&it.directory) {
            self.build(&it)
        } else {
            Ok(Vec::new())
        };
        if it.spec.is_null() && objects.is_err() {
            return;
        }
        let made = objects.iter().flatten().filter(|it| it.contains(FLUX));
        let made = made.flat_map(|text| split(Path::new(""), text));
        let made = made.filter_map(|made| self.kustomization(&made.value, &it.directory));
        let made: Vec<Kustomization> = made.collect();
        rendered.insert(it.name.clone(), (it, objects));
        for mut it in made {
            it.is_rendered = true;
            self.add(it, rendered);
        }
    }

    /// Reads a Kustomization of Flux that a file or directory declares; `None` if it is none, or leads
    /// to no directory.
    fn kustomization(&self, object: &Value, from: &Path) -> Option<Kustomization> {
        let (spec, metadata) = (&object["spec"], &object["metadata"]);
        if !is_flux(object) || !self.names.contains(&&spec["sourceRef"]["name"]) {
            return None;
        }
        let path = spec["path"].as_str().unwrap_or_default();
        let path = path.trim_start_matches("./").trim_start_matches('/');
        // Flux may see a part of the repository alone.
        let is_inside = |it: &&Path| it.starts_with(&self.tree.top);
        let above = from.ancestors().take_while(is_inside);
        let directories = above.map(|it| it.join(path)).filter(|it| it.is_dir());
        let directory = directories.last()?;
        let text = |name: &str| metadata[name].as_str().unwrap_or_default();
        Some(Kustomization {
            name: format!("{}/{}", text("namespace"), text("name")),
            directory: directory.canonicalize().unwrap_or(directory),
            spec: spec.clone(),
            is_rendered: false,
        })
    }

    /// Runs kustomize with what the Kustomization adds, and replaces its variables.
    fn build(&self, it: &Kustomization) -> Result<Vec<String>> {
        let (file, value) = read_directory(&it.directory);
        let old = file.as_ref().and_then(|it| std::fs::read(it).ok());
        let file = file.unwrap_or_else(|| it.directory.join(FILES[0]));
        write_file(&file, value, &it.spec)?;
        let (program, command) = self.tree.program;
        let anywhere = "--load-restrictor=LoadRestrictionsNone";
        let built = run(program, &it.directory, &[command, anywhere, "."], &[]);
        let restored = match old {
            Some(old) => std::fs::write(&file, old),
            None => std::fs::remove_file(&file),
        };
        restored.map_err(file_error("restore", &file))?;
        let plain = self.documents.iter().copied();
        let all = plain.chain(&self.checkout.encrypted);
        let variables = Substitution::find(&it.spec["postBuild"], &all, &self.checkout.clusters);
        let objects = built?;
        let objects = objects.split("\n---\n").map(|text| match &variables {
            Some(variables) if !text.contains(NO_VARIABLES) => variables.replace(text),
            _ => text.to_owned(),
        });
        Ok(objects.collect())
    }
}

/// Returns the paths that patches and replacements of the release's cluster give to Kustomizations.
pub fn render_paths(checkout: &Checkout) -> Result<BTreeMap<String, String>> {
    let keys = ["patches", "replacements", "patchesStrategicMerge"];
    let may_set = |it: &Document| keys.iter().any(|key| !it.value[key].is_null());
    let (all, mut paths) = (|| checkout.documents.iter(), BTreeMap::new());
    let is_needed = all().any(may_set) && all().any(|it| is_flux(&it.value));
    let own = checkout.clusters.own.as_ref().filter(|_| is_needed);
    let Some(tree) = own.map_or(Ok(None), |_| Tree::create(checkout))? else {
        return Ok(paths);
    };
    let rendered = tree.render(checkout, &BTreeMap::new(), &BTreeSet::new())?;
    for (it, _) in rendered.values().filter(|it| it.0.is_rendered) {
        let name = it.name.rsplit('/').next().unwrap_or_default();
        let path = it.spec["path"].as_str().unwrap_or_default();
        if !all().any(|own| own.name() == name && own.value["spec"]["path"] == path) {
            paths.insert(name.to_owned(), path.to_owned());
        }
    }
    Ok(paths)
}

fn source_of(kustomization: &Document) -> &Value {
    &kustomization.value["spec"]["sourceRef"]["name"]
}

fn is_flux(object: &Value) -> bool {
    object["kind"] == "Kustomization" && str_of(&object["apiVersion"]).starts_with(FLUX)
}

/// True for the name of a YAML file.
pub fn is_yaml(file: &Path) -> bool {
    file.extension()
        .is_some_and(|it| it == "yaml" || it == "yml")
}

/// Splits several files into their documents.
pub fn split_all(texts: &BTreeMap<PathBuf, String>) -> Vec<Document> {
    texts.iter().flat_map(|it| split(it.0, it.1)).collect()
}

fn find_file(directory: &Path) -> Option<PathBuf> {
    let files = FILES.iter().map(|it| directory.join(it));
    files.into_iter().find(|it| it.is_file())
}

/// Returns kustomize's file in a directory with its contents, or what Flux takes in its place.
fn read_directory(directory: &Path) -> (Option<PathBuf>, Value) {
    let Some(file) = find_file(directory) else {
        let resources = resources_below(directory, directory);
        return (None, json!({"resources": resources}));
    };
    let text = std::fs::read_to_string(&file).unwrap_or_default();
    let value = serde_saphyr::from_str(&text).unwrap_or_default();
    (Some(file), value)
}

/// Returns what Flux takes from a directory without a file of kustomize.
fn resources_below(directory: &Path, base: &Path) -> Vec<String> {
    let mut found = Vec::new();
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        if path.is_dir() && find_file(&path).is_none() {
            found.extend(resources_below(&path, base));
        } else if path.is_dir() || is_yaml(&path) {
            let path = path.strip_prefix(base).unwrap_or(&path);
            found.push(path.display().to_string());
        }
    }
    found.sort();
    found
}

/// Writes a file of kustomize with what a Kustomization of Flux adds to it.
fn write_file(file: &Path, value: Value, spec: &Value) -> Result<()> {
    let mut fields: Map<String, Value> = serde_json::from_value(value).unwrap_or_default();
    for (name, of_flux) in [
        ("namespace", "targetNamespace"),
        ("namePrefix", "namePrefix"),
        ("nameSuffix", "nameSuffix"),
    ] {
        if spec[of_flux].is_string() {
            fields.insert(name.to_owned(), spec[of_flux].clone());
        }
    }
    // Flux does the same, since kustomize refuses a file without resources.
    if fields.get("resources").is_none_or(|it| *it == json!([])) {
        fields.insert("buildMetadata".to_owned(), json!(["originAnnotations"]));
    }
    for name in ["patches", "components", "images"] {
        if let Value::Array(list) = fields.entry(name).or_insert_with(|| json!([])) {
            list.extend(items_of(&spec[name]).cloned());
        }
    }
    let text = Value::from(fields).to_string();
    Ok(std::fs::write(file, text).map_err(file_error("write", file))?)
}
