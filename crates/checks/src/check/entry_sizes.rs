//! Checks that large values can be written again on Raft, also after they have grown.

use indicatif::HumanBytes;

use super::Findings;
use crate::context::{Context, Result};
use baoctl_core::model::counted;
use baoctl_storage::key::MAX_ENTRY_BYTES;

const ID: &str = "data-entry-sizes";

/// True if a value takes more than three quarters of a limit.
const fn is_near(bytes: u64, limit: u64) -> bool {
    bytes > limit / 4 * 3
}

/// The values near or over Raft's default limit. File storage has no limit.
#[derive(Default)]
pub(super) struct LargeValues {
    count: u64,
    /// The size and the key of the largest.
    largest: (u64, String),
}

impl LargeValues {
    pub(super) fn add(&mut self, key: &str, bytes: u64) {
        if is_near(bytes, MAX_ENTRY_BYTES) {
            self.count += 1;
            if bytes > self.largest.0 {
                self.largest = (bytes, key.to_owned());
            }
        }
    }

    /// Returns the `max_entry_size` within which each of them can double; `None` if there are none.
    ///
    /// `stays_on_raft` is true if data from Raft goes to a server that has its Raft stanza already.
    /// That keeps a limit which each value fits.
    pub(super) fn find_limit(&self, stays_on_raft: bool) -> Option<u64> {
        let largest = self.largest.0;
        let is_needed = largest > if stays_on_raft { MAX_ENTRY_BYTES } else { 0 };
        is_needed.then(|| (largest * 2).next_power_of_two())
    }

    /// Names the values for which a run sets this limit.
    pub(super) fn check(&self, limit: Option<u64>, findings: &mut Findings) {
        let Some(size) = limit else {
            return findings.pass(ID, "every value fits Raft's entry size");
        };
        let (values, key) = (counted(self.count, "value"), &self.largest.1);
        let found = format!("{values} near or over 1 MiB, for example {key}");
        let hint = format!(
            "baoctl sets max_entry_size = {size} for Raft, so that they can be written again"
        );
        findings.warn(ID, found, hint);
    }

    /// Warns of a value near the limit of a member on Raft.
    pub(super) async fn check_member(
        &self,
        ctx: &Context,
        member: &str,
        findings: &mut Findings,
    ) -> Result<()> {
        let (Some(size), (bytes, key)) = (self.find_limit(false), &self.largest) else {
            return Ok(());
        };
        let limit = ctx.platform.read_entry_limit(member).await?;
        let limit = limit.unwrap_or(MAX_ENTRY_BYTES);
        if is_near(*bytes, limit) {
            let (bytes, limit) = (HumanBytes(*bytes), HumanBytes(limit));
            let found = format!("{key} has {bytes}, and {member} refuses a write over {limit}");
            let hint = format!(
                "write `max_entry_size = \"{size}\"` into the storage stanza of each member, and \
                 restart them one by one"
            );
            findings.warn(ID, found, hint);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_lets_the_largest_value_double() {
        let limits = |bytes| {
            let mut values = LargeValues::default();
            values.add("a", bytes);
            values.add("b", 1000);
            [false, true].map(|it| values.find_limit(it))
        };
        assert_eq!(limits(720_000), [None, None]);
        assert_eq!(limits(1_040_000), [Some(2 << 20), None]);
        assert_eq!(limits(1_060_000), [Some(4 << 20); 2]);
    }
}
