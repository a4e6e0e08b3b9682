//! Stops a drill that another process is running.

use portcullis_domain::drill::DrillVerdict;
use portcullis_wire::context::Context;
use tonic::Code;

use super::members::Members;
use super::run::end_drill;
use crate::client::Cluster;
use crate::failure::{CallKind, Failure};

/// The result of stopping a drill.
pub(crate) struct StopOutcome {
    /// Number of faults that were reverted.
    pub(crate) reverted_faults: u32,
    /// Nodes that did not confirm.
    pub(crate) unconfirmed: Vec<u64>,
    /// Whether the end of the drill was written to the log, or why not.
    pub(crate) log_result: Result<(), String>,
}

/// Reverts the faults on every node and records the drill as aborted.
pub(crate) async fn stop(cluster: &Cluster, context: &Context) -> Result<StopOutcome, Failure> {
    let (members, _) = Members::discover(cluster).await?;
    let (reverted_faults, failures) = members.end_faults(None).await;
    if let Some((_, denied)) = failures
        .iter()
        .find(|(_, status)| status.code() == Code::PermissionDenied)
        .filter(|_| failures.len() == members.0.len())
    {
        return Err(Failure::from_status(denied, CallKind::Read)
            .with_hint("the drill is still running: ask an operator or an administrator to stop it"));
    }
    let unconfirmed: Vec<u64> = failures.into_iter().map(|(node, _)| node).collect();
    let log_result = end_drill(
        &members,
        context,
        None,
        DrillVerdict::Aborted,
        "stopped with `drill stop`",
    )
    .await;
    Ok(StopOutcome {
        reverted_faults,
        unconfirmed,
        log_result,
    })
}
