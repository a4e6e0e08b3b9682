//! Threat image projection: inserts a synthetic object into a real scan, matching the scan's noise and grey levels.

pub(crate) use portcullis_scans::projection::{Canvas, Imprint, read};
pub use portcullis_scans::projection::{Projected, Shape, project};
