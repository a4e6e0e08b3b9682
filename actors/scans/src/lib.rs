//! The files of installed scanners and portals, as records, readings and evidence. It does no I/O. Internal to Portcullis, except
//! for what `portcullis-learning` re-exports.
//!
//! - [`record`]: a device's XML, JSON or CSV records, read through a mapping, and a portal's daily file
//! - [`scan_file`], [`recording`]: an image or an N42 file as the readings of a device
//! - [`originals`]: the files of one record as evidence about each of its containers
//! - [`projection`], [`practice`]: synthetic threats in real scans, and exercises made of them

mod device_file;
mod evidence;
mod fingerprint;
#[cfg(test)]
mod golden_tests;
pub mod noise;
pub mod originals;
pub mod practice;
pub mod projection;
pub mod record;
pub mod recording;
pub mod scan_file;
mod subject;
mod trailer;
pub mod upload;

pub use evidence::{evidence_of, numbered, sensor_evidence};
