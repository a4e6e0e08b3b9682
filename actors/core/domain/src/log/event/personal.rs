//! The records of the personal data store that events refer to.

use std::sync::Arc;

use crate::auth::user::UserChange;
use crate::auth::webhook::WebhookChange;
use crate::base::id::{Digest, InspectionNo};
use crate::cluster::job::JobChange;
use crate::cluster::recovery::HOLD_NOTE;
use crate::freight::manifest::packed::PackedManifest;
use crate::freight::manifest::{Announcement, Party, Personal};
use crate::log::command::StoredDocument;
use crate::screening::examination::Examination;
use crate::screening::image_review::ImageReading;
use crate::screening::privacy::Record;
use crate::screening::report::Report;
use crate::screening::selection::{Hold, Selection};
use crate::screening::sharing;
use crate::screening::targeting::{ListVersion, RuleSpec};
use crate::screening::visit::Collector;
use crate::sensing::scan::Scan;

/// Implemented by the type of every field that the `events!` table in `event.rs` lists under `personal`.
pub(super) trait PersonalRecords {
    /// Appends this field's records. `inspection` is the event's inspection, if any.
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>);
}

impl PersonalRecords for Digest {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        // `HOLD_NOTE` is a sentinel for holds that were placed again after a restore. It refers to no record.
        records.extend((*self != HOLD_NOTE).then_some((inspection, *self)));
    }
}

impl<T: PersonalRecords> PersonalRecords for Option<T> {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        if let Some(value) = self {
            value.add_records(inspection, records);
        }
    }
}

impl PersonalRecords for PackedManifest {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.parties().add_records(inspection, records);
    }
}

impl PersonalRecords for Arc<Collector> {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.parties.add_records(inspection, records);
    }
}

impl PersonalRecords for Arc<Report> {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.content.add_records(inspection, records);
    }
}

impl PersonalRecords for Arc<Scan> {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        records.extend(self.personal_data_digests().map(|record| (inspection, record)));
    }
}

impl PersonalRecords for Vec<Party> {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        for party in self {
            if let Personal::Sealed(commitment) = party.identity.sealed() {
                records.push((inspection, commitment));
            }
        }
    }
}

impl PersonalRecords for Announcement {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.manifest.add_records(inspection, records);
    }
}

impl PersonalRecords for Arc<Selection> {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        records.extend(self.hits().map(|hit| (inspection, hit.record)));
    }
}

impl PersonalRecords for Arc<Hold> {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.note.add_records(inspection, records);
    }
}

impl PersonalRecords for Examination {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.notes.add_records(inspection, records);
    }
}

impl PersonalRecords for ImageReading {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.report.note.add_records(inspection, records);
    }
}

impl PersonalRecords for Arc<RuleSpec> {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.note.add_records(inspection, records);
    }
}

impl PersonalRecords for JobChange {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        records.extend(self.result().map(|result| (inspection, result.report)));
    }
}

impl PersonalRecords for ListVersion {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.record.add_records(inspection, records);
    }
}

impl PersonalRecords for UserChange {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.new_record().add_records(inspection, records);
    }
}

impl PersonalRecords for WebhookChange {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.secret().add_records(inspection, records);
    }
}

impl PersonalRecords for sharing::Change {
    fn add_records(&self, inspection: Option<InspectionNo>, records: &mut Vec<Record>) {
        self.secret().add_records(inspection, records);
    }
}

/// A document's records are stored under each inspection that the document lists, so the `inspection` argument is
/// ignored.
impl PersonalRecords for StoredDocument {
    fn add_records(&self, _: Option<InspectionNo>, records: &mut Vec<Record>) {
        let inspections = self.inspections.iter().map(|(no, _)| Some(*no));
        for inspection in inspections.chain(self.inspections.is_empty().then_some(None)) {
            self.digest.add_records(inspection, records);
            self.names.add_records(inspection, records);
        }
    }
}
