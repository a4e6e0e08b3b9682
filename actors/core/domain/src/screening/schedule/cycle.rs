//! Measures a lane's cycle: the time from one call-up to the next while the lane is busy.

use crate::base::codec::canonical;
use crate::base::id::Timestamp;

/// The number of cycles in the moving average. Enough that one absent truck changes it by about a tenth.
const AVERAGED_CYCLES: u64 = 32;
/// A cycle counts as at most this multiple of the mean. A longer one is an outage, which says nothing about the rate.
const OUTAGE_FACTOR: u64 = 10;

/// A moving average of a lane's cycle. Unlike the duration of a pass, it includes the drive to the lane, the barrier,
/// and the time lost to absent trucks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct CycleMeter {
    mean_ms: u64,
    cycles: u64,
    /// The latest call-up, if the lane was busy then.
    busy_since: Option<Timestamp>,
}

canonical!(struct CycleMeter { mean_ms, cycles, busy_since });

impl CycleMeter {
    /// Records a call-up that came as soon as the previous container started its pass.
    pub fn record_busy_call_up(&mut self, now: Timestamp) {
        let Some(previous) = self.busy_since.replace(now) else {
            return;
        };
        let longest_ms = match self.cycles {
            0 => u64::from(u32::MAX),
            _ => self.mean_ms.max(1000) * OUTAGE_FACTOR,
        };
        self.cycles = AVERAGED_CYCLES.min(self.cycles + 1);
        self.mean_ms = (self.mean_ms * (self.cycles - 1) + now.millis_since(previous).min(longest_ms)) / self.cycles;
    }

    /// Records that the lane had no container to call up, so the current cycle does not count.
    pub fn record_idle(&mut self) {
        self.busy_since = None;
    }

    /// Returns the time since the latest call-up of the busy lane, or 0 if it was not busy.
    pub fn running_cycle_ms(&self, now: Timestamp) -> u64 {
        self.busy_since.map_or(0, |since| now.millis_since(since))
    }

    /// Returns the mean cycle in seconds, once enough cycles are measured to publish times that depend on it.
    pub fn settled_mean_s(&self) -> Option<u32> {
        self.mean_s().filter(|_| self.cycles >= AVERAGED_CYCLES / 4)
    }

    /// Returns the mean cycle in seconds, or `None` before the first cycle.
    pub fn mean_s(&self) -> Option<u32> {
        let mean_s = u32::try_from((self.mean_ms + 500) / 1000).unwrap_or(u32::MAX);
        (self.cycles > 0).then_some(mean_s.max(1))
    }
}
