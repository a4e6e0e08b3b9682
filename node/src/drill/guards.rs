//! Safety guards that abort a drill early.

use std::time::Duration;

use futures::future::select_all;
use portcullis_config::DrillFile;
use portcullis_proto::v1;
use tokio::time::{Instant, sleep};

use super::faults::FaultInjector;
use super::log::{LogReader, check_invariants};
use super::members::Member;
use super::probe_writes::ProbeWriters;

const POLL_INTERVAL: Duration = Duration::from_millis(250);
/// A node that is unresponsive for this long is considered down.
const NODE_DOWN_TIMEOUT: Duration = Duration::from_secs(3);
pub(super) const STOPPED_BY_USER: &str = "a user stopped it";

/// Waits until a guard trips, and returns the reason.
pub(super) async fn wait_for_abort(drill: &DrillFile, injector: &FaultInjector<'_>, writers: &ProbeWriters) -> String {
    let nodes = injector
        .members
        .0
        .iter()
        .map(|member| Box::pin(watch_node(member, injector)));
    tokio::select! {
        reason = watch_availability(drill, writers) => reason,
        reason = watch_log(injector, writers) => reason,
        (reason, ..) = select_all(nodes) => reason,
    }
}

/// Trips if no probe write is acknowledged for too long, or if the cluster refuses probe writes.
async fn watch_availability(drill: &DrillFile, writers: &ProbeWriters) -> String {
    let allowed_outage = Duration::from_millis(drill.holds.silent_at_most_ms.into());
    let grace_period = Duration::from_secs(drill.guards.patience_s.into());
    let limit = allowed_outage + grace_period;
    while writers.time_since_last_ack() < limit {
        if let Some(reason) = &writers.results().last_refusal {
            return format!("the cluster refuses further probe writes: {reason}");
        }
        sleep(POLL_INTERVAL).await;
    }
    format!("nothing was acknowledged for {:.1} s", limit.as_secs_f64())
}

/// Trips if an invariant is violated, or if a container leaves without a release. Dealing with such a container takes
/// priority over the drill.
async fn watch_log(injector: &FaultInjector<'_>, writers: &ProbeWriters) -> String {
    let mut log = LogReader::from_entry(injector.drill_entry);
    let request = v1::GetHeadRequest {
        consistency: v1::Consistency::Local.into(),
    };
    loop {
        for member in &injector.members.0 {
            sleep(POLL_INTERVAL).await;
            if let Ok(head) = member.call(&request).await {
                // On an error, the remaining entries are read from the next node.
                let _ = log.read(member, head.size).await;
            }
            let mut checks = check_invariants(
                std::slice::from_ref(&log),
                &writers.results(),
                Some(&injector.coordinator.barrier_orders()),
            );
            checks.extend(injector.devices().map(|device| device.releases));
            if let Some(check) = checks.iter().find(|check| !check.passed) {
                return check.failure_message();
            }
            if let Some(container) = &log.left_unreleased {
                return format!("{container} has left the port without a release");
            }
        }
    }
}

/// Trips if a user stops the drill through this node, or if the node goes down independently of the drill. With a node
/// already down, an injected fault could cost the cluster its quorum.
async fn watch_node(member: &Member, injector: &FaultInjector<'_>) -> String {
    let mut unreachable_since = None;
    loop {
        match member.drill_state().await {
            Ok(state) if state.stopped => return STOPPED_BY_USER.to_owned(),
            Err(_) if !injector.has_taken_down(member.id) => {
                if unreachable_since.get_or_insert_with(Instant::now).elapsed() > NODE_DOWN_TIMEOUT {
                    return format!(
                        "node-{} does not respond, although the drill did not affect it",
                        member.id
                    );
                }
            }
            _ => unreachable_since = None,
        }
        sleep(POLL_INTERVAL).await;
    }
}
