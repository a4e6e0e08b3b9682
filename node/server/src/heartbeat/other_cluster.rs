//! Raises an alarm while this node meets a node of another cluster, as after a restore beside a cluster that still runs.
//! If that cluster was restored from this one, also freezes releases.

use std::time::Duration;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::command::ClusterCommand;
use portcullis_domain::detail;
use portcullis_domain::id::{ClusterId, NodeId, Timestamp};
use portcullis_domain::version::Rule;
use portcullis_ledger::Ledger;
use portcullis_wire::status::{OTHER_CLUSTER, denied};
use tokio::time::Instant;
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use super::Heartbeats;

/// The alarm clears once no heartbeat has been rejected for this long.
const MEMORY: Duration = Duration::from_secs(30);
/// On a rejection, the time at which the rejecting cluster was restored from the sender's.
const REPLACED_AT_HEADER: &str = "portcullis-replaced-at-ms";

/// This node's latest contacts with other clusters.
#[derive(Debug, Default, Clone, Copy)]
pub(super) struct Contacts {
    /// The node that sent or rejected a heartbeat, and when.
    any: Option<(NodeId, Instant)>,
    /// The time of the successor's restore, and when it rejected a heartbeat.
    successor: Option<(Timestamp, Instant)>,
}

fn if_recent<T>(contact: Option<(T, Instant)>) -> Option<T> {
    contact.filter(|(_, at)| at.elapsed() < MEMORY).map(|(value, _)| value)
}

impl Heartbeats {
    /// Records a heartbeat from a node of another cluster, and returns its error.
    pub(super) fn reject_other_cluster(&self, peer: NodeId, cluster: ClusterId) -> Status {
        self.table().other_clusters.any = Some((peer, Instant::now()));
        let message = "cluster_id: the heartbeat is from another cluster; check the peers";
        let mut status = denied(Code::FailedPrecondition, OTHER_CLUSTER, message);
        let view = self.inner.consensus.view();
        let restore = view.ledger.former_clusters().find(|(former, ..)| *former == cluster);
        // A test copy must not stop the office.
        if let Some((.., at)) = restore.filter(|_| !self.inner.promotion.is_rehearsal) {
            status.metadata_mut().insert(REPLACED_AT_HEADER, at.0.into());
        }
        status
    }

    /// Records the contact if `status` says that `peer` belongs to another cluster.
    pub(super) fn record_if_other_cluster(&self, peer: NodeId, status: &Status) {
        if status
            .get_details_error_info()
            .is_none_or(|info| info.reason != OTHER_CLUSTER)
        {
            return;
        }
        let header = status.metadata().get(REPLACED_AT_HEADER);
        let replaced_at = header.and_then(|value| value.to_str().ok()?.parse().ok());
        let (mut table, now) = (self.table(), Instant::now());
        table.other_clusters.any = Some((peer, now));
        if let Some(at_ms) = replaced_at {
            table.other_clusters.successor = Some((Timestamp(at_ms), now));
        }
    }

    /// Returns the command that raises or clears this node's alarm, or that freezes releases, if one is due.
    pub(crate) fn other_cluster_command(&self, ledger: &Ledger) -> Option<ClusterCommand> {
        let (node, contacts) = (self.inner.node, self.table().other_clusters);
        if let Some(replaced_at) = if_recent(contacts.successor)
            && ledger.is_rule_active(Rule::ReplacedClustersFreeze)
            && !ledger.is_frozen_for_successor()
        {
            return Some(ClusterCommand::FreezeReplaced { replaced_at });
        }
        let alarm = AlarmKey::Split(node);
        match (if_recent(contacts.any), ledger.alarms().is_raised(&alarm)) {
            (Some(peer), false) if !ledger.alarms().is_full() => Some(ClusterCommand::raise_alarm(
                alarm,
                detail!("other-cluster-met", node, peer),
            )),
            (None, true) => Some(ClusterCommand::ClearAlarm { alarm }),
            _ => None,
        }
    }
}
