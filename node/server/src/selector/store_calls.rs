//! Calls to the personal data store with a timeout. A slow store delays a selection; only a failed call can send the
//! container to an officer for review.

use std::time::Duration;

use tokio::time::timeout;
use tonic::Status;

/// Shorter than the store's own timeout for a live node, so that a slow node is not mistaken for a missing record.
const SELECTION_TIMEOUT: Duration = Duration::from_secs(8);
/// For callers that treat a timeout like any other failure.
const SHORT_TIMEOUT: Duration = Duration::from_secs(3);

/// Store problems encountered during one selection attempt.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub(super) struct StoreProblems {
    /// A call timed out, or the store is behind the log.
    pub(super) slow: bool,
    /// A name or list is unreadable, or a hit could not be stored.
    pub(super) failed: bool,
}

impl StoreProblems {
    /// Returns the call's result, or records the timeout or failure and returns `None`.
    pub(super) async fn track<T>(&mut self, call: impl Future<Output = Result<T, Status>>) -> Option<T> {
        let result = timeout(SELECTION_TIMEOUT, call).await;
        self.slow |= result.is_err();
        self.failed |= matches!(result, Ok(Err(_)));
        result.ok()?.inspect_err(log_failure).ok()
    }

    pub(super) fn any(self) -> bool {
        self.slow || self.failed
    }
}

pub(super) async fn with_short_timeout<T>(call: impl Future<Output = Result<T, Status>>) -> Option<T> {
    timeout(SHORT_TIMEOUT, call).await.ok()?.inspect_err(log_failure).ok()
}

fn log_failure(status: &Status) {
    tracing::debug!(%status, "the selector cannot use the personal data store");
}

#[cfg(test)]
mod tests {
    use std::future::{pending, ready};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_timeout_is_not_a_failure() {
        let [mut hung, mut broken] = [StoreProblems::default(); 2];
        hung.track::<()>(pending()).await;
        broken.track::<()>(ready(Err(Status::data_loss("damaged")))).await;
        assert_eq!([hung.slow, hung.failed], [true, false]);
        assert_eq!([broken.slow, broken.failed], [false, true]);
    }
}
