//! Validates holds and the actions that need four-eyes approval: only two different officers may waive a control or
//! lift a hold (invariant P15).

use portcullis_domain::command::InspectionSummary;
use portcullis_domain::detail::Detail;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, InspectionNo, Principal};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::ruling::PENDING_RULING_TTL_MS;
use portcullis_domain::selection::Ground;
use portcullis_domain::targeting::{Action, ApprovalRequest};

use super::{HOLDS_MAX, refuse};
use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger};

/// The maximum number of pending approval requests.
const REQUESTS_MAX: usize = 1000;

/// The inspection and container that an action applies to, and the resulting stage.
type ActionEffect = (Option<InspectionNo>, EquipmentId, Option<Stage>);

impl Ledger {
    /// Returns the requests that await a second officer.
    pub fn approval_requests(&self) -> impl Iterator<Item = (&Action, &ApprovalRequest)> {
        let requests = self.targeting.approval_requests.iter();
        requests.filter(|(action, request)| self.is_request_valid(action, request))
    }

    pub(in crate::ledger) fn drop_approval_request(&mut self, action: &Action) {
        self.targeting.approval_requests.remove(action);
    }

    /// Whether a request is still valid: it has not expired, and the selection or hold that it refers to is unchanged.
    fn is_request_valid(&self, action: &Action, request: &ApprovalRequest) -> bool {
        let last_change = match action {
            Action::Waive { inspection } => {
                let case = self.cases.get(*inspection);
                case.and_then(|case| case.targeting.selected).map(|(entry, _)| entry)
            }
            Action::LiftHold { equipment } => self.hold_on(equipment).map(|hold| hold.entry),
            Action::ReverseSeizure { .. } | Action::DismissHit { .. } => Some(request.entry),
        };
        self.now < request.ends && last_change.is_some_and(|last_change| last_change <= request.entry)
    }

    pub(in crate::ledger) fn place_hold(&self, equipment: EquipmentId, note: Digest) -> Result<Decision, Refusal> {
        if let Some(hold) = self.hold_on(&equipment) {
            let detail = detail!("hold-exists", principal = hold.by, container = equipment);
            return refuse(RefusalReason::WrongStage, "equipment_id", detail);
        }
        if self.targeting.holds.len() >= HOLDS_MAX {
            let detail = detail!("holds-limit", max = HOLDS_MAX);
            return refuse(RefusalReason::TooMany, "equipment_id", detail);
        }
        let answer = self.hold_response(&equipment);
        let inspection = self.open_inspection(&equipment).map(|case| case.no);
        Decision::with_response(
            Event::HoldPlaced {
                inspection,
                equipment,
                note,
            },
            answer,
        )
    }

    /// Returns the response to a hold. It names the affected inspection, so that a retry reports the same inspection.
    pub(in crate::ledger) fn hold_response_ungated(&self, equipment: &EquipmentId) -> Answer {
        let case = self.open_inspection(equipment);
        case.map_or(Answer::Done, |case| Answer::OnHold { inspection: case.no })
    }

    pub(super) fn approve_action(
        &self,
        by: &Principal,
        action: Action,
        reason: String,
        closed_summary: Option<InspectionSummary>,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let (inspection, equipment, stage) = self.action_effect(&action, closed_summary)?;
        let request = self.targeting.approval_requests.get(&action);
        let Some(request) = request.filter(|request| self.is_request_valid(&action, request)) else {
            if self.approval_requests().count() >= REQUESTS_MAX {
                let detail = detail!("approvals-limit", max = REQUESTS_MAX);
                return refuse(RefusalReason::TooMany, "", detail);
            }
            let event = Event::ApprovalRequested {
                inspection,
                equipment,
                action,
                reason,
                ends: self.now.plus_millis(PENDING_RULING_TTL_MS),
            };
            return Decision::with_response(event, Answer::AwaitsOfficer);
        };
        self.check_two_people(&request.by, by)?;
        // A shared origin is an identity that could have acted under both officers' names. `mutant!` injects a
        // deliberate bug for mutation tests. Production builds evaluate only its last argument.
        if let Some(origin) = mutant!(OneOfficerIsEnough, None, self.shared_origin(&request.by, by)) {
            let origin: String = origin;
            let detail = detail!("approval-own-request", origin, action);
            return refuse(RefusalReason::OwnRuling, "context.principal", detail);
        }
        Decision::event(Event::Approved {
            inspection,
            equipment,
            first: request.by.clone(),
            action,
            reason,
            stage,
        })
    }

    fn action_effect(
        &self,
        action: &Action,
        closed_summary: Option<InspectionSummary>,
    ) -> Result<ActionEffect, Refusal> {
        match action {
            Action::Waive { inspection } => {
                let case = self.require_inspection(*inspection)?;
                Ok((Some(case.no), case.equipment.clone(), self.stage_when_waived(case)?))
            }
            Action::LiftHold { equipment } => match self.hold_on(equipment) {
                Some(_) => Ok((
                    self.open_inspection(equipment).map(|case| case.no),
                    equipment.clone(),
                    None,
                )),
                None => {
                    let detail = detail!("hold-unknown", container = equipment);
                    refuse(RefusalReason::UnknownContainer, "equipment_id", detail)
                }
            },
            Action::ReverseSeizure { inspection } => match self.inspection_summary(*inspection, closed_summary)? {
                InspectionSummary {
                    seized: true,
                    equipment,
                    ..
                } => Ok((
                    Some(*inspection),
                    equipment,
                    self.cases.get(*inspection).map(|_| Stage::Held),
                )),
                _ => refuse(
                    RefusalReason::WrongStage,
                    "inspection",
                    detail!("reversal-not-seized", inspection),
                ),
            },
            Action::DismissHit { inspection, hit } => match self.inspection_summary(*inspection, closed_summary)? {
                InspectionSummary { hits, equipment, .. } if hits.contains(hit) => {
                    Ok((Some(*inspection), equipment, None))
                }
                _ => {
                    let detail = detail!("hit-unknown", inspection);
                    refuse(RefusalReason::InvalidArgument, "hit", detail)
                }
            },
        }
    }

    /// Returns the stage after a waiver, or `None` if it does not change. After a lane pass or a ruling, an officer
    /// must still release the container.
    fn stage_when_waived(&self, case: &Inspection) -> Result<Option<Stage>, Refusal> {
        let wrong_stage = |detail: Detail| {
            refuse(
                RefusalReason::WrongStage,
                "inspection",
                detail!("inspection-problem", inspection = case.no, problem = detail),
            )
        };
        if self.awaits_manifest(case) {
            return wrong_stage(detail!("waiver-manifest-pending"));
        } else if self.awaits_arrival(case) {
            return wrong_stage(detail!("waiver-before-gate-in"));
        }
        if case.stage == Stage::Announced || self.awaits_selection(case) {
            return wrong_stage(detail!("waiver-not-selected"));
        }
        if case.stage.lane().is_some() {
            return wrong_stage(detail!("waiver-in-lane"));
        }
        let targeting = &case.targeting;
        let Some(selection) = targeting.selection.as_ref().filter(|_| case.stage != Stage::Seized) else {
            return wrong_stage(detail!("waiver-no-selection"));
        };
        let policy_scans_all = selection.grounds.contains(&Ground::Everything);
        let has_waivable_scan =
            (selection.controls.scan && !policy_scans_all) || !selection.controls.sensors.is_empty();
        if !(targeting.review_due || targeting.examination_due || (has_waivable_scan && case.conclusion.is_none())) {
            return wrong_stage(detail!("waiver-no-control"));
        }
        // `passive` lists the sensors that every container must pass. They cannot be waived.
        let needs_lane = policy_scans_all || !selection.passive.is_empty();
        let changes_stage = case.is_waiting() || case.is_decided_without_lane_or_officer();
        let was_inspected =
            case.passes.0 > 0 || !case.adjudications.is_empty() || targeting.examination_has_finds().is_some();
        Ok(changes_stage.then(|| self.stage_for_controls(case, needs_lane, was_inspected, targeting.is_on_hold())))
    }
}
