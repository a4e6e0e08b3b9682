//! The lanes, and how far their devices' readings have been used.

use imbl::OrdMap;
use portcullis_domain::device_mark::DeviceMark;
use portcullis_domain::evidence::Evidence;
use portcullis_domain::id::{DeviceId, EntryNo, LaneId};
use portcullis_domain::lane::{Lane, LaneSpec};

/// The lanes and their devices' marks.
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Lanes {
    pub(super) by_id: OrdMap<LaneId, Lane>,
    /// The log entry with the reason each lane was last opened or closed.
    pub(super) switch_entries: OrdMap<LaneId, EntryNo>,
    /// The position of the last reading consumed from each device.
    pub(super) device_marks: OrdMap<DeviceId, DeviceMark>,
}

impl Lanes {
    /// Returns the lanes, sorted by id.
    pub(in crate::ledger) fn values(&self) -> impl Iterator<Item = &Lane> {
        self.by_id.values()
    }

    pub(in crate::ledger) fn get(&self, id: &LaneId) -> Option<&Lane> {
        self.by_id.get(id)
    }

    pub(in crate::ledger) fn contains(&self, id: &LaneId) -> bool {
        self.by_id.contains_key(id)
    }

    /// Creates a lane, which is open, or replaces its definition.
    pub(in crate::ledger) fn define(&mut self, spec: LaneSpec, entry: EntryNo) {
        let previous = self.by_id.remove(&spec.id);
        let lane = Lane {
            spec,
            open: previous.as_ref().is_none_or(|lane| lane.open),
            next: previous.as_ref().and_then(|lane| lane.next),
            current: previous.and_then(|lane| lane.current),
            entry,
        };
        self.by_id.insert(lane.spec.id, lane);
    }

    /// Forgets the marks of the lane's devices that `spec` changes or leaves out. A changed device, such as one with a
    /// new key, restarts its sequence numbers.
    pub(in crate::ledger) fn forget_changed_devices(&mut self, spec: &LaneSpec) {
        let devices = self.by_id.get(&spec.id).into_iter().flat_map(|lane| &lane.spec.devices);
        for device in devices.filter(|old| spec.device(&old.id) != Some(old)) {
            self.device_marks.remove(&device.id);
        }
    }

    pub(in crate::ledger) fn remove(&mut self, id: LaneId) {
        self.switch_entries.remove(&id);
        for device in self.by_id.remove(&id).iter().flat_map(|lane| &lane.spec.devices) {
            self.device_marks.remove(&device.id);
        }
    }

    /// Changes a lane, if it exists, by the log entry `entry`.
    pub(in crate::ledger) fn update(&mut self, entry: EntryNo, id: LaneId, change: impl FnOnce(&mut Lane)) {
        if let Some(lane) = self.by_id.get_mut(&id) {
            lane.entry = entry;
            change(lane);
        }
    }

    /// Opens or closes a lane, by an entry that gives no reason.
    pub(in crate::ledger) fn switch(&mut self, entry: EntryNo, id: LaneId, open: bool) {
        self.update(entry, id, |lane| lane.open = open);
        self.switch_entries.remove(&id);
    }

    /// Opens or closes a lane, and remembers the entry for its reason.
    pub(in crate::ledger) fn switch_with_reason(&mut self, entry: EntryNo, id: LaneId, open: bool) {
        self.update(entry, id, |lane| lane.open = open);
        self.switch_entries.insert(id, entry);
    }

    /// Records that the readings behind `evidence` are consumed.
    pub(in crate::ledger) fn advance_device_marks(&mut self, evidence: &[Evidence]) {
        for range in evidence.iter().filter_map(|item| item.readings.as_ref()) {
            let mark = DeviceMark {
                boot: range.boot,
                sequence: range.last,
            };
            let known = self.device_marks.get(&range.device).copied();
            self.device_marks
                .insert(range.device.clone(), known.map_or(mark, |known| known.max(mark)));
        }
    }
}
