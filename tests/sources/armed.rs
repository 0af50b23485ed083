//! Checks which modules make the token that lets an action act.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::layers::sources;

/// The compiler keeps every other layer from [`Armed::by_record`](baoctl_core::journal::Armed).
#[test]
fn only_the_sample_servers_backups_unseals_and_fences_are_changed_without_a_journal() {
    let mut callers = BTreeSet::new();
    for (name, text) in sources() {
        // Tests may arm themselves: they have nothing to lose.
        if name.ends_with("tests.rs") || name == Path::new("journal/armed.rs") {
            continue;
        }
        let code = text.split("#[cfg(test)]\nmod tests {").next().unwrap();
        // `check` verifies a snapshot as `backup` does, on a scratch server.
        let is_backup =
            name.with_extension("").starts_with("cli/backup") || name.starts_with("cli/check");
        assert!(
            (is_backup || !code.contains("Armed::for_backup"))
                && (name == Path::new("cli/offline.rs") || !code.contains("Armed::for_volume"))
                && (name == Path::new("cli/run/unseal.rs") || !code.contains("Armed::for_unseal")),
            "{}",
            name.display()
        );
        if code.contains("for_own_server") {
            callers.insert(name.parent().unwrap().to_owned());
        }
    }
    assert_eq!(callers, BTreeSet::from([PathBuf::from("local/sample")]));
}
