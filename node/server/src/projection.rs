//! Consumers of the decision log. Each gets every entry once and in order, whatever reads fail in between.

use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt as _};
use portcullis_consensus::{Consensus, ReadError};
use portcullis_domain::codec;
use portcullis_domain::event::Leaf;
use portcullis_domain::id::EntryNo;
use tokio_util::sync::CancellationToken;

use crate::tasks;

/// The delay before a failed read is retried doubles between these.
const RETRY_MIN: Duration = Duration::from_millis(100);
const RETRY_MAX: Duration = Duration::from_secs(10);

/// State that is derived from the decision log.
pub(crate) trait Projection: Send {
    /// Takes the next entry. If this panics, that entry is skipped: a retry would panic again.
    fn apply(&mut self, entry: EntryNo, leaf: &Leaf) -> impl Future<Output = ()> + Send;
}

/// Feeds a projection from entry `from` on, until `stop`.
pub(crate) async fn follow(projection: impl Projection, consensus: &Consensus, from: u64, stop: &CancellationToken) {
    stop.run_until_cancelled(feed(projection, |next| consensus.follow(next), from))
        .await;
}

/// Ends when a stream that `open` gave ends without an error.
async fn feed<S>(mut projection: impl Projection, mut open: impl FnMut(u64) -> S, mut next: u64)
where
    S: Stream<Item = Result<(u64, Bytes), ReadError>>,
{
    let mut delay = RETRY_MIN;
    tasks::set_cursor(next);
    loop {
        let mut entries = std::pin::pin!(open(next));
        let error = loop {
            let (entry, bytes) = match entries.next().await {
                Some(Ok(read)) => read,
                Some(Err(error)) => break error,
                None => return,
            };
            match codec::from_bytes::<Leaf>(&bytes) {
                Ok(leaf) => {
                    tasks::survives(async { projection.apply(EntryNo(entry), &leaf).await }).await;
                }
                Err(error) => tracing::error!(entry, %error, "a projection skips a log entry that it cannot decode"),
            }
            (next, delay) = (entry + 1, RETRY_MIN);
            tasks::set_cursor(next);
        };
        tracing::warn!(entry = next, %error, "a projection cannot read the decision log, and will retry");
        tokio::time::sleep(delay).await;
        delay = RETRY_MAX.min(2 * delay);
    }
}

#[cfg(test)]
mod tests {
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
        })
        .into()
    }

    #[tokio::test(start_paused = true)]
    async fn failed_reads_lose_no_entry_and_a_panic_loses_only_its_own() {
        let (tasks, stop, (seen, mut all)) = (Tasks::default(), CancellationToken::new(), mpsc::unbounded_channel());
        // Every stream fails after three entries; the log ends at 12.
        let open = |next: u64| {
            let entries = (next..12).take(3).map(|entry| Ok((entry, leaf())));
            let failure = (next + 3 < 12).then_some(Err(ReadError::NoQuorum { waited: RETRY_MIN }));
            futures::stream::iter(entries.chain(failure))
        };
        supervise!(tasks, "counts", stop, [seen], async move {
            stop.run_until_cancelled(feed(seen, open, 2)).await;
        });
        drop(seen);
        let mut entries = Vec::new();
        while all.recv_many(&mut entries, 100).await > 0 {}
        assert_eq!(entries, [2, 3, 4, 5, 6, 8, 9, 10, 11]);
        let record = tasks.records()["counts"];
        assert_eq!((record.cursor, record.panics), (Some(12), 1));
    }
}
