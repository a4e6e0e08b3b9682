//! The queue of stored scanner records that await interpretation by their lane. Applies from cluster version 6.
//!
//! The receiving node stores a record without decoding it, and queues one *part* for each container that the record
//! names. The lane actor fetches the parts with [`Ledger::records_to_interpret`] and proposes `RecordPass` for each.
//! Until then, the container gets no selection, conclusion or first release.

use std::collections::BTreeSet;
use std::sync::Arc;

use imbl::{OrdMap, Vector};
use portcullis_domain::alignment::Interval;
use portcullis_domain::codec::canonical;
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, LaneId, Timestamp};
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::scan::{Analysis, CONTAINERS_MAX, FINDINGS_MAX, Scan, placeholder_number};

use super::plates::SAME_PLATE_MAX;
use super::uploads::Upload;
use super::visits::ScanTarget;
use super::{SCANS_MAX, check_record, has_room_for_scan, overflow_alarm};
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};

/// The maximum number of queued parts per scanner. Further records are refused and stay in the gateway's directory.
const PARTS_PER_SCANNER_MAX: usize = 512;

/// A record that a lane has to interpret for one container: a part from its inbox, or a record without a container
/// number that was *joined* (matched by time or licence plate) to the container.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordTask {
    /// The container's visit, open or ended.
    pub inspection: InspectionNo,
    /// The visit of another container on the same trailer.
    pub neighbour: Option<InspectionNo>,
    /// The record to attach to the visit. Each visit gets its own copies of the files, but at this point the record may
    /// still refer to another visit's copies.
    pub scan: Scan,
    pub(super) equipment: EquipmentId,
}

#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Inbox {
    /// The queued parts of all lanes, in order of receipt.
    parts: Vector<Part>,
    /// Recent manual uploads, by record id. Retained after interpretation.
    pub(super) uploads: OrdMap<Digest, Upload>,
    /// The visits that a new revision of a record no longer names. Empty between commands.
    misattached: Vector<(Digest, InspectionNo, EquipmentId)>,
}

canonical!(struct Inbox { parts, uploads } besides { misattached });

/// A queued record for one of the containers that it covers.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Part {
    /// `None` for a container that appears only in the image. The lane opens a visit for `equipment`, which then
    /// receives the part.
    inspection: Option<InspectionNo>,
    equipment: EquipmentId,
    scan: Arc<Scan>,
    /// All container numbers in the record. `scan.named` is the number that this part is for.
    numbers: Vec<EquipmentId>,
    pub(super) received_at: Timestamp,
}

canonical!(struct Part { inspection, equipment, scan, numbers, received_at });

impl Part {
    fn matches(&self, id: Digest, revision: Digest, scanned_number: &EquipmentId) -> bool {
        (self.scan.id, self.scan.revision, &self.scan.named) == (id, revision, scanned_number)
    }

    /// Returns the stored record merged with the decoding results in `proposed`. The lane cannot change any other
    /// field.
    fn with_decoded_fields(&self, proposed: &Scan) -> Scan {
        let mut scan = Scan::clone(&self.scan);
        let is_new = |finding: &&Finding| !finding.code.is_vendor_alarm() && !self.scan.findings.contains(finding);
        scan.findings.extend(proposed.findings.iter().filter(is_new).cloned());
        scan.findings.truncate(FINDINGS_MAX);
        scan.containers = scan.containers.max(proposed.containers.min(2));
        (scan.fingerprint, scan.setup.order) = (proposed.fingerprint, proposed.setup.order);
        scan.copy_clues.sketch.clone_from(&proposed.copy_clues.sketch);
        if scan.normalised_files().eq(proposed.normalised_files()) {
            scan.files.clone_from(&proposed.files);
        }
        scan
    }
}

impl Inbox {
    /// Returns the visit of the queued part with this record id, revision and container number.
    pub(super) fn visit_of(
        &self,
        id: Digest,
        revision: Digest,
        scanned_number: &EquipmentId,
    ) -> Option<(InspectionNo, &EquipmentId)> {
        let part = self
            .parts
            .iter()
            .find(|part| part.matches(id, revision, scanned_number))?;
        Some((part.inspection?, &part.equipment))
    }

    pub(super) fn push(
        &mut self,
        (no, equipment): (InspectionNo, &EquipmentId),
        scan: &Arc<Scan>,
        numbers: &[EquipmentId],
        at: Timestamp,
    ) {
        self.parts.push_back(Part {
            inspection: Some(no),
            equipment: equipment.clone(),
            scan: Arc::clone(scan),
            numbers: numbers.to_vec(),
            received_at: at,
        });
    }

    /// Removes and returns the part that a lane has just interpreted as `scan`. Returns `None` if the scan came from a
    /// join.
    pub(super) fn take(&mut self, scan: &Scan) -> Option<Part> {
        let position = self
            .parts
            .iter()
            .position(|part| part.matches(scan.id, scan.revision, &scan.named))?;
        Some(self.parts.remove(position))
    }

    pub(super) fn records(&self) -> impl Iterator<Item = &Scan> {
        self.parts.iter().map(|part| &*part.scan)
    }

    pub(super) fn records_of(&self, no: InspectionNo) -> impl Iterator<Item = &Scan> {
        self.parts
            .iter()
            .filter(move |part| part.inspection == Some(no))
            .map(|part| &*part.scan)
    }

    pub(super) fn visits_of(&self, id: Digest) -> impl Iterator<Item = InspectionNo> {
        self.parts
            .iter()
            .filter(move |part| part.scan.id == id)
            .filter_map(|part| part.inspection)
    }

    fn parts_from_scanner(&self, scanner: &DeviceId) -> impl Iterator<Item = &Part> {
        self.parts
            .iter()
            .filter(move |part| part.scan.origin.scanner() == Some(scanner))
    }
}

impl Ledger {
    /// Whether a visit has a record that its lane has not interpreted yet.
    pub fn has_record_in_inbox(&self, no: InspectionNo) -> bool {
        self.scans.traffic.inbox.records_of(no).next().is_some()
    }

    /// Whether a visit must not be released yet, because its lane has a record to interpret or to align.
    pub fn awaits_lane_actor(&self, no: InspectionNo) -> bool {
        self.has_record_in_inbox(no) || self.is_alignment_lagging(no)
    }

    /// Whether a part of the record with this id is not interpreted yet.
    pub fn is_in_inbox(&self, id: Digest) -> bool {
        self.scans.traffic.inbox.records().any(|scan| scan.id == id)
    }

    /// Whether a lane has a queued record without a valid container number that could belong to a truck passing at
    /// `at`. That time must already be corrected for the scanner's offset.
    pub(super) fn has_unnumbered_in_inbox(&self, lane: LaneId, at: Timestamp) -> bool {
        self.scans.traffic.inbox.records().any(|scan| {
            let timing = self.timing_of(scan);
            scan.origin.lane() == Some(lane)
                && Interval::around(timing.lane_time(scan.captured_at), scan.clues.span).gap_ms(Interval::instant(at))
                    <= 2 * timing.window_ms
                && !scan.named.findings().is_empty()
        })
    }

    /// Returns when the scanner's oldest queued record was received.
    pub(crate) fn oldest_in_inbox(&self, scanner: &DeviceId) -> Option<Timestamp> {
        Some(self.scans.traffic.inbox.parts_from_scanner(scanner).next()?.received_at)
    }

    /// Returns the parts that a lane can interpret now, oldest first. They may be interpreted concurrently.
    pub fn records_to_interpret(&self, lane: LaneId) -> impl Iterator<Item = RecordTask> {
        self.next_parts(lane).filter_map(|part| {
            let inspection = self.visit_of_part(part)?;
            let named_neighbour =
                || self.open_inspection(part.numbers.iter().find(|other| **other != part.scan.named)?);
            Some(RecordTask {
                inspection,
                neighbour: self
                    .other_inspection_in_scan(part.scan.id, inspection)
                    .or_else(named_neighbour)
                    .map(|case| case.no),
                scan: Scan::clone(&part.scan),
                equipment: part.equipment.clone(),
            })
        })
    }

    /// Returns the placeholder id of a container that the lane must open a visit for, because it appears in an image
    /// but is not named in the record.
    pub fn visit_to_open(&self, lane: LaneId) -> Option<&EquipmentId> {
        Some(
            &self
                .next_parts(lane)
                .find(|part| self.visit_of_part(part).is_none())?
                .equipment,
        )
    }

    /// Returns the visit of a second container that appears in this revision's image but is not named in the record.
    pub fn unnamed_container_of(&self, id: Digest, revision: Digest) -> Option<(InspectionNo, &EquipmentId)> {
        let slot = self.scans.slot(id, &placeholder_number(id, 1))?;
        (slot.revision == revision).then_some((slot.inspection, &slot.equipment))
    }

    /// Returns the first queued part of each record, so that a record's parts and revisions are recorded in order.
    /// Parts belong to their scanner's current lane, because a former lane may have been removed.
    fn next_parts(&self, lane: LaneId) -> impl Iterator<Item = &Part> {
        let mut seen = BTreeSet::new();
        self.scans
            .traffic
            .inbox
            .parts
            .iter()
            .filter(move |part| self.lane_of_part(part) == Some(lane) && seen.insert(part.scan.id))
    }

    /// Returns the lane of each queued part.
    pub fn lanes_with_records(&self) -> impl Iterator<Item = LaneId> {
        self.scans
            .traffic
            .inbox
            .parts
            .iter()
            .filter_map(|part| self.lane_of_part(part))
    }

    fn lane_of_part(&self, part: &Part) -> Option<LaneId> {
        self.scanner(part.scan.origin.scanner()?)?.lane()
    }

    fn visit_of_part(&self, part: &Part) -> Option<InspectionNo> {
        part.inspection
            .or_else(|| Some(self.open_inspection(&part.equipment)?.no))
    }

    pub(super) fn receive_record(
        &self,
        (no, equipment): (InspectionNo, EquipmentId),
        scan: Arc<Scan>,
        numbers: Vec<EquipmentId>,
        same_plate: Vec<Digest>,
    ) -> Result<Decision, Refusal> {
        let (scanner, inbox) = (check_record(&scan)?, &self.scans.traffic.inbox);
        self.require_scanner(scanner)?;
        let is_consistent = numbers.len() == usize::from(scan.containers)
            && numbers.get(usize::from(scan.position)) == Some(&scan.named);
        if !is_consistent || numbers.len() > CONTAINERS_MAX || same_plate.len() > SAME_PLATE_MAX {
            return refuse(
                RefusalReason::InvalidArgument,
                "record",
                detail!("record-parts-inconsistent"),
            );
        }
        if self.scans.has_revision(&scan, no)
            || inbox
                .parts
                .iter()
                .any(|part| part.matches(scan.id, scan.revision, &scan.named))
        {
            return Decision::no_change(Answer::Done);
        }
        if inbox.parts_from_scanner(scanner).count() >= PARTS_PER_SCANNER_MAX {
            let detail = detail!("record-inbox-full", max = PARTS_PER_SCANNER_MAX, scanner);
            return refuse(RefusalReason::LaneBusy, "scanner", detail);
        }
        let case = self.open_or_recent_visit(no, &equipment)?;
        // A deliberate bug for mutation tests. Production builds omit this statement.
        mutant!(LaterScanDropped, {
            if case.is_some_and(|case| {
                case.conclusion.is_some() || case.stage == portcullis_domain::inspection::Stage::Released
            }) {
                return Decision::no_change(Answer::Done);
            }
        });
        let queued_count = inbox.records_of(no).count();
        if case.is_some_and(|case| case.scan(scan.id).is_none() && case.scans.len() + queued_count >= SCANS_MAX) {
            return Decision::event(overflow_alarm(scanner, no, &equipment));
        }
        Decision::event(Event::RecordReceived {
            inspection: no,
            equipment,
            scan: self.with_lane(scan),
            numbers,
            same_plate,
        })
    }

    /// Records a lane's interpretation of an inbox part or a join. A part is recorded even if its visit has since
    /// ended.
    pub(in crate::ledger) fn record_pass(
        &self,
        lane: LaneId,
        no: InspectionNo,
        proposed: &Arc<Scan>,
        analysis: &Analysis,
    ) -> Result<Decision, Refusal> {
        if !self.is_in_inbox(proposed.id) {
            return self.join_record(lane, no, proposed, analysis);
        }
        let is_proposed = |part: &&Part| {
            part.matches(proposed.id, proposed.revision, &proposed.named) && self.visit_of_part(part) == Some(no)
        };
        let Some(part) = self.next_parts(lane).find(is_proposed) else {
            return refuse(RefusalReason::StalePlan, "scan", detail!("record-part-out-of-order"));
        };
        let (mut scan, mut analysis) = (part.with_decoded_fields(proposed), analysis.clone());
        if !analysis.evidence.is_empty()
            && self
                .cases
                .get(no)
                .is_some_and(|case| !has_room_for_scan(case, scan.id, &analysis))
        {
            analysis.evidence.clear();
            let detail = detail!("record-not-weighed", inspection = no);
            scan.findings.truncate(part.scan.findings.len().max(FINDINGS_MAX - 1));
            scan.findings
                .push(Finding::typed(FindingCode::ScanUnreadable, "record", detail));
            scan.findings.truncate(FINDINGS_MAX);
        }
        self.submitted_scan_event(no, part.equipment.clone(), Arc::new(scan), analysis)
    }

    /// Handles the consequences of recording `part` as `scan`: lost files, an unnamed second container, and corrected
    /// container numbers.
    pub(super) fn finish_part(&mut self, mut part: Part, scan: &Scan) {
        // The lane adds a finding on `files` only if it could not fetch them. A defective file gets a separate finding.
        let reports_lost_files = |finding: &Finding| {
            finding.code == FindingCode::ScanUnreadable
                && finding.field == "files"
                && !part.scan.findings.contains(finding)
        };
        if scan.findings.iter().any(reports_lost_files) {
            self.scans.mark_lost(scan);
        }
        // A container in the image that the record does not name must not pass unnoticed.
        if usize::from(scan.containers) > part.numbers.len() {
            let named = placeholder_number(scan.id, 1);
            part.numbers.push(named.clone());
            let visit = match self.scan_target((scan.id, scan.revision), 1, &named, scan.captured_at) {
                ScanTarget::Recorded(..) => None,
                ScanTarget::Visit(no, equipment) => Some((Some(no), equipment)),
                ScanTarget::Unannounced(equipment) => Some((None, equipment)),
            };
            if let Some((inspection, equipment)) = visit {
                let scan = Arc::new(Scan {
                    position: 1,
                    named,
                    ..scan.clone()
                });
                return self.scans.traffic.inbox.parts.push_front(Part {
                    inspection,
                    equipment,
                    scan,
                    ..part
                });
            }
        } else if scan.position + 1 < scan.containers {
            return;
        }
        // All parts of this revision are now recorded. If it corrected a container number, the record must be detached
        // from the visit of the old number.
        let misattached = self.misattached_visits(scan.id, &part.numbers).into_iter();
        self.scans
            .traffic
            .inbox
            .misattached
            .extend(misattached.map(|(no, equipment)| (scan.id, no, equipment)));
    }

    /// Returns the next event that detaches a record from a visit that its latest revision no longer names.
    pub(in crate::ledger) fn next_correction_event(&mut self) -> Option<Event> {
        while let Some((id, inspection, equipment)) = self.scans.traffic.inbox.misattached.front() {
            if let Ok(Decision {
                event: detachment @ Some(_),
                ..
            }) = self.detach_scan(*inspection, equipment.clone(), *id)
            {
                return detachment;
            }
            self.scans.traffic.inbox.misattached.pop_front();
        }
        None
    }
}
