//! Reference results: the outcomes of the port's existing process during a pilot. They do not affect decisions.

use crate::base::codec::canonical;
use crate::base::id::InspectionNo;
use crate::freight::equipment::EquipmentId;

/// The maximum number of results per request.
pub const REFERENCE_RESULTS_MAX: usize = 1000;

/// The outcome of the port's existing process.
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
    /// The container number, which the ledger does not retain after a visit ends.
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
    /// The outcome is not a recognised value.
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
