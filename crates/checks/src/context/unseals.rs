//! How often a server on Raft was unsealed. Only its log shows that.
//!
//! A member that joins with shares looks for its data once a second, and then unseals itself
//! without asking if it is still sealed. So shares that arrive in that second unseal it twice. Two
//! loops then wait for leadership, and the idle one takes the message that it is lost. The member
//! stays active beside the new leader, and serves from an old cache. Source: `unsealWithRaft` of
//! OpenBao.

use super::Context;

/// The state of such a member, for the operator.
pub const UNSEALED_TWICE: &str =
    "was unsealed twice as it joined, a race in OpenBao that could make it serve old data later";
/// A member logs a line for each mount at each unseal.
const LOG_LINES: usize = 10_000;
const UNSEALED: &str = "vault is unsealed";

/// The lines of a member's log since it last started Raft, which each proper unseal does.
pub struct RaftLog(Vec<String>);

impl RaftLog {
    fn new(mut lines: Vec<String>) -> Self {
        // An earlier process may have had another `log_level`, or another storage.
        let is_start =
            |it: &String| has_message(it, "creating Raft") || it.ends_with("server configuration:");
        let start = lines.iter().rposition(is_start);
        Self(lines.split_off(start.unwrap_or(0)))
    }

    /// Reads the log. One that cannot be read is empty.
    pub async fn read(ctx: &Context, member: &str) -> Self {
        Self::new(ctx.read_log(member, LOG_LINES).await)
    }

    fn count(&self, message: &str) -> usize {
        self.0.iter().filter(|it| has_message(it, message)).count()
    }

    /// True if the member has taken its shares for a `retry_join`, and will unseal itself.
    pub fn is_joining(&self) -> bool {
        self.count("successfully joined the raft cluster") > 0 && self.count(UNSEALED) == 0
    }

    pub fn is_unsealed_twice(&self) -> bool {
        self.count(UNSEALED) > 1
    }
}

/// True if the server's own message starts like this. An audit log has the text of clients.
pub(super) fn has_message(line: &str, message: &str) -> bool {
    let is_json = line.starts_with('{');
    let own = line.split_once(if is_json { r#""@message":""# } else { ": " });
    own.is_some_and(|it| it.1.starts_with(message))
}

#[cfg(test)]
mod tests {
    use super::*;

    const START: &str = r#"2026-01-01T10:00:00.0Z [INFO]  storage.raft: creating Raft: config="""#;
    const JOIN: &str = "2026-01-01T10:00:00.1Z [INFO]  core: successfully joined the raft cluster";
    const OPEN: &str = "2026-01-01T10:00:01.0Z [INFO]  core: vault is unsealed";
    const JSON: &str = r#"{"@level":"info","@message":"vault is unsealed","@module":"core"}"#;
    const AUDIT: &str = r#"{"type":"request","request":{"path":"core: vault is unsealed"}}"#;

    fn read(lines: &[&str]) -> RaftLog {
        RaftLog::new(lines.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn only_unseals_since_the_last_start_of_raft_count() {
        assert!(read(&[START, JOIN, OPEN, OPEN]).is_unsealed_twice());
        assert!(read(&[JSON, JSON]).is_unsealed_twice());
        assert!(!read(&[START, OPEN, OPEN, START, OPEN]).is_unsealed_twice());
        assert!(!read(&[OPEN, OPEN, "==> OpenBao server configuration:"]).is_unsealed_twice());
        assert!(!read(&[START, OPEN, AUDIT]).is_unsealed_twice());
    }

    #[test]
    fn member_is_joining_until_it_is_unsealed() {
        assert!(read(&[OPEN, START, JOIN]).is_joining());
        assert!(!read(&[START, JOIN, OPEN]).is_joining());
        assert!(!read(&[START]).is_joining());
    }
}
