//! Tracks a transfer's progress and provides an idle timeout.

use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::task::coop::unconstrained;
use tokio::time::{Instant, Sleep, sleep};
use tonic::{Request, Status};

/// The time of a transfer's latest progress. Clones share it.
#[derive(Debug, Clone, Default)]
pub struct Activity(Arc<Mutex<Option<Instant>>>);

/// A transfer made no progress within its timeout.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stalled;

/// The future of [`Activity::timeout`].
pub struct IdleTimeout<F> {
    future: Pin<Box<F>>,
    timer: Pin<Box<Sleep>>,
    activity: Activity,
    limit: Duration,
}

impl Activity {
    /// Attaches this tracker to `request`, so that a [`PacedChannel`](crate::PacedChannel) records the progress of the
    /// request and its response.
    pub fn track<T>(&self, mut request: Request<T>) -> Request<T> {
        request.extensions_mut().insert(self.clone());
        request
    }

    /// Runs `future` until there has been no progress for `limit`.
    pub fn timeout<F: Future>(&self, limit: Duration, future: F) -> IdleTimeout<F> {
        IdleTimeout {
            future: Box::pin(future),
            timer: Box::pin(sleep(limit)),
            activity: self.clone(),
            limit,
        }
    }

    /// The time of the latest progress, if there was any.
    pub fn latest(&self) -> Option<Instant> {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn record(&self) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
    }
}

impl From<Stalled> for Status {
    fn from(_: Stalled) -> Self {
        Self::deadline_exceeded("the request timed out")
    }
}

impl<F> IdleTimeout<F> {
    /// Starts the timeout at `start` instead of now.
    #[must_use]
    pub fn since(mut self, start: Instant) -> Self {
        self.timer.as_mut().reset(start + self.limit);
        self
    }
}

impl<F: Future> Future for IdleTimeout<F> {
    type Output = Result<F::Output, Stalled>;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let this = self.get_mut();
        if let Poll::Ready(output) = this.future.as_mut().poll(cx) {
            return Poll::Ready(Ok(output));
        }
        loop {
            // The timer must fire even if the future has exhausted the task's cooperative scheduling budget.
            ready!(Pin::new(&mut unconstrained(this.timer.as_mut())).poll(cx));
            match this.activity.latest().map(|latest| latest + this.limit) {
                Some(deadline) if deadline > this.timer.deadline() => this.timer.as_mut().reset(deadline),
                _ => return Poll::Ready(Err(Stalled)),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn busy_future_times_out() {
        let busy = async {
            let start = Instant::now();
            while start.elapsed() < Duration::from_secs(20) {
                tokio::task::coop::consume_budget().await;
            }
        };
        assert_eq!(
            Activity::default().timeout(Duration::from_millis(1), busy).await,
            Err(Stalled)
        );
    }

    #[tokio::test(start_paused = true)]
    async fn progress_resets_the_timeout() {
        let (activity, start) = (Activity::default(), Instant::now());
        let transfer = async {
            for _ in 0..10 {
                sleep(Duration::from_secs(2)).await;
                activity.record();
            }
            std::future::pending::<()>().await;
        };
        assert_eq!(activity.timeout(Duration::from_secs(3), transfer).await, Err(Stalled));
        assert_eq!(start.elapsed().as_secs(), 23);
    }
}
