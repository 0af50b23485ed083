//! Output of the program, and its questions to the operator.
//!
//! * **stdout** shows the run: banner, plan, steps, checks, summary. With `--json` it has one JSON
//!   object per line and nothing else.
//! * **stderr** shows questions with their consequences, and why a run failed. So `baoctl … >run.log`
//!   still asks, and still says why it stopped.
//!
//! Write errors are ignored: a closed pipe or a lost SSH session never stops a run.
//!
//! | stdout | flags | form |
//! |---|---|---|
//! | a terminal | | [`Console`] with colours, progress bars and an outage clock. Without `-v`, steps fold to one line |
//! | a pipe, a file, or `TERM=dumb` | | [`Console`] as a log: all lines, each with its time and topic |
//! | anything | `--json` | [`Json`]: one object per line |
//!
//! `NO_COLOR` beats `CLICOLOR_FORCE`, which beats `CLICOLOR=0` and `TERM=dumb`. Symbols are ASCII
//! where the locale is not UTF-8.

pub(crate) mod blocks;
mod changes;
mod console;
mod fold;
mod json;
mod keys;
mod line;
mod live;
mod menu;
mod output;
mod print;
mod progress;
mod prompt;
mod render;
mod screen;
pub(crate) mod sink;
mod stall;
mod summary;
pub(crate) mod text;
pub(crate) mod theme;

pub use self::console::{Console, Destination};
pub use json::Json;
pub use output::{Output, Verbosity};
pub(crate) use print::{is_result_on_terminal, print_json, print_wrapped};
pub use print::{print_error, print_line, print_note, print_text};
pub use progress::Progress;
pub use prompt::Prompt;
pub use screen::Screen;
pub(crate) use sink::lock;
pub use sink::{Clock, Sink, system_clock};
pub use text::format_outage;
pub use theme::Theme;
