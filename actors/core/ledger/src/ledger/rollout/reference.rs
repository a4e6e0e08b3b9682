//! Validates reference results, which are the outcomes of the port's existing process during a pilot. They are stored
//! only in the log, one entry each, so that a case's record mentions no other container.

use portcullis_domain::event::Event;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::rollout::{REFERENCE_RESULTS_MAX, ReferenceResult};

use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

pub(super) fn result_event(result: &ReferenceResult) -> Event {
    Event::ReferenceResultRecorded {
        inspection: result.inspection,
        equipment: result.equipment.clone(),
        outcome: result.outcome,
    }
}

impl Ledger {
    /// Validates all results, and returns the event for the last result. [`Self::events_before_rollout`] supplies the
    /// events for the other results.
    pub(super) fn record_reference_results(&self, results: &[ReferenceResult]) -> Result<Decision, Refusal> {
        let Some(last) = results.last().filter(|_| results.len() <= REFERENCE_RESULTS_MAX) else {
            let detail = detail!("reference-results-range", max = REFERENCE_RESULTS_MAX);
            return refuse(RefusalReason::InvalidArgument, "results", detail);
        };
        for result in results {
            let is_valid = match self.cases.get(result.inspection) {
                Some(case) => case.equipment == result.equipment,
                None => result.inspection.0 < self.command_no.0,
            };
            if !is_valid {
                let detail = detail!(
                    "reference-other-container",
                    inspection = result.inspection,
                    container = result.equipment
                );
                return refuse(RefusalReason::InvalidArgument, "results", detail);
            }
        }
        Decision::event(result_event(last))
    }
}
