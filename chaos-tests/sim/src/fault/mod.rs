//! Fault injection: choosing victims, applying and healing faults, and confirming that they had an effect.
//!
//! Each fault has a row in the `fault_kind` table and a match arm in its family's module. [`begin`] injects it,
//! [`ActiveFault::tick`] advances it and [`ActiveFault::end`] heals it. [`ActiveFault::observed_effect`] reports its
//! effect. A fault without an effect is not counted.

mod clock;
mod disk;
mod membership;
mod network;
mod process;
mod store;

use std::time::Duration;

use rand::SeedableRng as _;
use rand::seq::IndexedRandom as _;
use rand_chacha::ChaCha8Rng;

use crate::fault_kind::{Family, Kind};
use crate::world::World;

/// A fault in progress.
pub(crate) trait ActiveFault {
    /// Advances the fault, given the time since it began.
    fn tick(&mut self, _world: &mut World, _elapsed: Duration) {}
    /// Starts healing the fault.
    fn end(&mut self, world: &mut World);
    /// Drives healing and returns whether it is complete. Polled after [`ActiveFault::end`] until it returns `true`.
    fn poll_healed(&mut self, _world: &mut World) -> bool {
        true
    }
    /// Describes the fault's effect, if it had any. Called while the fault is active and again after healing.
    fn observed_effect(&mut self, world: &mut World) -> Option<String>;
}

/// Injects a fault. Returns `None` if that is not possible now, for example because no cluster could survive it.
pub(crate) fn begin(world: &mut World, kind: Kind, seed: u64, duration: Duration) -> Option<Box<dyn ActiveFault>> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    match kind.family() {
        Family::Process => process::begin(world, kind, &mut rng, duration),
        Family::Network => network::begin(world, kind, &mut rng, duration),
        Family::Disk => disk::begin(world, kind, &mut rng, duration),
        Family::Clock => clock::begin(world, kind, &mut rng, duration),
        Family::Membership => membership::begin(world, kind, &mut rng, duration),
    }
}

/// Picks a random serving node other than the leader.
fn random_follower(world: &mut World, rng: &mut ChaCha8Rng) -> Option<u64> {
    let leader = world.leader();
    let up = serving_nodes(world);
    let others: Vec<u64> = up.into_iter().filter(|id| Some(*id) != leader).collect();
    others.choose(rng).copied()
}

/// Picks a random serving node.
fn random_node(world: &mut World, rng: &mut ChaCha8Rng) -> Option<u64> {
    serving_nodes(world).choose(rng).copied()
}

/// Returns the nodes that have finished starting and are still running.
fn serving_nodes(world: &mut World) -> Vec<u64> {
    world.statuses().into_keys().collect()
}

/// Returns whether the cluster can survive losing one more node's data. A quorum of voters must retain their data.
fn can_lose_node_data(world: &mut World) -> bool {
    let members = world.members();
    let lost_count = members.iter().filter(|id| world.slots[id].data_lost).count();
    let down_count = world
        .slots
        .values()
        .filter(|slot| !slot.removed && slot.restart_blockers > 0)
        .count();
    // Losing a second disk before re-replication finishes would lose sensor readings, so wait as an operator would.
    (lost_count + 1) * 2 < members.len()
        && down_count == 0
        && !world.is_repairing_store
        && world.readings_are_on_two_nodes()
}
