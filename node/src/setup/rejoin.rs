//! Returns a machine that has lost its data to its cluster. Node ids are never reused, so it retires the old one, and
//! then joins under a new one.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use anyhow::{Context as _, anyhow, ensure};
use portcullis_domain::access::Name;
use portcullis_identity::authority::Authority;

use super::commands::RootShell;
use super::{certificates, configuration, provision};
use crate::installation::{Installation, Settings};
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
            "--rejoin: no quorum responds at {}; start those nodes, or see the guide to disaster recovery if they are lost",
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
    let retired = Box::pin(retire(installation, settings, old_id, settings.listen)).await;
    retired.context("--rejoin")?;
    settings.replaces = Some(old_id);
    installation.save_settings(settings)?;
    certificates::issue_for_new_node(installation, settings, new_id)?;
    print_stderr(format!("Joining as node {new_id}, in place of node {old_id}."));
    Ok(())
}

/// Returns a node id above those of `members` and of every certificate.
pub(super) fn unused_id(authority: &Authority, members: impl Iterator<Item = u64>) -> anyhow::Result<u64> {
    let records = authority.records()?;
    let certified = records
        .iter()
        .filter_map(|record| Some(record.name.parse::<Name>().ok()?.node()?.0));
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
    loop {
        let status = provision::cluster_status(installation, settings).await?;
        let status = status.context("the other nodes have stopped responding; start them, and run it again")?;
        let former = provision::array_items(&status["nodes"])
            .iter()
            .find(|node| node["leaving"] != true && (node["id"] == old_id || node["address"] == address.as_str()));
        let Some(former) = former else {
            return Ok(());
        };
        let id = former["id"].to_string();
        let error = if former["up"] == true {
            anyhow!("node {id} still runs; stop it first")
        } else {
            match shell.run("cluster remove", &[id.as_str()]).await {
                Ok(_) => continue,
                Err(error) => error.context(format!(
                    "node {id} was not retired. If only it had some data, accept that loss with \
                     `portcullis cluster remove {id} --force`, and run this again"
                )),
            }
        };
        if Instant::now() > deadline {
            return Err(error);
        }
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

/// Waits until the node of a machine that joins or rejoins is a voter, or a standby.
pub(super) async fn finish(installation: &Installation, settings: &mut Settings) -> anyhow::Result<()> {
    if !settings.is_joining() {
        return Ok(());
    }
    let id = configuration::node_id(installation).0;
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    while !is_voter(installation, settings, id).await? {
        ensure!(
            Instant::now() < deadline,
            "node {id} is not a voter yet; see its log, and run setup again once it has caught up"
        );
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    (settings.replaces, settings.joining) = (None, false);
    installation.save_settings(settings)
}

async fn is_voter(installation: &Installation, settings: &Settings, id: u64) -> anyhow::Result<bool> {
    let status = provision::cluster_status(installation, settings).await?;
    Ok(status.is_some_and(|status| {
        provision::array_items(&status["nodes"])
            .iter()
            .any(|node| node["id"] == id && (node["voter"] == true || !node["standby"].is_null()))
    }))
}
