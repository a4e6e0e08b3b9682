//! The order of the follow-up steps, which log the consequences of an event before the next command is applied.

use crate::base::version::Rule;
use crate::ledger::Ledger;
use crate::log::event::Event;

/// Returns a subsystem's next event, and dequeues the work that needs none.
type Step = fn(&mut Ledger) -> Option<Event>;

/// The steps by priority, each with the rule that introduced it. The order determines the order of log entries, so
/// changing it needs a new cluster version.
///
/// Nothing may queue work for a step whose rule is inactive: the queues are not part of snapshots.
const STEPS: [(Option<Rule>, Step); 12] = [
    (Some(Rule::VisitsAreTracked), Ledger::next_agency_hold_event),
    // The policy enables this step, and a cluster's first policy is not checked against its version.
    (None, Ledger::next_review_event),
    (Some(Rule::ReportsAreReconciled), Ledger::next_permit_cancellation),
    (Some(Rule::RestoresFreeze), |ledger| ledger.next_freeze_event()),
    (Some(Rule::ExitsSpendReleases), Ledger::next_early_exit_closure),
    (Some(Rule::RecoveryCoversScans), Ledger::next_settled_exit_event),
    (Some(Rule::ScannersBelongToLanes), Ledger::next_lane_event),
    (Some(Rule::AlarmsAreJoined), Ledger::next_nearby_alarm_event),
    (Some(Rule::LanesInterpretRecords), Ledger::next_correction_event),
    (Some(Rule::AlarmsAreJoined), Ledger::next_join_event),
    (Some(Rule::CandidatesAreStopped), Ledger::next_candidate_event),
    (Some(Rule::EvidenceIsAwaited), Ledger::next_completion_event),
];

impl Ledger {
    /// Returns the next follow-up event of the current command. The caller must apply it before requesting the next.
    pub(super) fn next_follow_up_event(&mut self) -> Option<Event> {
        STEPS
            .iter()
            .find_map(|(rule, step)| rule.is_none_or(|rule| self.is_rule_active(rule)).then(|| step(self))?)
    }
}
