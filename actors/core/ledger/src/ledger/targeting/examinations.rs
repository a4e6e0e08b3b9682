//! Validates and applies examination records and photos.

use portcullis_domain::command::InspectionSummary;
use portcullis_domain::event::{Actor, Event, events_outside};
use portcullis_domain::examination::{Examination, PHOTOS_MAX, RECORDS_MAX};
use portcullis_domain::fusion::MAX_DEVICE_CLOCK_SKEW_MS;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::Stage;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::version::Rule;

use super::refuse;
use crate::ledger::validation::check_reason;
use crate::ledger::{Decision, Ledger};

impl Ledger {
    pub(super) fn record_examination(
        &self,
        no: InspectionNo,
        examination: Examination,
        correction: Option<String>,
        closed_summary: Option<InspectionSummary>,
    ) -> Result<Decision, Refusal> {
        examination.check()?;
        for (index, find) in examination.finds.iter().enumerate() {
            let mut policies = self.policies.all().values();
            if find.family.custom_name().is_some() && !policies.any(|policy| policy.family_rule(find.family).is_some())
            {
                let detail = detail!("examination-family-unknown", family = find.family);
                return refuse(
                    RefusalReason::InvalidArgument,
                    &format!("finds[{index}].custom_family"),
                    detail,
                );
            }
        }
        if examination
            .examined_at
            .is_some_and(|at| at.millis_since(self.now) > MAX_DEVICE_CLOCK_SKEW_MS)
        {
            return refuse(
                RefusalReason::InvalidArgument,
                "examined_at_ms",
                detail!("examination-in-future"),
            );
        }
        let summary = self.inspection_summary(no, closed_summary)?;
        let is_examination_due = self.cases.get(no).is_some_and(|case| case.targeting.examination_due);
        // `summary.found` is whether the latest examination record has a find, or `None` if there is no record.
        match (&correction, summary.found) {
            (Some(reason), Some(_)) => check_reason(reason)?,
            (Some(_), None) => {
                let detail = detail!("examination-missing", inspection = no);
                return refuse(RefusalReason::WrongStage, "correction", detail);
            }
            (None, Some(_)) if !is_examination_due => {
                let detail = detail!("examination-exists", inspection = no);
                return refuse(RefusalReason::WrongStage, "correction", detail);
            }
            (None, _) => self.check_examinable(no, &summary)?,
        }
        if summary.records as usize >= RECORDS_MAX {
            let detail = detail!("examinations-limit", inspection = no, max = RECORDS_MAX);
            return refuse(RefusalReason::TooMany, "inspection", detail);
        }
        Decision::event(Event::ExaminationRecorded {
            inspection: no,
            equipment: summary.equipment,
            examination,
            correction,
            found_before: summary.found,
            rules: summary.rules,
        })
    }

    pub(super) fn add_photo(
        &self,
        no: InspectionNo,
        photo: Digest,
        closed_summary: Option<InspectionSummary>,
    ) -> Result<Decision, Refusal> {
        let summary = self.inspection_summary(no, closed_summary)?;
        if summary.found.is_none() {
            self.check_examinable(no, &summary)?;
        }
        if summary.photos as usize >= PHOTOS_MAX {
            let detail = detail!("examination-photos-limit", inspection = no, max = PHOTOS_MAX);
            return refuse(RefusalReason::TooMany, "photo", detail);
        }
        Decision::event(Event::PhotoAdded {
            inspection: no,
            equipment: summary.equipment,
            photo,
        })
    }

    /// Checks that an examination can be recorded: the container must be `Held`, `Seized` or `Observed`, or have
    /// departed.
    fn check_examinable(&self, no: InspectionNo, summary: &InspectionSummary) -> Result<(), Refusal> {
        let detail = match self.cases.get(no) {
            None if summary.withdrawn => detail!("examination-withdrawn"),
            None => return Ok(()),
            Some(case) if matches!(case.stage, Stage::Held | Stage::Seized | Stage::Observed) => return Ok(()),
            Some(case) if case.targeting.examination_due || case.targeting.hold.is_some() => {
                detail!("examination-before-lane", stage = case.stage)
            }
            Some(case) => detail!("examination-not-referred", stage = case.stage),
        };
        refuse(
            RefusalReason::WrongStage,
            "inspection",
            detail!("inspection-problem", inspection = no, problem = detail),
        )
    }

    pub(in crate::ledger) fn evolve_examination(&mut self, position: LogPosition, actor: &Actor, event: Event) {
        match event {
            Event::ExaminationRecorded {
                inspection,
                ref equipment,
                ref examination,
                found_before,
                ref rules,
                ..
            } => {
                for rule in rules {
                    self.update_rule(*rule, |rule| {
                        rule.examined += u64::from(found_before.is_none());
                        rule.finds = rule.finds.saturating_sub(u64::from(found_before == Some(true)));
                        rule.finds += u64::from(!examination.finds.is_empty());
                    });
                }
                let is_new_find = !examination.finds.is_empty() && found_before != Some(true);
                // `Rule::VisitsAreTracked` is the feature gate for cluster version 4, not a targeting rule.
                if is_new_find && self.is_rule_active(Rule::VisitsAreTracked) && self.cases.get(inspection).is_none() {
                    self.handle_late_find(position, inspection, equipment);
                }
                self.apply_to_inspection(position, inspection, actor, event);
            }
            Event::PhotoAdded { inspection, .. } => self.apply_to_inspection(position, inspection, actor, event),
            events_outside!(Examination) => {}
        }
    }
}
