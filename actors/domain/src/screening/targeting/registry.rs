//! What the ledger keeps for targeting: rules, watch lists, the key of the draw, and requests for four-eyes approval.

use std::fmt;
use std::sync::Arc;

use super::Condition;
use crate::base::codec::canonical;
use crate::base::id::{Digest, EntryNo, InspectionNo, ListName, Principal, RuleName, Timestamp};
use crate::freight::equipment::EquipmentId;
use crate::screening::selection::draw::PublicKey;
use crate::screening::selection::{Channel, Controls};
use crate::sensing::evidence::Modality;

/// The most rules that are neither retired nor expired.
pub const ACTIVE_RULES_MAX: usize = 200;
/// The most watch lists.
pub const LISTS_MAX: usize = 32;

/// A targeting rule as it was added.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleSpec {
    /// Unique among the rules that are neither retired nor expired.
    pub name: RuleName,
    /// The text of the condition.
    pub source: String,
    /// The compiled condition.
    pub condition: Condition,
    /// The control for a match; not [`Channel::Release`].
    pub action: Channel,
    /// Further sensors. With any, a match is scanned, whatever the action.
    pub sensors: Vec<Modality>,
    /// A container for which the rule has no result gets a document check.
    pub review_unknown: bool,
    /// The person who is responsible for it.
    pub owner: Principal,
    /// It applies from this time on.
    pub from: Option<Timestamp>,
    /// It applies before this time.
    pub until: Option<Timestamp>,
    /// The commitment to its reason and its instructions for the officer.
    pub note: Digest,
}

canonical!(struct RuleSpec { name, source, condition, action, sensors, review_unknown, owner, from, until, note });

impl RuleSpec {
    /// The controls for a match.
    pub fn controls(&self) -> Controls {
        let mut controls = Controls::of(self.action);
        controls.add(&Controls {
            scan: !self.sensors.is_empty(),
            sensors: self.sensors.clone(),
            ..Controls::default()
        });
        controls
    }
}

/// A rule and its results.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleRecord {
    /// The rule.
    pub spec: Arc<RuleSpec>,
    /// Who added it.
    pub by: Principal,
    /// When it was added.
    pub at: Timestamp,
    /// When it was retired.
    pub retired: Option<Timestamp>,
    /// The inspections that it matched, without exercises.
    pub hits: u64,
    /// Those of them that have an examination record.
    pub examined: u64,
    /// Those of them in which something was found.
    pub finds: u64,
}

canonical!(struct RuleRecord { spec, by, at, retired, hits, examined, finds });

impl RuleRecord {
    /// Whether it is retired or has expired.
    pub fn has_ended(&self, now: Timestamp) -> bool {
        self.retired.is_some() || self.spec.until.is_some_and(|until| until <= now)
    }

    /// Whether it applies at this time.
    pub fn is_active(&self, now: Timestamp) -> bool {
        !self.has_ended(now) && self.spec.from.is_none_or(|from| from <= now)
    }
}

/// One version of a watch list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListVersion {
    /// The list.
    pub name: ListName,
    /// The digest of its files.
    pub version: Digest,
    /// The commitment to the record that has the files.
    pub record: Digest,
    /// The number of entries.
    pub entries: u32,
    /// After this many days without an import it is stale.
    pub max_age_days: u32,
}

canonical!(struct ListVersion { name, version, record, entries, max_age_days });

/// The current version of a watch list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchList {
    /// The version.
    pub list: ListVersion,
    /// Who imported it.
    pub by: Principal,
    /// When it was imported.
    pub at: Timestamp,
}

canonical!(struct WatchList { list, by, at });

impl WatchList {
    /// Whether it is older than its maximum age.
    pub fn is_stale(&self, now: Timestamp) -> bool {
        now.millis_since(self.at) > u64::from(self.list.max_age_days) * 24 * 3600 * 1000
    }
}

/// The key of the random draw.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrawKey {
    /// The public key.
    pub public: PublicKey,
    /// The commitment to the record that has the secret key.
    pub secret: Digest,
    /// The log entry that published it.
    pub entry: EntryNo,
}

canonical!(struct DrawKey { public, secret, entry });

/// An action that takes two officers.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    /// Drops the controls that a container is selected for.
    Waive {
        /// The inspection.
        inspection: InspectionNo,
    },
    /// Lifts a hold. A container that is already held then still needs an officer's release.
    LiftHold {
        /// The container.
        equipment: EquipmentId,
    },
    /// Turns a seized container into a held one.
    ReverseSeizure {
        /// The inspection, open or closed.
        inspection: InspectionNo,
    },
    /// Declares a watch-list hit a false positive, also for later visits.
    DismissHit {
        /// The inspection, open or closed.
        inspection: InspectionNo,
        /// The hit's record.
        hit: Digest,
    },
}

canonical!(enum Action {
    1 => Waive { inspection },
    2 => LiftHold { equipment },
    3 => ReverseSeizure { inspection },
    4 => DismissHit { inspection, hit }
});

impl Action {
    /// The word in the API and in logs.
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Waive { .. } => "waive",
            Self::LiftHold { .. } => "lift_hold",
            Self::ReverseSeizure { .. } => "reverse_seizure",
            Self::DismissHit { .. } => "dismiss_hit",
        }
    }
}

impl fmt::Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Waive { inspection } => write!(f, "waive the selection of {inspection}"),
            Self::LiftHold { equipment } => write!(f, "lift the hold on {equipment}"),
            Self::ReverseSeizure { inspection } => write!(f, "reverse the seizure of {inspection}"),
            Self::DismissHit { inspection, .. } => write!(f, "dismiss a watch-list hit of {inspection}"),
        }
    }
}

/// A first officer's request for an [`Action`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Request {
    /// The container.
    pub equipment: EquipmentId,
    /// The officer.
    pub by: Principal,
    /// The reason.
    pub reason: String,
    /// The log entry.
    pub entry: EntryNo,
    /// When it expires.
    pub ends: Timestamp,
}

canonical!(struct Request { equipment, by, reason, entry, ends });
