//! Waiting for a condition, with a deadline: nothing is slept for to be right.

use std::time::{Duration, Instant};

use portcullis_domain::backoff::Backoff;
use portcullis_test_support::take_cluster_slot;

/// Nothing that is waited for may take longer, also on a machine that does other things.
pub(crate) const DEADLINE: Duration = Duration::from_secs(40);
const POLL: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(320));

/// Probes until there is a value. The error of the last probe says why there was none.
pub(crate) async fn eventually<T>(what: &str, mut probe: impl AsyncFnMut() -> Result<T, String>) -> T {
    // The probe may start a process, and the wait for its slot must not count against the deadline.
    take_cluster_slot();
    let end = Instant::now() + DEADLINE;
    // Backs off, because most probes start a process, which takes the CPU from the nodes that are waited for.
    let mut backoff = POLL;
    loop {
        match probe().await {
            Ok(value) => return value,
            Err(why) if Instant::now() > end => panic!("{what}: not within {DEADLINE:?}: {why}"),
            Err(_) => tokio::time::sleep(backoff.next_delay()).await,
        }
    }
}
