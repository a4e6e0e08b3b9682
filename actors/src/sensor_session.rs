//! Turns one sensor's readings during a pass into evidence.
//!
//! The result depends only on the readings, never on when they arrived.

use std::collections::VecDeque;
use std::sync::Arc;

use portcullis_detectors::algorithm::{self, Algorithm, Input};
use portcullis_detectors::radiation::health;
use portcullis_detectors::radiation::sensitivity::{self, PassContext};
use portcullis_detectors::radiography::ImageScoring;
use portcullis_detectors::{DeclaredContainer, Interpretation, Interpreter, Trajectory, fingerprint};
use portcullis_domain::codec::to_bytes;
use portcullis_domain::detail;
use portcullis_domain::detail::Detail;
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality, ReadingRange, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::{DeviceId, Digest, InspectionNo, PassNo, SampleNo, Timestamp};
use portcullis_domain::message::{DeviceReason, PassReport, RefusedReadings};
use portcullis_domain::policy::Policy;
use portcullis_domain::reading::{
    ImageStrip, RadiationSample, Reading, ReadingContent, ReadingRejection, SignedReading,
};
use portcullis_domain::scan::{Fingerprint, ImageSketch};
use portcullis_ledger::DeviceMark;

use crate::algorithms::AlgorithmInput;
use crate::block_in_place::{block_in_place, block_in_place_if};

/// Maximum number of steps (interim results of 29 bytes each), shared among the sensors of a pass. All evidence of a
/// pass goes into one decision log entry, which is limited to 64 KiB.
const STEPS_PER_PASS_MAX: usize = 1_200;
/// Space for findings in that log entry, also shared among the sensors.
const FINDING_BYTES_PER_PASS_MAX: usize = 24_000;

/// Maximum size of one sensor's readings in a pass. They are stored as a single blob, and the store accepts blobs of up
/// to 32 MiB.
pub(crate) const SENSOR_BYTES_MAX: usize = 24 << 20;

/// A reading of at least this size is an image strip or a spectrum, which is slow to interpret.
const SLOW_READING_BYTES: usize = 2 << 10;

/// A [`PrePassBuffer`] with more readings than this evicts the oldest.
const PRE_PASS_READINGS_MAX: usize = 256;
/// A [`PrePassBuffer`] with more bytes than this evicts the oldest readings.
const PRE_PASS_BYTES_MAX: usize = 4 << 20;

/// Returns a reading's size for the byte limits: body, signature and their two length prefixes.
pub(crate) fn stored_size(reading: &SignedReading) -> usize {
    reading.body.len() + reading.signature.len() + 8
}

/// A reading whose signature has been verified, in both its signed and its decoded form.
#[derive(Debug, Clone)]
pub(crate) struct VerifiedReading {
    pub(crate) signed: SignedReading,
    pub(crate) reading: Reading,
}

/// Buffers the readings that a sensor sends between passes, for use in the next pass: background measurements, blank
/// swabs, and documents that describe the readings to follow.
#[derive(Debug, Default)]
pub(crate) struct PrePassBuffer {
    /// The readings received since the last pass began.
    readings: VecDeque<VerifiedReading>,
    /// The total size of `readings`.
    bytes: usize,
    /// The backgrounds that the last pass used, for sensors that do not measure one before every pass.
    backgrounds: Vec<RadiationSample>,
}

impl PrePassBuffer {
    pub(crate) fn push(&mut self, reading: VerifiedReading) {
        self.bytes += stored_size(&reading.signed);
        self.readings.push_back(reading);
        while self.readings.len() > PRE_PASS_READINGS_MAX || self.bytes > PRE_PASS_BYTES_MAX {
            let Some(oldest) = self.readings.pop_front() else { break };
            self.bytes -= stored_size(&oldest.signed);
        }
    }

    /// Discards the buffered readings, because readings from a previous boot cannot be part of this boot's evidence.
    pub(crate) fn sensor_restarted(&mut self) {
        self.take();
    }

    /// Discards the readings up to and including the last one that the ledger has recorded for this device.
    ///
    /// A background sent between two samples of the previous pass would otherwise make the sequence numbers of the two
    /// passes overlap, and the ledger would refuse the second pass as a replay.
    pub(crate) fn discard_through(&mut self, last_recorded: DeviceMark) {
        self.readings.retain(|reading| {
            let header = &reading.reading.header;
            (header.boot, header.sequence) > (last_recorded.boot, last_recorded.sequence)
        });
        self.bytes = self.readings.iter().map(|reading| stored_size(&reading.signed)).sum();
    }

    fn take(&mut self) -> VecDeque<VerifiedReading> {
        self.bytes = 0;
        std::mem::take(&mut self.readings)
    }
}

/// One sensor's participation in one pass: collects its readings and interprets them incrementally.
///
/// Missing or invalid readings do not fail the session. They add findings and lower the evidence's
/// [`DetectionCapability`], the rating of how well the sensor could see (clear, degraded or shielded).
pub(crate) struct SensorSession {
    pub(crate) modality: Modality,
    device: DeviceId,
    boot: u64,
    interpreter: Interpreter,
    /// Backgrounds received between the start of the previous pass and this one. The interpreter holds those received
    /// during this pass.
    pre_pass_backgrounds: Vec<RadiationSample>,
    first_sequence: Option<u64>,
    last_sequence: u64,
    /// Readings not yet handed over for storage.
    readings: Vec<SignedReading>,
    /// Set once the readings have been handed over for storage.
    blob_digest: Option<Digest>,
    bytes: usize,
    /// The latest capture time of any accepted reading.
    captured_at: Timestamp,
    /// The interim results and findings so far, by sample.
    trajectory: Trajectory,
    pub(crate) last_sample: SampleNo,
    /// The last sample acknowledged to the sensor.
    pub(crate) acknowledged_through: SampleNo,
    pub(crate) ended: bool,
    /// Set when readings were missing or not authentic. All later results are `DetectionCapability::Degraded` at best.
    degraded: bool,
    accepted_count: u32,
    refused: Vec<RefusedReadings>,
    /// The external algorithms that take this sensor as input, and the readings collected for them.
    algorithms: Vec<Algorithm>,
    algorithm_input: Vec<ReadingContent>,
    /// The image so far, kept for its fingerprint.
    strips: Vec<ImageStrip>,
    /// A portal's samples so far, without spectra, kept for their fingerprint and the health check.
    counts: Vec<RadiationSample>,
    /// A working portal's background in counts/s, once [`Self::check_portal_sensitivity`] has run.
    pub(crate) background_rate: Option<u32>,
}

impl SensorSession {
    /// Starts a session and consumes the readings in `pre_pass`. `evidence_count` is the number of pieces of evidence
    /// that share the pass's log entry.
    pub(crate) fn new(
        device: DeviceId,
        boot: u64,
        modality: Modality,
        evidence_count: usize,
        pre_pass: &mut PrePassBuffer,
    ) -> Self {
        let evidence_count = evidence_count.max(1);
        let mut session = Self {
            modality,
            device,
            boot,
            interpreter: Interpreter::new(modality),
            pre_pass_backgrounds: Vec::new(),
            first_sequence: None,
            last_sequence: 0,
            readings: Vec::new(),
            blob_digest: None,
            bytes: 0,
            captured_at: Timestamp::ZERO,
            trajectory: Trajectory::new(
                STEPS_PER_PASS_MAX / evidence_count,
                FINDING_BYTES_PER_PASS_MAX / evidence_count,
            ),
            last_sample: SampleNo(0),
            acknowledged_through: SampleNo(0),
            ended: false,
            degraded: false,
            accepted_count: 0,
            refused: Vec::new(),
            algorithms: Vec::new(),
            algorithm_input: Vec::new(),
            strips: Vec::new(),
            counts: Vec::new(),
            background_rate: None,
        };
        for reading in pre_pass.take() {
            session.push_pre_pass(reading);
        }
        if let Interpreter::Radiation { backgrounds, .. } = &mut session.interpreter {
            session.pre_pass_backgrounds = std::mem::take(backgrounds);
        }
        session
    }

    /// Sets how images are scored, which depends on the policy.
    pub(crate) fn with_image_scoring(mut self, scoring: &ImageScoring) -> Self {
        self.interpreter = self.interpreter.with_image_scoring(scoring.clone());
        self
    }

    /// Makes the session collect the readings that the policy's external algorithms need.
    pub(crate) fn with_algorithms_of(mut self, policy: &Policy) -> Self {
        self.algorithms = algorithm::configured_in(policy)
            .filter(|algorithm| algorithm.input == self.modality)
            .collect();
        self
    }

    /// Takes the input for the external algorithms. Returns `None` if there is no algorithm or no evidence. Call this
    /// after [`Self::take_readings`], which sets the evidence's digest.
    pub(crate) fn take_algorithm_input(&mut self) -> Option<AlgorithmInput> {
        if self.algorithms.is_empty() {
            return None;
        }
        Some(AlgorithmInput {
            sensor: self.evidence()?,
            algorithms: std::mem::take(&mut self.algorithms),
            contents: std::mem::take(&mut self.algorithm_input),
        })
    }

    /// Returns the total size of the accepted readings.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the latest interim result. Before the first one, the sensor counts as shielded, that is, unable to see.
    pub(crate) fn latest_result(&self) -> (DetectionCapability, Weights) {
        self.trajectory
            .latest()
            .map_or((DetectionCapability::Shielded, Weights::ZERO), |step| {
                (step.ability, step.weights)
            })
    }

    /// Adds a finding that applies from the current sample on.
    pub(crate) fn add_finding(&mut self, finding: Finding) {
        self.add_finding_at(self.last_sample, finding);
    }

    /// Adds a finding that applies from `sample` on.
    pub(crate) fn add_finding_at(&mut self, sample: SampleNo, finding: Finding) {
        self.trajectory.add_finding(sample, finding);
    }

    /// Adds a finding about missing or inauthentic readings, and degrades all later results.
    pub(crate) fn mark_degraded(&mut self, finding: Finding) {
        self.add_finding(finding);
        self.degraded = true;
    }

    /// Adds a background, blank swab or document. It counts for this pass if it arrives before the first sample.
    pub(crate) fn push_pre_pass(&mut self, reading: VerifiedReading) {
        self.interpreter.push_background(&reading.reading.content);
        if let ReadingContent::SourceDocument(document) = &reading.reading.content {
            for finding in &document.findings {
                self.add_finding(finding.clone());
            }
        }
        self.retain_reading(reading);
    }

    /// Adds and interprets a sample. The caller must have validated its device, order and inspection.
    pub(crate) fn push_sample(
        &mut self,
        reading: VerifiedReading,
        declared: DeclaredContainer<'_>,
        pre_pass: &mut PrePassBuffer,
    ) {
        let sample = reading.reading.header.sample;
        let skipped = sample.0.saturating_sub(self.last_sample.0) > 1;
        self.last_sample = sample;
        if skipped && self.modality == Modality::Radiation {
            self.mark_degraded(Finding::typed(
                FindingCode::SampleGap,
                "sample",
                detail!("pass-samples-missing", sample = sample.0),
            ));
        }
        let content = &reading.reading.content;
        // A vendor's threat report is small, but causes the whole image to be scored again.
        let is_slow =
            stored_size(&reading.signed) >= SLOW_READING_BYTES || matches!(content, ReadingContent::ThreatReport(_));
        let interpretation = block_in_place_if(is_slow, || {
            self.choose_backgrounds(pre_pass);
            self.interpreter.push(content, declared)
        });
        let is_algorithm_input = !self.algorithms.is_empty() && Input::accepts_reading(content);
        // Only an external algorithm can interpret the opaque readings of a custom sensor. Add a placeholder step,
        // which records whether the readings were degraded, until the algorithm's evidence replaces it.
        let is_first_opaque =
            is_algorithm_input && self.modality.custom_name().is_some() && self.trajectory.latest().is_none();
        let interpretation = interpretation.or(is_first_opaque.then_some(Interpretation {
            weights: Weights::ZERO,
            ability: DetectionCapability::Clear,
            findings: Vec::new(),
        }));
        self.algorithm_input.extend(is_algorithm_input.then(|| content.clone()));
        self.retain_reading(reading);
        if let Some(interpretation) = interpretation {
            self.add_step(sample, interpretation);
        }
    }

    /// Ends the session and computes the final result.
    pub(crate) fn end(&mut self, declared: DeclaredContainer<'_>) {
        self.ended = true;
        // A sensor without any interim result has no final result either.
        let interpretation = if self.trajectory.latest().is_none() {
            None
        } else {
            block_in_place(|| self.interpreter.finish(declared))
        };
        if let Some(interpretation) = interpretation {
            self.add_step(self.last_sample, interpretation);
        } else if let Some(last) = self.trajectory.latest().filter(|_| self.degraded) {
            // The last step may predate the degradation. Repeat it, so that the final result is degraded too.
            let interpretation = Interpretation {
                weights: last.weights,
                ability: last.ability,
                findings: Vec::new(),
            };
            self.add_step(self.last_sample, interpretation);
        }
    }

    /// Selects the radiation backgrounds before the first sample. Prefers those of this pass, so that earlier passes
    /// have no influence, and otherwise uses the most recent ones.
    fn choose_backgrounds(&mut self, pre_pass: &mut PrePassBuffer) {
        let Interpreter::Radiation {
            backgrounds,
            running: None,
        } = &mut self.interpreter
        else {
            return;
        };
        let latest = [&*backgrounds, &self.pre_pass_backgrounds];
        if let Some(measured) = latest.into_iter().find(|measured| !measured.is_empty()) {
            pre_pass.backgrounds.clone_from(measured);
        }
        backgrounds.clone_from(&pre_pass.backgrounds);
    }

    fn add_step(&mut self, sample: SampleNo, interpretation: Interpretation) {
        let best_ability = if self.degraded {
            DetectionCapability::Degraded
        } else {
            DetectionCapability::Clear
        };
        self.trajectory.record(sample, interpretation, best_ability);
    }

    fn retain_reading(&mut self, reading: VerifiedReading) {
        let header = &reading.reading.header;
        self.first_sequence.get_or_insert(header.sequence);
        self.last_sequence = self.last_sequence.max(header.sequence);
        self.captured_at = self.captured_at.max(header.captured_at);
        self.bytes += stored_size(&reading.signed);
        self.accepted_count += 1;
        self.readings.push(reading.signed);
        match reading.reading.content {
            ReadingContent::ImageStrip(strip) => self.strips.push(strip),
            ReadingContent::Radiation(mut sample) => {
                sample.detectors.iter_mut().for_each(|item| item.spectrum = None);
                self.counts.push(sample);
            }
            _ => {}
        }
    }

    /// Adds the findings that a portal's counts would have in a file. Call this before [`Self::end`].
    pub(crate) fn check_portal_health(&mut self) {
        if let Interpreter::Radiation {
            backgrounds,
            running: Some(_),
        } = &self.interpreter
        {
            for finding in block_in_place(|| health::findings(&self.counts, backgrounds)) {
                self.add_finding_at(SampleNo(0), finding);
            }
        }
    }

    /// Adds a fault if a portal that has none could have missed a source. Call this after [`Self::check_portal_health`].
    pub(crate) fn check_portal_sensitivity(&mut self, usual_background_rate: Option<u32>) {
        let mut findings = self.trajectory.findings().iter();
        if !findings.any(|item| item.finding.code == FindingCode::DeviceFault)
            && let Interpreter::Radiation {
                backgrounds,
                running: Some(_),
            } = &self.interpreter
        {
            let context = PassContext {
                usual_background_rate,
                is_continuation: false,
            };
            self.background_rate = sensitivity::background_rate(backgrounds);
            if let Some(finding) = sensitivity::fault(&self.counts, backgrounds, context) {
                self.add_finding_at(SampleNo(0), finding);
            }
        }
    }

    pub(crate) fn counts_fingerprint(&self) -> Option<Digest> {
        fingerprint::of_counts(&self.counts)
    }

    /// Returns the fingerprint and the sketch of the sensor's image, if it sent one.
    pub(crate) fn image_identity(&self) -> Option<(Fingerprint, Option<ImageSketch>)> {
        block_in_place_if(!self.strips.is_empty(), || {
            Some((
                fingerprint::of_strips(&self.strips)?,
                fingerprint::sketch_of_strips(&self.strips),
            ))
        })
    }

    /// Counts a rejected reading and adds the finding for its rejection reason. A stray reading, such as a duplicate or
    /// one for another pass, does not degrade the evidence.
    pub(crate) fn record_rejection(&mut self, rejection: &ReadingRejection) {
        match self
            .refused
            .iter_mut()
            .find(|refused| refused.reason == rejection.reason)
        {
            Some(refused) => refused.count += 1,
            None => self.refused.push(RefusedReadings {
                reason: rejection.reason.clone(),
                count: 1,
                detail: rejection.detail.clone(),
            }),
        }
        let finding = |code| {
            Finding::typed(
                code,
                rejection.reason.as_str(),
                detail!("pass-reading-rejected", cause = rejection.detail),
            )
        };
        if rejection.reason == DeviceReason::ClockOff {
            self.add_finding(finding(FindingCode::ClockOff));
        }
        match rejection.reason.finding() {
            Some(stray @ FindingCode::ReadingStray) => self.add_finding(finding(stray)),
            Some(code) => self.mark_degraded(finding(code)),
            None => {}
        }
    }

    /// Builds the end-of-pass report for the device. The report omits findings about the container, and findings that
    /// duplicate the separately listed rejections.
    pub(crate) fn pass_report(&self, inspection: InspectionNo, pass: PassNo, aborted: bool) -> PassReport {
        let is_refusal = |finding: &Finding| {
            let mut reasons = self.refused.iter().map(|refused| refused.reason.as_str());
            reasons.any(|reason| reason == finding.field)
        };
        let findings = self.trajectory.findings().iter().map(|item| &item.finding);
        PassReport {
            inspection,
            pass,
            broke_off: aborted,
            taken: self.accepted_count,
            refused: self.refused.clone(),
            ability: self.trajectory.latest().map(|step| step.ability),
            findings: findings
                .filter(|finding| !finding.code.is_about_the_container() && !is_refusal(finding))
                .cloned()
                .collect(),
        }
    }

    /// Returns findings if the sensor had readings rejected and produced no result, so that it is not mistaken for a
    /// sensor that saw nothing suspicious. Rejected duplicates and late readings are normally harmless, but count here
    /// because the sensor delivered nothing else.
    pub(crate) fn findings_if_all_rejected(&self) -> Vec<Finding> {
        let find_finding = |codes: &[FindingCode]| {
            let mut findings = self.trajectory.findings().iter().map(|item| &item.finding);
            findings.find(|finding| codes.contains(&finding.code))
        };
        let refused = find_finding(&[FindingCode::ReadingRefused, FindingCode::ReadingStray]);
        let Some(first) = refused.filter(|_| self.trajectory.latest().is_none()) else {
            return Vec::new();
        };
        let device_finding = |code, detail: Detail| Finding::typed(code, self.device.as_str(), detail);
        let detail = detail!(
            "pass-all-readings-rejected",
            reason = first.field,
            rejection = first.to_detail()
        );
        let clock_finding =
            find_finding(&[FindingCode::ClockOff]).map(|finding| device_finding(finding.code, finding.to_detail()));
        let all = [device_finding(FindingCode::ReadingRefused, detail)]
            .into_iter()
            .chain(clock_finding);
        // `mutant!(name, bug, normal)` evaluates to `normal`. Only mutation tests run the deliberate `bug`.
        portcullis_domain::mutant!(RefusalsForgotten, Vec::new(), all.collect())
    }

    /// Returns the sample of the first interim result.
    pub(crate) fn first_step_sample(&self) -> Option<SampleNo> {
        self.trajectory.steps().first().map(|step| step.sample)
    }

    /// Takes all readings for storage, encoded as one blob, with its digest. Returns `None` if there are none.
    pub(crate) fn take_readings(&mut self) -> Option<(Digest, Arc<[u8]>)> {
        if self.readings.is_empty() {
            return None;
        }
        let readings = std::mem::take(&mut self.readings);
        // An imager's readings run to megabytes.
        let (digest, bytes) = block_in_place(|| {
            let bytes = to_bytes(&readings);
            (Digest::of(&bytes), bytes.into())
        });
        self.blob_digest = Some(digest);
        Some((digest, bytes))
    }

    /// Returns the evidence so far, or `None` if the sensor has produced no result.
    pub(crate) fn evidence(&self) -> Option<Evidence> {
        self.trajectory.latest()?;
        Some(Evidence {
            modality: self.modality,
            readings: Some(ReadingRange {
                device: self.device.clone(),
                boot: self.boot,
                first: self.first_sequence?,
                last: self.last_sequence,
            }),
            // A placeholder until the readings are handed over for storage; nothing reads it before then.
            digest: self.blob_digest.unwrap_or(Digest([0; 32])),
            interpreter: self.interpreter.version().to_owned(),
            score: self.interpreter.score(),
            gases: self.interpreter.gases().to_vec(),
            captured_at: self.captured_at,
            findings: self.trajectory.findings().to_vec(),
            steps: self.trajectory.steps().to_vec(),
        })
    }
}

#[cfg(test)]
mod tests;
