//! Records live passes, in which a lane's devices stream signed readings. Their images share one index with those of
//! installed scanners (invariant P24).
//!
//! A called-up pass is logged as `EvidenceRecorded`, and any other pass as a scan. So is a called-up pass that reuses an
//! image or counts: that evidence is then void as a file would be, and the pass is aborted.

use std::sync::Arc;

use portcullis_domain::codec::to_bytes;
use portcullis_domain::command::AbortCause;
use portcullis_domain::event::Event;
use portcullis_domain::evidence::{Evidence, Modality};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, LaneId, PassNo};
use portcullis_domain::inspection::{Inspection, PassFingerprints, Stage};
use portcullis_domain::lane::{DeviceKind, Lane};
use portcullis_domain::live_pass::live_pass_id;
use portcullis_domain::outcome::{Answer, Refusal, RefusalReason};
use portcullis_domain::policy::Tier;
use portcullis_domain::scan::{Analysis, Scan};
use portcullis_domain::scans::{FIRST_SCAN_PASS, ScanFlaw, ScanResult};

use crate::ledger::actor::require_stage;
use crate::ledger::validation::{invalid_field, refuse};
use crate::ledger::{Decision, Ledger};

/// Maximum number of evidence items per inspection.
const TOTAL_EVIDENCE_MAX: usize = 256;

impl Ledger {
    /// Decides `RecordPass` for a record made by [`Scan::of_live_pass`].
    pub(in crate::ledger) fn record_live_pass(
        &self,
        lane: &Lane,
        no: InspectionNo,
        proposed: &Scan,
        evidence: &[Evidence],
    ) -> Result<Decision, Refusal> {
        let case = self.cases.get(no);
        let started = (1..=case.map_or(0, |case| case.passes.0)).map(PassNo);
        let Some(pass) = started
            .chain([FIRST_SCAN_PASS])
            .find(|pass| live_pass_id(no, *pass) == proposed.id)
        else {
            return refuse(
                RefusalReason::WrongPass,
                "scan",
                detail!("pass-not-started", inspection = no),
            );
        };
        // Exercises with the same seed have the same readings.
        let fingerprints = match case.is_some_and(|case| case.is_exercise()) {
            true => PassFingerprints::NONE,
            false => PassFingerprints::of(proposed),
        };
        self.record_lane_evidence(lane, (no, pass), evidence, fingerprints, true)
    }

    pub(in crate::ledger) fn record_lane_evidence(
        &self,
        lane: &Lane,
        (no, pass): (InspectionNo, PassNo),
        evidence: &[Evidence],
        fingerprints: PassFingerprints,
        completes_pass: bool,
    ) -> Result<Decision, Refusal> {
        let id = lane.spec.id;
        let is_repeat_pass = self.is_repeat_pass(pass);
        let recorded_count = match self.require_inspection(no) {
            Err(_) if is_repeat_pass => 0,
            case => case?.evidence.len(),
        };
        if recorded_count + evidence.len() > TOTAL_EVIDENCE_MAX {
            return Err(Refusal::typed(
                RefusalReason::TooMany,
                "evidence",
                detail!("evidence-limit", inspection = no, max = TOTAL_EVIDENCE_MAX),
            ));
        }
        for (index, item) in evidence.iter().enumerate() {
            self.check_evidence(lane, item, &evidence[..index])?;
        }
        if is_repeat_pass {
            return self.record_pass_as_scan(id, no, evidence, fingerprints);
        }
        let case = self.require_inspection(no)?;
        if case.conclusion.is_some() {
            if evidence.is_empty() {
                return Decision::no_change(Answer::Done);
            }
            return Decision::event(Event::EvidenceAfterConclusion {
                inspection: no,
                evidence: evidence.to_vec(),
                reopened: case.stage == Stage::Released,
            });
        }
        require_stage(
            case,
            case.stage == Stage::InPass { lane: id },
            detail!("expected-in-pass"),
        )?;
        if pass != case.passes || case.pass_complete {
            return Err(Refusal::typed(
                RefusalReason::WrongPass,
                "pass",
                match pass == case.passes {
                    true => detail!("pass-complete", pass, inspection = no),
                    false => detail!("pass-not-current", pass, inspection = no, current = case.passes),
                },
            ));
        }
        if self.reuses_readings(case, &fingerprints.to_scan(id, (no, pass), &case.equipment)) {
            return self.record_pass_as_scan(id, no, evidence, fingerprints);
        }
        Decision::event(Event::EvidenceRecorded {
            inspection: no,
            pass,
            evidence: evidence.to_vec(),
            fingerprints,
            completes_pass,
        })
    }

    fn check_evidence(&self, lane: &Lane, evidence: &Evidence, earlier: &[Evidence]) -> Result<(), Refusal> {
        evidence.check().map_err(|error| invalid_field("evidence", &error))?;
        let Some(range) = &evidence.readings else {
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "evidence.readings",
                detail!("evidence-without-readings"),
            ));
        };
        let is_source = |kind: DeviceKind| match (kind, evidence.modality) {
            // Evidence from an external algorithm refers to the imager's readings. Accept any algorithm, because the
            // policy that lists the algorithms may have changed since the pass began.
            (DeviceKind::Sensor(Modality::Radiography | Modality::RadiographyAbove), Modality::Custom(_)) => true,
            _ => kind == DeviceKind::Sensor(evidence.modality),
        };
        if !lane
            .spec
            .device(&range.device)
            .is_some_and(|device| is_source(device.kind))
        {
            return Err(Refusal::typed(
                RefusalReason::InvalidArgument,
                "evidence.readings.device",
                detail!(
                    "evidence-wrong-device",
                    device = range.device,
                    sensor = evidence.modality,
                    lane = lane.spec.id
                ),
            ));
        }
        let last_used_reading = self.device_mark(&range.device);
        let replayed = last_used_reading.is_some_and(|last| (range.boot, range.first) <= (last.boot, last.sequence));
        let duplicate = earlier
            .iter()
            .filter(|other| other.modality == evidence.modality)
            .any(|other| {
                other
                    .readings
                    .as_ref()
                    .is_some_and(|other| other.device == range.device)
            });
        if replayed || duplicate {
            return Err(Refusal::typed(
                RefusalReason::ReadingReplayed,
                "evidence.readings",
                detail!(
                    "readings-replayed",
                    device = range.device,
                    boot = range.boot,
                    first = range.first
                ),
            ));
        }
        Ok(())
    }

    /// Returns whether the image or the counts are copies, or the image is of a scan that is too early to count.
    fn reuses_readings(&self, case: &Inspection, scan: &Scan) -> bool {
        // A real rescan resembles the visit's earlier images, so only an equal fingerprint counts.
        let mut same_image = case
            .scans
            .iter()
            .filter(|earlier| scan.fingerprint.is_some() && earlier.scan.fingerprint == scan.fingerprint);
        same_image.any(|earlier| matches!(case.flaw_of(earlier), Some(ScanFlaw::TooOld | ScanFlaw::BeforeReferral)))
            || self.scans.find_original(scan, case.no).is_some()
            || self.scans.find_original_counts(scan).is_some()
    }

    /// Records a pass as a scan, even if the container's exit has since been reported. `evidence` is empty if the pass
    /// was aborted.
    fn record_pass_as_scan(
        &self,
        lane: LaneId,
        no: InspectionNo,
        evidence: &[Evidence],
        fingerprints: PassFingerprints,
    ) -> Result<Decision, Refusal> {
        let (equipment, manifest) = match self.require_inspection(no) {
            Ok(case) => (&case.equipment, case.manifest_digest()),
            Err(refusal) => (self.container_of_ended_visit(no).ok_or(refusal)?, Digest([0; 32])),
        };
        let id = Digest::of(&to_bytes(&(no, self.command_no)));
        let aborted_finding = Finding::typed(FindingCode::DeviceLost, "lane", detail!("scan-pass-aborted", lane));
        let mut scan = Scan {
            id,
            revision: id,
            limited_to: self.lane(lane).map(|lane| lane.spec.terminal.clone()),
            captured_at: evidence.iter().map(|item| item.captured_at).max().unwrap_or(self.now),
            findings: Vec::from_iter(evidence.is_empty().then_some(aborted_finding)),
            ..fingerprints.to_scan(lane, (no, FIRST_SCAN_PASS), equipment)
        };
        let (image_of, counts_of) = (
            self.scans.find_original(&scan, no),
            self.scans.find_original_counts(&scan),
        );
        scan.copy_clues.image_is_copied = image_of.is_some();
        scan.copy_clues.counts_are_copied = counts_of.is_some();
        let analysis = Analysis {
            evidence: evidence.to_vec(),
            manifest,
        };
        let scan = self.legacy_repeat_pass(&scan).unwrap_or(scan);
        self.scan_event(no, equipment.clone(), Arc::new(scan), analysis, image_of.or(counts_of))
    }

    /// Returns the record that the lane proposed for a called-up pass with a fingerprint. Call this while the container
    /// is on the lane.
    pub(in crate::ledger) fn called_up_record(
        &self,
        no: InspectionNo,
        pass: PassNo,
        fingerprints: &PassFingerprints,
    ) -> Option<Scan> {
        let case = self.cases.get(no).filter(|_| !fingerprints.is_empty())?;
        Some(fingerprints.to_scan(case.stage.lane()?, (no, pass), &case.equipment))
    }

    pub(in crate::ledger) fn index_called_up_pass(
        &mut self,
        no: InspectionNo,
        pass: PassNo,
        fingerprints: &PassFingerprints,
    ) {
        if let Some(scan) = self.called_up_record(no, pass, fingerprints) {
            self.scans.index_live_pass(&scan, no, Tier::Release);
            self.scans.backgrounds.record(&scan, self.now);
        }
    }

    /// Indexes a pass that was recorded as a scan. If the pass was called up, queues its abort.
    pub(super) fn index_live_scan(&mut self, no: InspectionNo, scan: &Scan, result: &ScanResult) {
        let Some(lane) = scan.origin.lane().filter(|_| !PassFingerprints::of(scan).is_empty()) else {
            return;
        };
        self.scans.index_live_pass(scan, no, result.verdict.tier);
        self.scans.backgrounds.record(scan, self.now);
        if self
            .cases
            .get(no)
            .is_some_and(|case| case.stage == Stage::InPass { lane } && !case.pass_complete)
        {
            self.scans.pass_to_abort = Some((no, lane));
        }
    }

    /// Returns the event that frees the lane after a called-up pass with reused readings.
    pub(in crate::ledger) fn next_pass_abort(&mut self) -> Option<Event> {
        let (inspection, lane) = self.scans.pass_to_abort.take()?;
        let cause = AbortCause::DeviceLost;
        Some(Event::Aborted {
            inspection,
            lane,
            cause,
        })
    }
}

/// Returns the device that streamed a live scan's fingerprinted image.
pub(super) fn imager_of<'a>(scan: &Scan, analysis: &'a Analysis) -> Option<&'a DeviceId> {
    let view = |modality| analysis.evidence.iter().find(|item| item.modality == modality);
    let image = view(Modality::Radiography).or_else(|| view(Modality::RadiographyAbove));
    Some(&scan.fingerprint.and(image)?.readings.as_ref()?.device)
}
