//! Checks that a container is on at most one lane, and that a lane scans one container at a time.

use std::collections::{BTreeMap, BTreeSet};

use super::Coverage;
use crate::base::id::{DeviceId, InspectionNo, LaneId};
use crate::freight::equipment::EquipmentId;
use crate::log::event::{Event, Leaf};
use crate::sensing::lane::DeviceKind;

/// The containers and devices currently on a lane.
#[derive(Debug, Default)]
struct OnLane {
    called: Option<InspectionNo>,
    in_pass: Option<InspectionNo>,
    /// The lane's devices, ignoring their keys. `None` if the lane was defined before the audited range.
    devices: Option<BTreeSet<(DeviceId, DeviceKind)>>,
}

#[derive(Debug, Default)]
pub(super) struct Lanes {
    lanes: BTreeMap<LaneId, OnLane>,
    open: BTreeMap<EquipmentId, InspectionNo>,
}

impl Lanes {
    pub(super) fn follow(&mut self, leaf: &Leaf, seen: Coverage, found: &mut impl FnMut(String)) {
        match &leaf.event {
            Event::Announced {
                inspection,
                announcement,
                ..
            } => {
                let equipment = &announcement.equipment;
                if let Some(other) = self.open.insert(equipment.clone(), *inspection) {
                    found(format!("{equipment} is opened as {inspection} and is open as {other}"));
                }
            }
            Event::Departed { inspection, equipment }
            | Event::VisitClosed {
                inspection, equipment, ..
            }
            | Event::Withdrawn {
                inspection, equipment, ..
            } => {
                if self.open.remove(equipment) != Some(*inspection) && seen.all_of(*inspection) {
                    found(format!("{equipment} leaves as {inspection}, which was not open"));
                }
                if let Some(lane) = self.lane_of(*inspection) {
                    found(format!("{inspection} leaves the port and is on {lane}"));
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
                        self.leave(*inspection)
                    }
                    Some(other) => found(format!("{inspection} is assigned to {lane} and is on {other}")),
                    None => {}
                }
                let on_lane = self.lanes.entry(*lane).or_default();
                if let Some(other) = on_lane.called.replace(*inspection) {
                    found(format!(
                        "{inspection} is called up to {lane}, to which {other} is called up"
                    ));
                }
            }
            Event::PassStarted { inspection, lane, .. } => {
                let on_lane = self.lanes.entry(*lane).or_default();
                if on_lane.called != Some(*inspection) && seen.all_of(*inspection) {
                    found(format!(
                        "a pass of {inspection} starts on {lane}, to which {:?} is called up",
                        on_lane.called
                    ));
                }
                on_lane.called = None;
                if let Some(other) = on_lane.in_pass.replace(*inspection) {
                    found(format!(
                        "a pass of {inspection} starts on {lane}, where {other} is in one"
                    ));
                }
            }
            Event::EvidenceRecorded { inspection, .. } if !self.is_in_pass(*inspection) && seen.all_of(*inspection) => {
                found(format!("evidence of a pass of {inspection}, which is on no lane"));
            }
            Event::Aborted { inspection, lane, .. } => {
                if self.lane_of(*inspection) != Some(*lane) && seen.all_of(*inspection) {
                    found(format!("{inspection} breaks off on {lane} and was not there"));
                }
                self.leave(*inspection);
            }
            Event::Concluded { inspection, .. }
            | Event::Observed { inspection, .. }
            | Event::SecondLookGranted { inspection, .. } => self.leave(*inspection),
            Event::NodeUp { aborted, .. } | Event::NodeDown { aborted, .. } | Event::Placed { aborted, .. } => {
                for inspection in aborted {
                    self.leave(*inspection);
                }
            }
            Event::LaneDefined { spec } => {
                let on_lane = self.lanes.entry(spec.id).or_default();
                let devices = spec.devices.iter().map(|device| (device.id.clone(), device.kind));
                let before = on_lane.devices.replace(devices.collect());
                let others = before.is_some() && before != on_lane.devices;
                if (on_lane.called.is_some() || on_lane.in_pass.is_some()) && others {
                    found(format!("{} gets other devices while it has {on_lane:?}", spec.id));
                }
            }
            Event::LaneRemoved { lane } => {
                let on_lane = self.lanes.remove(lane).unwrap_or_default();
                if on_lane.called.is_some() || on_lane.in_pass.is_some() {
                    found(format!("{lane} is removed while it has {on_lane:?}"));
                }
            }
            _ => {}
        }
    }

    fn is_in_pass(&self, inspection: InspectionNo) -> bool {
        self.lanes.values().any(|lane| lane.in_pass == Some(inspection))
    }

    fn lane_of(&self, inspection: InspectionNo) -> Option<LaneId> {
        let has = |on_lane: &OnLane| on_lane.called == Some(inspection) || on_lane.in_pass == Some(inspection);
        self.lanes
            .iter()
            .find(|(_, on_lane)| has(on_lane))
            .map(|(lane, _)| *lane)
    }

    fn leave(&mut self, inspection: InspectionNo) {
        for on_lane in self.lanes.values_mut() {
            on_lane.called.take_if(|called| *called == inspection);
            on_lane.in_pass.take_if(|in_pass| *in_pass == inspection);
        }
    }
}
