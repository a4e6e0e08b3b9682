//! The one instruction that a terminal has to follow for a container. [`Ledger::instruction`](crate::ledger::Ledger::instruction)
//! derives it from the release gate.

use crate::base::id::LaneId;

/// Where a container has to go next. It gives no reason, so terminals may know it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Instruction {
    /// Bring it to this lane, or to any lane with the required sensors.
    GoToLane(Option<LaneId>),
    /// Keep it where it is.
    Wait,
    /// Bring it back to this lane, or to any lane with the required sensors.
    ScanAgain(Option<LaneId>),
    /// Bring it to the examination site.
    GoToExamination,
    /// Customs has released it.
    Leave,
}
