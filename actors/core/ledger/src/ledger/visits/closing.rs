//! Closes visits that have no reported departure.

use portcullis_domain::detail::Detail;
use portcullis_domain::event::{Actor, Event};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::InspectionNo;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;
use portcullis_domain::visit::Closure;

use super::EndReason;
use crate::ledger::exits::{is_cleared, is_exit_allowed};
use crate::ledger::validation::{check_reason, refuse};
use crate::ledger::{Decision, Ledger};

impl Ledger {
    pub(super) fn close_visit(&self, no: InspectionNo, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let case = self.require_inspection(no)?;
        if let Some(obstacle) = self.obstacle_to_closing(case) {
            return refuse(
                RefusalReason::WrongStage,
                "inspection",
                detail!("closing-refused", inspection = no, obstacle),
            );
        }
        Decision::event(self.visit_closed_event(case, Closure::Officer(reason)))
    }

    pub(in crate::ledger) fn may_be_superseded(&self, case: &Inspection) -> bool {
        (is_cleared(self, case) || case.left_unreleased()) && self.obstacle_to_closing(case).is_none()
    }

    pub(in crate::ledger) fn superseded_event(&self, case: &Inspection) -> Event {
        self.visit_closed_event(case, Closure::LaterVisit)
    }

    fn visit_closed_event(&self, case: &Inspection, closure: Closure) -> Event {
        Event::VisitClosed {
            inspection: case.no,
            equipment: case.equipment.clone(),
            closure,
            cleared: is_exit_allowed(self, case),
        }
    }

    /// Returns the reason why a visit cannot be closed, if any. The container's next visit inherits its controls, watch
    /// list hits and holds. It does not inherit the blockers checked here, so closing the visit would drop them.
    fn obstacle_to_closing(&self, case: &Inspection) -> Option<Detail> {
        if case.stage.lane().is_some() {
            return Some(detail!("closing-in-lane"));
        }
        let blocker = self.release_blockers(case).into_iter().find(|blocker| match blocker {
            Blocker::Seizure => self.awaits_removal_order(case) || !is_exit_allowed(self, case),
            // An unidentified container can be neither released nor reported as departed, so closing must stay
            // possible.
            Blocker::Radiation if case.is_unidentified() => false,
            other => matches!(
                other,
                Blocker::Find | Blocker::Radiation | Blocker::NqrAlarm | Blocker::NqrCheck
            ),
        })?;
        Some(blocker.detail())
    }

    pub(super) fn evolve_closure(
        &mut self,
        position: LogPosition,
        by: &Actor,
        no: InspectionNo,
        closure: &Closure,
        cleared: bool,
    ) {
        let Some(case) = self.cases.get(no).cloned() else {
            return;
        };
        let is_real_container = !case.is_exercise();
        let has_left = cleared || case.left_unreleased();
        self.archive_documents(
            no,
            if has_left {
                EndReason::PresumedLeft
            } else {
                EndReason::Closed
            },
            None,
        );
        if *closure == Closure::Identified {
            // The scans, and any suspicion, now belong to another container.
            for recorded in &case.scans {
                self.scans.detach(recorded.scan.id, no);
            }
        } else if *closure == Closure::LeftEarly && !cleared {
            // The exit was ordinary, or two officers resolved it during a recovery, so the next visit inherits nothing.
            self.departures.add(case.equipment.clone(), no, position.at);
        } else if !cleared {
            self.carry_over_selection(no, position.at);
        } else if is_real_container {
            self.end_holds(&case.equipment);
            if *closure == Closure::LaterVisit {
                // The gate-out report may still arrive.
                self.departures.add(case.equipment.clone(), no, position.at);
            }
        }
        let has_hold_or_hit =
            case.targeting.is_on_hold() || !case.visit.stops.is_empty() || case.open_hits().next().is_some();
        // Closing an unannounced visit whose suspicion is only `Tier::Review` needs no alarm. A single officer may
        // decide such a review anyway, and the scan alone blocks no container.
        let was_flagged = match case.is_unannounced() {
            true => {
                case.suspicion() == Tier::Exam
                    || case.radiation_alarm().is_some()
                    || !case.adjudications.is_empty()
                    || case.image_reviews.iter().any(|recorded| recorded.is_adverse())
            }
            false => case.was_physically_present() || case.suspicion() > Tier::Release,
        };
        let needs_alarm = if case.left_unreleased() {
            // If the suspicious scan came from an observe-only lane, the container's exit raised no alarm. Raise one
            // now, so that a single officer cannot close, unnoticed, a case that needs two officers (invariant P15).
            // The lane's mode is not checked, as it may have changed since.
            self.is_rule_active(Rule::ObservedExitsAreExpected)
                && (case.suspicion() > Tier::Release || case.has_suspicious_conclusion())
                && (has_hold_or_hit || self.release_needs_two_officers(&case))
        } else {
            // The container may still be in the port, and a single officer has closed the case that blocked it.
            was_flagged || has_hold_or_hit
        };
        if let (Closure::Officer(reason), Actor::External { principal, .. }) = (closure, by)
            && is_real_container
            && !cleared
            && needs_alarm
        {
            let detail = detail!(
                "closed-unreleased",
                principal,
                inspection = no,
                stage = case.stage,
                reason
            );
            self.raise_single_officer_alarm(position, &case.equipment, &[principal], detail);
        }
        self.close_inspection(no, is_real_container && cleared);
    }
}
