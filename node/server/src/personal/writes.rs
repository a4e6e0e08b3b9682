//! Makes new records durable. Concurrent small writes share one local commit and one round of replication.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use portcullis_personal::Record;
use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tonic::Status;

use super::peers::is_batchable;
use super::{PersonalData, no_quorum, not_stored};

/// The next round starts after this time even if the current one is unfinished, for example because of a slow remote
/// zone.
const MAX_ROUND_WAIT: Duration = Duration::from_millis(100);

type Write = (Vec<Arc<Record>>, oneshot::Sender<Result<(), Status>>);

/// Writes queued for the next round, or `None` if no writer task is running. Admission control bounds the length.
#[derive(Default)]
pub(super) struct Queue(Mutex<Option<Vec<Write>>>);

impl Queue {
    fn lock(&self) -> MutexGuard<'_, Option<Vec<Write>>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Takes the next round of writes. If there are none, marks the queue idle so that the next write spawns a new
    /// task.
    fn take(&self) -> Option<Vec<Write>> {
        let mut queue = self.lock();
        let round = queue.take().filter(|round| !round.is_empty());
        *queue = round.as_ref().map(|_| Vec::new());
        round
    }
}

impl PersonalData {
    /// Makes records durable on this node and on a quorum.
    pub(crate) async fn store(&self, records: Vec<Arc<Record>>) -> Result<(), Status> {
        if !is_batchable(&records) {
            return self.store_now(records).await;
        }
        let (result_sender, result) = oneshot::channel();
        let idle = {
            let mut queue = self.0.writes.lock();
            let idle = queue.is_none();
            queue.get_or_insert_default().push((records, result_sender));
            idle
        };
        if idle {
            // Spawn a task, so that one caller's timeout does not cancel other callers' writes.
            tokio::spawn(self.clone().store_queued());
        }
        result
            .await
            .unwrap_or_else(|_| Err(not_stored("the write was interrupted")))
    }

    async fn store_queued(self) {
        while let Some(mut round) = self.0.writes.take() {
            round.retain(|(_, result_sender)| !result_sender.is_closed());
            let (records, waiting): (Vec<_>, Vec<_>) = round.into_iter().unzip();
            let personal = self.clone();
            let round = tokio::spawn(async move {
                let stored = personal.store_now(records.into_iter().flatten().collect()).await;
                for result_sender in waiting {
                    let _ = result_sender.send(stored.clone());
                }
            });
            let _ = timeout(MAX_ROUND_WAIT, round).await;
        }
    }

    async fn store_now(&self, records: Vec<Arc<Record>>) -> Result<(), Status> {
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
