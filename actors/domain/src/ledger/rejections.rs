//! Rejects pending four-eyes approval requests. A rejection leaves all controls in place, so requesters may reject
//! their own requests.

use std::sync::Arc;

use super::validation::{check_reason, refuse};
use super::{Decision, Ledger};
use crate::base::id::Principal;
use crate::base::refusal::{Refusal, RefusalReason};
use crate::log::event::Event;
use crate::screening::approval::RequestKey;
use crate::screening::targeting::Action;
use crate::screening::visit::{Agency, StopTarget};

impl Ledger {
    pub(super) fn reject(&self, by: &Principal, request: RequestKey, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let (agency, pending) = match &request {
            RequestKey::Action(action) => {
                let found = self.approval_requests().find(|(one, _)| *one == action);
                (Agency::Customs, found.map(|(_, one)| (&one.by, Some(&one.equipment))))
            }
            RequestKey::LiftStop(key) => {
                let equipment = match &key.target {
                    StopTarget::Container(equipment) => Some(equipment),
                    StopTarget::Bill(_) => None,
                };
                (key.agency, self.lift_request(key).map(|one| (&one.by, equipment)))
            }
            RequestKey::Withdrawal(cause) => {
                let found = self.withdrawal_requests().find(|(one, _)| *one == cause);
                (Agency::Customs, found.map(|(_, one)| (&one.by, None)))
            }
            RequestKey::Recovery => {
                let found = self.recovery_confirmations().next().filter(|_| self.is_frozen());
                (Agency::Customs, found.map(|one| (&one.by, None)))
            }
        };
        self.check_agency(by, agency)?;
        let Some((first, equipment)) = pending else {
            let detail = format!("no request to {request} is pending; it was approved or rejected, or it has lapsed");
            return refuse(RefusalReason::WrongStage, "request", detail);
        };
        let inspection = match &request {
            RequestKey::Action(
                Action::Waive { inspection }
                | Action::ReverseSeizure { inspection }
                | Action::DismissHit { inspection, .. },
            ) => Some(*inspection),
            _ => equipment.and_then(|one| self.open_inspection(one)).map(|case| case.no),
        };
        Decision::event(Event::RequestRejected {
            inspection,
            equipment: equipment.cloned(),
            first: first.clone(),
            request,
            reason,
        })
    }

    pub(super) fn drop_request(&mut self, request: &RequestKey) {
        match request {
            RequestKey::Action(action) => self.drop_approval_request(action),
            RequestKey::LiftStop(key) => self.drop_lift_request(key),
            RequestKey::Withdrawal(cause) => self.drop_withdrawal_request(cause),
            RequestKey::Recovery => {
                if let Some(recovery) = &mut self.recovery {
                    Arc::make_mut(recovery).confirmations.clear();
                }
            }
        }
    }
}
