//! The ledger's targeting records: rules, watch lists, the key of the random draw and four-eyes approval requests.

use std::fmt;
use std::sync::Arc;

use super::{Condition, Urgency};
use crate::base::codec::{Canonical, CodecError, Reader, canonical, put_tagged, take_tagged};
use crate::base::id::{Digest, EntryNo, InspectionNo, ListName, Principal, RuleName, Timestamp};
use crate::base::version::Version;
use crate::freight::equipment::EquipmentId;
use crate::screening::selection::draw::PublicKey;
use crate::screening::selection::{Channel, Controls};
use crate::sensing::evidence::Modality;

/// The maximum number of rules that are neither retired nor expired.
pub const ACTIVE_RULES_MAX: usize = 200;
/// The maximum number of watch lists.
pub const LISTS_MAX: usize = 32;
/// Marks a rule's optional urgency. It precedes the name's length, whose first byte is smaller.
const URGENCY_TAG: u8 = 0x80;

/// The definition of a targeting rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleSpec {
    /// Unique among the rules that are neither retired nor expired.
    pub name: RuleName,
    /// The text of the condition.
    pub source: String,
    /// The compiled condition.
    pub condition: Condition,
    /// The control that a matching container gets. [`Channel::Release`] means none, for a rule with an `urgency`.
    pub action: Channel,
    /// Additional sensors. If not empty, matching containers are scanned regardless of `action`.
    pub sensors: Vec<Modality>,
    /// Whether a container gets a document check if the condition cannot be decided, for example because a field is
    /// missing.
    pub review_unknown: bool,
    /// The person responsible for the rule.
    pub owner: Principal,
    /// The start of the validity period, inclusive.
    pub from: Option<Timestamp>,
    /// The end of the validity period, exclusive.
    pub until: Option<Timestamp>,
    /// The commitment (salted hash) that refers to the rule's reason and instructions for officers.
    pub note: Digest,
    /// The priority and deadline of a matching container. From cluster version 8.
    pub urgency: Urgency,
}

impl Canonical for RuleSpec {
    fn put(&self, out: &mut Vec<u8>) {
        put_tagged(URGENCY_TAG, &self.urgency, out);
        self.name.put(out);
        self.source.put(out);
        self.condition.put(out);
        self.action.put(out);
        self.sensors.put(out);
        self.review_unknown.put(out);
        self.owner.put(out);
        self.from.put(out);
        self.until.put(out);
        self.note.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            urgency: take_tagged(URGENCY_TAG, "urgency", from)?,
            name: Canonical::take(from)?,
            source: Canonical::take(from)?,
            condition: Canonical::take(from)?,
            action: Canonical::take(from)?,
            sensors: Canonical::take(from)?,
            review_unknown: Canonical::take(from)?,
            owner: Canonical::take(from)?,
            from: Canonical::take(from)?,
            until: Canonical::take(from)?,
            note: Canonical::take(from)?,
        })
    }
}

impl RuleSpec {
    /// Returns whether a match needs a control. Otherwise the rule only affects the calling order. It never does
    /// both, because terminals see priorities and deadlines.
    pub fn selects(&self) -> bool {
        self.urgency.is_none()
    }

    pub(crate) fn min_version(&self) -> Version {
        let oldest = if self.urgency.is_none() {
            Version::V3
        } else {
            Version::V8
        };
        self.condition.min_version().max(oldest)
    }

    /// The controls for a match.
    pub fn controls(&self) -> Controls {
        let mut controls = Controls::for_channel(self.action);
        controls.add(&Controls {
            scan: !self.sensors.is_empty(),
            sensors: self.sensors.clone(),
            ..Controls::default()
        });
        controls
    }
}

/// A rule and its hit statistics.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RuleRecord {
    /// The rule.
    pub spec: Arc<RuleSpec>,
    /// The principal who added the rule.
    pub by: Principal,
    /// When it was added.
    pub at: Timestamp,
    /// When it was retired.
    pub retired: Option<Timestamp>,
    /// The number of matched inspections, excluding exercises.
    pub hits: u64,
    /// The number of hits with an examination record.
    pub examined: u64,
    /// The number of examined hits with a find.
    pub finds: u64,
}

canonical!(struct RuleRecord { spec, by, at, retired, hits, examined, finds });

impl RuleRecord {
    /// Returns whether the rule is retired or expired.
    pub fn has_ended(&self, now: Timestamp) -> bool {
        self.retired.is_some() || self.spec.until.is_some_and(|until| until <= now)
    }

    /// Returns whether the rule applies at `now`.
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
    /// The commitment to the record that contains the files.
    pub record: Digest,
    /// The number of entries.
    pub entries: u32,
    /// The list becomes stale after this many days without an import.
    pub max_age_days: u32,
}

canonical!(struct ListVersion { name, version, record, entries, max_age_days });

/// The current version of a watch list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WatchList {
    /// The version.
    pub list: ListVersion,
    /// The principal who imported the list.
    pub by: Principal,
    /// When it was imported.
    pub at: Timestamp,
}

canonical!(struct WatchList { list, by, at });

impl WatchList {
    /// Returns whether the list has exceeded its maximum age.
    pub fn is_stale(&self, now: Timestamp) -> bool {
        now.millis_since(self.at) > u64::from(self.list.max_age_days) * 24 * 3600 * 1000
    }
}

/// The key of the random draw.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DrawKey {
    /// The public key.
    pub public: PublicKey,
    /// The commitment to the record that contains the secret key.
    pub secret: Digest,
    /// The log entry that published it.
    pub entry: EntryNo,
}

canonical!(struct DrawKey { public, secret, entry });

impl DrawKey {
    /// Derives the salt of a log entry from the commitment, which is random and which only customs can read.
    pub fn leaf_salt(&self, entry: EntryNo) -> [u8; 16] {
        let Digest(hash) = Digest::of(&[b"leaf salt".as_slice(), &self.secret.0, &entry.0.to_be_bytes()].concat());
        std::array::from_fn(|index| hash[index])
    }
}

/// An action that requires four-eyes approval.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Action {
    /// Drops the controls that a container is selected for.
    Waive {
        /// The inspection.
        inspection: InspectionNo,
    },
    /// Lifts a hold order. A container already in the `Held` stage still needs an officer's release.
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
    /// Returns the name used in the API and logs.
    pub fn kind(&self) -> &'static str {
        self.into()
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
pub struct ApprovalRequest {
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

canonical!(struct ApprovalRequest { equipment, by, reason, entry, ends });
