//! Evaluates fusion policies in simulated scenarios with known ground truth.
//!
//! [`fusion`] samples containers (oversampling threats and reweighting them), runs the domain's decision logic on each,
//! and compares the verdicts with the truth. It reports three baselines: the naive sum, the scenario's Bayes limit on
//! the same containers, and published customs detection rates.

mod drift;
mod fusion;
mod lanes;
mod limit;
mod measure;
mod nqr;
mod practice;
mod ranking;
mod sensors;

pub use drift::Drift;
pub use fusion::{FamilyMeasure, FusionInput, FusionReport, fusion};
pub use lanes::{LanesReport, lanes};
pub use measure::{LaneMinutes, Measure};
pub use nqr::{NqrReport, NqrTrials, nqr};
pub use practice::Practice;
pub use sensors::{SensorsReport, WithoutSensor, sensors};
