//! Checks that each four-eyes action was requested by one officer and approved by another before the request expired
//! (invariant P15).

use std::collections::BTreeMap;

use super::Coverage;
use crate::base::id::{Principal, Timestamp};
use crate::log::event::{Actor, Event, Leaf};
use crate::screening::approval::RequestKey;
use crate::screening::targeting::Action;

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
            Event::ApprovalRequested { action, ends, .. } => {
                // With the complete log, an unknown request is as invalid as a consumed or expired one, so those can be
                // pruned.
                if coverage.is_complete() {
                    self.0
                        .retain(|_, request| request.as_ref().is_some_and(|(_, ends)| leaf.at < *ends));
                }
                self.0
                    .insert(action.clone(), officer.map(|requester| (requester.clone(), *ends)));
            }
            Event::Approved { action, first, .. } => {
                if officer.is_none_or(|second| second == first) {
                    report_violation(format!("{first} alone decides to {action}"));
                }
                let has_valid_request = match self.0.insert(action.clone(), None) {
                    Some(request) => request.is_some_and(|(requester, ends)| requester == *first && leaf.at < ends),
                    None => match *action {
                        Action::Waive { inspection }
                        | Action::ReverseSeizure { inspection }
                        | Action::DismissHit { inspection, .. } => !coverage.covers(inspection),
                        // A hold can be older than the announcement.
                        Action::LiftHold { .. } => !coverage.is_complete(),
                    },
                };
                if !has_valid_request {
                    report_violation(format!("there is no current request of {first} to {action}"));
                }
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
