//! Stops every container that a *concern* may belong to: a radiation alarm, a suspicious image or a ticket
//! with excess mass (invariant P26).
//!
//! Whenever a lane's traffic changes, the possible owners of each nearby concern are derived again. New ones get a
//! notice, and those that are now ruled out lose theirs. The order in which records arrive therefore does not matter.
//! A concern outlives the case of its record, because a single officer can close that case.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::notices::{Severity, build_notice, is_flagged_by_analyst, reports_radiation};
use super::traffic::{LaneTraffic, RecordKey, insert_bounded};
use super::vehicles::LaneView;
use crate::base::codec::{canonical, to_bytes};
use crate::base::finding::FindingCode;
use crate::base::id::{Digest, InspectionNo, LaneId, Timestamp};
use crate::cluster::alarm::AlarmKey;
use crate::freight::equipment::EquipmentId;
use crate::ledger::Ledger;
use crate::log::event::Event;
use crate::log::transitions::LogPosition;
use crate::screening::fusion::Reason;
use crate::screening::images::xray_views;
use crate::screening::inspection::Inspection;
use crate::screening::join::{Interval, QUEUE_LENGTH_MAX, QUEUE_WAIT_MS, Sighting, Vehicle};
use crate::screening::policy::Tier;
use crate::screening::scans::RecordedScan;
use crate::screening::visit::{Cause, Closure};
use crate::sensing::evidence::Modality;
use crate::sensing::scan::{FileKind, PassTiming, Scan, is_container_number};

/// The maximum number of concerns retained per lane: several days of alarms and suspicious images.
const CONCERNS_MAX: usize = 1_000;
/// A change of traffic affects at most this many alarms and this many images, the nearest first.
const AFFECTED_CONCERNS_MAX: usize = 32;

/// A suspicious record.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Concern {
    /// The inspection that first had the record.
    source: InspectionNo,
    /// The record, without its files, names and findings.
    record: Arc<Scan>,
    is_from_portal: bool,
    severity: Severity,
    received_at: Timestamp,
    /// Whether an officer or a revision has since named a container for an unnumbered record, and that is plausible.
    is_assigned: bool,
    /// The visits that have got its notice.
    notified: Vec<InspectionNo>,
}
canonical!(struct Concern { source, record, is_from_portal, severity, received_at, is_assigned, notified });

/// The part of an event that matters for concerns and conflicts.
#[derive(Debug, Clone)]
pub(in crate::ledger) enum TrafficChange {
    Recorded(InspectionNo, Arc<Scan>),
    Reviewed(InspectionNo),
    Detached(InspectionNo, Digest),
    PassStarted(LaneId),
    NoticeWithdrawn(InspectionNo),
    /// A visit that ends because all its records have moved.
    Identified(Arc<Inspection>),
}

impl TrafficChange {
    /// Must be called before the event is applied.
    pub(in crate::ledger) fn for_event(ledger: &Ledger, event: &Event) -> Option<Self> {
        Some(match *event {
            Event::ScanRecorded {
                inspection, ref scan, ..
            } if !scan.is_notice() => Self::Recorded(inspection, Arc::clone(scan)),
            Event::ImageReviewSettled { inspection, .. } => Self::Reviewed(inspection),
            Event::ScanDetached { inspection, scan, .. } => Self::Detached(inspection, scan),
            Event::PassStarted { lane, .. } => Self::PassStarted(lane),
            Event::CauseRemoved {
                inspection,
                cause: Cause::Scan(_),
                ..
            } => Self::NoticeWithdrawn(inspection),
            Event::VisitClosed {
                inspection,
                closure: Closure::Identified,
                ..
            } => Self::Identified(Arc::clone(ledger.cases.get(inspection)?)),
            _ => return None,
        })
    }
}

impl Ledger {
    /// Queues the notices that an applied event adds or withdraws, and ends the alarms that were only provisional.
    pub(in crate::ledger) fn update_concerns(&mut self, position: LogPosition, change: Option<TrafficChange>) {
        let scans_of = |no: InspectionNo, is_changed: &dyn Fn(&Inspection, Digest) -> bool| {
            let case = self.cases.get(no).into_iter();
            let changed = case.flat_map(|case| case.scans.iter().filter(|item| is_changed(case, item.scan.id)));
            (no, Vec::from_iter(changed.map(|item| Arc::clone(&item.scan))))
        };
        let (no, scans) = match change {
            None => return,
            Some(TrafficChange::Recorded(no, scan)) => {
                self.stop_holder_of_later_image(no, &scan);
                (no, vec![scan])
            }
            Some(TrafficChange::Reviewed(no)) => scans_of(no, &is_flagged_by_analyst),
            Some(TrafficChange::Detached(no, id)) => scans_of(no, &|_, other| other == id),
            Some(TrafficChange::PassStarted(lane)) => {
                return self.reassess_concerns(position, (lane, position.at), None);
            }
            Some(TrafficChange::NoticeWithdrawn(no)) => {
                if let Some(case) = self.cases.get(no).filter(|case| case.radiation_alarm().is_none()) {
                    self.end_provisional_alarm(case.equipment.clone());
                }
                return;
            }
            Some(TrafficChange::Identified(case)) => {
                // The records' containers raise their own alarms, unless they have left.
                let mut holders = case.scans.iter().flat_map(|item| self.scans.visits_of(item.scan.id));
                if holders.all(|(holder, number)| !self.has_left(holder, &number)) {
                    self.end_provisional_alarm(case.equipment.clone());
                }
                let numbered = case
                    .scans
                    .iter()
                    .filter(|item| is_container_number(&item.scan.named) && !item.scan.is_notice());
                (case.no, numbered.map(|item| Arc::clone(&item.scan)).collect())
            }
        };
        for scan in scans {
            if let Some(lane) = scan.origin.lane() {
                let at = self.timing_of(&scan).lane_time(scan.captured_at);
                self.revise_concerns(lane, no, &scan);
                self.add_concern((lane, at), no, scan.id);
                self.reassess_concerns(position, (lane, at), Some(no));
                self.reassess_conflicts(lane, at, &scan);
            }
        }
    }

    fn end_provisional_alarm(&mut self, equipment: EquipmentId) {
        if self
            .open_inspection(&equipment)
            .is_none_or(|case| case.suspicion() == Tier::Release && !case.is_released_on_outdated_scan())
        {
            self.alarms.remove(&AlarmKey::Scan(equipment.clone()));
        }
        let key = AlarmKey::Radiation(equipment);
        if !self.needs_independent_acknowledgement(&key) {
            self.alarms.remove(&key);
        }
    }

    /// Updates the known concerns about a record that visit `no` has: it may now have an owner, or its container's
    /// first documents may have explained it.
    fn revise_concerns(&mut self, lane: LaneId, no: InspectionNo, scan: &Scan) {
        let case = self
            .cases
            .get(no)
            .filter(|case| !case.is_unidentified() && !scan.is_joined())
            .cloned();
        let Some((case, recorded)) = case.as_ref().and_then(|case| Some((case, case.scan(scan.id)?))) else {
            return;
        };
        let is_clean = recorded.verdict.tier == Tier::Release && self.concern_of(case, recorded).is_none();
        let known = self.concerns_about(scan).filter(|_| !recorded.detached);
        for (key, mut concern) in Vec::from_iter(known.map(|(key, concern)| (*key, concern.clone()))) {
            let concerns = &mut self.scans.traffic.lanes.entry(lane).or_default().concerns;
            if is_clean && (concern.source, concern.record.revision) == (no, scan.revision) {
                concerns.remove(&key);
                concern
                    .notified
                    .iter()
                    .for_each(|other| self.queue_withdrawal(*other, key.1));
            } else {
                concern.is_assigned |= concern.notified.contains(&no) || scan.named == case.equipment;
                concerns.insert(key, concern);
            }
        }
    }

    fn concerns_about(&self, scan: &Scan) -> impl Iterator<Item = (&RecordKey, &Concern)> {
        let traffic = scan.origin.lane().and_then(|lane| self.scans.traffic.lanes.get(&lane));
        let concerns = traffic.into_iter().flat_map(|traffic| &traffic.concerns);
        concerns.filter(|(_, concern)| concern.record.id == scan.id)
    }

    /// Whether assigning `scan` to visit `no` frees a container that would otherwise need two officers.
    pub(super) fn frees_other_owner(&self, scan: &Scan, no: InspectionNo) -> bool {
        self.concerns_about(scan).any(|(_, concern)| {
            concern.severity != Severity::default() && concern.notified.contains(&no) && concern.notified.len() > 1
        })
    }

    /// Starts to track scan `id` of visit `no`, if it is a concern.
    fn add_concern(&mut self, (lane, at): (LaneId, Timestamp), no: InspectionNo, id: Digest) {
        let Some(mut concern) = self
            .cases
            .get(no)
            .and_then(|case| self.concern_of(case, case.scan(id)?))
        else {
            return;
        };
        let notice = concern.severity.notice_id(Digest::of(&to_bytes(&(id, lane))));
        let concerns = &mut self.scans.traffic.lanes.entry(lane).or_default().concerns;
        let earlier = concerns.keys().find(|key| key.1 == notice).copied();
        if let Some(earlier) = earlier.and_then(|key| concerns.remove(&key)) {
            concern = Concern {
                record: concern.record,
                ..earlier
            };
        }
        insert_bounded(concerns, (at, notice), concern, CONCERNS_MAX);
    }

    fn concern_of(&self, case: &Inspection, recorded: &RecordedScan) -> Option<Concern> {
        let (scan, evidence) = (&*recorded.scan, case.scan_evidence(recorded));
        let scanner = self.scanner(scan.origin.scanner()?)?;
        // A ticket weighs the whole vehicle, even if it names only one container.
        let mut findings = evidence.iter().flat_map(|item| &item.findings);
        let is_overweight = findings.any(|item| item.finding.code == FindingCode::MassOverDeclared)
            && !scan.has_finding(FindingCode::JoinUncertain);
        // A joined record was assessed before its join, except for its mass.
        if recorded.detached || (scan.is_joined() && !is_overweight && !is_flagged_by_analyst(case, scan.id)) {
            return None;
        }
        let severity = Severity::of(case, [recorded]);
        let has_image = scan.has_file(FileKind::Image) || !xray_views(evidence.clone()).is_empty();
        // A portal's record may report an alarm although its measurements are missing or unreadable.
        let is_portal = scan.has_file(FileKind::Portal)
            || scanner.sensors() == [Modality::Radiation]
            || evidence.iter().any(|item| item.modality == Modality::Radiation);
        let is_flagged = recorded.verdict.reasons.iter().any(|reason| match reason {
            Reason::Found { code, .. } => code.is_about_the_container() && *code != FindingCode::ImageCopied,
            other => matches!(other, Reason::Score { .. }),
        });
        // A numbered portal record's score may come from its container's documents alone.
        let is_suspicious = is_flagged
            && recorded.suspicion > Tier::Release
            && (has_image || is_overweight || (is_portal && case.is_unannounced()));
        (is_suspicious || !severity.findings.is_empty()).then(|| Concern {
            source: case.no,
            record: Arc::new(Scan {
                revision: scan.revision,
                ..build_notice(scan, scan.id, Vec::new())
            }),
            is_from_portal: (is_portal && !has_image)
                || severity.findings.iter().any(|item| reports_radiation(item.code)),
            severity,
            received_at: recorded.at,
            is_assigned: !case.is_unidentified() && !scan.is_joined(),
            notified: Vec::new(),
        })
    }

    /// Updates the notices of the concerns that a change of traffic at lane time `at` may affect. `visit` has the record
    /// that changed.
    fn reassess_concerns(
        &mut self,
        position: LogPosition,
        (lane, at): (LaneId, Timestamp),
        visit: Option<InspectionNo>,
    ) {
        let Some(traffic) = self.scans.traffic.lanes.get(&lane).cloned() else {
            return;
        };
        let has_other_sources = self.has_several_sources(lane);
        let mut affected = Vec::from_iter(traffic.concerns.iter().filter(|(key, concern)| {
            let is_near =
                key.0.0.abs_diff(at.0) <= PassTiming::MAX_MS || concern.received_at.0.abs_diff(at.0) <= QUEUE_WAIT_MS;
            // The time of the changed record may be wrong, and so may that of a concern from a backlog.
            let may_be_near = (key.0..=concern.received_at).contains(&at)
                || [key.0, concern.received_at]
                    .iter()
                    .any(|time| time.0.abs_diff(position.at.0) <= QUEUE_WAIT_MS);
            let is_unclaimed = || !concern.is_assigned && self.scans.joined_slots(concern.record.id).next().is_none();
            match concern.is_from_portal {
                true => {
                    is_near || (may_be_near && is_unclaimed()) || visit.is_some_and(|no| concern.notified.contains(&no))
                }
                false => (is_near || (may_be_near && is_unclaimed())) && has_other_sources,
            }
        }));
        affected.sort_by_key(|(key, concern)| (!concern.is_from_portal, key.0.0.abs_diff(at.0)));
        let by_kind = affected.chunk_by(|(_, one), (_, other)| one.is_from_portal == other.is_from_portal);
        for &(key, concern) in by_kind.flat_map(|kind| kind.iter().take(AFFECTED_CONCERNS_MAX)) {
            self.reassess_concern(position, (lane, &traffic), *key, concern.clone());
        }
    }

    pub(super) fn has_several_sources(&self, lane: LaneId) -> bool {
        let is_live = self.lane(lane).is_some_and(|lane| !lane.spec.devices.is_empty());
        self.scanners_of(lane).count() + usize::from(is_live) > 1
    }

    fn reassess_concern(
        &mut self,
        position: LogPosition,
        (lane, traffic): (LaneId, &LaneTraffic),
        key: RecordKey,
        mut concern: Concern,
    ) {
        let mut containers = self.assess_containers(traffic, key.0, &concern);
        for (_, slot) in self.scans.slots_of(concern.record.id) {
            // Another revision may lack the alarm.
            let holder = self
                .cases
                .get(slot.inspection)
                .and_then(|case| Some(Severity::of(case, [case.scan(concern.record.id)?])));
            let is_as_severe = slot.tier > Tier::Release && holder.is_none_or(|own| own.covers(&concern.severity));
            if slot.revision == concern.record.revision || slot.inspection == concern.source || is_as_severe {
                containers.insert(slot.inspection, (slot.equipment.clone(), None));
            }
        }
        let about_to_get_record = Vec::from_iter(self.scans.traffic.inbox.visits_of(concern.record.id));
        for (no, (equipment, apart_ms)) in containers {
            match (apart_ms, concern.notified.contains(&no)) {
                (Some(apart_ms), false) if !about_to_get_record.contains(&no) => {
                    concern.notified.push(no);
                    self.notify(position, (no, &equipment), (key.1, &concern), apart_ms);
                }
                // A withdrawal cannot restore a release while a record awaits interpretation, so it waits too.
                (None, true) if !self.has_record_in_inbox(no) => {
                    concern.notified.retain(|other| *other != no);
                    self.queue_withdrawal(no, key.1);
                }
                _ => {}
            }
        }
        self.scans
            .traffic
            .lanes
            .entry(lane)
            .or_default()
            .concerns
            .insert(key, concern);
    }

    /// Returns the containers that passed around the time of a concern. Each possible owner has its distance from the
    /// record in milliseconds, and the others are ruled out.
    fn assess_containers(
        &self,
        traffic: &LaneTraffic,
        at: Timestamp,
        concern: &Concern,
    ) -> BTreeMap<InspectionNo, (EquipmentId, Option<u64>)> {
        let record = &*concern.record;
        let (scanner, window_ms) = (record.origin.scanner(), self.timing_of(record).window_ms);
        let during = Interval::around(at, record.clues.span);
        let view = self.wide_view(traffic, at, scanner, window_ms);
        let mut owners = self.owners_of_concern(traffic, &view, concern, during);
        let key = traffic.key_of(record);
        let is_matched = owners.iter().any(|vehicle| vehicle.is_near(during, window_ms));
        let at_delivery = key.map_or_else(Vec::new, |key| {
            self.views_at_delivery(traffic, key, concern.received_at)
        });
        if let Some(key) = key.filter(|_| !is_matched) {
            for (delivered_at, later) in &at_delivery {
                let unnumbered = &traffic.unnumbered[&key];
                owners.extend(self.owners_at_delivery(traffic, later, unnumbered, *delivered_at));
                if *delivered_at == concern.received_at {
                    owners.extend(self.passing_at_arrival(traffic, later, unnumbered, *delivered_at));
                }
            }
        }
        let mut containers = BTreeMap::new();
        for vehicle in owners {
            let named = self.containers_on(traffic, vehicle).into_iter();
            containers.extend(named.map(|(no, number)| (no, (number, Some(vehicle.gap_ms(during))))));
        }
        let rule_out_others = |containers: &mut BTreeMap<_, _>, view: &LaneView<'_>| {
            for sighting in view.vehicles.iter().flat_map(|vehicle| &vehicle.0) {
                if let Some(number) = traffic.number_of(sighting) {
                    containers.entry(sighting.visit).or_insert((number.clone(), None));
                }
            }
        };
        rule_out_others(&mut containers, &view);
        // A crowded view may omit containers even within the window.
        if view.is_partial && key.is_some() && concern.is_from_portal {
            for ((seen_at, no), sighted) in traffic.sightings_around(at, window_ms) {
                containers
                    .entry(*no)
                    .or_insert((sighted.equipment.clone(), Some(seen_at.0.abs_diff(at.0))));
            }
        }
        for (_, later) in &at_delivery {
            rule_out_others(&mut containers, later);
        }
        if let Some(key) = key.filter(|_| concern.is_from_portal) {
            let is_orphan = !concern.is_assigned && self.is_orphan(traffic, key);
            if is_orphan || !concern.notified.is_empty() {
                let passes = self.passes_near_alarm(traffic, key, concern.received_at, &concern.notified, is_orphan);
                for (no, (number, apart_ms)) in passes {
                    let (_, known_ms) = containers.entry(no).or_insert((number, None));
                    *known_ms = known_ms.or(apart_ms);
                }
            }
        }
        containers
    }

    fn owners_of_concern<'v, 'a>(
        &self,
        traffic: &LaneTraffic,
        view: &'v LaneView<'a>,
        concern: &Concern,
        during: Interval,
    ) -> Vec<&'v Vehicle<'a>> {
        let (id, scanner) = (concern.record.id, concern.record.origin.scanner());
        let named = view.vehicles.iter().position(|vehicle| vehicle.has_record(id));
        let mut owners = Vec::from_iter(named.map(|index| &view.vehicles[index]));
        let own = owners
            .iter()
            .flat_map(|vehicle| &vehicle.0)
            .find(|item| item.record.is_some_and(|(_, own)| own == id));
        if let Some(key) = own.map(|sighting| (sighting.at, id)) {
            owners.extend(
                view.vehicles
                    .iter()
                    .filter(|other| !other.was_seen_by(scanner) && traffic.has_plate_of(other, key)),
            );
        }
        // A number is certain if another device saw that vehicle. A device that reports
        // the vehicle twice may be repeating its last number.
        let is_confirmed = owners.first().is_some_and(|vehicle| {
            let mut records = vehicle.0.iter().filter_map(|item| item.record);
            vehicle.0.iter().any(|item| item.scanner() != scanner)
                && records.all(|(device, other)| Some(device) != scanner || other == id)
        });
        let unnumbered = traffic
            .key_of(&concern.record)
            .filter(|key| !traffic.misread.contains_key(key));
        if is_confirmed && (unnumbered.is_none() || concern.is_assigned) {
            return owners;
        }
        let window_ms = self.timing_of(&concern.record).window_ms;
        if let Some(key) = unnumbered.filter(|_| !concern.is_assigned) {
            owners.extend(self.possible_owners(traffic, view, key, &traffic.unnumbered[&key]));
            let swapped = Vec::from_iter(view.vehicles.iter().filter(|other| {
                !other.was_seen_by(scanner)
                    && owners.iter().any(|owner| {
                        traffic.is_delivered_out_of_order(owner, other, window_ms) && !traffic.has_plate_of(owner, key)
                    })
            }));
            owners.extend(swapped);
            let record = (key, &traffic.unnumbered[&key]);
            owners.extend(self.owners_after_clock_step(traffic, view, record));
            if owners.iter().all(|owner| !traffic.has_plate_of(owner, key)) {
                let mistimed = self.delivered_during(traffic, view, record);
                owners.extend(mistimed.filter(|other| !self.has_unambiguous_record(traffic, view, other, window_ms)));
            }
        } else if let Some(index) = named {
            let neighbours = view.vehicles.iter().enumerate().filter(|(other, vehicle)| {
                let reach_ms = if other.abs_diff(index) <= QUEUE_LENGTH_MAX {
                    QUEUE_WAIT_MS
                } else {
                    window_ms
                };
                vehicle.is_near(during, reach_ms) && view.lacks_record(traffic, vehicle, scanner, window_ms)
            });
            owners.extend(neighbours.map(|(_, vehicle)| vehicle));
        }
        // A scanner takes one image of a vehicle, whereas a portal can trigger twice.
        let has_own_image = |sighting: &Sighting<'_>| {
            let own = self
                .cases
                .get(sighting.visit)
                .and_then(|case| Some((case, case.scan(sighting.record?.1)?)));
            sighting.scanner() == scanner
                && own.is_none_or(|(case, scan)| !scan.detached && !case.scan_evidence(scan).is_empty())
        };
        owners
            .retain(|vehicle| concern.is_from_portal || vehicle.has_record(id) || !vehicle.0.iter().any(has_own_image));
        owners
    }

    fn notify(
        &mut self,
        position: LogPosition,
        (no, equipment): (InspectionNo, &EquipmentId),
        (id, concern): (Digest, &Concern),
        apart_ms: u64,
    ) {
        let (source, seconds) = (concern.source, apart_ms / 1000);
        let (code, reason, late_cause) = match concern.is_from_portal {
            true => (
                FindingCode::AlarmNearby,
                detail!("portal-alarm-nearby", source, seconds),
                detail!("late-portal-alarm", source),
            ),
            false => (
                FindingCode::ScanUnassigned,
                detail!("record-nearby", source, seconds),
                detail!("scan-suspicious"),
            ),
        };
        if self.has_left(no, equipment) {
            self.raise_late_alarm(position, no, equipment, late_cause);
        }
        self.queue_notice(
            no,
            build_notice(&concern.record, id, concern.severity.notice_findings(code, reason)),
        );
    }
}
