//! The pairs of mishaps that cancel out: together they look like a faultless lane. `docs/contributing/mishaps.md` lists them.

use crate::mishap::DeviceFault::{ExportsInBatches, Silent};
use crate::mishap::FileFault::{Late, Lost, Reordered};
use crate::mishap::Mishap::{self, Device, File, Truck};
use crate::mishap::Source::{Portal, Scale};
use crate::mishap::TruckFault::Reverses;
use crate::story::Story;

/// Tests a mishap of the threat's truck, the other mishap, and how many places apart their trucks are.
type PairTest = fn((Mishap, Mishap, usize)) -> bool;

#[rustfmt::skip]
const CANCELLING_PAIRS: &[(&str, PairTest)] = &[
    ("LostBesideReversal", |pair| matches!(pair, (File(Portal | Scale, Lost | Late | Reordered) | Device(Portal | Scale, Silent | ExportsInBatches), Truck(Reverses), 1))),
];

/// Returns the name of the listed pair that a story's two mishaps form, if any.
pub(crate) fn cancelling_pair(story: &Story) -> Option<&'static str> {
    let (&[first, second], suspect) = (&story.mishaps[..], story.suspect()?) else {
        return None;
    };
    let place = |id| story.trucks.iter().position(|truck| truck.id == id);
    let distance = place(first.0)?.abs_diff(place(second.0)?);
    let is_match = |test: PairTest| {
        [(first, second), (second, first)]
            .into_iter()
            .any(|((id, own), (_, other))| id == suspect.id && test((own, other, distance)))
    };
    CANCELLING_PAIRS
        .iter()
        .find(|(_, test)| is_match(*test))
        .map(|(name, _)| *name)
}
