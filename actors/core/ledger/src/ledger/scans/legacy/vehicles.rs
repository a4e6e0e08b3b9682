//! Forms the vehicles that passed a lane from its records: by container number, licence plate and time. Only then do a
//! vehicle's numbers name its containers.

use std::collections::BTreeMap;

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::Modality;
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, Timestamp};
use portcullis_domain::scan::{MISREAD_CHARS_MAX, PassTiming, edit_distance};

use super::matching::{
    HEADWAY_MIN_MS, Interval, QUEUE_WAIT_MS, Sighting, Vehicle, group_into_vehicles, merge_vehicles, unexplained_reads,
};
use super::owners::DELIVERY_WINDOWS;
use crate::ledger::Ledger;
use crate::ledger::scans::Scanner;
use crate::ledger::scans::traffic::{LaneTraffic, RecordKey, UnnumberedRecord, entries_around};

/// The maximum number of records, and of sightings, in a view.
const VIEW_ENTRIES_MAX: usize = 200;

/// A lane's traffic around a time, as a basis for matching one scanner's records.
pub(super) struct LaneView<'a> {
    /// In order of passing.
    pub(super) vehicles: Vec<Vehicle<'a>>,
    /// The scanner's records without a container number, in order of time.
    pub(super) records: Vec<RecordKey>,
    /// Whether the view has only the nearest entries. Within a join's span, that implies wrong capture times.
    pub(super) is_partial: bool,
}

/// Keeps the [`VIEW_ENTRIES_MAX`] entries around the place where `is_before` ends. Returns whether there were more.
fn keep_nearest<T>(entries: &mut Vec<T>, is_before: impl Fn(&T) -> bool) -> bool {
    let is_partial = entries.len() > VIEW_ENTRIES_MAX;
    if is_partial {
        let middle = entries.partition_point(is_before);
        entries.drain(..middle.saturating_sub(VIEW_ENTRIES_MAX / 2));
        entries.truncate(VIEW_ENTRIES_MAX);
    }
    is_partial
}

impl LaneTraffic {
    /// Returns the number that a sighting read, or `None` if only an unnumbered record shows the vehicle.
    pub(super) fn number_of(&self, sighting: &Sighting<'_>) -> Option<&EquipmentId> {
        Some(&self.sightings.get(&(sighting.at, sighting.visit))?.equipment)
    }

    fn have_same_plate(&self, later: RecordKey, earlier: Digest) -> bool {
        self.same_plate.get(&later).is_some_and(|ids| ids.contains(&earlier))
    }

    /// Whether one of a vehicle's records has the same licence plate as the record `key`.
    pub(super) fn has_plate_of(&self, vehicle: &Vehicle<'_>, key: RecordKey) -> bool {
        let mut records = vehicle.0.iter().filter_map(|item| Some((item.at, item.record?.1)));
        records.any(|other| self.have_same_plate(key, other.1) || self.have_same_plate(other, key.1))
    }
}

impl Ledger {
    pub(super) fn lane_view<'a>(
        &self,
        traffic: &'a LaneTraffic,
        (at, span_ms): (Timestamp, u64),
        scanner: Option<&DeviceId>,
        window_ms: u64,
    ) -> LaneView<'a> {
        let unnumbered = entries_around(&traffic.unnumbered, at, span_ms);
        let mut unnumbered = Vec::from_iter(unnumbered.filter(|(key, _)| !traffic.misread.contains_key(*key)));
        let mut sightings = Vec::new();
        for (&(at, visit), sighted) in traffic.sightings_around(at, span_ms) {
            let records = sighted.records.iter().map(|(scanner, id)| Some((scanner, *id)));
            let records = records.chain(sighted.records.is_empty().then_some(None));
            sightings.extend(records.map(|record| Sighting {
                at,
                during: Interval::instant(at),
                visit,
                record,
            }));
        }
        let is_partial =
            keep_nearest(&mut unnumbered, |(key, _)| key.0 < at) | keep_nearest(&mut sightings, |item| item.at < at);
        for sighting in &mut sightings {
            if let Some((_, id)) = sighting.record {
                sighting.during = traffic.observation((sighting.at, id)).during;
            }
        }
        let (own, others): (Vec<_>, Vec<_>) = unnumbered
            .into_iter()
            .partition(|(_, item)| Some(&item.scanner) == scanner);
        LaneView {
            vehicles: self.passing_vehicles(traffic, sightings, &others, window_ms),
            records: own.into_iter().map(|(key, _)| *key).collect(),
            is_partial,
        }
    }

    /// Like `lane_view`, but wide enough to include a vehicle that stopped between two devices. An image and
    /// another device's record within the window also form one here, if each lacks the other. So do a camera's read and a
    /// measurement with an unannounced number.
    pub(super) fn wide_view<'a>(
        &self,
        traffic: &'a LaneTraffic,
        at: Timestamp,
        scanner: Option<&DeviceId>,
        window_ms: u64,
    ) -> LaneView<'a> {
        let mut view = self.lane_view(traffic, (at, PassTiming::MAX_MS), scanner, window_ms);
        let provides = |sighting: &Sighting<'_>, sensor| {
            sighting
                .scanner()
                .and_then(|id| self.scanner(id))
                .is_some_and(|item| item.provides(&sensor))
        };
        let is_unexpected = |read: &Sighting<'_>| self.cases.get(read.visit).is_some_and(|case| case.is_unannounced());
        // The device's record of the image's vehicle may be one without a number. Against a number that nobody expects,
        // it has to be the nearer one.
        let has_rival = |image: &Sighting<'_>, read: &Sighting<'_>| {
            let reach_ms = match is_unexpected(read) {
                true => image.at.0.abs_diff(read.at.0),
                false => window_ms,
            };
            entries_around(&traffic.unnumbered, image.at, reach_ms)
                .any(|(key, failed)| Some(&failed.scanner) == read.scanner() && key.0 != read.at)
        };
        merge_vehicles(&mut view.vehicles, |image, read| {
            let gap_ms = image.during.gap_ms(read.during);
            // Such a measurement is compared with no documents, so it pairs even if its clock is somewhat wrong.
            let is_stray_measurement = || {
                (provides(image, Modality::Radiography) || provides(image, Modality::Ocr))
                    && !provides(read, Modality::Ocr)
                    && is_unexpected(read)
            };
            gap_ms <= DELIVERY_WINDOWS * window_ms
                && ((gap_ms <= window_ms && provides(image, Modality::Radiography)) || is_stray_measurement())
                && read.record.is_some()
                && !provides(read, Modality::Radiography)
                && !has_rival(image, read)
                && [image, read]
                    .iter()
                    .all(|item| !self.awaits_record_from(item.visit, [image.scanner(), read.scanner()]))
        });
        view
    }

    fn awaits_record_from(&self, no: InspectionNo, scanners: [Option<&DeviceId>; 2]) -> bool {
        self.scans
            .traffic
            .inbox
            .records_of(no)
            .any(|scan| scanners.contains(&scan.origin.scanner()))
    }

    /// Groups `sightings` into vehicles. Also adds unidentified vehicles, whose passage is shown only by a record in
    /// `unnumbered`: an image, or a camera's failed attempt to read a container number.
    fn passing_vehicles<'a>(
        &self,
        traffic: &LaneTraffic,
        mut sightings: Vec<Sighting<'a>>,
        unnumbered: &[(&RecordKey, &'a UnnumberedRecord)],
        window_ms: u64,
    ) -> Vec<Vehicle<'a>> {
        let (mut images, mut failed_reads, mut camera_window_ms) = (Vec::new(), Vec::new(), window_ms);
        for &(&(at, id), record) in unnumbered {
            let sighting = Sighting {
                at,
                during: traffic.observation((at, id)).during,
                visit: record.source,
                record: Some((&record.scanner, id)),
            };
            let is_camera = |scanner: &Scanner| scanner.sensors().contains(&Modality::Ocr);
            if record.has_image {
                images.extend(record.joined.is_empty().then_some(sighting));
            } else if !record.is_portal && self.scanner(&record.scanner).is_some_and(is_camera) {
                camera_window_ms = camera_window_ms.max(self.match_window_ms(record));
                let same_plate = traffic.records_with_same_plate(id, at, 2 * camera_window_ms);
                let mut numbered = sightings.iter().filter_map(|other| other.record);
                if !numbered.any(|(_, other)| same_plate.contains(&other)) {
                    failed_reads.push(sighting);
                }
            }
        }
        sightings.extend(images);
        if !failed_reads.is_empty() {
            let known = self.form_vehicles(traffic, sightings.clone(), window_ms);
            sightings.extend(unexplained_reads(&failed_reads, &known, camera_window_ms));
        }
        self.form_vehicles(traffic, sightings, window_ms)
    }

    fn form_vehicles<'a>(
        &self,
        traffic: &LaneTraffic,
        sightings: Vec<Sighting<'a>>,
        window_ms: u64,
    ) -> Vec<Vehicle<'a>> {
        if let Some(vehicles) = self.legacy_form_vehicles(&sightings, window_ms) {
            return vehicles;
        }
        // An image that arrived apart from its record shows no further vehicle.
        let is_stray = |item: &Sighting<'_>| {
            traffic.number_of(item).is_none()
                && sightings.iter().any(|other| {
                    other.at.0.abs_diff(item.at.0) < HEADWAY_MIN_MS
                        && other.scanner() == item.scanner()
                        && traffic.number_of(other).is_some()
                })
        };
        let mut vehicles = group_into_vehicles(
            sightings.iter().copied().filter(|item| !is_stray(item)).collect(),
            window_ms,
        );
        // A distant record may be of a second pass. It must not displace its device's record of the first one, which has
        // a wrong number if nobody expects that number and no other device read it.
        let displaces_record = |distant: &Sighting<'_>, one: &Sighting<'_>| {
            let has_wrong_number = |item: &Sighting<'_>| {
                let case = self.cases.get(item.visit);
                let mut reads = sightings.iter().filter(|other| other.visit == item.visit);
                case.is_some_and(|case| case.is_unannounced() && !case.is_unidentified())
                    && reads.all(|other| other.scanner() == item.scanner())
            };
            one.during.gap_ms(distant.during) > QUEUE_WAIT_MS.max(window_ms)
                && sightings.iter().any(|item| {
                    item.scanner() == distant.scanner()
                        && item.during.gap_ms(one.during) <= window_ms
                        && has_wrong_number(item)
                })
        };
        // A number or plate links the records of a truck that waited between two devices. A similar number is less reliable.
        merge_vehicles(&mut vehicles, |one, other| {
            let records = one.record.zip(other.record);
            let is_same_truck = one.visit == other.visit
                || records.is_some_and(|((_, id), (_, other))| traffic.have_same_plate((one.at, id), other));
            is_same_truck && !displaces_record(one, other) && !displaces_record(other, one)
        });
        merge_vehicles(&mut vehicles, |one, other| {
            one.during.gap_ms(other.during) <= window_ms
                && self.is_misread(traffic, one)
                && traffic
                    .number_of(one)
                    .zip(traffic.number_of(other))
                    .is_some_and(|(one, other)| edit_distance(one, other) <= MISREAD_CHARS_MAX)
        });
        vehicles
    }

    fn is_misread(&self, traffic: &LaneTraffic, sighting: &Sighting<'_>) -> bool {
        match self.cases.get(sighting.visit) {
            Some(case) => case.is_unidentified(),
            None => sighting
                .record
                .is_some_and(|(_, id)| traffic.misread.get(&(sighting.at, id)) == Some(&sighting.visit)),
        }
    }

    /// Whether a sighting's record lacks its files, which may be those of an unnumbered record at lane time `at`.
    pub(super) fn may_have_lost_files(&self, sighting: &Sighting<'_>, at: Timestamp) -> bool {
        sighting.at.0.abs_diff(at.0) < HEADWAY_MIN_MS
            && sighting
                .record
                .is_some_and(|(_, id)| self.lacks_files(sighting.visit, id))
    }

    /// Whether a sighting's record still belongs to the visit that it named.
    pub(super) fn is_attached(&self, sighting: &Sighting<'_>) -> bool {
        sighting
            .record
            .is_none_or(|(_, id)| self.inspections_with_scan(id).any(|no| no == sighting.visit))
    }

    /// Returns the visits that a vehicle's records name.
    pub(super) fn containers_on(
        &self,
        traffic: &LaneTraffic,
        vehicle: &Vehicle<'_>,
    ) -> BTreeMap<InspectionNo, EquipmentId> {
        let attached = vehicle.0.iter().filter(|item| self.is_attached(item));
        attached
            .filter_map(|item| Some((item.visit, traffic.number_of(item)?.clone())))
            .collect()
    }

    /// Whether the devices disagree about a vehicle's valid numbers. On a trailer, at least one device reads them all.
    pub(super) fn has_conflict(&self, traffic: &LaneTraffic, vehicle: &Vehicle<'_>) -> bool {
        if let Some(has_conflict) = self.legacy_has_conflict() {
            return has_conflict;
        }
        let valid = vehicle
            .0
            .iter()
            .filter(|item| !self.is_misread(traffic, item) && self.is_attached(item));
        let reads = Vec::from_iter(valid.filter_map(|item| Some((item.scanner(), traffic.number_of(item)?))));
        let has_read_all = |scanner| reads.iter().all(|(_, number)| reads.contains(&(scanner, *number)));
        !reads.is_empty() && !reads.iter().any(|(scanner, _)| has_read_all(*scanner))
    }

    /// Whether a vehicle's place among `vehicles` is too uncertain to join a record by time.
    pub(super) fn is_out_of_order(&self, vehicle: &Vehicle<'_>, vehicles: &[Vehicle<'_>]) -> bool {
        self.legacy_has_conflict()
            .unwrap_or_else(|| vehicles.iter().any(|other| vehicle.is_swapped_with(other)))
    }
}
