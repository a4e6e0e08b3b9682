//! Former method names of the types in `audit`.

use crate::audit::{Audit, AuditViolation};
use crate::base::id::InspectionNo;
use crate::ledger::DrawVerifiedLeaf;
use crate::log::event::Leaf;

#[doc(hidden)]
impl Audit {
    pub fn of_case(inspection: InspectionNo) -> Self {
        Self::for_case(inspection)
    }
    pub fn follow(&mut self, entry: u64, leaf: &Leaf) {
        self.check_entry(entry, leaf)
    }
    pub fn follow_proved(&mut self, entry: u64, leaf: &DrawVerifiedLeaf) {
        self.check_verified_entry(entry, leaf)
    }
    pub fn breaches(&self) -> &[AuditViolation] {
        self.violations()
    }
}
