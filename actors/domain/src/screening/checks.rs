//! The checks of a visit, derived from its state (invariant P26).

use crate::base::detail::Detail;
use crate::base::id::{DeviceId, LaneId};
use crate::screening::inspection::Inspection;
use crate::screening::policy::Policy;
use crate::sensing::evidence::Modality;

/// What a check establishes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum CheckKind {
    Identity,
    Image,
    FullOrEmpty,
    Mass,
    Radiation,
    Goods,
    Parties,
    Sensor(Modality),
}
// CONTRACT: `pub fn name(&self) -> &str`: identity, image, full_or_empty, mass, radiation, goods, parties, or the sensor's name.

/// Why a check could not be made.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum NotMadeReason {
    NoRecord,
    Unreadable,
    DeviceFault,
    Inconclusive,
    Ambiguous,
    Outdated,
    DeclarationUnreadable,
    NotDeclared,
}
// CONTRACT: `ALL`, and `pub fn as_str(self) -> &'static str` in snake case.

/// The result of a check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CheckState {
    Passed,
    Failed,
    Pending,
    NotMade(NotMadeReason),
    NotApplicable,
}
// CONTRACT: `pub fn as_str(self) -> &'static str`: passed, failed, pending, not_made, not_applicable.

/// One check of a visit.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    pub kind: CheckKind,
    pub state: CheckState,
    pub required: bool,
    /// The lane and device that supplied the evidence, or should have.
    pub lane: Option<LaneId>,
    pub source: Option<DeviceId>,
    /// Positions in [`Inspection::evidence`].
    pub evidence: Vec<u32>,
    /// One sentence: what was compared with what, or why not.
    pub detail: Detail,
}

impl Inspection {
    /// CONTRACT: needs only the inspection, so it also works for closed visits and in audit packs.
    /// `Ledger::checks(&self, case: &Inspection) -> Vec<Check>` calls it with the case's policy, for open and closed visits.
    pub fn checks(&self, policy: &Policy) -> Vec<Check> {
        todo!()
    }
}
