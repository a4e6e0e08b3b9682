//! Keeps a threat that shows only against a container's documents from getting lost with a record that cannot be joined:
//! excess mass, or a load in an empty.
//!
//! Each vehicle that the record may contradict gets a copy, which the lane interprets like a joined record. A copy can
//! stop a container, but never passes its check.

use portcullis_domain::codec::to_bytes;
use portcullis_domain::detail::Detail;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{Digest, Timestamp};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{CONTAINERS_MAX, Origin, Scan, joined_placeholder_number};
use portcullis_domain::scans::RecordedScan;

use super::joining::Attribution;
use super::matching::{ExpectedMass, QUEUE_WAIT_MS, Vehicle, overloaded_vehicles};
use super::owners::add_vehicles;
use super::vehicles::LaneView;
use crate::ledger::Ledger;
use crate::ledger::scans::inbox::RecordTask;
use crate::ledger::scans::traffic::{LaneTraffic, RecordKey, UnnumberedRecord};

/// A record with more possible owners has a wrong time, and says nothing about any of them.
const OWNERS_MAX: usize = 12;

impl Ledger {
    /// Returns the copies that are still missing, by vehicle, or `None` unless the record is an unjoined weighing or image.
    pub(super) fn uncertain_joins(
        &self,
        traffic: &LaneTraffic,
        key: RecordKey,
        record: &UnnumberedRecord,
    ) -> Option<Vec<(Attribution, Vec<RecordTask>)>> {
        let own = traffic.observation(key);
        let is_comparable = record.has_image || own.payload_kg.is_some();
        if !self.legacy_awaits_comparison().unwrap_or(is_comparable) {
            return None;
        }
        let source = self.join_source(key.1, record)?;
        let recorded = source
            .scan(key.1)
            .filter(|item| !source.scan_evidence(item).is_empty() && item.copy_of.is_none())?;
        if self.inspections_with_scan(key.1).any(|no| no != record.source)
            || (source.no == record.source && !source.is_unidentified())
        {
            return None;
        }
        if record.has_image && !self.may_show_an_empty(traffic, key, recorded) {
            return None;
        }
        let window_ms = self.match_window_ms(record);
        let view = self.view_for_record(traffic, (key, record), key.0);
        let owners = self.possible_owners(traffic, &view, key, record);
        let is_matched = owners.iter().any(|vehicle| vehicle.is_near(own.during, window_ms));
        let mut suspects = self.contradicted_owners(traffic, &view, (key, record), owners);
        let at_delivery = (!is_matched).then(|| self.views_at_delivery(traffic, key, recorded.at));
        for (delivered_at, later) in at_delivery.into_iter().flatten() {
            let owners = self.owners_at_delivery(traffic, &later, record, delivered_at);
            // A further owner could explain the record, so the narrower set is judged by itself too.
            let mut wider = owners.clone();
            if delivered_at == recorded.at {
                add_vehicles(
                    &mut wider,
                    self.passing_at_arrival(traffic, &later, record, delivered_at),
                );
            }
            let wider = (wider.len() > owners.len()).then_some(wider);
            for owners in [owners].into_iter().chain(wider) {
                let mut more = self.contradicted_owners(traffic, &later, (key, record), owners);
                more.retain(|vehicle| suspects.iter().all(|known| known.visits != vehicle.visits));
                suspects.extend(more);
            }
        }
        let joins = suspects.into_iter().map(|vehicle| {
            let reason = match record.has_image {
                true => detail!("image-may-show-empty", source = record.source),
                false => detail!("weighing-fits-no-truck", source = record.source),
            };
            let copies = self.missing_copies(&recorded.scan, reason, &vehicle);
            (vehicle, copies)
        });
        Some(joins.collect())
    }

    /// Whether an image's vehicle is unknown, and a declared empty passed near its capture or delivery.
    fn may_show_an_empty(&self, traffic: &LaneTraffic, key: RecordKey, image: &RecordedScan) -> bool {
        let nearby = [key.0, image.at]
            .into_iter()
            .chain(traffic.delivery_times(key, image.at))
            .flat_map(|at| traffic.sightings_around(at, QUEUE_WAIT_MS));
        let mut cases = nearby.filter_map(|((_, no), _)| self.cases.get(*no));
        image.scan.containers == 1
            && cases.any(|case| case.manifest.empty)
            && self
                .attribute_to_vehicle(traffic, key)
                .is_none_or(|vehicle| vehicle.is_contested || vehicle.visits.is_empty())
    }

    /// Returns those of a record's possible `owners` whose documents it may contradict.
    fn contradicted_owners<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        (key, record): (RecordKey, &UnnumberedRecord),
        mut owners: Vec<&'v Vehicle<'a>>,
    ) -> Vec<Attribution> {
        let has_lost_image = |vehicle: &Vehicle<'_>| {
            let mut own = vehicle.0.iter().filter(|item| item.scanner() == Some(&record.scanner));
            record.has_image && own.any(|item| self.may_have_lost_files(item, key.0))
        };
        owners.retain(|vehicle| {
            (!vehicle.was_seen_by(Some(&record.scanner)) || has_lost_image(vehicle))
                && !self.has_conflict(traffic, vehicle)
        });
        if owners.len() > OWNERS_MAX {
            return Vec::new();
        }
        let last_seen = owners.iter().map(|vehicle| vehicle.last_seen());
        let depends_until = last_seen
            .fold(traffic.observation(key).during.until, Timestamp::max)
            .plus_millis(self.match_window_ms(record));
        let attribute = |vehicle: &Vehicle<'_>| self.attribution_to(traffic, vehicle, true, depends_until);
        if record.has_image {
            let is_single_empty = |vehicle: &Attribution| {
                let mut cases = vehicle.visits.iter().filter_map(|(no, _)| self.cases.get(*no));
                vehicle.containers == 1 && cases.any(|case| case.manifest.empty)
            };
            // Until the other images are joined, their vehicles look as if they had none.
            let (during, window_ms) = (traffic.observation(key).during, self.match_window_ms(record));
            owners.retain(|vehicle| {
                (vehicle.is_near(during, window_ms) && !self.has_certain_record(view, vehicle, record))
                    || has_lost_image(vehicle)
                    || view.lacks_record(traffic, vehicle, Some(&record.scanner), window_ms)
            });
            let earlier = self.owners_of_late_image(traffic, view, (key, record)).into_iter();
            add_vehicles(&mut owners, earlier.filter(|item| !self.has_conflict(traffic, item)));
            return owners.into_iter().map(attribute).filter(is_single_empty).collect();
        }
        // Conflicting numbers are not those of a trailer, so their masses do not add up.
        let expected_mass = |vehicle: &Vehicle<'_>| match self.has_conflict(traffic, vehicle) {
            true => ExpectedMass::of([None].into_iter()),
            false => self.expected_mass(&attribute(vehicle)),
        };
        let overloaded_among = |owners: &[&'v Vehicle<'a>]| {
            self.overloaded_owners(traffic, view, (key, record), owners, &expected_mass)
                .unwrap_or_default()
        };
        let mut overloaded = overloaded_among(&owners);
        // A vehicle with a doubtful time can be a further suspect, but changes nothing for the others.
        let mistimed = self.delivered_during(traffic, view, (key, record));
        let mistimed = Vec::from_iter(
            mistimed
                .filter(|item| !self.has_conflict(traffic, item))
                .take(OWNERS_MAX),
        );
        if !mistimed.is_empty() {
            add_vehicles(&mut owners, mistimed.iter().copied());
            let is_mistimed = |vehicle: &&Vehicle<'_>| mistimed.iter().any(|other| std::ptr::eq(*other, *vehicle));
            add_vehicles(
                &mut overloaded,
                overloaded_among(&owners).into_iter().filter(is_mistimed),
            );
        }
        overloaded.into_iter().map(attribute).collect()
    }

    /// Returns the `owners` that a weighing is too heavy for, unless an assignment of the nearby weighings explains it.
    fn overloaded_owners<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        (key, record): (RecordKey, &UnnumberedRecord),
        owners: &[&'v Vehicle<'a>],
        expected_mass: &dyn Fn(&Vehicle<'_>) -> ExpectedMass,
    ) -> Option<Vec<&'v Vehicle<'a>>> {
        let own = traffic.observation(key);
        let payload_kg = u64::from(own.payload_kg?);
        let is_too_heavy_for = |vehicle: &&Vehicle<'_>| expected_mass(vehicle).is_exceeded_by(payload_kg);
        let first_suspect = owners.iter().copied().find(is_too_heavy_for)?;
        // Each weighing with its possible owners, starting with this one.
        let mut weighings = vec![(payload_kg, own.during, owners.to_vec())];
        let middle = view
            .records
            .partition_point(|other| other.0 < first_suspect.last_seen());
        let nearby = view
            .records
            .iter()
            .take(middle + OWNERS_MAX)
            .skip(middle.saturating_sub(OWNERS_MAX));
        weighings.extend(nearby.filter(|other| **other != key).filter_map(|other| {
            let observed = traffic.observation(*other);
            Some((
                observed.payload_kg?.into(),
                observed.during,
                self.possible_owners(traffic, view, *other, record),
            ))
        }));
        // The other weighings may be needed to explain further vehicles.
        let mut vehicles = owners.to_vec();
        let further = weighings
            .iter()
            .flat_map(|(.., owners)| owners.iter().copied().take(OWNERS_MAX));
        add_vehicles(
            &mut vehicles,
            further.filter(|other| !other.was_seen_by(Some(&record.scanner))),
        );
        let expected = Vec::from_iter(vehicles.iter().map(|vehicle| expected_mass(vehicle)));
        // An unidentified vehicle may be one of the owners, seen by another device. It then explains nothing.
        let may_be_an_owner = |vehicle: &Vehicle<'_>| {
            self.containers_on(traffic, vehicle).is_empty()
                && owners
                    .iter()
                    .any(|owner| !owner.shares_device_with(vehicle) && is_too_heavy_for(owner))
        };
        let may_belong = |weighing: usize, index: usize| {
            let ((kg, during, owners), vehicle) = (&weighings[weighing], vehicles[index]);
            // A vehicle of unknown mass would explain any weighing within its bound, so it gets only its nearest.
            let explains_any = expected[index].is_unknown() && !expected[index].is_exceeded_by(*kg);
            let is_nearest = || {
                weighings
                    .iter()
                    .all(|(_, other, _)| vehicle.gap_ms(*other) >= vehicle.gap_ms(*during))
            };
            owners.iter().any(|owner| std::ptr::eq(*owner, vehicle))
                && (!explains_any || (is_nearest() && !may_be_an_owner(vehicle)))
        };
        let payloads_kg = Vec::from_iter(weighings.iter().map(|(payload_kg, ..)| *payload_kg));
        let overloaded = overloaded_vehicles(&payloads_kg, 0, &expected, may_belong);
        let mut overloaded = Vec::from_iter(overloaded.into_iter().map(|vehicle| owners[vehicle]));
        if owners.iter().all(is_too_heavy_for) {
            // The weighings that seem to explain the owners may have wrong times too, or all be of one vehicle.
            let window_ms = self.match_window_ms(record);
            let is_mistimed = owners.iter().all(|owner| !owner.is_near(own.during, window_ms));
            // If only its delivery links the weighing to a vehicle, one that may be a neighbour's does not outweigh it.
            let lacks_own_weighing = |vehicle: &Vehicle<'_>| {
                !vehicle.is_near(own.during, QUEUE_WAIT_MS)
                    && !self.has_unambiguous_record(traffic, view, vehicle, window_ms)
            };
            let is_doubtful = |vehicle: &&Vehicle<'_>| match is_mistimed {
                true => {
                    !self.has_certain_record(view, vehicle, record)
                        && (!overloaded.is_empty() || lacks_own_weighing(vehicle))
                }
                false => overloaded.is_empty() && vehicle.is_near(own.during, window_ms),
            };
            let doubtful = Vec::from_iter(owners.iter().copied().filter(is_doubtful));
            add_vehicles(&mut overloaded, doubtful);
        }
        // The stated time is evidence too. Only an owner that the weighing fits outweighs it, and not one that a wrong
        // clock has swapped with the nearest.
        let nearest = owners.iter().copied().min_by_key(|owner| owner.gap_ms(own.during));
        let nearest = nearest.filter(|nearest| {
            let is_no_explanation =
                |owner: &&Vehicle<'_>| !expected_mass(owner).admits(payload_kg) || nearest.is_swapped_with(owner);
            nearest.is_near(own.during, self.match_window_ms(record))
                && is_too_heavy_for(nearest)
                && owners.iter().all(is_no_explanation)
                && !self.has_certain_record(view, nearest, record)
        });
        add_vehicles(&mut overloaded, nearest);
        Some(overloaded)
    }

    fn expected_mass(&self, vehicle: &Attribution) -> ExpectedMass {
        ExpectedMass::of((0..vehicle.containers).map(|position| {
            let (no, _) = vehicle.visits.get(position).filter(|_| position < CONTAINERS_MAX)?;
            Some(&*self.cases.get(*no)?.manifest)
        }))
    }

    fn missing_copies(&self, original: &Scan, reason: Detail, vehicle: &Attribution) -> Vec<RecordTask> {
        let visits = Vec::from_iter(vehicle.visits.iter().map(|(no, _)| *no));
        let id = Digest::of(&to_bytes(&(original.id, visits.clone())));
        let finding = Finding::typed(FindingCode::JoinUncertain, "record", reason);
        let mut copy = crate::ledger::scans::build_notice(original, id, vec![finding]);
        copy.files
            .extend(original.files.iter().filter(|file| !file.kind.is_personal()));
        // The gateway's signature covers only the original.
        if let Origin::LaneScanner { signed, .. } = &mut copy.origin {
            *signed = false;
        }
        let tasks = (0..)
            .zip(&vehicle.visits)
            .map(|(position, (no, equipment))| RecordTask {
                inspection: *no,
                neighbour: visits.iter().copied().find(|other| other != no),
                scan: Scan {
                    named: joined_placeholder_number(id, position),
                    position,
                    containers: visits.len() as u8,
                    ..copy.clone()
                },
                equipment: equipment.clone(),
            });
        let is_missing = |task: &RecordTask| {
            self.cases.get(task.inspection).is_some_and(|case| {
                crate::ledger::scans::can_store_repeat_pass(case)
                    && case.scan(id).is_none()
                    && case
                        .scan(original.id)
                        .is_none_or(|own| own.verdict.tier == Tier::Release)
            })
        };
        tasks.filter(is_missing).collect()
    }
}
