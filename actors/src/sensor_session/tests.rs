//! Tests of how a sensor session turns readings into evidence.

use portcullis_domain::equipment::EquipmentId;
use portcullis_domain::evidence::{STEPS_MAX, ThreatFamily};
use portcullis_domain::id::{InspectionNo, PassNo};
use portcullis_domain::manifest::Manifest;
use portcullis_domain::reading::{
    AbilityAssessment, AlarmDecision, DetectorCounts, EnergyImage, ImageStrip, IonMobility, Iq, MagneticProfile,
    NqrWaveform, OcrCandidate, Polarity, RadiationKind, ReadingHeader, Recognition, RowRange, SwabPurpose,
    ThreatCategory, ThreatFlag, ThreatObject, ThreatReport, TraceAlarm,
};

use portcullis_detectors::{magnetometer, nqr, radiography, trace};

use super::*;

fn portal_sample(counts: u64) -> RadiationSample {
    RadiationSample {
        real_time_us: 250_000,
        detectors: vec![DetectorCounts {
            name: "gamma".to_owned(),
            kind: RadiationKind::Gamma,
            live_time_us: 250_000,
            counts,
            spectrum: None,
            windows: Vec::new(),
            description: Default::default(),
        }],
    }
}

fn reading(sequence: u64, sample: u32, content: ReadingContent) -> VerifiedReading {
    let header = ReadingHeader {
        device: DeviceId::new("rpm-1").unwrap(),
        boot: 1,
        sequence,
        captured_at: Timestamp(1_000 + sequence),
        inspection: Some(InspectionNo(9)),
        pass: Some(PassNo(1)),
        equipment: None,
        sample: SampleNo(sample),
    };
    VerifiedReading {
        signed: SignedReading {
            body: sequence.to_be_bytes().to_vec(),
            signature: Vec::new(),
        },
        reading: Reading { header, content },
    }
}

fn run_pass(pre_pass: &mut PrePassBuffer, samples: u32) -> Evidence {
    let (manifest, equipment) = (Manifest::default(), EquipmentId::new("CBHU6192031").unwrap());
    let declared = DeclaredContainer {
        manifest: &manifest,
        equipment: &equipment,
    };
    let mut session = SensorSession::new(DeviceId::new("rpm-1").unwrap(), 1, Modality::Radiation, 1, pre_pass);
    for sample in 1..=samples {
        let content = ReadingContent::Radiation(portal_sample(500 + u64::from(sample % 7)));
        session.push_sample(reading(100 + u64::from(sample), sample, content), declared, pre_pass);
    }
    session.evidence().unwrap()
}

#[test]
fn pre_pass_background_is_used_and_reused_by_a_pass_without_one() {
    let mut pre_pass = PrePassBuffer::default();
    pre_pass.push(reading(1, 0, ReadingContent::RadiationBackground(portal_sample(500))));
    let first = run_pass(&mut pre_pass, 20);
    assert_eq!(first.readings.as_ref().unwrap().first, 1);
    let second = run_pass(&mut pre_pass, 20);
    assert_eq!(second.readings.as_ref().unwrap().first, 101);
    assert_eq!(first.steps, second.steps);
    let codes: Vec<_> = second.findings.iter().map(|item| item.finding.code).collect();
    assert!(!codes.contains(&FindingCode::BackgroundFromPass), "{codes:?}");
}

#[test]
fn own_background_overrides_an_earlier_one() {
    let (manifest, equipment) = (Manifest::default(), EquipmentId::new("CBHU6192031").unwrap());
    let declared = DeclaredContainer {
        manifest: &manifest,
        equipment: &equipment,
    };
    let steps = |earlier_background: Option<u64>| {
        let mut pre_pass = PrePassBuffer::default();
        if let Some(counts) = earlier_background {
            pre_pass.push(reading(
                1,
                0,
                ReadingContent::RadiationBackground(portal_sample(counts)),
            ));
        }
        let id = DeviceId::new("rpm-1").unwrap();
        let mut session = SensorSession::new(id, 1, Modality::Radiation, 1, &mut pre_pass);
        session.push_pre_pass(reading(2, 0, ReadingContent::RadiationBackground(portal_sample(500))));
        for sample in 1..=10 {
            let content = ReadingContent::Radiation(portal_sample(520));
            session.push_sample(reading(2 + u64::from(sample), sample, content), declared, &mut pre_pass);
        }
        session.evidence().unwrap().steps
    };
    assert_eq!(steps(None), steps(Some(900)));
}

#[test]
fn step_count_stays_within_the_ledger_limit() {
    let evidence = run_pass(&mut PrePassBuffer::default(), 600);
    assert!(evidence.steps.len() <= STEPS_MAX);
    evidence.check().unwrap();
}

#[test]
fn sample_gap_degrades_later_results() {
    let (manifest, equipment) = (Manifest::default(), EquipmentId::new("CBHU6192031").unwrap());
    let declared = DeclaredContainer {
        manifest: &manifest,
        equipment: &equipment,
    };
    let mut pre_pass = PrePassBuffer::default();
    pre_pass.push(reading(1, 0, ReadingContent::RadiationBackground(portal_sample(500))));
    let mut session = SensorSession::new(
        DeviceId::new("rpm-1").unwrap(),
        1,
        Modality::Radiation,
        1,
        &mut pre_pass,
    );
    for sample in [1, 2, 3, 7, 8] {
        let content = ReadingContent::Radiation(portal_sample(500));
        session.push_sample(reading(u64::from(sample) + 1, sample, content), declared, &mut pre_pass);
    }
    session.end(declared);
    let evidence = session.evidence().unwrap();
    assert_eq!(
        evidence.step_at(SampleNo(8)).unwrap().ability,
        DetectionCapability::Degraded
    );
    assert!(
        evidence
            .findings
            .iter()
            .any(|item| { item.sample == SampleNo(7) && item.finding.code == FindingCode::SampleGap })
    );
}

#[test]
fn rejection_after_the_only_reading_degrades_the_final_result() {
    let (manifest, equipment) = (Manifest::default(), EquipmentId::new("CBHU6192031").unwrap());
    let declared = DeclaredContainer {
        manifest: &manifest,
        equipment: &equipment,
    };
    let candidates = vec![OcrCandidate {
        text: "CBHU6192031".to_owned(),
        confidence_permille: 990,
    }];
    let mut pre_pass = PrePassBuffer::default();
    let mut session = SensorSession::new(DeviceId::new("ocr-1").unwrap(), 1, Modality::Ocr, 1, &mut pre_pass);
    let content = ReadingContent::Recognition(Recognition { candidates, seal: None });
    session.push_sample(reading(1, 1, content), declared, &mut pre_pass);
    assert_eq!(session.latest_result().0, DetectionCapability::Clear);
    session.mark_degraded(Finding::new(FindingCode::ReadingRefused, "SIGNATURE_INVALID", "forged"));
    session.end(declared);
    assert_eq!(session.latest_result().0, DetectionCapability::Degraded);
    session.evidence().unwrap().check().unwrap();
}

#[test]
fn pre_pass_buffer_evicts_the_oldest_readings_at_its_byte_limit() {
    let mut pre_pass = PrePassBuffer::default();
    for sequence in 1..=9 {
        let mut large = reading(sequence, 0, ReadingContent::RadiationBackground(portal_sample(500)));
        large.signed.body = vec![0; 1 << 20];
        pre_pass.push(large);
    }
    let remaining: Vec<_> = pre_pass
        .readings
        .iter()
        .map(|buffered| buffered.reading.header.sequence)
        .collect();
    assert_eq!(remaining, [7, 8, 9]);
    pre_pass.discard_through(DeviceMark { boot: 1, sequence: 8 });
    assert_eq!(pre_pass.readings.len(), 1);
    assert!(pre_pass.bytes < (1 << 20) + 16);
}

#[test]
fn multiple_ocr_readings_are_combined() {
    let (manifest, equipment) = (Manifest::default(), EquipmentId::new("CBHU6192031").unwrap());
    let declared = DeclaredContainer {
        manifest: &manifest,
        equipment: &equipment,
    };
    let mut pre_pass = PrePassBuffer::default();
    let mut session = SensorSession::new(DeviceId::new("ocr-1").unwrap(), 1, Modality::Ocr, 1, &mut pre_pass);
    for (sample, text) in [(1, "CBHU6??????"), (2, "CBHU6192031")] {
        let candidates = vec![OcrCandidate {
            text: text.to_owned(),
            confidence_permille: 900,
        }];
        let content = ReadingContent::Recognition(Recognition { candidates, seal: None });
        session.push_sample(reading(u64::from(sample), sample, content), declared, &mut pre_pass);
    }
    let evidence = session.evidence().unwrap();
    assert_eq!(evidence.final_step().unwrap().ability, DetectionCapability::Clear);
}

/// Returns a strip of up to 100 columns from a 646-column image of a container with light goods. Each column is 1 cm
/// wide.
fn image_strip(first_column: u32) -> ImageStrip {
    let width = 100.min(646 - first_column);
    let column_pixels = |column: u32| {
        let inside = (20..626).contains(&column);
        (0..240_u32).map(move |row| if inside && row >= 20 { 40_000 } else { 60_000 })
    };
    ImageStrip {
        first_column,
        columns_planned: Some(646),
        width,
        height: 240,
        column_um: 10_000,
        row_um: 10_000,
        container_rows: Some(RowRange { first: 20, end: 240 }),
        energies: vec![EnergyImage {
            endpoint_kev: 6_000,
            references: None,
            pixels: (first_column..first_column + width).flat_map(column_pixels).collect(),
        }],
    }
}

#[test]
fn image_is_evidence_from_its_first_strip_but_inconclusive_until_the_pass_ends() {
    let (manifest, equipment) = (Manifest::default(), EquipmentId::new("CBHU6192031").unwrap());
    let declared = DeclaredContainer {
        manifest: &manifest,
        equipment: &equipment,
    };
    let evidence_from_strips = |strips: u32| {
        let mut pre_pass = PrePassBuffer::default();
        let id = DeviceId::new("xray-1").unwrap();
        let mut session = SensorSession::new(id, 1, Modality::Radiography, 1, &mut pre_pass);
        for number in 0..strips {
            let content = ReadingContent::ImageStrip(image_strip(number * 100));
            let sample = number + 3;
            session.push_sample(reading(u64::from(sample), sample, content), declared, &mut pre_pass);
            // `Shielded` means inconclusive.
            assert_eq!(session.latest_result().0, DetectionCapability::Shielded);
        }
        session.end(declared);
        session.evidence().unwrap()
    };
    let whole = evidence_from_strips(7);
    whole.check().unwrap();
    assert_eq!(whole.interpreter, radiography::VERSION);
    assert_eq!(
        whole.final_step().unwrap().ability,
        DetectionCapability::Clear,
        "{whole:?}"
    );
    assert_eq!(whole.steps[0].sample, SampleNo(3));
    assert!(whole.final_step().unwrap().weights.for_family(ThreatFamily::Narcotics) < 0);
    assert_eq!(
        evidence_from_strips(5).final_step().unwrap().ability,
        DetectionCapability::Degraded
    );
    assert_eq!(
        evidence_from_strips(2).final_step().unwrap().ability,
        DetectionCapability::Shielded
    );
}

#[test]
fn vendor_threat_report_adds_to_the_image_evidence() {
    let (manifest, equipment) = (Manifest::default(), EquipmentId::new("CBHU6192031").unwrap());
    let declared = DeclaredContainer {
        manifest: &manifest,
        equipment: &equipment,
    };
    let mut pre_pass = PrePassBuffer::default();
    let id = DeviceId::new("xray-1").unwrap();
    let mut session = SensorSession::new(id, 1, Modality::Radiography, 1, &mut pre_pass);
    let report = ThreatReport {
        maker: "Acme".to_owned(),
        algorithm: "find".to_owned(),
        version: "1".to_owned(),
        decision: AlarmDecision::Alarm,
        abort: None,
        test_prevalence_ppm: None,
        objects: vec![ThreatObject {
            flag: ThreatFlag::Threat,
            category: ThreatCategory::ProhibitedItem,
            ability: AbilityAssessment::NoInterference,
            probability_ppm: Some(900_000),
            bounds: None,
        }],
    };
    for number in 0..7 {
        let content = ReadingContent::ImageStrip(image_strip(number * 100));
        session.push_sample(
            reading(u64::from(number) + 1, number + 1, content),
            declared,
            &mut pre_pass,
        );
    }
    session.push_sample(
        reading(8, 8, ReadingContent::ThreatReport(report)),
        declared,
        &mut pre_pass,
    );
    session.end(declared);
    let evidence = session.evidence().unwrap();
    evidence.check().unwrap();
    assert_eq!(
        evidence.final_step().unwrap().weights.for_family(ThreatFamily::Weapons),
        9_542
    );
}

#[test]
fn swab_evidence_includes_the_pre_pass_blank() {
    let (manifest, equipment) = (Manifest::default(), EquipmentId::new("CBHU6192031").unwrap());
    let declared = DeclaredContainer {
        manifest: &manifest,
        equipment: &equipment,
    };
    let analysis = |purpose: SwabPurpose| IonMobility {
        swab: "swab-1".to_owned(),
        purpose,
        polarity: Polarity::Negative,
        spectrum: None,
        alarms: vec![TraceAlarm {
            substance: "RDX".to_owned(),
            channel: "RDX-Cl".to_owned(),
            true_alarm_ppm: None,
            false_alarm_ppm: None,
        }],
    };
    let blank = ReadingContent::IonMobility(analysis(SwabPurpose::Blank));
    let swab = ReadingContent::IonMobility(analysis(SwabPurpose::Sample));
    assert!(blank.precedes_pass() && !swab.precedes_pass());
    let mut pre_pass = PrePassBuffer::default();
    pre_pass.push(reading(1, 0, blank));
    let id = DeviceId::new("ims-1").unwrap();
    let mut session = SensorSession::new(id, 1, Modality::Trace, 1, &mut pre_pass);
    session.push_sample(reading(2, 1, swab), declared, &mut pre_pass);
    session.end(declared);
    let evidence = session.evidence().unwrap();
    evidence.check().unwrap();
    assert_eq!(evidence.interpreter, trace::VERSION);
    assert_eq!(evidence.readings.as_ref().unwrap().first, 1);
    assert!(
        evidence
            .final_step()
            .unwrap()
            .weights
            .for_family(ThreatFamily::Explosives)
            > 0
    );
    let codes: Vec<_> = evidence.findings.iter().map(|item| item.finding.code).collect();
    assert_eq!(codes, [FindingCode::BlankContaminated, FindingCode::TraceAlarm]);
}

#[test]
fn nqr_and_magnetometer_evidence_names_its_interpreter() {
    let (manifest, equipment) = (Manifest::default(), EquipmentId::new("CBHU6192031").unwrap());
    let declared = DeclaredContainer {
        manifest: &manifest,
        equipment: &equipment,
    };
    // Metal lowers the coil's quality factor, so the evidence must report that the sensor could not see.
    let waveform = NqrWaveform {
        carrier_hz: 3_410_000,
        sample_rate_hz: 100_000,
        femtovolts_per_count: 250,
        echoes: 16,
        echo_spacing_us: 500,
        window_start_us: 100,
        goods_temperature_mk: None,
        quality_factor: 10,
        quality_factor_empty: 100,
        picovolts_per_mole: 50,
        echo_train: vec![Iq { i: 1, q: 2 }; 16 * 32],
        reference: Vec::new(),
    };
    let evidence_of = |modality, content| {
        let mut pre_pass = PrePassBuffer::default();
        let id = DeviceId::new("quantum-1").unwrap();
        let mut session = SensorSession::new(id, 1, modality, 1, &mut pre_pass);
        session.push_sample(reading(1, 1, content), declared, &mut pre_pass);
        session.evidence().unwrap()
    };
    let resonance = evidence_of(Modality::Nqr, ReadingContent::Nqr(waveform));
    resonance.check().unwrap();
    assert_eq!(
        (resonance.modality, resonance.interpreter.as_str()),
        (Modality::Nqr, nqr::VERSION)
    );
    assert_eq!(resonance.final_step().unwrap().ability, DetectionCapability::Shielded);
    assert_eq!(resonance.findings[0].finding.code, FindingCode::NqrMetalLoad);
    let empty = ReadingContent::MagneticProfile(MagneticProfile::default());
    let magnetic = evidence_of(Modality::Magnetometer, empty);
    magnetic.check().unwrap();
    assert_eq!(magnetic.interpreter, magnetometer::VERSION);
    assert_eq!(magnetic.findings[0].finding.code, FindingCode::MagneticUnusable);
}

#[test]
fn sensor_without_readings_has_no_evidence() {
    let session = SensorSession::new(
        DeviceId::new("x").unwrap(),
        1,
        Modality::Ocr,
        1,
        &mut PrePassBuffer::default(),
    );
    assert_eq!(session.evidence(), None);
}
