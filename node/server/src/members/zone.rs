//! Registers this node's configured zone in the ledger.

use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::id::NodeId;
use portcullis_ledger::Ledger;
use tokio_util::sync::CancellationToken;

use crate::actor_ports::command_without_timestamp;

const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Updates this node's zone in the ledger whenever it differs from `zone`, until `stop` is cancelled.
pub async fn report_zone(node: NodeId, zone: Option<String>, consensus: Consensus, stop: CancellationToken) {
    let zone = zone.unwrap_or_default();
    let needs_update = |ledger: &Ledger| {
        let is_member = ledger.enrolment(node).is_some_and(|enrolment| !enrolment.removed);
        is_member && ledger.zone(node) != zone
    };
    while tokio::time::timeout(CHECK_INTERVAL, stop.cancelled()).await.is_err() {
        if consensus.with_ledger(needs_update) {
            let command = ClusterCommand::SetZone {
                node,
                zone: zone.clone(),
            };
            // A failed proposal is retried in the next iteration.
            let _ = consensus
                .propose(vec![command_without_timestamp(
                    CommandBody::Cluster(command),
                    String::new(),
                )])
                .await;
        }
    }
}
