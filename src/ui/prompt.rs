//! Asks the operator at the terminal.

use std::io::IsTerminal;

use console::Key;
use rustix::termios::{
    self, LocalModes, OptionalActions, QueueSelector, SpecialCodeIndex, Termios,
};
use secrecy::{ExposeSecret, SecretString};
use tokio_util::sync::CancellationToken;
use zeroize::Zeroizing;

use super::keys::{Keys, read_single_keys};
use super::line::{Line, Text, write_lines};
use super::print::stderr_width;
use super::screen::Screen;
use super::sink::Sink;
use super::text;
use super::theme::{Role, Theme, describe_impact};
use baoctl_core::event::{Answer, ApprovedBy, Confirmation, Question};

/// Wrong answers after which a question is declined.
const MAX_ATTEMPTS: usize = 3;
const ESCAPE: u8 = 0x1b;

/// Asks at the terminal, on stderr.
///
/// Consequences come before the question, and moving lines are hidden while it stands. Ctrl-D,
/// Escape and a lost terminal decline. Dropping a question withdraws it.
#[derive(Clone)]
pub struct Prompt {
    /// Its moving lines are hidden while a question stands.
    pub(super) screen: Option<Screen>,
    out: Sink,
    pub(super) theme: Theme,
}

impl Default for Prompt {
    fn default() -> Self {
        Self::new()
    }
}

impl Prompt {
    /// Creates a prompt.
    #[must_use]
    pub fn new() -> Self {
        Self {
            screen: None,
            out: Sink::stderr(),
            theme: Theme::detect(console::Term::stderr().is_term()),
        }
    }

    /// Writes to `out` instead of stderr.
    #[must_use]
    pub fn with_output(self, out: Sink, theme: Theme) -> Self {
        Self { out, theme, ..self }
    }

    /// Asks for a secret without showing it. Returns `None` without a terminal or without input.
    pub async fn secret(&self, label: &str) -> Option<SecretString> {
        let typed = self.read_secret(label).await;
        typed.filter(|it| !it.expose_secret().is_empty())
    }

    /// Asks for a secret, which may be empty. Returns `None` after Escape or Ctrl-D.
    pub(crate) async fn read_secret(&self, label: &str) -> Option<SecretString> {
        let label = text::clean_line(label);
        if !std::io::stdin().is_terminal() {
            let line = format!("{label} is needed, and there is no terminal to type it");
            self.out.write_line(&line);
            return None;
        }
        self.at_terminal(move |_, _| {
            let (stdin, terminal) = (std::io::stdin(), console::Term::stderr());
            let mut settings = termios::tcgetattr(&stdin)
                .ok()
                .filter(|_| terminal.is_term())?;
            // Before the label appears: a program that types at once must not be shown or discarded.
            settings.local_modes.remove(LocalModes::ECHO);
            // Escape then ends the line too.
            settings.special_codes[SpecialCodeIndex::VEOL] = ESCAPE;
            termios::tcsetattr(&stdin, OptionalActions::Flush, &settings).ok()?;
            terminal.write_str(&format!("{label}: ")).ok()?;
            // A terminal gives one line for each read, of at most this size.
            let mut line = Zeroizing::new([0; 4096]);
            let length = rustix::io::retry_on_intr(|| rustix::io::read(&stdin, &mut line[..]));
            // More lines of a paste must not reach the shell.
            let _ = termios::tcflush(&stdin, QueueSelector::IFlush);
            let _ = terminal.clear_line();
            let typed = str::from_utf8(&line[..length.ok()?]).ok()?;
            let typed = typed.strip_suffix('\n')?.trim_end_matches('\r');
            Some(SecretString::from(typed))
        })
        .await
        .flatten()
    }

    /// Shows a question with its consequences.
    pub fn show(&self, question: &Question) {
        let (word, role) = describe_impact(question.impact);
        let title = Text::new(Role::Strong, &question.step).and(role, format!("  {word}"));
        let mut lines = vec![
            Line::for_terminal_only(Text::new(Role::Accent, "? "), title).after_gap(),
            Line::for_terminal_only("  ", question.text.as_str()),
        ];
        let lead = Text::new(role, self.theme.symbol("    • ", "    * "));
        let consequence = |line: &String| Line::for_terminal_only(lead.clone(), line.as_str());
        lines.extend(question.consequences.iter().map(consequence));
        if let Some(since) = self.screen.as_ref().and_then(Screen::outage_since) {
            let seconds = text::format_seconds(since.elapsed().as_secs_f64());
            let text = format!("the outage has lasted {seconds} so far");
            let lead = Text::new(Role::Alarm, self.theme.symbol("    ● ", "    * "));
            lines.push(Line::for_terminal_only(lead, Text::new(Role::Alarm, text)));
        }
        self.write(&lines);
    }

    /// Shows an answer that was not typed here. Its question is repeated if it was not shown.
    pub fn show_answer(&self, question: Option<&str>, answer: &str) {
        let _paused = self.screen.as_ref().map(Screen::pause);
        let line = match question {
            Some(question) => {
                Line::for_terminal_only(format!("  {question}: "), answer).unwrapped()
            }
            None => Line::for_terminal_only(Text::new(Role::Warn, "  ! "), answer),
        };
        self.write(&[line]);
    }

    /// Shows a question and reads the answer.
    pub async fn ask(&self, question: &Question) -> Answer {
        let _paused = self.screen.as_ref().map(Screen::pause);
        self.show(question);
        let confirmation = question.confirmation.clone();
        let ask = move |prompt: &Self, keys: &Keys| match &confirmation {
            Confirmation::YesNo | Confirmation::InPerson => prompt.ask_yes_no(keys),
            Confirmation::TypeName(name) => prompt.ask_name(keys, name),
        };
        let answer = self.at_terminal(ask).await.unwrap_or(Err(Answer::Declined));
        if answer == Err(Answer::Declined) {
            self.write_refusal("not confirmed");
        }
        answer.err().unwrap_or(Answer::Approved(ApprovedBy::Person))
    }

    /// Offers choices by a key each. Ctrl-C is the first one, any other key is none.
    pub async fn choose(&self, title: &str, choices: &[(char, String)]) -> Option<char> {
        let _paused = self.screen.as_ref().map(Screen::pause);
        let (title, choices) = (title.to_owned(), choices.to_vec());
        let pressed = self.at_terminal(move |prompt, keys| {
            // Before the choices appear, as for a line.
            read_single_keys();
            prompt.show_choices(&title, &choices);
            let mut known = choices.iter().map(|(key, _)| *key);
            match keys.next() {
                Some(Key::CtrlC) => known.next(),
                Some(Key::Char(key)) => known.find(|it| *it == key),
                _ => None,
            }
        });
        pressed.await.flatten()
    }

    fn show_choices(&self, title: &str, choices: &[(char, String)]) {
        let lead = Text::new(Role::Accent, "? ");
        let mut lines = vec![Line::for_terminal_only(lead, title).after_gap()];
        lines.extend(choices.iter().map(|(key, text)| {
            let lead = Text::new(Role::Strong, format!("    {key}  "));
            Line::for_terminal_only(lead, text.as_str())
        }));
        self.write(&lines);
    }

    fn write(&self, lines: &[Line]) {
        write_lines(lines, &self.out, self.theme, stderr_width());
    }

    fn write_refusal(&self, text: impl Into<Text>) {
        let lead = Text::new(Role::Bad, format!("  {} ", self.theme.cross()));
        self.write(&[Line::for_terminal_only(lead, text)]);
    }

    /// Runs `ask` on its own thread: a runtime that shuts down does not wait for it.
    pub(super) async fn at_terminal<T: Send + 'static>(
        &self,
        ask: impl FnOnce(&Self, &Keys) -> T + Send + 'static,
    ) -> Option<T> {
        let _settings = TerminalSettings(termios::tcgetattr(std::io::stdin()).ok());
        let keys = Keys(CancellationToken::new());
        let _cancelled_when_dropped = keys.0.clone().drop_guard();
        let (send, receive) = tokio::sync::oneshot::channel();
        let prompt = self.clone();
        let thread = std::thread::Builder::new().name("prompt".to_owned());
        let answer = move || drop(send.send(ask(&prompt, &keys)));
        thread.spawn(answer).ok()?;
        receive.await.ok()
    }

    /// Succeeds for a yes.
    fn ask_yes_no(&self, keys: &Keys) -> Result<(), Answer> {
        let question = format!("  Continue? {} ", self.theme.paint(Role::Dim, "[y/N]"));
        for _ in 0..MAX_ATTEMPTS {
            let line = keys.read_line(&question, &self.out)?;
            match line.trim().to_ascii_lowercase().as_str() {
                "y" | "yes" => return Ok(()),
                "" | "n" | "no" => break,
                _ => self.out.write_line("  Type y or n."),
            }
        }
        Err(Answer::Declined)
    }

    /// Succeeds if the name is typed.
    fn ask_name(&self, keys: &Keys, name: &str) -> Result<(), Answer> {
        let shown = text::clean_line(name);
        let painted = self.theme.paint(Role::Strong, &shown);
        let question = format!("  Type {painted} to confirm: ");
        for left in (0..MAX_ATTEMPTS).rev() {
            let attempts = if left == 1 { "attempt" } else { "attempts" };
            match keys.read_line(&question, &self.out)?.trim() {
                line if line == name => return Ok(()),
                line if left == 0 || line.is_empty() => break,
                _ => self.write_refusal(format!(
                    "that is not {shown}; {left} {attempts} left, Enter alone declines"
                )),
            }
        }
        Err(Answer::Declined)
    }
}

/// Settings of the terminal, restored when dropped.
///
/// Reading keys or a secret changes them until something is typed. A signal may end the question
/// before that, and the operator's shell would no longer show what is typed.
struct TerminalSettings(Option<Termios>);

impl Drop for TerminalSettings {
    fn drop(&mut self) {
        if let Some(settings) = &self.0 {
            let _ = termios::tcsetattr(std::io::stdin(), OptionalActions::Now, settings);
        }
    }
}
