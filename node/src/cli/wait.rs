//! `portcullis cluster wait`: blocks until it is safe to stop the next node in a rolling upgrade.

use std::path::PathBuf;
use std::time::Duration;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::id::NodeId;
use portcullis_proto::v1;
use serde_json::json;
use tokio::time::{Instant, sleep, timeout_at};

use super::GlobalOptions;
use super::status::{LOST_PERSONAL, loss, open_loss};
use super::{readings, standby, this_node};
use crate::client::Cluster;
use crate::failure::{Exit, Failure};
use crate::output::Output;
use crate::personal_copies;

const LOOK_EVERY: Duration = Duration::from_millis(100);

/// Arguments of `portcullis cluster wait`.
#[derive(Debug, Clone, clap::Args)]
pub struct WaitArgs {
    /// Also wait until this node is a member. A standby is waited for only if it is named here. Repeatable.
    #[arg(long = "node", value_name = "ID")]
    nodes: Vec<NodeId>,
    /// Also wait until the nodes given by --node (by default all nodes) run this version, which must be 0.3.0 or later.
    #[arg(long, value_name = "VERSION")]
    runs: Option<String>,
    /// Read the endpoint and identity from this node configuration file.
    #[arg(short, long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl WaitArgs {
    /// Returns whether to wait for `node`. Standbys are skipped unless named, so that a failed standby cannot block
    /// work at the main site.
    fn awaits(&self, node: &v1::Node) -> bool {
        !node.leaving && (node.standby.is_none() || self.nodes.contains(&NodeId(node.id)))
    }
}

/// The command number that every node must have applied, and the time since the wait began. Older heartbeats do not
/// count.
#[derive(Debug, Clone, Copy)]
struct Mark {
    applied: u64,
    age: Duration,
}

pub(super) async fn wait(global: &GlobalOptions, output: &mut Output, args: &WaitArgs) -> Result<Exit, Failure> {
    let config = args.config.as_deref().map(this_node::load).transpose()?;
    let mut asking = global.clone();
    let mut cluster = this_node::cluster(&asking, config.as_ref())?;
    let began = Instant::now();
    let end = began + cluster.timeout();
    let mut target = None;
    let mut reasons = vec!["no node has responded".to_owned()];
    let mut lacking = vec!["the nodes have not reported their copies".to_owned()];
    while Instant::now() < end {
        let asked = began.elapsed();
        match timeout_at(end, cluster.status()).await {
            Ok(Ok(status)) => {
                let newest = status.nodes.iter().map(|node| node.applied_command).max().unwrap_or(0);
                reasons = obstacles(
                    &status,
                    Mark {
                        applied: *target.get_or_insert(newest),
                        age: asked,
                    },
                    args,
                );
                if reasons.is_empty() {
                    let missing = timeout_at(end, missing_copies(&cluster, &status)).await;
                    // If the count times out, keep the previous result, which is more informative.
                    lacking = missing.unwrap_or(lacking);
                    reasons.clone_from(&lacking);
                }
                if reasons.is_empty() {
                    let (nodes, waited_ms) = (
                        status.nodes.iter().filter(|node| args.awaits(node)).count(),
                        began.elapsed().as_millis() as u64,
                    );
                    output.document(
                        || json!({ "ready": true, "nodes": nodes, "waited_ms": waited_ms }),
                        |_| format!("All {nodes} nodes are ready"),
                    )?;
                    return Ok(Exit::Ok);
                }
                // A 0.2.0 node does not report binary versions, so try the next endpoint.
                if asking.endpoints.len() > 1 && status.nodes.iter().all(|node| node.program_version.is_empty()) {
                    asking.endpoints.rotate_left(1);
                    cluster = this_node::cluster(&asking, config.as_ref())?;
                }
            }
            // Retry all but usage errors: a new cluster briefly has no roles, and a starting node may not be listening
            // yet.
            Ok(Err(failure)) if failure.exit == Exit::Usage => return Err(failure),
            Ok(Err(failure)) => reasons = vec![failure.what],
            Err(_) => break,
        }
        sleep(LOOK_EVERY).await;
    }
    let what = format!(
        "The cluster is not ready after {} s: {}",
        cluster.timeout().as_secs(),
        reasons.join("; ")
    );
    Err(Failure::new(Exit::Unreachable, what)
        .next("do not stop another node; check the logs of these nodes, or wait longer with --timeout"))
}

/// Describes the raw readings and personal records that are not yet replicated, and any unacknowledged loss of personal
/// records.
async fn missing_copies(cluster: &Cluster, status: &v1::GetStatusResponse) -> Vec<String> {
    let (copies, personal) = futures::join!(readings::count_copies(cluster), personal_copies::of(cluster));
    let unsettled = match copies {
        Ok(copies) => copies
            .filter(|copies| copies.missing > 0 || !readings::is_checked(copies))
            .map(|copies| readings::in_words(&copies)),
        Err(failure) => Some(failure.what),
    };
    let mut reasons = Vec::from_iter(unsettled.map(|why| format!("raw readings: {why}")));
    match personal {
        Ok(Some(personal)) => {
            let stays = |id: u64| {
                status
                    .nodes
                    .iter()
                    .all(|node| node.id != id || (!node.leaving && node.standby.is_none()))
            };
            let gaps = personal_copies::gaps(&personal).filter(|(node, _)| stays(*node));
            reasons.extend(gaps.map(|(_, gap)| gap));
            // Older cluster versions have no alarm to acknowledge, so a loss would block the upgrade that introduces
            // the alarm.
            if status.cluster_version >= AlarmKey::LostPersonal(0).since().number() {
                let lost = open_loss(cluster, status, LOST_PERSONAL, personal.lost, true).await;
                reasons.extend(loss(lost, "personal records"));
            }
        }
        Ok(None) => {
            static WARNED: std::sync::Once = std::sync::Once::new();
            let warning = "warning: a node older than 0.4.0 responded, so personal records were not counted; \
                           delete no store until every node is upgraded";
            WARNED.call_once(|| crate::output::remark(warning));
        }
        Err(failure) => reasons.push(failure.what),
    }
    reasons
}

/// Returns the reasons why it is not yet safe to stop the next node.
fn obstacles(status: &v1::GetStatusResponse, mark: Mark, args: &WaitArgs) -> Vec<String> {
    let mut reasons = Vec::new();
    if !status.has_quorum || status.leader.is_none() {
        reasons.push("there is no leader".to_owned());
    }
    let members = || status.nodes.iter().filter(|node| args.awaits(node));
    let absent = args
        .nodes
        .iter()
        .filter(|wanted| members().all(|node| node.id != wanted.0));
    reasons.extend(absent.map(|node| format!("{node} is not a member")));
    for node in members() {
        let heard = node.id == status.answering_node
            || node
                .heartbeat_age_ms
                .is_some_and(|age| Duration::from_millis(age + 1) < mark.age);
        let named = args.nodes.is_empty() || args.nodes.contains(&NodeId(node.id));
        let why = match args
            .runs
            .as_ref()
            .filter(|wanted| named && **wanted != node.program_version)
        {
            _ if !node.up => "is down".to_owned(),
            _ if !heard => "has sent no heartbeat".to_owned(),
            _ if !node.not_ready.is_empty() => format!("is not ready: {}", node.not_ready),
            _ if node.applied_command < mark.applied.max(1) => "has not caught up".to_owned(),
            _ if standby::lags(node, mark.age.as_millis() as u64) => "is still copying data".to_owned(),
            _ if node.voter && node.standby.is_some() => "is still a voter".to_owned(),
            _ if !node.voter && node.standby.is_none() => "is not a voter yet".to_owned(),
            Some(wanted) => format!("does not run {wanted}"),
            None => continue,
        };
        reasons.push(format!("node-{} {why}", node.id));
    }
    reasons
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_the_ledger_still_has_as_up_passes_only_with_a_new_heartbeat_and_the_whole_log() {
        let well = v1::Node {
            id: 2,
            up: true,
            voter: true,
            applied_command: 50,
            heartbeat_age_ms: Some(100),
            program_version: "0.3.0".to_owned(),
            ..Default::default()
        };
        let args = WaitArgs {
            nodes: vec![NodeId(2)],
            runs: Some("0.3.0".to_owned()),
            config: None,
        };
        let of = |node: v1::Node| {
            let status = v1::GetStatusResponse {
                has_quorum: true,
                leader: Some(1),
                answering_node: 1,
                nodes: vec![node],
                ..Default::default()
            };
            obstacles(
                &status,
                Mark {
                    applied: 50,
                    age: Duration::from_millis(300),
                },
                &args,
            )
            .join("; ")
        };
        assert_eq!(of(well.clone()), "");
        for (node, why) in [
            (
                v1::Node {
                    heartbeat_age_ms: Some(400),
                    ..well.clone()
                },
                "node-2 has sent no heartbeat",
            ),
            (
                v1::Node {
                    applied_command: 49,
                    ..well.clone()
                },
                "node-2 has not caught up",
            ),
            (
                v1::Node {
                    not_ready: "it lags".to_owned(),
                    ..well.clone()
                },
                "node-2 is not ready: it lags",
            ),
            (
                v1::Node {
                    program_version: String::new(),
                    ..well.clone()
                },
                "node-2 does not run 0.3.0",
            ),
            (v1::Node { id: 3, ..well.clone() }, "node-2 is not a member"),
        ] {
            assert_eq!(of(node), why);
        }
    }
}
