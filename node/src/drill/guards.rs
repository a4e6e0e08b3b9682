//! Safety guards that abort a drill early.

use std::time::Duration;

use futures::future::select_all;
use portcullis_config::DrillFile;
use portcullis_proto::v1;
use tokio::time::{Instant, sleep};

use super::faults::Faults;
use super::log::{Log, promises};
use super::members::Member;
use super::probe_writes::Writers;

const LOOK: Duration = Duration::from_millis(250);
/// A node that is unresponsive for this long is considered down.
const MISSING_AFTER: Duration = Duration::from_secs(3);
pub(super) const STOPPED: &str = "a user stopped it";

/// Waits until a guard trips, and returns the reason.
pub(super) async fn broken(drill: &DrillFile, faults: &Faults<'_>, writers: &Writers) -> String {
    let nodes = faults.members.0.iter().map(|member| Box::pin(node(member, faults)));
    tokio::select! {
        why = silence(drill, writers) => why,
        why = log(faults, writers) => why,
        (why, ..) = select_all(nodes) => why,
    }
}

/// Trips if no probe write is acknowledged for too long, or if the cluster refuses probe writes.
async fn silence(drill: &DrillFile, writers: &Writers) -> String {
    let most = Duration::from_millis(drill.holds.silent_at_most_ms.into())
        + Duration::from_secs(drill.guards.patience_s.into());
    while writers.silent_for() < most {
        if let Some(why) = &writers.probes().refusal {
            return format!("the cluster refuses further probe writes: {why}");
        }
        sleep(LOOK).await;
    }
    format!("nothing was acknowledged for {:.1} s", most.as_secs_f64())
}

/// Trips if an invariant is violated, or if a container leaves without a release, which is more urgent than the drill.
async fn log(faults: &Faults<'_>, writers: &Writers) -> String {
    let mut log = Log::from_entry(faults.drill);
    let request = v1::GetHeadRequest {
        consistency: v1::Consistency::Local.into(),
    };
    loop {
        for member in &faults.members.0 {
            sleep(LOOK).await;
            if let Ok(head) = member.ask(&request).await {
                // On an error, the remaining entries are read from the next node.
                let _ = log.read(member, head.size).await;
            }
            let checks = promises(
                std::slice::from_ref(&log),
                &writers.probes(),
                Some(&faults.scene.barrier_orders()),
            );
            if let Some(check) = checks.iter().find(|check| !check.held) {
                return check.complaint();
            }
            if let Some(container) = &log.left_unreleased {
                return format!("{container} has left the port without a release");
            }
        }
    }
}

/// Trips if a user stops the drill through this node, or if the node goes down independently of the drill, which uses
/// up the cluster's fault tolerance.
async fn node(member: &Member, faults: &Faults<'_>) -> String {
    let mut missed = None;
    loop {
        match member.drill().await {
            Ok(known) if known.stopped => return STOPPED.to_owned(),
            Err(_) if !faults.hurts(member.id) => {
                if missed.get_or_insert_with(Instant::now).elapsed() > MISSING_AFTER {
                    return format!(
                        "node-{} does not respond, although the drill did not affect it",
                        member.id
                    );
                }
            }
            _ => missed = None,
        }
        sleep(LOOK).await;
    }
}
