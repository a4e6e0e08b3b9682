//! Drives consumers of the decision log. Each consumer receives every entry once and in order, even across failures.

use std::time::Duration;

use bytes::Bytes;
use portcullis_consensus::{Consensus, LeafCache, LogLoad, ReadError};
use portcullis_domain::backoff::Backoff;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::EntryNo;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::tasks;

const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(10));
const MAX_BATCH_ENTRIES: usize = 2048;
/// A batch ends once it has this many bytes.
const MAX_BATCH_BYTES: usize = 16 << 20;
/// While the log is busy, an in-memory projection wakes at this interval instead of on every commit.
const BUSY_PAUSE: Duration = Duration::from_millis(25);
/// The interval over which the log's growth is measured to decide whether the log is busy.
const LOAD_WINDOW: Duration = Duration::from_millis(100);

/// Consecutive entries with their numbers.
pub(crate) type Batch = Vec<(u64, Bytes)>;

/// Derives state from batches of log entries. A persistent consumer stores its own cursor.
pub(crate) trait Consumer: Send {
    /// The size of a batch while the consumer is behind the log.
    const BATCH_ENTRIES: usize = MAX_BATCH_ENTRIES;

    /// Returns the maximum size of the next batch.
    fn batch_entries(&self) -> usize {
        Self::BATCH_ENTRIES
    }

    /// Returns the entry to resume from, or 0 to rebuild. Called at startup and after each error. `next` is the entry
    /// after the last successful batch.
    fn resume(&mut self, next: u64) -> impl Future<Output = anyhow::Result<u64>> + Send {
        std::future::ready(Ok(next))
    }

    /// Applies a batch atomically.
    fn consume(&mut self, batch: Batch) -> impl Future<Output = anyhow::Result<()>> + Send;

    /// Resolves if the stored state is found to be missing or damaged, so that it is rebuilt even while the log is
    /// idle.
    fn state_lost(&self) -> impl Future<Output = ()> + Send {
        std::future::pending()
    }
}

/// A consumer that keeps its state in memory and cannot fail.
pub(crate) trait Projection: Send {
    /// Applies the next entry. If this panics, the entry is skipped, because a retry would panic again.
    fn apply(&mut self, entry: EntryNo, leaf: &Leaf) -> impl Future<Output = ()> + Send;
}

/// Decodes each log entry into a [`Leaf`] and passes it to a projection.
struct ProjectionConsumer<P> {
    projection: P,
    cache: LeafCache,
    load: LogLoad,
    /// When the load was last measured, and whether the log was busy.
    last_load_sample: (Instant, bool),
}

impl<P> ProjectionConsumer<P> {
    fn new(projection: P, cache: LeafCache, from: u64) -> Self {
        Self {
            projection,
            cache,
            load: LogLoad::new(from),
            last_load_sample: (Instant::now(), false),
        }
    }
}

impl<P: Projection> Consumer for ProjectionConsumer<P> {
    async fn consume(&mut self, batch: Batch) -> anyhow::Result<()> {
        let (count, next) = (batch.len(), batch.last().map_or(0, |(entry, _)| entry + 1));
        for (entry, bytes) in batch {
            match self.cache.decode(entry, &bytes) {
                Ok(leaf) => {
                    tasks::run_catching_panic(async { self.projection.apply(EntryNo(entry), &leaf).await }).await;
                }
                Err(error) => tracing::error!(entry, %error, "a projection skips a log entry that it cannot decode"),
            }
            tokio::task::coop::consume_budget().await;
        }
        if self.last_load_sample.0.elapsed() >= LOAD_WINDOW {
            self.last_load_sample = (Instant::now(), self.load.check_busy(next));
        }
        // A large batch means that the projection is catching up, so do not pause.
        if self.last_load_sample.1 && count < MAX_BATCH_ENTRIES / 4 {
            tasks::set_cursor(next);
            tokio::time::sleep(BUSY_PAUSE).await;
        }
        Ok(())
    }
}

/// Runs a projection, starting at entry `from`, until `stop` is cancelled.
pub(crate) async fn run_projection(
    projection: impl Projection,
    consensus: &Consensus,
    from: u64,
    stop: &CancellationToken,
) {
    let consumer = ProjectionConsumer::new(projection, consensus.leaf_cache().clone(), from);
    run_consumer(consumer, consensus, from, stop).await;
}

/// Runs a consumer, starting at entry `from`, until `stop` is cancelled.
pub(crate) async fn run_consumer(consumer: impl Consumer, consensus: &Consensus, from: u64, stop: &CancellationToken) {
    let read = |next: u64, max: usize| async move {
        if consensus.watch_log_size().wait_for(|size| *size > next).await.is_err() {
            return Err(ReadError::Stopped);
        }
        read_batch(|from, max| consensus.entries(from, max), next, max).await
    };
    stop.run_until_cancelled(feed(consumer, read, from)).await;
}

/// Collects up to `max` entries from `from` onwards. A single read of the log's files returns one page at most.
async fn read_batch<F>(read: impl Fn(u64, usize) -> F, from: u64, max: usize) -> Result<Batch, ReadError>
where
    F: Future<Output = Result<Batch, ReadError>>,
{
    let (mut batch, mut bytes) = (Batch::new(), 0);
    while batch.len() < max && bytes < MAX_BATCH_BYTES {
        let entries = match read(from + batch.len() as u64, max - batch.len()).await {
            Ok(entries) if !entries.is_empty() => entries,
            Err(error) if batch.is_empty() => return Err(error),
            // The next batch reports a lasting error.
            _ => break,
        };
        bytes += entries.iter().map(|(_, leaf)| leaf.len()).sum::<usize>();
        batch.extend(entries);
    }
    Ok(batch)
}

/// Feeds `consumer` until `read` returns `ReadError::Stopped`. `read(n, max)` waits for a batch that starts at entry `n`.
async fn feed<F>(mut consumer: impl Consumer, mut read: impl FnMut(u64, usize) -> F, mut next: u64)
where
    F: Future<Output = Result<Batch, ReadError>>,
{
    let mut backoff = RETRY_BACKOFF;
    loop {
        tasks::set_cursor(next);
        let attempt = async {
            next = consumer.resume(next).await?;
            loop {
                tasks::set_cursor(next);
                let max = consumer.batch_entries();
                let batch = tokio::select! {
                    biased;
                    batch = read(next, max) => batch?,
                    () = consumer.state_lost() => anyhow::bail!("its stored state is missing or damaged"),
                };
                let end = next + batch.len() as u64;
                consumer.consume(batch).await?;
                next = end;
                backoff.reset();
                tasks::record_attempt(true);
            }
        };
        let Err::<std::convert::Infallible, anyhow::Error>(error) = attempt.await;
        if matches!(error.downcast_ref(), Some(ReadError::Stopped)) {
            return;
        }
        tasks::record_attempt(false);
        tracing::warn!(
            entry = next,
            error = format!("{error:#}"),
            "a projection of the decision log failed, and will retry"
        );
        tokio::time::sleep(backoff.next_delay()).await;
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering};

    use portcullis_domain::codec;
    use portcullis_domain::event::{Actor, Event};
    use portcullis_domain::id::{CommandNo, InspectionNo, Timestamp};
    use tokio::sync::mpsc;

    use super::*;
    use crate::tasks::{Tasks, supervise};

    impl Projection for mpsc::UnboundedSender<u64> {
        async fn apply(&mut self, entry: EntryNo, _: &Leaf) {
            assert_ne!(entry.0, 7, "injected");
            self.send(entry.0).unwrap();
        }
    }

    fn leaf() -> Bytes {
        let event = Event::Departed {
            inspection: InspectionNo(1),
            equipment: "MSKU1234565".parse().unwrap(),
        };
        codec::to_bytes(&Leaf {
            number: CommandNo(1),
            at: Timestamp(1),
            actor: Actor::Cluster,
            event,
            salt: None,
        })
        .into()
    }

    #[tokio::test(start_paused = true)]
    async fn failed_reads_are_retried_and_a_panic_skips_only_one_entry() {
        let (tasks, stop, (sender, mut received)) =
            (Tasks::default(), CancellationToken::new(), mpsc::unbounded_channel());
        // Every other read fails; the log ends at 12.
        let reads = Arc::new(AtomicU32::new(0));
        let read_batch = move |next: u64, _| {
            std::future::ready(match reads.fetch_add(1, Ordering::Relaxed) % 2 {
                _ if next == 12 => Err(ReadError::Stopped),
                0 => Err(ReadError::NoQuorum {
                    waited: RETRY_BACKOFF.initial(),
                }),
                _ => Ok((next..12).take(3).map(|entry| (entry, leaf())).collect()),
            })
        };
        supervise!(tasks, "counts", stop, [sender, read_batch], async move {
            stop.run_until_cancelled(feed(
                ProjectionConsumer::new(sender, LeafCache::default(), 2),
                read_batch,
                2,
            ))
            .await;
        });
        drop(sender);
        let mut entries = Vec::new();
        while received.recv_many(&mut entries, 100).await > 0 {}
        assert_eq!(entries, [2, 3, 4, 5, 6, 8, 9, 10, 11]);
        let record = tasks.stats()["counts"];
        assert_eq!((record.cursor, record.panics, record.errors), (Some(12), 1, 4));
    }

    #[tokio::test]
    async fn a_batch_spans_pages_up_to_its_limits_or_an_unreadable_page() {
        let count = async |from, max, leaf_bytes| {
            let leaf = Bytes::from(vec![0; leaf_bytes]);
            let read_page = |from: u64, max: usize| {
                let page = (from..from + 10).take(max).map(|entry| (entry, leaf.clone()));
                std::future::ready((from < 100).then(|| page.collect()).ok_or(ReadError::Stopped))
            };
            let batch = read_batch(read_page, from, max).await.ok()?;
            assert!(
                batch
                    .iter()
                    .zip(from..)
                    .all(|((entry, _), expected)| *entry == expected)
            );
            Some(batch.len())
        };
        assert_eq!(count(0, 35, 1).await, Some(35));
        assert_eq!(count(0, 35, MAX_BATCH_BYTES / 16).await, Some(20));
        assert_eq!(count(80, 35, 1).await, Some(20));
        assert_eq!(count(100, 35, 1).await, None);
    }

    /// Stores only its cursor, and fails while `broken`.
    #[derive(Clone, Default)]
    struct PersistentConsumer {
        cursor: Arc<AtomicU64>,
        broken: Arc<AtomicBool>,
    }

    impl Consumer for PersistentConsumer {
        async fn resume(&mut self, _: u64) -> anyhow::Result<u64> {
            Ok(self.cursor.load(Ordering::Relaxed))
        }

        async fn consume(&mut self, batch: Batch) -> anyhow::Result<()> {
            anyhow::ensure!(!self.broken.load(Ordering::Relaxed), "disk full");
            assert_eq!(self.cursor.fetch_add(batch.len() as u64, Ordering::Relaxed), batch[0].0);
            Ok(())
        }
    }

    #[tokio::test(start_paused = true)]
    async fn failing_consumer_is_reported_and_resumes_from_its_stored_cursor() {
        let (tasks, stop, persistent) = (
            Tasks::default(),
            CancellationToken::new(),
            PersistentConsumer::default(),
        );
        persistent.cursor.store(5, Ordering::Relaxed);
        persistent.broken.store(true, Ordering::Relaxed);
        let read =
            |next: u64, _| std::future::ready((next < 9).then(|| vec![(next, leaf())]).ok_or(ReadError::Stopped));
        supervise!(tasks, "rows", stop, [persistent], async move {
            stop.run_until_cancelled(feed(persistent, read, 0)).await;
        });
        tokio::time::sleep(RETRY_BACKOFF.max()).await;
        assert!(tasks.failing().is_empty());
        tokio::time::sleep(10 * RETRY_BACKOFF.max()).await;
        assert_eq!(
            (tasks.failing(), tasks.stats()["rows"].cursor),
            (vec!["rows".to_owned()], Some(5))
        );
        persistent.broken.store(false, Ordering::Relaxed);
        tokio::time::sleep(2 * RETRY_BACKOFF.max()).await;
        assert_eq!((tasks.failing().len(), tasks.stats()["rows"].cursor), (0, Some(9)));
    }
}
