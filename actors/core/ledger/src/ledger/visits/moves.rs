//! Handles arrivals, permits to move, and *collectors*: the hauliers and drivers who pick containers up.

use std::sync::Arc;

use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::document::DocumentKind;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::fusion::MAX_DEVICE_CLOCK_SKEW_MS;
use portcullis_domain::id::{InspectionNo, Principal, TerminalId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::manifest::Party;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::{Difference, Response};
use portcullis_domain::routing::{ArrivalMode, BILLS_MAX, Direction, Routing};
use portcullis_domain::visit::{Collector, IdentityCheck, TRANSIT_MAX_MS};

use crate::ledger::exits::is_exit_allowed;
use crate::ledger::unreleased_exits::inferred_exit;
use crate::ledger::validation::{check_reason, refuse};
use crate::ledger::{Decision, Ledger};

/// The maximum number of collectors stored per open inspection. Further collectors are logged without an inspection,
/// and can still raise an alarm.
const COLLECTORS_MAX: usize = 32;

/// A terminal is assumed to report gate-ins for 7 days after its last such report.
const GATE_IN_REPORTING_TTL_MS: u64 = 7 * 24 * 3600 * 1000;

/// The routing and movement information in a request.
pub(super) struct RoutingReport {
    pub(super) routing: Routing,
    /// Whether the source is a plan (such as a stowage plan or loading list) or a movement report, which cannot correct
    /// a manifest or declaration.
    pub(super) is_plan: bool,
    /// The mass of a laden container according to a plan or movement report, in grams.
    pub(super) planned_mass_g: Option<u64>,
    pub(super) terminal: Option<TerminalId>,
    pub(super) ready_at: Option<Timestamp>,
    /// Whether the same cargo was rebooked on another voyage.
    pub(super) is_rollover: bool,
    /// Whether the source is a document, which can arrive hours after the move that it reports.
    pub(super) may_be_late: bool,
    /// The time that the source states for the move.
    pub(super) moved_at: Option<Timestamp>,
}

impl Ledger {
    pub(super) fn record_arrival(
        &self,
        equipment: &EquipmentId,
        terminal: TerminalId,
        mode: ArrivalMode,
    ) -> Result<Decision, Refusal> {
        let case = self.announced_inspection(equipment)?;
        if terminal != case.terminal
            && !self.is_permitted_destination(case, &terminal)
            && !self.is_first_discharge(case, Some(mode))
        {
            let detail = detail!("move-without-permit", container = equipment, terminal);
            return refuse(RefusalReason::WrongStage, "terminal", detail);
        }
        let report = RoutingReport {
            routing: Routing {
                arrived: Some(mode),
                ..Routing::default()
            },
            is_plan: true,
            planned_mass_g: None,
            terminal: Some(terminal),
            ready_at: None,
            is_rollover: false,
            may_be_late: false,
            moved_at: None,
        };
        Ok(Decision {
            event: self.moved_event(case, &report),
            response: Answer::Inspection {
                inspection: case.no,
                known: true,
            },
        })
    }

    /// Whether an arrival is the container's first discharge. If the vessel called at a different terminal than
    /// announced, such a discharge transfers the visit to that terminal without a permit.
    pub(in crate::ledger) fn is_first_discharge_ungated(&self, case: &Inspection, mode: Option<ArrivalMode>) -> bool {
        mode == Some(ArrivalMode::Discharge) && !case.was_physically_present() && !is_export(case)
    }

    pub(super) fn track_export_gate_in(&mut self, no: InspectionNo) {
        if let Some(case) = self
            .cases
            .get(no)
            .filter(|case| is_export(case) && case.visit.transferred.is_none())
        {
            self.history
                .last_export_gate_ins
                .insert(case.terminal.clone(), self.now);
        }
    }

    /// Whether the container is an export whose gate-in has yet to be reported. The result does not depend on the
    /// current time.
    pub(in crate::ledger) fn expects_gate_in(&self, case: &Inspection) -> bool {
        if let Some(is_expected) = self.legacy_expects_gate_in(case) {
            return is_expected;
        }
        let last_gate_in_at = self.history.last_export_gate_ins.get(&case.terminal);
        let has_cargo_manifest = || {
            case.individual_declarations()
                .iter()
                .any(|declaration| DocumentKind::of(declaration) == DocumentKind::CargoManifest)
        };
        let is_required_by_policy = || {
            self.response_to_difference(Difference::MissingGateIn) == Response::Stop
                && (last_gate_in_at.is_some() || has_cargo_manifest())
        };
        (self.terminal_reports_gate_ins(case) || is_required_by_policy()) && !case.was_handled() && is_export(case)
    }

    pub(in crate::ledger) fn terminal_reports_gate_ins(&self, case: &Inspection) -> bool {
        let last_gate_in_at = self.history.last_export_gate_ins.get(&case.terminal);
        last_gate_in_at.is_some_and(|at| case.announced_at <= at.plus_millis(GATE_IN_REPORTING_TTL_MS))
    }

    pub(in crate::ledger) fn is_permitted_destination(&self, case: &Inspection, terminal: &TerminalId) -> bool {
        let permit = case.visit.valid_permit(self.now);
        permit.is_some_and(|permit| permit.destination == *terminal)
            || self.standing_permit_for(case, Some(terminal)).is_some()
    }

    /// Returns a `Moved` event with the new information in `report`, if there is any.
    pub(super) fn moved_event(&self, case: &Inspection, report: &RoutingReport) -> Option<Event> {
        let other_terminal = report.terminal.as_ref().filter(|terminal| **terminal != case.terminal);
        // A first arrival at a terminal other than the announced one needs no permit, because
        // only a caller with a role at both terminals can report it.
        let may_arrive_at = |to| {
            self.legacy_may_arrive_at(case, to)
                .unwrap_or_else(|| self.is_permitted_destination(case, to) || !case.was_physically_present())
        };
        let transferred = report.routing.arrived.is_some() && other_terminal.is_some_and(may_arrive_at);
        let in_transit = transferred || case.visit.is_in_transit();
        let arrived = report
            .routing
            .arrived
            .filter(|mode| match (other_terminal, case.visit.arrival) {
                (Some(_), _) => transferred,
                (None, _) if in_transit => *mode == ArrivalMode::GateIn && !report.may_be_late,
                (None, None) => true,
                (None, _) if *mode == ArrivalMode::GateIn && !report.may_be_late && self.is_outside_port(case.no) => {
                    true
                }
                // Ignore a late discharge report if the container has since passed through a gate.
                (None, Some(earlier)) => *mode == ArrivalMode::GateIn && earlier.mode != *mode,
            });
        let is_rebooked = report.is_rollover && !case.was_physically_present();
        // A repeated arrival report is no new arrival, but it ends the pause after a missed call-up.
        let is_back = case.missed_call_ups() > 0
            && case.stage == Stage::Profiled
            && report.routing.arrived.is_some()
            && other_terminal.is_none()
            && !(report.may_be_late || in_transit);
        let ready_at = match arrived.is_some() || is_back {
            true => Some(self.now).filter(|now| *now < case.ready_at),
            false => report.ready_at.filter(|at| is_rebooked && *at != case.ready_at),
        };
        let amendment = Amendment {
            terminal: other_terminal.filter(|_| transferred || is_rebooked).cloned(),
            ready_at,
            ..Amendment::default()
        };
        let mut routing = routing_update(case, report).filter(|_| !in_transit || arrived.is_none());
        if let stated_at @ Some(_) = self.stated_arrival_time(case, report, arrived) {
            routing.get_or_insert_default().details.moved_at = stated_at;
        }
        let planned_mass_g = self.legacy_planned_mass_g(case, report.planned_mass_g);
        let has_changes =
            planned_mass_g.is_some() || routing.is_some() || arrived.is_some() || amendment != Amendment::default();
        has_changes.then(|| Event::Moved {
            inspection: case.no,
            equipment: case.equipment.clone(),
            amendment,
            routing: routing.map(Arc::new),
            arrived,
            planned_mass_g,
            released: case.stage == Stage::Released,
        })
    }

    /// Returns the time that `report` states for the new arrival, or for the known one if that has none. A time after the
    /// first report of that arrival is in another time zone, or wrong.
    fn stated_arrival_time(
        &self,
        case: &Inspection,
        report: &RoutingReport,
        new_arrival: Option<ArrivalMode>,
    ) -> Option<Timestamp> {
        let known = case.visit.arrival.filter(|known| {
            report.routing.arrived == Some(known.mode)
                && report.terminal.as_ref() == Some(&case.terminal)
                && case.visit.lane_work.stated_arrival.is_none()
        });
        let reported_at = new_arrival.map(|_| self.now).or(known.map(|known| known.at))?;
        let is_plausible = |at: &Timestamp| at.millis_since(reported_at) <= MAX_DEVICE_CLOCK_SKEW_MS;
        report.moved_at.filter(|at| self.follows_loads() && is_plausible(at))
    }

    /// Detects an unreported exit: a container that enters through the gate after its discharge must have left the
    /// port.
    pub(super) fn unreported_exit(
        &self,
        case: &Inspection,
        terminal: &TerminalId,
        arrived: Option<ArrivalMode>,
    ) -> Option<Event> {
        let modes = (case.visit.arrival?.mode, arrived?);
        let is_exit_accounted_for = is_exit_allowed(self, case) || case.left_unreleased() || case.visit.is_in_transit();
        let must_have_left =
            modes == (ArrivalMode::Discharge, ArrivalMode::GateIn) && !self.is_permitted_destination(case, terminal);
        (must_have_left && !is_exit_accounted_for && !case.is_exercise()).then(|| inferred_exit(case, terminal))
    }

    pub(super) fn permit_move(
        &self,
        no: InspectionNo,
        destination: TerminalId,
        within_ms: u64,
        returns: bool,
        reason: String,
    ) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        self.check_not_frozen()?;
        let case = self.require_inspection(no)?;
        let wrong_stage = |detail: Detail| {
            refuse(
                RefusalReason::WrongStage,
                "inspection",
                detail!("inspection-problem", inspection = no, problem = detail),
            )
        };
        if destination == case.terminal {
            let detail = detail!("move-already-there", container = case.equipment, destination);
            return refuse(RefusalReason::InvalidArgument, "destination", detail);
        } else if !(1..=TRANSIT_MAX_MS).contains(&within_ms) {
            let detail = detail!("permit-transit-range");
            return refuse(RefusalReason::InvalidArgument, "within_ms", detail);
        } else if case.visit.is_in_transit() {
            return wrong_stage(detail!("move-in-transit"));
        } else if case.stage == Stage::Seized {
            return wrong_stage(detail!("move-seized"));
        } else if matches!(case.stage, Stage::InPass { .. }) {
            return wrong_stage(detail!("move-in-lane"));
        } else if case.is_exercise() {
            return wrong_stage(detail!("move-exercise"));
        }
        Decision::event(Event::MovePermitted {
            inspection: no,
            equipment: case.equipment.clone(),
            destination,
            within_ms,
            returns,
            reason,
        })
    }

    pub(super) fn cancel_permit(&self, no: InspectionNo, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        let case = self.require_inspection(no)?;
        let detail = match &case.visit.permit {
            None => detail!("move-no-permit"),
            Some(_) if case.visit.is_in_transit() => detail!("move-already-started"),
            Some(_) => {
                return Decision::event(Event::PermitCancelled {
                    inspection: no,
                    equipment: case.equipment.clone(),
                    reason,
                });
            }
        };
        refuse(
            RefusalReason::WrongStage,
            "inspection",
            detail!("inspection-problem", inspection = no, problem = detail),
        )
    }

    /// Handles a gate-out under a permit to move. Returns `None` if there is no usable permit.
    pub(in crate::ledger) fn start_move(&self, case: &Inspection, gate: &str) -> Option<Decision> {
        let permit = self.usable_permit(case, self.now)?;
        Some(Decision {
            event: permit.left_at.is_none().then(|| Event::MoveStarted {
                inspection: case.no,
                equipment: case.equipment.clone(),
                gate: gate.to_owned(),
            }),
            response: Answer::Moving { inspection: case.no },
        })
    }

    pub(in crate::ledger) fn collected_event(
        &self,
        by: &Principal,
        equipment: &EquipmentId,
        collector: &Collector,
    ) -> Option<Event> {
        let inspection = match self.open_inspection(equipment).filter(|case| !case.is_exercise()) {
            Some(case)
                if self.is_limited_to_other_terminals(by, case) || case.visit.collectors.len() >= COLLECTORS_MAX =>
            {
                None
            }
            Some(case) => Some(case.no),
            None => self.recent_departure(equipment),
        };
        (*collector != Collector::default()).then(|| Event::Collected {
            inspection,
            equipment: equipment.clone(),
            collector: Arc::new(Collector {
                parties: collector.parties.iter().map(Party::sealed).collect(),
                ..collector.clone()
            }),
        })
    }
}

pub(in crate::ledger) fn is_export(case: &Inspection) -> bool {
    let routing = case.routing();
    routing.direction == Some(Direction::Export) && routing.inbound.is_none() && !case.is_exercise()
}

/// Returns the report's routing if it extends or corrects the known routing.
fn routing_update(case: &Inspection, report: &RoutingReport) -> Option<Routing> {
    let mut known = case.routing();
    let mut new = report.routing.clone();
    if report.is_plan {
        // A plan may replace the outbound vessel call, and a discharge report may replace the inbound call. Apart from
        // that, these sources only fill gaps and update times.
        let inbound_calls = known.inbound.as_ref().zip(new.inbound.as_ref());
        if inbound_calls.is_some_and(|(known, new)| !known.is_compatible_with(new))
            && new.arrived != Some(ArrivalMode::Discharge)
        {
            new.inbound = None;
        }
        let landed_unexpectedly = known.direction == Some(Direction::RemainingOnBoard) && new.arrived.is_some();
        new.direction = new
            .direction
            .filter(|_| known.direction.is_none() || landed_unexpectedly);
    }
    if report.is_plan || (new.is_outbound() && known.inbound.is_some()) {
        for (port, known) in [
            (&mut new.loading_port, &known.loading_port),
            (&mut new.discharge_port, &known.discharge_port),
        ] {
            if !known.is_empty() {
                *port = Default::default();
            }
        }
    }
    // Senders spell the same call differently. Keep the known spelling, so that they do not repeatedly overwrite each
    // other.
    for (call, known) in [(&mut new.inbound, &known.inbound), (&mut new.outbound, &known.outbound)] {
        if let Some((call, known)) = call
            .as_mut()
            .zip(known.as_ref())
            .filter(|(call, known)| call.is_compatible_with(known))
        {
            let stated = std::mem::replace(call, known.clone());
            call.fill_gaps(&stated);
            call.arrives_at = stated.arrives_at.or(known.arrives_at);
            call.departs_at = stated.departs_at.or(known.departs_at);
        }
    }
    // Do not update the direction in these two cases. Transhipment is derived from the vessel calls, and a claim that
    // the container remains on board is reported as a finding instead.
    if known.direction == Some(Direction::Transhipment) || new.direction == Some(Direction::RemainingOnBoard) {
        new.direction = None;
    }
    new.bills.retain(|bill| !known.has_bill(&bill.number));
    new.bills.truncate((2 * BILLS_MAX).saturating_sub(known.bills.len()));
    (new.arrived, new.full, known.arrived) = (None, false, None);
    let mut merged = new.clone();
    merged.fill_gaps(&known);
    (merged != known).then_some(new)
}

/// Returns the alarm text for a suspicious collector, if any. The text contains no personal names.
pub(super) fn collector_alarm_detail(equipment: &EquipmentId, collector: &Collector) -> Option<Detail> {
    let lists = Vec::from_iter(collector.listed_on.iter().map(ToString::to_string)).join(", ");
    let reasons = [
        (collector.identity_check == IdentityCheck::Failed).then(|| detail!("collector-identity-failed")),
        (!lists.is_empty()).then(|| detail!("collector-listed", lists)),
        (collector.unscreened).then(|| detail!("collector-unscreened")),
    ];
    let reasons = Vec::from_iter(reasons.into_iter().flatten());
    (!reasons.is_empty()).then(|| {
        detail!(
            "collector-suspicious",
            container = equipment,
            reasons = Value::list(" and ", &reasons)
        )
    })
}
