//! Returns a machine that has lost its data to its cluster. Node ids are never reused, so it retires the old one, and
//! then joins under a new one.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, ensure};
use portcullis_domain::access::Name;
use portcullis_domain::outcome::RefusalReason;
use portcullis_identity::authority::Authority;
use portcullis_server::access::methods::invited_node;
use serde_json::Value;

use super::commands::RootShell;
use super::{certificates, configuration, exchange, provision};
use crate::installation::{Installation, Settings};
use crate::member_keys::MemberKeys;
use crate::output::print_stderr;

/// A node that has just stopped still counts as up for a few seconds.
const RETIRE_TIMEOUT: Duration = Duration::from_secs(30);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(300);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Checks that the other nodes have a quorum, retires this machine's former node, and issues the certificate of a new
/// one. `members` are addresses that the settings may lack.
pub(super) async fn begin(
    installation: &Installation,
    settings: &mut Settings,
    members: &[String],
) -> anyhow::Result<()> {
    settings.peers.retain(|peer| !members.contains(peer));
    settings.peers.extend_from_slice(members);
    ensure!(
        !settings.peers.is_empty(),
        "--rejoin: setup knows of no other node; name one, as in --rejoin 10.0.0.2:7401"
    );
    let status = provision::cluster_status(installation, settings).await?;
    let status = status.filter(|status| status["health"] != "unhealthy");
    let status = status.with_context(|| {
        format!(
            "--rejoin: no quorum responds at {}; start those nodes. If the quorum is lost for good, run \
             `portcullis cluster recover` on a surviving node first, or else restore a backup. After a removal, a recovery \
             or a restore, this machine needs a token from `portcullis setup --invite`",
            settings.peers.join(", ")
        )
    })?;
    let listed = provision::array_items(&status["nodes"])
        .iter()
        .filter_map(|node| node["id"].as_u64());
    let new_id = unused_id(&certificates::open_ca(installation)?, listed)?;
    let old_id = settings
        .replaces
        .unwrap_or_else(|| configuration::node_id(installation).0);
    settings.replaces = Some(old_id);
    installation.save_settings(settings)?;
    // The removal ends the former node's certificates, so the cluster must first list them under the new id.
    certificates::issue_for_new_node(installation, settings, new_id)?;
    certificates::issue_due(installation, settings, &certificates::HOLDERS)?;
    let keys = MemberKeys::load(installation)?.context("--rejoin: this machine is not a full member; use --join")?;
    let exchanged = Box::pin(exchange::exchange(installation, settings, &keys, None)).await;
    exchanged.context("--rejoin: the cluster has not stored this machine's certificates")?;
    let retired = Box::pin(retire(installation, settings, old_id, settings.listen)).await;
    retired.context("--rejoin")?;
    print_stderr(format!("Joining as node {new_id}, in place of node {old_id}."));
    Ok(())
}

/// Returns a node id above those of `members` and of every certificate.
pub(super) fn unused_id(authority: &Authority, members: impl Iterator<Item = u64>) -> anyhow::Result<u64> {
    let records = authority.records()?;
    let certified = records
        .iter()
        .filter_map(|record| record.name.parse::<Name>().ok()?.node().or(invited_node(&record.name)))
        .map(|node| node.0);
    Ok(certified.chain(members).max().unwrap_or(1).saturating_add(1))
}

/// Removes the member with the id `old_id`, and any other at `address`, which the new node needs.
pub(super) async fn retire(
    installation: &Installation,
    settings: &Settings,
    old_id: u64,
    address: SocketAddr,
) -> anyhow::Result<()> {
    let (shell, address) = (RootShell(installation, settings), address.to_string());
    let deadline = Instant::now() + RETIRE_TIMEOUT;
    let mut is_listed = false;
    loop {
        let status = provision::cluster_status(installation, settings).await?;
        let status = status.context("the other nodes have stopped responding; start them, and run it again")?;
        let nodes = provision::array_items(&status["nodes"]);
        is_listed |= nodes.iter().any(|node| node["id"] == old_id);
        let former = nodes
            .iter()
            .find(|node| node["leaving"] != true && (node["id"] == old_id || node["address"] == address.as_str()));
        let id = match former {
            Some(former) => former["id"].to_string(),
            None if is_listed => return Ok(()),
            // A join that was abandoned early has an id and an address in the ledger, but the status omits it.
            None => old_id.to_string(),
        };
        let error = if former.is_some_and(|former| former["up"] == true) {
            anyhow!("node {id} still runs; stop it first")
        } else {
            match shell.run("cluster remove", &[id.as_str()]).await {
                Err(error) if !error.to_string().contains(RefusalReason::UnknownNode.as_str()) => {
                    explain_failed_removal(&id, error)
                }
                _ if former.is_none() => return Ok(()),
                _ => continue,
            }
        };
        if Instant::now() > deadline {
            return Err(error);
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Advises `--force` only for the refusals that it overrides.
fn explain_failed_removal(id: &str, error: anyhow::Error) -> anyhow::Error {
    let reasons = [RefusalReason::ReadingsAtRisk.as_str(), "PERSONAL_DATA_UNAVAILABLE"];
    match reasons.iter().any(|reason| error.to_string().contains(reason)) {
        true => error.context(format!(
            "node {id} was not retired. If only it had some data, accept that loss with \
             `portcullis cluster remove {id} --force`, and run this again"
        )),
        false => error.context(format!("node {id} was not retired")),
    }
}

/// Waits until the node of a machine that joins or rejoins has caught up, and has its vote if one is due.
pub(super) async fn finish(installation: &Installation, settings: &mut Settings) -> anyhow::Result<()> {
    if !settings.is_joining() {
        return Ok(());
    }
    let id = configuration::node_id(installation).0;
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    let has_joined = |status: &Value| {
        let mut nodes = provision::array_items(&status["nodes"]).iter();
        nodes.any(|node| node["id"] == id) && !provision::array_items(&status["joining"]).contains(&id.into())
    };
    let status = loop {
        if let Some(status) = provision::cluster_status(installation, settings)
            .await?
            .filter(has_joined)
        {
            break status;
        }
        ensure!(
            Instant::now() < deadline,
            "node {id} has not caught up yet; see its log, and run setup again once it has"
        );
        tokio::time::sleep(RETRY_INTERVAL).await;
    };
    if let Some(warning) = status["failover_warning"].as_str() {
        print_stderr(format!("Warning: {warning}."));
    }
    (settings.replaces, settings.joining) = (None, false);
    installation.save_settings(settings)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn force_is_advised_only_if_data_is_at_risk() {
        let advises_force = |reason| {
            let error = anyhow!("`portcullis cluster remove` failed: error: refused [{reason}]");
            format!("{:#}", explain_failed_removal("3", error)).contains("remove 3 --force")
        };
        assert!(advises_force("READINGS_AT_RISK") && advises_force("PERSONAL_DATA_UNAVAILABLE"));
        assert!(!advises_force("ROLE_MISSING") && !advises_force("QUORUM_AT_RISK"));
    }
}
