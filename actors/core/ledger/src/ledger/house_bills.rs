//! Defers the choice of checks (the selection) for a consolidated container, which holds several consignments, until
//! their house bills of lading add up to the master bill. The wait also ends when the cluster's leader marks the bills
//! as overdue. This applies under every policy.

use portcullis_domain::event::Event;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Answer, Refusal};
use portcullis_domain::policy::Tier;

use super::{Decision, Ledger};

fn overdue_finding() -> Finding {
    let detail = detail!("house-bills-overdue");
    Finding::typed(FindingCode::ElementMissing, "house bills", detail)
}

impl Ledger {
    /// Returns whether selection is waiting for house bills. The wait ends on a hold, or on a scan that calls for an
    /// examination.
    pub(crate) fn awaits_house_bills(&self, case: &Inspection) -> bool {
        case.lacks_house_bills()
            && self.awaits_selection(case)
            && !case.findings.contains(&overdue_finding())
            && case.suspicion() < Tier::Exam
            && self.hold_on(&case.equipment).is_none()
    }

    /// Marks the house bills as overdue, or else the other missing input. The container goes through the checks that it
    /// is selected for, and its release then requires an officer's decision.
    pub(super) fn expire_waits(&self, no: InspectionNo) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        let waits = case.open_waits().filter(|wait| wait.since.is_some());
        let findings = match self.awaits_house_bills(case) {
            true => vec![overdue_finding()],
            false => Vec::from_iter(waits.map(|wait| wait.input.finding(FindingCode::InputOverdue, self.now))),
        };
        if findings.is_empty() {
            return Decision::no_change(Answer::Done);
        }
        Decision::event(Event::AnnouncedAgain {
            inspection: no,
            equipment: case.equipment.clone(),
            findings,
        })
    }
}
