//! Replica status of the personal data store: which records each member lacks, which are lost, and which operations
//! must wait because of that. Every record that the log refers to must be on two nodes, and a node that reports its
//! store as complete must have them all (invariant P21).

use std::time::Duration;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::detail;
use portcullis_domain::id::NodeId;
use portcullis_domain::mutant;
use portcullis_ledger::Ledger;
use portcullis_personal::Error;
use portcullis_wire::status;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use super::peers::MAX_IDS_PER_REQUEST;
use super::{PersonalData, UNAVAILABLE, not_stored, unavailable};
use crate::actor_ports::command_without_timestamp;
use crate::tasks::while_leader;

/// The timeout for collecting the members' reports.
const COUNT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a query waits for records in flight.
const QUERY_TIMEOUT: Duration = Duration::from_millis(500);
/// The interval between counts while records are in flight.
const RECOUNT_INTERVAL: Duration = Duration::from_millis(50);
/// Two consecutive checks must agree before a loss raises an alarm.
const ALARM_CHECK_INTERVAL: Duration = Duration::from_secs(2);
/// A drill deletes a store only if this many others remain.
const MIN_OTHER_STORES_FOR_WIPE: usize = 2;

/// One member's report about its replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ReplicaReport {
    /// The number of log entries that the counts cover.
    pub(crate) checked_log_size: u64,
    /// The number of missing records, including lost ones.
    pub(crate) missing: u64,
    /// The number of records that no member had, as of the last time all members responded.
    pub(crate) lost: u64,
}

/// The members' reports about the first `log_size` entries.
#[derive(Debug)]
pub(crate) struct ReplicaStatus {
    pub(crate) log_size: u64,
    /// Sorted by node id. `None` if the member is down, cannot read its store, or timed out.
    pub(crate) members: Vec<(NodeId, Option<ReplicaReport>)>,
    /// The lost-record count of the active alarm, which survives a restart of all nodes.
    lost_in_alarm: u64,
}

impl ReplicaStatus {
    /// Returns the number of records that no member has. The most complete replica's missing count is an upper bound.
    pub(crate) fn lost(&self) -> u64 {
        let reports = || self.members.iter().filter_map(|(_, report)| *report);
        let reported_lost = reports().map(|entry| entry.lost).fold(self.lost_in_alarm, u64::max);
        let up_to_date_reports = reports().filter(|entry| entry.checked_log_size >= self.log_size);
        up_to_date_reports
            .map(|entry| entry.missing)
            .fold(reported_lost, u64::min)
    }

    /// Checks that the members selected by `include` have every record that is not lost.
    fn check_complete(&self, include: impl Fn(NodeId) -> bool) -> Result<(), String> {
        let lost = self.lost();
        let gap = |(node, report): &(NodeId, Option<ReplicaReport>)| match report {
            None => Some(format!("{node} has not reported its personal records")),
            Some(counts) if counts.missing > lost => {
                Some(format!("{node} lacks {} personal records", counts.missing - lost))
            }
            Some(counts) if counts.checked_log_size < self.log_size => {
                Some(format!("{node} is still counting its personal records"))
            }
            Some(_) => None,
        };
        let gaps = Vec::from_iter(self.members.iter().filter(|(node, _)| include(*node)).filter_map(gap));
        if gaps.is_empty() { Ok(()) } else { Err(gaps.join(", ")) }
    }
}

impl PersonalData {
    /// Returns this node's report, waiting up to `time_limit` for the log and for records in flight.
    pub(crate) async fn replica_report(&self, log_size: u64, time_limit: Duration) -> Result<ReplicaReport, Error> {
        let (shared, deadline) = (&self.0, Instant::now() + time_limit);
        let _ = timeout_at(deadline, self.wait_applied(log_size)).await;
        let checked_log_size = *shared.applied_log_size.borrow();
        // Later entries do not count: a busy node always has some of their records in flight.
        let last_position = shared.replica.with_store(|store| store.last_position()).await?;
        loop {
            let missing_count = shared
                .replica
                .with_store(move |store| store.missing_count_through(last_position))
                .await?;
            // Evaluates to `missing_count`. Only mutation tests substitute 0, as a deliberate bug.
            let missing = mutant!(PersonalDataNotCounted, 0, missing_count);
            let lost = self.missing_counts().lost.unwrap_or(0).min(missing);
            if missing > 0 {
                shared.refill_now.notify_one();
            }
            if missing == lost || missing > MAX_IDS_PER_REQUEST as u64 || Instant::now() + RECOUNT_INTERVAL >= deadline
            {
                return Ok(ReplicaReport {
                    checked_log_size,
                    missing,
                    lost,
                });
            }
            sleep(RECOUNT_INTERVAL).await;
        }
    }

    /// Returns how many records of the first `log_size` entries are missing from the local replica.
    pub(crate) async fn unavailable_count(&self, log_size: u64) -> Result<u64, Status> {
        let report = self.replica_report(log_size, QUERY_TIMEOUT).await;
        Ok(report.map_err(unavailable)?.missing)
    }

    /// Collects every member's report on the first `log_size` entries.
    pub(crate) async fn replica_status(&self, log_size: u64, time_limit: Duration) -> ReplicaStatus {
        let (consensus, time_limit) = (&self.0.consensus, time_limit.min(COUNT_TIMEOUT));
        let wait = time_limit * 2 / 3;
        let (local_report, mut members) = futures::join!(
            timeout(time_limit, self.replica_report(log_size, wait)),
            self.0.peers.replica_reports(log_size, wait, time_limit)
        );
        members.push((NodeId(consensus.node()), local_report.ok().and_then(Result::ok)));
        members.sort_by_key(|(node, _)| *node);
        self.status_from(log_size, members)
    }

    fn status_from(&self, log_size: u64, members: Vec<(NodeId, Option<ReplicaReport>)>) -> ReplicaStatus {
        ReplicaStatus {
            log_size,
            members,
            lost_in_alarm: self
                .0
                .consensus
                .with_ledger(|ledger| lost_counts_in_alarms(ledger).max().unwrap_or(0)),
        }
    }

    /// Checks that the other members that are up have the records of the first `log_size` entries, and so do not need `leaving`.
    pub(crate) async fn check_replicated_without(
        &self,
        leaving: NodeId,
        log_size: u64,
        time_limit: Duration,
    ) -> Result<(), String> {
        let replicas = Box::pin(self.replica_status(log_size, time_limit)).await;
        let responded = |node| {
            replicas
                .members
                .iter()
                .any(|member| member.0 == node && member.1.is_some())
        };
        replicas.check_complete(|node| {
            node != leaving && !self.0.peers.is_standby(node) && (responded(node) || self.0.peers.is_up(node))
        })
    }

    /// Refuses to remove a node that may have the only copy of a record, whether it is up or down.
    pub(crate) async fn check_removal(&self, leaving: NodeId, time_limit: Duration) -> Result<(), Status> {
        let consensus = &self.0.consensus;
        // A node that never started has no records.
        if consensus.with_ledger(|ledger| ledger.node(leaving).is_none()) {
            return Ok(());
        }
        let log_size = *consensus.watch_log_size().borrow();
        let Err(reason) = self.check_replicated_without(leaving, log_size, time_limit).await else {
            return Ok(());
        };
        if self.0.peers.is_up(leaving) {
            let hint = "Retry once `portcullis cluster wait` passes";
            return Err(not_stored(format!("{reason}, which may be on {leaving} alone. {hint}")));
        }
        let reason = format!(
            "{reason}, which may be on {leaving} alone. Start it, or wait. If it is lost for good, use --force, and then \
             `portcullis cluster import` with its disk or a backup"
        );
        Err(status::denied(Code::FailedPrecondition, UNAVAILABLE, &reason))
    }

    /// For a drill: deletes this node's store if that loses nothing. The store stays locked, so the process must exit.
    pub(crate) async fn wipe(&self, time_limit: Duration) -> Result<(), String> {
        let (consensus, replica) = (&self.0.consensus, &self.0.replica);
        let last = replica.with_store(|store| store.last_position()).await;
        if last.map_err(|error| error.to_string())? == 0 {
            return Err("its personal data store is empty; announce a container with parties first".to_owned());
        }
        // This check runs with the store locked, which blocks this node's own reports. Two nodes therefore cannot both
        // wipe their stores, each relying on the other's copy.
        let others_are_complete = async {
            let (log_size, time_limit) = (*consensus.watch_log_size().borrow(), time_limit.min(COUNT_TIMEOUT));
            let mut members = self
                .0
                .peers
                .replica_reports(log_size, time_limit * 2 / 3, time_limit)
                .await;
            members.retain(|(node, _)| !self.0.peers.is_standby(*node));
            if members.len() < MIN_OTHER_STORES_FOR_WIPE {
                return Err(format!(
                    "deleting a personal data store needs {MIN_OTHER_STORES_FOR_WIPE} other nodes"
                ));
            }
            self.status_from(log_size, members).check_complete(|_| true)
        };
        replica.wipe_if(others_are_complete).await
    }

    /// Keeps the alarm about lost records up to date whenever this node leads, until `stop`.
    pub(super) async fn loss_alarm_loop(self, stop: CancellationToken) {
        let (consensus, personal) = (&self.0.consensus, &self);
        let work = |term_stop: CancellationToken| async move {
            let mut previous = None;
            while timeout(ALARM_CHECK_INTERVAL, term_stop.cancelled()).await.is_err() {
                let current = personal.missing_counts().lost;
                let steady = std::mem::replace(&mut previous, current) == current;
                let Some(lost) = current.filter(|_| steady) else {
                    continue;
                };
                let commands = consensus.with_ledger(|ledger| alarm_changes(ledger, lost)).into_iter();
                let commands = Vec::from_iter(
                    commands.map(|command| command_without_timestamp(CommandBody::Cluster(command), String::new())),
                );
                if !commands.is_empty() {
                    // Retried with the next check.
                    let _ = consensus.propose(commands).await;
                }
            }
        };
        while_leader(consensus.node(), consensus.leadership(), &stop, work).await;
    }
}

/// The counts of the active alarms about lost records.
fn lost_counts_in_alarms(ledger: &Ledger) -> impl Iterator<Item = u64> {
    ledger.alarms().iter().filter_map(|(key, alarm)| match key {
        // `returned_at` is set once the alarm's condition has returned to normal.
        AlarmKey::LostPersonal(count) if alarm.returned_at.is_none() => Some(*count),
        _ => None,
    })
}

fn alarm_changes(ledger: &Ledger, lost: u64) -> Vec<ClusterCommand> {
    let alarm = AlarmKey::LostPersonal(lost);
    let is_new = lost > 0 && !ledger.alarms().is_raised(&alarm);
    let detail = detail!("personal-records-lost", count = lost);
    let raised = is_new.then_some(ClusterCommand::raise_alarm(alarm, detail));
    let outdated = lost_counts_in_alarms(ledger).filter(|count| *count != lost);
    let cleared = outdated.map(|count| ClusterCommand::ClearAlarm {
        alarm: AlarmKey::LostPersonal(count),
    });
    raised.into_iter().chain(cleared).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds the status of a 100-entry log from `(checked_log_size, missing, lost)` reports for nodes 1, 2, and so on.
    fn replica_status(lost_in_alarm: u64, members: &[Option<(u64, u64, u64)>]) -> ReplicaStatus {
        let report = |(checked_log_size, missing, lost)| ReplicaReport {
            checked_log_size,
            missing,
            lost,
        };
        let members = (1..).map(NodeId).zip(members.iter().map(|counts| counts.map(report)));
        ReplicaStatus {
            log_size: 100,
            members: members.collect(),
            lost_in_alarm,
        }
    }

    #[test]
    fn records_are_not_lost_while_a_member_is_unresponsive() {
        let replicas = replica_status(0, &[None, Some((100, 37, 0)), Some((100, 37, 0))]);
        assert_eq!(replicas.lost(), 0);
        assert_eq!(
            replicas.check_complete(|node| node != NodeId(1)).unwrap_err(),
            "node-2 lacks 37 personal records, node-3 lacks 37 personal records"
        );
    }

    #[test]
    fn lagging_empty_store_is_incomplete_and_does_not_hide_a_loss() {
        let replicas = replica_status(0, &[Some((100, 5, 5)), Some((0, 0, 0))]);
        assert_eq!(replicas.lost(), 5);
        assert_eq!(
            replicas.check_complete(|_| true).unwrap_err(),
            "node-2 is still counting its personal records"
        );
    }

    #[test]
    fn only_missing_records_beyond_a_known_loss_block_removal() {
        let stays = |node| node != NodeId(1);
        assert_eq!(
            replica_status(5, &[None, Some((100, 5, 0))]).check_complete(stays),
            Ok(())
        );
        assert_eq!(
            replica_status(5, &[None, Some((100, 6, 0))])
                .check_complete(stays)
                .unwrap_err(),
            "node-2 lacks 1 personal records"
        );
    }

    #[test]
    fn records_recovered_by_one_member_are_not_lost() {
        let replicas = replica_status(5, &[Some((100, 0, 0)), Some((100, 5, 5))]);
        assert_eq!(replicas.lost(), 0);
        assert_eq!(
            replicas.check_complete(|_| true).unwrap_err(),
            "node-2 lacks 5 personal records"
        );
    }
}
