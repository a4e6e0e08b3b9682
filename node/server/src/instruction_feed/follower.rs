//! The task that keeps the table up to date, and broadcasts its changes and heartbeats.

use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use portcullis_actors::block_in_place;
use portcullis_consensus::{Consensus, Consistency, ReadError};
use tokio::sync::{broadcast, mpsc, oneshot};
use tokio::time::{Instant, sleep, sleep_until};

use super::catch_up::touched_visits;
use super::table::{Change, Table};
use crate::clock::PortTime;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(1);
/// An older heartbeat is dropped, because a subscriber may take its arrival as proof of freshness.
const HEARTBEAT_TTL: Duration = Duration::from_secs(2);
/// How often the instructions that can change without an event of their own are recomputed.
const VOLATILE_INTERVAL: Duration = Duration::from_millis(250);
/// A subscriber that is further behind catches up from the log.
const RETAINED_BATCHES: usize = 1024;
/// Above this number of visits, recomputing is slow enough to need `block_in_place`.
const BLOCKING_THRESHOLD: usize = 500;

/// Requests the current table, and all batches after it.
pub(super) type JoinRequest = oneshot::Sender<(Table, broadcast::Receiver<Arc<Batch>>)>;

pub(super) struct Batch {
    pub(super) changes: Vec<Change>,
    pub(super) log_size: u64,
    pub(super) heartbeat: Option<Heartbeat>,
}

/// Proof that this node has applied every write that was acknowledged before a point in time.
#[derive(Clone, Copy)]
pub(super) struct Heartbeat {
    at: Instant,
    unix_ms: u64,
}

/// The reason for an update of the table.
enum Trigger {
    Commit,
    Timer(Option<Heartbeat>),
    Join(JoinRequest),
}

impl Heartbeat {
    pub(super) async fn confirm(consensus: &Consensus, port_time: &PortTime) -> Result<Self, ReadError> {
        let (at, unix_ms) = (Instant::now(), port_time.unix_ms());
        // Production uses `Lease`. A local read is a deliberate bug for mutation testing.
        let consistency = portcullis_domain::mutant!(HeartbeatWithoutQuorum, Consistency::Local, Consistency::Lease);
        consensus.read_within(consistency, HEARTBEAT_TTL).await?;
        Ok(Self { at, unix_ms })
    }

    pub(super) fn time_if_fresh(self) -> Option<u64> {
        (self.at.elapsed() < HEARTBEAT_TTL).then_some(self.unix_ms)
    }
}

/// Serves subscribers. While there is none, the task has no table and no timer.
pub(super) async fn run(consensus: &Consensus, port_time: &PortTime, joins: &mut mpsc::Receiver<JoinRequest>) {
    while let Some(first) = joins.recv().await {
        follow(consensus, port_time, first, joins).await;
    }
}

/// Follows the ledger until the last subscriber has left.
async fn follow(
    consensus: &Consensus,
    port_time: &PortTime,
    first: JoinRequest,
    joins: &mut mpsc::Receiver<JoinRequest>,
) {
    let batches = broadcast::Sender::new(RETAINED_BATCHES);
    let mut log_size = consensus.watch_log_size();
    let mut heartbeats = stream::repeat(())
        .then(|()| async move {
            sleep(HEARTBEAT_INTERVAL).await;
            Heartbeat::confirm(consensus, port_time).await.ok()
        })
        .boxed();
    let (mut table, mut trigger, mut volatile_due) = (Table::default(), Trigger::Join(first), Instant::now());
    loop {
        let with_volatile = !matches!(trigger, Trigger::Commit);
        let changes = advance(consensus, port_time, &mut table, with_volatile).await;
        if with_volatile {
            volatile_due = Instant::now() + VOLATILE_INTERVAL;
        }
        let (heartbeat, join) = match trigger {
            Trigger::Commit => (None, None),
            Trigger::Timer(heartbeat) => (heartbeat, None),
            Trigger::Join(request) => (None, Some(request)),
        };
        // Both sends fail only if their subscribers have left.
        if !changes.is_empty() || heartbeat.is_some() {
            let _ = batches.send(Arc::new(Batch {
                changes,
                log_size: table.log_size,
                heartbeat,
            }));
        }
        if let Some(request) = join {
            let _ = request.send((table.clone(), batches.subscribe()));
        }
        if batches.receiver_count() == 0 {
            return;
        }
        // Commits come last, because every trigger applies them.
        trigger = tokio::select! {
            biased;
            Some(heartbeat) = heartbeats.next() => Trigger::Timer(heartbeat),
            Some(request) = joins.recv() => Trigger::Join(request),
            () = sleep_until(volatile_due) => Trigger::Timer(None),
            Ok(()) = log_size.changed() => Trigger::Commit,
        };
    }
}

/// Brings `table` up to this node's ledger.
async fn advance(consensus: &Consensus, port_time: &PortTime, table: &mut Table, with_volatile: bool) -> Vec<Change> {
    let view = consensus.view();
    let touched = match table.log_size {
        0 => None,
        since => touched_visits(consensus, since..view.log_size).await,
    };
    let mut visits = table.outdated(&view.ledger, touched.map(|touched| touched.all));
    if with_volatile {
        visits.extend(&table.volatile);
    }
    let now = port_time.now().max(view.ledger.now());
    match visits.len() > BLOCKING_THRESHOLD {
        true => block_in_place(|| table.update(&view.ledger, now, visits)),
        false => table.update(&view.ledger, now, visits),
    }
}
