//! Finds the release in a checkout: its files, its cluster, what installs it, and its values.

pub mod ansible;
pub mod app_list;
pub mod app_of_apps;
pub mod applied;
pub mod chart;
pub mod checkout;
pub mod choice;
pub mod cluster;
pub mod declared;
pub mod document;
pub mod fleet;
pub mod foreign;
pub mod generators;
pub mod helmfile;
pub mod installer;
pub mod live;
mod load;
pub mod location;
pub mod namespaces;
mod neighbours;
pub mod programs;
pub mod readers;
pub mod scripted;
pub mod terraform;
pub mod tool;
pub mod unapplied;
pub mod values;
pub mod variables;

/// Keeps only the preferred candidates, if there are any.
pub fn prefer<T>(candidates: &mut Vec<T>, is_preferred: impl Fn(&T) -> bool) {
    if candidates.iter().any(&is_preferred) {
        candidates.retain(is_preferred);
    }
}
