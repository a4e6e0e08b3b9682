//! Image review: analysts read X-ray images, and the release gate waits for their verdict (`docs/adr/image-review.md`).
//!
//! A *review* covers one container's images from one scan or lane pass. It consists of one to three *image readings*,
//! each by one person.

use std::sync::Arc;

use crate::base::codec::canonical;
use crate::base::id::{Digest, EntryNo, InspectionNo, PassNo, Principal, RuleNo, TerminalId, Timestamp};
use crate::screening::casework::ImageMark;
use crate::sensing::evidence::Modality;

pub use crate::screening::policy::image_review::ImageReviewPolicy;

/// The maximum number of reviews assigned to an analyst: the one being read and the one queued after it.
pub const ASSIGNED_REVIEWS_MAX: usize = 2;

/// The maximum number of marks per reading.
pub const MARKS_MAX: usize = 32;

/// A reader's verdict on an image, ordered by increasing severity.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ImageVerdict {
    /// The image shows nothing suspicious.
    Clear,
    /// The image does not show the load well enough.
    Unreadable,
    /// The marked regions need further inspection.
    Suspicious,
}

canonical!(enum ImageVerdict { 1 => Clear, 2 => Suspicious, 3 => Unreadable });

impl ImageVerdict {
    /// Returns the name used in the API and logs.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// The round of a review that a reading belongs to.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum Round {
    /// The first analyst's reading.
    First,
    /// A blind second reading by another analyst.
    Second,
    /// A senior officer's reading, needed if exactly one of the two analysts cleared the image.
    Arbitration,
}

canonical!(enum Round { 1 => First, 2 => Second, 3 => Arbitration });

impl Round {
    /// Returns the name used in the API and logs.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// Where the images of a review come from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ImageSource {
    /// A lane's pass.
    Pass(PassNo),
    /// The scan with this id, made by an installed scanner or during a repeat pass through a lane.
    Scan(Digest),
}

canonical!(enum ImageSource { 1 => Pass(pass), 2 => Scan(id) });

/// The reason that an image needs a review.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum ReviewGround {
    /// The policy requires a review of every image.
    All,
    /// The risk score reached the policy's threshold.
    Score,
    /// A targeting rule.
    Rule(RuleNo),
    /// The image was randomly sampled.
    Random,
    /// The image was cleared before the goods were declared or, from cluster version 7, it looks unlike the other loads
    /// of its shipment that are declared with those goods.
    Declared,
    /// The image was moved from the given inspection, where it was under review or not cleared.
    Reassigned(InspectionNo),
    /// The image shows several containers and was found suspicious in the given inspection. The scan record does not
    /// state which part of the image shows which container.
    Shared(InspectionNo),
    /// The policy requires a review, but the container is already released and need not wait. From cluster version 6.
    DriveOn,
    /// An officer ordered this scan after an earlier image was read. From cluster version 6.
    Rescan,
}

canonical!(enum ReviewGround {
    1 => All, 2 => Score, 3 => Rule(rule), 4 => Random, 5 => Declared, 6 => Reassigned(from), 7 => Shared(with),
    8 => DriveOn, 9 => Rescan
});

impl ReviewGround {
    /// Returns the name used in the API and logs.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}

/// A reader's submitted assessment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageReport {
    /// The verdict.
    pub verdict: ImageVerdict,
    /// The marked regions. Required for a suspicious verdict, and empty for a clear verdict.
    pub marks: Vec<ImageMark>,
    /// The salted hash that refers to the reader's remark and to the comments on the marks.
    pub note: Option<Digest>,
    /// The viewing time reported by the reader's client, in milliseconds; 0 if unknown.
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
    /// The review round.
    pub round: Round,
    /// The reader's assessment.
    pub report: ImageReport,
    /// How long this was the analyst's current image, in milliseconds, measured by the log's timestamps. It is 0 for an
    /// arbitration, or if the review was no longer assigned to the analyst.
    pub held_ms: u64,
    /// Whether the container's goods were still undeclared.
    pub undeclared: bool,
    /// Whether this first reading needs a second one: it was randomly selected, or a restore may have lost a verdict.
    pub second_due: bool,
}

canonical!(struct ImageReading { by, at, round, report, held_ms, undeclared, second_due });

/// The images to review and the reason for the review.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReviewTask {
    /// The container's terminal, if still known.
    pub terminal: Option<TerminalId>,
    /// The scan or pass.
    pub source: ImageSource,
    /// Identifies the image and the container's position in it. Stable across reanalysis.
    pub image: Digest,
    /// Each X-ray view, with the digest of its raw readings.
    pub views: Vec<(Modality, Digest)>,
    /// The reason for the review.
    pub ground: ReviewGround,
    /// Readings inherited from the inspection named in `ground`. Their notes remain with that inspection.
    pub inherited: Vec<ImageReading>,
}

canonical!(struct ReviewTask { terminal, source, image, views, ground, inherited });

/// The review of one container's images from one scan or pass.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageReview {
    /// The log entry that opened the review. Serves as its id.
    pub id: EntryNo,
    /// When it was opened.
    pub opened_at: Timestamp,
    /// The images to review.
    pub task: Arc<ReviewTask>,
    /// The readings made for this review, in order. Must be hidden from analysts while the review is open.
    pub readings: Vec<ImageReading>,
    /// The log entry and time at which the review ended.
    pub settled: Option<(EntryNo, Timestamp)>,
    /// The final verdict, or `None` if the review is open or was cancelled.
    pub outcome: Option<ImageVerdict>,
    /// Whether the verdict no longer applies, because officers released the container or an unreadable image was
    /// replaced.
    pub overruled: bool,
}

canonical!(struct ImageReview { id, opened_at, task, readings, settled, outcome, overruled });

impl ImageReview {
    /// Creates a review that nobody has read yet.
    pub fn new(id: EntryNo, opened_at: Timestamp, task: Arc<ReviewTask>) -> Self {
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

    /// Returns the inherited readings, followed by this review's readings.
    pub fn all_readings(&self) -> impl Iterator<Item = &ImageReading> {
        self.task.inherited.iter().chain(&self.readings)
    }

    /// Returns the round that still needs a reading, or `None` if the review is settled.
    pub fn pending_round(&self) -> Option<Round> {
        self.combined_verdict().err().filter(|_| self.settled.is_none())
    }

    /// Returns whether the verdict is suspicious or unreadable and has not been overruled.
    pub fn is_adverse(&self) -> bool {
        self.outcome > Some(ImageVerdict::Clear) && !self.overruled
    }

    /// Returns the combined verdict, or the round that still needs a reading. Two adverse readings skip arbitration, so
    /// that one person cannot overrule both.
    pub fn combined_verdict(&self) -> Result<ImageVerdict, Round> {
        let is_clear = |reading: &ImageReading| reading.report.verdict == ImageVerdict::Clear;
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
    /// The assigned reviews, starting with the current review.
    pub held: Vec<EntryNo>,
    /// When the first review in `held` became current.
    pub current_since: Timestamp,
}

canonical!(struct Duty { terminals, since, held, current_since });

/// Why a duty ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum DutyEnd {
    /// The analyst signed off, or was signed off by a supervisor.
    SignedOff,
    /// The analyst did not submit a verdict in time.
    TimedOut,
    /// The analyst's role was revoked.
    Revoked,
}

canonical!(enum DutyEnd { 1 => SignedOff, 2 => TimedOut, 3 => Revoked });

impl DutyEnd {
    /// Returns the name used in the API and logs.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}
