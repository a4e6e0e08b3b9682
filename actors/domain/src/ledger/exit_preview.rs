//! Predicts the effect of a gate-out. A list of numbers has no times, so only a person can tell a repeated report from a new exit.

use super::Ledger;
use super::exits::is_free;
use crate::base::id::{InspectionNo, TerminalId};
use crate::cluster::alarm::AlarmKey;
use crate::freight::equipment::EquipmentId;

/// The state of a container that is about to be reported as having left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExitPreview {
    /// Its open visit.
    pub inspection: Option<InspectionNo>,
    /// It is cleared to leave, or has a permit to move.
    pub may_leave: bool,
    /// An exit is on record for this visit or a recent one, so the report may be a repetition.
    pub left_before: bool,
}

impl Ledger {
    /// The preview for a caller that may know the containers of the terminals for which `covers` holds.
    pub fn preview_exit(&self, equipment: &EquipmentId, covers: &dyn Fn(&TerminalId) -> bool) -> ExitPreview {
        let open = self
            .open_inspection(equipment)
            .filter(|case| !case.is_simulated() && covers(&case.terminal));
        let has_ended_visit = self
            .ended_visits(equipment)
            .any(|visit| visit.terminal.as_ref().is_none_or(covers));
        // An exit without any visit leaves only its alarm.
        let has_alarm = self.alarms.get(&AlarmKey::Exit(equipment.clone())).is_some();
        ExitPreview {
            inspection: open.map(|case| case.no),
            may_leave: open.is_some_and(|case| {
                (is_free(self, case) && !self.awaits_removal_order(case)) || self.start_move(case, "").is_some()
            }),
            left_before: has_ended_visit
                || open.is_some_and(|case| {
                    let has_moved = case
                        .visit
                        .permit
                        .as_ref()
                        .is_some_and(|permit| permit.left_at.is_some());
                    has_alarm || has_moved || case.left_unreleased() || case.visit.transferred.is_some()
                }),
        }
    }
}
