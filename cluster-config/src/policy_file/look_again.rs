//! The rescan section of a policy file.

use portcullis_domain::rescan::LookAgain;
use serde::{Deserialize, Serialize};

use super::{PolicyFileError, modality};

/// The `[look_again]` table. See `LookAgain` for the meaning of each key.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct LookAgainEntry {
    with: String,
    from: i32,
    lowers: i32,
    makes_up_for: String,
    wait_s: u32,
}

impl LookAgainEntry {
    pub(super) fn read(&self) -> Result<LookAgain, PolicyFileError> {
        Ok(LookAgain {
            with: modality("look_again.with", &self.with)?,
            from: self.from,
            lowers: self.lowers,
            makes_up_for: modality("look_again.makes_up_for", &self.makes_up_for)?,
            wait_s: self.wait_s,
        })
    }
}

impl From<LookAgain> for LookAgainEntry {
    fn from(again: LookAgain) -> Self {
        Self {
            with: again.with.to_string(),
            from: again.from,
            lowers: again.lowers,
            makes_up_for: again.makes_up_for.to_string(),
            wait_s: again.wait_s,
        }
    }
}
