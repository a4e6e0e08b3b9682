//! The state of a disaster recovery: the release freeze, and what the restore may have lost.

use imbl::{OrdMap, OrdSet, Vector};

use crate::base::codec::canonical;
use crate::base::id::{DeviceId, Digest, EntryNo, InspectionNo, Principal, TerminalId, Timestamp, WebhookName};
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::TEXT_MAX;
use crate::screening::visit::{Agency, StopKey, StopTarget};

/// The most entries that reports can add to a recovery.
pub const ENTRIES_MAX: usize = 20_000;
/// The most containers in one report.
pub const REPORT_MAX: usize = 1000;
/// Stands for the note of a hold that a recovery has placed again. No record has it, so the hold needs no personal data store.
pub const HOLD_NOTE: Digest = Digest([0; 32]);
/// The text of that note.
pub const HOLD_NOTE_TEXT: &str = "placed again after a restore";

/// What the former cluster knew and this one may lack.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lost {
    /// A hold on a container or bill, or a seizure.
    Hold(StopKey),
    /// A container awaited an officer.
    Review(EquipmentId),
    /// Whatever this terminal or its gateway has not reported yet.
    Gateway(TerminalId),
    /// Another change, which a person has to repeat.
    Change(String),
    /// A suspended webhook, whose receiver knows neither of the restore nor of the freeze.
    Webhook(WebhookName),
}

canonical!(enum Lost {
    1 => Hold(key), 2 => Review(equipment), 3 => Gateway(terminal), 4 => Change(what), 5 => Webhook(name)
});

impl Lost {
    /// Customs' hold on a container.
    pub fn hold(equipment: EquipmentId) -> Self {
        Self::Hold(StopKey {
            target: StopTarget::Container(equipment),
            agency: Agency::Customs,
        })
    }

    /// A change, with its description cut to the length that the log allows.
    pub fn change(mut what: String) -> Self {
        while what.len() > TEXT_MAX {
            what.pop();
        }
        Self::Change(what)
    }

    /// What a hold for it applies to; none if no hold can replace it.
    pub fn target(&self) -> Option<StopTarget> {
        match self {
            Self::Hold(key) => Some(key.target.clone()),
            Self::Review(equipment) => Some(StopTarget::Container(equipment.clone())),
            Self::Gateway(_) | Self::Change(_) | Self::Webhook(_) => None,
        }
    }
}

/// One entry of the list of what may be lost.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// What it is.
    pub lost: Lost,
    /// Who reported it; none for the ledger's own entries.
    pub by: Option<Principal>,
}

canonical!(struct Entry { lost, by });

/// The subject of an entry that the ledger adds and tracks itself, from cluster version 6. The entry holds only its description.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// This scanner's gateway may have scans that the cluster lacks.
    Scanner(DeviceId),
    /// The former cluster may have had a verdict on an image that is unread here.
    Verdict {
        /// The visit.
        inspection: InspectionNo,
        /// The container.
        equipment: EquipmentId,
    },
    /// A container left after the backup. Accepting the entry ends its visit and cancels the reviews that it had to wait for.
    Exit {
        /// The visit.
        inspection: InspectionNo,
        /// The container.
        equipment: EquipmentId,
    },
}

canonical!(enum Check { 1 => Scanner(id), 2 => Verdict { inspection, equipment }, 3 => Exit { inspection, equipment } });

impl Check {
    /// The container, if it is about one.
    pub fn equipment(&self) -> Option<&EquipmentId> {
        match self {
            Self::Scanner(_) => None,
            Self::Verdict { equipment, .. } | Self::Exit { equipment, .. } => Some(equipment),
        }
    }
}

/// The checks of a recovery, indexed by entry number in both directions.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(crate) struct Checks {
    pub(crate) by_number: OrdMap<u16, Check>,
    pub(crate) numbers: OrdMap<Check, u16>,
    pub(crate) caught_up: OrdMap<DeviceId, Timestamp>,
    /// The visits that the confirmation has yet to end. Empty between commands.
    pub(crate) settling: OrdSet<InspectionNo>,
}

canonical!(struct Checks { by_number, numbers, caught_up } besides { settling });

/// Whether an entry still needs attention.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryState {
    /// It blocks the confirmation, unless both officers accept it.
    Open,
    /// This cluster has stopped its container or bill too, or the gateway has reported.
    Resolved,
    /// Both officers accepted it as it was.
    Accepted,
}

/// An officer's confirmation that releases may resume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confirmation {
    /// The officer.
    pub by: Principal,
    /// When.
    pub at: Timestamp,
    /// What the officer checked.
    pub reason: String,
    /// The numbers of the entries that were open, ascending.
    pub accepted: Vec<u16>,
}

canonical!(struct Confirmation { by, at, reason, accepted });

/// The latest recovery of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovery {
    /// The first log entry of the new cluster.
    pub since: EntryNo,
    /// When the new cluster took over.
    pub at: Timestamp,
    /// The time of the last entry that was restored.
    pub restored_until: Timestamp,
    /// The log entry that ended the freeze.
    pub ended: Option<EntryNo>,
    /// Who has sent a report.
    pub reporters: Vector<Principal>,
    /// Numbered from 1.
    pub(crate) entries: Vector<Entry>,
    /// The terminals whose report is complete.
    pub(crate) reported: Vector<TerminalId>,
    /// The latest first one, which may have lapsed, and the second.
    pub(crate) confirmations: Vector<Confirmation>,
    /// The leading digits of this cluster's epochs: the minute of the restore.
    pub(crate) generation: u64,
    /// None unless the freeze lasted into cluster version 6.
    pub(crate) checks: Option<Checks>,
}

canonical!(struct Recovery { since, at, restored_until, ended, reporters, entries, reported, confirmations, generation } besides { checks });

/// An epoch is its command number plus this many for each generation.
pub(crate) const EPOCHS_PER_GENERATION: u64 = 10_000_000_000;
