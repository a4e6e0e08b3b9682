//! Lets concurrent callers share one run of an operation whose cost is mostly fixed, such as a synced write.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Notify, oneshot};
use tokio::time::{Instant, timeout, timeout_at};
use tonic::Status;

use super::not_stored;

/// The next round starts after this time even if the current one is unfinished, for example because of a slow remote
/// zone.
const MAX_ROUND_WAIT: Duration = Duration::from_millis(100);
/// How long a round waits to reach its target size. A saturated node needs about this long to receive that many calls,
/// and smaller rounds would slow it down further.
const MAX_FILL_WAIT: Duration = Duration::from_millis(25);

type Call<T> = (T, oneshot::Sender<Result<(), Status>>);

/// A queue of calls that are served in rounds. A round starts after all of its calls were made.
#[derive(Default)]
pub(super) struct Rounds<T> {
    queue: Mutex<Queue<T>>,
    filled: Notify,
}

#[derive(Default)]
struct Queue<T> {
    /// Admission control bounds the length.
    calls: Vec<Call<T>>,
    target_size: usize,
    has_task: bool,
}

impl<T> Queue<T> {
    fn is_filling(&self) -> bool {
        (1..self.target_size).contains(&self.calls.len())
    }
}

impl<T: Send + 'static> Rounds<T> {
    /// Adds `item` to the next round, which waits briefly for `target_size` calls, and returns that round's result.
    /// All callers must pass an equivalent `operation`.
    pub(super) async fn join<F: Future<Output = Result<(), Status>> + Send + 'static>(
        self: &Arc<Self>,
        item: T,
        target_size: usize,
        operation: impl Fn(Vec<T>) -> F + Send + 'static,
    ) -> Result<(), Status> {
        let (result_sender, result) = oneshot::channel();
        let (had_task, is_filling) = {
            let mut queue = self.lock();
            queue.calls.push((item, result_sender));
            queue.target_size = target_size;
            (std::mem::replace(&mut queue.has_task, true), queue.is_filling())
        };
        if !had_task {
            // Spawn a task, so that one caller's timeout does not cancel the other calls.
            tokio::spawn(Arc::clone(self).run(operation));
        } else if !is_filling {
            self.filled.notify_one();
        }
        result
            .await
            .unwrap_or_else(|_| Err(not_stored("the write was interrupted")))
    }

    async fn run<F: Future<Output = Result<(), Status>> + Send + 'static>(
        self: Arc<Self>,
        operation: impl Fn(Vec<T>) -> F,
    ) {
        while let Some(calls) = self.next_round().await {
            let (items, waiting): (Vec<_>, Vec<_>) = calls.into_iter().unzip();
            let result = operation(items);
            let round = tokio::spawn(async move {
                let result = result.await;
                for result_sender in waiting {
                    let _ = result_sender.send(result.clone());
                }
            });
            let _ = timeout(MAX_ROUND_WAIT, round).await;
        }
    }

    /// Takes the next round's calls. If there are none, the task must end, and the next call spawns a new one.
    async fn next_round(&self) -> Option<Vec<Call<T>>> {
        let (deadline, is_filling) = (Instant::now() + MAX_FILL_WAIT, || self.lock().is_filling());
        while is_filling() && timeout_at(deadline, self.filled.notified()).await.is_ok() {}
        let mut queue = self.lock();
        queue.calls.retain(|(_, result_sender)| !result_sender.is_closed());
        queue.has_task = !queue.calls.is_empty();
        queue.has_task.then(|| std::mem::take(&mut queue.calls))
    }

    fn lock(&self) -> MutexGuard<'_, Queue<T>> {
        self.queue.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use futures::future::join_all;
    use tokio::time::sleep;

    use super::*;

    /// Makes a call at each of the given milliseconds, and returns the calls of the round that served it.
    async fn rounds_of(arrivals_ms: &[u64], target_size: usize, round_ms: u64) -> Vec<String> {
        let rounds = &Arc::new(Rounds::default());
        let operation = move |items: Vec<u64>| async move {
            sleep(Duration::from_millis(round_ms)).await;
            Err(Status::aborted(format!("{items:?}")))
        };
        let calls = arrivals_ms.iter().map(|&at| async move {
            sleep(Duration::from_millis(at)).await;
            let result = rounds.join(at, target_size, operation).await;
            result.unwrap_err().message().to_owned()
        });
        join_all(calls).await
    }

    #[tokio::test(start_paused = true)]
    async fn calls_share_the_next_round_and_never_a_running_one() {
        assert_eq!(
            rounds_of(&[0, 2, 4, 90], 1, 20).await,
            ["[0]", "[2, 4]", "[2, 4]", "[90]"]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn round_starts_at_its_target_size_or_its_deadline() {
        assert_eq!(
            rounds_of(&[0, 4, 8, 50], 2, 1).await,
            ["[0, 4]", "[0, 4]", "[8]", "[50]"]
        );
    }

    #[tokio::test(start_paused = true)]
    async fn calls_that_arrive_slowly_still_fill_a_round() {
        assert_eq!(rounds_of(&[0, 12, 24], 3, 1).await, ["[0, 12, 24]"; 3]);
    }

    #[tokio::test(start_paused = true)]
    async fn slow_round_does_not_hold_up_later_ones() {
        assert_eq!(rounds_of(&[0, 50, 150], 1, 5000).await, ["[0]", "[50]", "[150]"]);
    }
}
