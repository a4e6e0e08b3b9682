//! Blocks the containers that an unidentified scan may show (its candidates) until the scan is assigned. Applies from
//! cluster version 6.
//!
//! A suspicious scan blocks the containers that its record mentions, and those with a similar number. The unreadable
//! part of a damaged record may have contained an alarm, so such a record blocks the mentioned containers even if its
//! image is clean. As in `nearby_alarms`, each candidate gets a notice: a scan without evidence, which blocks the
//! container but never counts as a scan that the container was selected for.
//!
//! Assigning the scan to a container removes its notices. If the unidentified scan's inspection ends in any other way,
//! the notices stay and each candidate needs an officer's release, so that no control is skipped (invariant P15).

use std::sync::Arc;

use super::nearby_alarms::build_notice;
use super::traffic::insert_bounded;
use super::visits::{MISREAD_CHARS_MAX, ScanTarget};
use crate::base::codec::{canonical, to_bytes};
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::{Digest, InspectionNo};
use crate::ledger::Ledger;
use crate::log::event::Event;
use crate::screening::gate::Blocker;
use crate::screening::image_review::{ImageSource, ImageVerdict};
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::policy::Tier;
use crate::screening::scans::{MAX_SCAN_LEAD_MS, RecordedScan};
use crate::screening::visit::{Cause, Closure};
use crate::sensing::scan::Scan;

/// Containers with a similar number are blocked only while the scan has fewer candidates than this. Mentioned
/// containers are always blocked.
const BLOCKED_CANDIDATES_MAX: usize = 5;
/// The maximum number of tracked scans. On overflow the oldest is evicted, and its candidates need an officer's
/// release.
const UNASSIGNED_MAX: usize = 1_000;

/// The unidentified inspection, and the id of the notice.
pub(super) type UnassignedKey = (InspectionNo, Digest);

/// An unidentified scan that blocks its candidates, including those announced later.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct UnassignedScan {
    scan: Arc<Scan>,
    /// `false` if the record is merely damaged.
    is_suspicious: bool,
    blocked_candidates: Vec<InspectionNo>,
}

canonical!(struct UnassignedScan { scan, is_suspicious, blocked_candidates });

/// A pending change to a candidate's notices, caused by the current command. It may need a log entry.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum NoticeChange {
    Add(InspectionNo, Arc<Scan>),
    Remove(InspectionNo, Digest),
}

/// The candidate check to run after an event is applied.
#[derive(Debug, Clone, Copy)]
pub(in crate::ledger) enum CandidateCheck {
    Scanned(InspectionNo),
    Announced(InspectionNo),
    Detached(InspectionNo, Digest),
    Identified(InspectionNo),
    Closed(InspectionNo),
}

impl CandidateCheck {
    pub(in crate::ledger) fn for_event(event: &Event) -> Option<Self> {
        Some(match *event {
            Event::ScanRecorded { inspection, .. } | Event::ImageReviewSettled { inspection, .. } => {
                Self::Scanned(inspection)
            }
            Event::Announced { inspection, .. } | Event::Amended { inspection, .. } => Self::Announced(inspection),
            Event::ScanDetached { inspection, scan, .. } => Self::Detached(inspection, scan),
            Event::VisitClosed {
                inspection,
                closure: Closure::Identified,
                ..
            } => Self::Identified(inspection),
            _ => Self::Closed(event.closed_inspection()?),
        })
    }
}

impl UnassignedScan {
    /// Returns `None` if the scan gives no reason to block a container.
    fn from_recorded(case: &Inspection, recorded: &RecordedScan) -> Option<Self> {
        let scan = &recorded.scan;
        let flagged_by_analyst = case.image_reviews.iter().any(|review| {
            review.task.source == ImageSource::Scan(scan.id) && review.outcome == Some(ImageVerdict::Suspicious)
        });
        let is_suspicious = (recorded.suspicion > Tier::Release && !recorded.is_clean_upload()) || flagged_by_analyst;
        let is_blocking = (is_suspicious || scan.is_damaged()) && !recorded.detached && !scan.is_notice();
        is_blocking.then(|| Self {
            scan: Arc::clone(scan),
            is_suspicious,
            blocked_candidates: Vec::new(),
        })
    }

    fn notice(&self, (source, id): UnassignedKey, edit_distance: usize) -> Arc<Scan> {
        let subject = if self.is_suspicious {
            detail!("scan-suspicious")
        } else {
            detail!("scan-damaged")
        };
        let relation = if edit_distance == 0 {
            detail!("scan-mentions-container")
        } else {
            detail!("scan-similar-number")
        };
        let detail = detail!("scan-unassigned", source, subject, relation);
        let finding = Finding::typed(FindingCode::ScanUnassigned, "record", detail);
        Arc::new(build_notice(&self.scan, id, vec![finding]))
    }
}

impl Ledger {
    /// Queues the notices that an event adds or removes.
    pub(in crate::ledger) fn check_candidates(&mut self, check: Option<CandidateCheck>) {
        match check {
            Some(CandidateCheck::Scanned(no)) => self.track_unassigned(no),
            Some(CandidateCheck::Announced(no)) => {
                for (key, unassigned) in &self.scans.traffic.unassigned.clone() {
                    // Skip a scan that is no longer unidentified: a document may have confirmed the container number
                    // that looked misread.
                    if let Some(distance) = self
                        .cases
                        .get(no)
                        .and_then(|case| self.candidate_distance(unassigned, case))
                        && self.cases.get(key.0).is_some_and(|source| source.is_unidentified())
                    {
                        self.block_candidate(*key, no, distance);
                    }
                }
            }
            Some(CandidateCheck::Detached(no, id)) => {
                for (key, unassigned) in self.unassigned_scans_of(no) {
                    // Check that the same revision or image is now attached elsewhere. If the record was rewritten with
                    // another image, the suspicious original is still unassigned.
                    let has_moved = self
                        .scans
                        .slots_of(id)
                        .any(|(_, slot)| slot.matches_scan(&unassigned.scan));
                    if unassigned.scan.id == id && (has_moved || !unassigned.is_suspicious) {
                        self.unblock_candidates(key, &unassigned);
                    }
                }
            }
            Some(CandidateCheck::Identified(no)) => {
                for (key, unassigned) in self.unassigned_scans_of(no) {
                    self.unblock_candidates(key, &unassigned);
                }
            }
            Some(CandidateCheck::Closed(no)) => {
                for (key, _) in self.unassigned_scans_of(no) {
                    self.scans.traffic.unassigned.remove(&key);
                }
            }
            None => {}
        }
    }

    /// Whether a scan of `source` has blocked containers, but `assigned_to` is not among them.
    pub(super) fn is_assigned_outside_candidates(&self, source: InspectionNo, assigned_to: InspectionNo) -> bool {
        let mut blocked_per_scan = self
            .unassigned_scans_of(source)
            .into_iter()
            .map(|(_, scan)| scan.blocked_candidates);
        blocked_per_scan.any(|blocked| !blocked.is_empty() && !blocked.contains(&assigned_to))
    }

    fn unassigned_scans_of(&self, source: InspectionNo) -> Vec<(UnassignedKey, UnassignedScan)> {
        let keys = (source, Digest([0; 32]))..=(source, Digest([u8::MAX; 32]));
        let entries = self.scans.traffic.unassigned.range(keys);
        entries.map(|(key, unassigned)| (*key, unassigned.clone())).collect()
    }

    fn track_unassigned(&mut self, no: InspectionNo) {
        let Some(source) = self.cases.get(no).filter(|case| case.is_unidentified()).cloned() else {
            return;
        };
        for unassigned in source
            .scans
            .iter()
            .filter_map(|recorded| UnassignedScan::from_recorded(&source, recorded))
        {
            // A change in suspicion or mentioned numbers yields a new notice, which also blocks candidates that were
            // released in the meantime.
            let mentioned = Vec::from_iter(unassigned.scan.mentioned_numbers());
            let id = Digest::of(&to_bytes(&(
                (no, unassigned.scan.id),
                (unassigned.is_suspicious, mentioned),
            )));
            if self.scans.traffic.unassigned.contains_key(&(no, id)) {
                continue;
            }
            let mut ranked = Vec::from_iter(self.cases.iter_from(InspectionNo(0)).filter_map(|case| {
                Some((
                    self.candidate_distance(&unassigned, case)?,
                    case.terminal != source.terminal,
                    case.no,
                ))
            }));
            ranked.sort_unstable();
            insert_bounded(&mut self.scans.traffic.unassigned, (no, id), unassigned, UNASSIGNED_MAX);
            for (distance, _, candidate) in ranked {
                self.block_candidate((no, id), candidate, distance);
            }
        }
    }

    /// Returns [`Scan::edit_distance_to`] for the container, or `None` if it is not a candidate.
    fn candidate_distance(&self, unassigned: &UnassignedScan, case: &Inspection) -> Option<usize> {
        let scan = &unassigned.scan;
        let distance = scan.edit_distance_to(&case.equipment);
        let may_be_in_port =
            || case.was_physically_present() || case.ready_at.millis_since(scan.captured_at) <= MAX_SCAN_LEAD_MS;
        let is_candidate = distance <= if unassigned.is_suspicious { MISREAD_CHARS_MAX } else { 0 }
            && !case.is_unannounced()
            && (distance == 0 || may_be_in_port())
            && case.scan(scan.id).is_none_or(|own| own.detached)
            && matches!(self.visit_at(&case.equipment, scan.captured_at), Some(ScanTarget::Visit(no, _)) if no == case.no);
        is_candidate.then_some(distance)
    }

    fn block_candidate(&mut self, key: UnassignedKey, candidate: InspectionNo, edit_distance: usize) {
        let traffic = &mut self.scans.traffic;
        if let Some(unassigned) = traffic.unassigned.get_mut(&key)
            && !unassigned.blocked_candidates.contains(&candidate)
            && (edit_distance == 0 || unassigned.blocked_candidates.len() < BLOCKED_CANDIDATES_MAX)
        {
            unassigned.blocked_candidates.push(candidate);
            traffic
                .notice_changes
                .push_back(NoticeChange::Add(candidate, unassigned.notice(key, edit_distance)));
        }
    }

    fn unblock_candidates(&mut self, key: UnassignedKey, unassigned: &UnassignedScan) {
        let blocked = &unassigned.blocked_candidates;
        // The lane may have joined the scan to a visit automatically. If that visit is not a candidate, the join
        // contradicts the number in the scan, so it is too unreliable to unblock the candidates.
        let is_contradicted = self
            .scans
            .joined_slots(unassigned.scan.id)
            .any(|slot| !blocked.contains(&slot.inspection));
        let traffic = &mut self.scans.traffic;
        traffic.unassigned.remove(&key);
        if !is_contradicted {
            traffic
                .notice_changes
                .extend(blocked.iter().map(|no| NoticeChange::Remove(*no, key.1)));
        }
    }

    /// Returns the next pending event that blocks or unblocks a candidate.
    pub(in crate::ledger) fn next_candidate_event(&mut self) -> Option<Event> {
        while let Some(change) = self.scans.traffic.notice_changes.front() {
            let event = match change {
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

    /// Returns the event that removes a notice, or `None` if the notice is gone or an officer has already released the
    /// container.
    fn notice_removal_event(&self, no: InspectionNo, id: Digest) -> Option<Event> {
        let case = self.cases.get(no)?;
        case.scan(id).filter(|notice| notice.suspicion > Tier::Release)?;
        let (cause, mut without_notice) = (Cause::Scan(id), Inspection::clone(case));
        without_notice.remove_cause(&cause, None);
        let is_released = case.stage == Stage::UnderReview
            && self.release_blockers(&without_notice) == [Blocker::Decision]
            && self.has_valid_release_approval(case)
            && !self.has_record_in_inbox(no);
        Some(Event::CauseRemoved {
            inspection: no,
            equipment: case.equipment.clone(),
            cause,
            controls: None,
            stage: is_released.then_some(Stage::Released),
        })
    }
}
