//! The processor time of one round of a measurement.

use std::time::Duration;

use super::cpu::own;
use super::report::Round;
use super::tally::Tally;

/// Processor time before a part of a measurement.
pub(super) struct CpuMeter {
    servers: Option<Duration>,
    load: Option<Duration>,
}

impl CpuMeter {
    /// Begins, with what the servers have used so far.
    pub(super) fn start(servers: Option<Duration>) -> Self {
        Self { servers, load: own() }
    }

    /// The part, with the processor time for each of `commands`, warming up included on both sides of the division.
    pub(super) fn part(self, tally: Tally, commands: u64, servers: Option<Duration>) -> Round {
        let each = |before: Option<Duration>, after: Option<Duration>| {
            Some(after?.checked_sub(before?)?.as_secs_f64() * 1e6 / commands.max(1) as f64)
        };
        Round {
            tally,
            server_cpu_us: each(self.servers, servers),
            load_cpu_us: each(self.load, own()),
        }
    }
}
