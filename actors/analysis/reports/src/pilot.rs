//! Measures progress towards the pilot exit criteria that can only be checked against the decision log.

use std::collections::BTreeSet;

use portcullis_domain::drill::DrillVerdict;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::Timestamp;
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::shipment::shipment_keys;

use crate::agreement::Comparison;
use crate::period::Period;
use crate::source::{Error, Source};

/// How many days back the counts go. Long enough for a pilot in which every planned week has to be repeated twice.
const PILOT_DAYS: u64 = 90;

/// The progress of a pilot. Counts cover the last 90 days.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Progress {
    /// Cases that an officer has ruled on.
    pub decided: u64,
    /// Containers with an X-ray image, no find and no pending decision.
    pub compliant_scans: u64,
    /// Containers with a result from both Portcullis and the port's existing process.
    pub compared: u64,
    /// Compared containers on which the two processes disagree.
    pub disagreements: u64,
    /// The time of the first X-ray scan, but no earlier than its container was announced.
    pub first_scan_at: Option<Timestamp>,
    /// The last time that a lane was switched from observe-only to enforcement.
    pub enforced_at: Option<Timestamp>,
    /// The name of the last drill that passed.
    pub passed_drill: Option<String>,
}

/// Estimates the number of distinct shipments among compliant scans. Model training may count fewer shipments, because
/// it also treats similar images as one shipment.
#[derive(Debug, Default)]
pub struct ShipmentCounter {
    keys: BTreeSet<String>,
    /// The number of distinct shipments seen so far.
    pub count: u64,
}

impl ShipmentCounter {
    /// Counts a compliant scanned container, unless it shares its number or its shipment with an earlier one.
    pub fn add(&mut self, case: &Inspection) {
        let has_image = case
            .evidence
            .iter()
            .any(|item| item.evidence.modality == Modality::Radiography);
        let is_compliant = may_count_as_compliant(case.stage) && case.targeting.examination_has_finds() != Some(true);
        if has_image && is_compliant && case.conclusion.is_some() && !case.is_exercise() {
            let mut keys = shipment_keys(&case.manifest);
            keys.push(format!("container {}", case.equipment));
            self.count += u64::from(!keys.iter().any(|key| self.keys.contains(key)));
            self.keys.extend(keys);
        }
    }
}

fn may_count_as_compliant(stage: Stage) -> bool {
    !matches!(
        stage,
        Stage::UnderReview | Stage::Held | Stage::Seized | Stage::Withdrawn
    )
}

/// Returns the period that the counts cover.
pub fn period(now: Timestamp) -> Period {
    Period::last_days(PILOT_DAYS, now.plus_millis(1))
}

/// Computes the progress up to `now`.
///
/// # Errors
/// Fails with [`Error::Source`] if the source cannot be read.
pub fn progress(source: &dyn Source, now: Timestamp) -> Result<Progress, Error> {
    let period = period(now);
    let agreement = Comparison::load(source, period)?.overall.agreement;
    let mut progress = Progress {
        compared: agreement.total,
        disagreements: agreement.total - agreement.events,
        ..Progress::default()
    };
    source.inspections(period, &mut |facts| {
        let has_image = facts
            .sensors
            .iter()
            .any(|(modality, _)| *modality == Modality::Radiography);
        if has_image {
            let times = &facts.timeline;
            let scanned_at = times.pass_at.unwrap_or(times.changed_at).max(facts.announced_at);
            progress.first_scan_at = Some(progress.first_scan_at.map_or(scanned_at, |first| first.min(scanned_at)));
        }
        progress.decided += u64::from(!facts.rulings.is_empty());
        progress.compliant_scans +=
            u64::from(has_image && may_count_as_compliant(facts.stage) && facts.had_threat() != Some(true));
    })?;
    source.events(period.until, &mut |_, leaf| match &leaf.event {
        Event::LaneModeSet {
            observe_only: false, ..
        } => progress.enforced_at = Some(leaf.at),
        Event::DrillEnded {
            name,
            verdict: DrillVerdict::Passed,
            ..
        } => progress.passed_drill = Some(name.clone()),
        _ => {}
    })?;
    Ok(progress)
}
