//! Reads the current leader and the member addresses from openraft's metrics.

use std::collections::BTreeMap;

use openraft::async_runtime::WatchReceiver;
use tokio::sync::watch;

use crate::raft_log::types::Member;
use crate::state::state_machine::Raft;

/// The current leader and term, as seen by this node.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Leadership {
    /// The leader, if this node knows one.
    pub leader: Option<u64>,
    /// The newest term that this node has seen.
    pub term: u64,
}

/// Publishes leadership changes until openraft stops. Returns its fatal error, or `None` after a requested shutdown.
pub(crate) async fn publish_changes(raft: Raft, leadership: watch::Sender<Leadership>) -> Option<String> {
    let mut metrics = raft.server_metrics();
    loop {
        let latest = {
            let metrics = metrics.borrow_watched();
            Leadership {
                leader: metrics.current_leader,
                term: metrics.vote.leader_id.term,
            }
        };
        leadership.send_if_modified(|current| {
            let changed = *current != latest;
            *current = latest;
            changed
        });
        if metrics.changed().await.is_err() {
            break;
        }
    }
    leadership.send_modify(|current| current.leader = None);
    let state = raft.metrics().borrow_watched().running_state.clone();
    match state {
        Err(openraft::errors::Fatal::Stopped) => None,
        // A clean shutdown reports `Fatal::Stopped`, so the absence of an error means a panic.
        Ok(()) => Some("Raft panicked; see the process log for the location".to_owned()),
        Err(fatal) => Some(fatal.to_string()),
    }
}

/// Returns all known members with their registered addresses.
pub(crate) fn members(raft: &Raft) -> BTreeMap<u64, Member> {
    let metrics = raft.server_metrics();
    let metrics = metrics.borrow_watched();
    let membership = metrics.membership_config.membership();
    membership.nodes().map(|(id, member)| (*id, member.clone())).collect()
}

/// Returns a member's registered address.
pub(crate) fn address_of(raft: &Raft, id: u64) -> Option<String> {
    let metrics = raft.server_metrics();
    let metrics = metrics.borrow_watched();
    let membership = metrics.membership_config.membership();
    membership.get_node(&id).map(|member| member.address.clone())
}
