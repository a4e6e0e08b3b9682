//! Shares played outlooks between callers, and remembers each terminal's queue for six hours.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use portcullis_actors::block_in_place;
use portcullis_consensus::Consensus;
use portcullis_domain::id::TerminalId;
use portcullis_ledger::{Ledger, Workload, WorkloadLane};
use portcullis_planning::outlook::{Depth, Outlook, QueuePoint, Rehearsal};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::AbsentDevices;
use crate::clock::PortTime;
use crate::heartbeat::Heartbeats;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const SAMPLE_INTERVAL_MS: u64 = 5 * 60_000;
const HISTORY_MS: u64 = 6 * 3_600_000;
/// An outlook is reused for this multiple of the time that it took, so a cheap one is always fresh.
const REUSE_FACTOR: u32 = 4;

/// A played outlook and its inputs.
pub(crate) struct Played {
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) workload: Workload,
    pub(crate) outlook: Outlook,
    expires_at: Instant,
}

type Latest = BTreeMap<(TerminalId, Depth), Arc<Played>>;

/// Limits the requests that hold copies of the port's workloads.
#[derive(Clone)]
struct Admission(Arc<Semaphore>);

impl Default for Admission {
    fn default() -> Self {
        Self(Arc::new(Semaphore::new(4)))
    }
}

/// Clones share state.
#[derive(Clone, Default)]
pub(crate) struct Outlooks {
    /// Locked while an outlook is played, so that callers wait for one result instead of each taking a processor.
    latest: Arc<tokio::sync::Mutex<Latest>>,
    /// Lets one tried change play at a time, beside the outlooks that the alarms need.
    trying: Arc<tokio::sync::Mutex<()>>,
    admission: Admission,
    history: Arc<Mutex<BTreeMap<TerminalId, VecDeque<QueuePoint>>>>,
    endangered: Arc<Mutex<BTreeMap<TerminalId, u64>>>,
}

impl Outlooks {
    /// Returns the outlook for a workload of `ledger`, or a recent one under the same settings.
    pub(crate) async fn play(&self, ledger: &Arc<Ledger>, workload: Workload, depth: Depth) -> Arc<Played> {
        let mut latest = self.latest.lock().await;
        let (key, began) = ((workload.terminal.clone(), depth), Instant::now());
        latest.retain(|_, played| began < played.expires_at);
        if let Some(played) = latest
            .get(&key)
            .filter(|played| has_same_settings(&played.workload, &workload))
        {
            return Arc::clone(played);
        }
        let outlook = block_in_place(|| Outlook::play(&workload, depth));
        let played = Arc::new(Played {
            ledger: Arc::clone(ledger),
            workload,
            outlook,
            expires_at: Instant::now() + began.elapsed() * REUSE_FACTOR,
        });
        latest.insert(key, Arc::clone(&played));
        played
    }

    /// Admits a request that copies the port's workloads, until the result is dropped. Returns `None` if too many do.
    pub(crate) fn admit(&self) -> Option<OwnedSemaphorePermit> {
        Arc::clone(&self.admission.0).try_acquire_owned().ok()
    }

    /// Plays a workload for a comparison.
    pub(crate) async fn rehearse(&self, workload: &Workload, step_ms: u64) -> Rehearsal {
        let _turn = self.trying.lock().await;
        block_in_place(|| Rehearsal::of_outlook(workload, step_ms))
    }

    /// Returns a terminal's samples, oldest first.
    pub(crate) fn history(&self, terminal: &TerminalId) -> Vec<QueuePoint> {
        let history = self.history.lock().unwrap_or_else(PoisonError::into_inner);
        history.get(terminal).into_iter().flatten().copied().collect()
    }

    /// Returns how many deadlines each terminal will miss, by this node's latest review as the leader.
    pub(crate) fn endangered(&self) -> BTreeMap<TerminalId, u64> {
        self.endangered.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(super) fn set_endangered(&self, counts: BTreeMap<TerminalId, u64>) {
        *self.endangered.lock().unwrap_or_else(PoisonError::into_inner) = counts;
    }

    /// Samples the queues until `stop` is cancelled.
    pub(super) async fn sample(
        &self,
        consensus: &Consensus,
        heartbeats: &Heartbeats,
        port_time: &PortTime,
        stop: &CancellationToken,
    ) {
        let mut sampled = None;
        while tokio::time::timeout(POLL_INTERVAL, stop.cancelled()).await.is_err() {
            let (now, interval) = (port_time.now(), port_time.now().0 / SAMPLE_INTERVAL_MS);
            // A node that has just started is still catching up, so its first sample waits for the next interval.
            if sampled.replace(interval).is_none_or(|previous| previous == interval) {
                continue;
            }
            let ledger = Arc::clone(&consensus.view().ledger);
            let absent = AbsentDevices::reported(&ledger, heartbeats);
            let workloads = block_in_place(|| absent.workloads(&ledger, now));
            let mut history = self.history.lock().unwrap_or_else(PoisonError::into_inner);
            for workload in &workloads {
                let points = history.entry(workload.terminal.clone()).or_default();
                points.push_back(QueuePoint::current(workload));
            }
            history.retain(|_, points| {
                points.retain(|point| now.millis_since(point.at) <= HISTORY_MS);
                !points.is_empty()
            });
        }
    }
}

/// Returns whether nothing differs that an operator changes or repairs.
fn has_same_settings(earlier: &Workload, later: &Workload) -> bool {
    let is_same = |(a, b): (&WorkloadLane, &WorkloadLane)| {
        (a.lane, &a.calendar, &a.obstacle, a.closures.len()) == (b.lane, &b.calendar, &b.obstacle, b.closures.len())
    };
    earlier.service_standard_ms == later.service_standard_ms
        && earlier.lanes.len() == later.lanes.len()
        && earlier.lanes.iter().zip(&later.lanes).all(is_same)
}
