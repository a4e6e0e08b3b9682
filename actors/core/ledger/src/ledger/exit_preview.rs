//! Previews the effect of reporting that a container has left through a gate. Exits can be reported as a plain list of
//! container numbers. Such a list has no timestamps, so a person uses the preview to distinguish duplicate reports from
//! new exits.

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::id::{InspectionNo, TerminalId};

use super::Ledger;

/// The state of a container that is about to be reported as having left.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ExitPreview {
    /// The container's open inspection, if any.
    pub inspection: Option<InspectionNo>,
    /// Whether the container is cleared to leave or has a permit to move.
    pub may_leave: bool,
    /// Whether an exit is recorded for this visit or a recent one, in which case the report may be a duplicate.
    pub left_before: bool,
}

impl Ledger {
    /// Previews a container's exit. `is_visible` selects the terminals whose containers the caller may see.
    pub fn preview_exit(&self, equipment: &EquipmentId, is_visible: &dyn Fn(&TerminalId) -> bool) -> ExitPreview {
        let open = self
            .open_inspection(equipment)
            .filter(|case| !case.is_exercise() && is_visible(&case.terminal));
        let has_ended_visit = self
            .ended_visits(equipment)
            .any(|visit| visit.terminal.as_ref().is_none_or(is_visible));
        // If a container left while it had no open visit, its exit alarm is the only record of that exit.
        let has_alarm = self.alarms.get(&AlarmKey::Exit(equipment.clone())).is_some();
        ExitPreview {
            inspection: open.map(|case| case.no),
            may_leave: open.is_some_and(|case| self.may_depart(case) || self.start_move(case, "").is_some()),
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
