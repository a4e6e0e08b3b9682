//! Tracks what interrupts a waived release, from cluster version 8. A later scan order ends it, and a radiation alarm
//! without an owner suspends it.
//!
//! A suspension stops [`Ledger::may_leave`] at once. A *sweep* over the open visits then logs a revocation for each
//! waived container, and later its new release. It continues with the next logged command if one batch is not enough.

use imbl::{OrdMap, OrdSet};
use portcullis_domain::codec::canonical;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{EntryNo, InspectionNo, TerminalId};
use portcullis_domain::inspection::{Inspection, Stage};

use crate::ledger::Ledger;

/// The maximum number of releases and revocations that a sweep adds to one command.
const SWEEP_BATCH_EVENTS: u32 = 500;

/// Empty before cluster version 8. Cloning is O(1).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Interruptions {
    /// Each container's latest scan order that a waiver could have overridden.
    orders: OrdMap<EquipmentId, EntryNo>,
    /// The cases of the radiation alarms without an owner.
    unowned_alarms: OrdMap<InspectionNo, TerminalId>,
    /// The waiver under which each suspended container was released.
    suspended: OrdMap<InspectionNo, EntryNo>,
    /// The next visit of an unfinished sweep.
    sweep_cursor: Option<InspectionNo>,
    /// The events that the sweep may still add to this command. `None` between commands.
    sweep_budget: Option<u32>,
    /// The cases that may have gained or lost an alarm without an owner. Empty between commands.
    alarms_to_recheck: OrdSet<InspectionNo>,
}

canonical!(struct Interruptions {
    orders, unowned_alarms, suspended, sweep_cursor
} besides { sweep_budget, alarms_to_recheck });

impl Interruptions {
    /// Whether the container's scan was ordered after `waiver` was proposed.
    pub(super) fn is_ordered_since(&self, waiver: EntryNo, case: &Inspection) -> bool {
        self.orders.get(&case.equipment).is_some_and(|order| *order > waiver)
    }

    pub(super) fn forget_orders_before(&mut self, oldest_waiver: EntryNo) {
        let orders = std::mem::take(&mut self.orders).into_iter();
        self.orders = orders.filter(|(_, order)| *order > oldest_waiver).collect();
    }

    pub(super) fn has_unowned_alarm(&self, terminal: &TerminalId) -> bool {
        self.unowned_alarms.values().any(|other| other == terminal)
    }

    /// Returns the waiver whose release of this visit is suspended.
    pub(super) fn suspended_waiver(&self, no: InspectionNo) -> Option<EntryNo> {
        self.suspended.get(&no).copied()
    }
}

impl Ledger {
    /// Whether a radiation alarm without an owner suspends the container's release.
    pub(in crate::ledger) fn is_waived_release_suspended(&self, case: &Inspection) -> bool {
        self.scan_waivers.interruptions.has_unowned_alarm(&case.terminal) && super::rests_on_waiver(case)
    }

    /// Whether a waiver has replaced the container's scan or still could, so that an order is never a duplicate.
    pub(in crate::ledger) fn order_overrides_waiver_ungated(&self, case: &Inspection) -> bool {
        let interruptions = &self.scan_waivers.interruptions;
        let awaits_scan = case.is_waiting() || case.stage.lane().is_some() || case.has_open_gaps();
        let may_be_waived = self.has_unended_waiver()
            || interruptions.suspended.contains_key(&case.no)
            || interruptions.orders.contains_key(&case.equipment);
        (super::rests_on_waiver(case) || (awaits_scan && may_be_waived)) && !self.is_outside_port(case.no)
    }

    fn has_unended_waiver(&self) -> bool {
        self.scan_waivers().any(|(_, waiver)| !waiver.has_ended(self.now))
    }

    /// Excludes an ordered container from all waivers proposed so far.
    pub(in crate::ledger) fn exclude_from_waivers_ungated(&mut self, order: EntryNo, equipment: &EquipmentId) {
        let case = self.open_inspection(equipment);
        let no = case.map(|case| case.no);
        if self.has_unended_waiver() || case.is_some_and(|case| self.order_overrides_waiver_ungated(case)) {
            self.scan_waivers.interruptions.orders.insert(equipment.clone(), order);
            self.scan_waivers.to_recheck.extend(no);
        }
    }

    /// Must be called before `event` is applied.
    pub(in crate::ledger) fn track_waiver_interruptions(&mut self, event: &Event) {
        let state = &mut self.scan_waivers.interruptions;
        if state.sweep_cursor.is_some() {
            let is_waiver_event = matches!(event, Event::ScanWaived { .. } | Event::ScanWaiverRevoked { .. });
            let budget = state.sweep_budget.unwrap_or(SWEEP_BATCH_EVENTS);
            state.sweep_budget = Some(budget.saturating_sub(u32::from(is_waiver_event)));
        }
        if !state.unowned_alarms.is_empty() {
            let subjects = event.subjects().inspections.into_iter();
            let alarms = subjects.filter(|no| state.unowned_alarms.contains_key(no));
            state.alarms_to_recheck.extend(alarms);
        }
        match *event {
            Event::ScanRecorded { inspection, .. } => {
                if self.cases.get(inspection).is_some_and(|case| case.is_unannounced()) {
                    state.alarms_to_recheck.insert(inspection);
                }
            }
            Event::ScanWaiverRevoked { inspection, waiver, .. } => {
                let case = self.cases.get(inspection);
                if case.is_some_and(|case| !self.is_waiver_void(waiver, case)) {
                    self.scan_waivers.interruptions.suspended.insert(inspection, waiver);
                }
            }
            // Changed documents are screened again, which ends a waived release.
            Event::ScanWaived { inspection, .. } | Event::Profiled { inspection, .. } => {
                state.suspended.remove(&inspection);
            }
            _ => {
                if let Some(closed) = event.closed_inspection() {
                    state.suspended.remove(&closed);
                }
            }
        }
    }

    /// Starts a sweep if a terminal has got its first alarm without an owner, or lost its last.
    pub(super) fn update_unowned_alarms(&mut self) {
        let has_waivers = !self.scan_waivers.by_id.is_empty();
        let state = &mut self.scan_waivers.interruptions;
        while let Some(no) = state.alarms_to_recheck.remove_min() {
            let case = self.cases.get(no).filter(|case| has_unowned_alarm(case));
            let (before, after) = (state.unowned_alarms.remove(&no), case.map(|case| case.terminal.clone()));
            let mut terminals = before.iter().chain(&after);
            if has_waivers && before != after && terminals.any(|terminal| !state.has_unowned_alarm(terminal)) {
                state.sweep_cursor = Some(InspectionNo(0));
                state.sweep_budget.get_or_insert(SWEEP_BATCH_EVENTS);
            }
            state.unowned_alarms.extend(after.map(|terminal| (no, terminal)));
        }
    }

    /// Returns the sweep's next event, or `None` if it is finished or has used this command's batch.
    pub(super) fn next_sweep_event(&mut self) -> Option<Event> {
        let state = &mut self.scan_waivers.interruptions;
        let budget = state.sweep_budget.take().filter(|budget| *budget > 0)?;
        let cursor = state.sweep_cursor.take()?;
        let (no, event) = self
            .cases
            .iter_from(cursor)
            .find_map(|case| Some((case.no, self.waiver_event(case)?)))?;
        let state = &mut self.scan_waivers.interruptions;
        (state.sweep_cursor, state.sweep_budget) = (Some(no), Some(budget));
        Some(event)
    }
}

/// Whether the case has a radiation alarm that is neither decided nor assigned to an announced container. A valid
/// number that nobody has announced may be a misread one.
fn has_unowned_alarm(case: &Inspection) -> bool {
    case.is_unannounced() && !matches!(case.stage, Stage::Released | Stage::Seized) && case.radiation_alarm().is_some()
}
