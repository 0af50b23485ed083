//! The directory of the release's cluster, in a repository with several.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use itertools::Itertools;

use crate::text::shell::matches;
use crate::{Release, Result, ensure};

/// Directories beside those of clusters that have what clusters share.
const SHARED: [&str; 8] = [
    "base",
    "bases",
    "common",
    "shared",
    "default",
    "defaults",
    "components",
    "modules",
];

/// The names of directories that have one for each cluster or environment.
const PARENTS: [&str; 7] = [
    "clusters",
    "envs",
    "environments",
    "overlays",
    "sites",
    "stages",
    "profiles",
];

/// Returns the directory of the cluster or environment that has a file, if its path shows one.
pub fn find_environment(file: &Path) -> Option<&Path> {
    let is_it =
        |it: &&Path| !has_name(it, &SHARED) && it.parent().is_some_and(|it| has_name(it, &PARENTS));
    file.ancestors().skip(1).filter(is_it).last()
}

/// The directories of a repository with several clusters.
#[derive(Debug, Clone, Default)]
pub struct Clusters {
    /// That of the release, if it is known.
    pub own: Option<PathBuf>,
    /// Those of the others.
    pub others: Vec<PathBuf>,
}

impl Clusters {
    /// Finds the directory that the release names, or that has the name of its context.
    pub fn find(root: &Path, files: &[&Path], release: &Release) -> Result<Self> {
        let given = release.cluster.as_ref().map(|it| relative(root, files, it));
        let is_yaml = |it: &&Path| matches(r"\.(ya?ml|gotmpl)$", &it.to_string_lossy());
        let files = &files.iter().copied().filter(is_yaml).collect_vec();
        let own = match given {
            Some(given) => Some(given?),
            None => named_after(files, &release.context),
        };
        let Some(own) = own else {
            return Ok(Self::default());
        };
        // Directories beside it with files of the same names are other clusters.
        let parent = own.parent().unwrap_or(Path::new(""));
        let below = |directory: &Path| -> BTreeSet<PathBuf> {
            let inside = files.iter().flat_map(|it| it.strip_prefix(directory));
            inside.map(Path::to_owned).collect()
        };
        let files_of_own = below(&own);
        let beside = files.iter().filter_map(|it| {
            let (first, _) = it.strip_prefix(parent).ok()?.components().next_tuple()?;
            Some(parent.join(first))
        });
        let beside: BTreeSet<PathBuf> = beside.filter(|it| *it != own).collect();
        let is_cluster =
            |it: &PathBuf| !has_name(it, &SHARED) && !below(it).is_disjoint(&files_of_own);
        let others = beside.into_iter().filter(is_cluster).collect();
        Ok(Self {
            own: Some(own),
            others,
        })
    }

    /// True for a file that belongs to another cluster.
    pub fn is_of_other(&self, file: &Path) -> bool {
        let names: Vec<_> = self.others.iter().filter_map(|it| it.file_name()).collect();
        let directories = file.parent().into_iter().flat_map(Path::iter);
        directories.into_iter().any(|it| names.contains(&it))
    }

    /// True for a file in the directory of the release's cluster.
    pub fn is_own(&self, file: &Path) -> bool {
        self.own.as_ref().is_some_and(|it| file.starts_with(it))
    }
}

fn has_name(path: &Path, names: &[&str]) -> bool {
    let name = path.file_name().and_then(|it| it.to_str());
    name.is_some_and(|name| names.contains(&name))
}

/// Returns a directory of the checkout as its files are named.
fn relative(root: &Path, files: &[&Path], given: &Path) -> Result<PathBuf> {
    let absolute = std::path::absolute(root).unwrap_or_default();
    let within = given.strip_prefix(root).or(given.strip_prefix(absolute));
    let given = within.unwrap_or(given);
    let directory: PathBuf = given.iter().filter(|it| *it != ".").collect();
    ensure!(
        files.iter().any(|it| it.starts_with(&directory)),
        "--cluster-dir {}: the repository has no such directory",
        given.display()
    );
    Ok(directory)
}

/// Returns the only directory whose name is a word of the context.
fn named_after(files: &[&Path], context: &str) -> Option<PathBuf> {
    let is_word = |it: char| it.is_ascii_alphanumeric() || it == '-';
    let words: Vec<&str> = context.split(|it| !is_word(it)).collect();
    let directories = files.iter().flat_map(|it| it.ancestors().skip(1));
    let found = directories.filter(|it| has_name(it, &words)).unique();
    found.exactly_one().ok().map(Path::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn find(files: &[&str], cluster: Option<&str>, context: &str) -> Result<Clusters> {
        let files: Vec<&Path> = files.iter().map(Path::new).collect();
        let release = Release {
            name: "openbao".to_owned(),
            namespace: "vault".to_owned(),
            replicas: 3,
            max_entry_size: None,
            version: None,
            cluster: cluster.map(PathBuf::from),
            context: context.to_owned(),
        };
        Clusters::find(Path::new("/repo"), &files, &release)
    }

    #[test]
    fn directories_with_the_same_files_are_other_clusters() {
        let files = [
            "clusters/prod/variables.yaml",
            "clusters/stage/variables.yaml",
            "clusters/base/variables.yaml",
            "clusters/docs/notes.yaml",
        ];
        for (cluster, context) in [(Some("./clusters/prod"), ""), (None, "admin@prod")] {
            let found = find(&files, cluster, context).unwrap();
            assert_eq!(found.own.as_deref(), Some(Path::new("clusters/prod")));
            assert_eq!(found.others, [PathBuf::from("clusters/stage")]);
        }
        assert!(find(&files, None, "other").unwrap().own.is_none());
        let error = find(&files, Some("clusters/prdo"), "")
            .unwrap_err()
            .to_string();
        assert!(error.contains("no such directory"), "{error}");
    }
}
