//! The lines that a guide prints, so that a test runs those very lines.

/// The image of a release, as the guides name it.
pub const IMAGE: &str = "ghcr.io/OWNER/baoctl:VERSION";

const CONTAINERS: &str = include_str!("../../../docs/guide/migrate-in-a-container.md");

/// Returns the lines of a page's shell blocks, with each continued line joined to one.
pub fn list_shell_lines(page: &str) -> Vec<String> {
    let blocks = page.split("```sh\n").skip(1);
    let blocks = blocks.map(|it| it.split("```").next().unwrap().replace("\\\n", ""));
    let text: String = blocks.collect();
    let lines = text.lines().map(str::trim).filter(|it| !it.is_empty());
    lines.map(str::to_owned).collect()
}

/// Returns the lines of a page's shell blocks before its first section.
pub fn list_first_lines(page: &str) -> Vec<String> {
    list_shell_lines(page.split("\n## ").next().unwrap())
}

/// Returns the blocks of code under a heading of the guide for containers.
#[track_caller]
pub fn list_blocks(heading: &str) -> Vec<&'static str> {
    let (_, rest) = CONTAINERS.split_once(&format!("\n## {heading}\n")).unwrap();
    let section = rest.split("\n## ").next().unwrap();
    let blocks = section.split("```").skip(1).step_by(2);
    blocks.map(|it| it.split_once('\n').unwrap().1).collect()
}
