//! The clusters and environments that read a file, as far as the repository shows them.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use itertools::Itertools;
use serde_json::Value;

use super::applied::{Appliers, is_kustomization, map_appliers};
use super::checkout::Checkout;
use super::choice::list_installers;
use super::cluster::find_environment;
use super::document::Document;
use super::generators::name_generated;
use super::installer::Installer;
use super::neighbours::{Neighbour, list_neighbours, name_near};
use super::values::Values;
use crate::{Release, Result};
use baoctl_platform::chart::change::find_config;

/// The fields by which two objects apply the same files to different places.
const DESTINATION: [&str; 6] = [
    "/spec/destination",
    "/spec/kubeConfig",
    "/spec/targetNamespace",
    "/namespace",
    "/namePrefix",
    "/nameSuffix",
];

/// A cluster or an environment.
#[derive(Clone)]
struct Reader {
    /// Its directory, or the file that declares it.
    path: PathBuf,
    name: String,
    /// True for several, of which the release's may be one.
    is_group: bool,
}

impl Reader {
    fn new(path: &Path, name: String) -> Self {
        Self {
            path: path.to_owned(),
            name,
            is_group: false,
        }
    }

    fn group(path: &Path, name: String) -> Self {
        Self {
            is_group: true,
            ..Self::new(path, name)
        }
    }

    /// Returns what tells it from others. An environment may have several directories of one name.
    fn id(&self) -> &str {
        match self.path.file_name().and_then(|it| it.to_str()) {
            Some(name) if self.is_environment() => name,
            _ => &self.name,
        }
    }

    fn is_environment(&self) -> bool {
        find_environment(&self.path.join("_")) == Some(&self.path)
    }
}

/// The objects that apply each file, in all clusters.
pub struct Readers<'a> {
    found: &'a Values<'a>,
    pub(super) appliers: Appliers<'a>,
    installers: Vec<Installer<'a>>,
    whole: &'a Checkout,
    neighbours: OnceCell<Vec<Neighbour>>,
}

/// Reads the files of all clusters; `None` if the checkout of the values has them.
pub fn open_whole(found: &Values<'_>) -> Result<Option<Checkout>> {
    let release = Release {
        cluster: None,
        context: String::new(),
        ..found.release.clone()
    };
    let is_partial = !found.checkout.clusters.others.is_empty();
    is_partial
        .then(|| Checkout::open(found.checkout.root(), &release))
        .transpose()
}

impl<'a> Readers<'a> {
    /// Follows each kustomization, Kustomization and Application of the whole repository.
    pub fn new(found: &'a Values<'a>, checkout: &'a Checkout) -> Self {
        Self {
            found,
            appliers: map_appliers(checkout),
            installers: list_installers(checkout, found.release),
            whole: checkout,
            neighbours: OnceCell::new(),
        }
    }

    /// Names the readers of each file, unless only the release's cluster reads it.
    ///
    /// True with the names if that cluster is surely none of them.
    pub fn name_others<'f>(
        &self,
        files: impl Iterator<Item = &'f PathBuf>,
    ) -> BTreeMap<PathBuf, (String, bool)> {
        let found = self.found;
        let of_release = self.climb(&found.installer.file, true, &mut Vec::new());
        let name = |file: &PathBuf| {
            let all = if *file == found.location.document.file {
                self.list_of_values()
            } else {
                self.climb(file, false, &mut Vec::new())
            };
            Some((file.clone(), self.describe(all, &of_release)?))
        };
        files.filter_map(name).collect()
    }

    /// Names the environments with other values, which may share a file that belongs to none of them.
    ///
    /// A script or the operator may choose among them, so no object shows that they read it.
    pub fn name_possible(&self, file: &Path) -> Option<String> {
        let (found, own) = (self.found, &self.found.location.document.file);
        if file == own {
            // A file without a configuration may lie above the one that has it.
            find_config(&found.location.content["server"])?;
            let above = found
                .list_siblings()
                .filter(|it| find_config(&it.1).is_none());
            let names = above.map(|it| it.0).join(", ");
            return (!names.is_empty()).then(|| format!("the environments of {names}"));
        }
        let readers = self.climb(file, false, &mut Vec::new());
        if found.checkout.clusters.is_own(file)
            || find_environment(file).is_some()
            || readers.iter().any(Reader::is_environment)
        {
            return None;
        }
        let mut all = self.installers.iter();
        let installer = all.find(|it| it.place == found.installer.place)?;
        let overlays = installer
            .overlays
            .iter()
            .map(|it| it.document.file.as_path());
        let files = overlays.chain(installer.alternatives.iter().map(Path::new));
        let (chosen, mut others): (Vec<&Path>, Vec<&Path>) =
            files.unique().partition(|it| it == own);
        others.retain(|it| !found.others().any(|given| given.document.file == *it));
        let shared = own.ancestors().find(|it| file.starts_with(it))?;
        match others
            .iter()
            .filter(|it| it.starts_with(shared))
            .map(|it| it.display())
            .join(", ")
        {
            _ if chosen.is_empty() => None,
            _ if others.is_empty() => installer.environments.clone(),
            names => (!names.is_empty()).then(|| format!("the environments of {names}")),
        }
    }

    /// Names the servers of other clusters that may have a file's client too.
    pub fn name_neighbours(&self, file: &Path) -> Option<String> {
        let (found, whole) = (self.found, self.whole);
        (file != found.location.document.file).then_some(())?;
        let all = self
            .neighbours
            .get_or_init(|| list_neighbours(found, whole));
        name_near(found, whole, all, &self.appliers, file)
    }

    /// Lists the readers of the release's values: those of each installer that takes them.
    fn list_of_values(&self) -> Vec<Reader> {
        let (found, place) = (self.found, self.found.location.place());
        let file = &found.location.document.file;
        let takes_them = |it: &Installer<'_>| {
            it.rank.is_sure()
                && it
                    .layers
                    .iter()
                    .any(|it| it.document.file == *file && it.place() == place)
                || it.place == found.installer.place && !found.is_overlay()
        };
        let all = self.installers.iter().cloned();
        let branches = all
            .filter(takes_them)
            .unique_by(Installer::identify)
            .map(|it| {
                let mut above = self.climb(&it.file, true, &mut Vec::new());
                above.extend(it.environments.map(|name| Reader::group(&it.file, name)));
                (Reader::new(&it.file, it.place), above)
            });
        let mut all = join_branches(branches.collect(), true);
        // A patch, or the `ConfigMap` of one environment, counts where it is applied itself.
        if all.is_empty() || found.is_overlay() && self.appliers.contains_key(file) {
            all = self.climb(file, true, &mut Vec::new());
        }
        let entry = &found.installer.file;
        let is_own_entry = found.is_set_by_hand()
            && self.is_applied(entry)
            && found.alternatives.iter().any(|it| Path::new(it) == entry);
        if all.len() == 1 && !found.is_overlay() && !is_own_entry && !found.alternatives.is_empty()
        {
            let name = format!("the environments of {}", found.alternatives.join(", "));
            return vec![Reader::group(file, name)];
        }
        all
    }

    /// Names values of one environment that were chosen only because they have a configuration.
    pub fn doubt_choice(&self) -> Option<String> {
        let (found, file) = (self.found, &self.found.location.document.file);
        let mut all = found.alternatives.clone();
        if all.is_empty() {
            all.extend(
                self.climb(&found.installer.file, true, &mut Vec::new())
                    .into_iter()
                    .map(|it| it.name),
            );
        }
        all.extend(
            found
                .installer
                .environments
                .clone()
                .filter(|_| all.len() == 1),
        );
        let is_chosen = found
            .installer
            .overlays
            .iter()
            .any(|it| it.is(&found.location));
        (is_chosen && !self.is_applied(file) && all.len() > 1).then(|| format!(
            "{} is for one of several environments ({}), and baoctl cannot tell that it is this one: name its directory or file with --cluster-dir",
            file.display(),
            all.join(", ")
        ))
    }

    fn describe(&self, mut all: Vec<Reader>, of_release: &[Reader]) -> Option<(String, bool)> {
        let join = |all: &[Reader]| all.iter().map(|it| &it.name).join(", ");
        if all.iter().any(|it| it.is_group) {
            all.retain(|it| it.is_group || it.is_environment());
            return Some((join(&all), false));
        }
        if let [only] = &all[..] {
            let is_apart =
                |it: &Reader| it.path.parent() == only.path.parent() && it.id() != only.id();
            let is_other =
                only.is_environment() && !self.is_own(only) && of_release.iter().all(is_apart);
            return is_other.then(|| (join(&all), true));
        }
        let is_known = all.iter().filter(|it| self.is_own(it)).count() == 1;
        all.retain(|it| !is_known || !self.is_own(it));
        Some((join(&all), is_known))
    }

    /// True for a file that the release's cluster is known to read.
    fn is_applied(&self, file: &Path) -> bool {
        self.found.checkout.clusters.is_own(file)
            || self
                .found
                .applied
                .as_ref()
                .is_some_and(|it| it.contains(file))
    }

    fn is_own(&self, reader: &Reader) -> bool {
        let found = self.found;
        let mut applied = found.applied.iter().flatten();
        applied.any(|it| it.parent() == Some(&reader.path))
            || found.checkout.clusters.own.as_ref().is_some_and(|own| {
                reader.path.starts_with(own)
                    || reader.is_environment() && own.iter().any(|it| it == reader.id())
            })
    }

    /// Follows what applies a file up to where nothing does. `below` has the files on the way.
    ///
    /// With `is_release`, two namespaces of one cluster are two readers.
    fn climb(&self, file: &Path, is_release: bool, below: &mut Vec<PathBuf>) -> Vec<Reader> {
        below.push(file.to_owned());
        let mut appliers = self.appliers.get(file).cloned().unwrap_or_default();
        // Flux and Argo CD often apply their own objects.
        appliers.retain(|it| !below.contains(&it.file));
        let destination =
            |it: &&Document| DESTINATION.map(|at| it.value.pointer(at).map(Value::to_string));
        let are_apart = appliers
            .iter()
            .map(|it| (is_kustomization(it), it.kind()))
            .all_equal()
            && (!appliers.iter().map(destination).all_equal()
                || appliers.iter().all(|it| is_kustomization(it)));
        let is_remote = |it: &&Document| {
            it.kind() == "Application" || it.value["spec"]["kubeConfig"].is_object()
        };
        let are_apart = are_apart && (is_release || appliers.iter().any(is_remote));
        let branches = appliers.iter().map(|it| {
            let mut above = self.climb(&it.file, is_release, below);
            above.extend(name_generated(it).map(|name| Reader::group(&it.file, name)));
            (Reader::new(&it.file, it.place(0)), above)
        });
        let mut all = join_branches(branches.collect(), are_apart);
        below.pop();
        if all.is_empty() {
            let directory = file.parent().filter(|it| *it != Path::new(""));
            let path = find_environment(file).or(directory).unwrap_or(file);
            all.push(Reader::new(path, path.display().to_string()));
        }
        all
    }
}

/// Joins the readers above several objects. Objects that `are_apart` below one reader are readers themselves.
fn join_branches(branches: Vec<(Reader, Vec<Reader>)>, are_apart: bool) -> Vec<Reader> {
    let (own, above): (Vec<Reader>, Vec<Vec<Reader>>) = branches.into_iter().unzip();
    let above: Vec<Reader> = above
        .into_iter()
        .flatten()
        .unique_by(|it| it.id().to_owned())
        .collect();
    if are_apart && above.len() < own.len() {
        own
    } else {
        above
    }
}
