//! Measures a standby's replication lag: samples the leader's log size, then waits until all data up to that size is
//! local.

use std::time::Duration;

use futures::future::join_all;
use portcullis_consensus::Consensus;
use portcullis_domain::id::NodeId;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use crate::heartbeat::Heartbeats;
use crate::heartbeat::standby::DataKind;
use crate::personal::PersonalData;

const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// How often a voter checks whether it has become a standby.
const ROLE_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// How long a replica report waits for personal records that are in flight.
const REPLICA_REPORT_TIMEOUT: Duration = Duration::from_secs(2);

/// Measures the lag once this node is a standby, until `stop`.
pub(crate) async fn measure_lag(
    consensus: Consensus,
    heartbeats: Heartbeats,
    personal: PersonalData,
    stop: CancellationToken,
) {
    let work = async {
        while !consensus.with_ledger(|ledger| ledger.is_standby(NodeId(consensus.node()))) {
            sleep(ROLE_CHECK_INTERVAL).await;
        }
        let kinds = [DataKind::Log, DataKind::Personal, DataKind::Readings];
        join_all(kinds.map(|kind| measure(kind, &consensus, &heartbeats, &personal))).await;
    };
    stop.run_until_cancelled(work).await;
}

async fn measure(kind: DataKind, consensus: &Consensus, heartbeats: &Heartbeats, personal: &PersonalData) {
    let mut target = None;
    loop {
        target = target.or_else(|| heartbeats.leader_log_size());
        if let Some((size, at)) = target
            && is_replicated(kind, size, consensus, personal).await
        {
            heartbeats.record_replicated(kind, at);
            target = None;
        }
        sleep(POLL_INTERVAL).await;
    }
}

/// Whether this node has all data of this `kind` for the first `size` log entries, ignoring data that is lost on every
/// node.
async fn is_replicated(kind: DataKind, size: u64, consensus: &Consensus, personal: &PersonalData) -> bool {
    match kind {
        DataKind::Log => {
            consensus.with_ledger(|ledger| ledger.log().size()) >= size && consensus.log_coverage().is_complete()
        }
        DataKind::Personal => {
            let report = personal.replica_report(size, REPLICA_REPORT_TIMEOUT).await;
            report.is_ok_and(|report| report.checked_log_size >= size && report.missing == report.lost)
        }
        DataKind::Readings => {
            let copies = consensus.reading_replication_status();
            // A standby stores every reading, so it lists only itself in `keepers`, the nodes that store readings.
            // Until replication has noticed the standby role, the counts cover only the readings assigned to this node
            // as a voter.
            copies.keepers == [NodeId(consensus.node())] && copies.checked >= size && copies.missing == 0
        }
    }
}
