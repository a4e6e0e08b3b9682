//! Allocates images to the analysts on duty, and reclaims images that an analyst did not review in time. The ledger
//! computes the plan for both.

use std::time::Duration;

use portcullis_consensus::Consensus;
use portcullis_domain::access::{Name, Role};
use portcullis_domain::command::{AllocationCommand, ClusterCommand, CommandBody};
use portcullis_domain::image_review::Duty;
use portcullis_ledger::{Ledger, Scope};
use tokio_util::sync::CancellationToken;

use crate::actor_ports::command_without_timestamp;
use crate::clock::PortTime;
use crate::tasks::while_leader;

/// The poll interval, which bounds how long a new image waits while an analyst is idle. Submitting a verdict triggers
/// allocation immediately.
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const PROPOSAL_TIMEOUT: Duration = Duration::from_secs(2);

/// Allocates images whenever this node is the leader, until `stop` is cancelled.
pub(crate) async fn watch(consensus: Consensus, port_time: PortTime, stop: CancellationToken) {
    let (consensus, port_time) = (&consensus, &port_time);
    while_leader(
        consensus.node(),
        consensus.leadership(),
        &stop,
        |term_ended| async move {
            while tokio::time::timeout(POLL_INTERVAL, term_ended.cancelled())
                .await
                .is_err()
            {
                allocate(consensus, port_time).await;
            }
        },
    )
    .await;
}

/// Proposes pending allocation changes. Safe to call on any node, because the ledger refuses a stale plan.
pub(crate) async fn allocate(consensus: &Consensus, port_time: &PortTime) {
    let plan = consensus.with_ledger(|ledger| {
        // Without TLS, the principal does not parse as a `Name` and has no roles that could be revoked.
        let revoked = ledger.analysts_on_duty().filter(|(analyst, duty)| {
            let name = analyst.as_str().parse::<Name>();
            name.is_ok_and(|name| !has_role_for_duty(ledger, &name, Role::ImageAnalyst, Some(duty)))
        });
        let revoked = revoked.map(|(analyst, _)| AllocationCommand::Revoke(analyst.clone()));
        let mut plan = Vec::from_iter(revoked.map(ClusterCommand::Allocation));
        if ledger.open_reviews().next().is_some() {
            plan.extend(ledger.plan_allocation(port_time.now().max(ledger.now()), rand::random()));
        }
        plan
    });
    let command = |planned| command_without_timestamp(CommandBody::Cluster(planned), String::new());
    let commands = Vec::from_iter(plan.into_iter().map(command));
    if commands.is_empty() {
        return;
    }
    let results = consensus.propose_within(commands, PROPOSAL_TIMEOUT).await;
    if let Some(error) = results.into_iter().find_map(Result::err) {
        tracing::debug!(%error, "retrying the allocation of images");
    }
}

/// Returns whether `name` has `role` at every terminal that the analyst's `duty` (shift) covers, or port-wide if no
/// terminals are given.
pub(crate) fn has_role_for_duty(ledger: &Ledger, name: &Name, role: Role, duty: Option<&Duty>) -> bool {
    let has_role = |scope| ledger.grant_for(name, &[role], Some(&scope)).is_some();
    match duty.filter(|duty| !duty.terminals.is_empty()) {
        Some(duty) => duty.terminals.iter().cloned().map(Scope::Terminal).all(has_role),
        None => has_role(Scope::Port),
    }
}
