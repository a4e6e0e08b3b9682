//! Tests of which actors a ledger change wakes.

use std::collections::BTreeSet;

use portcullis_domain::command::ExternalBody;
use portcullis_domain::id::LaneId;

use super::harness::*;
use crate::watcher::LaneTracker;

#[tokio::test(start_paused = true)]
async fn lane_is_woken_only_by_changes_to_itself_or_its_inspections() {
    let cluster = TestCluster::new();
    let other = LaneId(LANE.0 + 1);
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(LANE)));
    cluster.apply_external(ExternalBody::DefineLane(fully_equipped_lane(other)));
    let mut tracker = LaneTracker::default();
    let no_changes = [];
    let no_lanes: BTreeSet<LaneId> = BTreeSet::new();
    assert_eq!(
        tracker.affected_lanes(&cluster.ledger(), &no_changes),
        BTreeSet::from([LANE, other])
    );
    assert_eq!(tracker.affected_lanes(&cluster.ledger(), &no_changes), no_lanes);
    cluster.apply_external(ExternalBody::CloseLane { lane: other });
    assert_eq!(
        tracker.affected_lanes(&cluster.ledger(), &no_changes),
        BTreeSet::from([other])
    );

    let _node = cluster.start_leader().await;
    let _barrier_orders = spawn_lane_devices(&cluster, LANE).await;
    let inspection_no = cluster.announce(CONTAINER);
    cluster
        .wait_until("the pass to begin", |ledger| {
            ledger
                .lane(LANE)
                .is_some_and(|lane| lane.current == Some(inspection_no))
        })
        .await;
    let ledger = cluster.ledger();
    assert_eq!(tracker.affected_lanes(&ledger, &no_changes), BTreeSet::from([LANE]));
    assert_eq!(
        tracker.affected_lanes(&ledger, &[inspection_no]),
        BTreeSet::from([LANE])
    );
    assert_eq!(tracker.affected_lanes(&ledger, &no_changes), no_lanes);
}
