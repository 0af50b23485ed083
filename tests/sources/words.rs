//! One word for one thing: the vocabulary of `CONTRIBUTING.md`.

use std::fs;
use std::path::Path;
use std::process::Command;

/// Replaced words, each with the one to use. Those that also have another, honest use are not here.
const REPLACED: [(&str, &str); 22] = [
    ("actors", "automation"),
    ("anew", "again"),
    ("anybody", "say who"),
    ("begun", "started"),
    ("file tree", "data directory"),
    ("folder", "directory"),
    ("forecast", "estimate"),
    ("goes on", "resumes, or continues"),
    ("going on", "resuming, or continuing"),
    ("is told", "say who reads what, and where"),
    ("left to you", "manual step"),
    ("mirror", "journal copy"),
    ("nobody", "say who"),
    ("parked", "stashed"),
    ("parking", "stashing"),
    ("somebody", "say who"),
    ("take back", "undo, or roll back"),
    ("taken back", "undone, or rolled back"),
    ("throwaway", "temporary"),
    ("tombstone", "migration lock"),
    ("way back", "rollback"),
    ("whoever", "say who"),
];

/// The words of a text in lower case, each with its line from 1; identifiers are taken apart.
fn words(text: &str) -> Vec<(usize, String)> {
    let mut words = Vec::new();
    for (line, text) in (1..).zip(text.lines()) {
        let mut word = String::new();
        for character in text.chars().chain([' ']) {
            let is_hump = character.is_uppercase() && word.ends_with(char::is_lowercase);
            if (is_hump || !character.is_alphanumeric()) && !word.is_empty() {
                words.push((line, std::mem::take(&mut word).to_lowercase()));
            }
            word.extend(Some(character).filter(|it| it.is_alphanumeric()));
        }
    }
    words
}

/// Lists replaced words in a text as `line: word: use other`.
fn findings(text: &str) -> Vec<String> {
    let words = words(text);
    let mut findings = Vec::new();
    for (replaced, instead) in REPLACED {
        let length = replaced.split(' ').count();
        for found in words.windows(length) {
            if found.iter().map(|(_, word)| word).eq(replaced.split(' ')) {
                findings.push(format!("{}: `{replaced}`: use {instead}", found[0].0));
            }
        }
    }
    findings
}

#[test]
fn replaced_words_are_not_used() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let listed = Command::new("git")
        .arg("ls-files")
        .current_dir(root)
        .output();
    let listed = String::from_utf8(listed.unwrap().stdout).unwrap();
    let exempt = [
        "CONTRIBUTING.md",
        "Cargo.lock",
        "tests/sources/words.rs",
        "crates/core/src/earlier.rs",
        "tests/runbook/earlier.rs",
    ];
    let mut read = 0;
    let mut found = Vec::new();
    for path in listed.lines().filter(|it| !exempt.contains(it)) {
        let Ok(text) = fs::read_to_string(root.join(path)) else {
            continue;
        };
        read += 1;
        found.extend(findings(&text).iter().map(|it| format!("{path}:{it}")));
    }
    assert!(read > 300, "only {read} files were found");
    assert!(found.is_empty(), "{}", found.join("\n"));
}

#[test]
fn replaced_words_are_found_in_names_and_across_lines() {
    let text = "fn forecastOutage() {}\n/// There is a way\n/// back.\nfn take_back() {}";
    assert_eq!(
        findings(text),
        [
            "1: `forecast`: use estimate",
            "4: `take back`: use undo, or roll back",
            "2: `way back`: use rollback",
        ]
    );
}
