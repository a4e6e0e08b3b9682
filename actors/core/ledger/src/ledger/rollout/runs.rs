//! Starts and stops shadow and canary runs, and records shadow comparisons.
//!
//! A shadow run only compares a candidate policy's verdicts with those of the active policy. In a canary run, the
//! candidate decides a fraction of the containers, as long as its hold rate stays within a band.

use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, EntryNo, Principal};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::CERTAIN_PPM;
use portcullis_domain::rollout::{Canary, Comparison};

use super::Run;
use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger};

/// The maximum number of comparisons per log entry.
pub const COMPARISONS_MAX: usize = 64;

impl Ledger {
    pub(super) fn start_run(
        &self,
        by: &Principal,
        digest: Digest,
        mut canary: Option<Canary>,
        reason: String,
    ) -> Result<Decision, Refusal> {
        if !reason.is_empty() {
            check_reason(&reason)?;
        }
        let (_, policy) = self.require_candidate(digest)?;
        if let Some(canary) = &mut canary {
            canary.lanes.sort_unstable();
            canary.lanes.dedup();
            self.check_canary(canary)?;
        }
        match self.rollout.running() {
            Some(run) if run.policy != digest => {
                let other = self.policies.get(&run.policy).map_or("", |policy| &policy.name);
                let detail = detail!("rollout-running", policy = other);
                return Err(Refusal::typed(RefusalReason::RolloutRunning, "sha256", detail));
            }
            Some(run) if run.canary == canary => return Decision::no_change(Answer::Done),
            _ => {}
        }
        if canary.is_some() {
            self.check_lanes_support(policy)?;
            self.check_promotion_criteria(by, policy)?;
        }
        Decision::event(Event::RolloutStarted {
            policy: digest,
            canary,
            reason,
        })
    }

    fn check_canary(&self, canary: &Canary) -> Result<(), Refusal> {
        let invalid = |field, detail| Err(Refusal::typed(RefusalReason::InvalidArgument, field, detail));
        if !(1..=CERTAIN_PPM).contains(&canary.share_ppm) {
            return invalid("canary.share_ppm", detail!("canary-share-range"));
        }
        if !canary.band.is_valid() || canary.band.high_ppm == 0 {
            return invalid("canary.band", detail!("canary-band-range"));
        }
        canary.lanes.iter().try_for_each(|id| self.require_lane(*id).map(drop))
    }

    pub(super) fn stop_run(&self, reason: String) -> Result<Decision, Refusal> {
        check_reason(&reason)?;
        match self.rollout.running() {
            None => Decision::no_change(Answer::Done),
            Some(run) => Decision::event(Event::RolloutStopped {
                policy: run.policy,
                reason,
            }),
        }
    }

    /// Returns the run that started at entry `start_entry`. Fails if that run is no longer active.
    pub(super) fn active_run(&self, start_entry: EntryNo) -> Result<&Run, Refusal> {
        let run = self.rollout.running().filter(|run| run.started.entry == start_entry);
        run.ok_or_else(|| Refusal::typed(RefusalReason::StalePlan, "run", detail!("rollout-ended")))
    }

    /// Records shadow comparisons. Conclusions before the run's cursor are refused, so that none is counted twice after
    /// a leader change.
    pub(in crate::ledger) fn record_shadow_comparisons(
        &self,
        run: EntryNo,
        comparisons: &[Comparison],
    ) -> Result<Decision, Refusal> {
        let run = self.active_run(run)?;
        let ascending = comparisons.is_sorted_by(|a, b| a.entry < b.entry);
        if run.canary.is_some() || !ascending || !(1..=COMPARISONS_MAX).contains(&comparisons.len()) {
            let detail = detail!("shadow-comparisons-range", max = COMPARISONS_MAX);
            return Err(Refusal::typed(RefusalReason::InvalidArgument, "comparisons", detail));
        }
        if comparisons.iter().any(|comparison| comparison.entry < run.cursor) {
            let detail = detail!("shadow-already-compared", entry = run.cursor);
            return Err(Refusal::typed(RefusalReason::StalePlan, "comparisons", detail));
        }
        Decision::event(Event::ShadowCompared {
            policy: run.policy,
            comparisons: comparisons.to_vec(),
        })
    }
}
