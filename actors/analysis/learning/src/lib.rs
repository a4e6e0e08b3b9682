//! Offline training and evaluation of the models and policies that Portcullis uses for screening.
//!
//! Start with `commission` for the end-to-end workflow on a site's recordings, or with `policy` and `evaluate` for
//! simulated data.
//!
//! - [`binormal`]: closed-form performance of sensors with normally distributed scores
//! - [`commission`]: trains a policy and an image model from one site's recordings
//! - [`evaluate`]: evaluates fusion policies in simulated scenarios
//! - [`images`]: trains X-ray image models from labelled images
//! - [`lanes`]: generates labelled data from the raw readings of simulated lanes
//! - [`nqr_file`]: the file format for NQR readings
//! - [`policy`]: trains fusion policies from labelled outcomes
//! - [`projection`]: inserts synthetic threats into real scans
//! - [`radiation`]: evaluates source identification from a few seconds of a gamma spectrum
//! - [`recorded`]: evaluates a policy on labelled recordings
//! - [`recording`], [`scan_file`], [`input_file`]: load N42 records and images as device readings
//! - [`screening`]: screens one container without a cluster
//! - [`risk`]: trains fraud risk models for declared goods items from past outcomes
//! - [`scan_file`]: converts TIFF, PNG, JPEG and PGM X-ray images to strips for the interpreter
//! - [`selection`]: backtests a scan budget on past declarations
//! - [`site_images`]: trains an image model from one site's scans
//! - [`world`]: simulated ports with known statistics (scenarios), for training and evaluation

pub mod binormal;
mod boosting;
pub mod commission;
mod concealment;
mod estimate;
pub mod evaluate;
pub mod exports;
pub mod images;
pub mod input_file;
pub mod lanes;
pub mod nqr_file;
mod parallel;
pub mod policy;
pub mod projection;
pub mod radiation;
pub mod recorded;
pub mod risk;
pub mod screening;
pub mod selection;
pub mod site_images;
pub mod world;

pub use estimate::Estimate;
pub use portcullis_detectors::table::{CellLocation, TableError};
use portcullis_scans::noise;
pub use portcullis_scans::{recording, scan_file};
