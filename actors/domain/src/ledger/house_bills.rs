//! A consolidated container waits for its house bills under every policy, until the leader finds them overdue.

use super::{Decision, Ledger};
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::InspectionNo;
use crate::base::refusal::Refusal;
use crate::log::event::Event;
use crate::log::outcome::Answer;
use crate::screening::inspection::Inspection;
use crate::screening::policy::Tier;

fn overdue() -> Finding {
    let detail = "the house bills of a consolidated master bill were not complete by the deadline";
    Finding::new(FindingCode::ElementMissing, "house bills", detail)
}

impl Ledger {
    /// Whether a container's selection waits for house bills. A hold or a scan that calls for an examination ends the wait.
    pub(crate) fn awaits_house_bills(&self, case: &Inspection) -> bool {
        case.lacks_house_bills()
            && self.awaits_selection(case)
            && !case.findings.contains(&overdue())
            && case.suspicion() < Tier::Exam
            && self.hold_on(&case.equipment).is_none()
    }

    /// Ends the wait. The container goes through its controls, and the release gate then takes it to an officer.
    pub(super) fn expire_house_bills(&self, no: InspectionNo) -> Result<Decision, Refusal> {
        let case = self.known_inspection(no)?;
        if !self.awaits_house_bills(case) {
            return Decision::nothing_new(Answer::Done);
        }
        Decision::event(Event::AnnouncedAgain {
            inspection: no,
            equipment: case.equipment.clone(),
            findings: vec![overdue()],
        })
    }
}
