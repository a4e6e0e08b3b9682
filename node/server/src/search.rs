//! Maintains this node's search index from the decision log, and runs queries on it. The gate and the officers'
//! queue do not need the index.

use std::any::Any;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use portcullis_consensus::{Blocking, Consensus, Consistency, LogLoad};
use portcullis_domain::id::{CommandNo, Digest};
use portcullis_domain::inspection::Stage;
use portcullis_domain::store_fault::{StoreCondition, StoreKind};
use portcullis_ledger::Ledger;
use portcullis_reports::source::{self, Source};
use portcullis_search::{Cursor, Error, Index, Reader};
use tokio::sync::{Notify, Semaphore, watch};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use crate::projection::{self, Batch, Consumer};
use crate::store_health::StoreHealth;
use crate::tasks;

/// Relative to the data directory.
const DIRECTORY: &str = "search";
/// Maximum number of concurrent queries.
const MAX_READERS: usize = 4;
/// How many of the concurrent readers may run reports, which take seconds.
const MAX_REPORTS: usize = 2;
/// How long a query waits for the index to catch up, and again for a reader permit.
const WAIT_TIMEOUT: Duration = Duration::from_secs(2);
/// The pause between batches, so that several updates of an inspection are written together. Skipped while a query is
/// waiting.
const BATCH_PAUSE: Duration = Duration::from_secs(5);
/// The size of a batch while the log is busy and no query is waiting, to give commits priority.
const BUSY_BATCH_ENTRIES: usize = 256;
/// If the index lags by more than this many entries and the log is not busy, it catches up without pausing.
const SKIP_PAUSE_LAG: u64 = 1024;
/// The longest extension of a pause for containers that await their selection.
const MAX_YIELD: Duration = Duration::from_secs(30);
/// The index does not yield if it lags by more entries than a large vessel adds, so that it can catch up for a query.
const MAX_YIELD_LAG: u64 = 32 * 1024;
const YIELD_POLL_INTERVAL: Duration = Duration::from_millis(250);

/// A failed search query.
#[derive(Debug, thiserror::Error)]
pub(crate) enum QueryError {
    /// The index is lagging or being rebuilt.
    #[error(
        "the search index of this node is incomplete: it is catching up with the decision log ({indexed} of {size} entries); retry, or use another node"
    )]
    Behind { indexed: u64, size: u64 },
    /// All readers are busy.
    #[error("this node runs at most {MAX_READERS} searches at once, and {MAX_REPORTS} reports among them; retry")]
    Busy,
    /// The database failed.
    #[error(transparent)]
    Index(#[from] Error),
}

/// A handle to a node's search index. Clones share state.
#[derive(Debug, Clone)]
pub(crate) struct SearchIndex(Arc<Shared>);

#[derive(Debug)]
struct Shared {
    index: Index,
    health: StoreHealth,
    /// The number of indexed entries. 0 until the index is verified to match this log.
    indexed: watch::Sender<u64>,
    /// The largest log size that a query has waited for.
    awaited_log_size: watch::Sender<u64>,
    damaged: Notify,
    readers: Arc<Semaphore>,
    reports: Arc<Semaphore>,
}

impl Shared {
    fn report_fault(&self, error: &Error) {
        match error {
            Error::Damaged(cause) => self.health.report(StoreKind::Search, StoreCondition::Damaged, cause),
            Error::Storage(cause) => self.health.report(StoreKind::Search, StoreCondition::Unwritable, cause),
            Error::Entry { .. } | Error::Cancelled => {}
        }
    }
}

impl SearchIndex {
    pub(crate) fn new(data_dir: &Path, health: StoreHealth) -> Self {
        Self(Arc::new(Shared {
            index: Index::new(&data_dir.join(DIRECTORY)),
            health,
            indexed: watch::Sender::new(0),
            awaited_log_size: watch::Sender::new(0),
            damaged: Notify::new(),
            readers: Arc::new(Semaphore::new(MAX_READERS)),
            reports: Arc::new(Semaphore::new(MAX_REPORTS)),
        }))
    }

    /// Follows the log until `stop`.
    pub(crate) async fn follow(self, consensus: Consensus, stop: CancellationToken) {
        let indexer = Indexer {
            shared: self.0,
            load: LogLoad::new(*consensus.watch_log_size().borrow()),
            consensus: consensus.clone(),
            log_is_busy: false,
        };
        projection::run_consumer(indexer, &consensus, 0, &stop).await;
    }

    /// Waits for the index to open, checks every page, and triggers a rebuild if any is damaged.
    pub(crate) async fn scrub(&self) {
        let _ = self.0.indexed.subscribe().wait_for(|indexed| *indexed > 0).await;
        let shared = Arc::clone(&self.0);
        if let Ok(Err(error @ Error::Damaged(_))) = tasks::run_detached(move || shared.index.check()).await {
            self.0.report_fault(&error);
            self.0.damaged.notify_one();
        }
    }

    /// Waits briefly until the index holds `size` entries, and returns how many it holds.
    pub(crate) async fn wait_for(&self, size: u64) -> u64 {
        self.0
            .awaited_log_size
            .send_modify(|wanted| *wanted = size.max(*wanted));
        let mut indexed = self.0.indexed.subscribe();
        // A rebuild would not finish in time.
        if size.saturating_sub(*indexed.borrow()) <= Indexer::BATCH_ENTRIES as u64 {
            let _ = timeout(WAIT_TIMEOUT, indexed.wait_for(|indexed| *indexed >= size)).await;
        }
        *indexed.borrow()
    }

    /// Runs `query` on a blocking thread, once the index holds at least the first `size` log entries.
    pub(crate) async fn read<T: Send + 'static>(
        &self,
        size: u64,
        query: impl FnOnce(&Reader<'_>) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, QueryError> {
        let shared = &self.0;
        let size = size.max(1);
        let indexed = self.wait_for(size).await;
        if indexed < size {
            return Err(QueryError::Behind { indexed, size });
        }
        let Ok(Ok(permit)) = timeout(WAIT_TIMEOUT, Arc::clone(&shared.readers).acquire_owned()).await else {
            return Err(QueryError::Busy);
        };
        let result = run_blocking(shared, move |index| {
            let _permit = permit;
            index.read(|reader| match reader.entry_count()? {
                // The index was reset after the wait above.
                indexed if indexed < size => Ok(Err(QueryError::Behind { indexed, size })),
                _ => query(reader).map(Ok),
            })
        })
        .await;
        if let Err(error @ Error::Damaged(_)) = &result {
            shared.report_fault(error);
            shared.damaged.notify_one();
        }
        result?
    }

    /// Like `read`, but runs a report. Dropping the future cancels the report.
    pub(crate) async fn report<T: Send + 'static>(
        &self,
        size: u64,
        report: impl FnOnce(&dyn Source) -> Result<T, source::Error> + Send + 'static,
    ) -> Result<Result<T, source::Error>, QueryError> {
        let Ok(Ok(permit)) = timeout(WAIT_TIMEOUT, Arc::clone(&self.0.reports).acquire_owned()).await else {
            return Err(QueryError::Busy);
        };
        let dropped = CancellationToken::new();
        let _guard = dropped.clone().drop_guard();
        let query = move |reader: &Reader<'_>| {
            let _permit = permit;
            reader.report(&|| dropped.is_cancelled(), report)
        };
        self.read(size, query).await
    }
}

type BoxedWork = Box<dyn FnOnce() -> std::io::Result<Box<dyn Any + Send>> + Send>;

/// Work and result are boxed, so that tokio's task code is compiled once instead of once for each caller.
async fn run_blocking<T: Send + 'static>(
    shared: &Arc<Shared>,
    work: impl FnOnce(&Index) -> Result<T, Error> + Send + 'static,
) -> Result<T, Error> {
    let shared = Arc::clone(shared);
    let work: BoxedWork = Box::new(move || Ok(Box::new(work(&shared.index))));
    let result = Blocking::Threads.run(work).await?;
    *result.downcast().expect("the work returns this type")
}

struct Indexer {
    shared: Arc<Shared>,
    consensus: Consensus,
    load: LogLoad,
    log_is_busy: bool,
}

impl Indexer {
    /// Updates `log_is_busy`, and returns the log's size.
    fn sample_load(&mut self) -> u64 {
        let size = *self.consensus.watch_log_size().borrow();
        self.log_is_busy = self.load.check_busy(size);
        size
    }

    /// False if the index was made from another log, as after a restore into an old data directory.
    async fn matches_log(&self, cursor: Cursor) -> anyhow::Result<bool> {
        if self.consensus.view().log_size <= cursor.entry {
            // After a restart, the node may not have replayed its log yet.
            self.consensus.read_within(Consistency::Quorum, WAIT_TIMEOUT).await?;
        }
        let entries = self.consensus.entries(cursor.entry, 1).await?;
        Ok(entries
            .first()
            .is_some_and(|(_, leaf)| Digest::of(leaf) == cursor.digest))
    }
}

impl Consumer for Indexer {
    /// A batch writes each of its inspections once, however many entries concern it.
    const BATCH_ENTRIES: usize = 65_536;

    fn batch_entries(&self) -> usize {
        let query_is_waiting = *self.shared.awaited_log_size.borrow() > *self.shared.indexed.borrow();
        if self.log_is_busy && !query_is_waiting {
            BUSY_BATCH_ENTRIES
        } else {
            Self::BATCH_ENTRIES
        }
    }

    async fn resume(&mut self, _: u64) -> anyhow::Result<u64> {
        let opened = run_blocking(&self.shared, Index::open).await;
        let mut cursor = opened.inspect_err(|error| self.shared.report_fault(error))?;
        if let Some(stored) = cursor
            && !self.matches_log(stored).await?
        {
            tracing::warn!("the search index was made from another decision log; it is being rebuilt");
            self.shared.index.discard();
            cursor = run_blocking(&self.shared, Index::open).await?;
        }
        let next = cursor.map_or(0, |cursor| cursor.entry + 1);
        self.shared.indexed.send_replace(next);
        Ok(next)
    }

    async fn consume(&mut self, batch: Batch) -> anyhow::Result<()> {
        let Some((last_entry, last_bytes)) = batch.last() else {
            return Ok(());
        };
        let leaf_cache = self.consensus.leaf_cache().clone();
        let (next, last_command) = (last_entry + 1, leaf_cache.decode(*last_entry, last_bytes)?.number);
        let append = move |index: &Index| index.append(&batch, |entry, bytes| leaf_cache.take(entry, bytes));
        let appended = run_blocking(&self.shared, append).await;
        appended.inspect_err(|error| self.shared.report_fault(error))?;
        self.shared.indexed.send_replace(next);
        // Publish the cursor now, so that the pause does not count as lag.
        tasks::set_cursor(next);
        let has_caught_up = self.sample_load() <= next + SKIP_PAUSE_LAG;
        if has_caught_up {
            self.shared.health.set(StoreKind::Search, StoreCondition::Damaged, None);
        }
        let least = match has_caught_up || self.log_is_busy {
            true => BATCH_PAUSE,
            false => Duration::ZERO,
        };
        let should_yield = || {
            let view = self.consensus.view();
            view.log_size <= next + MAX_YIELD_LAG && selections_wait(&view.ledger, last_command)
        };
        tokio::select! {
            biased;
            () = self.state_lost() => anyhow::bail!("the search index is missing or damaged"),
            () = pause(least, should_yield, self.shared.awaited_log_size.subscribe(), next) => {}
        }
        self.sample_load();
        Ok(())
    }

    async fn state_lost(&self) {
        self.shared.damaged.notified().await;
    }
}

/// Whether the cluster is about to select a container that has changed after `since`. Containers that wait for
/// something else, such as their manifest, do not count.
fn selections_wait(ledger: &Ledger, since: CommandNo) -> bool {
    ledger.is_selective()
        && ledger.changed_since(since).any(|case| {
            (case.stage == Stage::Announced || ledger.awaits_selection(case)) && !ledger.defers_selection(case)
        })
}

/// Waits for `least`, and then for at most [`MAX_YIELD`] while `should_yield` holds. Returns at once if a query waits
/// for entry `next` or a later one.
async fn pause(
    least: Duration,
    should_yield: impl Fn() -> bool,
    mut awaited_log_size: watch::Receiver<u64>,
    next: u64,
) {
    let yielding = async {
        sleep(least).await;
        while should_yield() {
            sleep(YIELD_POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        biased;
        _ = awaited_log_size.wait_for(|awaited| *awaited > next) => {}
        _ = timeout(least + MAX_YIELD, yielding) => {}
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::*;

    /// Returns the length of a pause in seconds, given when the selections end and when a query arrives.
    async fn pause_s(selections_end_s: u64, query_s: u64) -> u64 {
        let (started, awaited) = (Instant::now(), watch::Sender::new(7));
        let should_yield = || started.elapsed().as_secs() < selections_end_s;
        let query = async {
            sleep(Duration::from_secs(query_s)).await;
            awaited.send_replace(8);
            std::future::pending().await
        };
        tokio::select! {
            () = pause(BATCH_PAUSE, should_yield, awaited.subscribe(), 7) => started.elapsed().as_secs(),
            never = query => never,
        }
    }

    #[tokio::test(start_paused = true)]
    async fn the_index_yields_to_selections_for_a_limited_time_and_never_while_a_query_waits() {
        assert_eq!(pause_s(0, 999).await, BATCH_PAUSE.as_secs());
        assert_eq!(pause_s(12, 999).await, 12);
        assert_eq!(pause_s(999, 999).await, (BATCH_PAUSE + MAX_YIELD).as_secs());
        assert_eq!(pause_s(999, 1).await, 1);
        assert_eq!(pause_s(999, 9).await, 9);
    }
}
