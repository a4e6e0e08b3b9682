//! Concealment methods in the simulated port. A threat family may have several methods, which look different to the
//! sensors.

use portcullis_domain::evidence::ThreatFamily;
use portcullis_simulator::{Shielding, Visit};

/// A concealment method.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ConcealmentKind {
    /// Narcotics among the goods.
    Narcotics,
    /// Explosives among the goods.
    Explosives,
    /// Nuclear material without lead shielding.
    Nuclear,
    /// Nuclear material in lead.
    ShieldedNuclear,
    /// Weapons among the goods.
    Weapons,
    /// People.
    People,
    /// Undeclared goods in addition to the declared goods.
    Added,
    /// The declared goods were replaced by different goods of the same mass.
    Exchanged,
    /// A different container from the one that was announced.
    Swapped,
}

impl ConcealmentKind {
    /// Classifies a visit. If it has several threats, uses the first in the order of [`ThreatFamily::ALL`].
    pub(crate) fn from_visit(visit: &Visit) -> Option<Self> {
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

    /// Returns the method's threat family.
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

    /// Returns a human-readable description.
    pub fn description(self) -> &'static str {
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
