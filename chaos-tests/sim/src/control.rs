//! Runs futures on a simulated host, so that the synchronous driver can send RPCs to nodes.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tokio::sync::Notify;

/// The host from which operator requests are sent.
pub(crate) const DESK: &str = "desk";

/// A handle to the result of a spawned future.
#[derive(Debug)]
pub(crate) struct Asked<T>(Arc<Mutex<Option<T>>>);

impl<T> Asked<T> {
    /// Returns the result, or `None` if it is not ready or was already taken.
    pub(crate) fn take(&self) -> Option<T> {
        lock(&self.0).take()
    }
}

/// Spawns futures on a simulated host. Clones share one queue.
#[derive(Clone, Default)]
pub(crate) struct Control {
    queue: Arc<Mutex<VecDeque<BoxFuture<'static, ()>>>>,
    bell: Arc<Notify>,
}

impl Control {
    /// Queues `work` to run on the host.
    pub(crate) fn ask<T: Send + 'static>(&self, work: impl Future<Output = T> + Send + 'static) -> Asked<T> {
        let result = Arc::new(Mutex::new(None));
        let to = Arc::clone(&result);
        let work = async move {
            let done = work.await;
            *lock(&to) = Some(done);
        };
        lock(&self.queue).push_back(work.boxed());
        self.bell.notify_one();
        Asked(result)
    }

    /// The host's main loop, which spawns the queued futures.
    pub(crate) async fn run(self) {
        loop {
            while let Some(work) = lock(&self.queue).pop_front() {
                tokio::spawn(work);
            }
            self.bell.notified().await;
        }
    }
}

fn lock<T>(of: &Mutex<T>) -> MutexGuard<'_, T> {
    of.lock().unwrap_or_else(PoisonError::into_inner)
}
