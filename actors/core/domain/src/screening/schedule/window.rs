//! Call-up windows: the time within which a terminal can expect a container's call-up.

use crate::base::codec::canonical;
use crate::base::id::Timestamp;

const MINUTE_MS: u64 = 60_000;
/// Windows start and end on multiples of this time. A call-up may also be expected this far outside before one moves.
const STEP_MS: u64 = 5 * MINUTE_MS;
const WIDTH_MIN_MS: u64 = 30 * MINUTE_MS;
/// A shorter wait gets no window, so a port without a queue logs none.
const WAIT_MIN_MS: u64 = 10 * MINUTE_MS;

/// The time within which a container's call-up is expected. It is no promise and no release.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CallUpWindow {
    /// The start.
    pub from: Timestamp,
    /// The end.
    pub until: Timestamp,
}

canonical!(struct CallUpWindow { from, until });

impl CallUpWindow {
    /// Returns the window that a container should have if its call-up is expected at `expected`, and is possible from
    /// `earliest`. A `published` window stays while it is nearly right. A new one is 30 minutes or a third of the wait wide.
    pub fn revise(published: Option<Self>, earliest: Timestamp, expected: Timestamp) -> Option<Self> {
        let wait_ms = expected.millis_since(earliest);
        match published {
            Some(window) if window.is_near(expected) && earliest < window.until => return published,
            None if wait_ms < WAIT_MIN_MS => return None,
            _ => {}
        }
        let width_ms = WIDTH_MIN_MS.max(round_down(wait_ms / 3));
        let centred_ms = (expected.0 + STEP_MS / 2).saturating_sub(width_ms / 2);
        let from = Timestamp(round_down(centred_ms.max(earliest.0)));
        let until = from.plus_millis(width_ms);
        Some(Self { from, until })
    }

    fn is_near(self, at: Timestamp) -> bool {
        self.from.millis_since(at).max(at.millis_since(self.until)) <= STEP_MS
    }
}

fn round_down(ms: u64) -> u64 {
    ms - ms % STEP_MS
}
