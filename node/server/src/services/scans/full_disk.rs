//! Reports scans that wait at their gateway because this node's disk is almost full.
//!
//! A gateway tries each node that it knows once per attempt. A record that is refused twice was therefore accepted by
//! none of them, even if another voter has room.

use std::collections::VecDeque;
use std::sync::{Mutex, PoisonError};

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail;
use portcullis_domain::detail::Value;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{Digest, TerminalId};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_ledger::Ledger;
use portcullis_wire::scan::Submission;

use super::Scans;

/// Far more than the scans that gateways offer between two attempts at the same one.
const REFUSED_RECORDS_MAX: usize = 16_384;

/// The revisions of the latest records that were refused for lack of space, oldest first.
#[derive(Default)]
pub(super) struct RefusedRecords(Mutex<VecDeque<Digest>>);

impl RefusedRecords {
    /// Records a refusal, and returns whether the record was refused before.
    fn is_repeat(&self, revision: Digest) -> bool {
        let mut revisions = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if revisions.contains(&revision) {
            return true;
        }
        if revisions.len() == REFUSED_RECORDS_MAX {
            revisions.pop_front();
        }
        revisions.push_back(revision);
        false
    }
}

impl Scans {
    /// Raises `refused:TERMINAL` for a record that no node takes, and suspends the releases of the containers that it
    /// names. Runs on every refusal, so it also covers a visit that opens later and an alarm acknowledged too early.
    pub(super) async fn report_waiting_scan(&self, submission: &Submission, terminal: &TerminalId) {
        let core = &self.core;
        // If no voter has room, there is no need to wait for the retry.
        if !self.refused_records.is_repeat(submission.revision()) && core.personal.any_voter_accepts_images() {
            return;
        }
        let (scanner, node) = (&submission.scanner, core.config.node.id);
        let cause = detail!("scans-wait-for-disk", scanner, node);
        let alarm = AlarmKey::Refused(terminal.clone());
        let commands = core.consensus.with_ledger(|ledger| {
            let mut commands = suspensions(ledger, submission);
            if ledger.is_new_alarm_cause(&alarm, &cause) {
                commands.push(ClusterCommand::raise_alarm(alarm, cause));
            }
            commands
        });
        for command in commands {
            // A failed proposal is repeated at the next refusal.
            core.try_propose(command).await;
        }
    }
}

/// Returns the commands that suspend the open visits which the record names or mentions, unless they are suspended.
fn suspensions(ledger: &Ledger, submission: &Submission) -> Vec<ClusterCommand> {
    let mentioned = submission
        .findings
        .iter()
        .filter(|finding| finding.code == FindingCode::NumberMentioned)
        .filter_map(|finding| EquipmentId::new(finding.detail.as_str()).ok());
    let suspend = |case: &Inspection| {
        let alarm = AlarmKey::Refused(case.terminal.clone());
        let name = alarm.to_string();
        let is_suspended = case
            .findings
            .iter()
            .any(|finding| finding.code == FindingCode::ReleaseInDoubt && finding.field == name);
        let (containers, total) = (Value::names([case.equipment.as_str()]), 1_usize);
        let cause = detail!("personal-store-refused-change", containers, total, inspection = case.no);
        // An observed container has no release to suspend.
        (!is_suspended && case.stage != Stage::Observed && ledger.is_new_alarm_cause(&alarm, &cause))
            .then(|| ClusterCommand::raise_alarm(alarm, cause))
    };
    let numbers = submission.containers.iter().cloned().chain(mentioned);
    numbers
        .filter_map(|number| suspend(ledger.open_inspection(&number)?.as_ref()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_second_refusal_shows_that_no_other_node_took_the_record() {
        let refused = RefusedRecords::default();
        let repeats = [1, 2, 1, 1, 3].map(|byte| refused.is_repeat(Digest([byte; 32])));
        assert_eq!(repeats, [false, false, true, true, false]);
    }
}
