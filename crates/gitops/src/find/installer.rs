//! What installs a release, and the values that it gives the chart.

use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;

use super::chart::Chart;
use super::checkout::Checkout;
use super::document::{Document, find_syntax_error, split};
use super::location::Location;
use super::tool::{NO_VALUES, Tool, name_included};
use crate::Release;
use crate::text::shell::{matches, replace_matches};
use crate::text::style::column_of;
use crate::text::template::{ACTION, COMPUTED};
use crate::text::value::{fields_of, list_paths, str_of, to_text};
use crate::text::yaml::{Key, get};

/// How surely an installer is what runs. The first that the repository has counts.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// An object of Flux, Argo CD, kustomize or helmfile.
    #[default]
    Declared,
    /// Such an object in a template of one of the repository's charts.
    Templated,
    /// A resource of Terraform, or a task of Ansible.
    Managed,
    /// A call of `helm` in a script.
    Scripted,
    /// A chart of the repository that nothing is known to install.
    Chart,
    /// A program that names the chart, and that baoctl cannot follow.
    Programmed,
    /// A call of `helm` in the documentation.
    Documented,
    /// Nothing is known to install these values, but they have a server's configuration.
    Guessed,
}

impl Rank {
    /// True if the repository says that these values are installed.
    pub fn is_sure(self) -> bool {
        self <= Self::Scripted
    }
}

/// A single value that overrides all files, as `--set` gives it.
#[derive(Clone)]
pub struct Parameter {
    pub name: String,
    pub value: String,
    /// File and line.
    pub place: String,
}

/// Installs a chart that makes a server.
#[derive(Clone, Default)]
pub struct Installer<'a> {
    pub rank: Rank,
    /// `None` for an object that a controller applies, and for a guess.
    pub tool: Option<Tool>,
    /// The clusters or environments for which it is applied, if there are several.
    pub environments: Option<String>,
    /// Its cluster, if it names one: a context, a destination, or the source of a kubeconfig.
    pub context: Option<String>,
    /// Its file, and that with the line.
    pub file: PathBuf,
    pub place: String,
    /// The release and its namespace, as far as it says them.
    pub name: Option<String>,
    pub namespace: Option<String>,
    pub chart: Chart,
    /// Its values. Each overrides those before it.
    pub layers: Vec<Location<'a>>,
    /// Values that override those in some clusters: patches, and files whose name has a variable.
    pub overlays: Vec<Location<'a>>,
    /// The place for values, if it has none yet.
    pub empty: Option<Location<'a>>,
    pub parameters: Vec<Parameter>,
    /// Parameters that its script has outside of any call, as in an array. They are not merged.
    pub possible_parameters: Vec<Parameter>,
    /// Values that the repository does not have, has encrypted, or computes.
    pub unread: Vec<String>,
    /// True if some of those are kept secret.
    pub has_secrets: bool,
    /// The place at which one of its files is no YAML.
    pub invalid: Option<String>,
    /// Files that other environments have in place of one of its layers.
    pub alternatives: Vec<String>,
    /// True if it takes values from the directory of another cluster.
    pub is_of_other: bool,
}

impl<'a> Installer<'a> {
    /// Creates an installer with the values of the chart's directory.
    pub fn new(checkout: &'a Checkout, chart: Chart, file: &Path, place: String) -> Self {
        let own = chart.directory.as_ref().map(|it| it.join("values.yaml"));
        let mut installer = Self {
            file: file.to_owned(),
            place,
            chart: chart.without_own_version(checkout),
            ..Self::default()
        };
        if let Some(file) = own.filter(|it| checkout.files_in(it).next().is_some()) {
            installer.add_tracked(checkout, &file);
        }
        installer
    }

    /// Sets release and namespace. A template or a variable says nothing.
    pub fn named(mut self, name: Option<&str>, namespace: Option<&str>) -> Self {
        let is_known = |it: &&str| !it.is_empty() && !it.contains(['$', '{', '<']);
        self.name = name.filter(is_known).map(str::to_owned);
        self.namespace = namespace.filter(is_known).map(str::to_owned);
        self
    }

    /// True unless it names another release or namespace.
    pub fn installs(&self, release: &Release) -> bool {
        let fits = |own: &Option<String>, name| own.as_ref().is_none_or(|it| it == name);
        fits(&self.name, &release.name) && fits(&self.namespace, &release.namespace)
    }

    /// Returns a text that is equal for two calls which install the same release.
    pub fn identify(&self) -> String {
        if self.rank != Rank::Scripted {
            return self.place.clone();
        }
        let files = self
            .locations()
            .map(|it| it.document.file.display())
            .join(",");
        format!("{:?} {files}", [&self.name, &self.namespace, &self.context])
    }

    /// Returns the values in the file to include, which need not exist yet.
    pub fn locate_included(
        &self,
        checkout: &'a Checkout,
        release: &Release,
    ) -> Option<Location<'a>> {
        let file = name_included(self.tool, &self.file, release);
        let new = || Some(checkout.keep(split(&file, NO_VALUES).first()?));
        self.locate(checkout.document(&file).or_else(new)?, Vec::new())
    }

    /// Iterates over all places with its values. Each overrides those before it.
    pub fn locations(&self) -> impl DoubleEndedIterator<Item = &Location<'a>> {
        self.layers.iter().chain(&self.overlays)
    }

    /// Returns the last of those places that has a value at this path.
    pub fn find_last(&self, path: &[Key<'_>]) -> Option<&Location<'a>> {
        self.locations()
            .rfind(|it| !get(&it.content, path).is_null())
    }

    /// True for the file of an environment that would override the mode of its layers.
    pub fn is_overridden_by(&self, overlay: &Location<'_>) -> bool {
        self.rank.is_sure() && overlay.document.kind().is_empty() && overlay.sets_mode()
    }

    /// True if the name of a parameter begins like this.
    pub fn has_parameter(&self, start: &str) -> bool {
        self.parameters.iter().any(|it| it.name.starts_with(start))
    }

    /// Returns the values at a path of a document, which may have none there.
    pub fn locate(&self, document: &'a Document, path: Vec<Key<'a>>) -> Option<Location<'a>> {
        Location::at(document, path, self.chart.key.clone())
    }

    /// Adds the values at a path of a document, or remembers the path for new ones.
    pub fn add(&mut self, document: &'a Document, path: Vec<Key<'a>>) {
        let at = path.clone();
        match self.locate(document, path) {
            Some(location) if location.exists() => {
                let is_open =
                    |it: &Value| it.is_string() || fields_of(it).any(|it| it.0.contains(COMPUTED));
                if is_open(&location.content) || is_open(&location.content["server"]) {
                    self.unread.push(location.place());
                }
                self.layers.push(location);
            }
            Some(location) => self.empty = Some(location),
            None => {
                let (text, place) = (str_of(get(&document.written, &at)), document.place_of(&at));
                if !matches(r"[{$]\{", text) && find_syntax_error(text).is_some() {
                    self.invalid = Some(place.clone());
                }
                self.unread.push(place);
            }
        }
    }

    /// Adds a file of values, named from a directory of the checkout.
    pub fn add_file(&mut self, checkout: &'a Checkout, name: &str, from: &Path) {
        let Some(file) = checkout.find_file(name, from) else {
            let mut found = checkout.find_templated(name, from);
            // A variable of a program may stand for any file, also for one outside of Git.
            found.retain(|_| self.tool.is_none() || !matches(r"^[./]*(?:\$\{[^}]*\}/?)+$", name));
            if found.is_empty() {
                self.unread.push(name.to_owned());
            }
            for it in found {
                let masked = it
                    .value
                    .is_null()
                    .then(|| Document::of_template(&it.file, 1, &it.text));
                match masked {
                    Some(None) => self.unread.push(it.place(0)),
                    Some(Some(masked)) => self.add_overlays([checkout.keep(&masked)]),
                    None => self.add_overlays([it]),
                }
            }
            return;
        };
        self.is_of_other |= checkout.clusters.is_of_other(&file);
        let is_template = file.extension().is_some_and(|it| it == "gotmpl");
        match checkout.read(&file).filter(|_| is_template) {
            Some(text) => self.add_template(checkout, &file, &text),
            None => self.add_tracked(checkout, &file),
        }
    }

    fn add_tracked(&mut self, checkout: &'a Checkout, file: &Path) {
        let name = file.display().to_string();
        let is_encrypted = checkout.encrypted.iter().any(|it| it.file == file);
        self.has_secrets |= is_encrypted;
        let Some(text) = checkout.read(file).filter(|_| !is_encrypted) else {
            return self.unread.push(name);
        };
        if let Some(document) = checkout.document(file).filter(|it| it.value.is_object()) {
            return self.add(document, Vec::new());
        }
        match (
            Document::of_template(file, 1, &text),
            find_syntax_error(&text),
        ) {
            (None, Some(line)) if !matches(ACTION, &text) => {
                self.invalid = Some(format!("{name}:{line}"));
            }
            // It is empty, or has only comments.
            (None, None) if !matches(r"(?m)^[^#\s-]", &text) => {}
            (document, _) => self.add_masked(checkout, document, name),
        }
    }

    /// Adds a file that its tool fills in. `text` has what is known of that.
    pub fn add_template(&mut self, checkout: &'a Checkout, file: &Path, text: &str) {
        let is_plain = !matches(ACTION, text) && checkout.read(file).is_some_and(|it| it == text);
        // Later changes move no text, so they can edit a template that is YAML too.
        let values = checkout
            .document(file)
            .and_then(|it| self.locate(it, Vec::new()));
        if is_plain || values.is_some_and(|it| it.content["server"]["ha"]["enabled"] == true) {
            return self.add_tracked(checkout, file);
        }
        self.add_masked(
            checkout,
            Document::of_template(file, 1, text),
            file.display().to_string(),
        );
    }

    /// Adds values that can only be read, or remembers the place of those that cannot.
    pub fn add_masked(
        &mut self,
        checkout: &'a Checkout,
        document: Option<Document>,
        place: String,
    ) {
        match document {
            Some(document) => self.add(checkout.keep(&document), Vec::new()),
            None => self.unread.push(place),
        }
    }

    /// Adds the values of a server that stand as YAML in the text of its program, if there is one such place.
    pub fn add_embedded(&mut self, checkout: &'a Checkout, text: &str) {
        const FILLED: &str = r"\$\(.*?\)|[$#]?\{\w[^}\s]*\}|\$\w+|%[sdv]|\\.";
        let lines: Vec<&str> = text.lines().collect();
        let read = |at: usize| {
            let column = column_of(lines[at]);
            let is_key =
                |it: &str| column_of(it) == column && matches(r"^\s*(?:\w+:(?: |$)|#)", it);
            let is_inner = |it: &str| column_of(it) > column && it.as_bytes()[column] == b' ';
            // A script in the values may have quotes of another kind than the text around them.
            let is_open = |it: &&str| lines[..at].join("\n").matches(it).count() % 2 == 1;
            let quote = ["\"\"\"", "'''"].into_iter().find(is_open);
            let quote = quote.unwrap_or(r"^\s*`(?:[,.);]|$)");
            let is_yaml = |it: &&&str| {
                it.trim().is_empty() || (is_inner(it) || is_key(it)) && !matches(quote, it)
            };
            let above = at - lines[..at].iter().rev().take_while(is_yaml).count();
            let start = (above..at).find(|it| is_key(lines[*it])).unwrap_or(at);
            let own = textwrap::dedent(&lines[start..].iter().take_while(is_yaml).join("\n"));
            let masked = replace_matches(FILLED, &own, regex::NoExpand(COMPUTED));
            let document = Document::of_template(&self.file, start + 1, &masked)?;
            matches("standalone:|dataStorage:|bao operator", &own).then_some(document)
        };
        let all = lines
            .iter()
            .positions(|it| it.trim() == "server:")
            .filter_map(read);
        if let [only] = &all.collect_vec()[..] {
            self.add(checkout.keep(only), Vec::new());
        }
    }

    /// Adds files of values that only some clusters get.
    pub fn add_overlays(&mut self, files: impl IntoIterator<Item = &'a Document>) {
        for file in files {
            self.overlays.extend(self.locate(file, Vec::new()));
        }
    }

    /// Adds a list of `name` with `value`, or with a file that is named from a directory.
    pub fn add_parameters(
        &mut self,
        checkout: &Checkout,
        document: &Document,
        list: &[Key<'_>],
        from: Option<&Path>,
    ) {
        for path in list_paths(&document.value, list) {
            let item = get(&document.value, &path);
            let value = match item["path"].as_str().or(item["file"].as_str()) {
                Some(file) => read_parameter(checkout, file, from),
                None => to_text(&item["value"]),
            };
            self.set(str_of(&item["name"]), &value, &document.place_of(&path));
        }
    }

    /// Adds the parameters of `--set`, or those of `--set-file` that are named `from` a directory.
    pub fn set_all(&mut self, checkout: &Checkout, text: &str, from: Option<&Path>, place: &str) {
        for (name, value) in text.split(',').filter_map(|it| it.split_once('=')) {
            let read = from.map(|_| read_parameter(checkout, value, from));
            // The shell and helm both unquote such a text.
            let plain = if name.ends_with("config") {
                COMPUTED
            } else {
                value
            };
            self.set(name, read.as_deref().unwrap_or(plain), place);
        }
    }

    /// Adds a parameter, if it is for the server's chart.
    pub fn set(&mut self, name: &str, value: &str, place: &str) {
        let key = self.chart.key.as_ref().map(|it| format!("{it}."));
        if let Some(name) = name.strip_prefix(key.as_deref().unwrap_or_default()) {
            let [name, value, place] = [name, value, place].map(str::to_owned);
            self.parameters.push(Parameter { name, value, place });
        }
    }

    /// Returns the values that the chart gets with these overlays.
    pub fn merge<'s>(&'s self, overlays: impl Iterator<Item = &'s Location<'a>>) -> Value {
        let mut merged = Value::Null;
        for location in self.layers.iter().chain(overlays) {
            merge(&mut merged, &location.content);
        }
        for Parameter {
            name, value: text, ..
        } in &self.parameters
        {
            let value = serde_json::from_str(text).unwrap_or_else(|_| Value::from(text.as_str()));
            let nest = |inner: Value, key: &str| Value::from_iter([(key, inner)]);
            merge(&mut merged, &name.rsplit('.').fold(value, nest));
        }
        merged
    }
}

/// Returns the text of a parameter that comes from a file.
fn read_parameter(checkout: &Checkout, name: &str, from: Option<&Path>) -> String {
    let from = from.or(name.starts_with('$').then_some(Path::new("")));
    let text = from.and_then(|it| checkout.read(&checkout.find_file(name, it)?));
    text.unwrap_or_else(|| COMPUTED.to_owned())
}

/// Lays values over others, as helm does.
pub fn merge(below: &mut Value, above: &Value) {
    match (below, above) {
        (_, Value::Null) => {}
        (Value::Object(below), Value::Object(above)) => {
            for (key, value) in above {
                merge(below.entry(key).or_insert(Value::Null), value);
            }
        }
        (below, above) => below.clone_from(above),
    }
}
