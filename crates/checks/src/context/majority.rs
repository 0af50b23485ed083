//! Asks all members at once, without waiting for one that hangs.

use std::pin::pin;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use tokio::time::{Instant, sleep};

/// Time for the other members once a majority has answered, in addition to the time of that.
const GRACE: Duration = Duration::from_secs(1);

/// Returns the answers in the order of the calls; `None` for one long after the majority.
pub async fn ask_all<T>(calls: Vec<impl Future<Output = T>>) -> Vec<Option<T>> {
    let started = Instant::now();
    let (mut answers, mut open) = (Vec::new(), FuturesUnordered::new());
    for (at, call) in calls.into_iter().enumerate() {
        answers.push(None);
        open.push(async move { (at, call.await) });
    }
    while 2 * open.len() >= answers.len()
        && let Some((at, answer)) = open.next().await
    {
        answers[at] = Some(answer);
    }
    let mut late = pin!(open.take_until(sleep(started.elapsed() + GRACE)));
    while let Some((at, answer)) = late.next().await {
        answers[at] = Some(answer);
    }
    answers
}
