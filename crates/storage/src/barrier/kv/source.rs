//! The encrypted entries of a snapshot, a data directory or an archive.

use crate::barrier::offline::Result;
use crate::input::Input;

impl Input {
    /// Calls `each` with the key and the value of the wanted entries, until it fails.
    ///
    /// `wants` also gets directories, which end with a slash. Once it refuses the top one, which is
    /// the empty string, the rest of a snapshot is neither read nor verified.
    pub(super) fn select(
        &self,
        wants: &dyn Fn(&str) -> bool,
        each: &mut dyn FnMut(&str, &[u8]) -> Result<()>,
    ) -> Result<()> {
        let mut outcome = Ok(());
        match self {
            Self::Snapshot(found) => {
                let mut reader = found.read()?;
                while wants("")
                    && let Some((key, value)) = reader.next_entry()?
                {
                    if wants(key) {
                        each(key, value)?;
                    }
                }
            }
            Self::Data(copy) => copy.select(wants, &mut |key, value| {
                if outcome.is_ok() {
                    outcome = each(key, value);
                }
                Ok(())
            })?,
        }
        outcome
    }
}
