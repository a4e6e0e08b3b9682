//! Drills: somebody hurts the cluster that runs, on purpose and for a while, to practise what to do about it.
//!
//! A drill is in the decision log from its plan to its end. Only one is under way at a time, it begins only with a margin, and it is over
//! by itself: nodes do themselves no harm in the name of a drill that the log does not know or that has ended.

use crate::base::codec::canonical;
use crate::base::id::{Digest, EntryNo, Principal, Timestamp};

/// The longest name of a drill, bytes.
pub const NAME_MAX: usize = 64;
/// The longest plan, bytes: the text of its file.
pub const PLAN_MAX: usize = 16 << 10;
/// The longest that a drill may last, milliseconds of log time.
pub const LASTS_MAX_MS: u64 = 24 * 3_600_000;

/// How long an approval holds, milliseconds of log time: a shift.
pub const APPROVED_MS: u64 = 8 * 3_600_000;
/// So many approvals may wait for their drills.
pub const APPROVALS_MAX: usize = 100;

/// What the ledger knows of drills.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Drills {
    /// The one that has begun and that nobody has ended. Its time may be over.
    pub begun: Option<Drill>,
    /// A drill begins only if somebody else has approved its plan.
    pub second_person: bool,
    /// Those that are not used yet. Their time may be over.
    pub approvals: Vec<Approval>,
}

canonical!(struct Drills { begun, second_person, approvals });

impl Drills {
    /// The approvals that hold at this time.
    pub fn approvals(&self, now: Timestamp) -> impl Iterator<Item = &Approval> {
        self.approvals.iter().filter(move |approval| now < approval.ends)
    }

    pub(crate) fn approve(&mut self, new: Approval, now: Timestamp) {
        self.approvals
            .retain(|old| now < old.ends && (old.plan, &old.by) != (new.plan, &new.by));
        self.approvals.push(new);
    }

    pub(crate) fn begin(&mut self, drill: Drill) {
        let plan = plan_digest(&drill.plan);
        self.approvals.retain(|approval| approval.plan != plan);
        self.begun = Some(drill);
    }
}

/// Somebody agrees that another one runs a drill, once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Approval {
    /// What the drill is called.
    pub name: String,
    /// Which plan exactly: [`plan_digest`].
    pub plan: Digest,
    /// Who agrees.
    pub by: Principal,
    /// When it counts for nothing any more.
    pub ends: Timestamp,
}

canonical!(struct Approval { name, plan, by, ends });

/// What a plan is known by, whichever line ends its file was saved with.
pub fn plan_digest(plan: &str) -> Digest {
    Digest::of(plan.replace("\r\n", "\n").trim_end().as_bytes())
}

/// A drill under way.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Drill {
    /// What it is called.
    pub name: String,
    /// The text of its file. Nodes do themselves no other kind of harm than it names.
    pub plan: String,
    /// Who leads it.
    pub by: Principal,
    /// The log entry that it began with, which names it.
    pub entry: EntryNo,
    /// When it began.
    pub at: Timestamp,
    /// When it is over, whether or not anybody ends it.
    pub ends: Timestamp,
}

canonical!(struct Drill { name, plan, by, entry, at, ends });

/// What a drill has shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DrillVerdict {
    /// Everything held that was to hold.
    Passed,
    /// Something did not.
    Failed,
    /// The fault did nothing, or too little was going on to tell.
    Inconclusive,
    /// It was stopped before its end.
    Aborted,
}

canonical!(enum DrillVerdict { 1 => Passed, 2 => Failed, 3 => Inconclusive, 4 => Aborted });

impl DrillVerdict {
    /// All of them.
    pub const ALL: [Self; 4] = [Self::Passed, Self::Failed, Self::Inconclusive, Self::Aborted];

    /// The word in API, reports and logs.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Passed => "passed",
            Self::Failed => "failed",
            Self::Inconclusive => "inconclusive",
            Self::Aborted => "aborted",
        }
    }
}
