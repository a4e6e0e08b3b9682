//! `portcullis cluster promote`: makes the standby on this machine the first node of a new cluster.

use std::path::PathBuf;
use std::time::Duration;

use futures::future::join_all;
use portcullis_client::call::call;
use portcullis_client::channel::channel;
use portcullis_domain::id::ClusterId;
use portcullis_domain::recovery::Lost;
use portcullis_ledger::Ledger;
use portcullis_proto::v1;
use portcullis_server::backup::Promotion;
use portcullis_server::losses;
use serde_json::json;
use tonic::{Code, Status};

use super::backup::{set_private_umask, to_failure};
use super::standby;
use crate::cli::GlobalOptions;
use crate::cli::common::this_node;
use crate::failure::{Exit, Failure};
use crate::output::Output;
use crate::ownership::Owner;

/// A node that does not respond within this time is considered lost.
const PROBE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long the promoted node may take to become ready, unless `--timeout` is longer.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Arguments of `portcullis cluster promote`.
#[derive(Debug, Clone, clap::Args)]
pub struct PromoteArgs {
    /// Configuration file of the standby.
    #[arg(short, long, value_name = "FILE")]
    config: PathBuf,
    /// Promote even if the standby is still copying data or other nodes respond. Those nodes stop, and writes stored
    /// only on them are lost.
    #[arg(long)]
    force: bool,
}

pub(crate) async fn run(global: &GlobalOptions, output: &mut Output, args: &PromoteArgs) -> Result<Exit, Failure> {
    if global.endpoints_given {
        return Err(Failure::usage(
            "--endpoint",
            "run this command on the standby's machine, with --config only",
        ));
    }
    let config = this_node::load_config_and_identity(&args.config)?;
    let (address, data_dir) = (this_node::address(&config), &config.node.data_dir);
    // If the standby is running, check the other members using its status response. The standby then keeps running
    // undisturbed if a check fails.
    let live_status = call(&channel(&address), &v1::GetStatusRequest {}, PROBE_TIMEOUT)
        .await
        .ok();
    let missing_data = match &live_status {
        Some(status) => check_promotable(status, args.force).await?,
        None => None,
    };
    set_private_umask();
    let cluster = ClusterId(rand::random());
    let promotion = Promotion::prepare(data_dir, cluster, &address)
        .await
        .map_err(|error| to_failure(&error))?;
    let (node, former_cluster, ledger) = (promotion.node, promotion.former, promotion.ledger.clone());
    if live_status.is_none() {
        let others = ledger
            .roster()
            .filter(|(other, member)| *other != node && !member.removed);
        ensure_members_down(others.map(|(_, member)| member.address.clone()).collect(), args.force).await?;
    }
    // Record any missing data as a loss, for officers to review in the new cluster.
    losses::store(&promotion.staging_dir(), Vec::from_iter(missing_data.map(Lost::change)))
        .map_err(|error| to_failure(&error.into()))?;
    let chown_result = Owner::for_path(&data_dir.join("raft"))
        .map(|owner| owner.chown_root_files(&promotion.staging_dir()))
        .transpose();
    chown_result
        .and_then(|_| promotion.commit())
        .map_err(|error| to_failure(&error))?;

    let timeout = global.timeout.max(READY_TIMEOUT);
    if live_status.is_some()
        && tokio::time::timeout(timeout, wait_until_ready(&address, cluster))
            .await
            .is_err()
    {
        let message = format!(
            "{node} was promoted to cluster {cluster}, but is not ready after {} s",
            timeout.as_secs()
        );
        return Err(
            Failure::new(Exit::Unreachable, message).with_hint("check its log, then run `portcullis recovery show`")
        );
    }
    let steps = next_steps(&ledger, live_status.is_some());
    let (size, until_ms) = (ledger.log().size(), ledger.now().0);
    output.print_document(
        || {
            json!({
                "cluster_id": cluster.to_string(), "former_cluster_id": former_cluster.to_string(), "node": node.0,
                "log_size": size, "restored_until_ms": until_ms, "serving": live_status.is_some(), "next": steps,
            })
        },
        |layout| {
            let facts = layout.key_values(&[
                ("promoted", format!("{node} at {address}")),
                ("cluster", format!("{cluster}, frozen")),
                ("supersedes", former_cluster.to_string()),
                (
                    "log",
                    format!(
                        "{size} entries, until {}; later writes are lost",
                        layout.format_time(until_ms)
                    ),
                ),
            ]);
            format!("{facts}\n{}", layout.section("Next", |layout| layout.bullets(&steps)))
        },
    )?;
    Ok(Exit::Ok)
}

fn next_steps(ledger: &Ledger, serving: bool) -> Vec<String> {
    let mut steps = Vec::from_iter((!serving).then(|| "Start the node.".to_owned()));
    steps.extend(ledger.webhooks().iter().map(|(name, _)| {
        format!(
            "Webhook {name} is suspended during the freeze. To deliver holds now: `portcullis webhook replay {name}`."
        )
    }));
    steps.extend(crate::cli::officers::recovery::scan_recovery_steps(ledger));
    let general = [
        "Point gateways, devices and clients at this node, unless they list it already.",
        "Releases are frozen until two officers confirm. Start with `portcullis recovery show`.",
        "Repeat later erasures and role revocations.",
        "`portcullis cluster status` counts the readings and personal records that had not arrived; `cluster import` recovers them.",
        "This node has the only copy: back it up, and add nodes with new IDs (`portcullis pki invite`).",
        "Set the retention rules again, and give `portcullis log key` to the log's witnesses.",
    ];
    steps.extend(general.map(str::to_owned));
    steps
}

/// Checks that a running node can be promoted, based on its own status. If `force` overrides incomplete replication,
/// returns a description of the missing data.
async fn check_promotable(status: &v1::GetStatusResponse, force: bool) -> Result<Option<String>, Failure> {
    let own_id = status.answering_node;
    let Some(lag) = status
        .nodes
        .iter()
        .find(|node| node.id == own_id)
        .and_then(|node| node.standby)
    else {
        return Err(
            Failure::new(Exit::Precondition, format!("node-{own_id} is not a standby"))
                .with_hint("see `portcullis cluster status`; a voter that has lost its quorum needs `cluster recover`"),
        );
    };
    let others = status.nodes.iter().filter(|node| node.id != own_id);
    ensure_members_down(others.map(|node| node.address.clone()).collect(), force).await?;
    let lagging_data = standby::data_behind_log(lag).join(" and ");
    match (!lagging_data.is_empty()).then(|| format!("The standby had not finished copying {lagging_data}")) {
        Some(missing_data) if !force => Err(Failure::new(Exit::Precondition, missing_data).with_hint(
            "promote it with --force, then recover the rest from a backup with `portcullis cluster import`",
        )),
        missing_data => Ok(missing_data),
    }
}

/// Fails if a member at any of these addresses is alive, unless `force` is set.
async fn ensure_members_down(addresses: Vec<String>, force: bool) -> Result<(), Failure> {
    if force {
        return Ok(());
    }
    let probes = addresses
        .into_iter()
        .map(|address| async move { is_alive(&node_status(&address).await).then_some(address) });
    let alive = Vec::from_iter(join_all(probes).await.into_iter().flatten());
    if alive.is_empty() {
        return Ok(());
    }
    let message = format!(
        "The main site still responds at {}, so nothing was changed",
        alive.join(", ")
    );
    Err(Failure::new(Exit::Precondition, message)
        .with_hint("if it has lost its quorum for good, run `portcullis cluster recover` on a surviving node")
        .with_hint("to promote the standby anyway, stop those nodes or add --force"))
}

/// Returns whether a probe shows a live member. A node that rejects our certificate counts as alive; another standby
/// counts only if it can still reach a quorum.
pub(crate) fn is_alive(response: &Result<v1::GetNodeStatusResponse, Status>) -> bool {
    match response {
        Ok(status) => status.has_quorum || status.node.as_ref().is_none_or(|node| node.standby.is_none()),
        Err(status) => {
            matches!(
                status.code(),
                Code::Unauthenticated | Code::PermissionDenied | Code::ResourceExhausted
            ) || portcullis_client::channel::error_chain(status)
                .to_lowercase()
                .contains("certificate")
        }
    }
}

pub(crate) async fn node_status(address: &str) -> Result<v1::GetNodeStatusResponse, Status> {
    call(&channel(address), &v1::GetNodeStatusRequest {}, PROBE_TIMEOUT).await
}

async fn wait_until_ready(address: &str, cluster: ClusterId) {
    let is_ready = |status: v1::GetNodeStatusResponse| {
        status.cluster_id == cluster.to_string() && status.node.is_some_and(|node| node.not_ready.is_empty())
    };
    while !node_status(address).await.is_ok_and(is_ready) {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responding_node_is_alive_unless_standby_without_quorum() {
        let counts_as_alive = |standby: bool, has_quorum| {
            let node = v1::Node {
                standby: standby.then(Default::default),
                ..Default::default()
            };
            is_alive(&Ok(v1::GetNodeStatusResponse {
                node: Some(node),
                has_quorum,
                ..Default::default()
            }))
        };
        assert!(counts_as_alive(false, false) && counts_as_alive(true, true) && !counts_as_alive(true, false));
        assert!(is_alive(&Err(Status::unavailable(
            "received fatal alert: CertificateExpired"
        ))));
        assert!(!is_alive(&Err(Status::unavailable("connection refused"))));
    }
}
