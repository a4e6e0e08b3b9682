//! Checks that each action that needs two officers was requested by one officer and approved by another before the
//! request expired.

use std::collections::BTreeMap;

use portcullis_domain::approval::RequestKey;
use portcullis_domain::event::{Actor, Event, Leaf};
use portcullis_domain::id::{Principal, Timestamp};
use portcullis_domain::targeting::Action;

use super::Coverage;

/// The requester and expiry time of each action's request, or `None` if the request was consumed or invalidated.
#[derive(Debug, Default)]
pub(super) struct ApprovalAudit(BTreeMap<Action, Option<(Principal, Timestamp)>>);

impl ApprovalAudit {
    pub(super) fn apply(&mut self, leaf: &Leaf, coverage: Coverage, report_violation: &mut impl FnMut(String)) {
        let officer = match &leaf.actor {
            Actor::External { principal, .. } => Some(principal),
            Actor::Placed { .. } | Actor::Cluster => None,
        };
        match &leaf.event {
            Event::ApprovalRequested {
                action,
                ends: expires_at,
                ..
            } => {
                // If the audit covers the whole log, approving an unknown request is a violation, just like approving a
                // consumed or expired request. Consumed and expired requests can therefore be forgotten.
                if coverage.is_complete() {
                    self.0
                        .retain(|_, request| request.as_ref().is_some_and(|(_, expires_at)| leaf.at < *expires_at));
                }
                self.0.insert(
                    action.clone(),
                    officer.map(|requester| (requester.clone(), *expires_at)),
                );
            }
            Event::Approved {
                action,
                first: first_officer,
                ..
            } => {
                if officer.is_none_or(|approver| approver == first_officer) {
                    report_violation(format!("{first_officer} alone decides to {action}"));
                }
                let has_valid_request = match self.0.insert(action.clone(), None) {
                    Some(request) => request
                        .is_some_and(|(requester, expires_at)| requester == *first_officer && leaf.at < expires_at),
                    None => match *action {
                        Action::Waive { inspection }
                        | Action::ReverseSeizure { inspection }
                        | Action::DismissHit { inspection, .. } => !coverage.covers(inspection),
                        // A hold, and the request to lift it, can predate the container's inspection. Only the whole
                        // log can show that there was no request.
                        Action::LiftHold { .. } => !coverage.is_complete(),
                    },
                };
                if !has_valid_request {
                    report_violation(format!("there is no current request of {first_officer} to {action}"));
                }
            }
            Event::ScanWaived { waived, .. } if waived.proposed_by == waived.confirmed_by => {
                report_violation(format!("{} alone waives a scan", waived.proposed_by))
            }
            Event::RequestRejected {
                request: RequestKey::Action(action),
                ..
            } => self.invalidate(action),
            // A new selection or hold invalidates the request, because the first officer has not seen it.
            &Event::Selected { inspection, .. } => self.invalidate(&Action::Waive { inspection }),
            Event::HoldPlaced { equipment, .. } => self.invalidate(&Action::LiftHold {
                equipment: equipment.clone(),
            }),
            _ => {}
        }
    }

    fn invalidate(&mut self, action: &Action) {
        if let Some(request) = self.0.get_mut(action) {
            *request = None;
        }
    }
}
