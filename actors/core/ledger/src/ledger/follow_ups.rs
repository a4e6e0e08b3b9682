//! The order of the follow-up steps, which log the consequences of an event before the next command is applied.

use portcullis_domain::event::Event;

use crate::ledger::Ledger;

/// Returns a subsystem's next event, and dequeues the work that needs none.
type Step = fn(&mut Ledger) -> Option<Event>;

/// The steps by priority. The order determines the order of log entries, so changing it needs a new cluster version.
/// Nothing is queued for a step that the active version does not have.
const STEPS: [Step; 24] = [
    Ledger::next_pass_abort,
    Ledger::next_manifest_setting_event,
    Ledger::next_wait_event,
    Ledger::next_load_change_event,
    Ledger::next_overload_event,
    Ledger::next_odd_load_event,
    Ledger::next_agency_hold_event,
    Ledger::next_undeclared_exit,
    Ledger::next_ordered_selection,
    Ledger::next_review_event,
    Ledger::next_permit_cancellation,
    |ledger| ledger.next_freeze_event(),
    Ledger::next_early_exit_closure,
    Ledger::next_settled_exit_event,
    Ledger::next_lane_event,
    Ledger::next_nearby_alarm_event,
    Ledger::next_correction_event,
    Ledger::next_join_event,
    Ledger::next_notice_event,
    Ledger::next_doubt_event,
    Ledger::next_completion_event,
    Ledger::next_due_check_event,
    Ledger::next_waiver_event,
    Ledger::next_urgency_event,
];

impl Ledger {
    /// Returns the next follow-up event of the current command. The caller must apply it before requesting the next.
    pub(super) fn next_follow_up_event(&mut self) -> Option<Event> {
        STEPS.iter().find_map(|step| step(self))
    }
}
