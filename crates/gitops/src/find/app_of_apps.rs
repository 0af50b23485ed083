//! The installers that a template makes of the entries in a list of applications.

use std::path::Path;

use itertools::Itertools;

use super::app_list::{AppList, list_entries};
use super::chart::Chart;
use super::checkout::Checkout;
use super::document::{Document, normalize};
use super::installer::{Installer, Rank};
use super::location::{Location, MODES};
use super::prefer;
use crate::Release;
use crate::text::shell::matches;
use crate::text::value::{fields_of, texts_of, walk};
use crate::text::yaml::{Key, get};

/// The usual names of a file of values that each environment gets.
const BASE: &str = r"(?:^|[-_.])(?:base|common|shared|global)[-_.]";

/// The keys under which an entry has the values of its chart.
const VALUES: &str = "^(?:values|valuesObject|helmValues)$";

/// Finds the lists whose entry for OpenBao sets the mode, and so overrides the values in its chart.
pub fn find_all<'a>(checkout: &'a Checkout, release: &Release) -> Vec<Installer<'a>> {
    let mut found = Vec::new();
    for list in &AppList::find_all(checkout) {
        let wrapper = find_wrapper(checkout, list).unwrap_or_else(|| Chart {
            key: Some(Chart::upstream().name),
            ..Chart::upstream()
        });
        for chart in [Chart::upstream(), wrapper] {
            found.extend(
                Entries {
                    checkout,
                    release,
                    list,
                    chart,
                }
                .join(),
            );
        }
    }
    found
}

/// Lists the values that entries give the installer's chart, and that are missing, encrypted or computed.
pub fn list_unread(
    checkout: &Checkout,
    release: &Release,
    installer: &Installer<'_>,
) -> Vec<String> {
    let mut unread = Vec::new();
    if installer.rank.is_sure() && installer.rank != Rank::Templated {
        return unread;
    }
    for list in &AppList::find_all(checkout) {
        let entries = Entries {
            checkout,
            release,
            list,
            chart: installer.chart.clone(),
        };
        let own = list.find_own(checkout);
        let (base, others) = entries.read_list(own.as_deref());
        unread.extend(base.into_iter().chain(others).flat_map(|it| it.unread));
    }
    unread
}

/// Finds the chart of the repository that an entry names, and that depends on the server's.
fn find_wrapper(checkout: &Checkout, list: &AppList<'_>) -> Option<Chart> {
    let (mut paths, name) = (Vec::new(), Chart::upstream().name);
    for file in list.files() {
        for entry in list_entries(file).iter().map(|it| get(&file.value, it)) {
            let source = entry
                .get("source")
                .filter(|it| it.is_object())
                .unwrap_or(entry);
            paths.extend(source["path"].as_str().map(|it| normalize(Path::new(it))));
        }
    }
    if paths.is_empty() {
        paths.push(name.into());
    }
    let charts = checkout
        .documents
        .iter()
        .filter(|it| it.file.ends_with("Chart.yaml"));
    let named = charts
        .map(Document::directory)
        .filter(|it| paths.iter().any(|path| it.ends_with(path)));
    named
        .filter_map(|it| Chart::read(checkout, it))
        .filter(|it| it.key.is_some())
        .exactly_one()
        .ok()
}

/// The entries of one list, read as those of one chart.
struct Entries<'a, 'b> {
    checkout: &'a Checkout,
    release: &'b Release,
    list: &'b AppList<'a>,
    chart: Chart,
}

impl<'a> Entries<'a, '_> {
    /// Joins them. Those of other environments do not count once the release's is known.
    fn join(&self) -> Option<Installer<'a>> {
        let (list, own) = (self.list, self.list.find_own(self.checkout));
        let files = own.as_ref().unwrap_or(&list.environments);
        let (mut sure, mut possible) = self.read_list(own.as_deref());
        sure.retain(has_values);
        possible.retain(has_values);
        if sure.iter().filter(|it| sets_mode(it)).count() > 1 {
            possible.append(&mut sure);
        }
        if let ([_], [only]) = (&files[..], &possible[..])
            && sets_mode(only)
            && (sure.is_empty() || own.is_some())
        {
            sure.append(&mut possible);
        }
        sure.iter().chain(&possible).find(|it| sets_mode(it))?;
        let top = sure.last().or(possible.first())?;
        let mut found = Installer::new(
            self.checkout,
            self.chart.clone(),
            &top.file,
            top.place.clone(),
        );
        let places = sure
            .last()
            .into_iter()
            .chain(&possible)
            .map(|it| &it.place)
            .join(" or ");
        found.unread.push(format!(
            "those that a template adds to this cluster's entry, at {places}"
        ));
        for entry in sure {
            found.layers.extend(entry.layers);
            found.overlays.extend(entry.overlays);
            found.parameters.extend(entry.parameters);
            found.unread.extend(entry.unread);
        }
        for entry in possible {
            found.overlays.extend(entry.locations().cloned());
            found.possible_parameters.extend(entry.parameters);
            found.unread.extend(entry.unread);
        }
        found.rank = Rank::Templated;
        found.alternatives = self.list_alternatives();
        found.environments = list.name_destinations();
        Some(found)
    }

    /// Names each environment by the file that sets the mode for it alone, or else by its list.
    fn list_alternatives(&self) -> Vec<String> {
        let entries = self
            .list
            .files()
            .flat_map(|it| self.read_file(it, None))
            .filter(has_values)
            .collect_vec();
        let find_deciding = |reader: &str| {
            let (own, others): (Vec<_>, Vec<_>) =
                entries.iter().partition(|it| it.file == Path::new(reader));
            let deciding = own.first()?.locations().rfind(|it| it.sets_mode())?;
            let is_shared = others
                .iter()
                .flat_map(|it| it.locations())
                .any(|it| it.is(deciding))
                || self
                    .chart
                    .directory
                    .as_ref()
                    .is_some_and(|it| it.join("values.yaml") == deciding.document.file);
            (!is_shared).then(|| deciding.document.file.display().to_string())
        };
        self.list
            .list_readers()
            .into_iter()
            .map(|it| find_deciding(&it).unwrap_or(it))
            .collect()
    }

    /// Reads the entries of the base, and those of the release's files or else of each environment.
    fn read_list(&self, own: Option<&[&'a Document]>) -> (Vec<Installer<'a>>, Vec<Installer<'a>>) {
        let above = own.into_iter().flatten().copied().exactly_one().ok();
        let (base, files) = (self.list.base, own.unwrap_or(&self.list.environments));
        (
            base.iter()
                .flat_map(|it| self.read_file(it, above))
                .collect(),
            files
                .iter()
                .flat_map(|it| self.read_file(it, None))
                .collect(),
        )
    }

    /// Reads the entries of a file. The file `above` is laid over it.
    fn read_file(&self, file: &'a Document, above: Option<&Document>) -> Vec<Installer<'a>> {
        let mut paths = list_entries(file);
        // An environment can switch an entry of the base on.
        let is_base = self.list.base.is_some_and(|it| it.file == file.file);
        paths.retain(|it| is_base || get(&file.value, it)["enabled"] != false);
        prefer(&mut paths, |it| get(&file.value, it)["enabled"] != false);
        prefer(&mut paths, |it| {
            let entry = get(&file.value, it);
            [entry, &entry["destination"]]
                .iter()
                .any(|it| it["namespace"] == self.release.namespace)
        });
        paths
            .into_iter()
            .map(|it| self.read(file, it, above))
            .collect()
    }

    /// Reads the files, the values and the parameters of an entry, in the order in which Argo CD gives them.
    fn read(
        &self,
        file: &'a Document,
        mut path: Vec<Key<'a>>,
        above: Option<&Document>,
    ) -> Installer<'a> {
        let checkout = self.checkout;
        let mut found = Installer::new(
            checkout,
            self.chart.clone(),
            &file.file,
            file.place_of(&path),
        );
        found.layers.clear();
        let from = self.chart.directory.as_deref().unwrap_or(file.directory());
        // Helm merges only mappings.
        let is_replaced = |path: &[Key<'_>]| {
            let mut over =
                (1..=path.len()).filter_map(|end| Some(get(&above?.value, &path[..end])));
            over.any(|it| it.is_array() || it.is_string())
        };
        let mut inline: Vec<Location<'a>> = Vec::new();
        walk(get(&file.value, &path), &mut path, &mut |path, entry| {
            for (field, value) in fields_of(entry) {
                let at = [path, &[field.as_str().into()]].concat();
                match field.as_str() {
                    _ if is_replaced(&at) => {}
                    "valueFiles" | "valuesFiles" => {
                        texts_of(value).for_each(|it| found.add_file(checkout, it, from));
                    }
                    "parameters" | "helmParameters" => {
                        found.add_parameters(checkout, file, &at, None);
                    }
                    name if name == "valuesObject"
                        || self.list.has_template && matches(VALUES, name) =>
                    {
                        inline.extend(found.locate(file, at));
                    }
                    _ => {}
                }
            }
        });
        found.layers.extend(inline);
        for locations in [&mut found.layers, &mut found.overlays] {
            locations.retain(|it| it.content["server"].is_object());
        }
        if let Some(own) = found
            .layers
            .last()
            .filter(|it| it.document.file == file.file)
        {
            found.place = own.place();
        }
        found
    }
}

/// True if an entry gives the server values that baoctl can read.
fn has_values(entry: &Installer<'_>) -> bool {
    entry.locations().next().is_some() || entry.has_parameter("server.")
}

fn sets_mode(entry: &Installer<'_>) -> bool {
    entry.locations().any(Location::sets_mode)
        || MODES
            .iter()
            .any(|it| entry.has_parameter(&format!("server.{it}.")))
}

/// Names the environments of the lists that have OpenBao, if one list has several.
pub fn name_environments(checkout: &Checkout) -> Option<String> {
    let lists = AppList::find_all(checkout);
    let shared = lists
        .iter()
        .map(AppList::list_readers)
        .filter(|it| it.len() > 1);
    match shared.flatten().unique().join(", ") {
        names if names.is_empty() => lists.iter().find_map(AppList::name_destinations),
        names => Some(format!("the environments of {names}")),
    }
}

/// Returns those files beside a chart that lie below the file of each environment, in their order.
///
/// Lists of `valueFiles` show that. Without one, the name of a file does.
pub fn list_bases<'a>(
    checkout: &Checkout,
    directory: &Path,
    files: &[&'a Document],
) -> Vec<&'a Document> {
    if files.is_empty() {
        return Vec::new();
    }
    let find = |name: &str| {
        files
            .iter()
            .copied()
            .find(|it| it.file == directory.join(name))
    };
    let mut lists: Vec<Vec<&str>> = Vec::new();
    for document in checkout.documents.iter().filter(|it| it.kind().is_empty()) {
        walk(&document.value, &mut Vec::new(), &mut |_, it| {
            let own = ["valueFiles", "valuesFiles"].map(|key| texts_of(&it[key]).collect_vec());
            lists.extend(
                own.into_iter()
                    .filter(|it| it.len() > 1 && it.iter().any(|it| find(it).is_some())),
            );
        });
    }
    let Some(first) = lists.first() else {
        let is_base = |it: &&Document| {
            matches(
                BASE,
                &it.file.file_name().unwrap_or_default().to_string_lossy(),
            )
        };
        return files.iter().copied().filter(is_base).collect();
    };
    let shared = first[..first.len() - 1]
        .iter()
        .take_while(|name| lists.iter().all(|it| it.contains(name)));
    shared.filter_map(|it| find(it)).collect()
}
