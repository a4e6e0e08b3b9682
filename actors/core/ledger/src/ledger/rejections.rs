//! Rejects pending four-eyes approval requests. A rejection leaves every hold and required check in place, so
//! requesters may reject their own requests.

use std::sync::Arc;

use portcullis_domain::approval::RequestKey;
use portcullis_domain::event::Event;
use portcullis_domain::id::Principal;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::targeting::Action;
use portcullis_domain::visit::{Agency, StopTarget};

use super::validation::{check_reason, refuse};
use super::{Decision, Ledger};

impl Ledger {
    pub(super) fn reject_request(
        &self,
        by: &Principal,
        request: RequestKey,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let (agency, pending) = match &request {
            RequestKey::Action(action) => {
                let matching = self.approval_requests().find(|(item, _)| *item == action);
                (
                    Agency::Customs,
                    matching.map(|(_, item)| (&item.by, Some(&item.equipment))),
                )
            }
            // A stop is an agency's hold on a container or bill of lading.
            RequestKey::LiftStop(key) => {
                let equipment = match &key.target {
                    StopTarget::Container(equipment) => Some(equipment),
                    StopTarget::Bill(_) => None,
                };
                (key.agency, self.lift_request(key).map(|item| (&item.by, equipment)))
            }
            RequestKey::Withdrawal(cause) => {
                let matching = self.withdrawal_requests().find(|(item, _)| *item == cause);
                (Agency::Customs, matching.map(|(_, item)| (&item.by, None)))
            }
            RequestKey::Recovery => {
                let matching = self.recovery_confirmations().next().filter(|_| self.is_frozen());
                (Agency::Customs, matching.map(|item| (&item.by, None)))
            }
        };
        self.check_agency(by, agency)?;
        let Some((requester, equipment)) = pending else {
            let detail = detail!("approval-not-pending", request);
            return refuse(RefusalReason::WrongStage, "request", detail);
        };
        let inspection = match &request {
            RequestKey::Action(
                Action::Waive { inspection }
                | Action::ReverseSeizure { inspection }
                | Action::DismissHit { inspection, .. },
            ) => Some(*inspection),
            _ => equipment
                .and_then(|item| self.open_inspection(item))
                .map(|case| case.no),
        };
        Decision::event(Event::RequestRejected {
            inspection,
            equipment: equipment.cloned(),
            first: requester.clone(),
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
