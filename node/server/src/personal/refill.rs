//! Restores missing records from peers or from an import, and counts lost records.

use std::collections::BTreeSet;
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::Duration;

use futures::Stream;
use portcullis_domain::backoff::Backoff;
use portcullis_domain::id::{Digest, InspectionNo, Timestamp};
use portcullis_domain::manifest::Personal;
use portcullis_domain::mutant;
use portcullis_personal::{Change, Error, Kind, Lookup, Record, Store};
use portcullis_proto::internal::v1::PersonalPiece;
use tokio::time::{Instant, sleep, timeout};
use tonic::Status;

use super::peers::MAX_IDS_PER_REQUEST;
use super::{CATCH_UP_TIMEOUT, PersonalData, pieces, read_error_to_write_error};
use crate::tasks;

/// The backoff between attempts while this node lacks a record that no responsive node can supply.
const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(200), Duration::from_secs(20));
/// Fetched and imported records are written in batches of about this size.
const BATCH_BYTES: usize = 16 << 20;
/// A long pass updates the count of missing records this often.
const RECOUNT_INTERVAL: Duration = Duration::from_secs(1);

/// The latest counts of this node's missing and lost records.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct MissingCounts {
    /// Records that the log refers to and the store lacks, including the lost ones.
    pub(crate) missing: u64,
    /// Records that no member had. `None` until this process has caught up with the log and reached every member.
    pub(crate) lost: Option<u64>,
}

/// The result of one attempt to fetch all missing records.
pub(super) struct RefillResult {
    pub(super) missing: u64,
    /// `None` if an unresponsive member may have some of the records.
    lost: Option<u64>,
}

impl PersonalData {
    pub(crate) fn missing_counts(&self) -> MissingCounts {
        *self.lock_missing_counts()
    }

    fn lock_missing_counts(&self) -> MutexGuard<'_, MissingCounts> {
        self.0.missing_counts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fetches missing records for as long as the node runs.
    pub(super) async fn refill_loop(&self) {
        let mut backoff = RETRY_BACKOFF;
        loop {
            let log_size = *self.0.consensus.watch_log_size().borrow();
            let caught_up = timeout(CATCH_UP_TIMEOUT, self.wait_applied(log_size)).await.is_ok();
            let result = self.refill().await;
            tasks::record_attempt(result.is_ok());
            let result = result.ok().filter(|_| caught_up);
            if let Some(lost) = result.as_ref().and_then(|result| result.lost) {
                let before = self.lock_missing_counts().lost.replace(lost);
                if lost > before.unwrap_or(0) {
                    tracing::error!(
                        lost,
                        "personal records are on no node; import them with `portcullis cluster import`"
                    );
                }
            }
            if result.is_some_and(|result| result.missing == 0) {
                backoff.reset();
                tokio::select! {
                    biased;
                    () = self.0.record_missing.notified() => {}
                    () = self.0.refill_now.notified() => {}
                }
            } else {
                let _ = timeout(
                    backoff.next_delay() - RETRY_BACKOFF.initial(),
                    self.0.refill_now.notified(),
                )
                .await;
            }
            // The record may still be in flight to this node.
            sleep(RETRY_BACKOFF.initial()).await;
        }
    }

    /// Requests every missing record from the other members.
    pub(super) async fn refill(&self) -> Result<RefillResult, Error> {
        let missing_reasons = self.refill_pending_reasons().await?;
        let (replica, mut after_position, mut lost) = (&self.0.replica, 0, Some(0));
        let (mut next_count_at, lost_before, mut recovered) = (Instant::now(), self.missing_counts().lost, false);
        loop {
            let page = replica
                .with_store(move |store| store.missing_records(after_position, MAX_IDS_PER_REQUEST as u32))
                .await?;
            let Some((last, _)) = page.last() else {
                let missing = self.count_missing().await?;
                // Some records that were counted as lost have turned up, so the old count is unreliable. A member that
                // did not respond may have the rest, so count none as lost.
                if lost.is_none() && recovered && Some(missing) < lost_before {
                    lost = Some(0);
                }
                return Ok(RefillResult {
                    missing: missing + missing_reasons,
                    lost: lost.map(|lost: u64| lost.min(missing)),
                });
            };
            if Instant::now() >= next_count_at {
                self.count_missing().await?;
                next_count_at = Instant::now() + RECOUNT_INTERVAL;
            }
            let mut absent: BTreeSet<Digest> = page.iter().map(|(_, id)| *id).collect();
            let (fetched, all_responded) = self.0.peers.fetch(&Vec::from_iter(absent.clone()), BATCH_BYTES).await;
            let (mut records, mut erased) = (Vec::new(), Vec::new());
            for (id, found) in fetched.into_iter().filter(|(id, _)| absent.remove(id)) {
                match found {
                    Lookup::Found(record) => records.push(Arc::new(record)),
                    Lookup::Erased => erased.push((Timestamp::ZERO, Change::Erased(id))),
                    Lookup::Missing => {}
                }
            }
            // A fetch that reached the size limit may be incomplete, so in that case the same page is requested again.
            if records.iter().map(|record| record.bytes().len()).sum::<usize>() < BATCH_BYTES {
                records.extend(self.recover_from_ledger(&mut absent));
                let is_certain = all_responded || absent.is_empty();
                (after_position, lost) = (
                    *last,
                    lost.filter(|_| is_certain).map(|lost| lost + absent.len() as u64),
                );
            }
            // Mutation tests can discard the records here as a deliberate bug. Production builds omit this line.
            mutant!(PersonalDataNotFetched, records.clear());
            if !records.is_empty() {
                replica.put(records).await?;
                recovered = true;
            }
            // A restored store has tombstones for erasures that are not in its log. Copy them, or this node would
            // request those records forever.
            if !erased.is_empty() {
                replica
                    .with_store(move |store| store.apply(&erased, store.cursor()?))
                    .await?;
            }
        }
    }

    /// Fetches the reasons of first rulings, to which only the ledger refers. Returns how many are still absent.
    async fn refill_pending_reasons(&self) -> Result<u64, Error> {
        let pending = Vec::from_iter(self.0.consensus.view().ledger.pending_reason_records());
        if pending.is_empty() {
            return Ok(0);
        }
        let absent = self
            .0
            .replica
            .with_store(move |store| store.absent_among(&pending))
            .await?;
        if absent.is_empty() {
            return Ok(0);
        }
        let (fetched, _) = self.0.peers.fetch(&absent, usize::MAX).await;
        let records = Vec::from_iter(fetched.into_values().filter_map(|found| match found {
            Lookup::Found(record) => Some(Arc::new(record)),
            _ => None,
        }));
        let still_absent = absent.len().saturating_sub(records.len());
        if !records.is_empty() {
            self.0.replica.put(records).await?;
        }
        Ok(still_absent as u64)
    }

    async fn count_missing(&self) -> Result<u64, Error> {
        let missing = self.0.replica.with_store(|store| store.missing_count()).await?;
        let mut counts = self.lock_missing_counts();
        (counts.missing, counts.lost) = (missing, counts.lost.map(|lost| lost.min(missing)));
        Ok(missing)
    }

    /// Recovers names from the ledger. If an announcement was in flight during the upgrade to cluster version 3, its
    /// names are in the ledger but in no node's store.
    fn recover_from_ledger(&self, absent: &mut BTreeSet<Digest>) -> Vec<Arc<Record>> {
        if absent.is_empty() {
            return Vec::new();
        }
        let view = self.0.consensus.view();
        let open = view.ledger.inspections_from(InspectionNo(0));
        let parties = open.flat_map(|case| view.ledger.legacy_parties(case.no));
        let records = parties.filter_map(|party| match &party.identity {
            Personal::Open { salt, value } => Some(Record::new(Kind::Party(party.role), *salt, value.as_bytes())),
            Personal::Sealed(_) => None,
        });
        let recovered = records.filter(|record| absent.remove(&record.id()));
        recovered.map(Arc::new).collect()
    }

    /// Replicates the `records` that the log refers to and this node lacks, and returns their count. Erased records are
    /// not restored.
    pub(crate) async fn restore_missing(&self, records: Vec<Arc<Record>>) -> Result<usize, Status> {
        let missing = self.read(move |store| filter_missing(store, records)).await;
        let missing = missing.map_err(read_error_to_write_error)?;
        let count = missing.len();
        if count > 0 {
            self.store(missing).await?;
            self.0.refill_now.notify_one();
        }
        Ok(count)
    }

    /// Restores missing records from a stream, and returns their count.
    pub(crate) async fn import(
        &self,
        mut incoming: impl Stream<Item = Result<PersonalPiece, Status>> + Unpin,
    ) -> Result<u64, Status> {
        let (mut imported, mut batch, mut bytes) = (0, Vec::new(), 0);
        loop {
            let next = pieces::next_record(&mut incoming).await?;
            let ended = next.is_none();
            bytes += next.as_ref().map_or(0, |record| record.bytes().len());
            batch.extend(next.map(Arc::new));
            if ended || bytes >= BATCH_BYTES || batch.len() >= MAX_IDS_PER_REQUEST {
                imported += self.restore_missing(std::mem::take(&mut batch)).await? as u64;
                bytes = 0;
            }
            if ended {
                self.0.refill_now.notify_one();
                return Ok(imported);
            }
        }
    }
}

fn filter_missing(store: &Store, records: Vec<Arc<Record>>) -> Result<Vec<Arc<Record>>, Error> {
    let if_missing = |record: Arc<Record>| {
        store
            .is_missing(record.id())
            .map(|missing| missing.then_some(record))
            .transpose()
    };
    records.into_iter().filter_map(if_missing).collect()
}
