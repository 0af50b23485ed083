//! Numbers the points at which a program can die, and injects faults at some of them.

use std::collections::BTreeMap;
use std::panic::resume_unwind;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use baoctl_engine::Interrupt;
use tokio::time::Instant;

/// A fault at a point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The program dies at once: no code of it runs any more.
    Crash,
    /// This number of signals arrives.
    Signals(u32),
}

/// The lost half of a call.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Loss {
    /// The call never arrives, which the caller cannot know.
    Request,
    /// The call is carried out, but its answer never arrives.
    Answer,
}

/// The panic payload that unwinds a killed program.
pub struct Killed;

/// Receives each call that changes something, just before it is made.
pub type Witness = Box<dyn Fn(&str) + Send + Sync>;

/// The faults of one process, and a log of what it did.
#[derive(Default)]
pub struct Faults {
    at_points: BTreeMap<usize, Fault>,
    /// The call that changes something and gets lost, or whose answer does.
    lost_call: Option<(usize, Loss)>,
    /// The read that gets no answer.
    lost_read: Option<usize>,
    /// The read at which the API server goes away for a minute.
    api_failure: Option<usize>,
    /// The calls and reads that fail for good, once this number of points has passed.
    lasting: Option<(usize, Vec<String>)>,
    /// Count the journal's records at each point.
    counting: bool,
    witness: Option<Witness>,
    pub interrupt: Interrupt,
    progress: Mutex<Progress>,
}

#[derive(Default)]
struct Progress {
    journal: Option<PathBuf>,
    records: Vec<usize>,
    points: Vec<String>,
    calls: Vec<String>,
    reads: usize,
    /// Each call and read with the number of points before it, if records are counted.
    trace: Vec<(usize, String)>,
    api_is_back: Option<Instant>,
}

impl Faults {
    /// Creates a process without faults.
    pub fn none() -> Self {
        Self::default()
    }

    /// Creates a process without faults that counts the journal's records at each point.
    pub fn count_records() -> Self {
        Self {
            counting: true,
            ..Self::default()
        }
    }

    pub fn at(point: usize, doom: Fault) -> Self {
        Self {
            at_points: BTreeMap::from([(point, doom)]),
            ..Self::default()
        }
    }

    pub fn lose_call(call: usize, loss: Loss) -> Self {
        Self {
            lost_call: Some((call, loss)),
            ..Self::default()
        }
    }

    pub fn lose_read(read: usize) -> Self {
        Self {
            lost_read: Some(read),
            ..Self::default()
        }
    }

    pub fn lose_api(read: usize) -> Self {
        Self {
            api_failure: Some(read),
            ..Self::default()
        }
    }

    /// Lets these calls and reads fail for good after this number of points, in every process.
    pub fn lasting(points: usize, calls: Vec<String>) -> Self {
        Self {
            lasting: Some((points, calls)),
            ..Self::default()
        }
    }

    /// True if this call or read fails for good by now.
    pub fn is_broken(&self, name: impl Fn() -> String) -> bool {
        let mut progress = self.progress();
        let points = progress.points.len();
        if self.counting {
            progress.trace.push((points, name()));
        }
        let lasting = self.lasting.as_ref();
        lasting.is_some_and(|(from, calls)| points >= *from && calls.contains(&name()))
    }

    pub fn trace(&self) -> Vec<(usize, String)> {
        self.progress().trace.clone()
    }

    /// Adds a witness of each call that changes something.
    pub fn watched_by(self, witness: Witness) -> Self {
        Self {
            witness: Some(witness),
            ..self
        }
    }

    /// Passes a point, and injects its fault.
    pub fn point(&self, what: impl Into<String>) {
        let number = {
            let mut progress = self.progress();
            progress.points.push(what.into());
            let records = progress.journal.as_ref().map_or(0, |path| {
                let text = std::fs::read_to_string(path).unwrap_or_default();
                text.lines().count()
            });
            progress.records.push(records);
            progress.points.len() - 1
        };
        match self.at_points.get(&number) {
            None => {}
            // Without the panic hook: the test has not failed.
            Some(Fault::Crash) => resume_unwind(Box::new(Killed)),
            Some(Fault::Signals(times)) => (0..*times).for_each(|_| self.interrupt.raise(2)),
        }
    }

    /// Numbers a call that changes something, and returns what gets lost of it.
    pub fn call(&self, what: &str) -> Option<Loss> {
        if let Some(witness) = &self.witness {
            witness(what);
        }
        let mut progress = self.progress();
        progress.calls.push(what.to_owned());
        let (call, loss) = self.lost_call?;
        (call == progress.calls.len() - 1).then_some(loss)
    }

    /// Numbers a read; true when its answer gets lost.
    pub fn read(&self) -> bool {
        let mut progress = self.progress();
        progress.reads += 1;
        if self.api_failure == Some(progress.reads - 1) {
            progress.api_is_back = Some(Instant::now() + Duration::from_mins(1));
        }
        self.lost_read == Some(progress.reads - 1)
    }

    /// True while no call reaches anything.
    pub fn is_api_away(&self) -> bool {
        let back = self.progress().api_is_back;
        back.is_some_and(|back| Instant::now() < back)
    }

    pub fn points(&self) -> Vec<String> {
        self.progress().points.clone()
    }

    /// Sets the path of the journal.
    pub fn watch(&self, journal: &Path) {
        self.progress().journal = self.counting.then(|| journal.to_owned());
    }

    /// Returns the number of the journal's records at each point.
    pub fn records(&self) -> Vec<usize> {
        self.progress().records.clone()
    }

    pub fn calls(&self) -> Vec<String> {
        self.progress().calls.clone()
    }

    pub fn reads(&self) -> usize {
        self.progress().reads
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
