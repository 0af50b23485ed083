//! Runs blocking work beside the tasks.

use std::any::Any;

use tokio::task::JoinError;

type AnyWork = Box<dyn FnOnce() -> Box<dyn Any + Send> + Send>;

/// Starts work as tokio's `spawn_blocking` does, which is compiled again for each type of closure.
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Result<T, JoinError>> {
    let work: AnyWork = Box::new(|| Box::new(work()));
    let running = tokio::task::spawn_blocking(work);
    async {
        let result = running.await?.downcast();
        Ok(*result.unwrap_or_else(|_| unreachable!("the work returns its own type")))
    }
}
