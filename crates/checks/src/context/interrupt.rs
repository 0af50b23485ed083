//! Requests to a running engine: stop, pause, roll back.

use std::sync::Arc;

use tokio::sync::watch;

/// Requests to a run. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct Interrupt {
    state: Arc<watch::Sender<Requests>>,
}

#[derive(Debug, Default)]
struct Requests {
    /// The number of signals: once to stop after the running action, twice to stop at once.
    signals: u32,
    last_signal: i32,
    must_pause: bool,
    must_roll_back: bool,
}

/// The signal that Ctrl-C sends.
pub const CTRL_C: i32 = 2;

impl Interrupt {
    /// Counts a signal.
    pub fn raise(&self, signal: i32) {
        self.state.send_modify(|requests| {
            requests.signals += 1;
            requests.last_signal = signal;
        });
    }

    /// Asks the operator before the next step.
    pub fn pause(&self) {
        self.state.send_modify(|it| it.must_pause = true);
    }

    /// Stops after the running action, to roll back.
    pub fn roll_back(&self) {
        self.state.send_modify(|it| it.must_roll_back = true);
        self.raise(CTRL_C);
    }

    /// Returns true once after each request to pause.
    pub fn take_pause(&self) -> bool {
        let is_requested = |requests: &mut Requests| std::mem::take(&mut requests.must_pause);
        self.state.send_if_modified(is_requested)
    }

    /// Returns true once after a request to roll back. The signals until then are forgotten.
    pub fn take_rollback(&self) -> bool {
        let take = |requests: &mut Requests| std::mem::take(requests).must_roll_back;
        self.state.borrow().must_roll_back && self.state.send_if_modified(take)
    }

    /// The last signal, once there were at least `times`.
    pub fn raised(&self, times: u32) -> Option<i32> {
        let requests = self.state.borrow();
        (requests.signals >= times).then_some(requests.last_signal)
    }

    /// Waits for at least `times` signals and returns the last one.
    pub async fn wait(&self, times: u32) -> i32 {
        let mut receiver = self.state.subscribe();
        match receiver.wait_for(|it| it.signals >= times).await {
            Ok(requests) => requests.last_signal,
            // Unreachable: `self` holds the sender.
            Err(_) => std::future::pending().await,
        }
    }
}
