//! The devices of a lane: how they respond to what is really there.
//!
//! These models are the simulator's own. They share nothing with the interpreters but the types of readings.

mod axles;
mod magnetometer;
mod nqr;
mod radiation;
mod radiography;
mod recognition;
mod scintillator;
mod seal;
mod trace;
mod weighing;

pub use nqr::{Access, CARRIERS, Package, Substance};
pub use radiation::{BACKGROUND_GAMMA_CPS, BACKGROUND_NEUTRON_CPS, GAMMA_DETECTORS, NEUTRON_DETECTORS, Portal};
pub use radiography::{Cargo, Condition, Export, HiddenObject, PixelBox, ScanTruth};

use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{
    ImageStrip, IonMobility, MagneticProfile, NqrWaveform, RadiationSample, Recognition, SwabPurpose, Weighing,
};

use self::radiography::Scan;
pub(crate) use self::radiography::{Radiograph, View};
use crate::plan::Visit;

/// All devices of any lane of one port. Every lane has the same ones, so a lane has no name here.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Sensors {
    seed: u64,
    portal: Portal,
    cargo: Cargo,
    condition: Option<Condition>,
}

impl Sensors {
    /// The devices of the port with this seed; the radiation portals count only, and cargo is realistic.
    pub fn new(seed: u64) -> Self {
        Self {
            seed,
            portal: Portal::Counting,
            cargo: Cargo::default(),
            condition: None,
        }
    }

    /// The same with other radiation portals.
    #[must_use]
    pub fn with_portal(self, portal: Portal) -> Self {
        Self { portal, ..self }
    }

    /// The same with cargo drawn in this way in X-ray images.
    #[must_use]
    pub fn with_cargo(self, cargo: Cargo) -> Self {
        Self { cargo, ..self }
    }

    /// The same with every X-ray image of realistic cargo taken under one condition.
    #[must_use]
    pub fn with_condition(self, condition: Condition) -> Self {
        Self {
            condition: Some(condition),
            ..self
        }
    }

    /// Five minutes of the empty portal: the same whatever lane or time.
    pub fn background(&self) -> RadiationSample {
        radiation::background(self.seed, self.portal)
    }

    /// Number of samples of a pass.
    pub fn pass_samples(&self, visit: &Visit) -> u32 {
        visit.truck.pass_samples
    }

    /// One second of the portal with the vehicle in it. None for sample 0 and beyond the last sample of the pass.
    pub fn radiation(&self, visit: &Visit, sample: SampleNo) -> Option<RadiationSample> {
        (1..=visit.truck.pass_samples)
            .contains(&sample.0)
            .then(|| radiation::sample(self.seed, visit, sample, self.portal))
    }

    /// The columns of the X-ray image that pass the beam in one second. None while no part of the box, or of the air around
    /// it, is before the beam.
    pub fn radiography(&self, visit: &Visit, sample: SampleNo) -> Option<ImageStrip> {
        (1..=visit.truck.pass_samples)
            .contains(&sample.0)
            .then(|| self.radiograph(visit, View::Side).strip(sample))
            .flatten()
    }

    /// The whole image of a container, to be had strip by strip.
    pub(crate) fn radiograph<'a>(&self, visit: &'a Visit, view: View) -> Radiograph<'a> {
        Radiograph::of(self.seed, visit, view, self.cargo, self.condition)
    }

    /// Where things really are in the X-ray image from the side. None for block cargo.
    pub fn scan_truth(&self, visit: &Visit) -> Option<ScanTruth> {
        self.truth_seen_from(visit, View::Side)
    }

    /// Where things really are in the X-ray image from above. None for block cargo.
    pub fn scan_truth_above(&self, visit: &Visit) -> Option<ScanTruth> {
        self.truth_seen_from(visit, View::Above)
    }

    fn truth_seen_from(&self, visit: &Visit, view: View) -> Option<ScanTruth> {
        (self.cargo == Cargo::Realistic).then(|| Scan::of(self.seed, visit, view, self.condition).truth())
    }

    /// The weighing in motion.
    pub fn weighing(&self, visit: &Visit) -> Weighing {
        weighing::weigh(self.seed, visit)
    }

    /// A swab of the container: positive ions as sample 1, negative ones as sample 2, none else.
    pub fn trace(&self, visit: &Visit, sample: SampleNo) -> Option<IonMobility> {
        trace::analysis(self.seed, visit, sample, SwabPurpose::Sample)
    }

    /// The blank that was analysed before the swab of the same number.
    pub fn trace_blank(&self, visit: &Visit, sample: SampleNo) -> Option<IonMobility> {
        trace::analysis(self.seed, visit, sample, SwabPurpose::Blank)
    }

    /// What the camera made of the painted number and of the seal.
    pub fn recognition(&self, visit: &Visit) -> Recognition {
        recognition::recognise(self.seed, visit)
    }

    /// One excitation of the resonance station, each sample from 1 to [`CARRIERS`] with its own carrier. None for others.
    pub fn nqr(&self, visit: &Visit, access: Access, sample: SampleNo) -> Option<NqrWaveform> {
        nqr::excite(self.seed, visit, access, sample)
    }

    /// The magnetic field beside the lane while the box passes.
    pub fn magnetic_profile(&self, visit: &Visit) -> MagneticProfile {
        magnetometer::pass(self.seed, visit)
    }
}
