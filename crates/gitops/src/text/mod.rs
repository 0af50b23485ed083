//! Reads and edits the texts of a repository: YAML, scripts and variables.

pub mod dollar;
pub mod flow;
pub mod shell;
pub mod style;
pub mod template;
pub mod undo;
pub mod value;
pub mod yaml;
