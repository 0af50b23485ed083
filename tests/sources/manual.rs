//! The manual: its index, and the commands that it prints.

use std::fs;
use std::path::Path;
use std::process::Command;

use baoctl::cli::check_command_line;
use baoctl_testkit::guide::list_shell_lines;
use regex::Regex;

/// Returns the path and the text of each Markdown file that these patterns of Git match.
fn read_pages(patterns: &[&str]) -> Vec<(String, String)> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let mut git = Command::new("git");
    let listed = git
        .arg("ls-files")
        .args(patterns)
        .current_dir(root)
        .output();
    let listed = String::from_utf8(listed.unwrap().stdout).unwrap();
    let read = |path: &str| {
        (
            path.to_owned(),
            fs::read_to_string(root.join(path)).unwrap(),
        )
    };
    listed.lines().map(read).collect()
}

#[test]
fn each_page_is_in_the_index() {
    let index = include_str!("../../docs/SUMMARY.md");
    for (path, _) in read_pages(&["docs/*.md", ":!docs/SUMMARY.md"]) {
        let link = format!("({})", path.strip_prefix("docs/").unwrap());
        assert!(index.contains(&link), "docs/SUMMARY.md lacks {path}");
    }
}

#[test]
fn each_command_in_the_manual_is_one_of_the_parser() {
    // A command ends at a comment, a pipe or a redirection.
    let command = Regex::new(r"^(?:sudo (?:--\S+ )?)?(baoctl .*?)(?: +[#|>] .*)?$").unwrap();
    let word = Regex::new(r#"<\(.*\)|"[^"]*"|\S+"#).unwrap();
    let mut count = 0;
    for (path, text) in read_pages(&["README.md", "docs/*.md"]) {
        for line in list_shell_lines(&text) {
            let Some(found) = command.captures(&line) else {
                continue;
            };
            let words = word.find_iter(&found[1]);
            let words = words.map(|it| it.as_str().replace("VERSION", "2.7.2"));
            if let Err(error) = check_command_line(&words.collect::<Vec<_>>()) {
                // The help and the version end the parser too, but are no failures.
                assert!(!error.use_stderr(), "{path}: {line}\n{error}");
            }
            count += 1;
        }
    }
    assert!(count > 100, "{count}");
}

#[test]
fn pages_for_users_name_no_commit_and_no_test() {
    let index = include_str!("../../docs/SUMMARY.md");
    let (for_users, _) = index.split_once("# For contributors").unwrap();
    let is_for_users = |path: &str| {
        let page = path.strip_prefix("docs/");
        page.is_none_or(|it| for_users.contains(&format!("({it})")))
    };
    let sources = read_pages(&["*.rs"]).into_iter().map(|it| it.1);
    let sources: String = sources.collect();
    // A hyphen follows in the id of a cluster or a run.
    let commit = Regex::new(r"(?:^|[\s`(+])([0-9a-f]{7,40})(?:$|[\s`).,])").unwrap();
    let is_id = |it: &&str| it.contains(char::is_alphabetic) && it.contains(char::is_numeric);
    let sentence = Regex::new(r"\b[a-z0-9]+(?:_[a-z0-9]+){3,}\b").unwrap();
    let find = |text: &str| {
        let commits = commit.captures_iter(text).map(|it| it.extract::<1>().1[0]);
        let names = sentence.find_iter(text).map(|it| it.as_str());
        let tests = names.filter(|it| sources.contains(&format!("fn {it}()")));
        Vec::from_iter(commits.filter(is_id).chain(tests)).join(" ")
    };
    let planted = "Since 565e4f8, see `each_page_is_in_the_index`.";
    assert_eq!(find(planted), "565e4f8 each_page_is_in_the_index");
    for (path, text) in read_pages(&["README.md", "docs/*.md"]) {
        assert!(
            !is_for_users(&path) || find(&text).is_empty(),
            "{path}: {}",
            find(&text)
        );
    }
}
