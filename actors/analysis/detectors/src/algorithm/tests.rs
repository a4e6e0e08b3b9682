use portcullis_domain::evidence::ReadingRange;
use portcullis_domain::explanation::ImageRegion;
use portcullis_domain::id::{DeviceId, Digest, Timestamp};
use portcullis_domain::reading::{EnergyImage, FlatFieldCalibration};

use super::*;

fn strip(first_column: u32, pixels: &[u16]) -> ImageStrip {
    ImageStrip {
        first_column,
        width: pixels.len() as u32 / 2,
        height: 2,
        column_um: 10_000,
        row_um: 20_000,
        energies: vec![EnergyImage {
            endpoint_kev: 6_000,
            references: None,
            pixels: pixels.to_vec(),
        }],
        ..ImageStrip::default()
    }
}

fn image(strips: &[ImageStrip]) -> Result<Image, String> {
    Image::from_strips(&Vec::from_iter(strips), View::Side, &Manifest::default())
}

fn algorithm() -> Algorithm {
    Algorithm {
        kind: Modality::Custom("net".parse().unwrap()),
        model: "cargo:7".parse().unwrap(),
        input: Modality::Radiography,
    }
}

fn sensor_evidence(modality: Modality, ability: DetectionCapability) -> Evidence {
    let sample = SampleNo(9);
    Evidence {
        modality,
        readings: Some(ReadingRange {
            device: DeviceId::new("sensor-1").unwrap(),
            boot: 1,
            first: 1,
            last: 9,
        }),
        digest: Digest::of(b"readings"),
        interpreter: "own/1".to_owned(),
        score: None,
        gases: Vec::new(),
        captured_at: Timestamp(5),
        findings: vec![SampleFinding {
            sample,
            finding: Finding::new(FindingCode::ReadingGap, "sequence", "4 is missing"),
        }],
        steps: vec![Step {
            sample,
            ability,
            weights: Weights::ZERO,
        }],
    }
}

#[test]
fn joins_unordered_strips_with_gaps_and_references() {
    let mut raw = strip(3, &[600, 100]);
    raw.energies[0].references = Some(FlatFieldCalibration {
        dark: vec![100, 100],
        air: vec![1_100, 100],
    });
    let joined = image(&[raw, strip(0, &[1, 2, 3, 4]), strip(1, &[9, 9])]).unwrap();
    assert_eq!((joined.columns, joined.rows), (4, 2));
    assert_eq!(joined.pixels, [1, 3, 0, 30_000, 2, 4, 0, 0]);
}

#[test]
fn rejects_invalid_strips_before_allocating() {
    let taller = ImageStrip {
        height: 4,
        width: 1,
        ..strip(1, &[1; 4])
    };
    assert!(image(&[]).unwrap_err().contains("no image"));
    assert!(image(&[strip(0, &[1, 2]), taller]).unwrap_err().contains("column 1"));
    assert!(image(&[strip(0, &[1, 2, 3])]).unwrap_err().contains("malformed"));
    assert!(image(&[strip(u32::MAX, &[1, 2])]).unwrap_err().contains("limit"));
}

#[test]
fn evidence_records_raw_score_and_region_positions() {
    let input = Input::Image(Image {
        containers: vec![[100, 10, 1_200, 130]],
        front_at_left: false,
        ..image(&[strip(0, &[1, 2])]).unwrap()
    });
    let output = Output {
        score: 1.25,
        regions: vec![Region {
            bounds: [1_000, 60, 40, 15],
            score: 0.5,
        }],
    };
    let scanner_evidence = sensor_evidence(Modality::Radiography, DetectionCapability::Degraded);
    let evidence = algorithm().evidence(&scanner_evidence, Ok((&input, output)));
    evidence.check().unwrap();
    assert_eq!(
        (evidence.score, &*evidence.interpreter),
        (Some(Score(1_250_000)), "cargo/7")
    );
    assert_eq!(
        (&evidence.readings, evidence.digest),
        (&scanner_evidence.readings, scanner_evidence.digest)
    );
    assert_eq!(evidence.final_step().unwrap().ability, DetectionCapability::Degraded);
    let region = ImageRegion::parse(&evidence.findings[1].finding.detail).unwrap();
    assert_eq!(region.pixels, Some([1_000, 60, 40, 15]));
    assert_eq!((region.from_front_mm, region.below_roof_mm), (2_600, 1_000));
    assert_eq!((region.width_mm, region.height_mm), (400, 300));
}

#[test]
fn failure_or_invalid_score_gives_inconclusive_evidence_with_cause() {
    let input = Input::Readings(vec![vec![1]]);
    let scored = |score| {
        let regions = Vec::new();
        Ok((&input, Output { score, regions }))
    };
    for (result, cause) in [
        (Err(Cause::Timeout.with_detail("late\x1b[2J")), "timeout"),
        (scored(f64::NAN), "bad_output"),
        (scored(-1e300), "bad_output"),
    ] {
        let evidence = algorithm().evidence(
            &sensor_evidence(Modality::Radiography, DetectionCapability::Clear),
            result,
        );
        evidence.check().unwrap();
        assert_eq!(
            (evidence.score, evidence.final_step().unwrap().ability),
            (None, DetectionCapability::Shielded)
        );
        let finding = &evidence.findings[0].finding;
        assert_eq!((finding.code, &*finding.field), (FindingCode::AlgorithmFailed, cause));
        assert!(finding.detail.starts_with("cargo:7: ") && !finding.detail.contains('\x1b'));
    }
}

#[test]
fn merge_replaces_opaque_evidence_and_appends_image_evidence() {
    let failed = |source: &Evidence| algorithm().evidence(source, Err(Cause::Timeout.with_detail("late")));
    for (modality, evidence_count, finding_count) in [(algorithm().kind, 1, 2), (Modality::Radiography, 2, 1)] {
        let mut evidence = vec![sensor_evidence(modality, DetectionCapability::Clear)];
        let scored = vec![failed(&evidence[0])];
        merge(&mut evidence, scored);
        let last = evidence.last().unwrap();
        assert_eq!(
            (evidence.len(), last.findings.len(), &*last.interpreter),
            (evidence_count, finding_count, "cargo/7")
        );
    }
}
