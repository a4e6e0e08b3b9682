//! Former names, kept for compatibility with earlier releases. Do not use them in new code.

use portcullis_detectors::radiography::Bounds;
use portcullis_domain::evidence::ThreatFamily;
use portcullis_domain::exchange::ExchangeRates;
use portcullis_domain::id::SampleNo;
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::ImageStrip;

use crate::Estimate;
use crate::binormal::{Correlation, Costs, MeanMeasurements, MeasurementValue, NotPositiveDefinite, SequentialTest};
use crate::commission::Container;
use crate::concealment::ConcealmentKind;
use crate::lanes::{SampleSpec, Scenario};
use crate::recorded::labels::{Label, RecordingKind};
use crate::risk::{ExaminedContainer, TrainingSet};
use crate::schedule::LaneModel;
use crate::site_images::{Examples, SiteError};
use crate::world::World;

#[doc(hidden)]
pub use crate::CellLocation as Place;

#[doc(hidden)]
impl Correlation {
    pub fn of(&self, i: usize, j: usize) -> f64 {
        self.between(i, j)
    }
    pub fn part(&self, sensors: &[usize]) -> Result<Self, NotPositiveDefinite> {
        self.submatrix(sensors)
    }
    pub fn mix(&self, independent: &[f64]) -> Vec<f64> {
        self.correlate(independent)
    }
}

#[doc(hidden)]
impl MeasurementValue {
    pub fn at(prior: f64, d_prime: f64, costs: Costs) -> Self {
        Self::evaluate(prior, d_prime, costs)
    }
}

#[doc(hidden)]
impl SequentialTest {
    pub fn mean_looks(&self) -> MeanMeasurements {
        self.mean_measurements()
    }
    pub fn fixed_looks(&self) -> f64 {
        self.fixed_size_measurements()
    }
}

#[doc(hidden)]
impl Container {
    pub fn is_honest(&self) -> bool {
        self.is_compliant()
    }
    pub fn is_find(&self) -> bool {
        self.has_confirmed_find()
    }
}

#[doc(hidden)]
impl ConcealmentKind {
    pub fn words(self) -> &'static str {
        self.description()
    }
}

#[doc(hidden)]
impl Estimate {
    pub fn of(hits: u64, trials: u64) -> Self {
        Self::from_counts(hits, trials)
    }
}

#[doc(hidden)]
impl Scenario {
    pub fn drawing(self) -> SampleSpec {
        self.sample_spec()
    }
}

#[doc(hidden)]
impl Label {
    pub fn of_file(file: String, kind: RecordingKind) -> Self {
        Self::for_file(file, kind)
    }
}

#[doc(hidden)]
impl TrainingSet {
    pub fn of(
        examined: &[ExaminedContainer],
        family: Option<ThreatFamily>,
        currency: Option<&str>,
        rates: Option<&ExchangeRates>,
    ) -> Self {
        Self::from_examined(examined, family, currency, rates)
    }
}

#[doc(hidden)]
impl LaneModel {
    pub fn mixed(count: usize) -> Vec<Self> {
        Self::mixed_lanes(count)
    }
}

#[doc(hidden)]
impl Examples {
    pub fn of(
        strips: &[ImageStrip],
        manifest: &Manifest,
        shipment: u64,
        scans: usize,
        seed: u64,
    ) -> Result<Self, SiteError> {
        Self::from_compliant_scan(strips, manifest, shipment, scans, seed)
    }
    pub fn of_find(
        strips: &[ImageStrip],
        manifest: &Manifest,
        shipment: u64,
        bounds: Option<Bounds>,
    ) -> Result<Self, SiteError> {
        Self::from_find(strips, manifest, shipment, bounds)
    }
    pub fn of_goods(strips: &[ImageStrip], manifest: &Manifest, shipment: u64) -> Result<Self, SiteError> {
        Self::references_only(strips, manifest, shipment)
    }
}

#[doc(hidden)]
impl World {
    pub fn threats(&self) -> f64 {
        self.total_threat_share()
    }
    pub fn independent(&self) -> Self {
        self.with_independent_sensors()
    }
    pub fn unchanged(&self) -> Self {
        self.baseline()
    }
    pub fn samples(&self) -> Vec<SampleNo> {
        self.sensor_sample_numbers()
    }
    pub fn minutes(&self, through: SampleNo) -> f64 {
        self.lane_minutes(through)
    }
}
