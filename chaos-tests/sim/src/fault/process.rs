//! Process faults: kills, restarts and power loss.

use std::time::Duration;

use rand::RngExt as _;
use rand::seq::SliceRandom as _;
use rand_chacha::ChaCha8Rng;

use super::{ActiveFault, Kind, random_follower, random_node, serving_nodes};
use crate::world::World;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CrashMode {
    Kill,
    PowerLoss,
}

pub(super) fn begin(
    world: &mut World,
    kind: Kind,
    rng: &mut ChaCha8Rng,
    duration: Duration,
) -> Option<Box<dyn ActiveFault>> {
    let majority = |world: &mut World, rng: &mut ChaCha8Rng| {
        let mut all = serving_nodes(world);
        all.shuffle(rng);
        all.truncate(world.members().len() / 2 + 1);
        all
    };
    let (victims, mode) = match kind {
        Kind::KillLeader => (vec![world.leader()?], CrashMode::Kill),
        Kind::KillFollower | Kind::LongAbsence => (vec![random_follower(world, rng)?], CrashMode::Kill),
        Kind::KillMajority => (majority(world, rng), CrashMode::Kill),
        Kind::KillAll => (serving_nodes(world), CrashMode::Kill),
        Kind::PowerLeader => (vec![world.leader()?], CrashMode::PowerLoss),
        Kind::PowerFollower => (vec![random_follower(world, rng)?], CrashMode::PowerLoss),
        Kind::PowerMajority => (majority(world, rng), CrashMode::PowerLoss),
        Kind::PowerAll => (serving_nodes(world), CrashMode::PowerLoss),
        Kind::RestartStorm => return begin_restart_storm(world, rng),
        Kind::RestartInOrder => return Some(Box::new(GracefulRestart::new(vec![random_node(world, rng)?]))),
        Kind::RollingRestart => return Some(Box::new(GracefulRestart::new(serving_nodes(world)))),
        Kind::DiesAtWrite => return begin_crash_at_write(world, rng),
        Kind::DiesWhileStarting => return begin_crash_during_startup(world, rng),
        _ => return None,
    };
    let min_downtime = match kind {
        // Longer than the cluster waits before it declares a process down.
        Kind::LongAbsence => duration.max(Duration::from_secs(5)),
        _ => Duration::ZERO,
    };
    begin_outage(world, victims, mode, min_downtime)
}

fn crash(world: &mut World, id: u64, mode: CrashMode) -> bool {
    match mode {
        CrashMode::Kill => world.kill(id),
        CrashMode::PowerLoss => world.lose_power(id),
    }
}

/// Crashes nodes and restarts them when the fault is healed.
struct Outage {
    victims: Vec<u64>,
    min_downtime: Duration,
    started_at: Duration,
    crashed: Vec<u64>,
}

fn begin_outage(
    world: &mut World,
    victims: Vec<u64>,
    mode: CrashMode,
    min_downtime: Duration,
) -> Option<Box<dyn ActiveFault>> {
    let mut crashed = Vec::new();
    for id in &victims {
        if crash(world, *id, mode) {
            crashed.push(*id);
        }
        world.slot(*id).restart_blockers += 1;
    }
    Some(Box::new(Outage {
        victims,
        min_downtime,
        started_at: world.now(),
        crashed,
    }))
}

impl ActiveFault for Outage {
    fn end(&mut self, _: &mut World) {}

    fn poll_healed(&mut self, world: &mut World) -> bool {
        if world.now() < self.started_at + self.min_downtime {
            return false;
        }
        for id in self.victims.drain(..) {
            world.slot(id).restart_blockers -= 1;
            if world.slot(id).restart_blockers == 0 {
                world.start(id);
            }
        }
        true
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        (!self.crashed.is_empty()).then(|| format!("ended {:?}", self.crashed))
    }
}

/// Kills and restarts one node repeatedly.
struct RestartStorm {
    victim: u64,
    interval: Duration,
    next_kill_at: Duration,
    kills: u32,
}

fn begin_restart_storm(world: &mut World, rng: &mut ChaCha8Rng) -> Option<Box<dyn ActiveFault>> {
    Some(Box::new(RestartStorm {
        victim: random_node(world, rng)?,
        interval: Duration::from_millis(rng.random_range(20..700)),
        next_kill_at: Duration::ZERO,
        kills: 0,
    }))
}

impl ActiveFault for RestartStorm {
    fn tick(&mut self, world: &mut World, elapsed: Duration) {
        if elapsed >= self.next_kill_at && world.slot(self.victim).restart_blockers == 0 {
            self.next_kill_at = elapsed + self.interval;
            if world.kill(self.victim) {
                self.kills += 1;
            }
            world.start(self.victim);
        }
    }

    fn end(&mut self, _: &mut World) {}

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        (self.kills > 1).then(|| format!("killed {} {} times", self.victim, self.kills))
    }
}

/// Restarts nodes gracefully, one at a time.
struct GracefulRestart {
    remaining: Vec<u64>,
    /// The node that is restarting now, and its start count before the restart.
    restarting: Option<(u64, u64)>,
    restarted: Vec<u64>,
}

impl GracefulRestart {
    fn new(remaining: Vec<u64>) -> Self {
        Self {
            remaining,
            restarting: None,
            restarted: Vec::new(),
        }
    }
}

impl ActiveFault for GracefulRestart {
    fn tick(&mut self, world: &mut World, _: Duration) {
        match self.restarting {
            None => {
                let Some(id) = self.remaining.pop() else { return };
                if world.slot(id).machine.consensus().is_some() {
                    world.slot(id).machine.request_shutdown();
                    self.restarting = Some((id, world.slot(id).machine.start_count()));
                }
            }
            Some((id, starts_before)) => {
                if !world.is_running(id) {
                    world.start(id);
                }
                let slot = world.slot(id);
                if slot.removed || slot.restart_blockers > 0 {
                    self.restarting = None;
                } else if slot.machine.start_count() > starts_before && slot.machine.consensus().is_some() {
                    self.restarted.push(id);
                    self.restarting = None;
                }
            }
        }
    }

    fn end(&mut self, _: &mut World) {
        self.remaining.clear();
    }

    fn poll_healed(&mut self, world: &mut World) -> bool {
        self.tick(world, Duration::ZERO);
        self.restarting.is_none()
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        (!self.restarted.is_empty()).then(|| format!("stopped and started {:?}", self.restarted))
    }
}

/// Cuts a machine's power between two disk calls.
struct CrashAtWrite {
    victim: u64,
    calls_before_crash: u64,
    died: bool,
}

fn begin_crash_at_write(world: &mut World, rng: &mut ChaCha8Rng) -> Option<Box<dyn ActiveFault>> {
    let victim = random_node(world, rng)?;
    let calls_before_crash = rng.random_range(0..60);
    world.slot(victim).machine.disk.die_after(calls_before_crash);
    Some(Box::new(CrashAtWrite {
        victim,
        calls_before_crash,
        died: false,
    }))
}

impl ActiveFault for CrashAtWrite {
    fn tick(&mut self, world: &mut World, _: Duration) {
        if !self.died && world.slot(self.victim).machine.disk.is_dead() {
            self.died = true;
            world.lose_power(self.victim);
            if world.slot(self.victim).restart_blockers == 0 {
                world.start(self.victim);
            }
        }
    }

    fn end(&mut self, world: &mut World) {
        self.tick(world, Duration::ZERO);
        world.slot(self.victim).machine.disk.heal();
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        self.died
            .then(|| format!("node {} died after {} calls", self.victim, self.calls_before_crash))
    }
}

/// Cuts a machine's power again while its node is starting.
struct CrashDuringStartup {
    victim: u64,
    calls_before_crash: u64,
    crashes: u32,
}

fn begin_crash_during_startup(world: &mut World, rng: &mut ChaCha8Rng) -> Option<Box<dyn ActiveFault>> {
    let victim = random_node(world, rng)?;
    let calls_before_crash = rng.random_range(1..30);
    world.lose_power(victim);
    world.slot(victim).machine.disk.die_after(calls_before_crash);
    world.start(victim);
    Some(Box::new(CrashDuringStartup {
        victim,
        calls_before_crash,
        crashes: 0,
    }))
}

impl ActiveFault for CrashDuringStartup {
    fn tick(&mut self, world: &mut World, _: Duration) {
        if self.crashes < 3 && world.slot(self.victim).machine.disk.is_dead() {
            self.crashes += 1;
            world.lose_power(self.victim);
            let calls_until_crash = self.calls_before_crash + u64::from(self.crashes) * 3;
            if self.crashes < 3 {
                world.slot(self.victim).machine.disk.die_after(calls_until_crash);
            }
            if world.slot(self.victim).restart_blockers == 0 {
                world.start(self.victim);
            }
        }
    }

    fn end(&mut self, world: &mut World) {
        self.tick(world, Duration::ZERO);
        let disk = &world.slot(self.victim).machine.disk;
        let dead = disk.is_dead();
        disk.heal();
        if dead {
            world.lose_power(self.victim);
        }
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        (self.crashes > 0).then(|| format!("node {} died {} times while it started", self.victim, self.crashes))
    }
}
