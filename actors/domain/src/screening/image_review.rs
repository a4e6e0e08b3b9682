//! Image review: analysts read X-ray images, and the release gate waits for their verdict (`docs/adr/image-review.md`).
//!
//! A *review* is the task for one container's images of one scan or lane pass. It takes one to three *image readings*.

use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{Digest, EntryNo, InspectionNo, PassNo, Principal, RuleNo, TerminalId, Timestamp};
use crate::screening::casework::ImageMark;
use crate::sensing::evidence::Modality;

pub use crate::screening::policy::image_review::ImageReviewPolicy;

/// An analyst holds the image on the screen and the next one.
pub const HELD_MAX: usize = 2;
/// The most marks of one reading.
pub const MARKS_MAX: usize = 32;

/// What a reader makes of an image, least serious first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ImageVerdict {
    /// Nothing in it speaks against a release.
    Clear,
    /// It does not show the load well enough.
    Unreadable,
    /// The marked places need a closer look.
    Suspicious,
}

canonical!(enum ImageVerdict { 1 => Clear, 2 => Suspicious, 3 => Unreadable });

impl ImageVerdict {
    /// The word in the API and in logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Clear => "clear",
            Self::Unreadable => "unreadable",
            Self::Suspicious => "suspicious",
        }
    }
}

/// The place of a reading in its review.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Round {
    /// The first analyst's.
    First,
    /// Another analyst's, who does not know the first.
    Second,
    /// A senior officer's, after only one of the two has cleared the image.
    Arbitration,
}

canonical!(enum Round { 1 => First, 2 => Second, 3 => Arbitration });

impl Round {
    /// The word in the API and in logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::First => "first",
            Self::Second => "second",
            Self::Arbitration => "arbitration",
        }
    }
}

/// Where the images of a review come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImageSource {
    /// A lane's pass.
    Pass(PassNo),
    /// The scan with this id: an installed scanner's, or a lane's repeat pass.
    Scan(Digest),
}

canonical!(enum ImageSource { 1 => Pass(pass), 2 => Scan(id) });

/// Why an image is read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ReviewGround {
    /// The policy has every image read.
    All,
    /// Its score.
    Score,
    /// A targeting rule.
    Rule(RuleNo),
    /// The random share.
    Random,
    /// It was cleared before its goods were declared.
    Declared,
    /// It was under review, or not cleared, with this inspection.
    Reassigned(InspectionNo),
    /// It is suspicious for this inspection, and the record does not say which container is which.
    Shared(InspectionNo),
    /// The policy has it read, but its container was already released and does not wait. From cluster version 6.
    DriveOn,
    /// An officer ordered this scan after an earlier image was read. From cluster version 6.
    Rescan,
}

canonical!(enum ReviewGround {
    1 => All, 2 => Score, 3 => Rule(rule), 4 => Random, 5 => Declared, 6 => Reassigned(from), 7 => Shared(with),
    8 => DriveOn, 9 => Rescan
});

impl ReviewGround {
    /// The word in the API and in logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::All => "all",
            Self::Score => "score",
            Self::Rule(_) => "rule",
            Self::Random => "random",
            Self::Declared => "declared",
            Self::Reassigned(_) => "reassigned",
            Self::Shared(_) => "shared",
            Self::DriveOn => "drive_on",
            Self::Rescan => "rescan",
        }
    }
}

/// What a reader submits.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageReport {
    /// The verdict.
    pub verdict: ImageVerdict,
    /// At least one if the verdict is suspicious, and none if it is clear.
    pub marks: Vec<ImageMark>,
    /// The commitment to the remark and the comments of the marks.
    pub note: Option<Digest>,
    /// How long the image was on the screen, by the reader's client, in milliseconds; 0 if unknown.
    pub viewing_ms: u64,
}

canonical!(struct ImageReport { verdict, marks, note, viewing_ms });

/// One person's reading of an image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageReading {
    /// The reader.
    pub by: Principal,
    /// When it was recorded.
    pub at: Timestamp,
    /// Its place in the review.
    pub round: Round,
    /// What the reader submitted.
    pub report: ImageReport,
    /// How long it was the analyst's current image, in milliseconds of log time; 0 for an arbitration or after a take-back.
    pub held_ms: u64,
    /// The container's goods were not declared yet.
    pub undeclared: bool,
    /// It is a first reading that was drawn for a second one.
    pub second_due: bool,
}

canonical!(struct ImageReading { by, at, round, report, held_ms, undeclared, second_due });

/// What is to be read, and why.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReviewTask {
    /// Where the container was; none if that is not known any more.
    pub terminal: Option<TerminalId>,
    /// The scan or pass.
    pub source: ImageSource,
    /// Identifies the picture and the container's place in it. Another analysis of the same picture keeps it.
    pub image: Digest,
    /// Each X-ray view, with the digest of its raw readings.
    pub views: Vec<(Modality, Digest)>,
    /// Why.
    pub ground: ReviewGround,
    /// The readings that it takes over from the inspection that its ground names. Their notes stay there.
    pub inherited: Vec<ImageReading>,
}

canonical!(struct ReviewTask { terminal, source, image, views, ground, inherited });

/// The review of one container's images of one scan or pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageReview {
    /// The log entry that opened it, which identifies it.
    pub id: EntryNo,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// What is to be read.
    pub task: Arc<ReviewTask>,
    /// Its own readings, in order. Analysts must not see them while it is open.
    pub readings: Vec<ImageReading>,
    /// The entry that ended it, and when.
    pub settled: Option<(EntryNo, Timestamp)>,
    /// The final verdict; none while it is open, and if it was cancelled.
    pub outcome: Option<ImageVerdict>,
    /// Officers have released the container since that verdict.
    pub overruled: bool,
}

canonical!(struct ImageReview { id, opened_at, task, readings, settled, outcome, overruled });

impl ImageReview {
    pub(crate) fn opened(id: EntryNo, opened_at: Timestamp, task: Arc<ReviewTask>) -> Self {
        Self {
            id,
            opened_at,
            task,
            readings: Vec::new(),
            settled: None,
            outcome: None,
            overruled: false,
        }
    }

    /// The inherited readings, then its own.
    pub fn all_readings(&self) -> impl Iterator<Item = &ImageReading> {
        self.task.inherited.iter().chain(&self.readings)
    }

    /// The reading that it waits for; none once it is settled.
    pub fn awaits(&self) -> Option<Round> {
        self.result().err().filter(|_| self.settled.is_none())
    }

    /// Whether it ended suspicious or unreadable, and no officer has released the container since.
    pub fn is_adverse(&self) -> bool {
        self.outcome > Some(ImageVerdict::Clear) && !self.overruled
    }

    /// The verdict that its readings give, or else the reading that is missing. Two readers who both stop the container need
    /// no arbitration, in which one person could overrule them.
    pub(crate) fn result(&self) -> Result<ImageVerdict, Round> {
        let is_clear = |one: &ImageReading| one.report.verdict == ImageVerdict::Clear;
        match Vec::from_iter(self.all_readings())[..] {
            [] => Err(Round::First),
            [first] if first.second_due => Err(Round::Second),
            [first, second] if is_clear(first) != is_clear(second) => Err(Round::Arbitration),
            [first, second] => Ok(first.report.verdict.max(second.report.verdict)),
            [.., last] => Ok(last.report.verdict),
        }
    }
}

/// An analyst on duty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Duty {
    /// The terminals whose images the analyst may see; empty for all.
    pub terminals: Vec<TerminalId>,
    /// When the duty began.
    pub since: Timestamp,
    /// The current review, then the next one.
    pub held: Vec<EntryNo>,
    /// When the first of them became the current one.
    pub current_since: Timestamp,
}

canonical!(struct Duty { terminals, since, held, current_since });

/// Why a duty ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DutyEnd {
    /// The analyst or a supervisor ended it.
    SignedOff,
    /// The analyst left an image lying.
    TimedOut,
    /// The analyst has lost the role.
    Revoked,
}

canonical!(enum DutyEnd { 1 => SignedOff, 2 => TimedOut, 3 => Revoked });

impl DutyEnd {
    /// The word in the API and in logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::SignedOff => "signed_off",
            Self::TimedOut => "timed_out",
            Self::Revoked => "revoked",
        }
    }
}
