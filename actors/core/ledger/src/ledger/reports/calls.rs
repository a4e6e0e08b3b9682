//! Operations on all containers of a vessel call, which is one stay of a vessel in the port: discharge, a move to
//! another terminal, and cancellation.

use imbl::OrdMap;
use portcullis_domain::command::CallChange;
use portcullis_domain::event::{Amendment, Event};
use portcullis_domain::id::{InspectionNo, TerminalId, Timestamp};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Outcome, Refusal, RefusalReason};
use portcullis_domain::report::ReportKind;
use portcullis_domain::routing::{ArrivalMode, VesselCall};

use super::RequestContext;
use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger, SELECTION_CARRY_OVER_MS};

/// The calls with a reported discharge, by terminal and voyage, each with the time of its first discharge.
pub(super) type DischargedCalls = OrdMap<(TerminalId, String), Vec<(VesselCall, Timestamp)>>;

/// Maximum number of vessels tracked per terminal and voyage number.
const VESSELS_MAX: usize = 64;

impl Ledger {
    /// Returns whether a container is shortlanded: it was expected from a vessel, but did not arrive. This is the case
    /// if it has not been seen in the port, and either it was reported missing or its vessel's discharge was already
    /// reported.
    pub(crate) fn is_shortlanded(&self, case: &Inspection) -> bool {
        let is_missing = || {
            case.reports
                .iter()
                .any(|recorded| recorded.report.kind == ReportKind::Shortlanded)
        };
        !case.was_physically_present()
            && (is_missing()
                || case
                    .routing()
                    .inbound
                    .is_some_and(|call| self.is_discharged(&case.terminal, &call)))
    }

    fn is_discharged(&self, terminal: &TerminalId, call: &VesselCall) -> bool {
        let known = self
            .reconciliation
            .discharged_calls
            .get(&(terminal.clone(), call.voyage_key()));
        known
            .into_iter()
            .flatten()
            .any(|(discharged, _)| discharged.is_compatible_with(call))
    }

    pub(in crate::ledger) fn record_call_discharge_ungated(&mut self, no: InspectionNo) {
        let case = self.cases.get(no).filter(|case| !case.is_exercise());
        let Some((call, terminal)) = case.and_then(|case| Some((case.routing().inbound?, case.terminal.clone())))
        else {
            return;
        };
        if call.voyage.is_empty() || self.is_discharged(&terminal, &call) {
            return;
        }
        let (now, discharged) = (self.now, &mut self.reconciliation.discharged_calls);
        let calls = discharged.entry((terminal, call.voyage_key())).or_default();
        calls.insert(0, (call, now));
        calls.truncate(VESSELS_MAX);
        // Prune old calls only occasionally, because pruning rebuilds the map.
        if discharged.len().is_multiple_of(VESSELS_MAX) {
            let all = std::mem::take(discharged).into_iter();
            *discharged = all
                .filter(|(_, calls)| now.millis_since(calls[0].1) <= SELECTION_CARRY_OVER_MS)
                .collect();
        }
    }

    /// Moves or withdraws the containers still expected for a call. Each container keeps any hold, its random sampling
    /// result and the checks that it was selected for.
    pub(super) fn change_call(&mut self, request: &mut RequestContext<'_>, change: &CallChange) -> Outcome {
        let CallChange {
            call,
            terminal,
            to: new_terminal,
            reason,
        } = change;
        if let Err(refusal) = check_reason(reason) {
            return Outcome::Refused(refusal);
        }
        let is_target_call =
            |candidate: &VesselCall| candidate.voyage_key() == call.voyage_key() && candidate.is_compatible_with(call);
        let at_terminal = self
            .cases
            .iter_from(InspectionNo(0))
            .filter(|case| case.terminal == *terminal && !case.is_exercise());
        let case_events = at_terminal.filter_map(|case| {
            let routing = case.routing();
            let is_inbound_call = routing.inbound.as_ref().is_some_and(is_target_call);
            (is_inbound_call || routing.outbound.as_ref().is_some_and(is_target_call)).then(|| match new_terminal {
                // A transhipment arrives at its inbound vessel's terminal, even if its outbound call changes.
                _ if case.was_physically_present() || (!is_inbound_call && routing.inbound.is_some()) => None,
                Some(new_terminal) => Some(self.terminal_change_event(case, new_terminal)),
                None => self.withdraw(case.equipment.clone(), reason.clone()).ok()?.event,
            })
        });
        let events = Vec::from_iter(case_events);
        if events.is_empty() || new_terminal.as_ref() == Some(terminal) {
            let detail = match events.is_empty() {
                true => detail!("call-unknown", call, terminal),
                false => detail!("call-already-at-terminal", call, terminal),
            };
            return Outcome::Refused(Refusal::typed(RefusalReason::InvalidArgument, "call", detail));
        }
        let changed = events.iter().flatten().count() as u64;
        let response = Answer::Containers {
            changed,
            unchanged: events.len() as u64 - changed,
        };
        let mut events = events.into_iter().flatten();
        let event = events.next_back();
        events.for_each(|event| self.log_before(request, event));
        self.apply_decision(request.by.clone(), Ok(Decision { event, response }), request.leaves)
    }

    /// Returns the event that moves a container to terminal `to` with its call. A previously refused discharge report
    /// from that terminal now takes effect.
    fn terminal_change_event(&self, case: &Inspection, to: &TerminalId) -> Event {
        let mut destination_reports = case.reports.iter().filter(|recorded| recorded.report.terminal == *to);
        let arrived: Option<ArrivalMode> =
            destination_reports.find_map(|recorded| recorded.report.content.routing.arrived);
        Event::Moved {
            inspection: case.no,
            equipment: case.equipment.clone(),
            amendment: Amendment {
                terminal: Some(to.clone()),
                ready_at: arrived.and(Some(self.now)).filter(|now| *now < case.ready_at),
                ..Amendment::default()
            },
            routing: None,
            arrived,
            planned_mass_g: None,
            released: case.stage == Stage::Released,
        }
    }
}
