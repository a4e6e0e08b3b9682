//! Limits a node's certificate to the time in which that node is a member.

use portcullis_consensus::Consensus;
use portcullis_domain::id::NodeId;
use portcullis_wire::status;
use tonic::Status;

use super::{DENIAL_LOG_INTERVAL, INTERNAL_PREFIX, denied};

/// The only call of a stranger. By it, a cluster and its successor notice each other.
pub(super) const BEAT: &str = "/portcullis.internal.v1.HeartbeatService/Beat";
/// The calls by which any node learns where it stands.
const OPEN_TO_ALL: [&str; 5] = [
    BEAT,
    "/portcullis.internal.v1.MembershipService/Join",
    "/portcullis.internal.v1.MembershipService/TakeClusterId",
    "/portcullis.v1.ClusterService/GetNodeStatus",
    "/portcullis.v1.ClusterService/GetStatus",
];
/// A lagging node must accept a leader that it does not know yet.
const OPEN_TO_NEWCOMERS: [&str; 5] = [
    "/portcullis.internal.v1.Raft/Append",
    "/portcullis.internal.v1.Raft/InstallSnapshot",
    "/portcullis.internal.v1.Raft/PreVote",
    "/portcullis.internal.v1.Raft/TransferLeader",
    "/portcullis.internal.v1.Raft/Vote",
];

/// Asks a stranger to try again, because this node may only be behind.
pub(super) fn stranger_refusal() -> Status {
    let message = "this node's certificate is not in the cluster's list; join with a token. If this node has joined while that one was down, copy issued.tsv to it";
    status::unavailable("NOT_A_MEMBER", message, DENIAL_LOG_INTERVAL / 10)
}

/// Checks that the holder of `node`'s certificate may call the method at `path` at all.
pub(super) fn check(consensus: &Consensus, node: NodeId, path: &str) -> Result<(), Status> {
    let (is_founded, is_removed) = consensus.with_ledger(|ledger| {
        let is_removed = ledger.enrolment(node).map(|enrolment| enrolment.removed);
        (ledger.cluster().is_some(), is_removed)
    });
    // A removed node stays in Raft until it has handed over its data.
    let is_allowed = is_removed == Some(false)
        || !is_founded
        || OPEN_TO_ALL.contains(&path)
        || (is_removed.is_none() && OPEN_TO_NEWCOMERS.contains(&path))
        // A machine needs the installation before it joins. That service refuses a removed node itself.
        || path.starts_with("/portcullis.v1.InstallationService/")
        || node.0 == consensus.node()
        || consensus.members().contains_key(&node.0);
    if is_allowed {
        return Ok(());
    }
    let message = format!("{node} is not a member of this cluster, so its certificate allows nothing here");
    Err(
        match path.starts_with(INTERNAL_PREFIX) || path.ends_with("/ListLooks") {
            // Nodes repeat these calls by themselves, and this node may only be behind.
            true => status::unavailable("NOT_A_MEMBER", &message, DENIAL_LOG_INTERVAL / 10),
            false => denied(&message),
        },
    )
}
