//! Converts raw detector readings into evidence: a weight (a log-likelihood ratio) for each threat family. Start with
//! `Interpreter`, which dispatches readings to the per-detector modules.
//!
//! The code is pure: no I/O, clock or randomness. A reading is interpreted once, on the node that received it. The
//! result is recorded with the interpreter's name and version, so replicas never recompute it. Floats are used only
//! internally; weights are integers.
//!
//! - [`algorithm`]: input and evidence of external algorithms
//! - [`custom`]: scores of custom sensor kinds
//! - [`Interpreter`]: a common incremental interface to the detectors below
//! - [`n42`]: ANSI N42.42 radiation records, both editions
//! - [`radiation`]: gamma and neutron counts, sample by sample; nuclides from spectra, second by second
//! - [`radiography`]: transmission images, strip by strip: mass, anomalies, vendor threat reports, and a trained
//!   model's score for the whole image
//! - [`trace`]: ion mobility spectra of swabs, and the alarms of their instruments
//! - [`weighbridge`]: compares measured and declared mass
//! - [`nqr`]: echoes of nuclear quadrupole resonance, for explosives and narcotics
//! - [`magnetometer`]: compares magnetic objects in a passing container with the declared goods
//! - [`ocr`]: compares the recognised container number with the announced one
//! - [`manifest`]: scores a manifest with trained models and rules, and detects vague goods descriptions
//! - [`risk`]: scores a declared goods item with a model trained on past outcomes
//! - [`LearnedModels`]: all the trained models that a policy uses
//!
//! The document readers ([`declaration`], [`container_list`], [`xml`], [`table`], [`decimal`], [`file_type`]) are re-exported
//! from [`portcullis_documents`].
//!
//! A modality without readings produces no evidence. The policy treats that differently from a clean result.

pub mod algorithm;
pub mod custom;
pub mod fingerprint;
mod interpretation;
mod interpreter;
mod learned;
pub mod linear_algebra;
pub mod magnetometer;
pub mod manifest;
pub mod n42;
pub mod nqr;
pub mod ocr;
pub mod radiation;
pub mod radiography;
pub mod risk;
pub mod trace;
mod trajectory;
mod tree;
pub mod weighbridge;

#[cfg(test)]
mod test_data;
#[cfg(test)]
#[path = "../tests/detectors/support/noise.rs"]
#[allow(unreachable_pub, dead_code, reason = "the integration tests share it")]
mod test_noise;

pub use interpretation::{Interpretation, WEIGHT_CAP};
pub use interpreter::{DeclaredContainer, Interpreter};
pub use learned::{LearnedModel, LearnedModels};
#[doc(inline)]
pub use portcullis_documents::{container_list, decimal, declaration, file_type, table, xml};
pub use trajectory::Trajectory;
