//! Derives a run from a seed: cluster size, timing, port workload and fault schedule.

use std::time::Duration;

use portcullis_chaos::port::PortOptions;
use portcullis_config::NodeConfig;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::fault_kind::Kind;

/// Faults are scheduled in pairs. The two faults of a pair may overlap.
const FAULT_PAIRS: u32 = 3;
/// Seeds divisible by this scan only selected containers instead of all.
const SELECTIVE_EVERY: u64 = 3;
/// Seeds divisible by this also have a watch list.
const WATCH_LIST_EVERY: u64 = 2 * SELECTIVE_EVERY;
/// Seeds divisible by this also have image analysts.
const IMAGE_REVIEW_EVERY: u64 = 5 * SELECTIVE_EVERY;
/// Seeds divisible by this also lose personal data stores.
const STORE_LOST_EVERY: u64 = 2;
/// Seeds divisible by this have a lane with standalone scanners, which deliver files instead of streaming readings.
const INSTALLED_LANE_EVERY: u64 = 7;
/// Seeds divisible by this let a scan stop early once its evidence is sufficient.
const EARLY_STOPS_EVERY: u64 = 11;
/// Every nth seed, starting at 1, rolls out candidate policies.
const ROLLOUTS_EVERY: u64 = 4;
/// Every nth seed, starting at 3, also has a bandwidth limit.
const LOW_BANDWIDTH_EVERY: u64 = 5;

/// A scheduled fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Planned {
    /// Zero-based index within the run.
    pub(crate) number: u32,
    pub(crate) kind: Kind,
    /// Start time, relative to when the cluster first served requests.
    pub(crate) at: Duration,
    /// Duration of the fault.
    pub(crate) lasts: Duration,
    /// Seed for the fault's random choices.
    pub(crate) draw: u64,
}

/// The parameters of one run.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Plan {
    /// The seed from which all other fields are derived.
    pub(crate) seed: u64,
    /// Initial number of nodes.
    pub(crate) nodes: u64,
    /// Seconds on the port's clock per simulated second.
    pub(crate) speed: f64,
    /// Maximum message latency.
    pub(crate) latency: Duration,
    /// Whether hosts run in random order at each step.
    pub(crate) shuffled: bool,
    /// A snapshot is taken after this many Raft entries.
    pub(crate) snapshot_every: u64,
    /// Maximum number of pending commands per node.
    pub(crate) proposals: usize,
    /// How long a node waits for a command's outcome.
    pub(crate) call: Duration,
    /// The workload of the simulated port.
    pub(crate) port: PortOptions,
    /// Scheduled faults, ordered by number.
    pub(crate) faults: Vec<Planned>,
}

impl Plan {
    pub(crate) fn from_seed(seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        rng.set_stream(7);
        let nodes = if rng.random_ratio(1, 6) { 5 } else { 3 };
        let mut port = PortOptions::from_seed(seed);
        port.lanes = port.lanes.min(4);
        let scheduled_separately = [Kind::StoreLost, Kind::LowBandwidth];
        let kinds = Vec::from_iter(
            Kind::ALL
                .iter()
                .copied()
                .filter(|kind| !scheduled_separately.contains(kind)),
        );
        let mut faults = Vec::new();
        let mut at = Duration::from_millis(rng.random_range(500..3000));
        for _ in 0..FAULT_PAIRS {
            let mut end = at;
            for is_second in [false, true] {
                let kind = *kinds.choose(&mut rng).unwrap_or(&Kind::KillLeader);
                let start = match is_second {
                    false => at,
                    true => at + Duration::from_millis(rng.random_range(0..2500)),
                };
                let lasts = Duration::from_millis(rng.random_range(300..5000));
                end = end.max(start + lasts);
                faults.push(Planned {
                    number: faults.len() as u32,
                    kind,
                    at: start,
                    lasts,
                    draw: rng.random(),
                });
            }
            at = end + Duration::from_millis(rng.random_range(200..3000));
        }
        let mut plan = Self {
            seed,
            nodes,
            speed: *[60.0, 120.0, 240.0].choose(&mut rng).unwrap_or(&60.0),
            latency: Duration::from_micros(*[1_000, 3_000, 8_000].choose(&mut rng).unwrap_or(&1_000)),
            shuffled: rng.random_ratio(3, 4),
            snapshot_every: *[50, 200, 1000].choose(&mut rng).unwrap_or(&200),
            proposals: *[16, 256, 1024].choose(&mut rng).unwrap_or(&256),
            call: Duration::from_secs(*[1, 2, 5].choose(&mut rng).unwrap_or(&5)),
            port,
            faults,
        };
        plan.port.selective = seed.is_multiple_of(SELECTIVE_EVERY);
        plan.port.watch_list = seed.is_multiple_of(WATCH_LIST_EVERY);
        plan.port.image_review = seed.is_multiple_of(IMAGE_REVIEW_EVERY);
        plan.port.rollouts = seed % ROLLOUTS_EVERY == 1;
        plan.port.early_stops = seed.is_multiple_of(EARLY_STOPS_EVERY);
        plan.port.archive = rng.random_ratio(1, 2);
        if plan.port.archive {
            // Run fast, because readings are archived or deleted no sooner than an hour after their container has left.
            plan.speed = 240.0;
        }
        // A store can be deleted only while the other nodes have all data, so an attempt may be skipped. Schedule as
        // many attempts as there are fault pairs.
        for _ in (0..FAULT_PAIRS).filter(|_| seed.is_multiple_of(STORE_LOST_EVERY)) {
            plan.faults.push(Planned {
                number: plan.faults.len() as u32,
                kind: Kind::StoreLost,
                at: at.mul_f64(rng.random()),
                lasts: Duration::from_millis(300),
                draw: rng.random(),
            });
        }
        if seed % LOW_BANDWIDTH_EVERY == 3 {
            plan.faults.push(Planned {
                number: plan.faults.len() as u32,
                kind: Kind::LowBandwidth,
                at: (at / 2).mul_f64(rng.random()),
                lasts: at / 3,
                draw: rng.random(),
            });
        }
        plan
    }

    pub(crate) fn has_installed_lane(&self) -> bool {
        self.seed.is_multiple_of(INSTALLED_LANE_EVERY)
    }

    /// Returns whether the run ends with a restore. With image analysts, ending the freeze would take their verdicts.
    pub(crate) fn ends_with_restore(&self) -> bool {
        self.port.selective && !self.port.image_review
    }

    /// Applies the plan's timeouts and limits to a node's configuration.
    pub(crate) fn apply_to(&self, config: &mut NodeConfig) {
        config.raft.heartbeat = Duration::from_millis(60);
        config.raft.election_min = Duration::from_millis(250);
        config.raft.election_max = Duration::from_millis(400);
        config.raft.snapshot_every = self.snapshot_every;
        config.liveness.beat = Duration::from_millis(200);
        config.liveness.suspect = Duration::from_millis(800);
        config.liveness.suspend = Duration::from_millis(1500);
        config.liveness.down = Duration::from_millis(2500);
        config.limits.proposals = self.proposals;
        config.limits.call = self.call;
    }
}
