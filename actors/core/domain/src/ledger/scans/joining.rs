//! *Joins* scanner records that have no container number: attaches each record to the containers on the truck that was
//! passing the lane at the time. Applies from cluster version 6.
//!
//! Such a record is first attached to an unidentified inspection. Once the lane's devices have delivered all records
//! from around that time, the lane actor fetches it with [`Ledger::joins_due`], compares it with the container's
//! declarations, and proposes `RecordPass`. The ledger verifies the join by recomputing it, and closes the unidentified
//! inspection.
//!
//! If a late record makes a join ambiguous, the ledger detaches the joined record in the same command. Once further
//! records resolve the ambiguity, the lane joins the record again, using the detached copy.
//!
//! A record whose number has a wrong check digit is joined in the same way, if another device read its vehicle's number.
//!
//! A *sighting* is a record or pass that shows a vehicle on the lane at a certain time. *Lane time* is a record's
//! capture time minus its scanner's configured offset, which makes the times of a lane's devices comparable.

use std::sync::Arc;

use super::inbox::RecordTask;
use super::traffic::{LaneTraffic, RecordKey, UnnumberedRecord, entries_around};
use super::vehicles::LaneView;
use super::{Scanner, ScannerState, has_room_for_scan};
use crate::base::finding::FindingCode;
use crate::base::id::{Digest, InspectionNo, LaneId, Timestamp};
use crate::base::refusal::{Refusal, RefusalReason};
use crate::freight::equipment::EquipmentId;
use crate::ledger::validation::refuse;
use crate::ledger::{Decision, Ledger};
use crate::log::event::Event;
use crate::screening::inspection::Inspection;
use crate::screening::join::{
    Interval, QUEUE_WAIT_MS, Sighting, Tolerance, Vehicle, VehicleMatch, match_by_plate, match_by_time,
};
use crate::screening::policy::{Policy, Tier};
use crate::sensing::evidence::{DetectionCapability, Evidence, Modality};
use crate::sensing::scan::{Analysis, CONTAINERS_MAX, FileKind, Scan, is_container_number, joined_placeholder_number};

/// Radiation portal records this close together may belong to one truck that interrupted the beam twice. At a real
/// portal, a pass took up to 15 s, and such records were under 10 s apart.
const REPEAT_TRIGGER_MS: u64 = 20_000;
/// Matching considers the order of the records before and after the record being joined. This is how far it looks in
/// each direction, in multiples of the scanner's matching window (`window_ms`).
const CONTEXT_WINDOWS: u64 = 6;
/// A join waits this long for a gateway that is silent or behind.
const GATEWAY_WAIT_MS: u64 = 4 * 60 * 1000;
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
    /// Revalidate a join, because the traffic around the record has changed.
    Revalidate(LaneId, RecordKey),
}

/// The vehicle that an unnumbered record is attributed to.
pub(super) struct Attribution {
    /// The vehicle's identified containers, sorted by inspection number.
    pub(super) visits: Vec<(InspectionNo, EquipmentId)>,
    /// The number of containers on the vehicle, including unidentified ones.
    pub(super) containers: usize,
    /// Whether the record could belong to a vehicle that was not sighted, because other records of the same scanner
    /// compete for this vehicle.
    pub(super) is_contested: bool,
    /// Records up to this lane time could change the result.
    depends_until: Timestamp,
    /// When the vehicle's latest sighting was recorded.
    received_at: Timestamp,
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

    /// Returns the joins that a lane should propose at `now`, oldest first. The result depends on heartbeats, so no
    /// ledger decision may use it.
    pub fn joins_due(&self, lane: LaneId, now: Timestamp) -> impl Iterator<Item = RecordTask> {
        let traffic = self.scans.traffic.lanes.get(&lane).into_iter();
        let records = traffic.flat_map(|traffic| traffic.unnumbered.iter().map(move |entry| (traffic, entry)));
        let planned = records.flat_map(move |(traffic, (key, record))| {
            self.planned_joins(traffic, *key, record)
                .into_iter()
                .map(move |joins| (key, record, joins))
        });
        let due = planned.filter_map(move |(key, record, (attribution, joins))| {
            let source = self.join_source(key.1, record)?;
            let waited_ms = now.millis_since(attribution.received_at.max(source.announced_at));
            let has_delivered = |scanner: &Scanner| match scanner.delivered_until() {
                Some(until) if until >= attribution.depends_until => true,
                // Waiting for a gateway that has long been down would delay every truck.
                Some(until)
                    if now.millis_since(until) < GATEWAY_WAIT_MS
                        || self.scanner_state(scanner, now) != ScannerState::GatewaySilent =>
                {
                    waited_ms >= GATEWAY_WAIT_MS
                }
                _ => waited_ms >= self.match_window_ms(record),
            };
            // A delivered record may still be waiting in the lane's inbox, so also wait until the relevant records
            // there have been interpreted.
            let is_outstanding = |scan: &Scan| {
                let at = self.timing_of(scan).lane_time(scan.captured_at);
                let is_near = at <= attribution.depends_until && key.0.millis_since(at) <= self.join_span_ms(lane);
                scan.id == key.1 || (scan.origin.lane() == Some(lane) && is_near)
            };
            (self.scanners_of(lane).all(has_delivered) && !self.scans.traffic.inbox.records().any(is_outstanding))
                .then_some(joins)
        });
        due.flatten()
    }

    /// Whether a lane has an unnumbered record that was captured shortly before `at`, and is not joined yet.
    pub fn has_unjoined_record(&self, lane: LaneId, at: Timestamp) -> bool {
        self.scans.traffic.lanes.get(&lane).is_some_and(|traffic| {
            let mut recent = entries_around(
                &traffic.unnumbered,
                at,
                2 * self.widest_window_ms(lane) + REPEAT_TRIGGER_MS,
            );
            recent.any(|(key, record)| self.join_source(key.1, record).is_some())
        })
    }

    /// Whether a lane has a pending join for inspection `no`, whose container passed at lane time `at`.
    pub(super) fn has_pending_join(&self, lane: LaneId, at: Timestamp, no: InspectionNo) -> bool {
        self.scans.traffic.lanes.get(&lane).is_some_and(|traffic| {
            entries_around(&traffic.unnumbered, at, self.join_span_ms(lane).max(QUEUE_WAIT_MS))
                .flat_map(|(key, record)| self.planned_joins(traffic, *key, record))
                .any(|(_, joins)| joins.iter().any(|join| join.inspection == no))
        })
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
                self.scanners_of(lane)
                    .any(|scanner| scanner.delivered_until().is_some_and(|until| until < needed_until))
                    || !self.pending_joins(lane, scan).is_empty()
            })
        };
        case.is_unidentified()
            && now.millis_since(case.announced_at) <= super::visits::DOCUMENT_TIMEOUT_MS
            && case.scans.iter().any(|recorded| may_be_joined(&recorded.scan))
    }

    pub(super) fn tolerance_of(&self, record: &UnnumberedRecord) -> Tolerance {
        Tolerance {
            window_ms: self.match_window_ms(record),
            duplicate_window_ms: if record.has_image { 0 } else { REPEAT_TRIGGER_MS },
        }
    }

    pub(super) fn match_window_ms(&self, record: &UnnumberedRecord) -> u64 {
        self.scanner(&record.scanner)
            .map(Scanner::timing)
            .unwrap_or_default()
            .window_ms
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

    /// Finds the vehicle that a record belongs to. Uses as few later records as possible, because their vehicles may
    /// not have been sighted yet.
    pub(super) fn attribute_to_vehicle(&self, traffic: &LaneTraffic, key: RecordKey) -> Option<Attribution> {
        let (record, at) = (traffic.unnumbered.get(&key)?, key.0);
        let window_ms = self.match_window_ms(record);
        let during = traffic.observation(key).during;
        let span_ms = CONTEXT_WINDOWS * window_ms + during.until.millis_since(during.from);
        let LaneView {
            vehicles,
            records: mut same_scanner,
            is_partial,
        } = self.lane_view(traffic, (at, span_ms + window_ms), Some(&record.scanner), window_ms);
        if is_partial {
            return None;
        }
        same_scanner.retain(|(other, _)| other.0.abs_diff(at.0) <= span_ms);
        let attribute = |vehicle: &Vehicle<'_>, is_contested: bool, last_record: Interval| {
            let depends_until = vehicle.last_seen().max(last_record.until).plus_millis(window_ms);
            (!self.has_conflict(traffic, vehicle))
                .then(|| self.attribution_to(traffic, vehicle, is_contested, depends_until))
        };
        if traffic.misread.contains_key(&key) {
            return attribute(
                vehicles.iter().find(|vehicle| vehicle.has_record(key.1))?,
                false,
                during,
            );
        }
        // If this scanner already identified the vehicle in another record, this record is probably of a different
        // vehicle.
        let is_already_identified = |vehicle: &Vehicle<'_>| {
            let complete = vehicle
                .0
                .iter()
                .filter(|sighting| !self.may_have_lost_files(sighting, at));
            let mut records = complete.filter_map(|sighting| sighting.record);
            records.any(|(scanner, id)| *scanner == record.scanner && id != key.1)
        };
        let same_plate = traffic.records_with_same_plate(key.1, at, span_ms + window_ms);
        let has_plate = |item: &Sighting<'_>| {
            item.record.is_some_and(|(_, id)| same_plate.contains(&id))
                && traffic.sightings.contains_key(&(item.at, item.visit))
        };
        match match_by_plate(during, &vehicles, has_plate, window_ms) {
            Some(VehicleMatch::Certain(index)) => {
                return attribute(&vehicles[index], is_already_identified(&vehicles[index]), during);
            }
            Some(_) => return None,
            None => {}
        }
        let times = Vec::from_iter(same_scanner.iter().map(|key| traffic.observation(*key)));
        let position = same_scanner.iter().position(|other| *other == key)?;
        let tolerance = self.tolerance_of(record);
        (position..times.len()).find_map(|last_index| {
            let (vehicle, is_contested) = match match_by_time(&times[..=last_index], &vehicles, tolerance)[position] {
                VehicleMatch::Unknown => return None,
                VehicleMatch::Certain(index) => (&vehicles[index], false),
                VehicleMatch::Contested(index) => (&vehicles[index], true),
            };
            let has_competing_record = times
                .get(last_index + 1)
                .is_some_and(|next| next.during.from.millis_since(vehicle.last_seen()) <= window_ms);
            let is_contested = is_contested || is_already_identified(vehicle);
            attribute(vehicle, is_contested, times[last_index].during)
                .filter(|_| !has_competing_record && !self.is_out_of_order(vehicle, &vehicles))
                .filter(|_| {
                    !self.may_replace_unusable_record(
                        traffic,
                        (&same_scanner, position),
                        (vehicle, is_contested),
                        &vehicles,
                    )
                })
        })
    }

    pub(super) fn attribution_to(
        &self,
        traffic: &LaneTraffic,
        vehicle: &Vehicle<'_>,
        is_contested: bool,
        depends_until: Timestamp,
    ) -> Attribution {
        let (mut visits, mut containers, mut received_at) = (Vec::new(), 1, Timestamp::ZERO);
        for sighting in &vehicle.0 {
            let (no, id) = (sighting.visit, sighting.record.map(|(_, id)| id));
            let Some(sighted) = traffic.sightings.get(&(sighting.at, no)) else {
                continue;
            };
            let is_attached = id.is_none_or(|id| self.inspections_with_scan(id).any(|other| other == no));
            let visit = self.open_or_recent_visit(no, &sighted.equipment);
            if is_attached
                && let Ok(case) = visit
                && !case.is_some_and(Inspection::is_unidentified)
            {
                visits.push((no, sighted.equipment.clone()));
                let scan = case.zip(id).and_then(|(case, id)| case.scan(id));
                containers = containers.max(scan.map_or(1, |recorded| usize::from(recorded.scan.containers)));
                received_at = received_at.max(sighted.received_at);
            }
        }
        visits.sort_unstable();
        visits.dedup();
        Attribution {
            containers: containers.max(visits.len()),
            visits,
            is_contested,
            depends_until,
            received_at,
        }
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

    /// Returns the joins that are still missing for the containers on a record's vehicle.
    fn missing_joins(
        &self,
        (_, id): RecordKey,
        record: &UnnumberedRecord,
        attribution: &Attribution,
    ) -> Vec<RecordTask> {
        let source = self
            .join_source(id, record)
            .filter(|case| case.no != record.source || self.is_scan_only_visit(case));
        let Some((source, recorded)) = source.and_then(|case| Some((case, case.scan(id)?))) else {
            return Vec::new();
        };
        let (evidence, visits) = (source.scan_evidence(recorded), &attribution.visits);
        let is_rejoin = source.no != record.source;
        if is_rejoin
            && self
                .inspections_with_scan(id)
                .any(|no| visits.iter().all(|(visit, _)| *visit != no))
        {
            return Vec::new();
        }
        let is_unremarkable = if is_rejoin {
            recorded.verdict.tier == Tier::Release && evidence.iter().copied().all(is_unremarkable_evidence)
        } else {
            source.is_waiting()
        };
        // A contested portal record without an alarm is safe to join: an alarm in any competing record blocks the
        // container anyway, and an unusable one prevents the attribution.
        let is_unremarkable_portal = is_unremarkable && record.is_portal;
        // There is no way to map the regions of an image to several containers.
        let containers_max = if record.has_image { 1 } else { CONTAINERS_MAX };
        let is_usable = (is_rejoin || !recorded.detached) && recorded.copy_of.is_none() && !evidence.is_empty();
        let covers_whole_vehicle = (is_rejoin || recorded.scan.containers == 1)
            && attribution.containers == visits.len()
            && visits.len() <= containers_max;
        if !is_usable || !covers_whole_vehicle || (attribution.is_contested && !is_unremarkable_portal) {
            return Vec::new();
        }
        let joins = (0..).zip(visits).map(|(position, (no, equipment))| RecordTask {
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
        joins
            .filter(|join| !self.scans.has_revision(&join.scan, join.inspection))
            // An officer may have just assigned a misread record.
            .filter(|join| {
                !is_container_number(&recorded.scan.named) || !self.scans.has_revision(&recorded.scan, join.inspection)
            })
            .collect()
    }

    /// Returns a record's pending joins, whether or not the lane's gateways have caught up.
    fn pending_joins(&self, lane: LaneId, scan: &Scan) -> Vec<RecordTask> {
        let joins = self.scans.traffic.lanes.get(&lane).and_then(|traffic| {
            let key = traffic.key_of(scan)?;
            Some(self.planned_joins(traffic, key, traffic.unnumbered.get(&key)?))
        });
        joins.into_iter().flatten().flat_map(|(_, joins)| joins).collect()
    }

    /// Returns the missing joins of a record by vehicle: its own, or else those whose documents it may contradict.
    fn planned_joins(
        &self,
        traffic: &LaneTraffic,
        key: RecordKey,
        record: &UnnumberedRecord,
    ) -> Vec<(Attribution, Vec<RecordTask>)> {
        if self.join_source(key.1, record).is_none() {
            return Vec::new();
        }
        if let Some(attribution) = self.attribute_to_vehicle(traffic, key)
            && let joins = self.missing_joins(key, record, &attribution)
            && !joins.is_empty()
        {
            return vec![(attribution, joins)];
        }
        self.uncertain_joins(traffic, key, record).unwrap_or_default()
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

    /// Queues for revalidation the joins that a traffic change at lane time `at` may affect.
    pub(super) fn recheck_joins(&mut self, lane: LaneId, at: Timestamp) {
        let span_ms = self.join_span_ms(lane);
        let all_traffic = &mut self.scans.traffic;
        let nearby = all_traffic
            .lanes
            .get(&lane)
            .into_iter()
            .flat_map(|traffic| entries_around(&traffic.unnumbered, at, span_ms));
        let joined = nearby.filter(|(_, record)| !record.joined.is_empty());
        all_traffic
            .join_checks
            .extend(joined.map(|(key, _)| JoinCheck::Revalidate(lane, *key)));
    }

    /// Returns the next event that closes a joined record's unidentified inspection or retracts a join.
    pub(in crate::ledger) fn next_join_event(&mut self) -> Option<Event> {
        while let Some(&check) = self.scans.traffic.join_checks.front() {
            let event = match check {
                JoinCheck::CloseSource(lane, key) => self.close_source_event(lane, key),
                JoinCheck::Revalidate(lane, key) => self.join_retraction(lane, key),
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

    fn join_retraction(&self, lane: LaneId, key: RecordKey) -> Option<Event> {
        let (traffic, id) = (self.scans.traffic.lanes.get(&lane)?, key.1);
        let record = traffic.unnumbered.get(&key)?;
        let attribution = self
            .attribute_to_vehicle(traffic, key)
            .filter(|item| record.is_portal || !item.is_contested);
        let is_confirmed = |no| {
            attribution
                .iter()
                .flat_map(|item| &item.visits)
                .any(|(visit, _)| *visit == no)
        };
        let joined = self
            .scans
            .joined_slots(id)
            .filter(|slot| record.joined.contains(&slot.inspection));
        joined.filter(|slot| !is_confirmed(slot.inspection)).find_map(|slot| {
            // A later revision may have named the container.
            let current = self.cases.get(slot.inspection).and_then(|case| case.scan(id));
            let decision = self.detach_scan(slot.inspection, slot.equipment.clone(), id).ok()?;
            decision
                .event
                .filter(|_| current.is_none_or(|item| item.scan.is_joined()))
        })
    }
}

fn is_unremarkable_evidence(evidence: &Evidence) -> bool {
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
