//! Remembers the ordinary exits of containers that had no manifest. Scans and documents that arrive afterwards then
//! count as late, and leave no release behind for the container's next trip.

use imbl::{OrdMap, OrdSet, Vector};
use portcullis_domain::codec::canonical;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{InspectionNo, Timestamp};
use portcullis_domain::routing::{ArrivalMode, Direction};

use crate::ledger::Ledger;
use crate::ledger::unreleased_exits::unreleased_exit;

/// Long enough for documents that wait over a weekend.
const EXIT_TTL_MS: u64 = 4 * 24 * 3600 * 1000;

/// Empty before cluster version 7. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct UndeclaredExits {
    /// The time and gate of each container's exit.
    exits: OrdMap<EquipmentId, (Timestamp, String)>,
    expiry_queue: Vector<(Timestamp, EquipmentId)>,
    /// The visits of those containers that have just received a document. Empty between commands.
    to_match: OrdSet<InspectionNo>,
}

canonical!(struct UndeclaredExits { exits, expiry_queue } besides { to_match });

impl Ledger {
    /// Records an ordinary exit, unless the container has its manifest.
    pub(in crate::ledger) fn track_ordinary_exit(&mut self, equipment: &EquipmentId, gate: &str) {
        let is_undeclared = self
            .open_inspection(equipment)
            .is_none_or(|case| case.is_unannounced() || self.awaits_manifest(case));
        let UndeclaredExits {
            exits, expiry_queue, ..
        } = &mut self.undeclared_exits;
        // An exit far in the future came from a wrong clock, and must not block the queue.
        while let Some((at, expired)) = expiry_queue.front().cloned()
            && self.now.0.abs_diff(at.0) > EXIT_TTL_MS
        {
            expiry_queue.pop_front();
            if exits.get(&expired).is_some_and(|(latest, _)| *latest == at) {
                exits.remove(&expired);
            }
        }
        if is_undeclared {
            exits.insert(equipment.clone(), (self.now, gate.to_owned()));
            expiry_queue.push_back((self.now, equipment.clone()));
        } else {
            exits.remove(equipment);
        }
    }

    /// Returns the gate through which the container has recently left without a manifest.
    pub(in crate::ledger) fn undeclared_exit_gate(&self, equipment: &EquipmentId) -> Option<&str> {
        let (at, gate) = self.undeclared_exits.exits.get(equipment)?;
        (self.now.millis_since(*at) <= EXIT_TTL_MS).then_some(gate)
    }

    /// Queues a visit that has received a document for [`Self::next_undeclared_exit`].
    pub(in crate::ledger) fn match_undeclared_exit(&mut self, no: InspectionNo) {
        if self
            .cases
            .get(no)
            .is_some_and(|case| self.undeclared_exit_gate(&case.equipment).is_some())
        {
            self.undeclared_exits.to_match.insert(no);
        }
    }

    /// Returns the earlier exit for the visit that a late document has opened, unless the container has come back.
    pub(in crate::ledger) fn next_undeclared_exit(&mut self) -> Option<Event> {
        while let Some(no) = self.undeclared_exits.to_match.get_min().copied() {
            if let Some(case) = self.cases.get(no)
                && let Some(gate) = self.undeclared_exit_gate(&case.equipment)
                && !(case.is_unannounced() || case.is_exercise() || case.left_unreleased())
                && self.only_observes(Some(&case.terminal))
                && case.routing().direction != Some(Direction::Export)
                && case
                    .visit
                    .arrival
                    .is_none_or(|arrival| arrival.mode != ArrivalMode::GateIn)
                && case.ready_at <= self.now
            {
                return unreleased_exit(Some(case), case.equipment.clone(), gate.to_owned(), false).event;
            }
            self.undeclared_exits.to_match.remove(&no);
        }
        None
    }
}
