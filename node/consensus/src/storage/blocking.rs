//! Runs blocking disk I/O on a thread pool, or inline in simulation.

use std::cell::Cell;
use std::time::Duration;

/// The execution mode for blocking work. Simulation runs it inline, because a second thread would break determinism.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Blocking {
    /// Runs the work on the runtime's blocking thread pool.
    #[default]
    Threads,
    /// Runs the work on the calling task, then sleeps for the disk's [reported latency](Blocking::took).
    Inline,
}

thread_local! {
    /// Simulated latency accumulated by the running inline closure; `None` outside of one.
    static TOOK: Cell<Option<Duration>> = const { Cell::new(None) };
}

impl Blocking {
    /// Records the latency of a simulated disk call. Inline work cannot sleep, so the calling task sleeps for the total
    /// after the work returns.
    pub fn took(time: Duration) {
        TOOK.set(TOOK.get().map(|took| took + time));
    }

    /// Returns the latency accumulated by the running inline closure, which is how far it is ahead of the clock.
    pub(crate) fn taken() -> Duration {
        TOOK.get().unwrap_or_default()
    }

    /// Runs a blocking closure. On the thread pool, a panic is returned as an error.
    pub async fn run<T, F>(self, work: F) -> std::io::Result<T>
    where
        T: Send + 'static,
        F: FnOnce() -> std::io::Result<T> + Send + 'static,
    {
        match self {
            Blocking::Inline => in_place(work).await,
            Blocking::Threads => tokio::task::spawn_blocking(work).await.map_err(std::io::Error::other)?,
        }
    }
}

/// Runs `work` inline, then sleeps for its simulated disk latency.
pub(crate) async fn in_place<T>(work: impl FnOnce() -> T) -> T {
    TOOK.set(Some(Duration::ZERO));
    let result = work();
    let took = TOOK.take().unwrap_or_default();
    if !took.is_zero() {
        tokio::time::sleep(took).await;
    }
    result
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn work_in_place_takes_as_long_as_the_disk_says_and_later_work_does_not_pay_for_it() {
        let since = Instant::now();
        let slow = || {
            Blocking::took(Duration::from_millis(30));
            Blocking::took(Duration::from_millis(12));
            Ok(7)
        };
        assert_eq!(Blocking::Inline.run(slow).await.unwrap(), 7);
        assert_eq!(since.elapsed(), Duration::from_millis(42));
        Blocking::took(Duration::from_secs(1));
        Blocking::Inline.run(|| Ok(())).await.unwrap();
        assert_eq!(since.elapsed(), Duration::from_millis(42));
    }
}
