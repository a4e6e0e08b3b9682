//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{SampleNo, Timestamp};
use portcullis_domain::manifest::Announcement;
use portcullis_domain::policy::Tier;

use crate::noise::SeededRng;
use crate::sensors::Package;
use crate::{Assessment, ExportedImage, GroundTruth, PortOptions, PortPlan, Visit};

#[doc(hidden)]
pub use crate::{
    CargoModel as Cargo, ConcealedItem as Concealed, ExportedImage as Export, GroundTruth as Truth,
    ScanCondition as Condition, SensorSet as Outfit,
};

#[doc(hidden)]
impl Assessment {
    pub fn of(plan: &PortPlan, tier_of: impl Fn(&EquipmentId) -> Option<Tier>) -> Self {
        Self::from_decisions(plan, tier_of)
    }
}

#[doc(hidden)]
impl SeededRng {
    pub fn of_reading(seed: u64, equipment: &EquipmentId, modality: Modality, sample: SampleNo) -> Self {
        Self::for_reading(seed, equipment, modality, sample)
    }
    pub fn of_pass(seed: u64, equipment: &EquipmentId, modality: Modality) -> Self {
        Self::for_pass(seed, equipment, modality)
    }
    pub fn spread(&mut self, low: f64, high: f64) -> f64 {
        self.log_uniform(low, high)
    }
}

#[doc(hidden)]
impl Visit {
    pub fn announcement_from(&self, start: Timestamp) -> Announcement {
        self.announcement_for_start(start)
    }
    pub fn importance(&self, sampled: &PortOptions, target: &PortOptions) -> f64 {
        self.importance_weight(sampled, target)
    }
}

#[doc(hidden)]
impl Package {
    pub fn unloaded(seed: u64, visit: &Visit) -> Self {
        Self::unloaded_from(seed, visit)
    }
}

#[doc(hidden)]
impl ExportedImage {
    pub fn of(seed: u64, visit: &Visit) -> Self {
        Self::render(seed, visit)
    }
}

#[doc(hidden)]
impl GroundTruth {
    pub fn is_honest(&self) -> bool {
        self.is_compliant()
    }
}
