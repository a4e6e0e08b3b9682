//! The rescan section of a policy file.

use portcullis_domain::rescan::RescanPolicy;
use serde::{Deserialize, Serialize};

use super::{PolicyFileError, parse_modality};

/// The `[look_again]` table, which holds the settings of a `RescanPolicy`.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct RescanEntry {
    /// The modality used for the rescan.
    with: String,
    /// A rescan is worthwhile once one threat family's posterior odds reach this threshold, in milli-decibans.
    from: i32,
    /// The reduction of the review thresholds after a rescan, in milli-decibans.
    lowers: i32,
    /// The required modality that the rescan can replace if that evidence is missing or inconclusive.
    makes_up_for: String,
    /// The rescan timeout.
    wait_s: u32,
}

impl RescanEntry {
    pub(super) fn read(&self) -> Result<RescanPolicy, PolicyFileError> {
        Ok(RescanPolicy {
            with: parse_modality("look_again.with", &self.with)?,
            from: self.from,
            lowers: self.lowers,
            makes_up_for: parse_modality("look_again.makes_up_for", &self.makes_up_for)?,
            wait_s: self.wait_s,
        })
    }
}

impl From<RescanPolicy> for RescanEntry {
    fn from(rescan: RescanPolicy) -> Self {
        Self {
            with: rescan.with.to_string(),
            from: rescan.from,
            lowers: rescan.lowers,
            makes_up_for: rescan.makes_up_for.to_string(),
            wait_s: rescan.wait_s,
        }
    }
}
