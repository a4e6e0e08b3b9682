//! Computes screening costs from the port's configured rates.

use portcullis_domain::evidence::Modality;

use super::tally::Tally;
use crate::document::{Cell, Measure, Unit};
use crate::period::HOUR_MS;
use crate::stats::{measure_if_enough, poisson_interval};

/// With fewer finds, the cost per find is too noisy to report.
const MIN_FINDS: u64 = 5;

/// The port's cost rates.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct CostRates {
    /// The ISO 4217 currency code of all amounts.
    pub currency: String,
    /// Cost per hour that a lane is open.
    pub lane_hour: f64,
    /// Additional cost per lane hour for each installed modality.
    pub sensor_hours: Vec<(Modality, f64)>,
    /// Cost per scanned container.
    pub scan: f64,
    /// Cost per officer ruling.
    pub ruling: f64,
    /// Fixed cost per examined container.
    pub examination: f64,
    /// Cost per hour of recorded examination time.
    pub examination_hour: f64,
}

impl CostRates {
    pub(super) fn lane_cost(&self, tally: &Tally) -> f64 {
        let spans = tally.scope.lanes.values().flat_map(|lane| &lane.open_ms);
        spans.fold(0.0, |cost, (sensors, ms)| {
            let installed = self.sensor_hours.iter().filter(|(kind, _)| sensors.contains(kind));
            cost + installed.fold(self.lane_hour, |sum, (_, rate)| sum + rate) * *ms as f64 / HOUR_MS as f64
        })
    }

    pub(super) fn scan_cost(&self, tally: &Tally) -> f64 {
        self.scan * tally.volume.scanned as f64
    }

    pub(super) fn ruling_cost(&self, tally: &Tally) -> f64 {
        self.ruling * tally.rulings as f64
    }

    pub(super) fn examination_cost(&self, tally: &Tally) -> f64 {
        self.examination * tally.volume.examined as f64
            + self.examination_hour * tally.examination_minutes as f64 / 60.0
    }

    pub(super) fn total_cost(&self, tally: &Tally) -> f64 {
        self.lane_cost(tally) + self.scan_cost(tally) + self.ruling_cost(tally) + self.examination_cost(tally)
    }

    pub(super) fn per_inspection(&self, tally: &Tally) -> Cell {
        unit_cost(self.total_cost(tally), tally.volume.containers, 1)
    }

    pub(super) fn per_find(&self, tally: &Tally) -> Cell {
        unit_cost(self.total_cost(tally), tally.volume.found, MIN_FINDS)
    }
}

/// Returns `cost / count`. The interval treats the cost as fixed and the count as Poisson-distributed.
fn unit_cost(cost: f64, count: u64, min_count: u64) -> Cell {
    measure_if_enough(count, min_count, || {
        let (count_low, count_high) = poisson_interval(count);
        Measure {
            interval: Some((cost / count_high, cost / count_low)),
            total: Some(count),
            ..Measure::new(cost / count as f64, Unit::Money)
        }
    })
}
