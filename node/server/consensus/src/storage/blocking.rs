//! Runs blocking disk I/O on a thread pool, or inline in simulation.

use std::cell::Cell;
use std::time::Duration;

/// The execution mode for blocking work. Simulation runs it inline, because a second thread would break determinism.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Blocking {
    /// Runs the work on the runtime's blocking thread pool.
    #[default]
    Threads,
    /// Runs the work on the calling task, then sleeps for the disk's [reported latency](Blocking::add_latency).
    Inline,
}

thread_local! {
    /// Simulated latency accumulated by the running inline closure; `None` outside of one.
    static SIMULATED_LATENCY: Cell<Option<Duration>> = const { Cell::new(None) };
}

impl Blocking {
    /// Records the latency of a simulated disk call. Inline work cannot sleep, so the calling task sleeps for the total
    /// after the work returns.
    pub fn add_latency(time: Duration) {
        SIMULATED_LATENCY.set(SIMULATED_LATENCY.get().map(|total| total + time));
    }

    /// Returns the simulated latency that the running inline closure has accumulated so far. The clock does not include
    /// this time until the closure returns.
    pub(crate) fn accumulated_latency() -> Duration {
        SIMULATED_LATENCY.get().unwrap_or_default()
    }

    /// Runs a blocking closure. On the thread pool, a panic is returned as an error.
    pub async fn run<T, F>(self, work: F) -> std::io::Result<T>
    where
        T: Send + 'static,
        F: FnOnce() -> std::io::Result<T> + Send + 'static,
    {
        match self {
            Blocking::Inline => run_inline(work).await,
            Blocking::Threads => tokio::task::spawn_blocking(work).await.map_err(std::io::Error::other)?,
        }
    }
}

/// Runs `work` inline, then sleeps for its simulated disk latency.
pub(crate) async fn run_inline<T>(work: impl FnOnce() -> T) -> T {
    SIMULATED_LATENCY.set(Some(Duration::ZERO));
    let result = work();
    let latency = SIMULATED_LATENCY.take().unwrap_or_default();
    if !latency.is_zero() {
        tokio::time::sleep(latency).await;
    }
    result
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn inline_work_sleeps_only_for_its_own_latency() {
        let started = Instant::now();
        let slow = || {
            Blocking::add_latency(Duration::from_millis(30));
            Blocking::add_latency(Duration::from_millis(12));
            Ok(7)
        };
        assert_eq!(Blocking::Inline.run(slow).await.unwrap(), 7);
        assert_eq!(started.elapsed(), Duration::from_millis(42));
        Blocking::add_latency(Duration::from_secs(1));
        Blocking::Inline.run(|| Ok(())).await.unwrap();
        assert_eq!(started.elapsed(), Duration::from_millis(42));
    }
}
