//! Simulates a port with a known ground truth, for testing the reports. Used by `portcullis evaluate reports`.
//!
//! The results show that the estimators work under the simulation's assumptions. They are not evidence about a real
//! port.

mod analysts;
mod cargo;
mod demo_history;
mod evaluation;
mod port;
mod traffic;

use portcullis_domain::id::Timestamp;

use crate::period::{DAY_MS, Period};

pub use cargo::Cargo;
pub use demo_history::{DemoHistory, write_demo_history};
pub use evaluation::{Settings, evaluate};
pub use port::{LeafSink, SimulationError, SimulationOutcome, write_log};
pub use traffic::{BIASED_ORIGIN, GroundTruth, simulate};

/// Parameters for simulating a port with eight lanes. Lanes 5 to 8 have a nuclear quadrupole resonance (NQR) sensor.
/// 10 % of containers are scanned, and 2 % are examined at random. Risk varies by origin, goods and trader size. Unless
/// `bias` is set, those attributes affect nothing but the risk.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct Scenario {
    /// The random seed.
    pub seed: u64,
    /// The period over which containers are announced, at a constant rate.
    pub period: Period,
    /// The total number of containers.
    pub containers: u64,
    /// The odds of a threat at a risk score of 0 decibans (dB).
    pub threat_odds: f64,
    /// The bias to inject against containers from [`BIASED_ORIGIN`].
    pub bias: Option<Bias>,
}

/// An injected bias against one origin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Bias {
    /// Officers refer 10 % of the origin's containers for a scan, regardless of risk.
    Selection,
    /// The origin's compliant containers go to review after a scan five times as often.
    FalseHolds,
    /// The origin's containers wait four hours longer for a lane.
    Delay,
    /// The origin's risk scores are 8 dB too high.
    Score,
}

impl Scenario {
    /// Returns an unbiased scenario of 30 days from 1 March 2026, with 1,000 containers a day, of which about 2 % are
    /// threats.
    pub fn month(seed: u64) -> Self {
        Self {
            seed,
            period: Period::last_days(30, Timestamp(20_543 * DAY_MS)),
            containers: 30_000,
            threat_odds: 0.012,
            bias: None,
        }
    }

    /// Returns a time by which every container has been decided.
    pub fn end(&self) -> Timestamp {
        self.period.until.plus_millis(DAY_MS)
    }
}

#[cfg(test)]
mod tests;
