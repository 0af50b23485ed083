//! The run's side: shows its events to terminals, and passes their requests on.

use std::io::{BufRead, BufReader, Write};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};
use std::thread::JoinHandle;
use std::time::Duration;

use async_trait::async_trait;
use tokio::sync::{oneshot, watch};

use super::feed::Feed;
use super::request::Request;
use super::{Viewer, process};
use crate::ui::lock;
use baoctl_core::event::{
    Answer, ApprovedBy, Confirmation, Event, Level, Observer, Operator, Question, TimedEvent,
};
use baoctl_core::files::{self, open_private};
use baoctl_engine::Interrupt;

/// Time that a question waits for a terminal to attach again.
const TERMINAL_LIMIT: Duration = Duration::from_mins(5);

/// The file with the events in the run directory.
const LOG: &str = "log.jsonl";

/// Returns the question that the run in this directory waits for.
#[must_use]
pub fn find_open_question(run_dir: &Path) -> Option<String> {
    let log = BufReader::new(std::fs::File::open(run_dir.join(LOG)).ok()?);
    let mut open = None;
    for line in log.lines().map_while(Result::ok) {
        match serde_json::from_str(&line).map(|it: TimedEvent| it.event) {
            Ok(Event::Asked { question, .. }) => open = Some(question.text),
            Ok(Event::Answered { .. }) => open = None,
            _ => {}
        }
    }
    open
}

/// Keeps the events of a run, shows them to its terminals, and asks there. Clones share it.
#[derive(Clone)]
pub struct Host(Arc<Shared>);

#[derive(Default)]
struct Shared {
    feed: Feed,
    /// The file with the events.
    log: Mutex<Option<std::fs::File>>,
    interrupt: Interrupt,
    /// True if a terminal can answer questions, now or later.
    is_attended: bool,
    questions: Mutex<Questions>,
    /// The threads that write to the terminals.
    terminals: Mutex<Vec<JoinHandle<()>>>,
    /// The number of open terminals of other processes.
    attached: watch::Sender<usize>,
    socket: Mutex<Option<PathBuf>>,
}

/// The open question, and the number of questions so far.
#[derive(Default)]
struct Questions {
    count: u32,
    open: Option<(u32, String, oneshot::Sender<bool>)>,
}

impl Host {
    fn new(is_attended: bool) -> Self {
        Self(Arc::new(Shared {
            is_attended,
            ..Shared::default()
        }))
    }

    /// Shows the run in this process. Questions that no flag answers stay unanswered.
    #[must_use]
    pub fn in_process(mut viewer: Viewer) -> Self {
        let host = Self::new(false);
        let events = host.0.feed.read();
        host.write_on_thread(move || events.for_each(|event| viewer.show(&event)));
        host
    }

    /// Shows the run at a terminal of another process. Questions wait for an answer there.
    pub fn at_terminal(stream: UnixStream) -> std::io::Result<Self> {
        let host = Self::new(true);
        host.add_terminal(stream)?;
        Ok(host)
    }

    /// Writes the events to a file in the run directory, and opens the run to other terminals.
    pub fn open(&self, run_dir: &Path) -> files::Result<()> {
        *lock(&self.0.log) = Some(open_private(&run_dir.join(LOG))?);
        match process::listen(run_dir) {
            Ok((socket, listener)) => {
                *lock(&self.0.socket) = Some(socket);
                let host = self.clone();
                std::thread::spawn(move || {
                    for stream in listener.incoming().flatten() {
                        let _ = host.add_terminal(stream);
                    }
                });
            }
            Err(error) => self.observe(&Event::Note {
                level: Level::Detail,
                message: format!("`baoctl attach` is not possible: {error}"),
            }),
        }
        Ok(())
    }

    /// Returns what stops the run on request.
    #[must_use]
    pub fn interrupt(&self) -> Interrupt {
        self.0.interrupt.clone()
    }

    /// Returns the operator of the run: flags answer first, then a terminal.
    #[must_use]
    pub fn operator(&self, flags: FlagAnswers) -> Arc<dyn Operator> {
        let host = self.clone();
        Arc::new(RemoteOperator { host, flags })
    }

    /// Ends the terminals, with the exit code of the run if it has one, and waits until they have shown everything.
    pub fn finish(&self, exit_code: Option<u8>) {
        if let Some(code) = exit_code {
            self.observe(&Event::Exited { code });
        }
        if let Some(socket) = lock(&self.0.socket).take() {
            let _ = std::fs::remove_file(socket);
        }
        self.0.feed.close();
        for terminal in std::mem::take(&mut *lock(&self.0.terminals)) {
            let _ = terminal.join();
        }
    }

    fn write_on_thread(&self, write: impl FnOnce() + Send + 'static) {
        lock(&self.0.terminals).push(std::thread::spawn(write));
    }

    /// Sends each event to a terminal, and accepts its requests.
    fn add_terminal(&self, stream: UnixStream) -> std::io::Result<()> {
        let requests = BufReader::new(stream.try_clone()?);
        let (events, mut terminal) = (self.0.feed.read(), stream);
        self.write_on_thread(move || {
            for event in events {
                if writeln!(terminal, "{}", event.to_line()).is_err() {
                    break;
                }
            }
            let _ = terminal.shutdown(std::net::Shutdown::Both);
        });
        let host = self.clone();
        host.0.attached.send_modify(|count| *count += 1);
        std::thread::spawn(move || {
            for line in requests.lines().map_while(Result::ok) {
                if let Ok(request) = serde_json::from_str(&line) {
                    host.handle(request);
                }
            }
            host.0.attached.send_modify(|count| *count -= 1);
        });
        Ok(())
    }

    /// Returns once no terminal has been open for five minutes.
    async fn wait_until_abandoned(&self) {
        let mut attached = self.0.attached.subscribe();
        loop {
            let _ = attached.wait_for(|count| *count == 0).await;
            let back = attached.wait_for(|count| *count > 0);
            if tokio::time::timeout(TERMINAL_LIMIT, back).await.is_err() {
                return;
            }
        }
    }

    fn handle(&self, request: Request) {
        match request {
            Request::Answer { number, approved } => {
                let answer = if approved { "yes" } else { "no" };
                if let Some(asked) = self.close_question(number, &format!("answered: {answer}")) {
                    let _ = asked.send(approved);
                }
            }
            Request::Stop { signal } => {
                self.0.interrupt.raise(signal);
                self.note_stop();
            }
            Request::Pause => {
                self.0.interrupt.pause();
                self.note(Level::Warn, "pausing before the next step");
            }
            Request::RollBack => {
                self.0.interrupt.roll_back();
                self.note(Level::Warn, "rolling back after the current action");
            }
        }
    }

    /// Says that the run stops, as the running action may take long.
    pub fn note_stop(&self) {
        if self.0.interrupt.raised(2).is_none() {
            self.note(
                Level::Warn,
                "stopping after the current action. A second signal (Ctrl-C) stops at once; \
                 `baoctl resume` then finds out what was done",
            );
        }
    }

    /// Shows a note among the events.
    pub(crate) fn note(&self, level: Level, message: impl Into<String>) {
        let message = message.into();
        self.observe(&Event::Note { level, message });
    }

    fn open_question(&self, question: &Question) -> (u32, oneshot::Receiver<bool>) {
        let (sender, receiver) = oneshot::channel();
        let mut questions = lock(&self.0.questions);
        questions.count += 1;
        let number = questions.count;
        questions.open = Some((number, question.text.clone(), sender));
        drop(questions);
        let question = question.clone();
        self.observe(&Event::Asked { number, question });
        (number, receiver)
    }

    /// Closes a question if it is still open.
    fn close_question(&self, number: u32, answer: &str) -> Option<oneshot::Sender<bool>> {
        let is_open = |(open, ..): &mut (u32, _, _)| *open == number;
        let (_, question, sender) = lock(&self.0.questions).open.take_if(is_open)?;
        self.observe(&Event::Answered {
            number: Some(number),
            question,
            answer: answer.to_owned(),
        });
        Some(sender)
    }
}

impl Observer for Host {
    fn observe(&self, event: &Event) {
        let Some(event) = self.0.feed.push(event) else {
            return;
        };
        // Output of programs may hold secrets: it is shown and never stored.
        let is_stored = !matches!(event.event, Event::Output { .. } | Event::Exited { .. });
        if is_stored && let Some(log) = &mut *lock(&self.0.log) {
            // A full disk must not end a migration half-way: the journal is what counts.
            let _ = writeln!(log, "{}", event.to_line());
        }
    }
}

/// Answers questions by flags, else at a terminal.
struct RemoteOperator {
    host: Host,
    flags: FlagAnswers,
}

#[async_trait]
impl Operator for RemoteOperator {
    async fn ask(&self, question: &Question) -> Answer {
        if let Some((answer, how)) = self.flags.answer(question) {
            self.host.observe(&Event::Answered {
                number: None,
                question: question.text.clone(),
                answer: how,
            });
            return answer;
        }
        let (number, receiver) = self.host.open_question(question);
        if !self.host.0.is_attended {
            self.host.close_question(number, &explain_flag(question));
            return Answer::Unanswered;
        }
        let _open = OpenQuestion(&self.host, number);
        tokio::select! {
            answer = receiver => match answer {
                Ok(true) => Answer::Approved(ApprovedBy::Person),
                Ok(false) | Err(_) => Answer::Declined,
            },
            () = self.host.wait_until_abandoned() => Answer::Unanswered,
        }
    }

    fn can_wait(&self) -> bool {
        self.host.0.is_attended
    }

    fn wants_rollback_on_failure(&self) -> bool {
        !self.can_wait() && !self.flags.no_rollback
    }
}

/// A question that is withdrawn when dropped: a signal or a time limit ended it.
struct OpenQuestion<'a>(&'a Host, u32);

impl Drop for OpenQuestion<'_> {
    fn drop(&mut self) {
        let Self(host, number) = self;
        host.close_question(*number, "needs no answer any more");
    }
}

/// Flags that answer questions.
#[derive(Debug, Clone, Default)]
pub struct FlagAnswers {
    /// `--yes`: answers y/N questions.
    pub yes: bool,
    /// `--confirm-outage`: answers questions that ask for this name.
    pub confirm_outage: Option<String>,
    /// `--no-rollback`: after a failure in the outage, the run stops as it is.
    pub no_rollback: bool,
}

impl FlagAnswers {
    /// Returns the answer that a flag gives, and says which flag that is.
    #[must_use]
    pub fn answer(&self, question: &Question) -> Option<(Answer, String)> {
        let approved = |flag| Answer::Approved(ApprovedBy::Flag(flag));
        match (&question.confirmation, &self.confirm_outage) {
            (Confirmation::YesNo, _) if self.yes => {
                Some((approved("--yes"), "answered by --yes".to_owned()))
            }
            (Confirmation::TypeName(name), Some(given)) if given == name => {
                let how = format!("confirmed by --confirm-outage {name}");
                Some((approved("--confirm-outage"), how))
            }
            (Confirmation::TypeName(name), Some(given)) => {
                let how =
                    format!("--confirm-outage {given:?} does not match {name:?}: not confirmed");
                Some((Answer::Declined, how))
            }
            _ => None,
        }
    }
}

/// Says how to answer the question without a terminal.
fn explain_flag(question: &Question) -> String {
    let advice = match &question.confirmation {
        Confirmation::YesNo => "pass --yes to answer it".to_owned(),
        Confirmation::InPerson => "a person must answer this".to_owned(),
        Confirmation::TypeName(name) => format!("pass --confirm-outage {name} to answer it"),
    };
    format!("this question needs a terminal; {advice}")
}
