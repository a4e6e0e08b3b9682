//! Commands about rules, watch lists, holds, examinations, notes and personal data.
//!
//! A *commitment* is a salted hash. The log holds it in place of the content, which is in the erasable personal data
//! store.

use super::Authority;
use super::table::external_commands;
use crate::screening::sharing::ChangeKind;
use crate::screening::visit::Agency;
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

external_commands! {
    /// A command about targeting.
    TargetingCommand {
        /// Adds a rule. The command number becomes the rule number.
        1 => AddRule since { spec.min_version() } via "TargetingService/AddRule" (spec: Arc<RuleSpec>),
        /// Retires a rule. Existing selections remain in force.
        2 => RetireRule since V3 via "TargetingService/RetireRule" erasable [reason] {
            /// The rule.
            rule: RuleNo,
            /// The stated reason.
            reason: String,
        },
        /// Adds a watch list or replaces its version.
        3 => ImportList since V3 via "WatchlistService/ImportWatchlist" (list: ListVersion),
        /// Removes a watch list. Existing hits remain in force.
        4 => RemoveList since V3 via "WatchlistService/RemoveWatchlist" erasable [reason] {
            /// The list.
            name: ListName,
            /// The stated reason.
            reason: String,
        },
        /// Puts a container on hold, announced or not.
        5 => PlaceHold since V3 via { Agency::Customs.roles() } {
            /// The container.
            equipment: EquipmentId,
            /// The commitment to the officer's note.
            note: Digest,
        },
        /// Refers a container for a scan or an examination.
        6 => Refer since V3 via "ExaminationService/ReferInspection" erasable [reason] {
            /// The inspection.
            inspection: InspectionNo,
            /// The required check: a scan or an examination.
            channel: Channel,
            /// The stated reason.
            reason: String,
        },
        /// Requests an action that needs four-eyes approval, or approves another officer's request for it.
        7 => Approve since V3 via { approval_authority(action) } erasable [reason] {
            /// The action.
            action: Action,
            /// The stated reason.
            reason: String,
            /// A summary of the inspection, if it is closed.
            closed: Option<InspectionSummary>,
        },
        /// Records an examination, or corrects the last record.
        8 => RecordExamination
            since { if examination.needs_version_7() { V7 } else { V3 } } via "ExaminationService/RecordExamination"
            erasable [correction]
        {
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
        9 => AddPhoto since V3 via "ExaminationService/AddPhoto" {
            /// The inspection.
            inspection: InspectionNo,
            /// The commitment to the photo.
            photo: Digest,
            /// A summary of the inspection, if it is closed.
            closed: Option<InspectionSummary>,
        },
        /// Erases records of the personal data store on every node.
        10 => Erase since V3 via "PrivacyService/ErasePersonalData" {
            /// The records.
            records: Vec<Record>,
            /// The stated reason.
            reason: String,
        },
        /// Places or lifts a legal hold, which protects an inspection's personal data from erasure.
        11 => SetLegalHold since V3 via "PrivacyService/SetLegalHold" erasable [reason] {
            /// The inspection, open or closed.
            inspection: InspectionNo,
            /// Whether the legal hold applies.
            held: bool,
            /// The stated reason.
            reason: String,
        },
        /// Sets the retention periods of personal data.
        12 => SetPrivacyRetention since V3 via "PrivacyService/SetPrivacyRetention" {
            /// The periods.
            retention: PrivacyRetention,
            /// The stated reason.
            reason: String,
        },
        /// Adds a note to an open inspection.
        13 => AddNote since V3 via "CaseworkService/AddNote" {
            /// The inspection.
            inspection: InspectionNo,
            /// The commitment to the text.
            text: Option<Digest>,
            /// The image location that the note refers to.
            mark: Option<ImageMark>,
        },
        /// Retracts one of the caller's own notes.
        14 => RetractNote since V3 via "CaseworkService/RetractNote" {
            /// The inspection.
            inspection: InspectionNo,
            /// The entry that added the note.
            note: EntryNo,
        },
        /// Reserves a case for another officer, overriding any existing reservation.
        15 => Reassign since V3 via "CaseworkService/ReassignInspection" {
            /// The inspection.
            inspection: InspectionNo,
            /// The officer; none returns the case to the queue.
            to: Option<Principal>,
        },
        /// Sets the instruction that officers see with a radiation alarm.
        16 => SetSafetyInstruction since V3 via "CaseworkService/SetSafetyInstruction" (text: String),
        /// Changes a shared watch list or a sharing partner.
        48 => Sharing since V3 via { sharing_method(&change.kind) } (change: crate::screening::sharing::Change),
        /// Proposes, confirms or ends a scan waiver.
        21 => ChangeScanWaiver since V7 via { Agency::Customs.roles() } erasable [reason] {
            /// The action.
            change: crate::screening::scan_waiver::WaiverChange,
            /// The stated reason.
            reason: String,
        },
        /// Rejects a request for four-eyes approval.
        20 => Reject since V5 via { rejection_authority(request) } erasable [reason] {
            /// The request.
            request: RequestKey,
            /// The stated reason.
            reason: String,
        },
        /// Sets the office's name.
        31 => SetOfficeName since V7 via "CaseworkService/SetOfficeName" (name: String),
        /// Sets whether the office receives manifests.
        35 => SetManifests since V8 via "CaseworkService/SetOfficeName" {
            /// If false, containers do not wait for their goods.
            received: bool,
        },
        /// Makes a measuring device optional or due, or proposes, confirms or ends its waiver.
        36 => ChangeDeviceDuty since V8 via { change.roles() } {
            /// An installed scanner, or a sensor of a live lane.
            device: crate::base::id::DeviceId,
            /// The action.
            change: crate::sensing::device_duty::DutyChange,
            /// The stated reason.
            reason: String,
        },
        /// Replaces the key of the random draw, if there is one. Existing draws stay.
        44 => ReplaceDrawKey since V8 via "AccessService/ReplaceDrawKey" {
            /// The new public key.
            public: crate::screening::selection::draw::PublicKey,
            /// The commitment to the record that has the new secret key.
            secret: Digest,
        },
        /// Orders scans of containers, announced or not.
        30 => OrderScans since V7 via "UploadService/OrderScans" {
            /// The containers.
            containers: Vec<EquipmentId>,
            /// Whether to include invalid numbers, and the next visit of containers that have left.
            confirmed: bool,
        },
    }
}

fn approval_authority(action: &Action) -> Authority {
    match action {
        Action::Waive { .. } => "TargetingService/WaiveSelection".into(),
        Action::LiftHold { .. } => Agency::Customs.roles().into(),
        Action::ReverseSeizure { .. } => "ExaminationService/ReverseSeizure".into(),
        Action::DismissHit { .. } => "WatchlistService/DismissHit".into(),
    }
}

fn rejection_authority(request: &RequestKey) -> Authority {
    match request {
        RequestKey::LiftStop(key) => key.agency.roles().into(),
        RequestKey::Action(_) | RequestKey::Withdrawal(_) => Agency::Customs.roles().into(),
        RequestKey::Recovery => "RecoveryService/ConfirmRecovery".into(),
    }
}

fn sharing_method(change: &ChangeKind) -> &'static str {
    match change {
        ChangeKind::Grant(_) => "SharingService/GrantShare",
        ChangeKind::Rotate => "SharingService/RotateShare",
        ChangeKind::Revoke => "SharingService/RevokeShare",
        ChangeKind::AddPartner(_) => "SharingService/AddPartner",
        ChangeKind::RemovePartner => "SharingService/RemovePartner",
    }
}

impl TargetingCommand {
    /// Encodes the command without the fields that can differ between retries: salted commitments and values that the
    /// node looked up.
    pub fn encode_for_deduplication(&self, out: &mut Vec<u8>) {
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
