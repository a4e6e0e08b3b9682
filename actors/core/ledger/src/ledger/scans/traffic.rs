//! Tracks recent traffic on lanes with installed scanners: sightings of identified containers, and records without a
//! container number. The lane actor aligns the two (`alignment`). Applies from cluster version 6.
//!
//! *Lane time* is a record's capture time minus its scanner's configured offset, which makes the times of a lane's
//! devices comparable.

use imbl::{OrdMap, OrdSet, Vector};
use portcullis_domain::alignment::HEADWAY_MIN_MS;
use portcullis_domain::codec::{Canonical, CodecError, Reader, canonical};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::fusion::MAX_DEVICE_CLOCK_SKEW_MS;
use portcullis_domain::id::{DeviceId, Digest, EntryNo, InspectionNo, LaneId, Timestamp};
use portcullis_domain::images::xray_views;
use portcullis_domain::scan::{FileKind, PassTiming, Scan, VehicleClues, is_container_number, placeholder_number};
use portcullis_domain::transitions::LogPosition;

use super::Scanner;
use super::alignment::{AlignedLane, WaitingVisit};
use super::candidates::{UnassignedKey, UnassignedScan};
use super::concerns::Concern;
use super::inbox::Inbox;
use super::joining::JoinCheck;
use super::notices::NoticeChange;
use crate::ledger::Ledger;
use crate::ledger::legacy::nearby_alarms::{Alarm, AlarmMatch};

/// The maximum number of sightings, and of unnumbered records, per lane. Covers several days on a busy lane, so that a
/// gateway can catch up.
pub(super) const ENTRIES_MAX: usize = 5_000;

/// Traffic state of all lanes. `notice_changes` and the fields after it queue follow-up work for the current command,
/// and are empty between commands.
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct Traffic {
    pub(super) inbox: Inbox,
    pub(in crate::ledger) lanes: OrdMap<LaneId, LaneTraffic>,
    /// For each lane with a barrier: the container that passed last, and the latest entry that has changed its
    /// clearance since.
    pub(in crate::ledger) at_barrier: OrdMap<LaneId, (InspectionNo, Option<EntryNo>)>,
    pub(super) unassigned: OrdMap<UnassignedKey, UnassignedScan>,
    /// The visits near a record that no alignment has covered yet, or whose release waits for their lane's inbox.
    pub(super) waiting: OrdMap<InspectionNo, WaitingVisit>,
    pub(super) notice_changes: Vector<NoticeChange>,
    pub(in crate::ledger) pending_alarm_matches: Vector<AlarmMatch>,
    pub(super) join_checks: Vector<JoinCheck>,
    /// The inspections whose evidence a new scan may have completed.
    pub(super) completion_checks: OrdSet<InspectionNo>,
    /// The inspections whose due checks have just become incomplete or complete.
    pub(super) due_checks: OrdSet<InspectionNo>,
}

canonical!(struct Traffic { inbox, lanes, at_barrier, unassigned } besides { waiting, due_checks, notice_changes, pending_alarm_matches, join_checks, completion_checks });

/// The lane time and id of a record.
pub(in crate::ledger) type RecordKey = (Timestamp, Digest);

/// Recent traffic on one lane. All timestamps in keys are [lane times](PassTiming::lane_time).
#[derive(Debug, Clone, PartialEq, Default)]
pub(in crate::ledger) struct LaneTraffic {
    pub(super) sightings: OrdMap<(Timestamp, InspectionNo), SightedContainer>,
    pub(super) unnumbered: OrdMap<RecordKey, UnnumberedRecord>,
    /// For each record, the ids of earlier-received records with the same licence plate.
    pub(super) same_plate: OrdMap<RecordKey, Vec<Digest>>,
    /// Only for the records that have any.
    pub(super) clues: OrdMap<RecordKey, VehicleClues>,
    /// The records whose number has a wrong check digit and was not announced, each with the visit opened for that
    /// number. They are both sightings and unnumbered records.
    pub(super) misread: OrdMap<RecordKey, InspectionNo>,
    /// Keyed by the record's time and the notice's id.
    pub(super) concerns: OrdMap<RecordKey, Concern>,
    /// The alarms of cluster version 6, keyed like `concerns`.
    pub(in crate::ledger) alarms: OrdMap<RecordKey, Alarm>,
    pub(super) aligned: AlignedLane,
}

canonical!(struct LaneTraffic { sightings, unnumbered, same_plate, alarms } besides { clues, misread, concerns, aligned });

impl Traffic {
    /// Writes the snapshot section of cluster version 7.
    pub(in crate::ledger) fn put_vehicles(&self, out: &mut Vec<u8>) {
        for lane in self.lanes.values() {
            lane.clues.put(out);
            lane.misread.put(out);
            lane.concerns.put(out);
        }
    }

    pub(in crate::ledger) fn take_vehicles(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        for id in Vec::from_iter(self.lanes.keys().copied()) {
            let lane = self.lanes.entry(id).or_default();
            lane.clues = Canonical::take(from)?;
            lane.misread = Canonical::take(from)?;
            lane.concerns = Canonical::take(from)?;
        }
        Ok(())
    }

    /// Writes the snapshot section of cluster version 8.
    pub(in crate::ledger) fn put_alignments(&self, out: &mut Vec<u8>) {
        for lane in self.lanes.values() {
            lane.aligned.put(out);
        }
        self.waiting.put(out);
    }

    pub(in crate::ledger) fn take_alignments(&mut self, from: &mut Reader<'_>) -> Result<(), CodecError> {
        for id in Vec::from_iter(self.lanes.keys().copied()) {
            self.lanes.entry(id).or_default().aligned = Canonical::take(from)?;
        }
        self.waiting = Canonical::take(from)?;
        Ok(())
    }
}

#[derive(Debug, Clone, PartialEq)]
pub(in crate::ledger) struct SightedContainer {
    pub(in crate::ledger) equipment: EquipmentId,
    /// The scanner and record ids that show the container at this time. Empty for a live pass.
    pub(super) records: Vec<(DeviceId, Digest)>,
    pub(super) received_at: Timestamp,
}

canonical!(struct SightedContainer { equipment, records, received_at });

#[derive(Debug, Clone, PartialEq)]
pub(super) struct UnnumberedRecord {
    pub(super) scanner: DeviceId,
    /// The unidentified inspection that holds the record until it is joined.
    pub(super) source: InspectionNo,
    pub(super) has_image: bool,
    /// Whether the record has only radiation evidence.
    pub(super) is_portal: bool,
    /// The visits that the record has been joined to.
    pub(super) joined: Vec<InspectionNo>,
}

canonical!(struct UnnumberedRecord { scanner, source, has_image, is_portal, joined });

impl LaneTraffic {
    pub(in crate::ledger) fn sightings_around(
        &self,
        at: Timestamp,
        span_ms: u64,
    ) -> impl Iterator<Item = (&(Timestamp, InspectionNo), &SightedContainer)> {
        let first = (Timestamp(at.0.saturating_sub(span_ms)), InspectionNo(0));
        self.sightings
            .range(first..=(at.plus_millis(span_ms), InspectionNo(u64::MAX)))
    }

    /// Returns an unnumbered record's key. The key has to be searched for, because its time was computed from the
    /// record's first revision and from the offset that the scanner had then.
    pub(super) fn key_of(&self, scan: &Scan) -> Option<RecordKey> {
        let mut keys = entries_around(&self.unnumbered, scan.captured_at, PassTiming::MAX_MS).map(|(key, _)| *key);
        keys.find(|(_, id)| *id == scan.id)
    }
}

/// Returns the entries within `span_ms` before or after `at`.
pub(in crate::ledger) fn entries_around<V: Clone>(
    map: &OrdMap<RecordKey, V>,
    at: Timestamp,
    span_ms: u64,
) -> impl Iterator<Item = (&RecordKey, &V)> {
    let first = (Timestamp(at.0.saturating_sub(span_ms)), Digest([0; 32]));
    map.range(first..=(at.plus_millis(span_ms), Digest([u8::MAX; 32])))
}

/// Inserts an entry, and evicts the smallest key if the map then exceeds `max` entries. Returns whether the key is new.
pub(in crate::ledger) fn insert_bounded<K: Ord + Copy, V: Clone>(
    map: &mut OrdMap<K, V>,
    key: K,
    value: V,
    max: usize,
) -> bool {
    let is_new = map.insert(key, value).is_none();
    if let Some(&(first, _)) = map.get_min().filter(|_| map.len() > max) {
        map.remove(&first);
    }
    is_new
}

impl Ledger {
    /// Returns the timing of the scanner that made `scan`, or the default for a live pass or a removed scanner.
    pub(in crate::ledger) fn timing_of(&self, scan: &Scan) -> PassTiming {
        let scanner = scan.origin.scanner().and_then(|id| self.scanner(id));
        scanner.map(Scanner::timing).unwrap_or_default()
    }

    /// Adds a newly recorded scan or revision to its lane's traffic.
    pub(super) fn track_scan(
        &mut self,
        position: LogPosition,
        (no, equipment): (InspectionNo, &EquipmentId),
        scan: &Scan,
    ) {
        let Some(lane) = scan.origin.lane() else {
            return;
        };
        let at = self.timing_of(scan).lane_time(scan.captured_at);
        if self
            .legacy_track_scan(position, (lane, at), (no, equipment), scan)
            .is_some()
        {
            return;
        }
        let is_misread =
            is_container_number(equipment) && self.cases.get(no).is_some_and(|case| case.is_unidentified());
        let traffic = self.scans.traffic.lanes.entry(lane).or_default();
        let key = traffic.key_of(scan).unwrap_or((at, scan.id));
        if scan.clues != VehicleClues::default() {
            insert_bounded(&mut traffic.clues, key, scan.clues, ENTRIES_MAX);
        }
        if is_misread && scan.origin.scanner().is_some() {
            insert_bounded(&mut traffic.misread, key, no, ENTRIES_MAX);
            self.add_unnumbered(lane, at, no, scan);
        }
        self.add_record(position, (lane, at), (no, equipment), scan);
    }

    /// Adds a record as a sighting if it has a container number, and otherwise as an unnumbered record.
    pub(in crate::ledger) fn add_record(
        &mut self,
        position: LogPosition,
        (lane, at): (LaneId, Timestamp),
        (no, equipment): (InspectionNo, &EquipmentId),
        scan: &Scan,
    ) {
        // A number that is not in ISO 6346 form identifies a container only if a document announced it.
        let is_announced = match self.cases.get(no) {
            Some(case) => !case.is_unannounced(),
            None => *equipment != placeholder_number(scan.id, scan.position),
        };
        if is_container_number(equipment) || is_announced {
            let record = scan.origin.scanner().map(|scanner| (scanner.clone(), scan.id));
            self.add_sighting(position, (lane, at), (no, equipment), record);
        } else {
            self.add_unnumbered(lane, at, no, scan);
        }
    }

    /// Adds a newly started live pass to its lane's traffic.
    pub(in crate::ledger) fn track_live_pass(&mut self, position: LogPosition, lane: LaneId, no: InspectionNo) {
        let case = self.cases.get(no).filter(|case| !case.is_exercise());
        if let Some(equipment) = case.map(|case| case.equipment.clone()) {
            self.add_sighting(position, (lane, position.at), (no, &equipment), None);
            self.track_called_up_truck(position, lane, (no, equipment));
        }
    }

    pub(in crate::ledger) fn clear_lane_traffic(&mut self, lane: LaneId) {
        self.end_lag(lane);
        self.scans.traffic.lanes.remove(&lane);
        self.scans.traffic.at_barrier.remove(&lane);
    }

    /// Whether visit `no` has the record `id` without any evidence, as when its image is still to come.
    pub(super) fn lacks_files(&self, no: InspectionNo, id: Digest) -> bool {
        self.legacy_may_have_lost_files().unwrap_or_else(|| {
            let case = self.cases.get(no);
            case.is_some_and(|case| case.scan(id).is_some_and(|scan| case.scan_evidence(scan).is_empty()))
        })
    }

    /// Whether a bare image may be the lost file of a record that names another visit than `no`.
    pub(super) fn may_belong_to_other_record(&self, image: &Scan, no: InspectionNo) -> bool {
        let traffic = image.origin.lane().and_then(|lane| self.scans.traffic.lanes.get(&lane));
        let at = self.timing_of(image).lane_time(image.captured_at);
        let nearby = traffic
            .into_iter()
            .flat_map(|traffic| traffic.sightings_around(at, HEADWAY_MIN_MS - 1));
        let visits = Vec::from_iter(nearby.filter_map(|(&(_, visit), sighted)| {
            let mut own = sighted
                .records
                .iter()
                .filter(|(scanner, _)| Some(scanner) == image.origin.scanner());
            own.any(|(_, id)| self.lacks_files(visit, *id)).then_some(visit)
        }));
        !visits.is_empty() && !visits.contains(&no)
    }

    fn add_sighting(
        &mut self,
        position: LogPosition,
        (lane, at): (LaneId, Timestamp),
        (no, equipment): (InspectionNo, &EquipmentId),
        record: Option<(DeviceId, Digest)>,
    ) {
        if self.scanners_of(lane).next().is_none() {
            return;
        }
        let has_barrier = self
            .lane(lane)
            .is_some_and(|lane| self.is_barrier_driven_by_scanners(lane));
        let sightings = &mut self.scans.traffic.lanes.entry(lane).or_default().sightings;
        let mut sighted = sightings.get(&(at, no)).cloned().unwrap_or_else(|| SightedContainer {
            equipment: equipment.clone(),
            records: Vec::new(),
            received_at: position.at,
        });
        let record = record.filter(|new| !sighted.records.contains(new) && sighted.records.len() < super::SCANS_MAX);
        let is_new_record = record.is_some();
        sighted.records.extend(record);
        if insert_bounded(sightings, (at, no), sighted, ENTRIES_MAX) {
            // The barrier acts on the truck that passed last, so a late record of an earlier truck must not update it.
            // Sightings dated far in the future are disregarded, because they would make every real truck look earlier.
            let next_at = sightings
                .range((at.plus_millis(1), InspectionNo(0))..)
                .next()
                .map(|((next_at, _), _)| *next_at);
            let is_latest = next_at.is_none_or(|next_at| next_at.millis_since(position.at) > MAX_DEVICE_CLOCK_SKEW_MS);
            if is_latest && has_barrier {
                self.scans.traffic.at_barrier.insert(lane, (no, Some(position.entry)));
            }
            self.match_known_alarms(position, (lane, at), (no, equipment));
            self.legacy_recheck_joins(lane, at);
        } else if is_new_record {
            self.legacy_recheck_joins(lane, at);
        }
        // An order to open the barrier is based on one container's clearance, but would also let through a second
        // container on the same trailer. So no container is tracked at the barrier for such a trailer.
        let mut scans = self
            .cases
            .get(no)
            .into_iter()
            .flat_map(|case| &case.scans)
            .map(|recorded| &recorded.scan);
        let shares_trailer =
            scans.any(|scan| scan.containers > 1 && scan.captured_at.0.abs_diff(at.0) <= PassTiming::MAX_MS);
        let barriers = &mut self.scans.traffic.at_barrier;
        if has_barrier && shares_trailer && barriers.get(&lane).is_some_and(|(last, _)| *last == no) {
            barriers.remove(&lane);
        }
    }

    fn add_unnumbered(&mut self, lane: LaneId, at: Timestamp, source: InspectionNo, scan: &Scan) {
        let (Some(scanner), Some(case)) = (scan.origin.scanner(), self.cases.get(source)) else {
            return;
        };
        let evidence = case.scan(scan.id).map(|recorded| case.scan_evidence(recorded));
        let has_only_radiation = evidence
            .iter()
            .flatten()
            .all(|item| item.modality == Modality::Radiation);
        let has_image = scan.has_file(FileKind::Image) || !xray_views(evidence.unwrap_or_default()).is_empty();
        let traffic = self.scans.traffic.lanes.entry(lane).or_default();
        let key = traffic.key_of(scan).unwrap_or((at, scan.id));
        let record = UnnumberedRecord {
            scanner: scanner.clone(),
            source,
            has_image,
            is_portal: has_only_radiation && !has_image,
            joined: traffic
                .unnumbered
                .remove(&key)
                .map(|known| known.joined)
                .unwrap_or_default(),
        };
        insert_bounded(&mut traffic.unnumbered, key, record, ENTRIES_MAX);
        self.legacy_recheck_joins(lane, at);
    }
}
