//! How threats are hidden in the simulated port: a family may have several ways, and sensors see each of them differently.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_simulator::{Shielding, Visit};

/// A way of hiding something.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Hiding {
    /// Narcotics among the goods.
    Narcotics,
    /// Explosives among the goods.
    Explosives,
    /// Nuclear material without a shield of its own.
    Nuclear,
    /// Nuclear material in lead.
    ShieldedNuclear,
    /// Weapons among the goods.
    Weapons,
    /// People.
    People,
    /// Goods that nobody declared, beside the declared ones.
    Added,
    /// Other goods in the place of the declared ones, of the same mass.
    Exchanged,
    /// Another container than the announced one.
    Swapped,
}

impl Hiding {
    /// What the container is counted as: of several threats, the first in the order of [`ThreatFamily::ALL`].
    pub(crate) fn of(visit: &Visit) -> Option<Self> {
        let truth = &visit.truth;
        let lead = [Shielding::Lead, Shielding::LeadAndPolyethylene];
        Some(match truth.families.first()? {
            ThreatFamily::Narcotics => Self::Narcotics,
            ThreatFamily::Explosives => Self::Explosives,
            ThreatFamily::Nuclear if truth.sources.iter().any(|source| lead.contains(&source.shielding)) => {
                Self::ShieldedNuclear
            }
            ThreatFamily::Nuclear => Self::Nuclear,
            ThreatFamily::Weapons => Self::Weapons,
            ThreatFamily::People => Self::People,
            ThreatFamily::Undeclared if truth.exchanged_for.is_some() => Self::Exchanged,
            ThreatFamily::Undeclared if truth.concealed.is_empty() => Self::Swapped,
            ThreatFamily::Undeclared => Self::Added,
            ThreatFamily::Custom(_) => return None,
        })
    }

    /// The family that it belongs to.
    pub fn family(self) -> ThreatFamily {
        match self {
            Self::Narcotics => ThreatFamily::Narcotics,
            Self::Explosives => ThreatFamily::Explosives,
            Self::Nuclear | Self::ShieldedNuclear => ThreatFamily::Nuclear,
            Self::Weapons => ThreatFamily::Weapons,
            Self::People => ThreatFamily::People,
            Self::Added | Self::Exchanged | Self::Swapped => ThreatFamily::Undeclared,
        }
    }

    /// In words.
    pub fn words(self) -> &'static str {
        match self {
            Self::Narcotics => "narcotics",
            Self::Explosives => "explosives",
            Self::Nuclear => "nuclear material without lead",
            Self::ShieldedNuclear => "nuclear material in lead",
            Self::Weapons => "weapons",
            Self::People => "people",
            Self::Added => "undeclared goods beside the declared",
            Self::Exchanged => "exchanged goods of equal mass",
            Self::Swapped => "another container",
        }
    }
}
