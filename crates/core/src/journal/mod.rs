//! The append-only journal of a run, from which its state is derived.
//!
//! An intent is on disk before each effect, and its result after it. There is no other checkpoint.
//!
//! `docs/journal-format.md` describes the file.

mod armed;
mod clock;
mod copy;
mod error;
mod file;
mod kept_writes;
mod line;
mod lock;
mod record;
mod scan;
mod state;

pub use armed::Armed;
pub use copy::{JournalCopy, JournalCopyError, parse_copy, restore_from_copy};
pub use error::{Error, Result};
pub use file::{Journal, read, records};
pub use kept_writes::KEEP_WRITES;
pub use lock::{Holder, is_locked, user_and_host};
pub use record::{
    ActionId, CLEANUP, FORMAT, Header, KEEP_SNAPSHOT, LAND, LostWrites, Mark, RETURN_TO_SOURCE,
    Record, RunbookText, millis,
};
pub use state::{ActionKey, ActionResult, ActionState, Fact, OrderError, Phase, Span, State};
