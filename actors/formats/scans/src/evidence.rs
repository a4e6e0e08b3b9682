//! Converts recorded readings to evidence, using the same interpreters as a live lane.

use portcullis_detectors::radiography::ImageScoring;
use portcullis_detectors::{DeclaredContainer, Interpreter, Trajectory};
use portcullis_domain::evidence::{DetectionCapability, Evidence, Modality, ReadingRange};
use portcullis_domain::id::{DeviceId, Digest, SampleNo, Timestamp};
use portcullis_domain::reading::ReadingContent;

/// Pairs each reading with the sample number that a live device would assign.
pub fn with_sample_numbers(readings: &[ReadingContent]) -> impl Iterator<Item = (SampleNo, &ReadingContent)> {
    let mut sample = 0;
    readings.iter().map(move |content| {
        sample += u32::from(!content.precedes_pass());
        (SampleNo(sample), content)
    })
}

/// Interprets the readings of one sensor. Returns `None` if they yield no evidence.
pub fn sensor_evidence(
    modality: Modality,
    readings: impl IntoIterator<Item = (SampleNo, impl std::borrow::Borrow<ReadingContent>)>,
    declared: DeclaredContainer<'_>,
    image_scoring: &ImageScoring,
    at: Timestamp,
) -> Option<Evidence> {
    let mut interpreter = Interpreter::new(modality).with_image_scoring(image_scoring.clone());
    let mut trajectory = Trajectory::default();
    let mut last_sample = SampleNo(0);
    for (sample, content) in readings {
        let content = content.borrow();
        if let ReadingContent::SourceDocument(document) = content {
            document
                .findings
                .iter()
                .for_each(|finding| trajectory.add_finding(last_sample, finding.clone()));
        } else if content.precedes_pass() {
            interpreter.push_background(content);
        } else {
            last_sample = sample;
            if let Some(interim_result) = interpreter.push(content, declared) {
                trajectory.record(sample, interim_result, DetectionCapability::Clear);
            }
        }
    }
    if let Some(final_result) = interpreter.finish(declared) {
        trajectory.record(last_sample, final_result, DetectionCapability::Clear);
    }
    evidence_from_trajectory(&trajectory, modality, interpreter.version(), at)
}

/// Converts a trajectory, which is the sequence of an interpreter's results during a pass, to evidence that has no
/// stored readings. Returns `None` if the trajectory is empty.
pub fn evidence_from_trajectory(
    trajectory: &Trajectory,
    modality: Modality,
    version: &str,
    at: Timestamp,
) -> Option<Evidence> {
    trajectory.latest()?;
    let device = DeviceId::new(modality.as_str()).ok().filter(|_| modality.is_measured());
    Some(Evidence {
        modality,
        readings: device.map(|device| ReadingRange {
            device,
            boot: 1,
            first: 1,
            last: 1,
        }),
        // The readings are not stored.
        digest: Digest([0; 32]),
        interpreter: version.to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at: at,
        findings: trajectory.findings().to_vec(),
        steps: trajectory.steps().to_vec(),
    })
}
