//! Registers this node's data directory and address in the ledger, and stops the node once the cluster has removed it.

use std::time::Duration;

use portcullis_consensus::{Connector, Consensus};
use portcullis_domain::command::{ClusterCommand, CommandBody};
use portcullis_domain::id::{ClusterId, NodeId};
use portcullis_domain::outcome::RefusalReason;
use portcullis_domain::roster;
use tokio_util::sync::CancellationToken;

use super::joining::{Applicant, ask};
use crate::actor_ports::unstamped;

/// How often the node checks its enrolment in the ledger.
const LOOK: Duration = Duration::from_millis(200);

/// Maintains this node's enrolment until `stop` is cancelled.
pub async fn enrol(
    node: NodeId,
    cluster: ClusterId,
    address: String,
    consensus: Consensus,
    connector: Connector,
    stop: CancellationToken,
) {
    let me = Applicant {
        cluster: Some(cluster),
        incarnation: consensus.incarnation(),
        address,
        node: Some(node),
        // Ignored for an address change, which preserves the role.
        standby: false,
    };
    let mut said = String::new();
    let mut looks = tokio::time::interval(LOOK);
    looks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = looks.tick() => {}
        }
        match look(node, cluster, &me, &consensus) {
            Look::InOrder => {}
            Look::Stop(reason) => return consensus.stop_for(reason),
            Look::Enrol => {
                let command = ClusterCommand::Enrol {
                    node,
                    incarnation: me.incarnation,
                    address: me.address.clone(),
                };
                let command = unstamped(CommandBody::Cluster(command), String::new());
                let answer = consensus.propose(vec![command]).await.into_iter().next();
                if let Some(Ok(outcome)) = answer
                    && let Some(refusal) = outcome.refusal()
                {
                    if matches!(refusal.reason, RefusalReason::NodeIdUsed | RefusalReason::NodeRemoved) {
                        return consensus.stop_for(refusal.detail.clone());
                    }
                    tracing::warn!(%refusal, "this node could not be enrolled");
                }
            }
            Look::Moved => {
                if let Err(why) = move_to(node, &me, &consensus, &connector).await
                    && said != why
                {
                    tracing::warn!(
                        address = %me.address,
                        %why,
                        "the cluster has not recorded this node's new address yet"
                    );
                    said = why;
                }
            }
        }
    }
}

/// Sends this node's new address to the cluster.
async fn move_to(node: NodeId, me: &Applicant, consensus: &Consensus, connector: &Connector) -> Result<(), String> {
    let members = consensus.members();
    let others = members.iter().filter(|(other, _)| **other != node.0);
    // The leader still dials the old address, so the leader may be unknown here. Try every other member, then this node
    // in case it is the only one.
    let mut why = Vec::new();
    for address in others.map(|(_, member)| &member.address).chain([&me.address]) {
        match ask(me, address, connector).await {
            Ok(_) => return Ok(()),
            Err(status) => why.push(format!("{address}: {}", status.message())),
        }
    }
    Err(why.join("; "))
}

enum Look {
    InOrder,
    Enrol,
    Moved,
    Stop(String),
}

fn look(node: NodeId, cluster: ClusterId, me: &Applicant, consensus: &Consensus) -> Look {
    let view = consensus.view();
    // Write nothing before bootstrap. Until a restore completes, the roster still belongs to the former cluster.
    if view.ledger.cluster() != Some(cluster) {
        return Look::InOrder;
    }
    let membership = consensus.membership();
    let members = membership.borrow();
    if members.get(node.0).is_none() && !view.ledger.enrolment(node).is_some_and(|known| known.removed) {
        return Look::InOrder;
    }
    match view.ledger.enrolment(node) {
        Some(known) if known.removed => match members.voters.contains_key(&node.0) {
            // The node may be needed for quorum until it stops being a voter.
            true => Look::InOrder,
            false => Look::Stop(roster::has_left(node).detail),
        },
        Some(known) if known.incarnation.is_some_and(|known| known != me.incarnation) => {
            Look::Stop(roster::taken(node).detail)
        }
        Some(known) if known.incarnation.is_some() && known.address == me.address => Look::InOrder,
        Some(known) if known.incarnation.is_some() => Look::Moved,
        _ => Look::Enrol,
    }
}
