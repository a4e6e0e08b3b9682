//! Keeps excess mass from getting lost with a weighing that cannot be joined.
//!
//! If no assignment of the nearby weighings explains it, each vehicle that it is too heavy for gets a copy, which the
//! lane interprets like a joined record. A copy can stop a container, but never counts as its weighing.

use super::inbox::RecordTask;
use super::joining::Attribution;
use super::traffic::{LaneTraffic, RecordKey, UnnumberedRecord};
use crate::base::codec::to_bytes;
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::{Digest, InspectionNo};
use crate::ledger::Ledger;
use crate::screening::join::{ExpectedMass, Vehicle, overloaded_vehicles};
use crate::screening::policy::Tier;
use crate::sensing::scan::{CONTAINERS_MAX, Origin, Scan, joined_placeholder_number};

/// A weighing with more possible owners has a wrong time, and says nothing about any of them.
const OWNERS_MAX: usize = 12;

impl Ledger {
    /// Returns the copies that are still missing, by vehicle, or `None` unless the record is an unjoined weighing.
    pub(super) fn uncertain_joins(
        &self,
        traffic: &LaneTraffic,
        key: RecordKey,
        record: &UnnumberedRecord,
    ) -> Option<Vec<(Attribution, Vec<RecordTask>)>> {
        let own = traffic.observation(key);
        let payload_kg = own.payload_kg.filter(|_| !record.has_image)?;
        let source = self.join_source(key.1, record)?;
        let recorded = source
            .scan(key.1)
            .filter(|item| !source.scan_evidence(item).is_empty())?;
        if self.inspections_with_scan(key.1).any(|no| no != record.source)
            || (source.no == record.source && !source.is_unidentified())
        {
            return None;
        }
        let window_ms = self.match_window_ms(record);
        let view = self.wide_view(traffic, key.0, Some(&record.scanner), window_ms);
        let mut owners = self.possible_owners(traffic, &view, key, record);
        owners.retain(|vehicle| !vehicle.was_seen_by(Some(&record.scanner)) && !self.has_conflict(traffic, vehicle));
        if owners.len() > OWNERS_MAX {
            return None;
        }
        let last_seen = owners.iter().map(|vehicle| vehicle.last_seen()).max()?;
        let depends_until = last_seen.max(own.during.until).plus_millis(window_ms);
        let attribute = |vehicle: &Vehicle<'_>| self.attribution_to(traffic, vehicle, true, depends_until);
        let is_too_heavy_for = |vehicle: &&Vehicle<'_>| {
            self.expected_mass(&attribute(vehicle))
                .is_exceeded_by(payload_kg.into())
        };
        if !owners.iter().any(is_too_heavy_for) {
            return None;
        }
        // Each weighing with its possible owners, starting with this one.
        let mut weighings = vec![(u64::from(payload_kg), owners.clone())];
        let position = view.records.iter().position(|other| *other == key)?;
        for other in view
            .records
            .iter()
            .take(position + OWNERS_MAX)
            .skip(position.saturating_sub(OWNERS_MAX))
        {
            if *other != key
                && let Some(payload_kg) = traffic.observation(*other).payload_kg
            {
                weighings.push((payload_kg.into(), self.possible_owners(traffic, &view, *other, record)));
            }
        }
        // The other weighings may be needed to explain further vehicles.
        let mut vehicles = owners.clone();
        for other in weighings.iter().flat_map(|(_, owners)| owners.iter().take(OWNERS_MAX)) {
            if !other.was_seen_by(Some(&record.scanner)) && vehicles.iter().all(|known| !std::ptr::eq(*known, *other)) {
                vehicles.push(other);
            }
        }
        let expected = Vec::from_iter(vehicles.iter().map(|vehicle| self.expected_mass(&attribute(vehicle))));
        let payloads_kg = Vec::from_iter(weighings.iter().map(|(payload_kg, _)| *payload_kg));
        let may_belong = |weighing: usize, vehicle: usize| {
            weighings[weighing]
                .1
                .iter()
                .any(|owner| std::ptr::eq(*owner, vehicles[vehicle]))
        };
        let mut overloaded = overloaded_vehicles(&payloads_kg, 0, &expected, may_belong);
        // The weighings that seem to explain the nearby vehicles may all be of one of them.
        if overloaded.is_empty() && owners.iter().all(is_too_heavy_for) {
            overloaded.extend((0..owners.len()).filter(|owner| owners[*owner].is_near(own.during, window_ms)));
        }
        let joins = overloaded.into_iter().map(|vehicle| {
            let attribution = attribute(owners[vehicle]);
            let copies = self.missing_copies(&recorded.scan, record.source, &attribution);
            (attribution, copies)
        });
        Some(joins.collect())
    }

    fn expected_mass(&self, vehicle: &Attribution) -> ExpectedMass {
        ExpectedMass::of((0..vehicle.containers).map(|position| {
            let (no, _) = vehicle.visits.get(position).filter(|_| position < CONTAINERS_MAX)?;
            Some(&*self.cases.get(*no)?.manifest)
        }))
    }

    fn missing_copies(&self, original: &Scan, source: InspectionNo, vehicle: &Attribution) -> Vec<RecordTask> {
        let visits = Vec::from_iter(vehicle.visits.iter().map(|(no, _)| *no));
        let id = Digest::of(&to_bytes(&(original.id, visits.clone())));
        let finding = Finding::typed(
            FindingCode::JoinUncertain,
            "record",
            detail!("weighing-fits-no-truck", source),
        );
        let mut copy = super::build_notice(original, id, vec![finding]);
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
                super::can_store_repeat_pass(case)
                    && case.scan(id).is_none()
                    && case
                        .scan(original.id)
                        .is_none_or(|own| own.verdict.tier == Tier::Release)
            })
        };
        tasks.filter(is_missing).collect()
    }
}
