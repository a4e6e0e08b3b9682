//! On the leader: raises and clears the alarms about overdue manifests and storage deadlines.

use std::sync::Arc;
use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::id::Timestamp;
use portcullis_ledger::overdue::{Deadlines, alarm_changes};
use portcullis_ledger::{Ledger, ScannerState};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::actor_ports::command_without_timestamp;
use crate::clock::PortTime;
use crate::tasks::while_leader;

/// The interval is long because each check reads every open inspection.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The heartbeats of scanner gateways expire while the cluster has no leader. A new leader therefore waits this long
/// for fresh heartbeats before it reports a gateway as silent.
const GATEWAY_GRACE: Duration = Duration::from_secs(25);

/// Runs the checks while this node leads, until `stop` is cancelled.
pub(crate) async fn watch(consensus: Consensus, port_time: PortTime, deadlines: Deadlines, stop: CancellationToken) {
    let work = |term_stop| check_loop(&consensus, &port_time, deadlines, term_stop);
    while_leader(consensus.node(), consensus.leadership(), &stop, work).await;
}

fn reports_silent_gateway(ledger: &Ledger, change: &ClusterCommand, now: Timestamp) -> bool {
    let ClusterCommand::RaiseAlarm {
        alarm: AlarmKey::Scanner(id),
        ..
    } = change
    else {
        return false;
    };
    let state = ledger.scanner(id).map(|scanner| ledger.scanner_state(scanner, now));
    state == Some(ScannerState::GatewaySilent)
}

async fn check_loop(consensus: &Consensus, port_time: &PortTime, deadlines: Deadlines, stop: CancellationToken) {
    let elected_at = Instant::now();
    while tokio::time::timeout(CHECK_INTERVAL, stop.cancelled()).await.is_err() {
        // Use port time, because log time only advances on writes.
        let (ledger, now) = (Arc::clone(&consensus.view().ledger), port_time.now());
        let mut changes = alarm_changes(&ledger, deadlines, now);
        if elected_at.elapsed() < GATEWAY_GRACE {
            changes.retain(|change| !reports_silent_gateway(&ledger, change, now));
        }
        if changes.is_empty() {
            continue;
        }
        let command = |change| command_without_timestamp(CommandBody::Cluster(change), String::new());
        let results = consensus.propose(changes.into_iter().map(command).collect()).await;
        if let Some(error) = results.into_iter().find_map(Result::err) {
            tracing::debug!(%error, "retrying an alarm about an overdue visit");
        }
    }
}
