//! Returns a machine that has lost its data to its cluster. Node ids are never reused, so it joins under a new id, and
//! then retires the old one.

use std::time::{Duration, Instant};

use anyhow::{Context as _, ensure};
use portcullis_domain::access::Name;

use super::commands::RootShell;
use super::{certificates, configuration, provision};
use crate::installation::{Installation, Settings};
use crate::output::print_stderr;

/// The new node must have copied the log and the personal data before the old one can be retired.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(300);
const RETRY_INTERVAL: Duration = Duration::from_secs(2);

/// Checks that the other nodes have a quorum, and gives this machine the certificate of a new node. `members` are
/// addresses that the settings may lack.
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
    let records = certificates::open_ca(installation)?.records()?;
    let certified = records
        .iter()
        .filter_map(|record| Some(record.name.parse::<Name>().ok()?.node()?.0));
    let listed = provision::array_items(&status["nodes"])
        .iter()
        .filter_map(|node| node["id"].as_u64());
    let new_id = certified.chain(listed).max().unwrap_or(1) + 1;
    // Saved first, so that an interrupted run still retires the old node.
    let old_id = *settings.replaces.get_or_insert(configuration::node_id(installation).0);
    installation.save_settings(settings)?;
    certificates::issue_for_new_node(installation, settings, new_id)?;
    print_stderr(format!("Joining as node {new_id}, in place of node {old_id}."));
    Ok(())
}

/// Retires the node that this machine was before it rejoined, if that is still to be done.
pub(super) async fn finish(installation: &Installation, settings: &mut Settings) -> anyhow::Result<()> {
    let Some(old_id) = settings.replaces else {
        return Ok(());
    };
    let (old, new) = (old_id.to_string(), configuration::node_id(installation).0.to_string());
    let deadline = Instant::now() + CATCH_UP_TIMEOUT;
    while is_member(installation, settings, old_id).await? {
        let shell = RootShell(installation, settings);
        match shell.run("cluster replace", &[&old, "--with", &new]).await {
            Ok(_) => break,
            Err(error) if Instant::now() > deadline => {
                return Err(error.context(format!(
                    "node {old} is still a member; once node {new} has caught up, run setup again"
                )));
            }
            Err(_) => tokio::time::sleep(RETRY_INTERVAL).await,
        }
    }
    settings.replaces = None;
    installation.save_settings(settings)
}

/// A node counts as a member until the cluster says otherwise.
async fn is_member(installation: &Installation, settings: &Settings, id: u64) -> anyhow::Result<bool> {
    let status = provision::cluster_status(installation, settings).await?;
    Ok(status.is_none_or(|status| {
        provision::array_items(&status["nodes"])
            .iter()
            .any(|node| node["id"] == id)
    }))
}
