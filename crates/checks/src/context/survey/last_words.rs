//! Finds the lines of a server's log that say why it has ended, or stays sealed.

use itertools::Itertools;

use crate::context::Context;

/// Lines of a log that cover a panic with its stack.
const LOG_LINES: usize = 200;
/// Lines that give no reason: those of the lower levels, as text and as JSON, and those of systemd.
const ROUTINE: [&str; 7] = [
    "[INFO]",
    "[DEBUG]",
    "[TRACE]",
    r#""@level":"info""#,
    r#""@level":"debug""#,
    r#""@level":"trace""#,
    ".service",
];
/// The words of bbolt for a file that is not whole. Sources: its `errors.go`, `db.go` and `page.go`.
const DAMAGE: [&str; 5] = [
    "invalid database",
    "checksum error",
    "file size too small",
    "Page expected to be",
    "failed to get all reachable pages",
];

impl Context {
    /// Returns the last reason in a member's log; empty if it has none.
    pub async fn read_last_words(&self, member: &str) -> String {
        find_last_words(&self.read_log(member, LOG_LINES).await)
    }

    /// Returns the last reason in the scratch node's log, and true if that is a panic.
    pub async fn read_scratch_words(&self) -> (String, bool) {
        let log = self.platform.scratch_log(LOG_LINES).await;
        let words = find_last_words(&log.unwrap_or_default());
        let has_panicked = is_panic(&words);
        (words, has_panicked)
    }

    /// True if a member's server has last ended on damaged Raft files.
    pub async fn has_logged_damage(&self, member: &str) -> bool {
        is_damage(&self.read_last_words(member).await)
    }
}

fn find_last_words(log: &[String]) -> String {
    let is_reason = |it: &&str| !it.is_empty() && !ROUTINE.iter().any(|word| it.contains(word));
    let lines = log.iter().map(|it| it.trim()).filter(is_reason);
    let is_stack = lines
        .clone()
        .next_back()
        .is_some_and(|it| it.contains(".go:"));
    match lines.clone().rfind(|it| is_panic(it)).filter(|_| is_stack) {
        Some(panic) => panic.to_owned(),
        // Some errors have their cause in a line of its own.
        None => lines.tail(2).join(" | "),
    }
}

fn is_panic(line: &str) -> bool {
    line.starts_with("panic: ") || line.starts_with("fatal error: ")
}

/// True if a server's last words blame its Raft files.
fn is_damage(words: &str) -> bool {
    DAMAGE.iter().any(|it| words.contains(it))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_words_of_a_damaged_file_blame_the_store() {
        let find = |log: &str| find_last_words(&log.lines().map(str::to_owned).collect_vec());
        let storage = "error initializing storage of type raft: failed to open bolt file";
        let stack = "goroutine 1 [running]:\n\t/bbolt/page.go:84 +0x1c\n".repeat(40);
        let page = "panic: assertion failed: Page expected to be: 9, but self identifies as 0";
        assert_eq!(find(&format!("{page}\n\n{stack}")), page);
        assert!(is_damage(page));
        assert!(is_damage(&find(&format!(
            "{storage}: invalid database\n10:00 [INFO] proxy environment\n"
        ))));
        for cause in ["timeout", "permission denied"] {
            assert!(!is_damage(&find(&format!("{storage}: {cause}"))));
        }
        let plugins = "Error creating KMS plugin catalog: no such directory";
        let ended = "openbao.service: Main process exited, code=exited, status=1/FAILURE";
        assert_eq!(find(&format!("{plugins}\n{ended}")), plugins);
    }
}
