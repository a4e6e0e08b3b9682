//! Simulates a seaport with a known ground truth: container declarations, the real contents, and the readings of a
//! lane's devices.
//!
//! The crate has no I/O, clock or mutable global state. All output is a function of a seed, so any process can
//! reproduce the same port at any time. Start with `PortPlan::new` and `ReadingSource::readings`.
//!
//! - [`plan`]: [`PortPlan`] lists the [`Visit`]s, each with its truck, container, declaration and ground truth.
//! - [`sensors`]: [`Sensors`] models the response of the radiation portal, weighbridge, OCR camera, X-ray portal, trace
//!   detector, NQR station and magnetometer arch. The models are separate from the interpreters that analyse the
//!   readings, so an interpreter is never tested on data generated from its own assumptions.
//!   X-ray images show either realistic cargo or simple blocks (see [`CargoModel`]), and
//!   [`ScanTruth`] gives the true positions of the objects in them.
//! - [`pass`]: [`ReadingSource`] generates one device's readings for a pass, in order. A [`SensorSet`] selects the
//!   devices that the lanes have.
//! - [`assessment`]: [`Assessment`] compares decisions with the ground truth.
//!
//! # Determinism
//! A reading depends only on the seed, container, modality and sample number, and not on the lane, time, attempt or
//! call order. Scanning a container again, for example on another lane after a fault, gives identical readings.
//!
//! # Limitations
//! Samples are never lost; simulating transmission faults is up to the caller that sends the readings. A vehicle
//! suppresses background radiation equally at all energies, and energy calibrations do not drift.

pub mod arrivals;
pub mod assessment;
mod declared;
pub mod goods;
pub mod noise;
pub mod number;
pub mod pass;
pub mod plan;
pub mod sensors;
pub mod truck;
pub mod truth;

pub use arrivals::Arrivals;
pub use assessment::Assessment;
pub use pass::{ReadingSource, SensorSet};
pub use plan::{PortOptions, PortPlan, Visit};
pub use sensors::{CargoModel, ExportedImage, HiddenObject, PixelBox, ScanCondition, ScanTruth, Sensors};
pub use truck::{SAMPLE_PERIOD_MS, Truck};
pub use truth::{ConcealedItem, GroundTruth, RadiationSource, Shielding, SourceKind};
