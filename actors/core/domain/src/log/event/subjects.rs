//! The subjects of events: the inspections, container and lane that indexes and filters use.

use crate::base::id::{InspectionNo, LaneId};
use crate::cluster::alarm::AlarmKey;
use crate::cluster::placement::ActorKey;
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::Announcement;
use crate::screening::drift::DriftAlarm;
use crate::screening::rollout::Comparison;
use crate::screening::visit::{StopKey, StopTarget};
use crate::sensing::lane::LaneSpec;

/// The entities that an event refers to, used by indexes and filters.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Subjects {
    /// Inspections.
    pub inspections: Vec<InspectionNo>,
    /// The container, where the event names it.
    pub equipment: Option<EquipmentId>,
    /// The lane.
    pub lane: Option<LaneId>,
}

/// Implemented by the type of every field that the `events!` table in `event.rs` lists under `about`.
pub(super) trait Subject {
    fn add_to(&self, subjects: &mut Subjects);
}

impl Subject for InspectionNo {
    fn add_to(&self, subjects: &mut Subjects) {
        subjects.inspections.push(*self);
    }
}

impl Subject for Vec<InspectionNo> {
    fn add_to(&self, subjects: &mut Subjects) {
        subjects.inspections.extend(self);
    }
}

impl Subject for EquipmentId {
    fn add_to(&self, subjects: &mut Subjects) {
        subjects.equipment = Some(self.clone());
    }
}

impl Subject for LaneId {
    fn add_to(&self, subjects: &mut Subjects) {
        subjects.lane = Some(*self);
    }
}

impl<T: Subject> Subject for Option<T> {
    fn add_to(&self, subjects: &mut Subjects) {
        if let Some(subject) = self {
            subject.add_to(subjects);
        }
    }
}

impl Subject for Announcement {
    fn add_to(&self, subjects: &mut Subjects) {
        self.equipment.add_to(subjects);
    }
}

impl Subject for StopKey {
    fn add_to(&self, subjects: &mut Subjects) {
        if let StopTarget::Container(equipment) = &self.target {
            equipment.add_to(subjects);
        }
    }
}

impl Subject for Comparison {
    fn add_to(&self, subjects: &mut Subjects) {
        self.inspection.add_to(subjects);
        self.equipment.add_to(subjects);
    }
}

impl Subject for LaneSpec {
    fn add_to(&self, subjects: &mut Subjects) {
        self.id.add_to(subjects);
    }
}

impl Subject for DriftAlarm {
    fn add_to(&self, subjects: &mut Subjects) {
        self.lane.add_to(subjects);
    }
}

impl Subject for ActorKey {
    fn add_to(&self, subjects: &mut Subjects) {
        if let Self::Lane(lane) = self {
            lane.add_to(subjects);
        }
    }
}

impl Subject for AlarmKey {
    fn add_to(&self, subjects: &mut Subjects) {
        match self {
            Self::Exit(equipment) | Self::Alone(equipment) | Self::Radiation(equipment) => equipment.add_to(subjects),
            Self::Late(equipment) | Self::Manifest(equipment) | Self::Storage(equipment) => equipment.add_to(subjects),
            Self::Transit(equipment) | Self::Collector(equipment) | Self::Scan(equipment) => equipment.add_to(subjects),
            Self::Lane(lane) | Self::Observing(lane) | Self::Unable(lane) => lane.add_to(subjects),
            _ => {}
        }
    }
}
