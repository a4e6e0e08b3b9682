//! Replica status of the personal data store (invariant P21): which records each member lacks, which are lost, and which
//! operations that blocks.

use std::time::Duration;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::id::NodeId;
use portcullis_domain::ledger::Ledger;
use portcullis_domain::mutant;
use portcullis_personal::Error;
use portcullis_wire::status;
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};

use super::peers::IDS_MAX;
use super::{PersonalData, UNAVAILABLE, is_enabled, not_stored, unavailable};
use crate::actor_ports::unstamped;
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
const WIPE_OTHERS_MIN: usize = 2;

/// One member's report about its replica.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct ReplicaReport {
    /// The number of log entries that the counts cover.
    pub(crate) checked: u64,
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
    alarmed: u64,
}

impl ReplicaStatus {
    /// Returns the number of records that no member has. The most complete replica's missing count is an upper bound.
    pub(crate) fn lost(&self) -> u64 {
        let reports = || self.members.iter().filter_map(|(_, report)| *report);
        let known = reports().map(|one| one.lost).fold(self.alarmed, u64::max);
        let counted = reports().filter(|one| one.checked >= self.log_size);
        counted.map(|one| one.missing).fold(known, u64::min)
    }

    /// Checks that the members selected by `include` have every record that is not lost.
    fn check(&self, among: impl Fn(NodeId) -> bool) -> Result<(), String> {
        let lost = self.lost();
        let gap = |(node, report): &(NodeId, Option<ReplicaReport>)| match report {
            None => Some(format!("{node} has not reported its personal records")),
            Some(one) if one.missing > lost => Some(format!("{node} lacks {} personal records", one.missing - lost)),
            Some(one) if one.checked < self.log_size => Some(format!("{node} is still counting its personal records")),
            Some(_) => None,
        };
        let gaps = Vec::from_iter(self.members.iter().filter(|(node, _)| among(*node)).filter_map(gap));
        if gaps.is_empty() { Ok(()) } else { Err(gaps.join(", ")) }
    }
}

impl PersonalData {
    /// Returns this node's report, waiting up to `time_limit` for the log and for records in flight.
    pub(crate) async fn replica_report(&self, log_size: u64, within: Duration) -> Result<ReplicaReport, Error> {
        let (shared, deadline) = (&self.0, Instant::now() + within);
        let _ = timeout_at(deadline, self.consumed(log_size)).await;
        let checked = *shared.consumed.borrow();
        // Later entries do not count: a busy node always has some of their records in flight.
        let horizon = shared.replica.with(|store| store.last_position()).await?;
        loop {
            let wanted = shared.replica.with(move |store| store.wanted_through(horizon)).await?;
            let missing = mutant!(PersonalDataNotCounted, 0, wanted);
            let lost = self.shortfall().lost.unwrap_or(0).min(missing);
            if missing > 0 {
                shared.hurry.notify_one();
            }
            if missing == lost || missing > IDS_MAX as u64 || Instant::now() + RECOUNT_INTERVAL >= deadline {
                return Ok(ReplicaReport { checked, missing, lost });
            }
            sleep(RECOUNT_INTERVAL).await;
        }
    }

    /// Returns how many records of the first `log_size` entries are missing from the local replica.
    pub(crate) async fn unavailable(&self, log_size: u64) -> Result<u64, Status> {
        let report = self.replica_report(log_size, QUERY_TIMEOUT).await;
        Ok(report.map_err(unavailable)?.missing)
    }

    /// Collects every member's report on the first `log_size` entries. Empty before cluster version 3, which introduced
    /// the store.
    pub(crate) async fn replica_status(&self, log_size: u64, within: Duration) -> ReplicaStatus {
        let (consensus, within) = (&self.0.consensus, within.min(COUNT_TIMEOUT));
        let mut members = Vec::new();
        if consensus.peek(is_enabled) {
            let wait = within * 2 / 3;
            let own;
            (own, members) = futures::join!(
                timeout(within, self.replica_report(log_size, wait)),
                self.0.peers.holdings(log_size, wait, within)
            );
            members.push((NodeId(consensus.node()), own.ok().and_then(Result::ok)));
            members.sort_by_key(|(node, _)| *node);
        }
        self.status_from(log_size, members)
    }

    fn status_from(&self, log_size: u64, members: Vec<(NodeId, Option<ReplicaReport>)>) -> ReplicaStatus {
        ReplicaStatus {
            log_size,
            members,
            alarmed: self.0.consensus.peek(|ledger| alarmed(ledger).max().unwrap_or(0)),
        }
    }

    /// Checks that the other members that are up have the records of the first `log_size` entries, and so do not need `leaving`.
    pub(crate) async fn moved_from(&self, leaving: NodeId, log_size: u64, within: Duration) -> Result<(), String> {
        let replicas = Box::pin(self.replica_status(log_size, within)).await;
        let responded = |node| replicas.members.iter().any(|one| one.0 == node && one.1.is_some());
        replicas.check(|node| {
            node != leaving && !self.0.peers.is_standby(node) && (responded(node) || self.0.peers.is_up(node))
        })
    }

    /// Refuses to remove a node that may have the only copy of a record, whether it is up or down.
    pub(crate) async fn check_removal(&self, leaving: NodeId, within: Duration) -> Result<(), Status> {
        let consensus = &self.0.consensus;
        // A node that never started has no records.
        if consensus.peek(|ledger| ledger.node(leaving).is_none()) {
            return Ok(());
        }
        let log_size = *consensus.changes().borrow();
        let Err(why) = self.moved_from(leaving, log_size, within).await else {
            return Ok(());
        };
        if self.0.peers.is_up(leaving) {
            let next = "Retry once `portcullis cluster wait` passes";
            return Err(not_stored(format!("{why}, which may be on {leaving} alone. {next}")));
        }
        let why = format!(
            "{why}, which may be on {leaving} alone. Start it, or wait. If it is lost for good, use --force, and then \
             `portcullis cluster import` with its disk or a backup"
        );
        Err(status::denied(Code::FailedPrecondition, UNAVAILABLE, &why))
    }

    /// For a drill: deletes this node's store if that loses nothing. The store stays locked, so the process must exit.
    pub(crate) async fn wipe(&self, within: Duration) -> Result<(), String> {
        let (consensus, replica) = (&self.0.consensus, &self.0.replica);
        let last = replica.with(|store| store.last_position()).await;
        if last.map_err(|error| error.to_string())? == 0 {
            return Err("its personal data store is empty; announce a container with parties first".to_owned());
        }
        // This check runs with the store locked, which blocks this node's own reports. Two nodes therefore cannot both
        // wipe their stores, each relying on the other's copy.
        let others_are_complete = async {
            let (log_size, within) = (*consensus.changes().borrow(), within.min(COUNT_TIMEOUT));
            let mut members = self.0.peers.holdings(log_size, within * 2 / 3, within).await;
            members.retain(|(node, _)| !self.0.peers.is_standby(*node));
            if members.len() < WIPE_OTHERS_MIN {
                return Err(format!(
                    "deleting a personal data store needs {WIPE_OTHERS_MIN} other nodes"
                ));
            }
            self.status_from(log_size, members).check(|_| true)
        };
        replica.wipe_if(others_are_complete).await
    }

    /// Keeps the alarm about lost records up to date whenever this node leads, until `stop`.
    pub(super) async fn report_loss(self, stop: CancellationToken) {
        let (consensus, personal) = (&self.0.consensus, &self);
        let work = |ended: CancellationToken| async move {
            let mut before = None;
            while timeout(ALARM_CHECK_INTERVAL, ended.cancelled()).await.is_err() {
                let now = personal.shortfall().lost;
                let steady = std::mem::replace(&mut before, now) == now;
                let Some(lost) = now.filter(|_| steady) else { continue };
                let commands = consensus.peek(|ledger| alarm_changes(ledger, lost)).into_iter();
                let commands = Vec::from_iter(commands.map(|one| unstamped(CommandBody::Cluster(one), String::new())));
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
fn alarmed(ledger: &Ledger) -> impl Iterator<Item = u64> {
    ledger.alarms().iter().filter_map(|(key, alarm)| match key {
        AlarmKey::LostPersonal(count) if alarm.returned_at.is_none() => Some(*count),
        _ => None,
    })
}

fn alarm_changes(ledger: &Ledger, lost: u64) -> Vec<ClusterCommand> {
    let alarm = AlarmKey::LostPersonal(lost);
    let is_new = lost > 0 && !ledger.alarms().stands(&alarm) && alarm.since().number() <= ledger.version();
    let detail = format!("{lost} personal records, such as names, photos or keys, are on no node any more");
    let raised = is_new.then_some(ClusterCommand::RaiseAlarm { alarm, detail });
    let outdated = alarmed(ledger).filter(|count| *count != lost);
    let cleared = outdated.map(|count| ClusterCommand::ClearAlarm {
        alarm: AlarmKey::LostPersonal(count),
    });
    raised.into_iter().chain(cleared).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds the status of a 100-entry log from `(checked, missing, lost)` reports for nodes 1, 2, and so on.
    fn replica_status(alarmed: u64, members: &[Option<(u64, u64, u64)>]) -> ReplicaStatus {
        let report = |(checked, missing, lost)| ReplicaReport { checked, missing, lost };
        let members = (1..).map(NodeId).zip(members.iter().map(|one| one.map(report)));
        ReplicaStatus {
            log_size: 100,
            members: members.collect(),
            alarmed,
        }
    }

    #[test]
    fn records_that_may_be_on_a_silent_member_are_missing_and_not_lost() {
        let replicas = replica_status(0, &[None, Some((100, 37, 0)), Some((100, 37, 0))]);
        assert_eq!(replicas.lost(), 0);
        assert_eq!(
            replicas.check(|node| node != NodeId(1)).unwrap_err(),
            "node-2 lacks 37 personal records, node-3 lacks 37 personal records"
        );
    }

    #[test]
    fn an_empty_store_that_has_not_read_the_log_is_neither_complete_nor_hides_a_loss() {
        let replicas = replica_status(0, &[Some((100, 5, 5)), Some((0, 0, 0))]);
        assert_eq!(replicas.lost(), 5);
        assert_eq!(
            replicas.check(|_| true).unwrap_err(),
            "node-2 is still counting its personal records"
        );
    }

    #[test]
    fn a_known_loss_does_not_block_a_removal_and_a_further_gap_does() {
        let stays = |node| node != NodeId(1);
        assert_eq!(replica_status(5, &[None, Some((100, 5, 0))]).check(stays), Ok(()));
        assert_eq!(
            replica_status(5, &[None, Some((100, 6, 0))]).check(stays).unwrap_err(),
            "node-2 lacks 1 personal records"
        );
    }

    #[test]
    fn records_that_one_member_has_again_are_not_lost() {
        let replicas = replica_status(5, &[Some((100, 0, 0)), Some((100, 5, 5))]);
        assert_eq!(replicas.lost(), 0);
        assert_eq!(replicas.check(|_| true).unwrap_err(), "node-2 lacks 5 personal records");
    }
}
