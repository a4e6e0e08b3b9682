//! Wall-clock skew faults.

use std::time::Duration;

use rand::RngExt as _;
use rand_chacha::ChaCha8Rng;

use super::{ActiveFault, Kind, random_node};
use crate::world::World;

const HOUR_MS: i64 = 3_600_000;

pub(super) fn begin(world: &mut World, kind: Kind, rng: &mut ChaCha8Rng, _: Duration) -> Option<Box<dyn ActiveFault>> {
    // Only a minority may be skewed, or the cluster could not determine the correct time.
    let skewed_count = world.slots.values().filter(|slot| slot.machine.skew_ms() != 0).count();
    if (skewed_count + 1) * 2 >= world.members().len() {
        return None;
    }
    let sign = if rng.random() { 1 } else { -1 };
    let (victim, pattern) = match kind {
        Kind::ClockAhead => (random_node(world, rng)?, SkewPattern::Fixed(HOUR_MS)),
        Kind::ClockBehind => (random_node(world, rng)?, SkewPattern::Fixed(-HOUR_MS)),
        Kind::LeaderClock => (
            world.leader()?,
            SkewPattern::Fixed(sign * rng.random_range(3_000..120_000)),
        ),
        Kind::ClockSteps => (
            random_node(world, rng)?,
            SkewPattern::Oscillating(rng.random_range(500..8_000)),
        ),
        Kind::ClockDrifts => (random_node(world, rng)?, SkewPattern::Drifting),
        _ => return None,
    };
    Some(Box::new(Skew {
        victim,
        pattern,
        max_skew_ms: 0,
    }))
}

enum SkewPattern {
    Fixed(i64),
    Oscillating(i64),
    Drifting,
}

struct Skew {
    victim: u64,
    pattern: SkewPattern,
    max_skew_ms: i64,
}

impl ActiveFault for Skew {
    fn tick(&mut self, world: &mut World, elapsed: Duration) {
        let elapsed = elapsed.as_millis() as i64;
        let skew = match self.pattern {
            SkewPattern::Fixed(skew) => skew,
            SkewPattern::Oscillating(amplitude_ms) => match elapsed / 700 % 3 {
                0 => amplitude_ms,
                1 => -amplitude_ms,
                _ => 0,
            },
            SkewPattern::Drifting => elapsed / 10,
        };
        if world.slot(self.victim).machine.consensus().is_some() {
            self.max_skew_ms = self.max_skew_ms.max(skew.abs());
        }
        world.slot(self.victim).machine.set_skew_ms(skew);
    }

    fn end(&mut self, world: &mut World) {
        world.slot(self.victim).machine.set_skew_ms(0);
    }

    fn observed_effect(&mut self, _: &mut World) -> Option<String> {
        (self.max_skew_ms > 0).then(|| format!("node {} was up to {} ms off", self.victim, self.max_skew_ms))
    }
}
