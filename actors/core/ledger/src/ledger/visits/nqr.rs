//! Records orders and results of nuclear quadrupole resonance (NQR) checks on unloaded goods.

use portcullis_domain::event::Event;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Stage;
use portcullis_domain::outcome::Refusal;
use portcullis_domain::selection::Channel;
use portcullis_domain::visit::NqrStatus;

use crate::ledger::{Decision, Ledger};

impl Ledger {
    /// For an NQR order or alarm, returns the event that refers the container for examination. That event is logged
    /// before the NQR event. Returns `None` if an examination is already due.
    pub(super) fn nqr_referral(&self, no: InspectionNo, status: NqrStatus) -> Result<Option<Event>, Refusal> {
        let reason = match status {
            NqrStatus::Ordered => "NQR check of unloaded goods ordered",
            NqrStatus::Alarm if self.require_inspection(no)?.stage != Stage::Seized => "NQR alarm",
            _ => return Ok(None),
        };
        Ok(self.decide_referral(no, Channel::Examination, reason.to_owned())?.event)
    }

    pub(super) fn report_nqr(&self, no: InspectionNo, status: NqrStatus) -> Result<Decision, Refusal> {
        let case = self.require_inspection(no)?;
        // Refuse the report if its referral would be refused.
        self.nqr_referral(no, status)?;
        Decision::event(Event::NqrReported {
            inspection: no,
            equipment: case.equipment.clone(),
            status,
        })
    }
}
