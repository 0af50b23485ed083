//! The lines that a guide prints, so that a test runs those very lines.

/// The image of a release, as the guides name it.
pub const IMAGE: &str = "ghcr.io/OWNER/baoctl:VERSION";

const CONTAINERS: &str = include_str!("../../../docs/guide/migrate-in-a-container.md");

/// Returns the blocks of code under a heading of the guide for containers.
#[track_caller]
pub fn list_blocks(heading: &str) -> Vec<&'static str> {
    let (_, rest) = CONTAINERS.split_once(&format!("\n## {heading}\n")).unwrap();
    let section = rest.split("\n## ").next().unwrap();
    let blocks = section.split("```").skip(1).step_by(2);
    blocks.map(|it| it.split_once('\n').unwrap().1).collect()
}
