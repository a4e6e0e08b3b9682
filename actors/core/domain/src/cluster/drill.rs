//! Drills: deliberate, time-limited fault injection into a live cluster, to rehearse the response.
//!
//! The decision log records each drill from its plan to its end. Only one drill runs at a time. It starts only if the
//! cluster has a safety margin, and it expires automatically. Nodes never inject faults for a drill that is not in the
//! log or has ended.

use crate::base::codec::canonical;
use crate::base::id::{Digest, EntryNo, Principal, Timestamp};

/// Maximum length of a drill's name, in bytes.
pub const NAME_MAX: usize = 64;
/// Maximum size of a drill's plan file, in bytes.
pub const PLAN_MAX: usize = 16 << 10;
/// Maximum duration of a drill, in milliseconds, measured by the decision log's timestamps.
pub const DURATION_MAX_MS: u64 = 24 * 3_600_000;

/// Lifetime of an approval (one work shift), in milliseconds, measured by the decision log's timestamps.
pub const APPROVAL_TTL_MS: u64 = 8 * 3_600_000;

/// Maximum number of unused approvals.
pub const APPROVALS_MAX: usize = 100;

/// The ledger's drill state.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Drills {
    /// The drill that was started and not explicitly ended. It may have expired.
    pub begun: Option<Drill>,
    /// If true, a drill can start only after a second person has approved its plan.
    pub second_person: bool,
    /// Unused approvals, some of which may have expired.
    pub approvals: Vec<Approval>,
}

canonical!(struct Drills { begun, second_person, approvals });

impl Drills {
    /// Returns the approvals that have not expired at `now`.
    pub fn unexpired_approvals(&self, now: Timestamp) -> impl Iterator<Item = &Approval> {
        self.approvals.iter().filter(move |approval| now < approval.ends)
    }

    /// Records an approval, which replaces the same person's earlier approval of that plan.
    pub fn approve(&mut self, new: Approval, now: Timestamp) {
        self.approvals
            .retain(|old| now < old.ends && (old.plan, &old.by) != (new.plan, &new.by));
        self.approvals.push(new);
    }

    /// Starts a drill, and spends the approvals of its plan.
    pub fn begin(&mut self, drill: Drill) {
        let plan = plan_digest(&drill.plan);
        self.approvals.retain(|approval| approval.plan != plan);
        self.begun = Some(drill);
    }
}

/// A person's approval for someone else to run a drill once.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Approval {
    /// The drill's name.
    pub name: String,
    /// The [`plan_digest`] of the approved plan.
    pub plan: Digest,
    /// The approver.
    pub by: Principal,
    /// The expiry time.
    pub ends: Timestamp,
}

canonical!(struct Approval { name, plan, by, ends });

/// Hashes a plan, ignoring line-ending style and trailing whitespace.
pub fn plan_digest(plan: &str) -> Digest {
    Digest::of(plan.replace("\r\n", "\n").trim_end().as_bytes())
}

/// A drill in progress.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Drill {
    /// The drill's name.
    pub name: String,
    /// The contents of the plan file. Nodes inject only the kinds of fault that it lists.
    pub plan: String,
    /// The person running the drill.
    pub by: Principal,
    /// The log entry that started the drill, which serves as its id.
    pub entry: EntryNo,
    /// The start time.
    pub at: Timestamp,
    /// The time at which the drill expires, unless it is ended earlier.
    pub ends: Timestamp,
}

canonical!(struct Drill { name, plan, by, entry, at, ends });

/// The outcome of a drill.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr)]
#[strum(serialize_all = "snake_case")]
pub enum DrillVerdict {
    /// All checks passed.
    Passed,
    /// At least one check failed.
    Failed,
    /// The fault had no effect, or there was too little activity to judge.
    Inconclusive,
    /// The drill was stopped early.
    Aborted,
}

canonical!(enum DrillVerdict { 1 => Passed, 2 => Failed, 3 => Inconclusive, 4 => Aborted });

impl DrillVerdict {
    /// All verdicts.
    pub const ALL: [Self; 4] = [Self::Passed, Self::Failed, Self::Inconclusive, Self::Aborted];

    /// Returns the name used in the API, reports and logs.
    pub fn as_str(self) -> &'static str {
        self.into()
    }
}
