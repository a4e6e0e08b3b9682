//! Portal records without a container number, from cluster version 6.
//!
//! Most portals have no camera. Such an alarm opens a case of its own, which keeps the files. It also stops every container that another
//! record or a pass shows on the same lane at about that time, by a scan without evidence that refers to that case. A match only ever adds
//! scrutiny, so it does not depend on the order in which the records arrive: whichever of the two comes second makes it, in the same command.
//! It does not depend on the alarm's case either, which one officer can close.
//!
//! Clean records are not matched. A match by time could release a container on its neighbour's record.

use std::sync::Arc;

use imbl::{OrdMap, Vector};

use super::{SCANS_MAX, Scanner};
use crate::base::codec::{canonical, to_bytes};
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::{Digest, InspectionNo, LaneId, Timestamp};
use crate::base::version::Rule;
use crate::freight::equipment::EquipmentId;
use crate::ledger::Ledger;
use crate::log::event::Event;
use crate::log::transitions::Spot;
use crate::screening::fusion::Reason;
use crate::screening::inspection::Inspection;
use crate::screening::policy::Policy;
use crate::screening::scans::RecordedScan;
use crate::sensing::evidence::{Ability, Evidence, Modality};
use crate::sensing::scan::{Analysis, FINDINGS_MAX, FileKind, PassTiming, Scan};

/// The sightings that are kept for each lane: about a week of a busy one, for a gateway that catches up after an outage.
const SIGHTINGS_MAX: usize = 5_000;
/// The same for alarms, of which a portal raises about one in a hundred passes.
const ALARMS_MAX: usize = 1_000;
/// With one of these findings, a portal's record is not clean even if the policy would release on it.
const NOT_CLEAN: [FindingCode; 4] = [
    FindingCode::GammaAlarm,
    FindingCode::GammaUnexplained,
    FindingCode::BackgroundMissing,
    FindingCode::DetectorSilent,
];

/// The recent traffic of the lanes that have installed scanners.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Traffic {
    lanes: OrdMap<LaneId, LaneTraffic>,
    /// The matches that have yet to be logged. Empty between commands.
    due: Vector<Match>,
}

canonical!(struct Traffic { lanes } besides { due });

/// All times are [lane times](PassTiming::lane_time).
#[derive(Debug, Clone, PartialEq, Default)]
struct LaneTraffic {
    /// When each identified container passed.
    sightings: OrdMap<(Timestamp, InspectionNo), EquipmentId>,
    /// By their time and the id of their [`Alarm::notice`].
    alarms: OrdMap<(Timestamp, Digest), Alarm>,
}

canonical!(struct LaneTraffic { sightings, alarms });

/// A portal alarm without a container number.
#[derive(Debug, Clone, PartialEq)]
struct Alarm {
    /// The unidentified inspection that was opened for it.
    source: InspectionNo,
    window_ms: u64,
    /// The scan that each candidate gets, without its `ALARM_NEARBY` finding. Its `revision` is the id of the portal's record.
    notice: Arc<Scan>,
}

canonical!(struct Alarm { source, window_ms, notice });

/// An alarm, and a container that passed within its window.
#[derive(Debug, Clone, PartialEq)]
struct Match {
    alarm: Alarm,
    candidate: InspectionNo,
    apart_ms: u64,
}

impl Ledger {
    /// Whether a scan is only a portal's clean record, and the policy asks for none. No officer has to find its container then.
    pub(super) fn is_dispensable(&self, policy: &Policy, scan: &Scan, analysis: &Analysis) -> bool {
        let is_clean = |one: &Evidence| {
            one.modality == Modality::Radiation
                && one.total().is_some_and(|step| step.ability != Ability::Shielded)
                && one
                    .findings
                    .iter()
                    .all(|noted| !NOT_CLEAN.contains(&noted.finding.code))
        };
        let required = policy.required.iter().map(|one| &one.modality);
        let mut wanted = required.chain(policy.selection.iter().flat_map(|one| &one.passive));
        self.holds(Rule::AlarmsAreJoined)
            && !analysis.evidence.is_empty()
            && analysis.evidence.iter().all(is_clean)
            && !has_file(scan, FileKind::Image)
            && scan.unreadable().is_none()
            && wanted.all(|one| policy.sensor_for(*one) != Modality::Radiation)
    }

    /// Matches a scan or a revision that was just recorded.
    pub(super) fn match_scan(&mut self, spot: Spot, (no, equipment): (InspectionNo, &EquipmentId), scan: &Scan) {
        let Some(lane) = scan.origin.lane().filter(|_| self.holds(Rule::AlarmsAreJoined)) else {
            return;
        };
        let scanner = scan.origin.scanner().and_then(|id| self.scanner(id));
        let timing: PassTiming = scanner.map(Scanner::timing).unwrap_or_default();
        let at = timing.lane_time(scan.captured_at);
        let unidentified = self.cases.get(no).filter(|case| case.is_unidentified());
        let alarm = unidentified.and_then(|case| Alarm::of(case, case.scan(scan.id)?, scanner, timing.window_ms));
        // A number with a wrong check digit may be real, and be announced later.
        let is_number = equipment
            .findings()
            .iter()
            .all(|flaw| flaw.code != FindingCode::EquipmentIdShape);
        if is_number || self.cases.get(no).is_some_and(|case| !case.is_unannounced()) {
            self.add_sighting(spot, lane, at, (no, equipment));
        }
        if let Some(alarm) = alarm {
            self.add_alarm(spot, lane, at, &alarm);
        }
    }

    /// Matches a live pass that has just started.
    pub(in crate::ledger) fn match_pass(&mut self, spot: Spot, lane: LaneId, no: InspectionNo) {
        let case = self
            .cases
            .get(no)
            .filter(|case| self.holds(Rule::AlarmsAreJoined) && !case.is_simulated());
        if let Some(equipment) = case.map(|case| case.equipment.clone()) {
            self.add_sighting(spot, lane, spot.at, (no, &equipment));
        }
    }

    pub(in crate::ledger) fn forget_traffic(&mut self, lane: LaneId) {
        self.scans.traffic.lanes.remove(&lane);
    }

    fn add_sighting(&mut self, spot: Spot, lane: LaneId, at: Timestamp, visit: (InspectionNo, &EquipmentId)) {
        if self.scanners_of(lane).next().is_none() {
            return;
        }
        let traffic = self.scans.traffic.lanes.entry(lane).or_default();
        if !insert_bounded(&mut traffic.sightings, (at, visit.0), visit.1.clone(), SIGHTINGS_MAX) {
            return;
        }
        let first = (Timestamp(at.0.saturating_sub(PassTiming::MAX_MS)), Digest([0; 32]));
        let last = (at.plus_millis(PassTiming::MAX_MS), Digest([u8::MAX; 32]));
        for ((alarm_at, _), alarm) in traffic.alarms.clone().range(first..=last) {
            self.stop_if_near(spot, alarm, visit, alarm_at.0.abs_diff(at.0));
        }
    }

    fn add_alarm(&mut self, spot: Spot, lane: LaneId, at: Timestamp, alarm: &Alarm) {
        let traffic = self.scans.traffic.lanes.entry(lane).or_default();
        if !insert_bounded(&mut traffic.alarms, (at, alarm.notice.id), alarm.clone(), ALARMS_MAX) {
            return;
        }
        let first = (Timestamp(at.0.saturating_sub(alarm.window_ms)), InspectionNo(0));
        let last = (at.plus_millis(alarm.window_ms), InspectionNo(u64::MAX));
        for ((seen_at, no), equipment) in traffic.sightings.clone().range(first..=last) {
            self.stop_if_near(spot, alarm, (*no, equipment), seen_at.0.abs_diff(at.0));
        }
    }

    fn stop_if_near(
        &mut self,
        spot: Spot,
        alarm: &Alarm,
        (candidate, equipment): (InspectionNo, &EquipmentId),
        apart_ms: u64,
    ) {
        if apart_ms > alarm.window_ms || candidate == alarm.source {
            return;
        }
        if self.has_left(candidate, equipment) {
            let what = format!(
                "a portal alarm without a number ({}) from the time of its pass",
                alarm.source
            );
            self.raise_late(spot, candidate, equipment, &what);
        }
        let alarm = alarm.clone();
        self.scans.traffic.due.push_back(Match {
            alarm,
            candidate,
            apart_ms,
        });
    }

    /// The next entry that stops a container because of an alarm without a number.
    pub(in crate::ledger) fn nearby_alarm_entry_due(&mut self) -> Option<Event> {
        while let Some(next) = self.scans.traffic.due.front() {
            if let due @ Some(_) = self.nearby_alarm_entry(next) {
                return due;
            }
            self.scans.traffic.due.pop_front();
        }
        None
    }

    /// None if the container has left, or has this notice or the alarm's record itself.
    fn nearby_alarm_entry(&self, found: &Match) -> Option<Event> {
        let (notice, case) = (&found.alarm.notice, self.cases.get(found.candidate)?);
        let has_record = case.scan(notice.revision).is_some_and(|one| !one.detached);
        let is_full_and_stopped =
            case.scans.len() >= SCANS_MAX && case.radiation_alarm().is_some() && !self.is_revocable(case);
        if case.scan(notice.id).is_some() || has_record || is_full_and_stopped {
            return None;
        }
        let (source, seconds) = (found.alarm.source, found.apart_ms / 1000);
        let detail = format!("{source} has the record, {seconds} s from this container's pass");
        let mut scan = Scan::clone(notice);
        scan.findings
            .insert(0, Finding::new(FindingCode::AlarmNearby, "record", detail));
        let analysis = Analysis {
            evidence: Vec::new(),
            manifest: case.manifest_digest(),
        };
        self.scan_event(case.no, case.equipment.clone(), Arc::new(scan), analysis, None)
            .ok()?
            .event
    }
}

impl Alarm {
    /// The alarm in a scan of an unidentified inspection; none if the scan is clean, or suspicious only for its image or as a copy.
    fn of(case: &Inspection, recorded: &RecordedScan, scanner: Option<&Scanner>, window_ms: u64) -> Option<Self> {
        let (scan, evidence) = (&*recorded.scan, case.scan_evidence(recorded));
        let has_portal_evidence = evidence.iter().any(|one| one.modality == Modality::Radiation);
        let radiation = case.radiation_alarm().filter(|_| has_portal_evidence);
        // The vendor's record may report an alarm although its N42 file is missing or unreadable.
        let is_portal = has_portal_evidence
            || has_file(scan, FileKind::Portal)
            || scanner.is_some_and(|scanner| scanner.sensors() == [Modality::Radiation]);
        let is_flagged = recorded.verdict.reasons.iter().any(|reason| match reason {
            Reason::Found { code, .. } => code.is_about_the_container() && *code != FindingCode::ImageCopied,
            other => matches!(other, Reason::Score { .. }),
        });
        let has_image =
            has_file(scan, FileKind::Image) || evidence.iter().any(|one| one.modality == Modality::Radiography);
        if radiation.is_none() && !(is_portal && is_flagged && !has_image) {
            return None;
        }

        // With these findings, a candidate needs the same radiation response as the alarm's own case.
        let mut findings = Vec::from_iter(radiation.map(|alarm| match alarm.neutrons {
            true => Finding::new(FindingCode::NeutronAlarm, "record", alarm.to_string()),
            false => Finding::new(FindingCode::GammaUnexplained, "record", alarm.to_string()),
        }));
        // A revision of another severity is a new alarm, so that it also stops a candidate that was released meanwhile.
        let id = Digest::of(&to_bytes(&(scan.id, findings.first().map(|one| one.code))));
        let measured = evidence
            .iter()
            .flat_map(|one| &one.findings)
            .map(|noted| &noted.finding);
        findings.extend(measured.filter(|one| one.code == FindingCode::NuclideFound).cloned());
        findings.truncate(FINDINGS_MAX - 1);
        let notice = Scan {
            id,
            revision: scan.id,
            limited_to: None,
            position: 0,
            containers: 1,
            fingerprint: None,
            files: Vec::new(),
            record: None,
            names: Vec::new(),
            findings,
            ..scan.clone()
        };
        Some(Self {
            source: case.no,
            window_ms,
            notice: Arc::new(notice),
        })
    }
}

fn has_file(scan: &Scan, kind: FileKind) -> bool {
    scan.files.iter().any(|file| file.kind == kind)
}

/// Inserts an entry, and drops the first one if there are then more than `max`. Returns whether the key is new.
fn insert_bounded<K: Ord + Copy, V: Clone>(map: &mut OrdMap<K, V>, key: K, value: V, max: usize) -> bool {
    let is_new = map.insert(key, value).is_none();
    if let Some(&(first, _)) = map.get_min().filter(|_| map.len() > max) {
        map.remove(&first);
    }
    is_new
}
