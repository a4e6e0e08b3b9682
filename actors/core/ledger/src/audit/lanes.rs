//! Checks that a container is on at most one lane, and that a lane scans one container at a time.

use std::collections::{BTreeMap, BTreeSet};

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::{DeviceId, InspectionNo, LaneId};
use portcullis_domain::lane::DeviceKind;

use super::Coverage;

/// The containers and devices currently on a lane.
#[derive(Debug, Default)]
struct LaneOccupancy {
    /// The container that has been told to come to the lane next.
    called_up: Option<InspectionNo>,
    /// The container that is being scanned.
    in_pass: Option<InspectionNo>,
    /// The lane's devices, without signing keys. `None` if the lane was defined before the audited range.
    devices: Option<BTreeSet<(DeviceId, DeviceKind)>>,
}

#[derive(Debug, Default)]
pub(super) struct LaneAudit {
    lanes: BTreeMap<LaneId, LaneOccupancy>,
    open_inspections: BTreeMap<EquipmentId, InspectionNo>,
}

impl LaneAudit {
    pub(super) fn apply(&mut self, leaf: &Leaf, coverage: Coverage, report_violation: &mut impl FnMut(String)) {
        match &leaf.event {
            Event::Announced {
                inspection,
                announcement,
                ..
            } => {
                let equipment = &announcement.equipment;
                if let Some(other) = self.open_inspections.insert(equipment.clone(), *inspection) {
                    report_violation(format!("{equipment} is opened as {inspection} and is open as {other}"));
                }
            }
            Event::Departed { inspection, equipment }
            | Event::VisitClosed {
                inspection, equipment, ..
            }
            | Event::Withdrawn {
                inspection, equipment, ..
            } => {
                if self.open_inspections.remove(equipment) != Some(*inspection) && coverage.covers(*inspection) {
                    report_violation(format!("{equipment} leaves as {inspection}, which was not open"));
                }
                if let Some(lane) = self.lane_of(*inspection) {
                    report_violation(format!("{inspection} leaves the port and is on {lane}"));
                }
            }
            Event::Assigned {
                inspection,
                lane,
                claimed: arrived_without_call_up,
            } => {
                match self.lane_of(*inspection) {
                    // The container arrived at a different lane from the one it was called up to.
                    Some(other) if *arrived_without_call_up && self.lanes[&other].in_pass != Some(*inspection) => {
                        self.remove_from_lanes(*inspection)
                    }
                    Some(other) => report_violation(format!("{inspection} is assigned to {lane} and is on {other}")),
                    None => {}
                }
                let occupancy = self.lanes.entry(*lane).or_default();
                if let Some(other) = occupancy.called_up.replace(*inspection) {
                    report_violation(format!(
                        "{inspection} is called up to {lane}, to which {other} is called up"
                    ));
                }
            }
            Event::PassStarted { inspection, lane, .. } => {
                let occupancy = self.lanes.entry(*lane).or_default();
                if occupancy.called_up != Some(*inspection) && coverage.covers(*inspection) {
                    report_violation(format!(
                        "a pass of {inspection} starts on {lane}, to which {:?} is called up",
                        occupancy.called_up
                    ));
                }
                occupancy.called_up = None;
                if let Some(other) = occupancy.in_pass.replace(*inspection) {
                    report_violation(format!(
                        "a pass of {inspection} starts on {lane}, where {other} is in one"
                    ));
                }
            }
            Event::EvidenceRecorded { inspection, .. }
                if !self.is_in_pass(*inspection) && coverage.covers(*inspection) =>
            {
                report_violation(format!("evidence of a pass of {inspection}, which is on no lane"));
            }
            Event::Aborted { inspection, lane, .. } => {
                if self.lane_of(*inspection) != Some(*lane) && coverage.covers(*inspection) {
                    report_violation(format!("{inspection} breaks off on {lane} and was not there"));
                }
                self.remove_from_lanes(*inspection);
            }
            Event::Concluded { inspection, .. }
            | Event::Observed { inspection, .. }
            | Event::SecondLookGranted { inspection, .. } => self.remove_from_lanes(*inspection),
            Event::NodeUp { aborted, .. } | Event::NodeDown { aborted, .. } | Event::Placed { aborted, .. } => {
                for inspection in aborted {
                    self.remove_from_lanes(*inspection);
                }
            }
            Event::LaneDefined { spec } => {
                let occupancy = self.lanes.entry(spec.id).or_default();
                let devices = spec.devices.iter().map(|device| (device.id.clone(), device.kind));
                let previous_devices = occupancy.devices.replace(devices.collect());
                let devices_changed = previous_devices.is_some() && previous_devices != occupancy.devices;
                if (occupancy.called_up.is_some() || occupancy.in_pass.is_some()) && devices_changed {
                    report_violation(format!("{} gets other devices while it has {occupancy:?}", spec.id));
                }
            }
            Event::LaneRemoved { lane } => {
                let occupancy = self.lanes.remove(lane).unwrap_or_default();
                if occupancy.called_up.is_some() || occupancy.in_pass.is_some() {
                    report_violation(format!("{lane} is removed while it has {occupancy:?}"));
                }
            }
            _ => {}
        }
    }

    fn is_in_pass(&self, inspection: InspectionNo) -> bool {
        self.lanes.values().any(|lane| lane.in_pass == Some(inspection))
    }

    fn lane_of(&self, inspection: InspectionNo) -> Option<LaneId> {
        let has_inspection = |occupancy: &LaneOccupancy| {
            occupancy.called_up == Some(inspection) || occupancy.in_pass == Some(inspection)
        };
        self.lanes
            .iter()
            .find(|(_, occupancy)| has_inspection(occupancy))
            .map(|(lane, _)| *lane)
    }

    fn remove_from_lanes(&mut self, inspection: InspectionNo) {
        for occupancy in self.lanes.values_mut() {
            occupancy.called_up.take_if(|called| *called == inspection);
            occupancy.in_pass.take_if(|in_pass| *in_pass == inspection);
        }
    }
}
