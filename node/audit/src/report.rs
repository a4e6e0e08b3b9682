//! The result of a verification.

use portcullis_domain::event::{Event, Leaf};
use portcullis_domain::policy::Tier;
use serde::Serialize;

use crate::attachment::{Kind, Omission};

/// What was verified, what is wrong, and what could not be checked.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize)]
pub struct Report {
    /// Nothing is wrong. Without `trusted`, this says only that the pack agrees with itself.
    pub verified: bool,
    /// Nothing is wrong, and a trusted key has signed the checkpoint.
    pub trusted: bool,
    /// The lowest entry that is known to be wrong. Later entries are not checked.
    pub first_wrong_entry: Option<u64>,
    /// What is wrong.
    pub problems: Vec<Problem>,
    /// The origin of the checkpoint.
    pub origin: String,
    /// Its size.
    pub size: u64,
    /// Its root, in hex.
    pub root: String,
    /// The trusted key that signed it.
    pub signed_by: Option<String>,
    /// The trusted witnesses that cosigned it.
    pub cosigned_by: Vec<String>,
    /// The sizes of the kept checkpoints that it extends.
    pub consistent_with: Vec<u64>,
    /// The inspection of a case pack.
    pub inspection: Option<u64>,
    /// All entries that passed.
    pub checked: Tally,
    /// Those of the period or the case.
    pub in_scope: Tally,
    /// The files that entries name, by kind and by reason of absence.
    pub files: Vec<FileCount>,
    /// Readings whose device signature is valid.
    pub signed_readings: u64,
    /// Records of installed scanners whose gateway signature is valid.
    pub signed_records: u64,
    /// Events that the rules allow, and that an auditor should look at.
    pub notes: Vec<String>,
    /// What the verification does not show.
    pub not_checked: Vec<String>,
}

/// Something that fails the verification.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Problem {
    /// The entry, if it is about one.
    pub entry: Option<u64>,
    /// What is wrong.
    pub what: String,
}

impl Problem {
    pub(crate) fn at(entry: u64, what: impl Into<String>) -> Self {
        Self {
            entry: Some(entry),
            what: what.into(),
        }
    }
}

impl From<String> for Problem {
    fn from(what: String) -> Self {
        Self { entry: None, what }
    }
}

/// A number of files.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct FileCount {
    /// What they hold.
    pub kind: Kind,
    /// Why they are absent; none if they are present and match their digests.
    pub omitted: Option<Omission>,
    /// How many.
    pub count: u64,
}

/// Counts of entries, exercises included.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize)]
pub struct Tally {
    /// All entries.
    pub entries: u64,
    /// The time of the first, milliseconds since 1970.
    pub first_at_ms: Option<u64>,
    /// The time of the last.
    pub last_at_ms: Option<u64>,
    /// Containers announced.
    pub inspections: u64,
    /// Selections, reselections and referrals.
    pub selections: u64,
    /// Those with a random draw.
    pub draws: u64,
    /// Conclusions, including the proposals of observe-only lanes.
    pub conclusions: u64,
    /// Those for a review or an examination.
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
            Event::Announced { .. } => self.inspections += 1,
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
            Event::Ruled { first, .. } => {
                self.rulings += 1;
                self.four_eyes += u64::from(first.is_some());
            }
            Event::Approved { .. } | Event::StopLifted { .. } => self.four_eyes += 1,
            Event::ExaminationRecorded { .. } => self.examinations += 1,
            _ => {}
        }
    }
}
