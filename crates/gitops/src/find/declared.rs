//! Installers that a repository declares: of Flux, Argo CD, kustomize, helmfile and k3s, and charts.

use std::path::Path;

use itertools::Itertools;
use serde_json::Value;

use super::applied::{find_applied, find_directories};
use super::chart::{Chart, is_upstream};
use super::checkout::Checkout;
use super::document::{Document, INSTALLER, normalize};
use super::generators::{Element, list_elements, name_generated};
use super::installer::{Installer, Rank};
use super::location::{Location, application, list_sources};
use super::tool::Tool;
use super::{app_of_apps, fleet, helmfile};
use crate::text::shell::{matches, replace_matches};
use crate::text::template::COMPUTED;
use crate::text::value::{fields_of, filled_text, items_of, list_paths, str_of, texts_of, to_text};
use crate::text::yaml::{Key, below, get, keys};
use baoctl_platform::chart::change::find_config;
use baoctl_platform::chart::owners::is_in_cluster;

/// Finds the installers of servers in all documents.
pub fn find_all(checkout: &Checkout) -> Vec<Installer<'_>> {
    let documents = checkout.documents.iter().chain(&checkout.templates);
    let mut found: Vec<_> = documents.flat_map(|it| find_in(checkout, it)).collect();
    for document in checkout.documents.iter().filter(|it| it.value.is_null()) {
        if found.iter().all(|it| it.file != document.file) {
            found.extend(Declaration { checkout, document }.unreadable());
        }
    }
    found
}

/// Finds the installers of servers in one document.
pub fn find_in<'a>(checkout: &'a Checkout, document: &'a Document) -> Vec<Installer<'a>> {
    let mut found = Vec::new();
    let of = Declaration { checkout, document };
    match document.kind() {
        "HelmRelease" => found.extend(of.helm_release()),
        "Application" | "ApplicationSet" => {
            let elements = list_elements(checkout, document);
            found.extend(
                list_sources(document)
                    .iter()
                    .flat_map(|it| of.generated(it, &elements)),
            );
        }
        "HelmChart" => found.extend(of.helm_chart()),
        "" if document.file.ends_with("Chart.yaml") => found.extend(of.chart()),
        "" if fleet::is_bundle(document) => found.extend(fleet::read(checkout, document)),
        _ => {
            found.extend(of.items("helmCharts").filter_map(|it| of.kustomize(&it)));
            found.extend(of.items("releases").filter_map(|it| of.helmfile(&it)));
        }
    }
    found
}

#[derive(Clone, Copy)]
struct Declaration<'a> {
    checkout: &'a Checkout,
    document: &'a Document,
}

type Route = Vec<Key<'static>>;

impl<'a> Declaration<'a> {
    /// Returns the namespace that a value names, or else that of the document.
    fn namespace(self, named: &'a Value) -> Option<&'a str> {
        named.as_str().or(self.document.namespace.as_deref())
    }

    /// Iterates over the paths of the items of a list at the top.
    fn items(self, list: &'static str) -> impl Iterator<Item = Route> {
        list_paths(&self.document.value, &[list.into()]).into_iter()
    }

    fn install(self, chart: Chart, path: &[Key<'_>]) -> Installer<'a> {
        let place = self.document.place_of(path);
        let mut found = Installer::new(self.checkout, chart, &self.document.file, place);
        if self.document.is_masked {
            found.rank = Rank::Templated;
        }
        found
    }

    /// Recognises an installer with file storage in a template that cannot be read.
    fn unreadable(self) -> Option<Installer<'a>> {
        let (document, file) = (self.document, &self.document.file);
        let at = document
            .text
            .find("storage \"file\"")
            .filter(|_| matches(INSTALLER, &document.text))?;
        let mut found = Installer::new(self.checkout, Chart::upstream(), file, document.place(at));
        let is_named = file.to_string_lossy().contains("openbao");
        found.rank = if is_named {
            Rank::Templated
        } else {
            Rank::Programmed
        };
        found.unread.push(file.display().to_string());
        Some(found)
    }

    fn helm_release(self) -> Option<Installer<'a>> {
        let (document, checkout) = (self.document, self.checkout);
        let spec = &document.value["spec"];
        let reference = match spec["chartRef"]["name"].as_str() {
            Some(name) => {
                let is_source =
                    |it: &&Document| spec["chartRef"]["kind"] == it.kind() && it.name() == name;
                let source = checkout.documents.iter().find(is_source);
                let field = |key| source?.value["spec"][key].as_str();
                field("url").or(field("chart")).unwrap_or(name)
            }
            None => spec["chart"]["spec"]["chart"].as_str()?,
        };
        let is_from_git = spec["chart"]["spec"]["sourceRef"]["kind"] == "GitRepository";
        let mut sources = checkout.named(
            "GitRepository",
            str_of(&spec["chart"]["spec"]["sourceRef"]["name"]),
        );
        let is_elsewhere = is_from_git
            && [reference, &format!("{reference}/Chart.yaml")]
                .iter()
                .all(|it| checkout.find_file(it, Path::new("")).is_none())
            && !sources.any(|it| is_upstream(str_of(&it.value["spec"]["url"])));
        let chart = match (is_elsewhere, is_from_git) {
            (true, _) => guess_chart_elsewhere(reference, &spec["values"]),
            (_, true) => Chart::find(checkout, reference, Path::new("")),
            _ => Chart::named(reference)
                .map(|it| it.with_version(str_of(&spec["chart"]["spec"]["version"]))),
        };
        let chart = chart.or_else(|| guess_chart(&spec["values"]))?;
        let target = spec["targetNamespace"].as_str();
        let default = target.map_or_else(String::new, |it| format!("{it}-")) + document.name();
        let name = spec["releaseName"].as_str().unwrap_or(&default);
        let found = self.install(chart, &["kind".into()]);
        let mut found = found.named(Some(name), target.or(document.namespace.as_deref()));
        found
            .unread
            .extend(is_elsewhere.then(|| name_defaults(reference)));
        for file in texts_of(&spec["chart"]["spec"]["valuesFiles"]).filter(|_| is_from_git) {
            found.add_file(checkout, file, Path::new(""));
        }
        for from in items_of(&spec["valuesFrom"]) {
            self.add_reference(&mut found, from);
        }
        let values = keys("spec.values");
        found.add(document, values.clone());
        let is_patch = |it: &&Document| {
            let spec = &it.value["spec"];
            !spec["chart"]["spec"]["chart"].is_string() && !spec["chartRef"].is_object()
        };
        let same = checkout.named("HelmRelease", document.name());
        let patches = same.filter(is_patch);
        let patches = patches.filter_map(|it| found.locate(it, values.clone()));
        let patches: Vec<Location<'a>> = patches.filter(Location::exists).collect();
        found.overlays.extend(patches);
        found.context = spec.get("kubeConfig").map(Value::to_string);
        Some(found)
    }

    /// Adds an item of `valuesFrom`.
    fn add_reference(self, found: &mut Installer<'a>, from: &'a Value) {
        let (checkout, name) = (self.checkout, from["name"].as_str().unwrap_or_default());
        let kind = from["kind"].as_str().unwrap_or_default();
        let key = from["valuesKey"].as_str().unwrap_or("values.yaml");
        found.has_secrets |= kind == "Secret";
        if let Some(path) = from["targetPath"].as_str() {
            let text = self.read_key(name, key).filter(|_| kind == "ConfigMap");
            // Flux reads it as helm reads `--set`.
            let text = text.filter(|it| from["literal"] == true || !matches(r#"^["']|\\"#, it));
            return found.set(
                path,
                text.as_deref().unwrap_or(COMPUTED),
                &self.document.place_of(&keys("spec.valuesFrom")),
            );
        }
        let maps = checkout.named("ConfigMap", name);
        let maps = maps.map(|it| (it, vec![Key::from("data"), Key::from(key)]));
        let files = checkout.generated_files();
        let files = files.filter(|it| it.map == name && it.key == key);
        let files = files.filter_map(|it| Some((checkout.document(&it.file)?, Vec::new())));
        let all = maps.chain(files).filter(|_| kind == "ConfigMap");
        let all = all.filter_map(|(document, path)| found.locate(document, path));
        let mut all: Vec<Location<'a>> = all.filter(Location::exists).collect();
        if all.len() > 1 {
            let directories = checkout
                .objects("Kustomization")
                .flat_map(|it| find_directories(checkout, it));
            let applied: Vec<_> = directories
                .unique()
                .map(|it| find_applied(checkout, &it))
                .collect();
            found
                .alternatives
                .extend(all.iter().map(|it| it.document.file.display().to_string()));
            super::prefer(&mut all, |it| {
                applied
                    .iter()
                    .any(|files| files.contains(&it.document.file))
            });
        }
        match all.len() {
            0 if from["optional"] == true => {}
            0 => found.unread.push(format!("{kind} {name}")),
            1 => found.layers.append(&mut all),
            _ => found.overlays.append(&mut all),
        }
    }

    /// Returns a text of a `ConfigMap`, if the repository has exactly one.
    fn read_key(self, name: &str, key: &str) -> Option<String> {
        let maps = self.checkout.named("ConfigMap", name);
        let maps = maps.filter_map(|it| it.written["data"][key].as_str().map(str::to_owned));
        let files = self
            .checkout
            .generated_files()
            .filter(|it| it.map == name && it.key == key);
        let files = files.filter_map(|it| self.checkout.read(&it.file));
        maps.chain(files).dedup().exactly_one().ok()
    }

    /// Reads one source for each Application that the document makes.
    fn generated(self, path: &[Key<'static>], elements: &[Element]) -> Vec<Installer<'a>> {
        let read = |it| Some((self.source(path, it)?, it));
        let all = elements.iter().filter_map(read).collect_vec();
        let files_of = |it: &Installer<'_>| {
            let files = it
                .layers
                .iter()
                .map(|it| it.document.file.display().to_string());
            files.unique().collect_vec()
        };
        let counts = all.iter().flat_map(|it| files_of(&it.0)).counts();
        let own = counts.into_iter().filter(|it| it.1 < all.len());
        let own = own.map(|it| it.0).sorted().collect_vec();
        let (are_several, name) = (all.len() > 1, keys("spec.template.metadata.name"));
        let tell_apart = |((mut found, element), number): ((Installer<'a>, &Element), u32)| {
            let name = element.fill(get(&self.document.value, &name));
            let name = filled_text(&name).filter(|it| !it.contains('{'));
            let name = name.map_or_else(|| format!("Application {number}"), str::to_owned);
            if are_several {
                found.place = format!("{} ({name})", found.place);
            }
            found.alternatives.clone_from(&own);
            found
        };
        all.into_iter().zip(1..).map(tell_apart).collect()
    }

    /// Reads one source of an Application.
    fn source(self, path: &[Key<'static>], element: &Element) -> Option<Installer<'a>> {
        let (document, checkout) = (self.document, self.checkout);
        let (_, spec) = &application(document)?;
        let read = |path: &[Key<'_>]| element.fill(get(&document.value, path));
        let source = &read(path);
        let (helm, directory) = (&source["helm"], source["path"].as_str().unwrap_or_default());
        let url = source["repoURL"].as_str().unwrap_or_default();
        let local = checkout.find_file(&format!("{directory}/Chart.yaml"), Path::new(""));
        // Argo CD ignores the text if there is an object.
        let is_text = !str_of(&helm["values"]).trim().is_empty() && helm["valuesObject"].is_null();
        let inline = || {
            let parsed = is_text.then(|| serde_saphyr::from_str(str_of(&helm["values"])).ok());
            parsed
                .flatten()
                .unwrap_or_else(|| helm["valuesObject"].clone())
        };
        let mut defaults = None;
        let chart = match (source["chart"].as_str(), local) {
            (Some(name), _) => Chart::named(name)
                .map(|it| it.with_version(str_of(&source["targetRevision"])))
                .or_else(|| guess_chart(&inline())),
            _ if url.starts_with("oci://") => Chart::named(url),
            _ if is_upstream(url) && !directory.is_empty() => Some(Chart::upstream()),
            (None, None) if helm.is_object() && !directory.contains(['{', '$']) => {
                defaults = Some(name_defaults(directory));
                guess_chart_elsewhere(directory, &inline())
            }
            (None, file) => Chart::read(checkout, file?.parent()?),
        }?;
        let own = read(&below(&spec[..spec.len() - 1], "metadata.name"));
        let destination = &read(&below(spec, "destination"));
        let namespace = destination["namespace"].as_str();
        let inside = chart.directory.clone();
        let found = self.install(chart, path);
        let mut found = found.named(helm["releaseName"].as_str().or(own.as_str()), namespace);
        for file in texts_of(&helm["valueFiles"]) {
            match (file.split_once('/'), &inside) {
                // The root of another source, or of this one.
                (Some((root, rest)), _) if root.starts_with('$') || root.is_empty() => {
                    found.add_file(checkout, rest, Path::new(""));
                }
                (_, Some(directory)) => found.add_file(checkout, file, directory),
                _ if file.contains("://") => found.unread.push(file.to_owned()),
                // A file of a chart that is elsewhere.
                _ => {}
            }
        }
        if helm["ignoreMissingValueFiles"] == true {
            found.unread.clear();
        }
        found.unread.extend(defaults);
        let field = if is_text { "values" } else { "valuesObject" };
        found.add(document, below(&below(path, "helm"), field));
        for list in ["helm.parameters", "helm.fileParameters"] {
            found.add_parameters(checkout, document, &below(path, list), inside.as_deref());
        }
        found.environments = name_generated(document).filter(|_| !element.is_known);
        let cluster = destination["name"].as_str();
        found.context = cluster
            .or(destination["server"].as_str())
            .filter(|_| !is_in_cluster(destination))
            .map(str::to_owned);
        Some(found)
    }

    /// Reads an item of `helmCharts`.
    fn kustomize(self, path: &Route) -> Option<Installer<'a>> {
        let (item, checkout) = (get(&self.document.value, path), self.checkout);
        let name = item["name"].as_str()?;
        let directory = self.document.directory();
        let home = self.document.value["helmGlobals"]["chartHome"].as_str();
        let local = normalize(&directory.join(home.unwrap_or("charts")).join(name));
        let local = Chart::read(checkout, &local).filter(|_| item["repo"].is_null());
        let chart = local.or_else(|| Chart::named(name))?;
        let found = self.install(chart.with_version(str_of(&item["version"])), path);
        let namespace = self.namespace(&item["namespace"]);
        let mut found = found.named(item["releaseName"].as_str(), namespace);
        if let Some(file) = item["valuesFile"].as_str() {
            found.add_file(checkout, file, directory);
        }
        let files = found.layers.len();
        found.add(self.document, below(path, "valuesInline"));
        if found.layers.len() > files && item["valuesMerge"] == "merge" {
            found.layers.rotate_right(1);
        } else if found.layers.len() > files && item["valuesMerge"] == "replace" {
            found.layers.drain(..files);
        }
        for file in texts_of(&item["additionalValuesFiles"]) {
            found.add_file(checkout, file, directory);
        }
        Some(found)
    }

    /// Reads an item of the `releases` of helmfile.
    fn helmfile(self, path: &Route) -> Option<Installer<'a>> {
        let (item, checkout) = (get(&self.document.value, path), self.checkout);
        let chart = Chart::find(checkout, item["chart"].as_str()?, self.document.directory())?;
        let found = self.install(chart.with_version(str_of(&item["version"])), path);
        let mut found = found.named(item["name"].as_str(), item["namespace"].as_str());
        let (document, directory) = (self.document, self.document.directory());
        (found.rank, found.tool) = (Rank::Declared, Some(Tool::Helmfile));
        let lists =
            ["valuesTemplate", "values"].map(|it| list_paths(&document.value, &below(path, it)));
        for values in lists.concat() {
            let Some(file) = get(&document.value, &values).as_str() else {
                found.add(document, values);
                continue;
            };
            let file = replace_matches(
                r"(?:\{\{`)?\{\{ *\.Release\.Name *\}\}(?:`\}\})?",
                file,
                str_of(&item["name"]),
            );
            found.add_file(checkout, &file, directory);
        }
        found.has_secrets |= !item["secrets"].is_null();
        found
            .unread
            .extend(texts_of(&item["secrets"]).map(str::to_owned));
        let given = |all: &Value| {
            let own = items_of(&all["releases"]).find(|it| it["name"] == item["name"])?;
            Some([own["values"].clone(), own["set"].clone()])
        };
        let gives_values = |it: &Value| {
            let template = &document.value["templates"][str_of(&it["template"])];
            template.is_null()
                || fields_of(template).any(|it| matches("^(values|set|secrets|inherit)", it.0))
        };
        if document.has_condition_on(given)
            || item["values"].is_string()
            || items_of(&item["inherit"]).any(gives_values)
        {
            let place = &found.place;
            found.unread.push(format!(
                "those that {place} has from a template or a condition"
            ));
        }
        for list in ["set", "setString", "setTemplate"] {
            found.add_parameters(checkout, document, &below(path, list), Some(directory));
        }
        found.environments = helmfile::name_environments(checkout, &document.file);
        (item["installed"] != false).then_some(found)
    }

    /// Reads a `HelmChart` of k3s or RKE2. That of Flux has no values.
    fn helm_chart(self) -> Option<Installer<'a>> {
        let (document, spec) = (self.document, &self.document.value["spec"]);
        let chart =
            Chart::named(spec["chart"].as_str()?).filter(|_| spec["sourceRef"].is_null())?;
        let chart = chart.with_version(str_of(&spec["version"]));
        let namespace = self.namespace(&spec["targetNamespace"]);
        let found = self.install(chart, &["kind".into()]);
        let mut found = found.named(Some(document.name()), namespace);
        found.add(document, keys("spec.valuesContent"));
        for config in self.checkout.named("HelmChartConfig", document.name()) {
            found.add(config, keys("spec.valuesContent"));
        }
        let secrets = items_of(&spec["valuesSecrets"]);
        found
            .unread
            .extend(secrets.map(|it| format!("Secret {}", str_of(&it["name"]))));
        // Only a text can stand there.
        found.empty = None;
        for (name, value) in fields_of(&spec["set"]) {
            found.set(name, &to_text(value), &document.place_of(&keys("spec.set")));
        }
        Some(found)
    }

    /// Reads a chart that depends on the server's. Any values beside it may be given to it.
    fn chart(self) -> Option<Installer<'a>> {
        let (checkout, directory) = (self.checkout, self.document.directory());
        let chart = Chart::read(checkout, directory).filter(|it| it.key.is_some())?;
        let mut found = self.install(chart, &["name".into()]);
        found.rank = Rank::Chart;
        let is_beside = |it: &&Document| {
            let name = it.file.strip_prefix(directory).map(Path::to_string_lossy);
            name.is_ok_and(|it| {
                it.contains("values") && it != "values.yaml" && !it.starts_with("charts/")
            })
        };
        let mut files = checkout.documents.iter().filter(is_beside).collect_vec();
        for base in app_of_apps::list_bases(checkout, directory, &files) {
            found.add(base, Vec::new());
            files.retain(|it| it.file != base.file);
        }
        if files.len() < 2 {
            found.environments = app_of_apps::name_environments(checkout);
        }
        found.add_overlays(files);
        Some(found)
    }
}

/// Names the values of a chart that baoctl cannot see. They may have a seal or another data directory.
fn name_defaults(path: &str) -> String {
    format!("the defaults of the chart {path}, which is in another repository")
}

/// Recognises a chart in another Git repository. One with OpenBao's name may only depend on that.
fn guess_chart_elsewhere(path: &str, values: &Value) -> Option<Chart> {
    let guessed = guess_chart(values);
    let wrapper = guessed.clone().filter(|it| it.key.is_some());
    wrapper.or_else(|| Chart::named(path)).or(guessed)
}

/// Recognises a chart with a name of its own by its values: it is a copy, or depends on the server's.
fn guess_chart(values: &Value) -> Option<Chart> {
    let chart = Chart::upstream();
    if find_config(&values["server"]).is_some() {
        return Some(chart);
    }
    let is_dependency = values[&chart.name]["server"].is_object();
    let key = Some(chart.name.clone());
    is_dependency.then_some(Chart { key, ..chart })
}
