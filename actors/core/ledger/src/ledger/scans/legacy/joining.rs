//! Joins a record to the one vehicle that it can belong to, and takes the join back if a late record makes it doubtful.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::id::{Digest, InspectionNo, LaneId, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{CONTAINERS_MAX, Scan, is_container_number, joined_placeholder_number};

use super::matching::{
    Interval, Observation, QUEUE_WAIT_MS, Sighting, Tolerance, Vehicle, VehicleMatch, match_by_plate, match_by_time,
};
use super::vehicles::LaneView;
use crate::ledger::Ledger;
use crate::ledger::scans::inbox::RecordTask;
use crate::ledger::scans::joining::{CONTEXT_WINDOWS, GATEWAY_WAIT_MS, JoinCheck, is_unremarkable_evidence};
use crate::ledger::scans::traffic::{LaneTraffic, RecordKey, UnnumberedRecord, entries_around};
use crate::ledger::scans::{Scanner, ScannerState};

/// Radiation portal records this close together may belong to one truck that interrupted the beam twice. At a real
/// portal, a pass took up to 15 s, and such records were under 10 s apart.
const REPEAT_TRIGGER_MS: u64 = 20_000;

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

impl LaneTraffic {
    pub(super) fn observation(&self, key: RecordKey) -> Observation {
        let clues = self.clues.get(&key).copied().unwrap_or_default();
        Observation {
            at: key.0,
            during: Interval::around(key.0, clues.span),
            payload_kg: clues.payload_kg,
        }
    }

    /// Returns the records within `span_ms` of lane time `at` that share a plate with record `id`, regardless of
    /// arrival order.
    pub(super) fn records_with_same_plate(&self, id: Digest, at: Timestamp, span_ms: u64) -> Vec<Digest> {
        let mut linked = Vec::new();
        for ((_, later_id), earlier_ids) in entries_around(&self.same_plate, at, span_ms) {
            if *later_id == id {
                linked.extend(earlier_ids);
            } else if earlier_ids.contains(&id) {
                linked.push(*later_id);
            }
        }
        linked
    }
}

impl Ledger {
    /// Returns the joins that a lane should propose at `now`, oldest first. The result depends on heartbeats, so no
    /// ledger decision may use it.
    pub(in crate::ledger::scans) fn legacy_joins_due(
        &self,
        lane: LaneId,
        now: Timestamp,
    ) -> impl Iterator<Item = RecordTask> {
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
    pub(in crate::ledger::scans) fn legacy_has_unjoined_record(&self, lane: LaneId, at: Timestamp) -> bool {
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
    pub(in crate::ledger::scans) fn legacy_has_pending_join(
        &self,
        lane: LaneId,
        at: Timestamp,
        no: InspectionNo,
    ) -> bool {
        self.scans.traffic.lanes.get(&lane).is_some_and(|traffic| {
            entries_around(&traffic.unnumbered, at, self.join_span_ms(lane).max(QUEUE_WAIT_MS))
                .flat_map(|(key, record)| self.planned_joins(traffic, *key, record))
                .any(|(_, joins)| joins.iter().any(|join| join.inspection == no))
        })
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
    pub(in crate::ledger::scans) fn legacy_pending_joins(&self, lane: LaneId, scan: &Scan) -> Vec<RecordTask> {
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

    /// Queues for revalidation the joins that a traffic change at lane time `at` may affect.
    pub(in crate::ledger::scans) fn legacy_recheck_joins(&mut self, lane: LaneId, at: Timestamp) {
        if self.aligns_records() {
            return;
        }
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

    pub(in crate::ledger::scans) fn legacy_join_retraction(&self, lane: LaneId, key: RecordKey) -> Option<Event> {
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
