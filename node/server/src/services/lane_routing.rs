//! Lane routing: which node runs each lane's actor. All device streams of this node share one routing table, so the
//! ledger is read once per change, not once per stream.

use std::collections::BTreeMap;

use portcullis_consensus::Consensus;
use portcullis_domain::id::LaneId;
use portcullis_domain::placement::{ActorKey, Placement};
use portcullis_ledger::Ledger;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::tasks::{Tasks, supervise};

/// Placement of each lane's actor.
pub(super) type LanePlacements = BTreeMap<LaneId, Placement>;

/// Follows the replica until `stop`. The receiver is notified only when a placement changes.
pub(super) fn follow(consensus: Consensus, stop: CancellationToken) -> watch::Receiver<LanePlacements> {
    let changes = consensus.watch_log_size();
    let (placements, receiver) = watch::channel(consensus.with_ledger(lane_placements));
    supervise!(
        Tasks::current(),
        "lane-placement",
        stop,
        [changes, consensus, placements],
        async move {
            let mut changes = changes;
            loop {
                let latest = consensus.with_ledger(lane_placements);
                placements.send_if_modified(|published| {
                    let moved = *published != latest;
                    *published = latest;
                    moved
                });
                tokio::select! {
                    changed = changes.changed() => if changed.is_err() { return },
                    () = stop.cancelled() => return,
                }
            }
        }
    );
    receiver
}

fn lane_placements(ledger: &Ledger) -> LanePlacements {
    let placements = ledger.placements().filter_map(|(key, placement)| match key {
        ActorKey::Lane(lane) => Some((*lane, *placement)),
        _ => None,
    });
    placements.collect()
}
