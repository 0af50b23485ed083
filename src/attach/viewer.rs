//! A terminal's side: shows the events of a run, asks its questions and sends requests.

use std::pin::Pin;
use std::process::Child;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use jiff::Timestamp;
use rustix::process::{self, Pid, kill_process};
use tokio::io::{AsyncBufReadExt, AsyncWriteExt, BufReader};
use tokio::net::UnixStream;
use tokio::signal::unix::{Signal, SignalKind, signal};

use super::can_ask;
use super::request::Request;
use crate::ui::{Clock, Output, Prompt, lock};
use baoctl_core::event::{Answer, Event, Level, Observer, Question, TimedEvent};
use baoctl_core::model::Invocation;

/// Silence after which a question is asked: older ones of the same run may be answered already.
const SILENCE: Duration = Duration::from_millis(100);
const SIGINT: i32 = 2;
const SIGTERM: i32 = 15;

/// Shows the events of a run.
pub struct Viewer {
    output: Output,
    prompt: Prompt,
    /// The time of the event that is shown.
    now: Arc<Mutex<Timestamp>>,
    /// The last question, until it is answered.
    question: Option<(u32, Question)>,
    /// True if the question is on the screen.
    is_shown: bool,
    is_terminal: bool,
    /// Flags that name the target of the run.
    flags: String,
}

/// The end of a view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Ended {
    /// The run's process ended with this exit code.
    Exited(u8),
    /// The operator closed the view, and the run continues.
    Detached,
    /// The run's process ended without a word, for example by SIGKILL.
    Lost,
}

type Typed = Pin<Box<dyn Future<Output = Answer>>>;

impl Viewer {
    /// Creates a viewer. `open` opens the output with the clock of the events.
    #[must_use]
    pub fn new(open: impl FnOnce(Clock) -> Output) -> Self {
        let now = Arc::new(Mutex::new(Timestamp::now()));
        let time = now.clone();
        let output = open(Arc::new(move || *lock(&time)));
        Self {
            prompt: output.prompt(),
            output,
            now,
            question: None,
            is_shown: false,
            is_terminal: false,
            flags: String::new(),
        }
    }

    /// Returns a command on the target of the run.
    #[must_use]
    pub fn command(&self, command: &str) -> String {
        Invocation::current().format(command, &self.flags)
    }

    /// Shows an event. A terminal asks a question later, if it is still open then.
    pub(super) fn show(&mut self, event: &TimedEvent) {
        *lock(&self.now) = event.time;
        match &event.event {
            Event::Banner(banner) => self.flags.clone_from(&banner.flags),
            Event::Asked { number, question } => {
                self.question = Some((*number, question.clone()));
                self.is_shown = !self.is_terminal;
                if self.is_shown {
                    self.prompt.show(question);
                }
            }
            Event::Answered {
                number,
                question,
                answer,
            } => {
                let is_open = |(open, _): &mut (u32, _)| Some(*open) == *number;
                let was_shown = self.question.take_if(is_open).is_some() && self.is_shown;
                match number {
                    None => self.prompt.show_answer(Some(question), answer),
                    Some(_) if was_shown => self.prompt.show_answer(None, answer),
                    // It was answered here, or before this terminal attached.
                    Some(_) => {}
                }
            }
            Event::Exited { .. } => return self.output.finish(),
            _ => {}
        }
        self.output.observe(&event.event);
    }

    /// Shows a run until it ends, or until the operator closes the view.
    ///
    /// `started` is the run's process if this command started it: signals are meant for the run then.
    pub async fn follow(
        &mut self,
        stream: std::os::unix::net::UnixStream,
        started: Option<Child>,
    ) -> std::io::Result<Ended> {
        stream.set_nonblocking(true)?;
        let (reader, mut writer) = UnixStream::from_std(stream)?.into_split();
        let mut lines = BufReader::new(reader).lines();
        let mut interrupts = signal(SignalKind::interrupt())?;
        let mut terminations = signal(SignalKind::terminate())?;
        self.is_terminal = can_ask();
        // Until then the terminal's signals reach the run's process as well.
        let mut has_started = started.is_none();
        let mut has_stopped = false;
        let mut typed: Option<Typed> = None;
        loop {
            let is_open = self.question.is_some() && self.is_terminal && typed.is_none();
            let request = tokio::select! {
                line = lines.next_line() => {
                    let Ok(Some(line)) = line else { break };
                    let Ok(event) = serde_json::from_str::<TimedEvent>(&line) else { continue };
                    has_started |= matches!(event.event, Event::Banner(_));
                    if matches!(event.event, Event::Answered { .. } | Event::Exited { .. }) {
                        typed = None;
                    }
                    self.show(&event);
                    match event.event {
                        Event::Exited { code } => return Ok(Ended::Exited(code)),
                        _ => continue,
                    }
                }
                () = tokio::time::sleep(SILENCE), if is_open => {
                    typed = self.ask();
                    continue;
                }
                answer = next_answer(&mut typed) => {
                    typed = None;
                    self.read_answer(answer)
                }
                number = next_signal(&mut interrupts, &mut terminations) => match &started {
                    Some(child) if !has_started => {
                        // Ctrl-C reaches both processes, a termination only this one.
                        if number == SIGTERM {
                            let _ = kill_process(Pid::from_child(child), process::Signal::TERM);
                        }
                        continue;
                    }
                    None if number == SIGTERM || !self.is_terminal => return Ok(self.detach()),
                    _ if number == SIGINT && self.is_terminal => None,
                    _ => Some(Request::Stop { signal: number }),
                },
            };
            let request = match request {
                Some(request) => request,
                None if has_stopped => Request::Stop { signal: SIGINT },
                None => {
                    typed = None;
                    match self.choose().await {
                        Some('s') => Request::Stop { signal: SIGINT },
                        Some('p') => Request::Pause,
                        Some('r') => Request::RollBack,
                        Some('d') => return Ok(self.detach()),
                        _ => continue,
                    }
                }
            };
            has_stopped |= matches!(request, Request::Stop { .. } | Request::RollBack);
            let line = serde_json::to_string(&request).unwrap_or_default();
            // A run that has ended needs no request: its last events follow.
            let _ = writer.write_all(format!("{line}\n").as_bytes()).await;
        }
        self.output.finish();
        let status = started.map(|mut child| child.wait()).transpose()?;
        let code = status.filter(|_| !has_started).and_then(|it| it.code());
        let code = code.and_then(|code| u8::try_from(code).ok());
        Ok(code.map_or(Ended::Lost, Ended::Exited))
    }

    /// Closes the view, and says how to see the run again.
    fn detach(&self) -> Ended {
        self.output.leave_run();
        let attach = self.command("attach");
        self.output.observe(&Event::Note {
            level: Level::Info,
            message: format!("view closed, the run continues: `{attach}`"),
        });
        Ended::Detached
    }

    /// Shows the open question and reads the answer.
    fn ask(&mut self) -> Option<Typed> {
        let (_, question) = self.question.clone()?;
        self.is_shown = true;
        let prompt = self.prompt.clone();
        Some(Box::pin(async move { prompt.ask(&question).await }))
    }

    /// Returns the request of an answer; `None` is Ctrl-C.
    fn read_answer(&mut self, answer: Answer) -> Option<Request> {
        if answer == Answer::Interrupted {
            return None;
        }
        // This terminal has shown its answer.
        let (number, _) = self.question.take()?;
        let approved = matches!(answer, Answer::Approved(_));
        Some(Request::Answer { number, approved })
    }

    /// Asks what Ctrl-C should do. A second Ctrl-C stops the run.
    async fn choose(&self) -> Option<char> {
        let (resume, attach) = (self.command("resume"), self.command("attach"));
        let stop = format!("stop after the current action; `{resume}` continues");
        let close = format!("close this view; the run continues, and `{attach}` shows it");
        let choices = [
            ('s', stop),
            ('p', "pause before the next step".to_owned()),
            ('r', "roll back this run".to_owned()),
            ('d', close),
        ];
        let title = "the run continues while you choose. Enter: keep watching";
        self.output.set_unseen(true);
        let chosen = self.prompt.choose(title, &choices).await;
        self.output.set_unseen(false);
        chosen
    }
}

async fn next_answer(typed: &mut Option<Typed>) -> Answer {
    match typed {
        Some(typed) => typed.await,
        None => std::future::pending().await,
    }
}

async fn next_signal(interrupts: &mut Signal, terminations: &mut Signal) -> i32 {
    tokio::select! {
        _ = interrupts.recv() => SIGINT,
        _ = terminations.recv() => SIGTERM,
    }
}
