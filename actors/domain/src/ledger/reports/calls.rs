//! Operations on a whole vessel call: discharge, a move to another terminal, and cancellation.

use imbl::OrdMap;

use super::Request;
use crate::base::id::{InspectionNo, TerminalId, Timestamp};
use crate::base::refusal::{Refusal, RefusalReason};
use crate::freight::amendment::Amendment;
use crate::freight::routing::{ArrivalMode, VesselCall};
use crate::ledger::validation::check_reason;
use crate::ledger::{CARRIED_MS, Decision, Ledger};
use crate::log::command::CallChange;
use crate::log::event::Event;
use crate::log::outcome::{Answer, Outcome};
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::report::ReportKind;

/// The calls with a reported discharge, by terminal and voyage, each with the time of its first discharge.
pub(super) type Discharged = OrdMap<(TerminalId, String), Vec<(VesselCall, Timestamp)>>;

/// Maximum number of vessels tracked per terminal and voyage number.
const VESSELS_MAX: usize = 64;

impl Ledger {
    /// Returns whether a container has not been seen and is either reported missing or on a vessel whose discharge was
    /// reported.
    pub fn is_shortlanded(&self, case: &Inspection) -> bool {
        let is_missing = || {
            case.reports
                .iter()
                .any(|one| one.report.kind == ReportKind::Shortlanded)
        };
        !case.was_seen()
            && (is_missing()
                || case
                    .routing()
                    .inbound
                    .is_some_and(|call| self.is_discharged(&case.terminal, &call)))
    }

    fn is_discharged(&self, terminal: &TerminalId, call: &VesselCall) -> bool {
        let known = self
            .reconciliation
            .discharged
            .get(&(terminal.clone(), call.voyage_key()));
        known.into_iter().flatten().any(|(one, _)| one.may_be(call))
    }

    pub(in crate::ledger) fn note_discharge(&mut self, no: InspectionNo) {
        let case = self
            .cases
            .get(no)
            .filter(|case| self.reconciles() && !case.is_simulated());
        let Some((call, terminal)) = case.and_then(|case| Some((case.routing().inbound?, case.terminal.clone())))
        else {
            return;
        };
        if call.voyage.is_empty() || self.is_discharged(&terminal, &call) {
            return;
        }
        let (now, discharged) = (self.now, &mut self.reconciliation.discharged);
        let calls = discharged.entry((terminal, call.voyage_key())).or_default();
        calls.insert(0, (call, now));
        calls.truncate(VESSELS_MAX);
        if discharged.len().is_multiple_of(VESSELS_MAX) {
            let all = std::mem::take(discharged).into_iter();
            *discharged = all
                .filter(|(_, calls)| now.millis_since(calls[0].1) <= CARRIED_MS)
                .collect();
        }
    }

    /// Moves or withdraws the containers still expected for a call. Each keeps its holds, draws and controls (P15).
    pub(super) fn change_call(&mut self, request: &mut Request<'_>, change: &CallChange) -> Outcome {
        let CallChange {
            call,
            terminal,
            to,
            reason,
        } = change;
        if let Err(refusal) = check_reason(reason) {
            return Outcome::Refused(refusal);
        }
        let is_it = |one: &VesselCall| one.voyage_key() == call.voyage_key() && one.may_be(call);
        let here = self
            .cases
            .from(InspectionNo(0))
            .filter(|case| case.terminal == *terminal && !case.is_simulated());
        let each = here.filter_map(|case| {
            let routing = case.routing();
            let brings = routing.inbound.as_ref().is_some_and(is_it);
            (brings || routing.outbound.as_ref().is_some_and(is_it)).then(|| match to {
                // A transhipment arrives at its inbound vessel's terminal, even if its outbound call changes.
                _ if case.was_seen() || (!brings && routing.inbound.is_some()) => None,
                Some(to) => Some(self.moved_with_call(case, to)),
                None => self.withdraw(case.equipment.clone(), reason.clone()).ok()?.event,
            })
        });
        let events = Vec::from_iter(each);
        if events.is_empty() || to.as_ref() == Some(terminal) {
            let why = match events.is_empty() {
                true => format!("{call} has no open inspection at {terminal}; see `vessel ls`"),
                false => format!("{call} is at {terminal} already"),
            };
            return Outcome::Refused(Refusal::new(RefusalReason::InvalidArgument, "call", why));
        }
        let changed = events.iter().flatten().count() as u64;
        let answer = Answer::Containers {
            changed,
            unchanged: events.len() as u64 - changed,
        };
        let mut events = events.into_iter().flatten();
        let event = events.next_back();
        events.for_each(|event| self.log_before(request, event));
        self.carry_out(request.by.clone(), Ok(Decision { event, answer }), request.leaves)
    }

    /// Returns the event that moves a container to terminal `to` with its call. A previously refused discharge report
    /// from that terminal now takes effect.
    fn moved_with_call(&self, case: &Inspection, to: &TerminalId) -> Event {
        let mut there = case.reports.iter().filter(|one| one.report.terminal == *to);
        let arrived: Option<ArrivalMode> = there.find_map(|one| one.report.content.routing.arrived);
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
