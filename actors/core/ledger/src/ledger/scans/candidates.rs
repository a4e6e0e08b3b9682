//! Blocks the containers that an unidentified scan may show (its candidates) until the scan is assigned. Applies from
//! cluster version 6.
//!
//! A suspicious scan blocks the containers that its record mentions, and those with a similar number. The unreadable
//! part of a damaged record may have contained an alarm, so such a record blocks the mentioned containers even if its
//! image is clean. As in `concerns`, each candidate gets a notice: a scan without evidence, which blocks the
//! container but never counts as a scan that the container was selected for.
//!
//! Assigning the scan to a container removes its notices. If the unidentified scan's inspection ends in any other way,
//! the notices stay and each candidate needs an officer's release, so that no control is skipped (invariant P15).

use std::sync::Arc;

use portcullis_domain::alignment::QUEUE_WAIT_MS;
use portcullis_domain::codec::{Canonical, CodecError, Reader, put_tagged, take_tagged, to_bytes};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{Digest, InspectionNo};
use portcullis_domain::inspection::{Inspection, Stage};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{MISREAD_CHARS_MAX, Scan, is_container_number};
use portcullis_domain::scans::{MAX_SCAN_LEAD_MS, RecordedScan};
use portcullis_domain::visit::{Cause, Closure};

use super::notices::{NoticeChange, Severity, build_notice, is_flagged_by_analyst};
use super::traffic::insert_bounded;
use super::visits::ScanTarget;
use crate::ledger::Ledger;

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
    /// That of all scans and notices of the unidentified inspection.
    severity: Severity,
    /// `false` if the record is merely damaged or misread.
    is_suspicious: bool,
    blocked_candidates: Vec<InspectionNo>,
}

const SEVERITY_TAG: u8 = 0x80;

impl Canonical for UnassignedScan {
    fn put(&self, out: &mut Vec<u8>) {
        self.scan.put(out);
        put_tagged(SEVERITY_TAG, &self.severity, out);
        self.is_suspicious.put(out);
        self.blocked_candidates.put(out);
    }

    fn take(from: &mut Reader<'_>) -> Result<Self, CodecError> {
        Ok(Self {
            scan: Canonical::take(from)?,
            severity: take_tagged(SEVERITY_TAG, "severity", from)?,
            is_suspicious: Canonical::take(from)?,
            blocked_candidates: Canonical::take(from)?,
        })
    }
}

/// The candidate check to run after an event is applied.
#[derive(Debug, Clone, Copy)]
pub(in crate::ledger) enum CandidateCheck {
    Scanned(InspectionNo),
    NoticeWithdrawn(InspectionNo),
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
            Event::CauseRemoved {
                inspection,
                cause: Cause::Scan(_),
                ..
            } => Self::NoticeWithdrawn(inspection),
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
    fn from_recorded(
        case: &Inspection,
        recorded: &RecordedScan,
        severity: &Severity,
        awaits_comparison: bool,
    ) -> Option<Self> {
        let scan = &recorded.scan;
        let is_suspicious = (recorded.suspicion > Tier::Release && !recorded.is_clean_upload())
            || is_flagged_by_analyst(case, scan.id)
            || *severity != Severity::default();
        let is_blocking =
            (is_suspicious || scan.is_damaged() || awaits_comparison) && !recorded.detached && !scan.is_notice();
        is_blocking.then(|| Self {
            scan: Arc::clone(scan),
            severity: severity.clone(),
            is_suspicious,
            blocked_candidates: Vec::new(),
        })
    }

    fn notice(&self, (source, id): UnassignedKey, edit_distance: usize) -> Arc<Scan> {
        let subject = if self.is_suspicious {
            detail!("scan-suspicious")
        } else if self.scan.is_damaged() {
            detail!("scan-damaged")
        } else {
            detail!("scan-not-compared")
        };
        let relation = if edit_distance == 0 {
            detail!("scan-mentions-container")
        } else {
            detail!("scan-similar-number")
        };
        let detail = detail!("scan-unassigned", source, subject, relation);
        Arc::new(build_notice(
            &self.scan,
            id,
            self.severity.notice_findings(FindingCode::ScanUnassigned, detail),
        ))
    }
}

impl Ledger {
    /// Queues the notices that an event adds or removes.
    pub(in crate::ledger) fn check_candidates(&mut self, check: Option<CandidateCheck>) {
        match check {
            Some(CandidateCheck::Scanned(no)) => self.track_unassigned(no),
            Some(CandidateCheck::NoticeWithdrawn(no)) => {
                let Some(source) = self.cases.get(no).filter(|case| case.is_unidentified()) else {
                    return;
                };
                let remaining = Severity::of(source, &source.scans);
                self.track_unassigned(no);
                for (key, unassigned) in self.unassigned_scans_of(no) {
                    // A rewritten record must not lower what it reported itself.
                    let mut own = self.cases.get(no).into_iter().flat_map(|case| &case.scans);
                    let is_unchanged = own.any(|item| item.scan == unassigned.scan);
                    if is_unchanged && !remaining.covers(&unassigned.severity) {
                        self.unblock_candidates(key, &unassigned);
                    }
                }
            }
            Some(CandidateCheck::Announced(no)) => self.block_if_candidate(no, |_, _| true),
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

    /// Blocks a container that a change to its case, such as a waiver, lets leave without its misread pass.
    pub(in crate::ledger) fn recheck_misread_passes(&mut self, no: InspectionNo) {
        let case = self.cases.get(no);
        if case.is_some_and(|case| case.conclusion.is_none() && self.may_skip_scan(case)) {
            // A suspicious scan has blocked its candidates at every stage.
            self.block_if_candidate(no, |ledger, unassigned| {
                !unassigned.is_suspicious && ledger.awaits_comparison(&unassigned.scan.named)
            });
        }
    }

    fn block_if_candidate(&mut self, no: InspectionNo, is_relevant: fn(&Self, &UnassignedScan) -> bool) {
        for (key, unassigned) in &self.scans.traffic.unassigned.clone() {
            // Skip a scan that is no longer unidentified: a document may have confirmed the container number that
            // looked misread.
            if is_relevant(self, unassigned)
                && let Some(case) = self.cases.get(no)
                && let Some(distance) = self.candidate_distance(unassigned, case)
                && self.cases.get(key.0).is_some_and(|source| source.is_unidentified())
            {
                self.block_candidate(*key, no, distance);
            }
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
        let severity = self
            .legacy_severity()
            .unwrap_or_else(|| Severity::of(&source, source.scans.iter().filter(|item| !item.detached)));
        let awaits_comparison = self.awaits_comparison(&source.equipment);
        for unassigned in source
            .scans
            .iter()
            .filter_map(|recorded| UnassignedScan::from_recorded(&source, recorded, &severity, awaits_comparison))
        {
            // A change in suspicion or mentioned numbers yields a new notice, which also blocks candidates that were
            // released in the meantime.
            let mentioned = Vec::from_iter(unassigned.scan.mentioned_numbers());
            let id = Digest::of(&to_bytes(&(
                (no, unassigned.scan.id),
                (unassigned.is_suspicious, mentioned),
            )));
            let id = severity.notice_id(id);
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

    /// Whether an unidentified scan's number is nearly right. Excess mass or a load in an empty shows only once such a
    /// scan is compared with the real container's documents.
    pub(super) fn awaits_comparison(&self, number: &EquipmentId) -> bool {
        self.legacy_awaits_comparison()
            .unwrap_or_else(|| is_container_number(number))
    }

    /// Whether a container may be released without a further scan.
    fn may_skip_scan(&self, case: &Inspection) -> bool {
        let may_go_unselected = || self.policy().is_some_and(|(_, policy)| policy.selection.is_some());
        match case.stage {
            Stage::Announced => may_go_unselected(),
            Stage::Profiled => may_go_unselected() && self.awaits_selection(case),
            stage => matches!(stage, Stage::Released | Stage::UnderReview | Stage::Held),
        }
    }

    /// Returns [`Scan::edit_distance_to`] for the container, or `None` if it is not a candidate.
    fn candidate_distance(&self, unassigned: &UnassignedScan, case: &Inspection) -> Option<usize> {
        let scan = &unassigned.scan;
        let distance = scan.edit_distance_to(&case.equipment);
        let may_be_in_port =
            || case.was_physically_present() || case.ready_at.millis_since(scan.captured_at) <= MAX_SCAN_LEAD_MS;
        // A container that another device saw gets the record by a join, and a concluded one has been compared.
        let is_covered_by = |own: &RecordedScan| {
            let is_same_pass = own.scan.captured_at.0.abs_diff(scan.captured_at.0) <= QUEUE_WAIT_MS;
            !own.scan.is_notice() && !own.detached && (is_same_pass || case.conclusion.is_some())
        };
        let may_leave_uncompared =
            || self.awaits_comparison(&scan.named) && self.may_skip_scan(case) && !case.scans.iter().any(is_covered_by);
        let is_similar = match unassigned.is_suspicious {
            true => distance <= MISREAD_CHARS_MAX,
            false => (distance == 0 && scan.is_damaged()) || (distance <= 1 && may_leave_uncompared()),
        };
        let is_candidate = is_similar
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
}
