//! Checks that a container is on at most one lane, and that a lane scans one container at a time.

use std::collections::{BTreeMap, BTreeSet};

use super::Coverage;
use crate::base::id::{DeviceId, InspectionNo, LaneId};
use crate::freight::equipment::EquipmentId;
use crate::log::event::{Event, Leaf};
use crate::sensing::lane::DeviceKind;

/// The containers and devices currently on a lane.
#[derive(Debug, Default)]
struct LaneOccupancy {
    called_up: Option<InspectionNo>,
    in_pass: Option<InspectionNo>,
    /// The lane's devices, ignoring their keys. `None` if the lane was defined before the audited range.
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
                claimed,
            } => {
                match self.lane_of(*inspection) {
                    // The container arrived at a different lane from the one it was called up to.
                    Some(other) if *claimed && self.lanes[&other].in_pass != Some(*inspection) => {
                        self.remove_from_lanes(*inspection)
                    }
                    Some(other) => report_violation(format!("{inspection} is assigned to {lane} and is on {other}")),
                    None => {}
                }
                let on_lane = self.lanes.entry(*lane).or_default();
                if let Some(other) = on_lane.called_up.replace(*inspection) {
                    report_violation(format!(
                        "{inspection} is called up to {lane}, to which {other} is called up"
                    ));
                }
            }
            Event::PassStarted { inspection, lane, .. } => {
                let on_lane = self.lanes.entry(*lane).or_default();
                if on_lane.called_up != Some(*inspection) && coverage.covers(*inspection) {
                    report_violation(format!(
                        "a pass of {inspection} starts on {lane}, to which {:?} is called up",
                        on_lane.called_up
                    ));
                }
                on_lane.called_up = None;
                if let Some(other) = on_lane.in_pass.replace(*inspection) {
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
                let on_lane = self.lanes.entry(spec.id).or_default();
                let devices = spec.devices.iter().map(|device| (device.id.clone(), device.kind));
                let previous_devices = on_lane.devices.replace(devices.collect());
                let devices_changed = previous_devices.is_some() && previous_devices != on_lane.devices;
                if (on_lane.called_up.is_some() || on_lane.in_pass.is_some()) && devices_changed {
                    report_violation(format!("{} gets other devices while it has {on_lane:?}", spec.id));
                }
            }
            Event::LaneRemoved { lane } => {
                let on_lane = self.lanes.remove(lane).unwrap_or_default();
                if on_lane.called_up.is_some() || on_lane.in_pass.is_some() {
                    report_violation(format!("{lane} is removed while it has {on_lane:?}"));
                }
            }
            _ => {}
        }
    }

    fn is_in_pass(&self, inspection: InspectionNo) -> bool {
        self.lanes.values().any(|lane| lane.in_pass == Some(inspection))
    }

    fn lane_of(&self, inspection: InspectionNo) -> Option<LaneId> {
        let has_inspection =
            |on_lane: &LaneOccupancy| on_lane.called_up == Some(inspection) || on_lane.in_pass == Some(inspection);
        self.lanes
            .iter()
            .find(|(_, on_lane)| has_inspection(on_lane))
            .map(|(lane, _)| *lane)
    }

    fn remove_from_lanes(&mut self, inspection: InspectionNo) {
        for on_lane in self.lanes.values_mut() {
            on_lane.called_up.take_if(|called| *called == inspection);
            on_lane.in_pass.take_if(|in_pass| *in_pass == inspection);
        }
    }
}
