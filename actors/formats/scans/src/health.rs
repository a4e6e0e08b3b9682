//! Reads what a record's files say about their device and vehicle: a portal's own alarms and faults, implausible counts,
//! the duration of a pass, and the weighed payload.

use std::collections::BTreeMap;

use portcullis_detectors::n42::{self, RadiationRecord, Sample, SampleClass, SpectrumRetention};
use portcullis_detectors::radiation::health;
use portcullis_detectors::radiation::sensitivity::{self, PassContext};
use portcullis_detectors::weighbridge::ASSUMED_VEHICLE_KG;
use portcullis_domain::evidence::{DetectionCapability, EVIDENCE_FINDINGS_MAX, Modality, SampleFinding, Weights};
use portcullis_domain::finding::{Finding, FindingCode};
use portcullis_domain::id::SampleNo;
use portcullis_domain::reading::{RadiationKind, RadiationSample, ReadingContent, SourceDocument};
use portcullis_domain::scan::{FINDINGS_MAX, FileKind, PassTiming, Scan};
use portcullis_domain::version::Rule;
use portcullis_domain::{detail, manifest, mutant};

use crate::device_file::{self, DeviceFile};
use crate::recording::Recording;
use crate::subject::SensorResult;

/// A daily file's pass is split after a minute, so a record whose vehicle entered this much earlier continues one.
const CONTINUATION_MIN_MS: u32 = 50_000;

/// The time that a pass in an N42 file covers.
#[derive(Debug, Clone, Copy)]
pub struct PassTime {
    /// Milliseconds since 1970, or `None` if the file has no start time with a time zone.
    pub start_ms: Option<u64>,
    /// The duration, capped at [`PassTiming::MAX_MS`].
    pub duration_ms: u32,
}

impl PassTime {
    /// Returns `None` unless `bytes` is an N42 record.
    pub fn read(bytes: &[u8]) -> Option<Self> {
        read_counts(bytes).as_ref().map(Self::of)
    }

    fn of(record: &RadiationRecord) -> Self {
        // Samples with the same start time, or without one, are consecutive.
        let mut lengths_us = BTreeMap::<_, u64>::new();
        for sample in pass_samples(record) {
            let longest = sample
                .detectors
                .iter()
                .filter_map(|item| item.real_time_us.or(item.live_time_us))
                .max();
            let length_us = lengths_us.entry(sample.start_ms.or(sample.local_start_ms)).or_default();
            *length_us = length_us.saturating_add(sample.real_time_us.or(longest).unwrap_or(0));
        }
        let first = lengths_us.keys().flatten().next().copied().unwrap_or(0);
        let ends = lengths_us
            .iter()
            .map(|(start, us)| start.map_or(0, |start| start.abs_diff(first)) + us / 1000);
        Self {
            start_ms: pass_samples(record)
                .filter_map(|sample| u64::try_from(sample.start_ms?).ok())
                .min(),
            duration_ms: ends.max().unwrap_or(0).min(PassTiming::MAX_MS) as u32,
        }
    }
}

/// Adds the clues and findings from a submitted record's files, each given as `(index in the record, kind, content)`.
/// Unreadable files are reported later, when they are interpreted. `usual_background_rate` is that of the record's
/// portal, if the ledger knows one.
pub fn inspect_files(
    scan: &mut Scan,
    files: &[(usize, FileKind, &[u8])],
    usual_background_rate: Option<u32>,
    cluster_version: u32,
) {
    let contents = |wanted| {
        files
            .iter()
            .filter(move |(_, kind, _)| *kind == wanted)
            .map(|(.., bytes)| *bytes)
    };
    scan.clues.payload_kg = contents(FileKind::Weighing).filter_map(payload_kg).max();
    let background = contents(FileKind::Background).rev().find_map(read_counts);
    // A slow clock also extends the span into the past.
    let is_clock_off = scan.findings.iter().any(|item| item.code == FindingCode::ClockOff);
    let context = PassContext {
        usual_background_rate,
        is_continuation: scan.clues.span.before_ms >= CONTINUATION_MIN_MS && !is_clock_off,
    };
    let mut sensitivity_fault = None;
    for record in contents(FileKind::Portal).filter_map(read_counts) {
        // A record with an image is timed by the X-ray scanner.
        if contents(FileKind::Image).next().is_none() {
            let (time, span) = (PassTime::of(&record), &mut scan.clues.span);
            span.after_ms = span.after_ms.max(time.duration_ms);
            if time.start_ms.is_none() {
                // The capture time may be that at which the file was written, after the pass.
                span.before_ms = span.before_ms.max(time.duration_ms);
            }
        }
        let (pass, background) = portal_samples(&record, background.as_ref());
        for finding in portal_findings(&record, &pass, &background) {
            if scan.findings.iter().all(|known| known.code != finding.code) {
                scan.findings.insert(0, finding);
            }
        }
        if cluster_version >= Rule::PortalsProveSensitivity.since().number() {
            scan.background_rate = scan.background_rate.max(sensitivity::background_rate(&background));
            sensitivity_fault = sensitivity_fault.or_else(|| sensitivity::fault(&pass, &background, context));
        }
    }
    if has_fault(&scan.findings) {
        // The background of a broken portal must not become its usual one.
        scan.background_rate = None;
    } else if let Some(finding) = sensitivity_fault {
        scan.findings.insert(0, finding);
    }
    // Declared goods may explain a gamma alarm, but not one that comes with another alarm.
    if scan.findings.iter().any(|item| item.code == FindingCode::PortalAlarm) {
        let gamma_alarms = scan
            .findings
            .iter_mut()
            .filter(|item| item.code == FindingCode::PortalGammaAlarm);
        gamma_alarms.for_each(|item| item.code = FindingCode::PortalAlarm);
    }
    mutant!(
        DeviceFaultIgnored,
        scan.findings.retain(|item| item.code != FindingCode::DeviceFault)
    );
    scan.findings.truncate(FINDINGS_MAX);
}

impl Recording {
    /// Adds the portal's own alarms and faults to the pass's document, where a live portal reports them. The recording
    /// must have been read from `pass_file` and `background_file`.
    pub fn add_portal_findings(&mut self, pass_file: &[u8], background_file: Option<&[u8]>) {
        let (Some(record), Some(document)) = (read_counts(pass_file), self.documents.last_mut()) else {
            return;
        };
        let (pass, background) = portal_samples(&record, background_file.and_then(read_counts).as_ref());
        let mut findings = portal_findings(&record, &pass, &background);
        if !has_fault(&findings) {
            findings.extend(sensitivity::fault(&pass, &background, PassContext::default()));
        }
        for finding in findings {
            // Readings carry plain text, and these details have no legacy wording.
            let finding = Finding::new(finding.code, finding.field, finding.detail);
            document.findings.insert(0, finding);
        }
        document.findings.truncate(manifest::FINDINGS_MAX);
    }
}

fn has_fault(findings: &[Finding]) -> bool {
    findings.iter().any(|item| item.code == FindingCode::DeviceFault)
}

/// Returns the samples of the pass and those of its background.
fn portal_samples(
    record: &RadiationRecord,
    separate_background: Option<&RadiationRecord>,
) -> (Vec<RadiationSample>, Vec<RadiationSample>) {
    let pass = to_readings(pass_samples(record));
    (pass, background_samples(record, separate_background))
}

fn portal_findings(record: &RadiationRecord, pass: &[RadiationSample], background: &[RadiationSample]) -> Vec<Finding> {
    let status = record.status;
    let alarm = (status.has_gamma_alarm || status.has_other_alarm).then(|| detail!("portal-reports-alarm"));
    let alarm_code = if status.has_other_alarm {
        FindingCode::PortalAlarm
    } else {
        FindingCode::PortalGammaAlarm
    };
    let mut findings = health::findings(pass, background);
    if status.has_fault {
        findings.retain(|item| item.code != FindingCode::DeviceFault);
        findings.insert(
            0,
            Finding::typed(FindingCode::DeviceFault, health::FIELD, detail!("portal-reports-fault")),
        );
    }
    findings.extend(alarm.map(|detail| Finding::typed(alarm_code, health::FIELD, detail)));
    findings
}

fn payload_kg(bytes: &[u8]) -> Option<u32> {
    let DeviceFile::Weighing(masses) = device_file::read(FileKind::Weighing, bytes).ok()? else {
        return None;
    };
    let vehicle_kg = masses.vehicle_kg.filter(|kg| *kg > 0).unwrap_or(ASSUMED_VEHICLE_KG);
    Some(masses.gross_kg.saturating_sub(vehicle_kg))
}

fn read_counts(bytes: &[u8]) -> Option<RadiationRecord> {
    n42::read_with(bytes, SpectrumRetention::SumOnly).ok()
}

fn pass_samples(record: &RadiationRecord) -> impl Iterator<Item = &Sample> {
    record
        .samples
        .iter()
        .filter(|sample| matches!(sample.class, SampleClass::Foreground | SampleClass::Unspecified))
}

/// Returns the background of each kind of radiation. A separate file takes precedence, and need not mark its samples.
fn background_samples(record: &RadiationRecord, separate: Option<&RadiationRecord>) -> Vec<RadiationSample> {
    let marked = |file: &RadiationRecord| {
        to_readings(
            file.samples
                .iter()
                .filter(|sample| sample.class == SampleClass::Background),
        )
    };
    let mut samples = marked(record);
    if let Some(file) = separate {
        for sample in &mut samples {
            sample.detectors.retain(|item| item.kind == RadiationKind::Neutron);
        }
        let own = Some(marked(file)).filter(|own| !own.is_empty());
        samples.extend(own.unwrap_or_else(|| to_readings(pass_samples(file))));
    }
    samples
}

fn to_readings<'a>(samples: impl Iterator<Item = &'a Sample>) -> Vec<RadiationSample> {
    samples.cloned().map(RadiationSample::from).collect()
}

impl SensorResult {
    /// Makes the evidence inconclusive if `scan` reports a fault of this sensor. Anything suspicious still counts. The
    /// fault also becomes the first reading, so that the readings alone give the same result.
    pub fn apply_device_fault(&mut self, scan: &Scan) {
        let has_other_sensor = scan
            .files
            .iter()
            .any(|file| matches!(file.kind, FileKind::Image | FileKind::Portal));
        let evidence = &mut self.evidence;
        let is_affected = evidence.modality == Modality::Radiation || !has_other_sensor;
        if !is_affected || !has_fault(&scan.findings) {
            return;
        }
        // Readings are hashed, so the wording stays in the scan's finding.
        let finding = Finding::new(FindingCode::DeviceFault, "device", "");
        let document = SourceDocument {
            digest: scan.revision,
            format: "record".to_owned(),
            findings: vec![finding.clone()],
        };
        self.readings.insert(0, ReadingContent::SourceDocument(document));
        if evidence.findings.len() < EVIDENCE_FINDINGS_MAX {
            evidence.findings.insert(
                0,
                SampleFinding {
                    sample: SampleNo(0),
                    finding,
                },
            );
        }
        for step in &mut evidence.steps {
            step.ability = DetectionCapability::Shielded;
            step.weights = Weights(step.weights.0.map(|weight| weight.max(0)));
        }
        evidence.steps.dedup_by_key(|step| step.weights);
    }
}
