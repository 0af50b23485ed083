//! Servers of other clusters that have the release's address, and may share its clients.

use std::path::{Path, PathBuf};

use itertools::Itertools;

use super::applied::Appliers;
use super::checkout::Checkout;
use super::choice::{is_for_development, is_of_tests, list_installers, makes_server};
use super::installer::{Installer, Rank};
use super::values::Values;
use super::{programs, scripted};
use crate::text::shell::matches;
use baoctl_platform::chart::change::is_on;

/// The installer of such a server.
pub struct Neighbour {
    file: PathBuf,
    place: String,
}

/// Lists what installs such a server without Raft and without the changed values, by whatever tool.
pub fn list_neighbours(found: &Values<'_>, whole: &Checkout) -> Vec<Neighbour> {
    let mut all = list_installers(whole, found.release);
    all.extend(scripted::find_all(whole));
    all.extend(programs::find_all(whole));
    // Of several readings of a file, the surest counts.
    let best: Vec<(PathBuf, Rank)> = all.iter().map(|it| (it.file.clone(), it.rank)).collect();
    all.retain(|it| {
        best.iter()
            .all(|(file, rank)| *file != it.file || *rank >= it.rank)
    });
    let own = &found.location.document.file;
    all.retain(|it| {
        let values = it.merge(it.overlays.iter());
        let may_have_raft = || {
            whole
                .read(&it.file)
                .is_some_and(|it| matches(r"\braft\b", &it))
        };
        (it.rank.is_sure() || it.rank == Rank::Programmed && !may_have_raft())
            && it.installs(found.release)
            && it.file != found.installer.file
            && it.locations().all(|it| it.document.file != *own)
            && makes_server(&values)
            && !is_on(&values["server"]["ha"]["enabled"])
            && !is_for_development(it)
            && !is_of_tests(&it.file)
    });
    let describe = |Installer { file, place, .. }| Neighbour { file, place };
    all.into_iter().map(describe).collect()
}

/// Names the neighbours that lie closer than the release to a file, or to something that applies it.
pub fn name_near(
    found: &Values<'_>,
    whole: &Checkout,
    neighbours: &[Neighbour],
    appliers: &Appliers<'_>,
    file: &Path,
) -> Option<String> {
    neighbours.first()?;
    let (mut users, mut next) = (vec![file.to_owned()], 0);
    while let Some(user) = users.get(next) {
        let above = appliers
            .get(user)
            .into_iter()
            .flatten()
            .map(|it| it.file.clone());
        let above: Vec<PathBuf> = above.unique().filter(|it| !users.contains(it)).collect();
        users.extend(above);
        next += 1;
    }
    // A program or a script applies it by its path, or by that of its directory.
    let paths = file
        .ancestors()
        .take(2)
        .filter_map(Path::to_str)
        .filter(|it| !it.is_empty());
    for path in paths {
        let pattern = format!(r#"(?m)["' /]{}/?(?:["' ]|$)"#, regex::escape(path));
        let has_path = |it: &PathBuf| whole.read(it).is_some_and(|it| matches(&pattern, &it));
        users.extend(whole.other_files_with(path).into_iter().filter(has_path));
    }
    let shared =
        |one: &Path, other: &Path| one.iter().zip(other).take_while(|it| it.0 == it.1).count();
    let own = [&found.installer.file, &found.location.document.file];
    let names = neighbours.iter().filter_map(|other| {
        let is_near = |it: &&PathBuf| {
            own.iter()
                .all(|own| shared(it, &other.file) > shared(it, own))
        };
        Some(match users.iter().find(is_near)? {
            user if user == file || *user == other.file => format!("the server of {}", other.place),
            user => format!("the server of {} (by {})", other.place, user.display()),
        })
    });
    Some(names.unique().join(", ")).filter(|it| !it.is_empty())
}
