//! Recognises scans that were recorded under cluster version 5. They keep that version's rules after an upgrade.

use super::{Origin, Scan};

impl Scan {
    /// Whether the record has a form that only earlier cluster versions wrote.
    pub fn is_legacy(&self) -> bool {
        self.is_legacy_scanner_record() || self.is_legacy_repeat_pass()
    }

    /// Returns whether this is an installed scanner's record from before scanners belonged to lanes. A submitted record
    /// has the same form until the ledger has set its lane.
    pub fn is_legacy_scanner_record(&self) -> bool {
        matches!(self.origin, Origin::Scanner { .. })
    }

    /// Returns whether this is a repeat pass of version 5, which did not store the lane's terminal. It could revoke a
    /// release, but not satisfy a selection.
    pub fn is_legacy_repeat_pass(&self) -> bool {
        matches!(self.origin, Origin::Lane(_)) && self.limited_to.is_none()
    }
}
