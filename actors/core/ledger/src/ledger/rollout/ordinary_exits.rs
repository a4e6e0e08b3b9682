//! Ordinary exits. While all lanes only observe, the port's existing process decides which containers are scanned and
//! which leave. An exit without a suspicion is then logged, raises no alarm, and ends the visit.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::TerminalId;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::selection::Selection;
use portcullis_domain::targeting::Evaluation;
use portcullis_domain::visit::Closure;

use crate::ledger::Ledger;

impl Ledger {
    /// Whether a terminal, or else the port, has lanes and all of them are observe-only.
    pub(in crate::ledger) fn only_observes(&self, terminal: Option<&TerminalId>) -> bool {
        let lanes = self
            .lanes()
            .filter(|(_, lane)| terminal.is_none_or(|terminal| lane.spec.terminal == *terminal));
        let mut lanes = lanes.peekable();
        lanes.peek().is_some() && lanes.all(|(id, _)| self.is_observe_only(id))
    }

    /// Implements [`Self::is_ordinary_exit`].
    pub(in crate::ledger) fn is_ordinary_exit_ungated(&self, equipment: &EquipmentId) -> bool {
        let case = self.open_inspection(equipment).filter(|case| !case.is_exercise());
        (self.only_observes(None) || self.only_observes(case.map(|case| &case.terminal)))
            && !self.is_frozen()
            && self.hold_on(equipment).is_none()
            && !self.is_under_agency_hold(equipment)
            && self.withdrawn_selection(equipment).is_none_or(Selection::is_routine)
            // A mistyped number may be that of a stopped container.
            && case.map_or_else(|| equipment.findings().is_empty(), |case| self.has_only_routine_work(case))
    }

    /// Whether the port's existing process decides the container's exit, because the lanes only observe.
    pub fn only_observes_exit(&self, equipment: &EquipmentId) -> bool {
        self.is_ordinary_exit(equipment)
            || self
                .open_inspection(equipment)
                .is_some_and(|case| !case.is_exercise() && self.is_exit_expected(case))
    }

    /// Whether a container in the port is under review or held, but the gate would let it out because lanes only observe.
    pub fn only_observes_stop(&self, case: &Inspection) -> bool {
        matches!(case.stage, Stage::UnderReview | Stage::Held)
            && self.cases.get(case.no).is_some()
            && !case.is_exercise()
            && self.only_observes_exit(&case.equipment)
            && !self.has_just_left(&case.equipment)
    }

    /// Whether the container has left during its open visit or, without one, within the last day.
    pub fn has_just_left(&self, equipment: &EquipmentId) -> bool {
        match self.open_inspection(equipment) {
            Some(case) => self.is_outside_port(case.no),
            None => self.recent_departure(equipment).is_some(),
        }
    }

    fn has_only_routine_work(&self, case: &Inspection) -> bool {
        use Blocker::{Arrival, HouseBills, ImageReview, Manifest, Scan, Screening, UnreadText, UnreleasedExit};
        let is_pending_work = |blocker: &Blocker| {
            matches!(
                blocker,
                Manifest | HouseBills | Arrival | Screening | Scan | ImageReview | UnreadText | UnreleasedExit
            ) || *blocker == Blocker::AwaitedInput
        };
        // A container without a manifest has no selection yet, so evaluate the rules here.
        let matches_rule = self.selecting_rules().any(|(_, rule)| {
            rule.is_active(self.now) && matches!(self.evaluate_condition(&rule.spec.condition, case), Evaluation::Match)
        });
        let verdict = case.conclusion.as_ref().map(|conclusion| &conclusion.verdict);
        !matches_rule
            && self.case_blockers(case).iter().all(is_pending_work)
            && case.targeting.selection.as_deref().is_none_or(Selection::is_routine)
            && verdict.is_none_or(|verdict| verdict.without_outstanding_controls().tier == Tier::Release)
            && case.stage != Stage::Held
            && case.suspicion() == Tier::Release
            && case.second_look.is_none()
            && case.adjudications.is_empty()
            && case.attention.awaited.is_none()
            && self.unacknowledged_refusal(case).is_none()
    }

    /// Returns the event that ends the visit after an ordinary exit. Documents and scans that have already arrived are
    /// assessed first, because they may reveal a suspicion.
    pub(in crate::ledger) fn ordinary_exit_closure(&self, case: &Inspection) -> Option<Event> {
        let is_being_assessed = || {
            case.stage == Stage::Announced
                || case.stage.lane().is_some()
                || (self.awaits_selection(case) && !self.defers_selection(case))
                || self.has_record_in_inbox(case.no)
                || case.scan_to_reanalyse().is_some()
                || self.is_satisfied_by_scans(case)
        };
        let alarm = self.alarms.get(&AlarmKey::Exit(case.equipment.clone()));
        let may_close = self.is_outside_port(case.no) && alarm.is_none() && self.is_ordinary_exit(&case.equipment);
        (may_close && !is_being_assessed()).then(|| Event::VisitClosed {
            inspection: case.no,
            equipment: case.equipment.clone(),
            closure: Closure::LeftEarly,
            cleared: false,
        })
    }
}
