//! The way by which a released container may leave, and the answer for its whole truck.

use portcullis_domain::access::{Name, Role};
use portcullis_domain::command::{ExternalBody, VisitCommand};
use portcullis_domain::comparison::Discrepancy;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Principal, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::instruction::{ROAD_GATE, WayOut};
use portcullis_domain::policy::{Difference, Response};
use portcullis_domain::report::ReportKind;
use portcullis_domain::routing::Direction;
use portcullis_domain::visit::Collector;

use super::Ledger;

/// Two containers count as one truck's load for this long after a lane saw them together.
const SAME_TRUCK_MS: u64 = 3600 * 1000;
/// The records of one pass are at most this far apart.
const SAME_PASS_MS: u64 = 5 * 60 * 1000;

impl Ledger {
    /// Returns how the container may leave once it is released.
    pub fn way_out(&self, case: &Inspection) -> WayOut {
        match self.obstacle_to_land_exit(case) {
            Some(_) => WayOut::Sea,
            None => WayOut::Any,
        }
    }

    /// Returns the difference that an exit by land would be, if the policy stops it.
    fn obstacle_to_land_exit(&self, case: &Inspection) -> Option<Discrepancy> {
        let mut reports = case.reports.iter();
        let is_reported_missing = reports.any(|recorded| recorded.report.kind == ReportKind::Shortlanded);
        let difference = match is_reported_missing && self.is_shortlanded(case) {
            true => Discrepancy::observed(Difference::Visit, detail!("exit-of-shortlanded")),
            false if case.manifest.empty || self.standing_permit_for(case, None).is_some() => return None,
            false => land_exit_difference(case.routing().direction)?,
        };
        (self.response_to_difference(difference.kind) == Response::Stop).then_some(difference)
    }

    /// Returns the event that revokes a release for the sea before an exit by road, so that the exit raises an alarm.
    /// Terminals report loadings with the same command, so an exit is by road only if something shows that.
    pub(super) fn diversion_event_ungated(&self, by: &Principal, body: &ExternalBody) -> Option<Event> {
        let (equipment, gate, has_collector) = match body {
            ExternalBody::RecordExit { equipment, gate } => (equipment, gate, false),
            ExternalBody::Visit(VisitCommand::RecordExit {
                equipment,
                gate,
                collector,
            }) => (equipment, gate, *collector != Collector::default()),
            _ => return None,
        };
        let case = self.open_inspection(equipment).filter(|case| {
            self.is_released(case)
                && !case.is_exercise()
                && case.visit.valid_permit(self.now).is_none()
                && !self.is_limited_to_other_terminals(by, case)
        })?;
        let has_role = |name: &Name, role| self.grant_for(name, &[role], None).is_some();
        let is_guard = |name: Name| has_role(&name, Role::Guard) && !has_role(&name, Role::System);
        let is_by_road = has_collector
            || gate.to_ascii_lowercase().starts_with(ROAD_GATE)
            || by.as_str().parse().is_ok_and(is_guard);
        let difference = self.obstacle_to_land_exit(case).filter(|_| is_by_road)?;
        self.new_findings_event(case, self.findings_for_differences(vec![difference], true))
    }

    /// Returns whether a lane has just seen the container on one truck with another that may not pass a gate.
    pub fn shares_truck_with_stopped_container(&self, case: &Inspection, now: Timestamp) -> bool {
        let own = case
            .scans
            .iter()
            .filter(|item| !item.detached && !item.scan.is_notice());
        let latest = own.clone().map(|item| item.scan.captured_at).max();
        let Some(latest) = latest.filter(|at| now.millis_since(*at) <= SAME_TRUCK_MS) else {
            return false;
        };
        own.filter(|item| item.scan.containers > 1 && latest.millis_since(item.scan.captured_at) <= SAME_PASS_MS)
            .filter_map(|item| self.other_inspection_in_scan(item.scan.id, case.no))
            .any(|other| !self.may_pass_road_gate(other, now))
    }

    fn may_pass_road_gate(&self, case: &Inspection, now: Timestamp) -> bool {
        (self.may_depart(case) && self.way_out(case) == WayOut::Any)
            || self.usable_permit(case, now).is_some()
            || self.only_observes_exit(&case.equipment)
    }
}

/// Returns the difference that an exit by land is for a load with this direction.
pub(super) fn land_exit_difference(direction: Option<Direction>) -> Option<Discrepancy> {
    match direction? {
        Direction::Transhipment => Some(Discrepancy::observed(
            Difference::Diversion,
            detail!("exit-transhipment-by-land"),
        )),
        Direction::Export => Some(Discrepancy::observed(Difference::Route, detail!("exit-export-by-land"))),
        Direction::Import | Direction::RemainingOnBoard => None,
    }
}
