//! Replicates the journal to its copy in the cluster, so that another machine can continue the run.
//!
//! The intent of every action with an effect is in the copy before the action acts, and so is the mark
//! that starts the outage. A lost machine then loses as little as a crash between an intent and its
//! result. All other records follow in the background, in order, without delaying the run.
//!
//! An undo needs only the lock: a copy that takes no more records must not keep clients waiting.

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, SystemTime};

use serde_json::Value;
use tokio::sync::{Mutex, Notify};
use tokio::time::{Instant, interval, sleep, timeout};

use super::execution_plan::StepAction;
use super::run::{SharedJournal, lock_journal};
use super::{Engine, Error, Result, RunOutcome};
use baoctl_checks::context::{API_LIMIT, Context};
use baoctl_core::event::Level;
use baoctl_core::journal::{Armed, JournalCopy, JournalCopyError, Phase, Record};
use baoctl_core::model::{Failure, Impact};

/// The longest time of one call to the copy.
const DEADLINE: Duration = Duration::from_secs(5);
const BETWEEN_TRIES: Duration = Duration::from_secs(1);
/// The time between two tries in the background.
const BACK_OFF: Duration = Duration::from_secs(5);

/// Writes the journal to its copy in the cluster. Clones share the same copy.
#[derive(Clone)]
pub struct JournalReplicator {
    copy: Arc<dyn JournalCopy>,
    /// Number of bytes in the copy. Locked during a push, so that pushes are in order.
    reaches: Arc<Mutex<u64>>,
    /// Signals new records.
    news: Arc<Notify>,
}

/// The longest time between two steps of the work after which the lock is valid for sure: it lasts 30 s, and is
/// renewed every 10 s.
const GAP: Duration = Duration::from_secs(10);

type Answer = std::result::Result<(), JournalCopyError>;

impl JournalReplicator {
    /// Creates a replicator. Its first push compares the whole copy.
    pub fn new(copy: Arc<dyn JournalCopy>) -> Self {
        Self {
            copy,
            reaches: Arc::default(),
            news: Arc::default(),
        }
    }

    /// Pushes all records that the copy lacks.
    async fn push(&self, journal: &SharedJournal) -> Answer {
        let mut reaches = self.reaches.lock().await;
        loop {
            let lines = lock_journal(journal).lines(*reaches);
            let lines = lines.map_err(|error| JournalCopyError::Unavailable {
                why: error.to_string(),
            })?;
            if lines.is_empty() {
                return Ok(());
            }
            match limit_time(self.copy.push(*reaches, &lines)).await {
                // The end of the copy was removed: it is written again.
                Err(JournalCopyError::Truncated { held }) if held < *reaches => *reaches = held,
                Err(error) => return Err(error),
                Ok(()) => {
                    *reaches += lines.len() as u64;
                    return Ok(());
                }
            }
        }
    }
}

/// Retries a call for as long as a run waits for an API server.
async fn retry_call<F: Future<Output = Answer>>(ask: impl Fn() -> F) -> Answer {
    let started = Instant::now();
    loop {
        match ask().await {
            Err(error) if !error.is_final() && started.elapsed() < API_LIMIT => {
                sleep(BETWEEN_TRIES).await;
            }
            answer => return answer,
        }
    }
}

/// Does the work, and first calls `confirm` again whenever this process did not run for a while.
///
/// The machine slept, or the process was stopped. Another machine may have finished the run meanwhile.
async fn pause_after_gap<T>(
    work: impl Future<Output = Result<T>>,
    clock: impl Fn() -> SystemTime,
    confirm: impl AsyncFn() -> Result<()>,
) -> Result<T> {
    let mut work = pin!(work);
    let mut ticks = interval(GAP / 2);
    let mut polled = clock();
    loop {
        let done = poll_fn(|cx| {
            while ticks.poll_tick(cx).is_ready() {}
            let before = std::mem::replace(&mut polled, clock());
            match polled.duration_since(before) {
                Ok(gap) if gap > GAP => Poll::Ready(None),
                _ => work.as_mut().poll(cx).map(Some),
            }
        });
        match done.await {
            Some(end) => return end,
            None => confirm().await?,
        }
    }
}

/// Ends a call that takes too long.
async fn limit_time(call: impl Future<Output = Answer>) -> Answer {
    timeout(DEADLINE, call).await.unwrap_or_else(|_| {
        Err(JournalCopyError::Unavailable {
            why: format!("no answer within {}s", DEADLINE.as_secs()),
        })
    })
}

/// The kind of an intent.
#[derive(Debug)]
pub(super) enum IntentKind {
    /// To apply an action, with the facts that were read before it.
    Apply(BTreeMap<String, Value>),
    /// To undo an action.
    Undo,
    /// To undo an action for this reason, and do it again later.
    Withdraw(String),
}

impl Engine<'_> {
    /// Does the work while the journal is replicated. Stops it when another process takes over.
    pub async fn run_replicated(
        &self,
        work: impl Future<Output = Result<RunOutcome>>,
    ) -> Result<RunOutcome> {
        let (Some(replicator), Some(journal)) = (&self.replicator, &self.journal) else {
            return work.await;
        };
        // First of all: a copy with more records than the file means that another process continued the run.
        self.push_records(replicator, journal).await?;
        let confirm = async || {
            while let Err(error) = limit_time(replicator.copy.check()).await {
                if error.is_final() {
                    return Err(stopped(error));
                }
                let meter = &self.ctx.meter;
                meter.waiting("the lock of the run to be confirmed");
                tokio::select! {
                    () = sleep(BETWEEN_TRIES) => {}
                    signal = self.interrupt.wait(1) => return Err(Error::interrupted(signal, true)),
                }
            }
            Ok(())
        };
        let end = tokio::select! {
            biased;
            end = pause_after_gap(work, SystemTime::now, confirm) => end,
            error = self.replicate_records(replicator, journal) => Err(stopped(error)),
        };
        match end {
            Err(error @ (Error::TakenOver { .. } | Error::Diverged { .. })) => Err(error),
            end => self.push_records(replicator, journal).await.and(end),
        }
    }

    /// Records the failure of this process, unless another process has taken over the run.
    pub async fn record_end(&self, error: &Error, failure: &Failure) {
        let is_taken_over = matches!(error, Error::TakenOver { .. } | Error::Diverged { .. });
        if is_taken_over || self.record(Record::Stopped(failure.clone())).is_err() {
            return;
        }
        if let (Some(replicator), Some(journal)) = (&self.replicator, &self.journal) {
            let _ = replicator.push(journal).await;
        }
    }

    /// Records the intent of an action, once this process is known to own the run.
    ///
    /// The intent of an action with an effect is in the copy on return.
    pub(super) async fn arm(
        &self,
        action: &StepAction,
        calls: Vec<String>,
        intent: IntentKind,
    ) -> Result<Armed> {
        let Some(journal) = &self.journal else {
            return Err(action.conflict("a dry run cannot act".to_owned()));
        };
        let is_undo = !matches!(intent, IntentKind::Apply(_));
        let has_effect = is_undo || action.impact > Impact::Read;
        let replicator = self.replicator.as_ref().filter(|_| has_effect);
        let failed = |error: JournalCopyError| {
            if error.is_final() {
                return stopped(error);
            }
            let ((step, kind), why) = (action.names(), error.to_string());
            Error::CopyUnavailable { step, kind, why }
        };
        if let Some(replicator) = replicator {
            let check = || limit_time(replicator.copy.check());
            retry_call(check).await.map_err(failed)?;
        }
        let serves_clients = action.inner.serves_clients_in(&self.context(action));
        let armed = {
            let mut journal = lock_journal(journal);
            let (step, index, kind) = (&action.step, action.index, action.kind);
            match intent {
                IntentKind::Apply(facts) => {
                    journal.intend(step, index, kind, calls, facts, serves_clients)?
                }
                IntentKind::Undo => journal.intend_undo(step, index, kind, calls)?,
                IntentKind::Withdraw(why) => journal.intend_withdrawal(action.id(), calls, why)?,
            }
        };
        self.notify_replicator();
        let Some(replicator) = replicator else {
            return Ok(armed);
        };
        if is_undo {
            return self.push_records(replicator, journal).await.map(|()| armed);
        }
        let Err(error) = retry_call(|| replicator.push(journal)).await else {
            return Ok(armed);
        };
        let error = failed(error);
        // The open intent of an action would tell the next process that it may have had an effect.
        self.record(action.refused(error.to_string()))?;
        Err(error)
    }

    pub(super) fn record(&self, record: Record) -> Result<()> {
        self.append_record(record, &BTreeMap::new())
    }

    /// Records that this process continues the run, or begins its cleanup.
    pub(super) fn record_resumed(&self, is_cleanup: bool) -> Result<()> {
        self.record(Record::resumed(self.version, None, None, is_cleanup))
    }

    /// Appends a record to the journal, and lets its copy follow.
    pub(super) fn append_record(
        &self,
        record: Record,
        run_facts: &BTreeMap<String, Value>,
    ) -> Result<()> {
        if let Some(mut journal) = self.journal() {
            journal.append_with(record, run_facts)?;
        }
        self.notify_replicator();
        Ok(())
    }

    /// Replicates the marks of an action.
    pub(super) fn replicate_marks(&self, ctx: &mut Context) {
        let (Some(replicator), Some(journal)) = (&self.replicator, &self.journal) else {
            return;
        };
        let (marker, news) = (ctx.marker.clone(), replicator.news.clone());
        ctx.marker = Arc::new(move |mark| {
            marker(mark)?;
            news.notify_one();
            Ok(())
        });
        let (replicator, journal) = (replicator.clone(), journal.clone());
        ctx.wait_for_copy = Some(Arc::new(move || {
            let (replicator, journal) = (replicator.clone(), journal.clone());
            Box::pin(async move {
                let settled = retry_call(|| async {
                    limit_time(replicator.copy.check()).await?;
                    replicator.push(&journal).await
                });
                settled.await.map_err(|error| error.to_string())
            })
        }));
    }

    pub(super) fn notify_replicator(&self) {
        if let Some(replicator) = &self.replicator {
            replicator.news.notify_one();
        }
    }

    /// Pushes all records. Only a takeover is an error, and waiting clients allow one try.
    async fn push_records(
        &self,
        replicator: &JournalReplicator,
        journal: &SharedJournal,
    ) -> Result<()> {
        let state = self.state();
        let pushed = if state.is_in_outage() || state.phase() == Phase::RollingBack {
            replicator.push(journal).await
        } else {
            retry_call(|| replicator.push(journal)).await
        };
        match pushed {
            Err(error) if error.is_final() => return Err(stopped(error)),
            Err(error) => self.warn_outdated_copy(&error),
            Ok(()) => {}
        }
        Ok(())
    }

    /// Pushes new records until another process takes over.
    async fn replicate_records(
        &self,
        replicator: &JournalReplicator,
        journal: &SharedJournal,
    ) -> JournalCopyError {
        let mut behind = false;
        loop {
            tokio::select! {
                () = replicator.news.notified() => {}
                error = replicator.copy.lost() => return error,
            }
            while let Err(error) = replicator.push(journal).await {
                if error.is_final() {
                    return error;
                }
                // One warning for each time in which the cluster is unreachable.
                if !std::mem::replace(&mut behind, true) {
                    self.warn_outdated_copy(&error);
                }
                tokio::select! {
                    () = sleep(BACK_OFF) => {}
                    error = replicator.copy.lost() => return error,
                }
            }
            behind = false;
        }
    }

    fn warn_outdated_copy(&self, error: &JournalCopyError) {
        let message = format!("cannot update the journal copy in the cluster: {error}");
        self.note(Level::Warn, message);
    }
}

/// Converts a final error of the copy.
fn stopped(error: JournalCopyError) -> Error {
    match error {
        JournalCopyError::TakenOver { holder } => Error::TakenOver { holder },
        JournalCopyError::Diverged { why } => Error::Diverged { why },
        // The others are not final.
        other => Error::Diverged {
            why: other.to_string(),
        },
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn process_that_slept_acts_only_after_it_has_confirmed_the_lock() {
        for is_owner in [true, false] {
            let (now, acted) = (Cell::new(SystemTime::UNIX_EPOCH), Cell::new(false));
            let work = async {
                sleep(Duration::from_secs(1)).await;
                now.set(now.get() + Duration::from_hours(1));
                sleep(Duration::from_secs(1)).await;
                acted.set(true);
                Ok(())
            };
            let asked = Cell::new(0);
            let confirm = async || {
                assert!(!acted.get());
                asked.set(asked.get() + 1);
                let holder = "another".to_owned();
                is_owner.then_some(()).ok_or(Error::TakenOver { holder })
            };
            let end = pause_after_gap(work, || now.get(), confirm).await;
            assert_eq!(
                (end.is_ok(), acted.get(), asked.get()),
                (is_owner, is_owner, 1)
            );
        }
    }
}
