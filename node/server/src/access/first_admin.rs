//! Bootstraps the first administrator, and recovers access when the last one is lost. The name in a node's
//! configuration file is granted the role, once each time that name changes. This is safe, because anyone who can write
//! that file already has the node's private key. The decision log records the grant.
//!
//! A node that has no record of an earlier name, such as a new one, cannot tell a change from an outdated file. It
//! never grants a role that was revoked.

use std::time::Duration;

use portcullis_consensus::{Consensus, Consistency};
use portcullis_domain::access::{Grant, Name, Role};
use portcullis_domain::codec::{from_bytes, to_bytes};
use portcullis_domain::command::ExternalBody;
use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::id::NodeId;
use portcullis_domain::outcome::Outcome;
use tokio_util::sync::CancellationToken;

use crate::applied_config::{AppliedSetting, config_command};
use crate::platform::Platform;

/// The delay before a retry.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// The timeout of a quorum read.
const QUORUM_READ_TIMEOUT: Duration = Duration::from_secs(5);
const ENTRIES_PER_READ: usize = 4096;

/// Grants the role to the configured name, unless this node already did so for that name. Retries until `stop`.
pub async fn grant_first_administrator(
    name: Name,
    node: NodeId,
    data_dir: std::path::PathBuf,
    consensus: Consensus,
    platform: Platform,
    stop: CancellationToken,
) {
    let applied = AppliedSetting::new(&data_dir, "administrator", &platform);
    let grant = async {
        let before = applied.read().await;
        if before == Some(name.to_string()) {
            return;
        }
        while !propose_grant(&consensus, node, &name, before.is_some()).await {
            tokio::time::sleep(RETRY_DELAY).await;
        }
        applied.write(&name.to_string()).await;
    };
    tokio::select! {
        () = grant => {}
        () = stop.cancelled() => {}
    }
}

/// Returns false if the proposal must be retried.
async fn propose_grant(consensus: &Consensus, node: NodeId, name: &Name, is_changed_setting: bool) -> bool {
    let Ok(view) = consensus.read_within(Consistency::Quorum, QUORUM_READ_TIMEOUT).await else {
        return false;
    };
    // A restored ledger also refuses writes until it gets its new cluster ID.
    if view.ledger.cluster().is_none() {
        return false;
    }
    let grant = Grant {
        name: name.clone(),
        role: Role::Administrator,
        terminal: None,
    };
    // A needless proposal could arrive after a revocation.
    if view.ledger.grants().any(|(existing, _)| *existing == grant) {
        return true;
    }
    // The last administrator cannot be revoked, so a cluster without one has revoked none.
    if !is_changed_setting && view.ledger.administrator_count() > 0 {
        match was_revoked(consensus, &grant, view.log_size).await {
            Some(false) => {}
            Some(true) => {
                tracing::info!(%name, "the role of access.administrator was revoked, so it is not granted again");
                return true;
            }
            None => return false,
        }
    }
    let grant = ExternalBody::GrantRole {
        grant,
        reason: format!("named in the file of {node}"),
    };
    let request = format!("administrator-{node}-{}", view.ledger.last_command_no().0);
    let Some(command) = config_command(request, Some(format!("{node}.access.administrator")), grant) else {
        return true;
    };
    match consensus.propose(vec![command]).await.pop() {
        Some(Ok(Outcome::Applied(_))) => {
            tracing::info!(%name, "granted the administrator role as configured in access.administrator");
            true
        }
        Some(Ok(Outcome::Refused(refusal))) => {
            tracing::error!(%refusal, "cannot grant the role to the configured administrator");
            true
        }
        _ => false,
    }
}

/// Searches the decision log for a revocation of `grant`. Returns `None` while a part of the log cannot be read.
async fn was_revoked(consensus: &Consensus, grant: &Grant, log_size: u64) -> Option<bool> {
    let (name, mut next) = (to_bytes(&grant.name), 0);
    while next < log_size {
        let entries = consensus.entries(next, ENTRIES_PER_READ).await.ok()?;
        next = entries.last()?.0 + 1;
        for (_, leaf) in &entries {
            // Few entries have the name, and only those are decoded.
            if leaf.windows(name.len()).any(|bytes| bytes == name)
                && let Event::RoleRevoked { grant: revoked, .. } = from_bytes::<Leaf>(leaf).ok()?.event
                && revoked.covers(grant)
            {
                return Some(true);
            }
        }
        tokio::task::yield_now().await;
    }
    Some(false)
}
