//! The first administrator, and the way back in when the last one is lost: whom a node's file names gets the role, once for each time that
//! the file names somebody else. Whoever can write that file has the node's key as well; the log keeps the trace.

use std::time::Duration;

use portcullis_consensus::{Consensus, Consistency};
use portcullis_domain::access::{Grant, Name, Role};
use portcullis_domain::command::ExternalBody;
use portcullis_domain::id::NodeId;
use portcullis_domain::outcome::Outcome;
use portcullis_domain::version::Rule;
use tokio_util::sync::CancellationToken;

use crate::applied_config::{Taken, configured};
use crate::platform::Platform;

/// Before it is tried again.
const AGAIN: Duration = Duration::from_secs(1);
/// How long a view of everything that was committed may take.
const UP_TO_DATE: Duration = Duration::from_secs(5);

/// Gives the role to whom this node's file names, unless it has done so for this name, or until `stop`.
pub async fn grant_first_administrator(
    name: Name,
    node: NodeId,
    data_dir: std::path::PathBuf,
    consensus: Consensus,
    platform: Platform,
    stop: CancellationToken,
) {
    let taken = Taken::new(&data_dir, "administrator", &platform);
    let grant = async {
        if taken.read().await.is_some_and(|before| before == name.to_string()) {
            return;
        }
        while !propose(&consensus, node, &name).await {
            tokio::time::sleep(AGAIN).await;
        }
        tracing::warn!(%name, "granted the administrator role as configured in access.administrator");
        taken.write(&name.to_string()).await;
    };
    tokio::select! {
        () = grant => {}
        () = stop.cancelled() => {}
    }
}

/// False if it has to be asked again.
async fn propose(consensus: &Consensus, node: NodeId, name: &Name) -> bool {
    let Ok(view) = consensus.read_within(Consistency::Quorum, UP_TO_DATE).await else {
        return false;
    };
    // A restored ledger has its version before it has its cluster, and refuses writes until then.
    if view.ledger.cluster().is_none() || !view.ledger.holds(Rule::AccessIsGranted) {
        return false;
    }
    let grant = ExternalBody::GrantRole {
        grant: Grant {
            name: name.clone(),
            role: Role::Administrator,
            terminal: None,
        },
        reason: format!("named in the file of {node}"),
    };
    let request = format!("administrator-{node}-{}", view.ledger.number().0);
    let Some(command) = configured(request, Some(format!("{node}.access.administrator")), grant) else {
        return true;
    };
    match consensus.propose(vec![command]).await.pop() {
        Some(Ok(Outcome::Applied(_))) => true,
        Some(Ok(Outcome::Refused(refusal))) => {
            tracing::error!(%refusal, "cannot grant the role to the configured administrator");
            true
        }
        _ => false,
    }
}
