//! A node's background tasks by name. One that panics is restarted, counted, and shown in `cluster status`.

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

/// Between a panic and the restart.
const RESTART_AFTER: Duration = Duration::from_secs(1);
/// How long a task counts as failing after a panic.
const FAILING_FOR: Duration = Duration::from_secs(600);

tokio::task_local! {
    static CURRENT: (Tasks, &'static str);
}

/// The tasks of one process. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Tasks(Arc<Mutex<BTreeMap<&'static str, Record>>>);

/// What is known of one task.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Record {
    pub(crate) panics: u64,
    last_panic: Option<Instant>,
    /// The next log entry, if the task is a projection.
    pub(crate) cursor: Option<u64>,
}

impl Tasks {
    /// Runs what `start` returns until it ends, and again after each panic until `stop`.
    pub(crate) fn spawn(
        &self,
        name: &'static str,
        stop: CancellationToken,
        start: impl Fn() -> BoxFuture<'static, ()> + Send + 'static,
    ) {
        self.lock().entry(name).or_default();
        tokio::spawn(CURRENT.scope((self.clone(), name), async move {
            while !survives(start()).await && stop.run_until_cancelled(sleep(RESTART_AFTER)).await.is_some() {}
        }));
    }

    pub(crate) fn records(&self) -> BTreeMap<&'static str, Record> {
        self.lock().clone()
    }

    /// The tasks that have panicked lately.
    pub(crate) fn failing(&self) -> Vec<String> {
        let lately = |record: &Record| record.last_panic.is_some_and(|at| at.elapsed() < FAILING_FOR);
        let records = self.lock();
        records
            .iter()
            .filter(|(_, record)| lately(record))
            .map(|(name, _)| (*name).to_owned())
            .collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<&'static str, Record>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Runs `work`. A panic is counted against the current task, and gives false.
pub(crate) async fn survives(work: impl Future<Output = ()>) -> bool {
    let survived = AssertUnwindSafe(work).catch_unwind().await.is_ok();
    if !survived {
        update(|task, record| {
            tracing::error!(task, "a background task panicked; this is a bug, please report it");
            record.panics += 1;
            record.last_panic = Some(Instant::now());
        });
    }
    survived
}

/// Publishes the next log entry that the current task needs.
pub(crate) fn set_cursor(next: u64) {
    update(|_, record| record.cursor = Some(next));
}

/// Does nothing outside a supervised task.
fn update(change: impl FnOnce(&'static str, &mut Record)) {
    let _ = CURRENT.try_with(|(tasks, name)| change(name, tasks.lock().entry(name).or_default()));
}

/// `supervise!(tasks, "name", stop, [a, b], work(a, b, stop))` starts a task, with clones of `stop` and the listed variables for each run.
macro_rules! supervise {
    ($tasks:expr, $name:literal, $stop:ident, [$($shared:ident),*], $work:expr) => {{
        $(let $shared = $shared.clone();)*
        let $stop = $stop.clone();
        $tasks.spawn($name, $stop.clone(), move || {
            $(let $shared = $shared.clone();)*
            let $stop = $stop.clone();
            Box::pin($work)
        });
    }};
}
pub(crate) use supervise;

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU32, Ordering};

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_task_that_panics_is_restarted_and_reported_for_a_while_and_one_that_ends_is_not() {
        let (tasks, stop, runs) = (Tasks::default(), CancellationToken::new(), Arc::new(AtomicU32::new(0)));
        supervise!(tasks, "brief", stop, [], async move { drop(stop) });
        supervise!(tasks, "flaky", stop, [runs], async move {
            assert!(runs.fetch_add(1, Ordering::Relaxed) >= 2, "injected");
            stop.cancelled().await;
        });
        sleep(10 * RESTART_AFTER).await;
        assert_eq!((runs.load(Ordering::Relaxed), tasks.records()["flaky"].panics), (3, 2));
        assert_eq!(tasks.failing(), ["flaky"]);
        sleep(FAILING_FOR).await;
        assert!(tasks.failing().is_empty());
    }
}
