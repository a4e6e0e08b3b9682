//! Adds and withdraws *notices*. A notice is a scan without evidence that stops a container because of a record that
//! may be its own. `concerns` and `candidates` decide which containers get one.

use std::sync::Arc;

use portcullis_domain::codec::{canonical, to_bytes};
use portcullis_domain::detail::{Detail, Value};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::gate::Blocker;
use portcullis_domain::id::{Digest, InspectionNo, LaneId};
use portcullis_domain::image_review::{ImageSource, ImageVerdict};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_domain::scans::RecordedScan;
use portcullis_domain::visit::Cause;

use crate::ledger::Ledger;

/// A container with this many open notices from its lane gets no more that say the same, which leaves room for its own
/// records. It then loses none either.
const LANE_NOTICES_MAX: usize = 8;

/// A pending change to a container's notices, caused by the current command. It may need a log entry.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum NoticeChange {
    Add(InspectionNo, Arc<Scan>),
    Remove(InspectionNo, Digest),
}

/// What a notice inherits from its record, so that releasing a possible owner is as hard as releasing the real one.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Severity {
    pub(super) findings: Vec<Finding>,
    pub(super) needs_examination: bool,
}
canonical!(struct Severity { findings, needs_examination });

impl Severity {
    /// Combines the severity of some scans of `case`.
    pub(super) fn of<'a>(case: &Inspection, scans: impl IntoIterator<Item = &'a RecordedScan>) -> Self {
        let mut severity = Self::default();
        for recorded in scans {
            severity.findings.extend(case.radiation_findings(recorded));
            if is_flagged_by_analyst(case, recorded.scan.id) || recorded.scan.has_finding(FindingCode::AnalystSuspicion)
            {
                let detail = detail!("image-flagged-elsewhere", source = case.no);
                severity
                    .findings
                    .push(Finding::typed(FindingCode::AnalystSuspicion, "record", detail));
            }
            severity.needs_examination |= recorded.verdict.tier == Tier::Exam;
        }
        severity.findings.sort_by_key(|finding| finding.code);
        severity.findings.dedup_by_key(|finding| finding.code);
        severity
    }

    /// Whether this has every finding that `other` has.
    pub(super) fn covers(&self, other: &Self) -> bool {
        other
            .findings
            .iter()
            .all(|item| self.findings.iter().any(|own| own.code == item.code))
    }

    /// Derives a notice's id from `id`. A record that gets worse thus has a new notice, which also stops the containers
    /// that were released in the meantime.
    pub(super) fn notice_id(&self, id: Digest) -> Digest {
        if *self == Self::default() {
            return id;
        }
        let codes = Vec::from_iter(self.findings.iter().map(|finding| finding.code));
        Digest::of(&to_bytes(&(id, (codes, self.needs_examination))))
    }

    /// Returns the findings of a notice. `code` and `reason` say why the record may be the container's.
    pub(super) fn notice_findings(&self, code: FindingCode, mut reason: Detail) -> Vec<Finding> {
        if self.needs_examination {
            reason = reason.with("examine", Value::Flag(true));
        }
        [Finding::typed(code, "record", reason)]
            .into_iter()
            .chain(self.findings.iter().cloned())
            .collect()
    }
}

/// Whether `case` has [`LANE_NOTICES_MAX`] open notices like this one.
fn is_saturated(case: &Inspection, notice: &Scan) -> bool {
    let kind = |scan: &Scan| {
        (
            Vec::from_iter(scan.findings.iter().map(|item| item.code)),
            scan.is_notice_by_time(),
            scan.is_notice_for_examination(),
        )
    };
    let alike = case
        .scans
        .iter()
        .filter(|item| item.suspicion > Tier::Release && kind(&item.scan) == kind(notice));
    (notice.has_finding(FindingCode::AlarmNearby) || notice.is_notice_by_time()) && alike.count() >= LANE_NOTICES_MAX
}

pub(super) fn is_flagged_by_analyst(case: &Inspection, id: Digest) -> bool {
    let mut reviews = case.image_reviews.iter();
    reviews
        .any(|review| review.task.source == ImageSource::Scan(id) && review.outcome == Some(ImageVerdict::Suspicious))
}

/// Whether a finding of a record or notice may mean a radiation alarm.
pub(super) fn reports_radiation(code: FindingCode) -> bool {
    use FindingCode::{AlarmNearby, GammaUnexplained, NeutronAlarm, PortalAlarm, PortalGammaAlarm};
    matches!(
        code,
        AlarmNearby | GammaUnexplained | NeutronAlarm | PortalAlarm | PortalGammaAlarm
    )
}

/// Returns the findings of the notice for a truck on which the devices read different valid numbers.
pub(super) fn conflict_findings<'a>(lane: LaneId, numbers: impl Iterator<Item = &'a EquipmentId>) -> Vec<Finding> {
    let conflict = detail!("vehicle-numbers-conflict", lane, numbers = Value::names(numbers));
    vec![
        Finding::typed(
            FindingCode::ScanUnassigned,
            "record",
            detail!("vehicle-needs-identification"),
        ),
        Finding::typed(FindingCode::NumberConflict, "record", conflict),
    ]
}

/// Builds a notice: a scan without files or personal data that refers to the record of `scan`.
pub(in crate::ledger) fn build_notice(scan: &Scan, id: Digest, findings: Vec<Finding>) -> Scan {
    let mut notice = Scan {
        id,
        revision: scan.id,
        limited_to: None,
        position: 0,
        containers: 1,
        fingerprint: None,
        files: Vec::new(),
        record: None,
        names: Vec::new(),
        findings,
        ..scan.clone()
    };
    notice.copy_clues.sketch = None;
    notice
}

impl Ledger {
    /// Queues a notice ahead of all withdrawals, so that the container is not released in between.
    pub(super) fn queue_notice(&mut self, no: InspectionNo, notice: Scan) {
        if let Some(waiting) = self.scans.traffic.waiting.get_mut(&no) {
            waiting.withdrawals.retain(|id| *id != notice.id);
        }
        let changes = &mut self.scans.traffic.notice_changes;
        changes.retain(|change| *change != NoticeChange::Remove(no, notice.id));
        changes.push_front(NoticeChange::Add(no, Arc::new(notice)));
    }

    pub(super) fn queue_withdrawal(&mut self, no: InspectionNo, id: Digest) {
        self.scans
            .traffic
            .notice_changes
            .push_back(NoticeChange::Remove(no, id));
    }

    /// Returns the next pending event that adds or withdraws a notice.
    pub(in crate::ledger) fn next_notice_event(&mut self) -> Option<Event> {
        while let Some(change) = self.scans.traffic.notice_changes.front().cloned() {
            let event = match &change {
                // The withdrawal could not restore the release now, and nothing would do so later.
                NoticeChange::Remove(no, id) if self.aligns_records() && self.awaits_lane_actor(*no) => {
                    self.scans.traffic.waiting.entry(*no).or_default().withdrawals.push(*id);
                    None
                }
                NoticeChange::Add(no, notice) if self.cases.get(*no).is_some_and(|case| is_saturated(case, notice)) => {
                    None
                }
                NoticeChange::Add(no, notice) => self.notice_event(*no, Arc::clone(notice)),
                NoticeChange::Remove(no, id) => self.notice_removal_event(*no, *id),
            };
            if event.is_some() {
                return event;
            }
            self.scans.traffic.notice_changes.pop_front();
        }
        None
    }

    /// Returns the event that adds a notice to an open inspection, or `None` if it already has the notice.
    pub(in crate::ledger) fn notice_event(&self, no: InspectionNo, notice: Arc<Scan>) -> Option<Event> {
        let case = self.cases.get(no).filter(|case| case.scan(notice.id).is_none())?;
        let analysis = Analysis {
            evidence: Vec::new(),
            manifest: case.manifest_digest(),
        };
        self.scan_event(case.no, case.equipment.clone(), notice, analysis, None)
            .ok()?
            .event
    }

    /// Returns the event that removes a notice, or `None` if the notice is gone or an officer has already released the
    /// container.
    fn notice_removal_event(&self, no: InspectionNo, id: Digest) -> Option<Event> {
        let case = self.cases.get(no)?;
        case.scan(id)
            .filter(|notice| notice.suspicion > Tier::Release && !is_saturated(case, &notice.scan))?;
        let (cause, mut without_notice) = (Cause::Scan(id), Inspection::clone(case));
        without_notice.remove_cause(&cause, None);
        Some(Event::CauseRemoved {
            inspection: no,
            equipment: case.equipment.clone(),
            cause,
            controls: None,
            stage: Some(self.stage_without_notice(&without_notice)).filter(|stage| *stage != case.stage),
        })
    }

    /// Returns the stage that a container goes back to, given its state without a withdrawn notice.
    fn stage_without_notice(&self, case: &Inspection) -> Stage {
        if let Some(stage) = self.legacy_stage_without_notice(case) {
            return stage;
        }
        if case.stage != Stage::UnderReview || case.suspicion() > Tier::Release {
            case.stage
        } else if self.is_scan_only_visit(case) && !case.is_unidentified() {
            Stage::Announced
        } else if self.is_releasable_without_officer(case) {
            Stage::Released
        } else if self.is_still_observed(case) {
            Stage::Observed
        } else {
            case.stage
        }
    }

    /// Whether a container was assessed on lanes that still only observe, and no officer has taken up its case.
    fn is_still_observed(&self, case: &Inspection) -> bool {
        let lanes = Vec::from_iter(case.contributing_scans().filter_map(|item| item.scan.origin.lane()));
        case.rollout.observed
            && case.adjudications.is_empty()
            && case.pending_ruling(self.now).is_none()
            && self.release_blockers(case) == [Blocker::Decision]
            && !lanes.is_empty()
            && lanes.into_iter().all(|lane| self.is_observe_only(lane))
    }

    pub(in crate::ledger) fn is_releasable_without_officer(&self, case: &Inspection) -> bool {
        case.stage == Stage::UnderReview
            && self.release_blockers(case) == [Blocker::Decision]
            && self.has_valid_release_approval(case)
            && !self.has_record_in_inbox(case.no)
    }
}
