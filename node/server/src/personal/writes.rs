//! Makes new records durable. Concurrent small writes share one local commit and one round of replication.

use std::sync::atomic::Ordering;
use std::sync::{Arc, PoisonError};

use portcullis_personal::Record;
use tokio::time::Instant;
use tonic::Status;

use super::peers::is_batchable;
use super::{PersonalData, no_quorum, not_stored};

/// A round costs every replica a sync, so concurrent requests are divided into only this many: one being filled, one
/// being stored and one being committed. A few concurrent requests never wait.
const PIPELINE_STAGES: usize = 3;

impl PersonalData {
    /// Makes records durable on this node and on a quorum.
    pub(crate) async fn store(&self, records: Vec<Arc<Record>>) -> Result<(), Status> {
        if !is_batchable(&records) {
            return self.clone().store_now(records).await;
        }
        let target_size = self.0.requests_with_parties.load(Ordering::Relaxed) / PIPELINE_STAGES;
        let personal = self.clone();
        let store = move |writes: Vec<Vec<Arc<Record>>>| personal.clone().store_now(writes.concat());
        self.0.writes.join(records, target_size, store).await
    }

    async fn store_now(self, records: Vec<Arc<Record>>) -> Result<(), Status> {
        let shared = &*self.0;
        // No log entry refers to the records yet, so pin them to prevent their deletion as orphans.
        let pin = || {
            let until = Instant::now() + shared.call_timeout;
            let mut pins = shared.pins.lock().unwrap_or_else(PoisonError::into_inner);
            pins.extend(records.iter().map(|record| (record.id(), until)));
        };
        pin();
        let (local, remote) = futures::join!(
            shared.replica.put(records.clone()),
            shared.peers.replicate(&records, shared.call_timeout)
        );
        local.map_err(not_stored)?;
        remote.map_err(|reason| no_quorum(&reason))?;
        // Renew the pins, so that they last for the command's full timeout.
        pin();
        Ok(())
    }
}
