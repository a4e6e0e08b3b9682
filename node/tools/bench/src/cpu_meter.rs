//! Measures the CPU time used during one benchmark round.

use std::time::Duration;

use super::cpu::current_process_time;
use super::report::Round;
use super::tally::Tally;

/// The CPU time of the servers and of the load generator at the start of a round.
pub(super) struct CpuMeter {
    servers: Option<Duration>,
    load_generator: Option<Duration>,
}

impl CpuMeter {
    /// Starts measuring. `server_cpu` is the servers' CPU time so far.
    pub(super) fn start(server_cpu: Option<Duration>) -> Self {
        Self {
            servers: server_cpu,
            load_generator: current_process_time(),
        }
    }

    /// Returns the round's result with the CPU time per command. Both the CPU time and `commands` include the warm-up.
    pub(super) fn finish(self, tally: Tally, commands: u64, server_cpu: Option<Duration>) -> Round {
        let us_per_command = |before: Option<Duration>, after: Option<Duration>| {
            Some(after?.checked_sub(before?)?.as_secs_f64() * 1e6 / commands.max(1) as f64)
        };
        Round {
            tally,
            server_cpu_us: us_per_command(self.servers, server_cpu),
            load_cpu_us: us_per_command(self.load_generator, current_process_time()),
        }
    }
}
