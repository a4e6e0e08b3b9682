//! Polling with a deadline, so that tests never depend on fixed sleeps.

use std::time::{Duration, Instant};

use portcullis_domain::backoff::Backoff;
use portcullis_test_support::take_cluster_slot;
use serde_json::Value;

use super::CommandOutput;

/// The longest wait for any condition, chosen to be enough on a busy machine.
pub(crate) const DEADLINE: Duration = Duration::from_secs(40);
const POLL_BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(320));

/// Polls `probe` until it returns `Ok`. After `DEADLINE`, panics with the last error.
pub(crate) async fn eventually<T>(description: &str, mut probe: impl AsyncFnMut() -> Result<T, String>) -> T {
    // The probe may start a process, which needs one of the slots that limit how many tests run clusters at once. Take
    // the slot first, so that waiting for it does not count against the deadline.
    take_cluster_slot();
    let end = Instant::now() + DEADLINE;
    // Back off, because most probes start a process that competes with the nodes for CPU.
    let mut backoff = POLL_BACKOFF;
    loop {
        match probe().await {
            Ok(value) => return value,
            Err(error) if Instant::now() > end => panic!("{description}: not within {DEADLINE:?}: {error}"),
            Err(_) => tokio::time::sleep(backoff.next_delay()).await,
        }
    }
}

/// Repeats `status`, which runs `cluster status`, until the cluster is healthy, and returns that status. A single call
/// may report a node that is briefly behind, above all after a start or a change of members.
pub(crate) async fn healthy_status(mut status: impl AsyncFnMut() -> CommandOutput) -> Value {
    eventually("the cluster is healthy", async || {
        let output = status().await;
        match output.code {
            Some(0) => Ok(output.json()),
            _ => Err(format!("{output:?}")),
        }
    })
    .await
}
