//! Runs futures on a simulated host, so that the synchronous driver can send RPCs to nodes.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tokio::sync::Notify;

/// The host from which operator requests are sent.
pub(crate) const OPERATOR_HOST: &str = "desk";

/// A handle to the result of a spawned future.
#[derive(Debug)]
pub(crate) struct TaskHandle<T>(Arc<Mutex<Option<T>>>);

impl<T> TaskHandle<T> {
    /// Returns the result, or `None` if it is not ready or was already taken.
    pub(crate) fn take(&self) -> Option<T> {
        lock(&self.0).take()
    }
}

/// Spawns futures on a simulated host. Clones share one queue.
#[derive(Clone, Default)]
pub(crate) struct HostExecutor {
    queue: Arc<Mutex<VecDeque<BoxFuture<'static, ()>>>>,
    wakeup: Arc<Notify>,
}

impl HostExecutor {
    /// Queues `work` to run on the host.
    pub(crate) fn spawn<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> TaskHandle<T> {
        let result = Arc::new(Mutex::new(None));
        let result_slot = Arc::clone(&result);
        let work = async move {
            let output = work.await;
            *lock(&result_slot) = Some(output);
        };
        lock(&self.queue).push_back(work.boxed());
        self.wakeup.notify_one();
        TaskHandle(result)
    }

    /// The host's main loop, which spawns the queued futures.
    pub(crate) async fn run(self) {
        loop {
            while let Some(work) = lock(&self.queue).pop_front() {
                tokio::spawn(work);
            }
            self.wakeup.notified().await;
        }
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
