//! The times in the decision log, beside the time at which it really was.

use std::time::Duration;

use portcullis_chaos::invariants::{Evidence, Violation};
use portcullis_config::PortClock;
use portcullis_domain::codec::from_bytes;
use portcullis_domain::event::Leaf;

use crate::machine::EPOCH_MS;

/// No entry is stamped with a time that comes later than this after it was seen: what two clocks that agree may differ by, what one may
/// jump by unnoticed, and what messages that are slow in one direction hide.
const AHEAD: Duration = Duration::from_secs(4);
/// Nor with one that lies further back: an entry may wait so long for a majority.
const BEHIND: Duration = Duration::from_secs(300);

/// Every entry whose time a wrong clock has made; the first one, which says enough.
pub(crate) fn check(evidence: &Evidence, clock: &PortClock) -> Option<Violation> {
    let log = evidence.logs.values().max_by_key(|log| log.len())?;
    let port_time = |at: Duration| clock.port_time(EPOCH_MS + at.as_millis() as u64);
    log.iter().enumerate().find_map(|(entry, leaf)| {
        let leaf: Leaf = from_bytes(leaf).ok()?;
        let (_, seen) = evidence.applied.range(entry as u64 + 1..).next()?;
        let wrong = leaf.at > port_time(*seen + AHEAD) || leaf.at < port_time(seen.saturating_sub(BEHIND));
        wrong.then(|| Violation {
            promise: "P8",
            what: format!(
                "entry {entry} was made by {:.3} s, when the port's clock showed {}, and says {}",
                seen.as_secs_f64(),
                port_time(*seen).0,
                leaf.at.0
            ),
        })
    })
}
