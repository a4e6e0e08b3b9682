//! The result of a verification.

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::policy::Tier;
use serde::Serialize;

use crate::attachment::{AttachmentKind, OmissionReason};

/// A verification report: the checks that passed, failed or could not be run.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct Report {
    /// No problems were found. Without `trusted`, this means only that the pack is self-consistent.
    pub verified: bool,
    /// No problems were found, and a trusted key signed the checkpoint.
    pub trusted: bool,
    /// The first entry known to be invalid. Later entries are not checked.
    pub first_wrong_entry: Option<u64>,
    /// The problems found.
    pub problems: Vec<Problem>,
    /// The origin of the checkpoint.
    pub origin: String,
    /// The tree size of the checkpoint.
    pub size: u64,
    /// The root hash of the checkpoint, in hex.
    pub root: String,
    /// The trusted key that signed the checkpoint.
    pub signed_by: Option<String>,
    /// The trusted witnesses that cosigned the checkpoint.
    pub cosigned_by: Vec<String>,
    /// The sizes of the auditor's saved checkpoints that the pack's checkpoint extends.
    pub consistent_with: Vec<u64>,
    /// The inspection of a case pack.
    pub inspection: Option<u64>,
    /// Counts for all entries that passed verification.
    pub checked: Tally,
    /// Counts for the verified entries within the period or case.
    pub in_scope: Tally,
    /// Counts of referenced files, by kind and omission reason.
    pub files: Vec<FileCount>,
    /// Readings whose device signature is valid.
    pub signed_readings: u64,
    /// Records of installed scanners whose gateway signature is valid.
    pub signed_records: u64,
    /// Events that the rules allow but that an auditor should review.
    pub notes: Vec<String>,
    /// Descriptions of the properties that were not verified.
    pub not_checked: Vec<String>,
}

/// A verification failure.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// The affected entry, if any.
    pub entry: Option<u64>,
    /// A description of the failure.
    pub what: String,
}

impl Problem {
    pub(crate) fn at(entry: u64, description: impl Into<String>) -> Self {
        Self {
            entry: Some(entry),
            what: description.into(),
        }
    }
}

impl From<String> for Problem {
    fn from(description: String) -> Self {
        Self {
            entry: None,
            what: description,
        }
    }
}

/// The number of files with the same kind and omission reason.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct FileCount {
    /// The kind of content.
    pub kind: AttachmentKind,
    /// The omission reason, or `None` if the files are present and match their digests.
    pub omitted: Option<OmissionReason>,
    /// The number of files.
    pub count: u64,
}

/// Counts of entries, including entries about exercises, which involve no real container.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
pub struct Tally {
    /// All entries.
    pub entries: u64,
    /// The time of the first entry, in milliseconds since 1970.
    pub first_at_ms: Option<u64>,
    /// The time of the last entry, in milliseconds since 1970.
    pub last_at_ms: Option<u64>,
    /// Inspections opened, including those of records that have no container number.
    pub inspections: u64,
    /// The inspections that are of a container.
    pub containers: u64,
    /// Selections, reselections and referrals.
    pub selections: u64,
    /// Selections with a random draw.
    pub draws: u64,
    /// Conclusions, including the advisory ones of observe-only lanes.
    pub conclusions: u64,
    /// Conclusions that recommend a review or an examination.
    pub held: u64,
    /// Rescans.
    pub rescans: u64,
    /// Rulings of officers.
    pub rulings: u64,
    /// Rulings and actions that two officers approved.
    pub four_eyes: u64,
    /// Examination records.
    pub examinations: u64,
}

impl Tally {
    pub(crate) fn add(&mut self, leaf: &Leaf) {
        self.entries += 1;
        self.first_at_ms.get_or_insert(leaf.at.0);
        self.last_at_ms = Some(leaf.at.0);
        match &leaf.event {
            Event::Announced { announcement, .. } => {
                self.inspections += 1;
                self.containers += u64::from(!announcement.equipment.is_placeholder());
            }
            Event::Selected { selection, .. } => {
                self.selections += 1;
                self.draws += u64::from(selection.draw.is_some());
            }
            Event::Concluded { verdict, .. } | Event::Observed { verdict, .. } => {
                self.conclusions += 1;
                self.held += u64::from(verdict.tier > Tier::Release);
            }
            Event::SecondLookGranted { .. } => self.rescans += 1,
            Event::Adjudicated { .. } => self.rulings += 1,
            Event::Ruled {
                first: first_officer_ruling,
                ..
            } => {
                self.rulings += 1;
                self.four_eyes += u64::from(first_officer_ruling.is_some());
            }
            Event::Approved { .. } | Event::StopLifted { .. } => self.four_eyes += 1,
            Event::ExaminationRecorded { .. } => self.examinations += 1,
            _ => {}
        }
    }
}
