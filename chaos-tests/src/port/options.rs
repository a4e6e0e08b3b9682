//! Configures the size, load and misbehaviour of the port workload.

use std::time::Duration;

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::history::SensorFault;

/// Workload configuration. The defaults give a busy port with moderate misbehaviour.
#[derive(Debug, Clone, PartialEq)]
pub struct PortOptions {
    /// Seed for all random choices.
    pub seed: u64,
    /// Number of fully equipped lanes, numbered from 1.
    pub lanes: u32,
    /// Mean number of containers announced per minute of port time.
    pub per_minute: f64,
    /// Number of distinct containers. After the last, the sequence repeats.
    pub containers: u32,
    /// Timeout for each call, in real time.
    pub call: Duration,
    /// Mean real time between two calls by an officer, reader or gate.
    pub pause: Duration,
    /// Mean real time between two operator actions.
    pub operator_pause: Duration,
    /// Number of read clients. Each makes one call at a time.
    pub readers: u32,
    /// Number of officers. At least two are needed for them to race on a container.
    pub officers: u32,
    /// Number of clients that watch the event stream.
    pub watchers: u32,
    /// Simulates low disk space: the operator sets retention rules that archive or delete readings.
    pub archive: bool,
    /// Enables the selection of containers for controls, as well as holds and examinations. Adds a terminal and an
    /// officer that try to evade these controls. Also adds flawed documents, holds by other agencies and yard events,
    /// which exercise the conditions for a release.
    pub selective: bool,
    /// Adds a watch list. Requires `selective`.
    pub watch_list: bool,
    /// Makes the installed scanner deliver images, and adds analysts to review them. Requires `selective`.
    pub image_review: bool,
    /// The analyst runs candidate policies in shadow mode and as canaries.
    pub rollouts: bool,
    /// Lets a lane stop a scan before all sensors have finished. For this, the trace detector measures for longer than
    /// the radiation portal, and new policies require no margin below the review threshold for an early release.
    pub early_stops: bool,
    /// Fault rates for clients and devices.
    pub misbehaviour: Misbehaviour,
    /// First request id. Must exceed the ids used by any earlier workload on the same cluster.
    pub first_request: u64,
}

/// Rates of client and device faults, in permille.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Misbehaviour {
    /// Rate of each sensor fault per pass, in the order of [`SensorFault::ALL`].
    pub misdeeds: [u32; 9],
    /// A called-up truck does not arrive.
    pub no_show: u32,
    /// A device disconnects after seconds instead of staying attached for up to two minutes.
    pub drop: u32,
    /// A device attaches twice at the same time.
    pub twice: u32,
    /// A request is resent, immediately or much later.
    pub repeat: u32,
    /// A request id is reused with a different body.
    pub reuse: u32,
    /// Two terminal systems announce the same container.
    pub both: u32,
    /// Two officers rule on the same container concurrently.
    pub together: u32,
    /// A client sends a request that is invalid at the current stage.
    pub wrong_moment: u32,
}

impl Default for PortOptions {
    fn default() -> Self {
        Self {
            seed: 1,
            lanes: 4,
            per_minute: 4.0,
            containers: 400,
            call: Duration::from_secs(3),
            pause: Duration::from_millis(200),
            operator_pause: Duration::from_secs(4),
            readers: 2,
            officers: 2,
            watchers: 2,
            archive: false,
            selective: false,
            watch_list: false,
            image_review: false,
            rollouts: false,
            early_stops: false,
            misbehaviour: Misbehaviour::default(),
            first_request: 0,
        }
    }
}

impl Default for Misbehaviour {
    fn default() -> Self {
        Self {
            misdeeds: [20, 20, 20, 20, 20, 20, 20, 8, 10],
            no_show: 20,
            drop: 300,
            twice: 80,
            repeat: 150,
            reuse: 50,
            both: 50,
            together: 150,
            wrong_moment: 150,
        }
    }
}

impl Misbehaviour {
    /// No faults.
    pub const NONE: Self = Self {
        misdeeds: [0; 9],
        no_show: 0,
        drop: 0,
        twice: 0,
        repeat: 0,
        reuse: 0,
        both: 0,
        together: 0,
        wrong_moment: 0,
    };

    /// Maps a random value in `0..1000` to a sensor fault, if any.
    pub(super) fn sensor_fault(&self, mut draw: u32) -> Option<SensorFault> {
        for (kind, rate) in SensorFault::ALL.into_iter().zip(self.misdeeds) {
            if draw < rate {
                return Some(kind);
            }
            draw -= rate;
        }
        None
    }
}

impl PortOptions {
    /// Generates random options from `seed`: one to six lanes, light load to overload, and varying fault rates.
    pub fn from_seed(seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        // Use a separate stream, so that no client sees the same random values.
        rng.set_stream(u64::MAX);
        let lanes = rng.random_range(1..=6);
        let baseline = Misbehaviour::default();
        let mut random_rate = |baseline: u32| match rng.random_range(0..4) {
            0 => 0,
            _ => rng.random_range(0..=2 * baseline),
        };
        let misbehaviour = Misbehaviour {
            misdeeds: baseline.misdeeds.map(&mut random_rate),
            no_show: random_rate(baseline.no_show),
            drop: random_rate(baseline.drop),
            twice: random_rate(baseline.twice),
            repeat: random_rate(baseline.repeat),
            reuse: random_rate(baseline.reuse),
            both: random_rate(baseline.both),
            together: random_rate(baseline.together),
            wrong_moment: random_rate(baseline.wrong_moment),
        };
        Self {
            seed,
            lanes,
            per_minute: f64::from(lanes) * rng.random_range(0.3..1.5),
            containers: rng.random_range(30..=400),
            call: Duration::from_millis(rng.random_range(800..=4000)),
            pause: Duration::from_millis(rng.random_range(80..=500)),
            operator_pause: Duration::from_millis(rng.random_range(1500..=8000)),
            readers: rng.random_range(1..=3),
            officers: rng.random_range(1..=3),
            watchers: rng.random_range(1..=3),
            archive: false,
            selective: false,
            early_stops: false,
            watch_list: false,
            image_review: false,
            rollouts: false,
            misbehaviour,
            first_request: 0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn options_are_deterministic_and_vary_by_seed() {
        assert_eq!(PortOptions::from_seed(7), PortOptions::from_seed(7));
        let all: Vec<PortOptions> = (0..40).map(PortOptions::from_seed).collect();
        assert!(all.windows(2).all(|pair| pair[0] != pair[1]));
        assert!((1..=6).all(|lanes| all.iter().any(|port| port.lanes == lanes)));
    }

    #[test]
    fn sensor_faults_match_configured_rates() {
        let rates = Misbehaviour::default();
        for (kind, rate) in SensorFault::ALL.into_iter().zip(rates.misdeeds) {
            let drawn = (0..1000).filter(|draw| rates.sensor_fault(*draw) == Some(kind)).count();
            assert_eq!(drawn, rate as usize, "{}", kind.as_str());
        }
        assert_eq!(Misbehaviour::NONE.sensor_fault(0), None);
    }
}
