//! Image review: the analysts' duty roster and their verdicts.
//!
//! A *reading* is one person's verdict on an image. A review has a first reading, may need a second, and goes to
//! arbitration if only one of the two clears the image.

mod allocation;
mod evolve;
mod opening;
mod state;

pub(super) use self::state::ImageReviewState;
pub use self::state::{OpenReview, ReviewBacklog};
use portcullis_domain::command::ImageReviewCommand;
use portcullis_domain::detail::Detail;
use portcullis_domain::event::Event;
use portcullis_domain::id::{EntryNo, Principal, TerminalId};
use portcullis_domain::image_review::{
    DutyEnd, ImageReading, ImageReport, ImageReviewPolicy, ImageSource, ImageVerdict, MARKS_MAX, ReviewTask, Round,
};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::{CERTAIN_PPM, Policy, Tier};

use super::scans::stage_after_scan;
use super::validation::refuse;
use super::{Decision, Ledger};

/// Maximum number of analysts on duty.
const DUTIES_MAX: usize = 1000;

impl Ledger {
    /// Returns the active policy's image review settings, or the defaults if it has none.
    pub fn image_review_policy(&self) -> ImageReviewPolicy {
        self.configured_review_policy().cloned().unwrap_or_default()
    }

    fn configured_review_policy(&self) -> Option<&ImageReviewPolicy> {
        self.policy()?.1.image_review.as_ref()
    }

    /// Checks that the targeting rules named for image review exist, since a misspelt name would select no images.
    /// Skipped for a rollback to an earlier policy, whose rules may have been deleted.
    pub(super) fn check_review_rules(&self, policy: &Policy) -> Result<(), Refusal> {
        let mut rule_names = policy.image_review.iter().flat_map(|section| &section.rules);
        match rule_names.find(|name| self.selecting_rules().all(|(_, rule)| rule.spec.name != **name)) {
            Some(name) if !self.policies.activations().contains_key(&policy.digest()) => {
                let detail = detail!("review-rule-unknown", name);
                refuse(RefusalReason::InvalidArgument, "policy.image_review.rules", detail)
            }
            _ => Ok(()),
        }
    }

    pub(super) fn decide_image_review(&self, by: &Principal, command: ImageReviewCommand) -> Result<Decision, Refusal> {
        match command {
            ImageReviewCommand::StartDuty { terminals } => self.start_duty(by, terminals),
            ImageReviewCommand::EndDuty { analyst } => self.end_duty(analyst, DutyEnd::SignedOff),
            ImageReviewCommand::Read {
                review,
                report,
                lot: random_draw,
            } => {
                let (open, round) = self.pending_review_round(review)?;
                // `duty.held` lists the analyst's allocated reviews, starting with the current review.
                let duty = self.duty(by).filter(|duty| duty.held.first() == Some(&review));
                // Accept a verdict on a review that was reclaimed from this analyst, unless it has been reallocated.
                let was_reclaimed =
                    open.holder.is_none() && self.image_reviews.returned_by(by).first() == Some(&review);
                if round == Round::Arbitration || (duty.is_none() && !was_reclaimed) {
                    let detail = detail!("review-not-allocated", review, principal = by);
                    return refuse(RefusalReason::Reserved, "review", detail);
                }
                let reading_time_ms = duty.map_or(0, |duty| self.now.millis_since(duty.current_since));
                self.record_reading(by, (open, round), report, reading_time_ms, random_draw)
            }
            ImageReviewCommand::Arbitrate { review, report } => match self.pending_review_round(review)? {
                pending @ (_, Round::Arbitration) => self.record_reading(by, pending, report, 0, 0),
                _ => {
                    let detail = detail!("review-no-disagreement", review);
                    refuse(RefusalReason::WrongStage, "review", detail)
                }
            },
        }
    }

    fn start_duty(&self, by: &Principal, mut terminals: Vec<TerminalId>) -> Result<Decision, Refusal> {
        terminals.sort_unstable();
        terminals.dedup();
        match self.duty(by) {
            Some(duty) if duty.terminals == terminals => Decision::no_change(Answer::Done),
            None if self.image_reviews.duties.len() >= DUTIES_MAX => {
                let detail = detail!("review-duties-limit", max = DUTIES_MAX);
                refuse(RefusalReason::TooMany, "", detail)
            }
            _ => Decision::event(Event::DutyStarted {
                analyst: by.clone(),
                terminals,
            }),
        }
    }

    fn end_duty(&self, analyst: Principal, cause: DutyEnd) -> Result<Decision, Refusal> {
        match self.duty(&analyst).map(|duty| duty.held.clone()) {
            Some(unfinished_reviews) => Decision::event(Event::DutyEnded {
                analyst,
                cause,
                returned: unfinished_reviews,
            }),
            None => Decision::no_change(Answer::Done),
        }
    }

    fn pending_review_round(&self, id: EntryNo) -> Result<(&OpenReview, Round), Refusal> {
        let pending = self
            .open_review(id)
            .and_then(|open| Some((open, open.review.pending_round()?)));
        pending.ok_or_else(|| {
            let detail = detail!("review-unknown", review = id);
            Refusal::typed(RefusalReason::WrongStage, "review", detail)
        })
    }

    fn record_reading(
        &self,
        by: &Principal,
        (open, round): (&OpenReview, Round),
        report: ImageReport,
        reading_time_ms: u64,
        random_draw: u32,
    ) -> Result<Decision, Refusal> {
        check_report(&report, &open.review.task)?;
        let review = open.review.id;
        // One of the two analysts who disagree may arbitrate, but cannot clear the image alone. They may give a verdict
        // that sends the case to the officers, or agree with the other analyst's `Clear` verdict.
        let is_cleared_by_other = |earlier: &ImageReading| {
            earlier.report.verdict == ImageVerdict::Clear && self.shared_origin(&earlier.by, by).is_none()
        };
        let may_arbitrate_own_dispute = round == Round::Arbitration
            && (report.verdict != ImageVerdict::Clear || open.review.all_readings().any(is_cleared_by_other));
        let is_repeat = self.legacy_is_repeat_reading(by, open).unwrap_or_else(|| {
            !may_arbitrate_own_dispute && open.review.all_readings().any(|earlier| earlier.by == *by)
        });
        if is_repeat {
            let detail = detail!("review-already-read", principal = by, review);
            return refuse(RefusalReason::OwnRuling, "context.principal", detail);
        }
        if report.verdict == ImageVerdict::Clear && self.is_own_upload(by, review) {
            let detail = detail!("review-own-upload", principal = by, review);
            return refuse(RefusalReason::OwnRuling, "context.principal", detail);
        }
        let needs_second_reading = random_draw % CERTAIN_PPM < self.image_review_policy().second_read_ppm
            || (report.verdict == ImageVerdict::Clear && self.may_have_lost_verdict(open));
        let reading = ImageReading {
            by: by.clone(),
            at: self.now,
            round,
            report,
            held_ms: reading_time_ms,
            undeclared: self
                .cases
                .get(open.inspection)
                .is_some_and(|case| case.lacks_goods_declaration()),
            second_due: round == Round::First && needs_second_reading,
        };
        Decision::event(Event::ImageRead {
            inspection: open.inspection,
            equipment: open.equipment.clone(),
            review,
            reading,
            lot: random_draw,
        })
    }

    /// Returns the event that settles a review, if its readings yield a verdict or it is no longer needed.
    fn settlement_due(&self, open: &OpenReview) -> Option<Event> {
        let is_detached = |case: &Inspection| match open.review.task.source {
            ImageSource::Scan(id) => case.scan(id).is_some_and(|scan| scan.detached),
            ImageSource::Pass(_) => false,
        };
        let outcome = open.review.combined_verdict().ok();
        let is_obsolete = open.cancellable && self.cases.get(open.inspection).is_none_or(|case| is_detached(case));
        (outcome.is_some() || is_obsolete).then(|| self.settlement_event(open, outcome))
    }

    pub(super) fn settlement_event(&self, open: &OpenReview, outcome: Option<ImageVerdict>) -> Event {
        let stage = self.cases.get(open.inspection).and_then(|case| {
            let is_last_blocking_review = case.blocking_reviews().map(|review| review.id).eq([open.review.id]);
            let is_unneeded = outcome == Some(ImageVerdict::Unreadable)
                && (case.is_reviewed_file_replaced(&open.review) || case.is_trial_image(open.review.task.source));
            let stage = match outcome > Some(ImageVerdict::Clear) && !is_unneeded {
                true => stage_after_scan(case, Tier::Review),
                false
                    if is_last_blocking_review
                        && !self.is_stopped_without_goods(case)
                        && case.awaits_only_analyst()
                        && !self.opaque_load_needs_officer(case)
                        && !self.lacks_required_check(case) =>
                {
                    Stage::Released
                }
                false => case.stage,
            };
            (stage != case.stage).then_some(stage)
        });
        Event::ImageReviewSettled {
            inspection: open.inspection,
            equipment: open.equipment.clone(),
            review: open.review.id,
            outcome,
            stage,
        }
    }
}

fn check_report(report: &ImageReport, task: &ReviewTask) -> Result<(), Refusal> {
    let invalid = |field: &str, detail: Detail| refuse(RefusalReason::InvalidArgument, field, detail);
    match (report.verdict, report.marks.len()) {
        (ImageVerdict::Suspicious, 0) => return invalid("marks", detail!("review-marks-missing")),
        (ImageVerdict::Clear, 1..) => {
            return invalid("marks", detail!("review-clear-with-marks"));
        }
        (_, count) if count > MARKS_MAX => {
            return invalid("marks", detail!("review-marks-limit", count, max = MARKS_MAX));
        }
        _ => {}
    }
    for mark in &report.marks {
        mark.check()?;
        if task.views.iter().all(|(view, _)| *view != mark.view) {
            return invalid("mark.view", detail!("review-view-missing", view = mark.view));
        }
    }
    Ok(())
}
