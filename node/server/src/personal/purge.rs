//! Purges erased and unreferenced records from this node's files.

use std::collections::BTreeSet;
use std::sync::PoisonError;
use std::time::Duration;

use portcullis_consensus::Consistency;
use portcullis_domain::id::{Digest, NodeId};
use portcullis_personal::Error;
use tokio::time::{Instant, sleep, timeout};

use super::PersonalData;
use crate::tasks;

/// How often to look for unreferenced records.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);
/// How long a record must be unreferenced before it is deleted.
const GRACE_PERIOD: Duration = Duration::from_secs(60);
/// Replaces `GRACE_PERIOD` after startup or an erasure.
const URGENT_GRACE_PERIOD: Duration = Duration::from_secs(2);
const RETRY_DELAY: Duration = Duration::from_millis(500);

impl PersonalData {
    /// Purges at startup, after each erasure and periodically. Never returns.
    pub(super) async fn purge_loop(&self) {
        let mut erasures = self.0.erasure_count.subscribe();
        loop {
            let erasure_count = *erasures.borrow_and_update();
            let urgent = *self.0.purged_erasure_count.borrow() != Some(erasure_count);
            let purge = self.purge(urgent);
            let result = match urgent {
                true => purge.await,
                false => tokio::select! {
                    biased;
                    _ = erasures.changed() => continue,
                    result = purge => result,
                },
            };
            tasks::record_attempt(result.is_ok());
            match result {
                Ok(()) => {
                    self.0.purged_erasure_count.send_replace(Some(erasure_count));
                    let _ = timeout(SWEEP_INTERVAL, erasures.changed()).await;
                }
                Err(error) => {
                    tracing::warn!(%error, "erased personal data could not be purged from the files; retrying");
                    sleep(10 * RETRY_DELAY).await;
                }
            }
        }
    }

    /// Deletes records orphaned by refused, retried or lost commands. An orphan may contain a copy of an erased name.
    async fn purge(&self, urgent: bool) -> Result<(), Error> {
        if urgent {
            self.checkpoint().await?;
        }
        // After a restore, every record is unreferenced until the log has been applied again.
        let log_size = *self.0.consensus.watch_log_size().borrow();
        self.wait_applied(log_size).await;
        let replica = &self.0.replica;
        let mut orphans = replica.with_store(|store| store.unreferenced()).await?;
        self.spare_pending_reasons(&mut orphans);
        if !orphans.is_empty() {
            sleep(if urgent { URGENT_GRACE_PERIOD } else { GRACE_PERIOD }).await;
        }
        // A node pins the records of a command while it proposes that command. Do not delete pinned records: a peer
        // that has deleted its copy too early must be able to fetch it from this node again.
        while self.any_pinned(&orphans) {
            sleep(RETRY_DELAY).await;
        }
        let still_unreferenced = BTreeSet::from_iter(replica.with_store(|store| store.unreferenced()).await?);
        orphans.retain(|id| still_unreferenced.contains(id));
        if orphans.is_empty() {
            return Ok(());
        }
        let log_size = loop {
            match self.0.consensus.read(Consistency::Quorum).await {
                Ok(view) => break view.log_size,
                Err(_) => sleep(RETRY_DELAY).await,
            }
        };
        // In this order, a reason whose second ruling arrives in between is either spared or referenced.
        self.spare_pending_reasons(&mut orphans);
        let log_size = log_size.max(self.0.consensus.view().log_size);
        self.wait_applied(log_size).await;
        replica
            .with_store(move |store| store.delete_unreferenced(&orphans))
            .await?;
        self.checkpoint().await
    }

    /// Removes the reasons of first rulings, to which only the ledger refers.
    fn spare_pending_reasons(&self, orphans: &mut Vec<Digest>) {
        let pending = BTreeSet::from_iter(self.0.consensus.view().ledger.pending_reason_records());
        orphans.retain(|id| !pending.contains(id));
    }

    /// Checkpoints the store, retrying while a backup is reading its files.
    async fn checkpoint(&self) -> Result<(), Error> {
        while !self.0.replica.with_store(|store| store.checkpoint()).await? {
            sleep(RETRY_DELAY).await;
        }
        Ok(())
    }

    fn any_pinned(&self, ids: &[Digest]) -> bool {
        let (mut pins, now) = (
            self.0.pins.lock().unwrap_or_else(PoisonError::into_inner),
            Instant::now(),
        );
        pins.retain(|_, until| *until > now);
        ids.iter().any(|id| pins.contains_key(id))
    }

    /// Waits until all records erased by the first `log_size` entries are purged from this node's files. Fails if the
    /// store is faulty or this node still holds notes in memory that it could not store.
    pub(super) async fn wait_purged(&self, log_size: u64) -> Result<(), String> {
        let confirmed = async {
            self.wait_applied(log_size).await;
            self.wait_verified().await?;
            let erasure_count = Some(*self.0.erasure_count.borrow());
            let _ = self
                .0
                .purged_erasure_count
                .subscribe()
                .wait_for(|purged| *purged >= erasure_count)
                .await;
            match self.0.backlog.has_notes() {
                true => Err("this node has notes that it could not store yet".to_owned()),
                false => Ok(()),
            }
        };
        let mut confirmed = std::pin::pin!(confirmed);
        loop {
            self.fault().map_or(Ok(()), Err)?;
            if let Ok(result) = timeout(RETRY_DELAY, &mut confirmed).await {
                return result;
            }
        }
    }

    /// Returns the members that do not confirm in time that they purged all erasures in the first `log_size` entries,
    /// each with a flag that is true if its store is faulty.
    pub(crate) async fn unconfirmed_erasures(&self, log_size: u64, time_limit: Duration) -> Vec<(NodeId, bool)> {
        let (local_result, mut nodes) = futures::join!(
            timeout(time_limit, self.wait_purged(log_size)),
            self.0.peers.unconfirmed_erasures(log_size, time_limit)
        );
        if local_result != Ok(Ok(())) {
            nodes.push((NodeId(self.0.consensus.node()), local_result.is_ok()));
        }
        nodes.sort();
        nodes
    }
}
