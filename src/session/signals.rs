//! Signals that stop a command.
//!
//! An engine counts them, so that the running action can end first. Without an engine, a signal drops the command's
//! future, which removes what it made for itself (sockets, generated values).

use std::sync::atomic::{AtomicBool, Ordering};

use tokio::signal::unix::{SignalKind, signal};
use tokio::sync::mpsc;

use super::{Exit, Result};
use crate::attach::Host;

const SIGHUP: u8 = 1;
const SIGINT: u8 = 2;
const SIGTERM: u8 = 15;

/// True once an engine counts the signals of this process.
static COUNTED: AtomicBool = AtomicBool::new(false);

/// Runs a command until it ends, or until a signal comes that no engine counts.
pub async fn stop_on_signal(command: impl Future<Output = Result<Exit>>) -> Result<Exit> {
    let mut signals = listen();
    let stopped = async {
        loop {
            match signals.recv().await {
                Some(number) if !COUNTED.load(Ordering::Relaxed) => return number,
                Some(_) => {}
                None => std::future::pending().await,
            }
        }
    };
    tokio::select! {
        biased;
        exit = command => exit,
        number = stopped => Ok(Exit::Signal(number)),
    }
}

/// Counts signals for an engine from now on. The first one is answered at once, as the running action may take long.
///
/// A hang-up is ignored: the run does not need its terminal.
pub(super) fn count_signals(host: &Host) {
    COUNTED.store(true, Ordering::Relaxed);
    let (mut signals, host) = (listen(), host.clone());
    tokio::spawn(async move {
        while let Some(number) = signals.recv().await {
            if number != SIGHUP {
                host.interrupt().raise(number.into());
                host.note_stop();
            }
        }
    });
}

/// Returns the numbers of SIGINT, SIGTERM and SIGHUP as they come.
fn listen() -> mpsc::UnboundedReceiver<u8> {
    let (sender, receiver) = mpsc::unbounded_channel();
    for number in [SIGINT, SIGTERM, SIGHUP] {
        let sender = sender.clone();
        if let Ok(mut stream) = signal(SignalKind::from_raw(number.into())) {
            tokio::spawn(async move {
                while stream.recv().await.is_some() && sender.send(number).is_ok() {}
            });
        }
    }
    receiver
}
