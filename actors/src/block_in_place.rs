//! Runs CPU-heavy work without stalling other tasks on the async runtime.

use tokio::runtime::{Handle, RuntimeFlavor};

/// Runs `work`, which may take milliseconds, after moving this worker's other tasks to another thread.
///
/// The handover costs a few microseconds. On a single-threaded runtime, as in the simulation, `work` is called
/// directly.
pub fn block_in_place<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

/// Like [`block_in_place`], but skips the handover unless `is_slow` is set.
pub(crate) fn block_in_place_if<T>(is_slow: bool, work: impl FnOnce() -> T) -> T {
    if is_slow { block_in_place(work) } else { work() }
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;
    use std::time::Duration;

    use super::*;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn other_tasks_run_during_blocking_work() {
        let (sender, receiver) = mpsc::channel();
        let calculation = tokio::spawn(async move {
            // There is only one worker, so this task can run only if the worker is handed to another thread.
            tokio::spawn(async move { sender.send(()).unwrap() });
            block_in_place(|| receiver.recv_timeout(Duration::from_secs(20)))
        });
        assert_eq!(calculation.await.unwrap(), Ok(()));
    }

    #[tokio::test]
    async fn runs_inline_on_a_single_threaded_runtime() {
        assert_eq!(block_in_place(|| 7), 7);
    }
}
