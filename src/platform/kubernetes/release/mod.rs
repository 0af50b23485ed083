//! The release: what it consists of, and the drivers that switch it between storages.

pub mod ca_bundles;
pub mod change;
pub mod chart_object;
pub mod driver;
pub mod dry_run;
pub mod find;
pub mod helm;
pub mod helm_driver;
pub mod helm_release;
pub mod helm_rollback;
pub mod isolation;
pub mod layout;
pub mod manifests;
pub mod manual;
pub mod objects;
pub mod patch;
pub mod pods;
pub mod post_render;
pub mod record;
pub mod revisions;
pub mod routes;
pub mod spec;
pub mod switch;
pub mod target;
pub mod target_path;
