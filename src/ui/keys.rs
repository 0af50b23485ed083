//! Reads keys at the terminal, until the question is withdrawn.

use console::{Key, Term};
use rustix::event::{PollFd, PollFlags, Timespec, poll};
use rustix::termios::{LocalModes, OptionalActions, tcgetattr, tcsetattr};
use tokio_util::sync::CancellationToken;

use super::Sink;
use baoctl_core::event::Answer;

/// The time between two looks at whether the question still stands.
const PAUSE: Timespec = Timespec {
    tv_sec: 0,
    tv_nsec: 100_000_000,
};

/// The keys of the terminal, until the token is cancelled. The caller restores its settings.
pub(super) struct Keys(pub(super) CancellationToken);

impl Keys {
    /// Waits for a key. Returns `None` when the terminal is gone or the question is withdrawn.
    pub(super) fn next(&self) -> Option<Key> {
        let stdin = std::io::stdin();
        read_single_keys();
        loop {
            let mut stdin = [PollFd::new(&stdin, PollFlags::IN)];
            let ready = poll(&mut stdin, Some(&PAUSE));
            if self.0.is_cancelled() {
                return None;
            }
            match ready {
                Ok(0) | Err(rustix::io::Errno::INTR) => {}
                Ok(_) => return Term::stderr().read_key_raw().ok(),
                Err(_) => return None,
            }
        }
    }

    /// Shows `label`, reads a line and shows it.
    ///
    /// Ctrl-C interrupts. Ctrl-D on an empty line, Escape and a terminal that is gone decline.
    pub(super) fn read_line(&self, label: &str, out: &Sink) -> Result<String, Answer> {
        // Before the label appears: a Ctrl-C that follows it at once must be a key, and no signal.
        read_single_keys();
        out.write(label);
        let mut line = String::new();
        let end = loop {
            match self.next() {
                Some(Key::Enter) => break Ok(line),
                Some(Key::Backspace) => {
                    if let Some(c) = line.pop() {
                        erase(out, c.encode_utf8(&mut [0; 4]));
                    }
                }
                // Ctrl-U clears the line.
                Some(Key::Char('\u{15}')) => erase(out, &std::mem::take(&mut line)),
                Some(Key::Char('\u{4}')) if line.is_empty() => break Err(Answer::Declined),
                Some(Key::Char(c)) if !c.is_control() => {
                    line.push(c);
                    out.write(c.encode_utf8(&mut [0; 4]));
                }
                Some(Key::CtrlC) => break Err(Answer::Interrupted),
                Some(Key::Escape) | None => break Err(Answer::Declined),
                Some(_) => {}
            }
        };
        out.write_line("");
        end
    }
}

/// Lets the terminal pass each key on at once, and not show it. The caller restores its settings.
pub(super) fn read_single_keys() {
    let stdin = std::io::stdin();
    if let Ok(mut settings) = tcgetattr(&stdin) {
        let cooked = LocalModes::ICANON | LocalModes::ECHO | LocalModes::ISIG;
        settings.local_modes.remove(cooked);
        let _ = tcsetattr(&stdin, OptionalActions::Now, &settings);
    }
}

fn erase(out: &Sink, text: &str) {
    out.write(&"\u{8} \u{8}".repeat(console::measure_text_width(text)));
}
