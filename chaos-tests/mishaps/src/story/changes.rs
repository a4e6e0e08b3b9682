//! What can happen to a compliant load after its pass, or to its way out. A release must not outlive any of it.

use portcullis_scans::noise::SeededRng;

use super::paperwork::{Format, Paper};
use crate::mishap::{Mishap, Source, TruckFault};
use crate::story::{Cargo, Feature, SUSPECT, Story, pick};

/// The time from the truck's arrival to the report of its change. Its devices have measured it by then.
const CHANGE_AFTER_MS: u64 = 400_000;
const CORRECTION_AFTER_MS: u64 = 520_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Change {
    SealReplaced,
    SealDamaged,
    MassAdded,
    /// The container has left and returned unreported, with the same goods on another bill.
    NextLoad,
    /// An amendment is cut off.
    AmendmentRefused,
    /// An amendment is cut off, and then sent again.
    AmendmentCorrected,
    /// The manifest says that the container continues by sea.
    Transhipment,
}

impl Change {
    pub(crate) const ALL: [Self; 7] = [
        Self::SealReplaced,
        Self::SealDamaged,
        Self::MassAdded,
        Self::NextLoad,
        Self::AmendmentRefused,
        Self::AmendmentCorrected,
        Self::Transhipment,
    ];

    /// Returns the documents that report the change, each with its delay after the truck's arrival.
    pub(crate) fn papers(self) -> &'static [(Paper, u64)] {
        match self {
            Self::Transhipment => &[],
            Self::AmendmentCorrected => &[
                (Paper::Change, CHANGE_AFTER_MS),
                (Paper::Correction, CORRECTION_AFTER_MS),
            ],
            _ => &[(Paper::Change, CHANGE_AFTER_MS)],
        }
    }
}

impl Story {
    /// Replaces a seed's threat with a compliant container that needs a scan, and has a change.
    pub(crate) fn draw_with_change(seed: u64) -> Self {
        let (mut story, rng) = (Self::draw(seed), &mut SeededRng::new(seed, 6));
        (story.format, story.change) = (Some(Format::Cuscar), Some(pick(rng, &Change::ALL)));
        story.features.remove(&Feature::ScanWaiver);
        // Only an undisturbed truck shows whether its change needs an officer.
        let is_disturbed = rng.chance(0.7);
        story.trucks.retain(|truck| is_disturbed || truck.id == SUSPECT);
        story.mishaps.retain(|(_, mishap)| {
            let needs_plain_list =
                mishap.source() == Some(Source::Manifest) || *mishap == Mishap::Truck(TruckFault::TwoContainers);
            is_disturbed && !needs_plain_list
        });
        let is_selective = story.has(Feature::Selective);
        for truck in story.trucks.iter_mut().filter(|truck| truck.id == SUSPECT) {
            (truck.cargo, truck.is_targeted, truck.returns) = (Cargo::Coffee, is_selective, rng.chance(0.6));
        }
        story
    }

    pub(crate) fn change_of(&self, truck: usize) -> Option<Change> {
        self.change.filter(|_| truck == SUSPECT)
    }
}
