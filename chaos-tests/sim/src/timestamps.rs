//! Checks the timestamps in the decision log against the true simulated time.

use std::time::Duration;

use portcullis_chaos::invariants::{Evidence, Violation};
use portcullis_config::PortClock;
use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::Leaf;

use crate::machine::EPOCH_MS;

/// How far an entry's timestamp may be ahead of the time it was observed. Covers the tolerated clock skew, an
/// undetected clock jump and asymmetric network delay.
const MAX_AHEAD: Duration = Duration::from_secs(4);
/// How far a timestamp may lag. An entry can wait this long for a quorum.
const MAX_BEHIND: Duration = Duration::from_secs(300);

/// Returns a violation for the first entry whose timestamp is out of bounds.
pub(crate) fn check(evidence: &Evidence, clock: &PortClock) -> Option<Violation> {
    let log = evidence.logs.values().max_by_key(|log| log.len())?;
    let port_time = |at: Duration| clock.port_time(EPOCH_MS + at.as_millis() as u64);
    log.iter().enumerate().find_map(|(entry, leaf)| {
        let leaf: Leaf = from_bytes(leaf).ok()?;
        let (_, observed_at) = evidence.applied.range(entry as u64 + 1..).next()?;
        let out_of_bounds = leaf.at > port_time(*observed_at + MAX_AHEAD)
            || leaf.at < port_time(observed_at.saturating_sub(MAX_BEHIND));
        out_of_bounds.then(|| Violation {
            // The id of the violated invariant.
            promise: "P8",
            what: format!(
                "entry {entry} was applied by {:.3} s, when the port's clock showed {}, but has timestamp {}",
                observed_at.as_secs_f64(),
                port_time(*observed_at).0,
                leaf.at.0
            ),
        })
    })
}
