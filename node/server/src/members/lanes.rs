//! Applies the lanes in a node's configuration file to the cluster.
//!
//! Lane definitions are cluster state. Each change to the file is applied once. Later changes made through the API take
//! precedence over all configuration files, regardless of which node leads.

use std::time::Duration;

use portcullis_config::NodeConfig;
use portcullis_consensus::{Consensus, Consistency};
use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::ExternalBody;
use portcullis_domain::id::Digest;
use portcullis_domain::lane::LaneSpec;
use portcullis_domain::outcome::{Outcome, RefusalReason};
use portcullis_domain::placement::ActorKey;
use portcullis_ledger::Ledger;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::applied_config::{AppliedSetting, config_command};
use crate::platform::Platform;

const RETRY_DELAY: Duration = Duration::from_millis(500);
const QUORUM_READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Applies the configured lanes whenever the configuration changes, until `stop` is cancelled.
pub async fn apply_configured_lanes(
    mut config: watch::Receiver<NodeConfig>,
    consensus: Consensus,
    platform: Platform,
    stop: CancellationToken,
) {
    let applied = AppliedSetting::new(&config.borrow().node.data_dir, "lanes", &platform);
    let apply_loop = async {
        loop {
            let lanes = config.borrow_and_update().lanes.clone();
            let digest = Digest::of(&to_bytes(&lanes)).to_string();
            let previous = applied.read().await;
            let file_changed = previous.as_ref().is_some_and(|previous| *previous != digest);
            apply_lanes(&consensus, &lanes, file_changed).await;
            if previous.as_ref() != Some(&digest) {
                applied.write(&digest).await;
            }
            if config.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    };
    tokio::select! {
        () = apply_loop => {}
        () = stop.cancelled() => {}
    }
}

/// Defines `lanes` in the cluster, retrying lanes that are busy with a container.
///
/// `file_changed` is false if the file was already applied or the node is new. In that case only lanes that never
/// existed are defined, and other differences are logged.
async fn apply_lanes(consensus: &Consensus, lanes: &[LaneSpec], file_changed: bool) {
    let mut remaining: Vec<&LaneSpec> = lanes.iter().collect();
    while !remaining.is_empty() {
        let view = consensus.read_within(Consistency::Quorum, QUORUM_READ_TIMEOUT).await;
        let Some(view) = view.ok().filter(|view| view.ledger.cluster().is_some()) else {
            tokio::time::sleep(RETRY_DELAY).await;
            continue;
        };
        let (to_define, skipped): (Vec<_>, Vec<_>) = remaining
            .into_iter()
            .partition(|spec| should_define(&view.ledger, spec, file_changed));
        for spec in skipped.into_iter().filter(|spec| differs(&view.ledger, spec)) {
            tracing::warn!(
                lane = %spec.id,
                "the cluster's definition of this lane differs from this node's configuration and takes precedence; \
                 `portcullis lane show` prints it, `portcullis lane define` replaces it"
            );
        }
        remaining = Vec::new();
        for spec in to_define {
            match define_lane(consensus, &view.ledger, spec).await {
                Some(Outcome::Applied(_)) => {
                    tracing::info!(lane = %spec.id, "defined the lane from this node's configuration")
                }
                Some(Outcome::Refused(refusal)) if refusal.reason != RefusalReason::LaneBusy => {
                    tracing::warn!(lane = %spec.id, %refusal, "cannot define a lane from this node's configuration");
                }
                _ => remaining.push(spec),
            }
        }
        if !remaining.is_empty() {
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

/// Whether the configured `spec` should be applied to the cluster.
fn should_define(ledger: &Ledger, spec: &LaneSpec, file_changed: bool) -> bool {
    match ledger.lane(spec.id) {
        Some(lane) => file_changed && lane.spec != *spec,
        // The ledger keeps the actor placement record of a removed lane, so a lane without that record is new.
        None => file_changed || ledger.placement(&ActorKey::Lane(spec.id)).is_none(),
    }
}

fn differs(ledger: &Ledger, spec: &LaneSpec) -> bool {
    ledger.lane(spec.id).is_none_or(|lane| lane.spec != *spec)
}

/// Proposes a lane definition. Returns `None` if the proposal must be retried.
async fn define_lane(consensus: &Consensus, ledger: &Ledger, spec: &LaneSpec) -> Option<Outcome> {
    let digest = Digest::of(&to_bytes(spec)).to_string();
    // Include the command number so that reverting to an earlier definition is not deduplicated as a retry.
    let request = format!("{}-{}-{}", spec.id, &digest[..16], ledger.last_command_no().0);
    let command = config_command(request, None, ExternalBody::DefineLane(spec.clone()))?;
    consensus.propose(vec![command]).await.pop()?.ok()
}

#[cfg(test)]
mod tests {
    use portcullis_domain::id::{LaneId, TerminalId};
    use portcullis_domain::version::Version;
    use portcullis_driver::LedgerDriver;

    use super::*;

    fn lane(id: u32, usual_pass_s: u32) -> LaneSpec {
        LaneSpec {
            id: LaneId(id),
            terminal: TerminalId::new("T1").unwrap(),
            devices: Vec::new(),
            nodes: Vec::new(),
            usual_pass_s,
            scheduled: true,
        }
    }

    #[test]
    fn only_a_changed_file_redefines_existing_or_removed_lanes() {
        let mut driver = LedgerDriver::at_version(Version::NEWEST);
        driver.install_lanes([lane(1, 90), lane(2, 90)]).unwrap();
        let lane_2 = LaneId(2);
        driver
            .send_external("ana", ExternalBody::CloseLane { lane: lane_2 })
            .unwrap();
        driver
            .send_external("ana", ExternalBody::RemoveLane { lane: lane_2 })
            .unwrap();
        let ledger = driver.ledger;
        let to_define = |file_changed: bool| -> Vec<u32> {
            let file = [lane(1, 80), lane(2, 90), lane(3, 90)];
            let to_define = file.iter().filter(|spec| should_define(&ledger, spec, file_changed));
            to_define.map(|spec| spec.id.0).collect()
        };
        assert_eq!((to_define(false), to_define(true)), (vec![3], vec![1, 2, 3]));
        assert!(!should_define(&ledger, &lane(1, 90), true) && !differs(&ledger, &lane(1, 90)));
    }
}
