//! Handles radiation portal alarms that have no container number. Cluster version 6 only, but
//! an alarm from before the upgrade still stops a container that is sighted after it.
//!
//! Most portals have no camera. Such an alarm opens its own case, which holds the files. It also blocks every container
//! that passed the same lane at about that time, according to another record or a lane pass. Each of these candidates
//! gets a notice: a scan without evidence that refers to the alarm's case.
//!
//! Matching an alarm to a container can only block the container, so it does not matter whether the alarm or the
//! container's record arrives first. The command that stores the second of them creates the match. A match stays in
//! force when the alarm's own case is closed, because a single officer can close that case.
//!
//! Matching does not wait for the `joining` module. That module later attaches the portal's record to a container, if
//! only one truck could have caused the alarm.

use std::sync::Arc;

use portcullis_domain::codec::{canonical, to_bytes};
use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::Modality;
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::fusion::Reason;
use portcullis_domain::id::{Digest, InspectionNo, LaneId, Timestamp};
use portcullis_domain::inspection::Inspection;
use portcullis_domain::scan::{FINDINGS_MAX, FileKind, PassTiming, Scan};
use portcullis_domain::scans::RecordedScan;
use portcullis_domain::transitions::LogPosition;

use crate::ledger::Ledger;
use crate::ledger::scans::traffic::{entries_around, insert_bounded};
use crate::ledger::scans::{SCANS_MAX, Scanner, build_notice};

/// The maximum number of alarms retained per lane. A portal alarms on about 1% of passes.
const ALARMS_MAX: usize = 1_000;

/// A portal alarm without a container number.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::ledger) struct Alarm {
    /// The unidentified inspection opened for this alarm.
    source: InspectionNo,
    /// Containers that passed within this time before or after the alarm are blocked.
    window_ms: u64,
    /// The scan that each candidate gets, without its `ALARM_NEARBY` finding. Its `revision` is the id of the portal's
    /// record.
    notice: Arc<Scan>,
}

canonical!(struct Alarm { source, window_ms, notice });

/// An alarm, and a container that passed within its window.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::ledger) struct AlarmMatch {
    alarm: Alarm,
    candidate: InspectionNo,
    apart_ms: u64,
}

impl Ledger {
    /// Blocks a newly sighted container if it passed within the window of a known alarm.
    pub(in crate::ledger) fn match_known_alarms(
        &mut self,
        position: LogPosition,
        (lane, at): (LaneId, Timestamp),
        visit: (InspectionNo, &EquipmentId),
    ) {
        let alarms = self.scans.traffic.lanes.entry(lane).or_default().alarms.clone();
        for ((alarm_at, _), alarm) in entries_around(&alarms, at, PassTiming::MAX_MS) {
            self.block_if_within_window(position, alarm, visit, alarm_at.0.abs_diff(at.0));
        }
    }

    /// If a scan of an unidentified inspection contains a new alarm, blocks the containers sighted within its window.
    pub(in crate::ledger) fn match_new_alarm(
        &mut self,
        position: LogPosition,
        (lane, at): (LaneId, Timestamp),
        no: InspectionNo,
        scan: &Scan,
    ) {
        let scanner = scan.origin.scanner().and_then(|id| self.scanner(id));
        let unidentified = self.cases.get(no).filter(|case| case.is_unidentified());
        let window_ms = self.timing_of(scan).window_ms;
        let Some(alarm) = unidentified.and_then(|case| Alarm::from_scan(case, case.scan(scan.id)?, scanner, window_ms))
        else {
            return;
        };
        let alarm = self.in_stored_form(alarm);
        let traffic = self.scans.traffic.lanes.entry(lane).or_default();
        if !insert_bounded(&mut traffic.alarms, (at, alarm.notice.id), alarm.clone(), ALARMS_MAX) {
            return;
        }
        for ((seen_at, no), sighted) in traffic.clone().sightings_around(at, window_ms) {
            self.block_if_within_window(position, &alarm, (*no, &sighted.equipment), seen_at.0.abs_diff(at.0));
        }
    }

    fn block_if_within_window(
        &mut self,
        position: LogPosition,
        alarm: &Alarm,
        (candidate, equipment): (InspectionNo, &EquipmentId),
        apart_ms: u64,
    ) {
        if apart_ms > alarm.window_ms || candidate == alarm.source {
            return;
        }
        if self.has_left(candidate, equipment) {
            let cause = detail!("late-portal-alarm", source = alarm.source);
            self.raise_late_alarm(position, candidate, equipment, cause);
        }
        let alarm = alarm.clone();
        self.scans.traffic.pending_alarm_matches.push_back(AlarmMatch {
            alarm,
            candidate,
            apart_ms,
        });
    }

    /// Returns the next event that blocks a container because of an unnumbered alarm.
    pub(in crate::ledger) fn next_nearby_alarm_event(&mut self) -> Option<Event> {
        while let Some(next) = self.scans.traffic.pending_alarm_matches.front() {
            if let event @ Some(_) = self.nearby_alarm_event(next) {
                return event;
            }
            self.scans.traffic.pending_alarm_matches.pop_front();
        }
        None
    }

    /// Returns the notice event for a match, or `None` if the container has left or already has this notice or the
    /// alarm's record.
    fn nearby_alarm_event(&self, alarm_match: &AlarmMatch) -> Option<Event> {
        let (notice, case) = (&alarm_match.alarm.notice, self.cases.get(alarm_match.candidate)?);
        // Skip a container that already has the portal's record. A copy attached by `joining` does not count, because
        // it may be an earlier revision without this alarm.
        let has_record = case
            .scan(notice.revision)
            .is_some_and(|recorded| !recorded.detached && !recorded.scan.is_joined());
        let is_blocked_at_scan_limit =
            case.scans.len() >= SCANS_MAX && case.radiation_alarm().is_some() && !self.is_revocable(case);
        if has_record || is_blocked_at_scan_limit {
            return None;
        }
        let (source, seconds) = (alarm_match.alarm.source, alarm_match.apart_ms / 1000);
        let detail = detail!("portal-alarm-nearby", source, seconds);
        let mut scan = Scan::clone(notice);
        scan.findings
            .insert(0, Finding::typed(FindingCode::AlarmNearby, "record", detail));
        self.notice_event(case.no, Arc::new(scan))
    }
}

impl Alarm {
    /// Extracts the alarm from an unidentified inspection's scan. Returns `None` if the scan is clean, or is suspicious
    /// only because of its image or because it is a copy.
    fn from_scan(
        case: &Inspection,
        recorded: &RecordedScan,
        scanner: Option<&Scanner>,
        window_ms: u64,
    ) -> Option<Self> {
        let (scan, evidence) = (&*recorded.scan, case.scan_evidence(recorded));
        let has_portal_evidence = evidence.iter().any(|item| item.modality == Modality::Radiation);
        let radiation = case.radiation_alarm().filter(|_| has_portal_evidence);
        // The vendor's record may report an alarm although its file of radiation measurements (N42 format) is missing
        // or unreadable.
        let is_portal = has_portal_evidence
            || scan.has_file(FileKind::Portal)
            || scanner.is_some_and(|scanner| scanner.sensors() == [Modality::Radiation]);
        let is_flagged = recorded.verdict.reasons.iter().any(|reason| match reason {
            Reason::Found { code, .. } => code.is_about_the_container() && *code != FindingCode::ImageCopied,
            other => matches!(other, Reason::Score { .. }),
        });
        let has_image =
            scan.has_file(FileKind::Image) || evidence.iter().any(|item| item.modality == Modality::Radiography);
        if radiation.is_none() && !(is_portal && is_flagged && !has_image) {
            return None;
        }

        // With these findings, a candidate needs the same radiation response as the alarm's own case.
        let mut findings = Vec::from_iter(radiation.map(|alarm| match alarm.neutrons {
            true => Finding::typed(FindingCode::NeutronAlarm, "record", alarm.to_detail()),
            false => Finding::typed(FindingCode::GammaUnexplained, "record", alarm.to_detail()),
        }));
        // A revision with a different severity is a new alarm, so that it also blocks candidates released in the
        // meantime.
        let id = Digest::of(&to_bytes(&(scan.id, findings.first().map(|item| item.code))));
        let evidence_findings = evidence
            .iter()
            .flat_map(|item| &item.findings)
            .map(|sample_finding| &sample_finding.finding);
        findings.extend(
            evidence_findings
                .filter(|item| item.code == FindingCode::NuclideFound)
                .cloned(),
        );
        findings.truncate(FINDINGS_MAX - 1);
        Some(Self {
            source: case.no,
            window_ms,
            notice: Arc::new(build_notice(scan, id, findings)),
        })
    }
}
