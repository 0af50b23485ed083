//! The wait for a state of the cluster.

use std::time::Duration;

use tokio::time::{Instant, sleep};

use baoctl_platform::Result;

/// The pause between two reads of an object.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The awaited value, or the state that was found instead.
pub(crate) type Observed<T, S = String> = std::result::Result<T, S>;

/// Observes until the value is there or `limit` is over. Returns the last observation.
///
/// An error ends the wait at once.
pub(crate) async fn wait_for<T, S, F: Future<Output = Result<Observed<T, S>>>>(
    limit: Duration,
    pause: Duration,
    mut observe: impl FnMut() -> F,
) -> Result<Observed<T, S>> {
    let end = Instant::now() + limit;
    loop {
        match Box::pin(observe()).await? {
            Err(_) if Instant::now() < end => {}
            last => return Ok(last),
        }
        sleep(pause).await;
    }
}

/// Waits for a condition. Returns false if it does not hold within `limit`.
pub(crate) async fn wait_until<F: Future<Output = Result<bool>>>(
    limit: Duration,
    pause: Duration,
    holds: impl Fn() -> F,
) -> Result<bool> {
    let observe = || async { Ok(holds().await?.then_some(()).ok_or(())) };
    Ok(wait_for(limit, pause, observe).await?.is_ok())
}

/// Lets a wait continue after a transient error.
pub(crate) fn tolerate_transient<T>(observed: Result<Observed<T>>) -> Result<Observed<T>> {
    match observed {
        Err(error) if error.is_transient() => Ok(Err(error.to_string())),
        observed => observed,
    }
}

#[cfg(test)]
mod tests {
    use std::future::ready;

    use super::*;
    use baoctl_platform::Error;

    const SECOND: Duration = Duration::from_secs(1);

    #[tokio::test(start_paused = true)]
    async fn wait_observes_once_more_at_its_limit() {
        for (needed, expected) in [(0, Ok(0)), (3, Ok(3)), (4, Err(3))] {
            let began = Instant::now();
            let observe = || async {
                let seconds = began.elapsed().as_secs();
                Ok((seconds >= needed).then_some(seconds).ok_or(seconds))
            };
            assert_eq!(
                wait_for(3 * SECOND, SECOND, observe).await.unwrap(),
                expected
            );
        }
    }

    #[tokio::test(start_paused = true)]
    async fn tolerant_wait_ends_at_the_first_lasting_error() {
        let mut codes = [503, 429, 403].into_iter();
        let observe = || {
            let (doing, why, status) = (String::new(), String::new(), codes.next());
            ready(tolerate_transient::<()>(Err(Error::Cluster {
                doing,
                why,
                status,
            })))
        };
        let error = wait_for(9 * SECOND, SECOND, observe).await.unwrap_err();
        assert_eq!(error.status(), Some(403));
    }
}
