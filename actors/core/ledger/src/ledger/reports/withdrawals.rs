//! Withdraws a mistaken *cause* for stopping containers. A cause is a watch list, or a find or seizure in one container
//! that stops the others on its bill of lading. A single four-eyes approval removes the cause from every container that
//! it stopped.

use std::sync::Arc;

use imbl::OrdMap;
use portcullis_domain::codec::canonical;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{InspectionNo, ListName, Principal, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::ruling::PENDING_RULING_TTL_MS;
use portcullis_domain::selection::{Channel, Controls, Ground, Selection};
use portcullis_domain::visit::Cause;

use crate::ledger::announcements::is_changeable;
use crate::ledger::validation::{check_reason, refuse};
use crate::ledger::{Decision, Ledger, LiftRequest};

#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Withdrawals {
    requests: OrdMap<Cause, LiftRequest>,
    /// A cause stays withdrawn until its list is imported again, or its inspection has another find.
    withdrawn: OrdMap<Cause, ()>,
}

canonical!(struct Withdrawals { requests, withdrawn });

impl Ledger {
    /// Returns the withdrawal requests waiting for a second officer.
    pub fn withdrawal_requests(&self) -> impl Iterator<Item = (&Cause, &LiftRequest)> {
        let all = self.reconciliation.withdrawals.requests.iter();
        all.filter(|(_, request)| self.now < request.ends)
    }

    /// Returns the open inspections stopped by a find or watch list.
    pub fn inspections_stopped_by(&self, cause: &Cause) -> impl Iterator<Item = &Arc<Inspection>> {
        self.cases
            .iter_from(InspectionNo(0))
            .filter(move |case| is_stopped_by(case, cause))
    }

    pub(in crate::ledger) fn withdraw_cause(
        &self,
        by: &Principal,
        cause: Cause,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let is_in_force = match &cause {
            Cause::List(name) => self
                .check_unshared(name)
                .map(|()| self.watch_lists().any(|import| import.list.name == *name))?,
            Cause::Find(no) if self.cases.get(*no).is_some_and(|case| case.has_find()) => {
                let detail = detail!("cause-find-remains", inspection = no);
                return refuse(RefusalReason::WrongStage, "inspection", detail);
            }
            Cause::Find(no) => self.agency_holds.has_find_of(*no),
            Cause::Scan(_) | Cause::Alarm(_) => false,
        };
        let stopped_count = self.inspections_stopped_by(&cause).count() as u64;
        if !is_in_force && stopped_count == 0 {
            return refuse(
                RefusalReason::InvalidArgument,
                "cause",
                detail!("cause-not-in-force", cause),
            );
        }
        let Some((_, request)) = self.withdrawal_requests().find(|(requested, _)| **requested == cause) else {
            let ends = self.now.plus_millis(PENDING_RULING_TTL_MS);
            return Decision::with_response(
                Event::WithdrawalRequested { cause, reason, ends },
                Answer::AwaitsOfficer,
            );
        };
        self.check_two_people(&request.by, by)?;
        // A shared origin is a person or account that could have logged in under both names.
        if let Some(origin) = self.shared_origin(&request.by, by) {
            let detail = detail!("cause-own-request", origin, cause);
            return refuse(RefusalReason::OwnRuling, "context.principal", detail);
        }
        let (requester, answer) = (
            request.by.clone(),
            Answer::Containers {
                changed: stopped_count,
                unchanged: 0,
            },
        );
        Decision::with_response(
            Event::CauseWithdrawn {
                cause,
                first: requester,
                reason,
            },
            answer,
        )
    }

    pub(super) fn request_withdrawal(&mut self, actor: &Actor, cause: Cause, reason: String, ends: Timestamp) {
        if let Actor::External { principal, .. } = actor {
            let current = self
                .withdrawal_requests()
                .map(|(cause, request)| (cause.clone(), request.clone()));
            let request = LiftRequest {
                by: principal.clone(),
                reason,
                ends,
            };
            self.reconciliation.withdrawals.requests = current.chain([(cause, request)]).collect();
        }
    }

    pub(in crate::ledger) fn drop_withdrawal_request(&mut self, cause: &Cause) {
        self.reconciliation.withdrawals.requests.remove(cause);
    }

    pub(super) fn evolve_withdrawal(&mut self, cause: Cause) {
        match &cause {
            Cause::Find(no) => self.agency_holds.remove_finds_of(*no),
            Cause::List(name) => self.delete_watch_list(name),
            Cause::Scan(_) | Cause::Alarm(_) => {}
        }
        self.recheck_agency_holds_where(|case| is_stopped_by(case, &cause));
        self.reconciliation.withdrawals.requests.remove(&cause);
        self.reconciliation.withdrawals.withdrawn.insert(cause, ());
    }

    /// Clears the withdrawal of `cause` and any pending request for it. Called on a new find or list version.
    pub(in crate::ledger) fn reinstate_cause(&mut self, cause: &Cause) {
        self.reconciliation.withdrawals.withdrawn.remove(cause);
        self.reconciliation.withdrawals.requests.remove(cause);
    }

    /// Refuses to reimport a withdrawn list while open inspections have hits from it. Hits are raised once per list
    /// name, so a true hit in the corrected list would stay withdrawn.
    pub(in crate::ledger) fn check_not_withdrawn(&self, name: &ListName) -> Result<(), Refusal> {
        let mut selections = self
            .cases
            .iter_from(InspectionNo(0))
            .flat_map(|case| &case.targeting.selection);
        if self.is_withdrawn(&Cause::List(name.clone()))
            && selections.any(|selection| selection.hits().any(|hit| hit.list == *name))
        {
            let detail = detail!("cause-list-withdrawn", name);
            return refuse(RefusalReason::WrongStage, "name", detail);
        }
        Ok(())
    }

    fn is_withdrawn(&self, cause: &Cause) -> bool {
        self.reconciliation.withdrawals.withdrawn.contains_key(cause)
    }

    /// Returns the event that removes a withdrawn cause from an inspection, if any.
    pub(in crate::ledger) fn cause_removal_event(&self, case: &Inspection) -> Option<Event> {
        let mut withdrawn = self.reconciliation.withdrawals.withdrawn.keys();
        let cause = withdrawn.find(|cause| is_stopped_by(case, cause))?;
        Some(self.cause_removed_event(case, cause.clone()))
    }

    /// Returns the event that removes `cause`, with the stage that the container has without it.
    pub(in crate::ledger) fn cause_removed_event(&self, case: &Inspection, cause: Cause) -> Event {
        let selection = case
            .targeting
            .selection
            .as_ref()
            .filter(|_| matches!(cause, Cause::List(_)));
        let controls = selection.and_then(|selection| self.controls_without_withdrawn(case, selection));
        let mut updated_case = case.clone();
        updated_case.remove_cause(&cause, controls.clone());
        let (targeting, is_selected) = (
            &updated_case.targeting,
            case.stage != Stage::Announced && !self.awaits_selection(case),
        );
        let stage = match &targeting.selection {
            // Keep the stage if another find on the container's bills replaces the withdrawn one.
            _ if self.related_find_event_for(&updated_case).is_some()
                || !is_selected
                || case.pending_ruling(self.now).is_some() =>
            {
                None
            }
            Some(selection) if is_changeable(case) => {
                let inspected =
                    case.passes.0 > 0 || !case.adjudications.is_empty() || targeting.examination_has_finds().is_some();
                let held = targeting.examination_due || targeting.is_on_hold();
                Some(self.stage_for_controls(
                    &updated_case,
                    selection.needs_lane(),
                    targeting.review_due || inspected,
                    held,
                ))
            }
            _ => {
                let (blockers, approved) = (
                    Vec::from_iter(updated_case.blocker_counts()),
                    self.has_valid_release_approval(case),
                );
                match blockers[..] {
                    [(Blocker::ImageReview, _)] if approved && case.stage == Stage::Held => Some(Stage::UnderReview),
                    _ => (self.release_blockers(&updated_case) == [Blocker::Decision] && approved)
                        .then_some(Stage::Released),
                }
            }
        };
        let stage = stage.map(|stage| match stage {
            Stage::Released if case.stage != Stage::Released && self.defers_release(case.no) => Stage::UnderReview,
            other => other,
        });
        Event::CauseRemoved {
            inspection: case.no,
            equipment: case.equipment.clone(),
            cause,
            controls,
            stage: stage.filter(|stage| *stage != case.stage),
        }
    }

    /// Returns the checks (controls) that the container still needs without its hits on withdrawn lists. These exclude
    /// the document check. Returns `None` if another reason (ground) for its selection may also require the document
    /// check.
    fn controls_without_withdrawn(&self, case: &Inspection, selection: &Selection) -> Option<Controls> {
        let mut needs_scan = case.stage.lane().is_some()
            || case.conclusion.is_some()
            || self.documents_or_budget_require_scan(case, selection);
        for ground in &selection.grounds {
            match ground {
                Ground::List(hit) if self.is_withdrawn(&Cause::List(hit.list.clone())) => {}
                Ground::NotChecked(_) => {}
                Ground::Everything
                | Ground::Order(_)
                | Ground::Budget
                | Ground::Tie
                | Ground::Random(_)
                | Ground::Risk(Channel::Scan) => needs_scan = true,
                _ => return None,
            }
        }
        Some(Controls {
            review: false,
            scan: needs_scan && selection.controls.scan,
            ..selection.controls.clone()
        })
    }
}

fn is_stopped_by(case: &Inspection, cause: &Cause) -> bool {
    match cause {
        Cause::Find(no) => {
            case.has_related_find()
                && case
                    .visit
                    .related_find
                    .as_ref()
                    .is_some_and(|find| find.inspection == *no)
        }
        Cause::Scan(_) | Cause::Alarm(_) => false,
        Cause::List(name) => case.open_hits().any(|hit| hit.list == *name),
    }
}
