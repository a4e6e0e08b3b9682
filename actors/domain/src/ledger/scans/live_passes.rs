//! Records live passes, in which a lane's devices stream signed readings. Their images share one index with those of
//! installed scanners (invariant P24).
//!
//! A called-up pass is logged as `EvidenceRecorded`, and any other pass as a scan. So is a called-up pass that reuses an
//! image: the scan then has the same flaw as a file would, and the pass is aborted.

use std::sync::Arc;

use crate::base::codec::to_bytes;
use crate::base::finding::{Finding, FindingCode};
use crate::base::id::{DeviceId, Digest, InspectionNo, LaneId, PassNo};
use crate::base::refusal::{Refusal, RefusalReason};
use crate::ledger::actor::require_stage;
use crate::ledger::validation::{invalid_field, refuse};
use crate::ledger::{Decision, Ledger};
use crate::log::command::AbortCause;
use crate::log::event::Event;
use crate::log::outcome::Answer;
use crate::screening::inspection::{Inspection, Stage};
use crate::screening::live_pass::{PassImage, live_pass_id};
use crate::screening::policy::Tier;
use crate::screening::scans::{FIRST_SCAN_PASS, ScanFlaw, ScanResult};
use crate::sensing::evidence::{Evidence, Modality};
use crate::sensing::lane::{DeviceKind, Lane};
use crate::sensing::scan::{Analysis, Scan};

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
        // Exercises with the same seed have the same images.
        let fingerprint = proposed
            .fingerprint
            .filter(|_| case.is_none_or(|case| !case.is_exercise()));
        self.record_lane_evidence(lane, (no, pass), evidence, PassImage::checked(fingerprint), true)
    }

    pub(in crate::ledger) fn record_lane_evidence(
        &self,
        lane: &Lane,
        (no, pass): (InspectionNo, PassNo),
        evidence: &[Evidence],
        image: PassImage,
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
            return self.record_pass_as_scan(id, no, evidence, image);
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
        if let PassImage::Original(fingerprint) = image
            && self.is_reused_image(
                case,
                &Scan::of_live_pass(id, (no, pass), case.equipment.clone(), Some(fingerprint)),
            )
        {
            return self.record_pass_as_scan(id, no, evidence, image);
        }
        Decision::event(Event::EvidenceRecorded {
            inspection: no,
            pass,
            evidence: evidence.to_vec(),
            image,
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
        let last_used_reading = self.device_marks.get(&range.device);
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

    /// Returns whether the image belongs to another visit, or to a scan that is too early to count for this one.
    fn is_reused_image(&self, case: &Inspection, scan: &Scan) -> bool {
        // A real rescan resembles the visit's earlier images, so only an equal fingerprint counts.
        let mut same_image = case
            .scans
            .iter()
            .filter(|earlier| earlier.scan.fingerprint == scan.fingerprint);
        same_image.any(|earlier| matches!(case.flaw_of(earlier), Some(ScanFlaw::TooOld | ScanFlaw::BeforeReferral)))
            || self.scans.find_original(scan, case.no).is_some()
    }

    /// Records a pass as a scan, even if the container's exit has since been reported. `evidence` is empty if the pass
    /// was aborted.
    fn record_pass_as_scan(
        &self,
        lane: LaneId,
        no: InspectionNo,
        evidence: &[Evidence],
        image: PassImage,
    ) -> Result<Decision, Refusal> {
        let (equipment, manifest) = match self.require_inspection(no) {
            Ok(case) => (&case.equipment, case.manifest_digest()),
            Err(refusal) => (self.container_of_ended_visit(no).ok_or(refusal)?, Digest([0; 32])),
        };
        let id = Digest::of(&to_bytes(&(no, self.command_no)));
        let aborted_finding = Finding::typed(FindingCode::DeviceLost, "lane", detail!("scan-pass-aborted", lane));
        let scan = Scan {
            id,
            revision: id,
            limited_to: self.lane(lane).map(|lane| lane.spec.terminal.clone()),
            captured_at: evidence.iter().map(|item| item.captured_at).max().unwrap_or(self.now),
            findings: Vec::from_iter(evidence.is_empty().then_some(aborted_finding)),
            ..Scan::of_live_pass(lane, (no, FIRST_SCAN_PASS), equipment.clone(), image.fingerprint())
        };
        let analysis = Analysis {
            evidence: evidence.to_vec(),
            manifest,
        };
        let scan = self.legacy_repeat_pass(&scan).unwrap_or(scan);
        self.submitted_scan_event(no, equipment.clone(), Arc::new(scan), analysis)
    }

    /// Returns the record that the lane proposed for a called-up pass with an image. Call this while the container is on
    /// the lane.
    pub(in crate::ledger) fn called_up_record(&self, no: InspectionNo, pass: PassNo, image: PassImage) -> Option<Scan> {
        let (fingerprint, case) = (image.fingerprint()?, self.cases.get(no)?);
        Some(Scan::of_live_pass(
            case.stage.lane()?,
            (no, pass),
            case.equipment.clone(),
            Some(fingerprint),
        ))
    }

    pub(in crate::ledger) fn index_called_up_pass(&mut self, no: InspectionNo, pass: PassNo, image: PassImage) {
        if let Some(scan) = self.called_up_record(no, pass, image) {
            self.scans.index_scan(&scan, (no, &scan.named), Tier::Release, false);
        }
    }

    /// Indexes the image of a pass that was recorded as a scan. If the pass was called up, queues its abort.
    pub(super) fn index_live_scan(&mut self, no: InspectionNo, scan: &Scan, result: &ScanResult) {
        let Some(lane) = scan.origin.lane().filter(|_| scan.fingerprint.is_some()) else {
            return;
        };
        if result.copy_of.is_none() {
            self.scans
                .index_scan(scan, (no, &scan.named), result.verdict.tier, false);
        }
        if self
            .cases
            .get(no)
            .is_some_and(|case| case.stage == Stage::InPass { lane } && !case.pass_complete)
        {
            self.scans.pass_to_abort = Some((no, lane));
        }
    }

    /// Returns the event that frees the lane after a called-up pass with a reused image.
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
