//! Stores the records that a lane has to align, and applies the alignments that the lane actor logs. Applies from cluster
//! version 8.
//!
//! The ledger never derives a truck. It joins a record where the alignment credits it, stops a concern's possible owners,
//! and releases nothing near a record that no alignment has covered yet.

use std::sync::Arc;

use imbl::OrdMap;
use portcullis_domain::alignment::{Content, Interval, LaneAlignment, Ownership, QUEUE_WAIT_MS, VisitRef};
use portcullis_domain::codec::{canonical, to_bytes};
use portcullis_domain::event::Event;
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, LaneId, Timestamp};
use portcullis_domain::images::xray_views;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{FileKind, Scan, TimeSpan};
use portcullis_domain::scans::{MAX_SCAN_LEAD_MS, RecordedScan};
use portcullis_domain::transitions::LogPosition;

use super::joining::{JoinCheck, is_unremarkable_evidence};
use super::notices::{build_notice, conflict_findings};
use super::traffic::ENTRIES_MAX;
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

/// More trucks than this cannot pass within [`QUEUE_WAIT_MS`] of a record, so their times are wrong.
const NEIGHBOURS_MAX: usize = 256;

/// A scanner's record or a live pass.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct TrackedRecord {
    pub(super) id: Digest,
    /// `None` for a live pass.
    pub(super) scanner: Option<DeviceId>,
    /// The container of a live pass. The scan index has those of a scanner's record.
    pub(super) live_visit: Option<VisitRef>,
    /// The lane time of its first revision.
    pub(super) at: Timestamp,
    span: TimeSpan,
    /// Corrected for the scanner's offset, like `at`.
    pub(super) received_at: Timestamp,
    pub(super) content: Content,
    pub(super) ownership: Ownership,
}

canonical!(struct TrackedRecord { id, scanner, live_visit, at, span, received_at, content, ownership });

impl TrackedRecord {
    pub(super) fn stated(&self) -> Interval {
        Interval::around(self.at, self.span)
    }
}

/// The recent records of a lane with several devices, and how far they are aligned.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct AlignedLane {
    /// Keyed by the revision that added each record, so roughly in the order of delivery.
    pub(super) records: OrdMap<u64, TrackedRecord>,
    keys: OrdMap<Digest, u64>,
    /// The keys of the credited records that may still need a join.
    unjoined: OrdMap<u64, ()>,
    /// Counts the changes to the records.
    pub(super) revision: u64,
    /// The earliest lane time of a change that no alignment has covered.
    pub(super) changed_from: Option<Timestamp>,
    pub(super) open_from: Option<Timestamp>,
    /// The visits near those changes.
    lagging: Vec<InspectionNo>,
}

canonical!(struct AlignedLane { records, keys, unjoined, revision, changed_from, open_from, lagging });

/// What a visit resumes once its lane has caught up.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct WaitingVisit {
    lagging_lanes: Vec<LaneId>,
    /// The ids of the notices to withdraw.
    pub(super) withdrawals: Vec<Digest>,
    pub(super) has_completed_checks: bool,
}

canonical!(struct WaitingVisit { lagging_lanes, withdrawals, has_completed_checks });

impl AlignedLane {
    pub(super) fn record(&self, id: Digest) -> Option<&TrackedRecord> {
        self.records.get(self.keys.get(&id)?)
    }

    fn record_mut(&mut self, id: Digest) -> Option<&mut TrackedRecord> {
        self.records.get_mut(self.keys.get(&id)?)
    }

    pub(super) fn unjoined_records(&self) -> impl Iterator<Item = &TrackedRecord> {
        self.unjoined.keys().filter_map(|key| self.records.get(key))
    }

    pub(super) fn is_unsettled(&self) -> bool {
        self.changed_from.or(self.open_from).is_some()
    }

    /// Adds a record, or updates a known one's content.
    fn insert(&mut self, record: TrackedRecord) {
        if let Some(known) = self.record_mut(record.id) {
            // A rewritten record withdraws no suspicion, and the part for a second container has the same evidence.
            known.content = Content {
                is_concern: known.content.is_concern,
                is_quiet: known.content.is_quiet && record.content.is_quiet,
                ..record.content
            };
            return;
        }
        self.revision += 1;
        self.keys.insert(record.id, self.revision);
        self.records.insert(self.revision, record);
        if let Some(&(key, ref oldest)) = self.records.get_min().filter(|_| self.records.len() > ENTRIES_MAX) {
            self.keys.remove(&oldest.id);
            self.unjoined.remove(&key);
            self.records.remove(&key);
        }
    }

    fn expect_join(&mut self, id: Digest) {
        if self
            .record(id)
            .is_some_and(|record| !record.ownership.credited.is_empty())
        {
            self.unjoined.extend(self.keys.get(&id).map(|key| (*key, ())));
        }
    }
}

fn content_of(case: &Inspection, recorded: &RecordedScan) -> Content {
    let (scan, evidence) = (&recorded.scan, case.scan_evidence(recorded));
    let has_image = scan.has_file(FileKind::Image) || !xray_views(evidence.clone()).is_empty();
    let is_sound =
        !scan.has_finding(FindingCode::DeviceFault) && !scan.is_damaged() && scan.unreadable_finding().is_none();
    Content {
        containers: scan.containers,
        payload_kg: scan.clues.payload_kg,
        has_image,
        has_evidence: !evidence.is_empty(),
        is_quiet: is_sound
            && !has_image
            && recorded.verdict.tier == Tier::Release
            && !evidence.is_empty()
            && evidence.into_iter().all(is_unremarkable_evidence),
        is_concern: false,
    }
}

impl Ledger {
    fn aligned_lane_mut(&mut self, lane: LaneId) -> &mut AlignedLane {
        &mut self.scans.traffic.lanes.entry(lane).or_default().aligned
    }

    fn needs_alignment(&self, lane: LaneId) -> bool {
        self.aligns_records() && self.has_several_sources(lane)
    }

    /// Whether a lane has a record near the visit's pass that no alignment has covered yet.
    pub(super) fn is_alignment_lagging(&self, no: InspectionNo) -> bool {
        let waiting = self.scans.traffic.waiting.get(&no);
        waiting.is_some_and(|visit| !visit.lagging_lanes.is_empty())
    }

    /// Adds a scan that `visit` has just got, or a new revision of it, to its lane's records.
    pub(super) fn track_record(&mut self, visit: VisitRef, scan: &Scan, received_at: Timestamp) {
        let Some(lane) = scan.origin.lane().filter(|lane| self.needs_alignment(*lane)) else {
            return;
        };
        let (timing, case) = (self.timing_of(scan), self.cases.get(visit.0));
        // The record of a visit that has ended still shows its truck.
        let content = case.and_then(|case| Some(content_of(case, case.scan(scan.id)?)));
        let content = content.unwrap_or(Content {
            containers: scan.containers,
            has_evidence: true,
            ..Content::default()
        });
        let record = TrackedRecord {
            id: scan.id,
            scanner: scan.origin.scanner().cloned(),
            live_visit: scan.origin.scanner().is_none().then_some(visit),
            at: timing.lane_time(scan.captured_at),
            span: scan.clues.span,
            received_at: timing.lane_time(received_at),
            content,
            ownership: Ownership::default(),
        };
        self.aligned_lane_mut(lane).insert(record);
        self.require_alignment(lane, scan.id);
    }

    pub(super) fn track_called_up_truck(&mut self, position: LogPosition, lane: LaneId, visit: VisitRef) {
        if !self.needs_alignment(lane) {
            return;
        }
        let id = Digest::of(&to_bytes(&(lane, position.entry)));
        self.aligned_lane_mut(lane).insert(TrackedRecord {
            id,
            scanner: None,
            live_visit: Some(visit),
            at: position.at,
            span: TimeSpan::default(),
            received_at: position.at,
            content: Content {
                containers: 1,
                has_evidence: true,
                ..Content::default()
            },
            ownership: Ownership::default(),
        });
        self.require_alignment(lane, id);
    }

    /// Notes whether a record that has changed is a concern, and whether its number is confirmed.
    pub(super) fn revise_tracked_record(&mut self, lane: LaneId, scan: &Scan) {
        let is_concern = self.concerns_about(scan).next().is_some();
        let traffic = self.scans.traffic.lanes.get_mut(&lane);
        let Some(record) = traffic.and_then(|traffic| traffic.aligned.record_mut(scan.id)) else {
            return;
        };
        let was_concern = std::mem::replace(&mut record.content.is_concern, is_concern);
        if was_concern != is_concern || !scan.named.findings().is_empty() && !scan.named.is_placeholder() {
            self.require_alignment(lane, scan.id);
        }
    }

    /// Marks the lane's alignment as lagging behind a change to the record `id`.
    pub(super) fn require_alignment(&mut self, lane: LaneId, id: Digest) {
        let traffic = &mut self.scans.traffic;
        let Some(lane_traffic) = traffic.lanes.get_mut(&lane) else {
            return;
        };
        let Some(record) = lane_traffic.aligned.record(id) else {
            return;
        };
        let from = record.stated().from.min(record.received_at);
        let nearby = [record.at, record.received_at].map(|at| lane_traffic.sightings_around(at, QUEUE_WAIT_MS));
        let visits = nearby.into_iter().flat_map(|near| near.take(NEIGHBOURS_MAX));
        let visits = Vec::from_iter(visits.map(|((_, no), _)| *no));
        let aligned = &mut lane_traffic.aligned;
        aligned.revision += 1;
        aligned.changed_from = Some(aligned.changed_from.map_or(from, |earlier| earlier.min(from)));
        aligned.expect_join(id);
        for no in visits {
            let lanes = &mut traffic.waiting.entry(no).or_default().lagging_lanes;
            if !lanes.contains(&lane) {
                lanes.push(lane);
                aligned.lagging.push(no);
            }
        }
    }

    /// Tracks the records of the open visits when cluster version 8 is activated. Their joins have no logged credit, so
    /// no alignment takes them back.
    pub(in crate::ledger) fn start_aligning(&mut self) {
        let cases = self.cases.iter_from(InspectionNo(0));
        let mut records = Vec::from_iter(cases.flat_map(|case| {
            let own = case
                .scans
                .iter()
                .filter(|item| !item.detached && !item.scan.is_notice());
            let recent = own.filter(|item| self.now.millis_since(item.at) <= MAX_SCAN_LEAD_MS);
            recent.map(|item| (item.at, (case.no, case.equipment.clone()), Arc::clone(&item.scan)))
        }));
        records.sort_by_key(|(at, ..)| *at);
        for (at, visit, scan) in records {
            if let Some(lane) = scan
                .origin
                .lane()
                .filter(|_| !scan.has_finding(FindingCode::JoinUncertain))
            {
                self.track_record(visit, &scan, at);
                self.revise_tracked_record(lane, &scan);
            }
        }
    }

    pub(in crate::ledger) fn decide_alignment(
        &self,
        lane: LaneId,
        alignment: &Arc<LaneAlignment>,
    ) -> Result<Decision, Refusal> {
        let aligned = self.scans.traffic.lanes.get(&lane).map(|traffic| &traffic.aligned);
        let is_current = aligned.is_some_and(|aligned| {
            aligned.revision == alignment.revision
                && alignment.changes.iter().all(|(id, _)| aligned.record(*id).is_some())
        });
        if !is_current {
            return refuse(
                RefusalReason::StalePlan,
                "revision",
                detail!("alignment-outdated", lane),
            );
        }
        let alignment = Arc::clone(alignment);
        Decision::event(Event::RecordsAligned { lane, alignment })
    }

    pub(super) fn evolve_alignment(&mut self, position: LogPosition, lane: LaneId, alignment: &LaneAlignment) {
        for (id, ownership) in &alignment.changes {
            let aligned = self.aligned_lane_mut(lane);
            let Some(record) = aligned.record_mut(*id) else {
                continue;
            };
            let former = std::mem::replace(&mut record.ownership, ownership.clone());
            aligned.expect_join(*id);
            let discredited = former
                .credited
                .iter()
                .filter(|visit| !ownership.credited.contains(visit));
            let checks = discredited.map(|(no, _)| JoinCheck::Retract(*id, *no));
            self.scans.traffic.join_checks.extend(checks);
            self.notify_owners(position, lane, *id);
            self.notify_conflicts(lane, *id, &former.conflicts, &ownership.conflicts);
        }
        self.forget_joined_records(lane);
        let aligned = self.aligned_lane_mut(lane);
        (aligned.changed_from, aligned.open_from) = (alignment.unread_from, alignment.open_from);
        if alignment.unread_from.is_none() {
            self.end_lag(lane);
        }
    }

    fn forget_joined_records(&mut self, lane: LaneId) {
        let Some(traffic) = self.scans.traffic.lanes.get(&lane) else {
            return;
        };
        let is_unjoined = |key: &&u64| {
            traffic.aligned.records.get(*key).is_some_and(|record| {
                self.awaits_identification(record) || !self.missing_credited_joins(traffic, record).is_empty()
            })
        };
        let unjoined = traffic.aligned.unjoined.keys().filter(is_unjoined);
        let unjoined = unjoined.map(|key| (*key, ())).collect();
        self.aligned_lane_mut(lane).unjoined = unjoined;
    }

    /// Stops the containers whose numbers conflict on the truck of record `id`, and frees those that no longer do.
    fn notify_conflicts(&mut self, lane: LaneId, id: Digest, former: &[VisitRef], conflicts: &[VisitRef]) {
        let notice = Digest::of(&to_bytes(&(lane, id)));
        for (no, _) in former.iter().filter(|visit| !conflicts.contains(visit)) {
            self.queue_withdrawal(*no, notice);
        }
        let cases = conflicts.iter().filter_map(|(no, _)| self.cases.get(*no));
        let mut scans = cases.flat_map(|case| &case.scans).map(|item| &item.scan);
        let Some(scan) = scans.rfind(|scan| scan.origin.lane() == Some(lane) && !scan.is_notice() && !scan.clues.trial)
        else {
            return;
        };
        let notice = build_notice(
            scan,
            notice,
            conflict_findings(lane, conflicts.iter().map(|visit| &visit.1)),
        );
        for (no, _) in conflicts.iter().filter(|visit| !former.contains(visit)) {
            self.queue_notice(*no, notice.clone());
        }
    }

    /// Lets the visits that waited for the lane's alignment go on.
    pub(super) fn end_lag(&mut self, lane: LaneId) {
        let traffic = self.scans.traffic.lanes.get_mut(&lane);
        let lagging = traffic.map(|traffic| std::mem::take(&mut traffic.aligned.lagging));
        for no in lagging.into_iter().flatten() {
            if let Some(visit) = self.scans.traffic.waiting.get_mut(&no) {
                visit.lagging_lanes.retain(|other| *other != lane);
            }
            self.resume_visit(no);
            self.recheck_reviews(no);
            self.recheck_completion(no);
            self.recheck_waivers(no);
        }
    }

    /// Queues the work that a visit has put off, unless it still waits for its lane.
    pub(super) fn resume_visit(&mut self, no: InspectionNo) {
        if !self.scans.traffic.waiting.contains_key(&no) || self.awaits_lane_actor(no) {
            return;
        }
        let visit = self.scans.traffic.waiting.remove(&no).unwrap_or_default();
        for id in visit.withdrawals {
            self.queue_withdrawal(no, id);
        }
        self.scans
            .traffic
            .due_checks
            .extend(visit.has_completed_checks.then_some(no));
    }
}
