//! Reference results: what the port's present process did with a container during a pilot. They decide nothing.

use crate::base::codec::canonical;
use crate::base::id::InspectionNo;
use crate::freight::equipment::EquipmentId;

/// The most results in one request.
pub const REFERENCE_RESULTS_MAX: usize = 1000;

/// The outcome of the present process.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReferenceOutcome {
    /// Released without a further check.
    Released,
    /// Stopped for a check, which found nothing or is not finished.
    Stopped,
    /// Stopped, and something was found.
    Found,
}

canonical!(enum ReferenceOutcome { 1 => Released, 2 => Stopped, 3 => Found });

/// The result for one visit. It replaces any earlier one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReferenceResult {
    /// The visit, open or ended.
    pub inspection: InspectionNo,
    /// Its container. The ledger no longer knows that of an ended visit.
    pub equipment: EquipmentId,
    /// `None` retracts the earlier result.
    pub outcome: Option<ReferenceOutcome>,
}

canonical!(struct ReferenceResult { inspection, equipment, outcome });

/// Why a row of a result list cannot be recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowProblem {
    /// The container number is missing or malformed.
    Container,
    /// The result is not a known word.
    Outcome,
    /// The date is unreadable, or the order of day and month is unclear.
    Date,
    /// No visit matches.
    NoVisit,
    /// Several visits match.
    SeveralVisits,
    /// Another row has a different result for the same visit.
    Conflict,
}
