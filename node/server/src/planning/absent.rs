//! The lanes' devices that are not attached, as the nodes' heartbeats report them.

use std::collections::BTreeMap;

use portcullis_domain::id::{DeviceId, LaneId, Timestamp};
use portcullis_domain::placement::ActorKey;
use portcullis_ledger::{Ledger, Workload};

use crate::heartbeat::Heartbeats;

/// The absent devices of each lane that a node runs, in the order of the lane's definition.
pub(crate) struct AbsentDevices(BTreeMap<LaneId, Vec<DeviceId>>);

impl AbsentDevices {
    pub(crate) fn reported(ledger: &Ledger, heartbeats: &Heartbeats) -> Self {
        let local = heartbeats.local_heartbeat();
        let mut by_node = BTreeMap::from([(local.node, local.absent)]);
        let by_lane = ledger.lanes().filter_map(|(id, lane)| {
            let node = ledger.placement(&ActorKey::Lane(id)).filter(|placed| placed.live)?.node;
            let latest = || heartbeats.latest(node).map(|heartbeat| heartbeat.absent);
            let reported = by_node.entry(node).or_insert_with(|| latest().unwrap_or_default());
            let devices = lane.spec.devices.iter().map(|device| &device.id);
            Some((
                id,
                devices.filter(|device| reported.contains(device)).cloned().collect(),
            ))
        });
        Self(by_lane.collect())
    }

    pub(crate) fn of_lane(&self, lane: LaneId) -> impl Iterator<Item = &DeviceId> {
        self.0.get(&lane).into_iter().flatten()
    }

    pub(crate) fn contains(&self, lane: LaneId, device: &DeviceId) -> bool {
        self.of_lane(lane).any(|absent| absent == device)
    }

    /// Returns the terminals' workloads without these devices.
    pub(crate) fn workloads(&self, ledger: &Ledger, now: Timestamp) -> Vec<Workload> {
        ledger.workloads(now, &|lane, device| self.contains(lane, device))
    }
}
