//! Disaster recovery state. After a restore from a backup, releases are frozen until two officers confirm that they may
//! resume. The officers work through a list of changes that the restore may have lost. The ledger adds some entries to
//! that list itself, and others come from reports, such as those of the terminals.

use imbl::{OrdMap, OrdSet, Vector};

use crate::base::codec::canonical;
use crate::base::id::{DeviceId, Digest, EntryNo, InspectionNo, Principal, TerminalId, Timestamp, WebhookName};
use crate::freight::equipment::EquipmentId;
use crate::freight::manifest::TEXT_MAX;
use crate::screening::visit::{Agency, StopKey, StopTarget};

/// Maximum number of entries that reports can add to a recovery.
pub const ENTRIES_MAX: usize = 20_000;
/// Maximum number of containers in one report.
pub const MAX_CONTAINERS_PER_REPORT: usize = 1000;

/// A hold normally refers to its note in the personal data store by digest. Holds reinstated by a recovery use this
/// sentinel instead. It refers to no record, so these holds do not depend on that store.
pub const HOLD_NOTE: Digest = Digest([0; 32]);
/// The text displayed for `HOLD_NOTE`.
pub const HOLD_NOTE_TEXT: &str = "placed again after a restore";

/// State of the former cluster that may be missing after the restore.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Lost {
    /// A hold on a container or bill, or a seizure.
    Hold(StopKey),
    /// A container that was waiting for an officer.
    Review(EquipmentId),
    /// A placeholder for anything that this terminal or its gateway has not reported yet.
    Gateway(TerminalId),
    /// Any other change, which must be repeated manually.
    Change(String),
    /// A suspended webhook, whose receiver has not been notified of the restore or the freeze.
    Webhook(WebhookName),
}

canonical!(enum Lost {
    1 => Hold(key), 2 => Review(equipment), 3 => Gateway(terminal), 4 => Change(description), 5 => Webhook(name)
});

impl Lost {
    /// Creates an item for a customs hold on a container.
    pub fn hold(equipment: EquipmentId) -> Self {
        Self::Hold(StopKey {
            target: StopTarget::Container(equipment),
            agency: Agency::Customs,
        })
    }

    /// Creates a `Change`, truncating the description to the log's length limit.
    pub fn change(mut description: String) -> Self {
        while description.len() > TEXT_MAX {
            description.pop();
        }
        Self::Change(description)
    }

    /// Returns the container or bill to put on hold in place of the lost item, or `None` if a hold cannot replace it.
    pub fn target(&self) -> Option<StopTarget> {
        match self {
            Self::Hold(key) => Some(key.target.clone()),
            Self::Review(equipment) => Some(StopTarget::Container(equipment.clone())),
            Self::Gateway(_) | Self::Change(_) | Self::Webhook(_) => None,
        }
    }
}

/// An entry in the list of possible losses.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The item that may have been lost.
    pub lost: Lost,
    /// The reporter, or `None` if the ledger added the entry.
    pub by: Option<Principal>,
}

canonical!(struct Entry { lost, by });

/// Structured details of a recovery entry that the ledger added itself, since cluster version 6. The `Entry` stores
/// only a description.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Check {
    /// This scanner's gateway may have scans that the cluster lacks.
    Scanner(DeviceId),
    /// An image still awaits its verdict in this cluster, but may have had one in the former cluster.
    Verdict {
        /// The visit.
        inspection: InspectionNo,
        /// The container.
        equipment: EquipmentId,
    },
    /// A container left after the backup. Accepting the entry ends the visit and cancels the reviews that were blocking
    /// its release.
    Exit {
        /// The visit.
        inspection: InspectionNo,
        /// The container.
        equipment: EquipmentId,
    },
}

canonical!(enum Check { 1 => Scanner(id), 2 => Verdict { inspection, equipment }, 3 => Exit { inspection, equipment } });

impl Check {
    /// Returns the affected container, if any.
    pub fn equipment(&self) -> Option<&EquipmentId> {
        match self {
            Self::Scanner(_) => None,
            Self::Verdict { equipment, .. } | Self::Exit { equipment, .. } => Some(equipment),
        }
    }
}

/// A recovery's checks, with lookups from entry number to check and back.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Checks {
    /// The checks, by their number.
    pub by_number: OrdMap<u16, Check>,
    /// The number of each check.
    pub numbers: OrdMap<Check, u16>,
    /// For each scanner, the time by which all its records from before the restore were delivered and interpreted.
    pub caught_up: OrdMap<DeviceId, Timestamp>,
    /// Visits still to be closed by the confirmation being applied. Empty between commands.
    pub visits_to_close: OrdSet<InspectionNo>,
}

canonical!(struct Checks { by_number, numbers, caught_up } besides { visits_to_close });

/// Whether an entry still needs attention.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EntryState {
    /// The entry blocks confirmation unless both officers accept it.
    Open,
    /// The entry needs no more attention. For example, the container or bill is stopped again in this cluster, or the
    /// awaited gateway has reported.
    Resolved,
    /// Both officers accepted the entry unresolved.
    Accepted,
}

/// An officer's confirmation that releases may resume.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Confirmation {
    /// The officer.
    pub by: Principal,
    /// The time of the confirmation.
    pub at: Timestamp,
    /// The officer's description of the checks made.
    pub reason: String,
    /// The numbers of the open entries that the officer accepted, in ascending order.
    pub accepted: Vec<u16>,
}

canonical!(struct Confirmation { by, at, reason, accepted });

/// The latest recovery of a cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Recovery {
    /// The first log entry of the new cluster.
    pub since: EntryNo,
    /// The time at which the new cluster took over.
    pub at: Timestamp,
    /// The time of the last entry that was restored.
    pub restored_until: Timestamp,
    /// The log entry that ended the freeze.
    pub ended: Option<EntryNo>,
    /// The principals that have sent a report.
    pub reporters: Vector<Principal>,
    /// Numbered from 1.
    pub entries: Vector<Entry>,
    /// The terminals whose report is complete.
    pub reported: Vector<TerminalId>,
    /// The first officer's latest confirmation, which may have lapsed, followed by the second officer's.
    pub confirmations: Vector<Confirmation>,
    /// The time of the restore, in minutes since 1970. It forms the leading digits of this cluster's epochs (its
    /// actors' fencing tokens), so that they exceed those of the former cluster.
    pub generation: u64,
    /// `None` unless the freeze was in effect at cluster version 6 or later.
    pub checks: Option<Checks>,
}

canonical!(struct Recovery { since, at, restored_until, ended, reporters, entries, reported, confirmations, generation } besides { checks });

/// An epoch equals `generation * EPOCHS_PER_GENERATION` plus the number of the command that created it.
pub const EPOCHS_PER_GENERATION: u64 = 10_000_000_000;
