//! Reads and edits the texts of a repository: YAML, scripts, variables and comments.

pub mod comments;
pub mod dollar;
pub mod enumeration;
pub mod shell;
pub mod style;
pub mod yaml;
