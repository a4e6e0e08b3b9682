//! What a new cluster is told once, by whoever leads.

use std::time::Duration;

use portcullis_consensus::{Consensus, Consistency};
use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody};
use portcullis_domain::id::{ClusterId, NodeId};
use portcullis_domain::ledger::Ledger;
use portcullis_domain::outcome::Outcome;
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Version;
use tokio_util::sync::CancellationToken;

use crate::actor_ports::unstamped;
use crate::applied_config::configured;
use crate::heartbeat::Heartbeats;

/// How soon something that failed is tried again.
const AGAIN: Duration = Duration::from_millis(200);
/// How long a new leader may take to have applied everything that was committed before.
const UP_TO_DATE: Duration = Duration::from_secs(5);

/// Founds the cluster, as long as this node leads and that is missing.
pub async fn found(cluster: ClusterId, consensus: Consensus, heartbeats: Heartbeats, stop: CancellationToken) {
    let mut leadership = consensus.leadership();
    loop {
        leadership.borrow_and_update();
        if consensus.leads() {
            // A node may lead before it has applied its own log, and would take an old cluster for a new one.
            let view = consensus.read_within(Consistency::Quorum, UP_TO_DATE).await;
            let commands = match &view {
                Ok(view) => missing(cluster, &view.ledger, known_to_all(&consensus, &heartbeats)),
                Err(_) => Vec::new(),
            };
            if view.is_ok() && commands.is_empty() {
                return;
            }
            for answer in consensus.propose(commands).await {
                match answer.as_ref().map(Outcome::refusal) {
                    Ok(None) => {}
                    Ok(Some(refusal)) => tracing::warn!(%refusal, "cluster bootstrap was rejected"),
                    Err(error) => tracing::debug!(%error, "retrying the bootstrap proposal"),
                }
            }
            if tokio::time::timeout(AGAIN, stop.cancelled()).await.is_ok() {
                return;
            }
            continue;
        }
        tokio::select! {
            () = stop.cancelled() => return,
            changed = leadership.changed() => if changed.is_err() { return },
        }
    }
}

/// The newest cluster version that every founder knows, as far as they have been heard of.
fn known_to_all(consensus: &Consensus, heartbeats: &Heartbeats) -> Version {
    let members = consensus.members().into_keys();
    let heard = members.filter_map(|node| heartbeats.heard(NodeId(node)));
    let oldest = heard.map(|heard| heard.heartbeat.version).min();
    oldest.and_then(Version::of).unwrap_or(Version::NEWEST)
}

/// Commands that found a cluster; none if it is founded.
fn missing(cluster: ClusterId, ledger: &Ledger, version: Version) -> Vec<Command> {
    if let Some(former) = ledger.former() {
        let restore = ClusterCommand::Restore {
            cluster,
            former,
            size: ledger.log().size(),
            root: ledger.log().root(),
        };
        return vec![unstamped(CommandBody::Cluster(restore), String::new())];
    }
    if ledger.cluster().is_some() {
        return Vec::new();
    }
    let found = ClusterCommand::Found {
        cluster,
        policy: Policy::first().into(),
    };
    // A new cluster has nothing to upgrade. An old one, whatever programs it is started with, waits for its operator.
    let mut commands = vec![unstamped(CommandBody::Cluster(found), String::new())];
    if version > Version::V1 {
        let upgrade = ExternalBody::FinishUpgrade { version };
        commands.extend(configured(format!("founding-{cluster}"), None, upgrade));
    }
    commands
}
