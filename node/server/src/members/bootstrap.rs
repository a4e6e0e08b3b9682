//! Cluster bootstrap: the commands that the leader proposes once to initialise a new cluster.

use std::time::Duration;

use portcullis_consensus::{Consensus, Consistency};
use portcullis_domain::codec::from_bytes;
use portcullis_domain::command::{ClusterCommand, Command, CommandBody, ExternalBody};
use portcullis_domain::event::Leaf;
use portcullis_domain::id::{ClusterId, NodeId, Timestamp};
use portcullis_domain::outcome::Outcome;
use portcullis_domain::policy::Policy;
use portcullis_domain::version::Version;
use portcullis_ledger::Ledger;
use tokio_util::sync::CancellationToken;

use crate::actor_ports::command_without_timestamp;
use crate::applied_config::config_command;
use crate::heartbeat::Heartbeats;

const RETRY_DELAY: Duration = Duration::from_millis(200);
/// The timeout for a new leader to apply everything that was committed before.
const QUORUM_READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Bootstraps the cluster if that is still needed, whenever this node leads.
pub async fn run_bootstrap(cluster: ClusterId, consensus: Consensus, heartbeats: Heartbeats, stop: CancellationToken) {
    let mut leadership = consensus.leadership();
    loop {
        leadership.borrow_and_update();
        if consensus.is_leader() {
            // A node may lead before it has applied its own log, and would mistake an existing cluster for a new one.
            let view = consensus.read_within(Consistency::Quorum, QUORUM_READ_TIMEOUT).await;
            let commands = match &view {
                Ok(view) if view.ledger.former_cluster().is_some() => {
                    vec![restore_command(cluster, &consensus, &view.ledger).await]
                }
                Ok(view) => bootstrap_commands(cluster, &view.ledger, common_version(&consensus, &heartbeats)),
                Err(_) => Vec::new(),
            };
            if view.is_ok() && commands.is_empty() {
                return;
            }
            for result in consensus.propose(commands).await {
                match result.as_ref().map(Outcome::refusal) {
                    Ok(None) => {}
                    Ok(Some(refusal)) => tracing::warn!(%refusal, "cluster bootstrap was rejected"),
                    Err(error) => tracing::debug!(%error, "retrying the bootstrap proposal"),
                }
            }
            if tokio::time::timeout(RETRY_DELAY, stop.cancelled()).await.is_ok() {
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

/// The newest cluster version that all initial members support, among those whose heartbeat has arrived.
fn common_version(consensus: &Consensus, heartbeats: &Heartbeats) -> Version {
    let members = consensus.members().into_keys();
    let received = members.filter_map(|node| heartbeats.last_received(NodeId(node)));
    let oldest = received.map(|received| received.heartbeat.version).min();
    let oldest = oldest.and_then(Version::from_number).unwrap_or(Version::NEWEST);
    oldest.max(Version::OLDEST_SERVED)
}

/// The command that continues a restored log as a new cluster, with container releases frozen.
async fn restore_command(cluster: ClusterId, consensus: &Consensus, ledger: &Ledger) -> Command {
    // Use the time of the last log entry, because commands refused since startup have advanced the ledger's time.
    let last = consensus.entries(ledger.log().size().saturating_sub(1), 1).await;
    let last = last.ok().and_then(|leaves| from_bytes::<Leaf>(&leaves.first()?.1).ok());
    let until = last.map_or(Timestamp::ZERO, |leaf| leaf.at);
    command_without_timestamp(
        CommandBody::Cluster(ClusterCommand::RestoreFrozen { cluster, until }),
        String::new(),
    )
}

/// The commands that bootstrap a cluster; none if that is already done.
fn bootstrap_commands(cluster: ClusterId, ledger: &Ledger, version: Version) -> Vec<Command> {
    if ledger.cluster().is_some() {
        return Vec::new();
    }
    // `Found` creates (founds) the cluster.
    let bootstrap = ClusterCommand::Found {
        cluster,
        policy: Policy::for_new_cluster().into(),
    };
    // A new cluster activates `version` immediately.
    let mut commands = vec![command_without_timestamp(
        CommandBody::Cluster(bootstrap),
        String::new(),
    )];
    let upgrade = ExternalBody::FinishUpgrade { version };
    commands.extend(config_command(format!("founding-{cluster}"), None, upgrade));
    commands
}

#[cfg(test)]
mod tests {
    use portcullis_domain::evidence::Modality;
    use portcullis_domain::policy::CERTAIN_PPM;
    use portcullis_domain::ruling::FourEyesRule;

    use super::*;

    #[test]
    fn a_new_cluster_has_analysts_and_second_officers_but_requires_no_x_ray() {
        for version in [Version::OLDEST_SERVED, Version::NEWEST] {
            let mut ledger = Ledger::new();
            for command in bootstrap_commands(ClusterId([1; 16]), &ledger, version) {
                assert_eq!(ledger.apply(command).outcome.refusal(), None);
            }
            assert_eq!(ledger.version(), version.number());
            assert_eq!(ledger.image_review_policy().share_ppm, CERTAIN_PPM);
            let (_, policy) = ledger.policy().unwrap();
            assert_eq!(policy.two_officers, [FourEyesRule::RELEASE_DESPITE_EXAM]);
            assert!(
                policy
                    .required
                    .iter()
                    .all(|entry| entry.modality != Modality::Radiography)
            );
        }
    }
}
