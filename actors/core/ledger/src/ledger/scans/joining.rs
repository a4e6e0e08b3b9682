//! *Joins* a record to the containers that the lane's alignment has credited it to.
//!
//! A record without a container number is first attached to an unidentified inspection. Once it is credited, the lane
//! actor fetches it with [`Ledger::joins_due`], compares it with the container's declarations, and proposes
//! `RecordPass`. The ledger checks the join against the logged credit, and closes the unidentified inspection. If a
//! later alignment withdraws the credit, the ledger detaches the record in the same command.
//!
//! A record with a misread number is joined in the same way, and so is one that names only one of a trailer's containers.

use std::sync::Arc;

use portcullis_domain::event::Event;
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality};
use portcullis_domain::finding::FindingCode;
use portcullis_domain::id::{Digest, InspectionNo, LaneId, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::outcome::{Refusal, RefusalReason};
use portcullis_domain::policy::Policy;
use portcullis_domain::scan::{Analysis, FileKind, Scan, joined_placeholder_number};

use super::alignment::TrackedRecord;
use super::inbox::RecordTask;
use super::traffic::{LaneTraffic, RecordKey, UnnumberedRecord};
use super::{can_store_repeat_pass, has_room_for_scan};
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

/// Records this many of a scanner's matching windows (`window_ms`) apart can affect each other's joins.
pub(super) const CONTEXT_WINDOWS: u64 = 6;
/// A join waits this long for a gateway that is silent.
pub(super) const GATEWAY_WAIT_MS: u64 = 4 * 60 * 1000;
/// Findings that make a portal record need attention, even if the policy would release the container.
const NOTABLE_PORTAL_FINDINGS: [FindingCode; 4] = [
    FindingCode::GammaAlarm,
    FindingCode::GammaUnexplained,
    FindingCode::BackgroundMissing,
    FindingCode::DetectorSilent,
];

/// A pending check caused by the current command. It may need a log entry.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) enum JoinCheck {
    /// Close the unidentified inspection if the record has been joined to every container.
    CloseSource(LaneId, RecordKey),
    /// Detach the record from a visit that has lost its credit.
    Retract(Digest, InspectionNo),
    /// Before cluster version 8: derive a join again, because the traffic around the record has changed.
    Revalidate(LaneId, RecordKey),
}

impl Ledger {
    /// Whether an unsuspicious record needs no officer's review, and may simply wait until it is joined or expires.
    ///
    /// Images always need review. A record from a sensor that the policy requires also needs review if no other device
    /// on its lane could supply the container number.
    pub(super) fn can_skip_review(&self, policy: &Policy, scan: &Scan, analysis: &Analysis) -> bool {
        let required = policy.required.iter().map(|item| &item.modality);
        let mut policy_sensors = required.chain(policy.selection.iter().flat_map(|item| &item.passive));
        let has_other_device = |lane: LaneId| {
            self.scanners_of(lane).nth(1).is_some() || self.lane(lane).is_some_and(|lane| !lane.spec.devices.is_empty())
        };
        self.is_unremarkable(scan, analysis)
            && (scan.origin.lane().is_some_and(has_other_device)
                || policy_sensors.all(|sensor| {
                    analysis
                        .evidence
                        .iter()
                        .all(|item| item.modality != policy.sensor_for(*sensor))
                }))
    }

    /// Whether a record has no image, and nothing else that an officer must review while its container is unknown.
    pub(in crate::ledger) fn is_unremarkable_ungated(&self, scan: &Scan, analysis: &Analysis) -> bool {
        !analysis.evidence.is_empty()
            && analysis.evidence.iter().all(is_unremarkable_evidence)
            && !scan.has_file(FileKind::Image)
            && scan.unreadable_finding().is_none()
    }

    /// Returns the joins that a lane should propose at `now`.
    pub fn joins_due(&self, lane: LaneId, now: Timestamp) -> Vec<RecordTask> {
        if !self.aligns_records() {
            return self.legacy_joins_due(lane, now).take(1).collect();
        }
        self.credited_joins(lane)
            .filter(|join| !self.is_in_inbox(join.scan.id))
            .collect()
    }

    /// Whether a lane needs its gateways' latest heartbeats to settle a record from shortly before `at`.
    pub fn has_unjoined_record(&self, lane: LaneId, at: Timestamp) -> bool {
        match self.aligns_records() {
            true => self
                .scans
                .traffic
                .lanes
                .get(&lane)
                .is_some_and(|traffic| traffic.aligned.is_unsettled()),
            false => self.legacy_has_unjoined_record(lane, at),
        }
    }

    /// Whether a lane has yet to join a record to inspection `no`, whose container passed at lane time `at`.
    pub(super) fn has_pending_join(&self, lane: LaneId, at: Timestamp, no: InspectionNo) -> bool {
        match self.aligns_records() {
            true => self.credited_joins(lane).any(|join| join.inspection == no),
            false => self.legacy_has_pending_join(lane, at, no),
        }
    }

    fn credited_joins(&self, lane: LaneId) -> impl Iterator<Item = RecordTask> {
        self.scans
            .traffic
            .lanes
            .get(&lane)
            .into_iter()
            .flat_map(move |traffic| {
                let unjoined = traffic.aligned.unjoined_records();
                unjoined.flat_map(move |record| self.missing_credited_joins(traffic, record))
            })
    }

    /// Returns a record's pending joins.
    fn pending_joins(&self, lane: LaneId, scan: &Scan) -> Vec<RecordTask> {
        if !self.aligns_records() {
            return self.legacy_pending_joins(lane, scan);
        }
        let traffic = self.scans.traffic.lanes.get(&lane);
        let joins =
            traffic.and_then(|traffic| Some(self.missing_credited_joins(traffic, traffic.aligned.record(scan.id)?)));
        joins.unwrap_or_default()
    }

    /// Whether a record is credited to a truck whose number an officer has yet to correct.
    pub(super) fn awaits_identification(&self, record: &TrackedRecord) -> bool {
        let mut cases = record
            .ownership
            .credited
            .iter()
            .filter_map(|(no, _)| self.cases.get(*no));
        cases.any(|case| case.is_unidentified())
    }

    /// Returns the joins that are still missing for the containers that a record is credited to.
    pub(super) fn missing_credited_joins(&self, traffic: &LaneTraffic, record: &TrackedRecord) -> Vec<RecordTask> {
        let (id, visits) = (record.id, &record.ownership.credited);
        let unnumbered = traffic.unnumbered.get(&(record.at, id));
        let named = || {
            self.inspections_with_scan(id)
                .find_map(|no| self.cases.get(no).map(AsRef::as_ref))
        };
        let source = match unnumbered {
            // A case that an officer has taken up is not closed by a join.
            Some(unnumbered) => self
                .join_source(id, unnumbered)
                .filter(|case| case.no != unnumbered.source || self.is_scan_only_visit(case)),
            None => named(),
        };
        let recorded = source.and_then(|case| case.scan(id).filter(|item| !case.scan_evidence(item).is_empty()));
        let Some(recorded) = recorded.filter(|item| item.copy_of.is_none() && !self.awaits_identification(record))
        else {
            return Vec::new();
        };
        let lacks_record = |(no, equipment): &(InspectionNo, _)| {
            let visit = self.open_or_recent_visit(*no, equipment);
            let mut joined = self.scans.joined_slots(id).filter(|_| !recorded.detached);
            let is_outdated = joined.any(|slot| slot.inspection == *no && slot.revision != recorded.scan.revision);
            visit.is_ok_and(|case| case.is_none_or(can_store_repeat_pass))
                && (is_outdated || self.inspections_with_scan(id).all(|holder| holder != *no))
        };
        let missing = (0..).zip(visits).filter(|(_, visit)| lacks_record(visit));
        let joins = missing.map(|(position, (no, equipment))| RecordTask {
            inspection: *no,
            neighbour: visits.iter().map(|(other, _)| *other).find(|other| other != no),
            scan: Scan {
                named: joined_placeholder_number(id, position),
                position,
                containers: visits.len() as u8,
                ..Scan::clone(&recorded.scan)
            },
            equipment: equipment.clone(),
        });
        joins.collect()
    }

    /// Whether an unidentified inspection should stay open, because a gateway on its lane may still deliver a record
    /// that identifies the container.
    pub(crate) fn may_still_be_joined(&self, case: &Inspection, now: Timestamp) -> bool {
        let may_be_joined = |scan: &Scan| {
            let timing = self.timing_of(scan);
            // The margin leaves time for the join after the gateway has caught up.
            let needed_until = timing
                .lane_time(scan.captured_at)
                .plus_millis(timing.window_ms + GATEWAY_WAIT_MS);
            scan.origin.lane().is_some_and(|lane| {
                let tracked = self
                    .scans
                    .traffic
                    .lanes
                    .get(&lane)
                    .and_then(|traffic| traffic.aligned.record(scan.id));
                self.scanners_of(lane)
                    .any(|scanner| scanner.delivered_until().is_some_and(|until| until < needed_until))
                    || !self.pending_joins(lane, scan).is_empty()
                    || tracked.is_some_and(|record| self.awaits_identification(record))
            })
        };
        case.is_unidentified()
            && now.millis_since(case.announced_at) <= super::visits::DOCUMENT_TIMEOUT_MS
            && case.scans.iter().any(|recorded| may_be_joined(&recorded.scan))
    }

    pub(super) fn widest_window_ms(&self, lane: LaneId) -> u64 {
        self.scanners_of(lane)
            .map(|scanner| scanner.timing().window_ms)
            .max()
            .unwrap_or(0)
    }

    /// Returns how far apart two records of a lane can be and still affect each other's joins.
    pub(super) fn join_span_ms(&self, lane: LaneId) -> u64 {
        (CONTEXT_WINDOWS + 1) * self.widest_window_ms(lane)
    }

    /// Returns the open visit to copy a record from when joining: its unidentified inspection, or else a visit whose
    /// join was retracted.
    ///
    /// After a retraction, an image is never joined again, because officers have been alerted to it. Nor is a record
    /// that has since been assigned by an officer or revised to include a container number.
    pub(super) fn join_source(&self, id: Digest, record: &UnnumberedRecord) -> Option<&Inspection> {
        if let Some(source) = self.cases.get(record.source) {
            return Some(source);
        }
        let detached_copies = record.joined.iter().filter_map(|no| {
            let case: &Inspection = self.cases.get(*no)?;
            Some((
                case,
                case.scan(id)
                    .filter(|recorded| recorded.detached && recorded.scan.is_joined())?
                    .entry,
            ))
        });
        let (case, _) = detached_copies.max_by_key(|(_, entry)| *entry)?;
        let slots_joined_by_lane = self
            .scans
            .joined_slots(id)
            .filter(|slot| record.joined.contains(&slot.inspection));
        (!record.has_image && slots_joined_by_lane.count() == self.scans.slots_of(id).count()).then_some(case)
    }

    pub(super) fn join_record(
        &self,
        lane: LaneId,
        no: InspectionNo,
        scan: &Arc<Scan>,
        analysis: &Analysis,
    ) -> Result<Decision, Refusal> {
        let normalised = |scan: &Scan| Scan {
            files: scan.normalised_files().collect(),
            ..scan.clone()
        };
        let mut original = Scan::clone(scan);
        if scan.has_finding(FindingCode::JoinUncertain) {
            original.id = scan.revision;
        }
        let mut joins = self.pending_joins(lane, &original).into_iter();
        let Some(join) = joins.find(|join| join.inspection == no && normalised(&join.scan) == normalised(scan)) else {
            let detail = detail!("join-not-supported", lane, inspection = no);
            return refuse(RefusalReason::StalePlan, "scan", detail);
        };
        if analysis.evidence.is_empty() {
            return refuse(
                RefusalReason::InvalidArgument,
                "analysis",
                detail!("join-without-evidence"),
            );
        } else if self
            .cases
            .get(no)
            .is_some_and(|case| !has_room_for_scan(case, scan.id, analysis))
        {
            return refuse(
                RefusalReason::TooMany,
                "scan",
                detail!("join-scans-limit", inspection = no),
            );
        }
        self.scan_event(
            no,
            join.equipment,
            Arc::clone(scan),
            analysis.clone(),
            self.scans.find_original(scan, no),
        )
    }

    /// Adds a newly recorded join to the lane's traffic, and queues the check that closes the unidentified inspection.
    pub(super) fn track_join(&mut self, lane: LaneId, no: InspectionNo, scan: &Scan) {
        let traffic = self.scans.traffic.lanes.entry(lane).or_default();
        let Some(key) = traffic.key_of(scan) else { return };
        if let Some(record) = traffic
            .unnumbered
            .get_mut(&key)
            .filter(|record| !record.joined.contains(&no))
        {
            record.joined.push(no);
        }
        self.scans
            .traffic
            .join_checks
            .push_back(JoinCheck::CloseSource(lane, key));
    }

    /// Returns the next event that closes a joined record's unidentified inspection or retracts a join.
    pub(in crate::ledger) fn next_join_event(&mut self) -> Option<Event> {
        while let Some(&check) = self.scans.traffic.join_checks.front() {
            let event = match check {
                JoinCheck::CloseSource(lane, key) => self.close_source_event(lane, key),
                JoinCheck::Retract(id, no) => self.join_retraction(id, no),
                JoinCheck::Revalidate(lane, key) => self.legacy_join_retraction(lane, key),
            };
            if event.is_some() {
                return event;
            }
            self.scans.traffic.join_checks.pop_front();
        }
        None
    }

    fn close_source_event(&self, lane: LaneId, key: RecordKey) -> Option<Event> {
        let source = self
            .cases
            .get(self.scans.traffic.lanes.get(&lane)?.unnumbered.get(&key)?.source)?;
        let is_joined = self.pending_joins(lane, &source.scan(key.1)?.scan).is_empty();
        let decision = self.detach_scan(source.no, source.equipment.clone(), key.1).ok()?;
        decision.event.filter(|_| is_joined)
    }

    fn join_retraction(&self, id: Digest, no: InspectionNo) -> Option<Event> {
        let slot = self.scans.joined_slots(id).find(|slot| slot.inspection == no)?;
        // A later revision may have named the container.
        let current = self.cases.get(no).and_then(|case| case.scan(id));
        let decision = self.detach_scan(no, slot.equipment.clone(), id).ok()?;
        decision
            .event
            .filter(|_| current.is_none_or(|item| item.scan.is_joined()))
    }
}

pub(super) fn is_unremarkable_evidence(evidence: &Evidence) -> bool {
    let has_finding = |code| evidence.findings.iter().any(|noted| noted.finding.code == code);
    match evidence.modality {
        // A faulty portal has one alarm, instead of a case for each pass.
        Modality::Radiation if has_finding(FindingCode::DeviceFault) => !has_finding(FindingCode::GammaAlarm),
        // `Shielded` means that the measurement was inconclusive.
        Modality::Radiation => {
            evidence
                .final_step()
                .is_some_and(|step| step.ability != DetectionCapability::Shielded)
                && !NOTABLE_PORTAL_FINDINGS.into_iter().any(has_finding)
        }
        other => matches!(other, Modality::Weighbridge | Modality::Ocr),
    }
}
