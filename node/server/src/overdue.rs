//! On the leader: raises and clears the alarms about overdue manifests and storage deadlines.

use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_domain::command::CommandBody;
use portcullis_domain::overdue::{Deadlines, alarm_changes};
use tokio_util::sync::CancellationToken;

use crate::actor_ports::unstamped;
use crate::clock::PortTime;
use crate::tasks::while_leader;

/// Each check reads every open inspection.
const INTERVAL: Duration = Duration::from_secs(10);

/// Works whenever this node leads, until `stop`.
pub(crate) async fn watch(consensus: Consensus, port_time: PortTime, deadlines: Deadlines, stop: CancellationToken) {
    let work = |ended| check(&consensus, &port_time, deadlines, ended);
    while_leader(consensus.node(), consensus.leadership(), &stop, work).await;
}

async fn check(consensus: &Consensus, port_time: &PortTime, deadlines: Deadlines, stop: CancellationToken) {
    while tokio::time::timeout(INTERVAL, stop.cancelled()).await.is_err() {
        // Log time stands still while nothing is written.
        let changes = alarm_changes(&consensus.view().ledger, deadlines, port_time.now());
        if changes.is_empty() {
            continue;
        }
        let command = |change| unstamped(CommandBody::Cluster(change), String::new());
        let answers = consensus.propose(changes.into_iter().map(command).collect()).await;
        if let Some(error) = answers.into_iter().find_map(Result::err) {
            tracing::debug!(%error, "retrying an alarm about an overdue visit");
        }
    }
}
