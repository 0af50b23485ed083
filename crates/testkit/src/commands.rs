//! Holds that each command of `--help` runs on a platform before a change lands.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

/// Tests that every change must pass, each with the commands that it answers for.
pub type Coverage = &'static [(&'static str, &'static [&'static str])];

thread_local! {
    static SUCCEEDED: RefCell<BTreeSet<String>> = const { RefCell::new(BTreeSet::new()) };
    static KILLED: RefCell<Option<String>> = const { RefCell::new(None) };
}

/// Records a command that has ended well, or that was killed and then resumed. A dry run does not count.
pub fn record(words: &[&str], code: i32) {
    let command = words[0].to_owned();
    let killed = KILLED.replace((code == -1).then(|| command.clone()));
    if code == 0 && !words.contains(&"--dry-run") {
        let resumed = killed.filter(|_| command == "resume");
        SUCCEEDED.with_borrow_mut(|it| it.extend(resumed.into_iter().chain([command])));
    }
}

/// Asserts that this test has run the commands that it answers for.
#[track_caller]
pub fn assert_ran(coverage: Coverage, test: &str) {
    let own = coverage.iter().filter(|it| it.0 == test);
    for command in own.flat_map(|it| it.1) {
        let has_run = SUCCEEDED.with_borrow(|it| it.contains(*command));
        assert!(has_run, "{test} has not run `baoctl {command}`");
    }
}

fn read(program: &Path, args: &[&str]) -> String {
    String::from_utf8(Command::new(program).args(args).output().unwrap().stdout).unwrap()
}

/// Asserts that one of these tests answers for each command that has this flag.
#[track_caller]
pub fn assert_complete(coverage: Coverage, flag: &str, baoctl: &str) {
    let baoctl = Path::new(baoctl);
    let help = read(baoctl, &["--help"]);
    let (listed, _) = help.split_once("\nOptions:").unwrap();
    let listed = listed.lines().filter_map(|it| it.strip_prefix("  "));
    let listed = listed.filter_map(|it| it.split(' ').next().filter(|it| !it.is_empty()));
    let has_flag = |it: &&str| read(baoctl, &[it, "--help"]).contains(&format!(" {flag} <"));
    let offered: BTreeSet<&str> = listed.filter(has_flag).collect();
    let covered = coverage.iter().flat_map(|it| it.1.iter().copied());
    assert_eq!(offered, covered.collect());

    let tests = read(&std::env::current_exe().unwrap(), &["--list"]);
    for (test, _) in coverage {
        assert!(tests.contains(&format!("{test}: test")), "no test {test}");
        assert!(!test.contains("full_"), "{test} is only drawn");
    }
}
