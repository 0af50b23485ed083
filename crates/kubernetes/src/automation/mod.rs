//! Automation that acts on the release, and Jobs that a run repeats.

pub(super) mod backup_jobs;
mod fetched;
mod jobs;
mod marks;
pub(super) mod owners;
mod reinstallers;
mod schedule;
mod schedule_objects;
mod source;
mod suspend;
