//! Measures the CPU time used during one benchmark round.

use std::time::{Duration, Instant};

use super::catch_up::cpu_time_when_caught_up;
use super::cpu::current_process_time;
use super::report::Round;
use super::system::System;
use super::tally::Tally;

/// The CPU time of the servers and of the load generator at the start of a round.
pub(super) struct CpuMeter {
    servers: Option<Duration>,
    load_generator: Option<Duration>,
}

impl CpuMeter {
    pub(super) fn start(system: &System) -> Self {
        Self {
            servers: system.cpu_time(),
            load_generator: current_process_time(),
        }
    }

    /// Waits until the servers have caught up, and returns the round's result with the CPU time per command. Both the
    /// CPU time and `commands` include the warm-up.
    pub(super) async fn finish(self, system: &mut System, tally: Tally, commands: u64) -> anyhow::Result<Round> {
        let (ended, load_generator) = (Instant::now(), current_process_time());
        let servers = cpu_time_when_caught_up(system).await?;
        let us_per_command = |before: Option<Duration>, after: Option<Duration>| {
            Some(after?.checked_sub(before?)?.as_secs_f64() * 1e6 / commands.max(1) as f64)
        };
        Ok(Round {
            tally,
            server_cpu_us: us_per_command(self.servers, servers),
            load_cpu_us: us_per_command(self.load_generator, load_generator),
            catch_up_s: servers.map(|_| ended.elapsed().as_secs_f64()),
        })
    }
}
