//! Commands about rules, watch lists, holds, examinations, notes and personal data.
//!
//! A *commitment* is a salted hash. The log holds it in place of the content, which is in the erasable personal data
//! store.

use std::sync::Arc;

use crate::base::codec::{Canonical, canonical};
use crate::base::id::{Digest, EntryNo, InspectionNo, ListName, Principal, RuleNo};
use crate::freight::equipment::EquipmentId;
use crate::screening::approval::RequestKey;
use crate::screening::casework::ImageMark;
use crate::screening::examination::Examination;
use crate::screening::inspection::Inspection;
use crate::screening::privacy::{PrivacyRetention, Record};
use crate::screening::search::Disposition;
use crate::screening::selection::Channel;
use crate::screening::targeting::{Action, ListVersion, RuleSpec};

/// A command about targeting. All need cluster version 3.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TargetingCommand {
    /// Adds a rule. The command number becomes the rule number.
    AddRule(Arc<RuleSpec>),
    /// Retires a rule. Existing selections remain in force.
    RetireRule {
        /// The rule.
        rule: RuleNo,
        /// The stated reason.
        reason: String,
    },
    /// Adds a watch list or replaces its version.
    ImportList(ListVersion),
    /// Removes a watch list. Existing hits remain in force.
    RemoveList {
        /// The list.
        name: ListName,
        /// The stated reason.
        reason: String,
    },
    /// Puts a container on hold, announced or not.
    PlaceHold {
        /// The container.
        equipment: EquipmentId,
        /// The commitment to the officer's note.
        note: Digest,
    },
    /// Refers a container for a scan or an examination.
    Refer {
        /// The inspection.
        inspection: InspectionNo,
        /// The required check: a scan or an examination.
        channel: Channel,
        /// The stated reason.
        reason: String,
    },
    /// Requests an action that needs four-eyes approval, or approves another officer's request for it.
    Approve {
        /// The action.
        action: Action,
        /// The stated reason.
        reason: String,
        /// A summary of the inspection, if it is closed.
        closed: Option<InspectionSummary>,
    },
    /// Records an examination, or corrects the last record.
    RecordExamination {
        /// The inspection.
        inspection: InspectionNo,
        /// The result.
        examination: Examination,
        /// The reason for correcting the last record, or `None` for a new examination.
        correction: Option<String>,
        /// A summary of the inspection, if it is closed.
        closed: Option<InspectionSummary>,
    },
    /// Attaches a photo to the examination.
    AddPhoto {
        /// The inspection.
        inspection: InspectionNo,
        /// The commitment to the photo.
        photo: Digest,
        /// A summary of the inspection, if it is closed.
        closed: Option<InspectionSummary>,
    },
    /// Erases records of the personal data store on every node.
    Erase {
        /// The records.
        records: Vec<Record>,
        /// The stated reason.
        reason: String,
    },
    /// Places or lifts a legal hold, which protects an inspection's personal data from erasure.
    SetLegalHold {
        /// The inspection, open or closed.
        inspection: InspectionNo,
        /// Whether the legal hold applies.
        held: bool,
        /// The stated reason.
        reason: String,
    },
    /// Sets the retention periods of personal data.
    SetPrivacyRetention {
        /// The periods.
        retention: PrivacyRetention,
        /// The stated reason.
        reason: String,
    },
    /// Adds a note to an open inspection.
    AddNote {
        /// The inspection.
        inspection: InspectionNo,
        /// The commitment to the text.
        text: Option<Digest>,
        /// The image location that the note refers to.
        mark: Option<ImageMark>,
    },
    /// Retracts one of the caller's own notes.
    RetractNote {
        /// The inspection.
        inspection: InspectionNo,
        /// The entry that added the note.
        note: EntryNo,
    },
    /// Reserves a case for another officer, overriding any existing reservation.
    Reassign {
        /// The inspection.
        inspection: InspectionNo,
        /// The officer; none returns the case to the queue.
        to: Option<Principal>,
    },
    /// Sets the instruction that officers see with a radiation alarm.
    SetSafetyInstruction(String),
    /// Changes a shared watch list or a sharing partner.
    Sharing(crate::screening::sharing::Change),
    /// Proposes, confirms or ends a scan waiver. Needs cluster version 7.
    ChangeScanWaiver {
        /// The action.
        change: crate::screening::scan_waiver::WaiverChange,
        /// The stated reason.
        reason: String,
    },
    /// Rejects a request for four-eyes approval. Needs cluster version 5.
    Reject {
        /// The request.
        request: RequestKey,
        /// The stated reason.
        reason: String,
    },
    /// Sets the office's name. Needs cluster version 7.
    SetOfficeName(String),
    /// Sets whether the office receives manifests. Needs cluster version 8.
    SetManifests {
        /// If false, containers do not wait for their goods.
        received: bool,
    },
    /// Makes a measuring device optional or due, or proposes, confirms or ends its waiver. Needs cluster version 8.
    ChangeDeviceDuty {
        /// An installed scanner, or a sensor of a live lane.
        device: crate::base::id::DeviceId,
        /// The action.
        change: crate::sensing::device_duty::DutyChange,
        /// The stated reason.
        reason: String,
    },
    /// Replaces the key of the random draw, if there is one. Existing draws stay. Needs cluster version 8.
    ReplaceDrawKey {
        /// The new public key.
        public: crate::screening::selection::draw::PublicKey,
        /// The commitment to the record that has the new secret key.
        secret: Digest,
    },
    /// Orders scans of containers, announced or not. Needs cluster version 7.
    OrderScans {
        /// The containers.
        containers: Vec<EquipmentId>,
        /// Whether to include invalid numbers, and the next visit of containers that have left.
        confirmed: bool,
    },
}

canonical!(enum TargetingCommand {
    1 => AddRule(spec),
    2 => RetireRule { rule, reason },
    3 => ImportList(list),
    4 => RemoveList { name, reason },
    5 => PlaceHold { equipment, note },
    6 => Refer { inspection, channel, reason },
    7 => Approve { action, reason, closed },
    8 => RecordExamination { inspection, examination, correction, closed },
    9 => AddPhoto { inspection, photo, closed },
    10 => Erase { records, reason },
    11 => SetLegalHold { inspection, held, reason },
    12 => SetPrivacyRetention { retention, reason },
    13 => AddNote { inspection, text, mark },
    14 => RetractNote { inspection, note },
    15 => Reassign { inspection, to },
    20 => Reject { request, reason },
    31 => SetOfficeName(name),
    35 => SetManifests { received },
    36 => ChangeDeviceDuty { device, change, reason },
    44 => ReplaceDrawKey { public, secret },
    30 => OrderScans { containers, confirmed },
    21 => ChangeScanWaiver { change, reason },
    48 => Sharing(change),
    16 => SetSafetyInstruction(text)
});

impl TargetingCommand {
    /// Encodes the command without the fields that can differ between retries: salted commitments and values that the
    /// node looked up.
    pub(crate) fn encode_for_deduplication(&self, out: &mut Vec<u8>) {
        let (mut normalized, blank) = (self.clone(), Digest([0; 32]));
        match &mut normalized {
            Self::AddRule(spec) => Arc::make_mut(spec).note = blank,
            Self::ImportList(list) => list.record = blank,
            Self::PlaceHold { note, .. } => *note = blank,
            Self::Approve { closed, .. } => *closed = None,
            Self::RecordExamination {
                examination, closed, ..
            } => {
                (examination.notes, *closed) = (examination.notes.map(|_| blank), None);
            }
            Self::AddPhoto { photo, closed, .. } => (*photo, *closed) = (blank, None),
            Self::Erase { records, .. } => records.clear(),
            Self::AddNote { text, .. } => *text = text.map(|_| blank),
            Self::Sharing(change) => change.blank_keys(),
            Self::ReplaceDrawKey { public, secret } => (*public, *secret) = (blank.0, blank),
            Self::RetireRule { .. }
            | Self::RetractNote { .. }
            | Self::Reassign { .. }
            | Self::SetSafetyInstruction(_)
            | Self::SetOfficeName(_)
            | Self::SetManifests { .. }
            | Self::RemoveList { .. }
            | Self::Reject { .. }
            | Self::ChangeScanWaiver { .. }
            | Self::ChangeDeviceDuty { .. }
            | Self::Refer { .. }
            | Self::OrderScans { .. }
            | Self::SetLegalHold { .. }
            | Self::SetPrivacyRetention { .. } => {}
        }
        normalized.put(out);
    }
}

/// The inspection state that the ledger needs to record an examination or a photo, reverse a seizure or dismiss a watch
/// list hit. The ledger does not store closed inspections, so the node that receives the request rebuilds the
/// inspection from the log and attaches this summary to the command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct InspectionSummary {
    /// The container.
    pub equipment: EquipmentId,
    /// The rules whose statistics include this inspection.
    pub rules: Vec<RuleNo>,
    /// Its watch-list hits that are not dismissed.
    pub hits: Vec<Digest>,
    /// Whether the latest examination record found something, or `None` if there is no record.
    pub found: Option<bool>,
    /// The number of examination records.
    pub records: u32,
    /// The number of photos.
    pub photos: u32,
    /// Whether the container is seized.
    pub seized: bool,
    /// Whether the announcement was withdrawn.
    pub withdrawn: bool,
}

canonical!(struct InspectionSummary { equipment, rules, hits, found, records, photos, seized, withdrawn });

impl InspectionSummary {
    /// Summarises an inspection.
    pub fn of(case: &Inspection) -> Self {
        let (targeting, disposition) = (&case.targeting, Disposition::of(case));
        let count = |len: usize| u32::try_from(len).unwrap_or(u32::MAX);
        let counted_selection = targeting.selection.iter().filter(|_| !case.is_exercise());
        Self {
            equipment: case.equipment.clone(),
            rules: counted_selection.flat_map(|selection| selection.rules()).collect(),
            hits: case.open_hits().map(|hit| hit.record).collect(),
            found: targeting.examination_has_finds(),
            records: count(targeting.examinations.len()),
            photos: count(targeting.photos.len()),
            seized: disposition == Disposition::Seized,
            withdrawn: disposition == Disposition::Withdrawn,
        }
    }
}
