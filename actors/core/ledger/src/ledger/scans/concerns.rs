//! Stops every container that a *concern* may belong to: a radiation alarm, a suspicious image or a ticket
//! with excess mass (invariant P26).
//!
//! The lane's alignment names the possible owners. New ones get a notice, and those that it rules out lose theirs.
//! A concern outlives the case of its record, because a single officer can close that case.

use std::sync::Arc;

use portcullis_domain::alarm::AlarmKey;
use portcullis_domain::alignment::{HEADWAY_MIN_MS, VisitRef};
use portcullis_domain::codec::{canonical, to_bytes};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::Reason;
use portcullis_domain::id::{Digest, InspectionNo, LaneId, Timestamp};
use portcullis_domain::images::xray_views;
use portcullis_domain::inspection::Inspection;
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{FileKind, PassTiming, Scan, is_container_number};
use portcullis_domain::scans::RecordedScan;
use portcullis_domain::transitions::LogPosition;
use portcullis_domain::visit::{Cause, Closure};

use super::notices::{Severity, build_notice, is_flagged_by_analyst, reports_radiation};
use super::traffic::{RecordKey, insert_bounded};
use crate::ledger::Ledger;

/// The maximum number of concerns retained per lane: several days of alarms and suspicious images.
const CONCERNS_MAX: usize = 1_000;

/// A suspicious record.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Concern {
    /// The inspection that first had the record.
    source: InspectionNo,
    /// The record, without its files, names and findings.
    pub(super) record: Arc<Scan>,
    pub(super) is_from_portal: bool,
    severity: Severity,
    pub(super) received_at: Timestamp,
    /// Whether an officer or a revision has since named a container for an unnumbered record, and that is plausible.
    pub(super) is_assigned: bool,
    /// The visits that have got its notice.
    pub(super) notified: Vec<InspectionNo>,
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
    /// A document has confirmed a number that looked misread.
    Confirmed(InspectionNo),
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
            Event::Amended { inspection, .. }
                if ledger.aligns_records() && ledger.cases.get(inspection)?.is_unidentified() =>
            {
                Self::Confirmed(inspection)
            }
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
            Some(TrafficChange::Confirmed(no)) => scans_of(no, &|_, _| true),
            Some(TrafficChange::PassStarted(_)) if self.aligns_records() => return,
            Some(TrafficChange::PassStarted(lane)) => {
                return self.legacy_reassess_concerns(position, (lane, position.at), None);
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
                if self.aligns_records() {
                    self.revise_tracked_record(lane, &scan);
                    self.notify_owners(position, lane, scan.id);
                } else {
                    self.legacy_reassess_concerns(position, (lane, at), Some(no));
                    self.reassess_conflicts(lane, at, &scan);
                }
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

    pub(super) fn concerns_about(&self, scan: &Scan) -> impl Iterator<Item = (&RecordKey, &Concern)> {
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

    pub(super) fn has_several_sources(&self, lane: LaneId) -> bool {
        let is_live = self.lane(lane).is_some_and(|lane| !lane.spec.devices.is_empty());
        self.scanners_of(lane).count() + usize::from(is_live) > 1
    }

    /// Returns the visits that have a concern's record itself, and so need no notice.
    pub(super) fn holders_of(&self, concern: &Concern) -> Vec<VisitRef> {
        let slots = self.scans.slots_of(concern.record.id).filter(|(_, slot)| {
            // Another revision may lack the alarm.
            let holder = self
                .cases
                .get(slot.inspection)
                .and_then(|case| Some(Severity::of(case, [case.scan(concern.record.id)?])));
            let is_as_severe = slot.tier > Tier::Release && holder.is_none_or(|own| own.covers(&concern.severity));
            slot.revision == concern.record.revision || slot.inspection == concern.source || is_as_severe
        });
        slots
            .map(|(_, slot)| (slot.inspection, slot.equipment.clone()))
            .collect()
    }

    /// Brings the notices of the concerns about record `id` into line with its logged owners.
    pub(super) fn notify_owners(&mut self, position: LogPosition, lane: LaneId, id: Digest) {
        let Some(traffic) = self.scans.traffic.lanes.get(&lane).cloned() else {
            return;
        };
        let Some(record) = traffic.aligned.record(id).filter(|record| record.content.is_concern) else {
            return;
        };
        for (key, concern) in traffic.concerns.iter().filter(|(_, concern)| concern.record.id == id) {
            let (holders, mut concern) = (self.holders_of(concern), concern.clone());
            let owners = Vec::from_iter(record.ownership.owners.iter().filter(|owner| !holders.contains(owner)));
            let is_ruled_out = |no: &mut InspectionNo| {
                holders.iter().any(|holder| holder.0 == *no)
                    || (owners.iter().all(|owner| owner.0 != *no) && !self.predates_alignment(*no, key.1))
            };
            for no in Vec::from_iter(concern.notified.extract_if(.., is_ruled_out)) {
                self.queue_withdrawal(no, key.1);
            }
            for (no, equipment) in owners {
                if !concern.notified.contains(no) {
                    concern.notified.push(*no);
                    let nearby = traffic
                        .sightings_around(key.0, PassTiming::MAX_MS)
                        .map(|(seen, _)| seen);
                    let apart_ms = nearby
                        .filter(|seen| seen.1 == *no)
                        .map(|seen| seen.0.0.abs_diff(key.0.0))
                        .min();
                    self.notify(position, (*no, equipment), (key.1, &concern), apart_ms.unwrap_or(0));
                }
            }
            self.scans
                .traffic
                .lanes
                .entry(lane)
                .or_default()
                .concerns
                .insert(*key, concern);
        }
    }

    /// Whether a visit got a notice before the upgrade, which must release nobody.
    fn predates_alignment(&self, no: InspectionNo, notice: Digest) -> bool {
        let recorded = self.cases.get(no).and_then(|case| case.scan(notice));
        recorded.is_some_and(|notice| {
            self.version_activation()
                .is_some_and(|upgrade| notice.entry < upgrade.entry)
        })
    }

    /// Of two equal images, the one that arrives second counts as the copy. If `scan` is such an image but was captured
    /// first, the other may be the copy, so its container gets a notice.
    fn stop_holder_of_later_image(&mut self, no: InspectionNo, scan: &Scan) -> Option<()> {
        let holder = self.cases.get(self.cases.get(no)?.scan(scan.id)?.copy_of?)?;
        let later = holder.scans.iter().find(|item| {
            item.scan.has_same_image_as(scan) && !item.detached && !xray_views(holder.scan_evidence(item)).is_empty()
        })?;
        if later.scan.captured_at.millis_since(scan.captured_at) < HEADWAY_MIN_MS
            || later.scan.origin.scanner() != Some(scan.origin.scanner()?)
            || holder.is_unidentified()
            || scan.clues.trial
        {
            return None;
        }
        let findings = vec![
            Finding::typed(FindingCode::ScanUnassigned, "record", detail!("image-needs-rescan")),
            Finding::typed(
                FindingCode::ImageCopied,
                "record",
                detail!("image-captured-earlier", source = no),
            ),
        ];
        let id = Digest::of(&to_bytes(&(later.scan.id, no)));
        self.queue_notice(holder.no, build_notice(scan, id, findings));
        Some(())
    }

    pub(super) fn notify(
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
